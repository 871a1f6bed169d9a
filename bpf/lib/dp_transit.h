/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/lib/dp_transit.h - sets the marks of bpf/abi/dp_transit_abi.h. */
#ifndef DP_TRANSIT_H
#define DP_TRANSIT_H

#include "bpf/abi/dp_transit_abi.h"
#include "bpf/lib/dp_lookup.h"
#include "bpf/lib/dp_work.h"

DP_MMAP_ARRAY(dp_transit, struct dp_transit, 1);

static __always_inline struct dp_transit *dp_transit_get(void)
{
	return dp_array_at(&dp_transit, 0);
}

static __always_inline struct dp_transit_peer *dp_transit_peer(__u32 node_idx)
{
	struct dp_transit *t = dp_transit_get();

	return t ? &t->peer[node_idx % DP_NODE_MAX] : 0;
}

/* Two CPUs may overwrite each other's bits. The next packet sets them again. */
static __always_inline void dp_lanes_mark(__u32 *mask, __u32 lanes)
{
	if (DP_RARE((*mask & lanes) != lanes))
		*mask |= lanes;
}

static __always_inline void dp_transit_sent(__u32 node_idx, __u32 key, __u32 bytes)
{
	struct dp_transit_peer *peer = dp_transit_peer(node_idx);

	if (peer)
		dp_lanes_mark(&peer->tunnel.tried, DP_LANE_OF_TOKEN(key) | DP_LANE_OF_SIZE(bytes));
}

static __always_inline void dp_transit_heard(__u32 node_idx, __u32 key, __u32 bytes)
{
	struct dp_transit_peer *peer = dp_transit_peer(node_idx);

	if (peer)
		dp_lanes_mark(&peer->heard, DP_LANE_OF_TOKEN(key) | DP_LANE_OF_SIZE(bytes));
	dp_mark_heard(node_idx);
}

/* Every known client's hash has this bit, so it is never 0. dp_transit.offered has the bit only while its lane waits. */
#define DP_AWAITED 1U
#define DP_KNOWN_HASH(client) (dp_addr_hash(client) | DP_AWAITED)
#define DP_KNOWN_AT(hash) ((hash) >> (32 - DP_TRANSIT_CLIENT_BITS))

static __always_inline void dp_transit_learn(__u32 *table, __u32 hash)
{
	if (table[DP_KNOWN_AT(hash)] != hash)
		table[DP_KNOWN_AT(hash)] = hash;
}

/* Marks a reply that has not left yet, if an earlier one to its client has. */
static __always_inline void dp_transit_try(struct dp_transit *t, __u32 svc_idx, __u32 hash)
{
	if (t->routed[DP_KNOWN_AT(hash)] == hash || t->last_routed[svc_idx % DP_OWN_LANES] == hash)
		dp_lanes_mark(&t->uplink[DP_MASK_OF(svc_idx)].tried, DP_BIT_OF(svc_idx));
}

/* A reply is redirected to an uplink. The uplink's hook looks at replies only until one has left in this tick. */
static __always_inline void dp_transit_redirect(struct dp_transit *t, struct __sk_buff *skb,
						__u32 svc_idx, const void *client)
{
	skb->tc_index = DP_NOTE_FINISHED;
	if (!DP_RARE(t && !(t->uplink[DP_MASK_OF(svc_idx)].passed & DP_BIT_OF(svc_idx))))
		return;
	skb->tc_index = DP_NOTE_REPLY;
	dp_transit_try(t, svc_idx, DP_KNOWN_HASH(client));
}

/* A reply leaves in this frame. A silent gateway has the uplink's own MAC address (edge/forwarder/host/gateways.c). */
static __always_inline void dp_transit_leave(__u32 svc_idx, const void *client, const void *frame,
					     const void *end)
{
	struct dp_transit *t = dp_transit_get();
	const __u16 *mac = frame;

	if (!t || (t->uplink[DP_MASK_OF(svc_idx)].passed & DP_BIT_OF(svc_idx)) ||
	    frame + 2 * ETH_ALEN > end)
		return;
	if (mac[0] != mac[3] || mac[1] != mac[4] || mac[2] != mac[5]) {
		t->uplink[DP_MASK_OF(svc_idx)].passed |= DP_BIT_OF(svc_idx);
		t->last_routed[svc_idx % DP_OWN_LANES] = DP_KNOWN_HASH(client);
		dp_transit_learn(t->routed, DP_KNOWN_HASH(client));
	} else {
		dp_transit_try(t, svc_idx, DP_KNOWN_HASH(client));
	}
}

