/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/abi/dp_transit_abi.h - marks that show where packets stop between a client and a worker. The rules of dp_abi.h apply.
 *
 * A lane is a class of packets, and has one bit in a mask. The programs set the bits, and edged takes them in every tick.
 */
#ifndef DP_TRANSIT_ABI_H
#define DP_TRANSIT_ABI_H

#include "bpf/abi/dp_abi.h"
#include "bpf/abi/dp_xlat_abi.h"

#define DP_LANES 32U
/* Between two nodes, a packet is in the lane of its size and in the lane of its backend's token. */
#define DP_LANE_REPORT 1U /* no lane: a ping has returned with the peer's marks */
#define DP_LANE_BYTES 128U
#define DP_LANE_OF_SIZE(bytes) (2U << ((bytes) < 14 * DP_LANE_BYTES ? (bytes) / DP_LANE_BYTES : 14))
#define DP_LANES_OF_SIZES 0xfffeU
#define DP_LANE_OF_TOKEN(token) (0x10000U << (token) % 16)
/* Within one node, lanes have numbers and fill several masks. The number is the service index, except for handshakes. */
#define DP_MASKS 32U
#define DP_OWN_LANES (DP_MASKS * DP_LANES)
#define DP_MASK_OF(lane) ((lane) / DP_LANES % DP_MASKS)
#define DP_BIT_OF(lane) (1U << (lane) % DP_LANES)
#define DP_HANDSHAKE_LANE(svc_idx, edge_idx) (((svc_idx) + (edge_idx)*61) % DP_OWN_LANES)

struct dp_lanes {
	__u32 tried, passed;
};

struct dp_transit_peer {
	struct dp_lanes tunnel; /* sent to the peer; received there */
	__u32 heard;		/* received from the peer since its last ping */
	/* From the peer's offers (dp_xlat_abi.h). edged clears has_offered. */
	__u8 has_offered, is_tcp_only;
	__u16 bypass; /* Writer edged. */
	__u64 xlat_until_ticks;
};
/* The node through which traffic goes to the peer, or 0 (bpf/prog/dp_bypass.h). */
#define DP_BYPASS_RELAY(bypass) ((bypass) % DP_NODE_MAX)
#define DP_BYPASS_ADMITTED 0x8000U /* the peer's traffic may come through a third node */
_Static_assert(DP_NODE_MAX <= DP_BYPASS_ADMITTED, "the flag is no part of an index");

/* The handshake lanes of services with return=direct (bpf/worker/dp_return.h). */
struct dp_return_marks {
	__u32 sent_direct; /* a connection's first SYN-ACK went directly to the client */
	/* A client completed a handshake whose SYN-ACKs all took this way. */
	__u32 passed_direct, passed_by_edge;
};
struct dp_return_ways {
	__u32 syn_acks_by_edge; /* a connection's first SYN-ACK goes through the edge */
	__u32 replies_by_edge;	/* all other replies do */
};

struct dp_transit_drop {
	__u8 reason; /* enum dp_reason */
	__u8 is_reply;
};

#define DP_TRANSIT_CLIENT_BITS 12
#define DP_TRANSIT_BACKENDS (1U << 17)
#define DP_TRANSIT_BACKEND_AT(node_idx, token)                                                     \
	(((node_idx)*1021 + DP_TOKEN_SLOT(token)) % DP_TRANSIT_BACKENDS)

/* dp_transit (ARRAY[1], mmapable). In each table, a newer entry replaces the one that it collides with. */
struct dp_transit {
	struct dp_lanes uplink
		[DP_MASKS]; /* a reply to a known client was sent to an uplink; any reply left */
	struct dp_lanes program
		[DP_MASKS]; /* the programs failed to forward a packet; a backend here replied */
	struct dp_transit_drop drop[DP_OWN_LANES]; /* the last such failure */
	/* A SYN-ACK went to a known client; any client responded to one. */
	struct dp_lanes handshake[DP_MASKS];
	__u16 edge_idx[DP_OWN_LANES]; /* of the last such SYN-ACK */
	/* The hash of the first such client since a handshake. Until there is one, the hash of that handshake's client. */
	__u32 offered[DP_OWN_LANES];
	__u32 last_routed
		[DP_OWN_LANES]; /* one client of `routed`, which other services cannot evict */
	struct dp_return_marks return_marks[DP_MASKS];
	struct dp_return_ways return_ways[DP_MASKS]; /* Writer edged. */
	struct dp_transit_peer peer[DP_NODE_MAX];
	/* Known clients, as hashes of their addresses: a reply to them has left, or they have completed a handshake. */
	__u32 routed[1U << DP_TRANSIT_CLIENT_BITS];
	__u32 proved[1U << DP_TRANSIT_CLIENT_BITS];
	__u32 backend_idx[DP_TRANSIT_BACKENDS]; /* of a reply's sender. Writer edged. */
	__u16 node_by_tag
		[DP_XLAT_SLOTS]; /* the nodes that may send translated packets. Writer edged. */
};
DP_ASSERT_SIZE(struct dp_transit, 898432);

#endif