/* A reply with DP_NOTE_REPLY has passed routing and neighbour resolution. */
/* Work: changes pkt. */
__noinline int dp_transit_egress(struct __sk_buff *skb)
{
	struct dp_work *w = dp_work_get();
	__u32 svc_idx;

	if (!w || dp_parse_skb(skb, w, ETH_HLEN, skb->protocol))
		return 0;
	svc_idx = dp_svc_at(w->pkt.src, w->pkt.l4_proto, w->pkt.sport_be);
	dp_transit_leave(svc_idx, w->pkt.dst, (void *)(long)skb->data, (void *)(long)skb->data_end);
	return 0;
}

/* A rate limit may admit a SYN and drop its ACK. Only a tight one can do that to every handshake for seconds. */
#define DP_TIGHT_LIMIT_PPS 1000
static __always_inline int dp_may_drop_all_acks(__u32 limit_pps)
{
	return limit_pps && limit_pps <= DP_TIGHT_LIMIT_PPS;
}

/* dp_work.pkt is a flow's first SYN-ACK, or a SYN that the client repeats after it. */
/* Work: reads pkt. */
__noinline int dp_transit_offered(struct dp_work *w, __u32 svc_idx, __u32 edge_idx, __u32 is_reply)
{
	struct dp_transit *t = dp_transit_get();
	struct dp_svc *svc = dp_svc_get(svc_idx);
	__u32 lane = DP_HANDSHAKE_LANE(svc_idx, edge_idx);

	if (!t || !w || !svc || dp_may_drop_all_acks(svc->pps) ||
	    dp_may_drop_all_acks(svc->source_pps))
		return 0;
	const __u32 hash = DP_KNOWN_HASH(is_reply ? w->pkt.dst : w->pkt.src);
	const __u32 own = t->offered[lane];

	/* Clients of other services may evict the lane's own client. While the lane waits, any repeated SYN counts. */
	if (t->proved[DP_KNOWN_AT(hash)] != hash &&
	    (is_reply ? (own | DP_AWAITED) != hash : !(own & DP_AWAITED)))
		return 0;
	if (t->edge_idx[lane] != edge_idx)
		t->edge_idx[lane] = (__u16)edge_idx;
	if (!(own & DP_AWAITED))
		t->offered[lane] = hash;
	dp_lanes_mark(&t->handshake[DP_MASK_OF(lane)].tried, DP_BIT_OF(lane));
	return 0;
}

/* dp_work.pkt responds to a SYN-ACK, with the right ACK (is_proof) or with a reset. */
static __always_inline void dp_transit_responded(const struct dp_work *w, __u32 svc_idx,
						 const int is_proof)
{
	__u32 lane = DP_HANDSHAKE_LANE(svc_idx, w->tunnel.edge_idx);
	struct dp_transit *t = dp_transit_get();

	if (!t)
		return;
	/* A client that fails while another one succeeds is unknown until its own next handshake. */
	if (is_proof) {
		const __u32 hash = DP_KNOWN_HASH(w->pkt.src), own = t->offered[lane];

		if (own & DP_AWAITED)
			t->proved[DP_KNOWN_AT(own)] = 0;
		t->offered[lane] = hash & ~DP_AWAITED;
		dp_transit_learn(t->proved, hash);
	}
	dp_lanes_mark(&t->handshake[DP_MASK_OF(lane)].passed, DP_BIT_OF(lane));
}

/* Notes a drop of dp_work.pkt, unless a client or a policy can be its cause, or status knows the cause from the records. */
/* Work: reads back, pkt. */
__noinline int dp_transit_dropped(__u32 reason)
{
	struct dp_transit *t = dp_transit_get();
	struct dp_work *w = dp_work_get();
	__u32 svc_idx, is_reply;

	if (!t || !w ||
	    (reason != DP_R_ENCAP_FAILED && reason != DP_R_NODE_NO_ADDR &&
	     reason != DP_R_TOKEN_UNKNOWN && reason != DP_R_FLOW_TABLE_FULL &&
	     reason != DP_R_REPLY_NO_EDGE && reason != DP_R_REDIRECT_FAILED &&
	     reason != DP_R_FAMILY_MISMATCH))
		return 0;
	svc_idx = dp_svc_at(w->pkt.dst, w->pkt.l4_proto, w->pkt.dport_be);
	is_reply = !svc_idx;
	if (is_reply)
		svc_idx = reason == DP_R_REPLY_NO_EDGE
				  ? dp_svc_at(w->back.vip, w->pkt.l4_proto, w->back.vport_be)
				  : dp_svc_at(w->pkt.src, w->pkt.l4_proto, w->pkt.sport_be);
	if (!svc_idx)
		return 0;
	t->drop[svc_idx % DP_OWN_LANES] = (struct dp_transit_drop){(__u8)reason, (__u8)is_reply};
	dp_lanes_mark(&t->program[DP_MASK_OF(svc_idx)].tried, DP_BIT_OF(svc_idx));
	return 0;
}

#endif
