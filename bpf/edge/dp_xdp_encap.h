/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/edge/dp_xdp_encap.h - a mesh over trusted Ethernet: the tunnel on and off in XDP.
 *
 * Only the ordinary packet: TCP or UDP, not a fragment on its way off the tunnel, no sequence word, neighbour known, within
 * the mesh MTU. Whatever else comes is left as it is, and TC does it with the same bytes on the wire; so nodes with and
 * without this mix.
 * Native mode only (edgefwd sees to it, DP_HOST_FABRIC): there every frame is one packet with a finished checksum.
 * Generic XDP sees super-packets, which can't be told from packets here and must not lose a header behind the stack's back.
 */
#ifndef DP_XDP_ENCAP_H
#define DP_XDP_ENCAP_H

#include "bpf/edge/dp_gate.h"
#include "bpf/edge/dp_previous_owner.h"
#include "bpf/lib/dp_count.h"
#include "bpf/lib/dp_encap.h"
#include "bpf/lib/dp_site.h"
#include "bpf/lib/dp_uplink.h"
#include "bpf/lib/dp_work.h"

static __always_inline __u32 dp_frame_bytes(struct xdp_md *ctx)
{
	__u32 bytes = ctx->data_end - ctx->data;

	/* Else the compiler keeps the low half of data on the stack, which the verifier refuses. */
	asm volatile("" : "+r"(bytes) : : "memory");
	return bytes;
}

/* Ethernet, outer and GRE header into the room in front of the packet. -1: no room, as it cannot be. */
static __always_inline int dp_fabric_put(struct xdp_md *ctx, const struct dp_host *host,
					 const struct dp_l2 *l2, __u32 is_outer4, __be16 proto_be,
					 __u32 total, __u32 key, __u32 seq)
{
	void *data = (void *)(long)ctx->data, *end = (void *)(long)ctx->data_end;
	const dp_word32 *macs = (const dp_word32 *)l2->dst;
	__be16 *outer_proto_be = data + offsetof(struct ethhdr, h_proto);
	__u32 ecn;

	/* Without a sequence word its place is the inner packet's first bytes, and they are there. */
	if (is_outer4) {
		struct dp_outer4 *to = data + DP_ETH_BYTES;

		if (DP_RARE((void *)(to + 1) + 2 > end))
			return -1;
		ecn = dp_ecn_in(seq ? (void *)(to + 1) : &to->seq_be,
				proto_be == bpf_htons(ETH_P_IP));
		dp_fill_outer4(to, total, host->mesh_addr4, l2->addr, 1, ecn);
		dp_fill_gre(&to->gre, proto_be, key, seq);
		if (seq)
			to->seq_be = bpf_htonl(seq);
		*outer_proto_be = bpf_htons(ETH_P_IP);
	} else {
		struct dp_outer6 *to = data + DP_ETH_BYTES;

		if (DP_RARE((void *)(to + 1) + 2 > end))
			return -1;
		ecn = dp_ecn_in(seq ? (void *)(to + 1) : &to->seq_be,
				proto_be == bpf_htons(ETH_P_IP));
		dp_fill_outer6(to, total, host->mesh_addr6, l2->addr, ecn);
		dp_fill_gre(&to->gre, proto_be, key, seq);
		if (seq)
			to->seq_be = bpf_htonl(seq);
		*outer_proto_be = bpf_htons(ETH_P_IPV6);
	}
	for (__u32 i = 0; i < 2 * ETH_ALEN / sizeof(*macs); i++)
		((dp_word32 *)data)[i] = macs[i];
	return 0;
}

/* Edge: encapsulate dp_work.pkt towards dp_work.choice and send. DP_GO: leave it to TC. is_dry: the packet has not been taken
 * from its service's limits nor counted, for TC might have got it. */
/* Work: reads choice, pkt. */
__noinline enum dp_step dp_fabric_out(struct xdp_md *ctx, __u32 is_dry)
{
	__u32 frame_bytes = dp_frame_bytes(ctx), seq, overhead, total;
	struct dp_work *w = dp_work_get();
	struct dp_host *host = dp_host_get();
	struct dp_node *node;
	struct dp_l2 *l2;
	enum dp_reason rc;

	if (!w || !host || !(host->flags & DP_HOST_FABRIC_OUT) || dp_syn_is_narrow(host, &w->pkt))
		return DP_GO;
	node = dp_node_get(DP_BE_NODE(w->choice.backend_word));
	if (!node || node->state != DP_NODE_UP) /* TC may search first */
		return DP_GO;
	l2 = dp_l2_of(DP_BE_NODE(w->choice.backend_word), node);
	if (!l2 || (dp_has_site && w->pkt.frag))
		return DP_GO;
	seq = dp_second_seq(w);
	overhead = dp_overhead(host, l2->addr, seq);
	total = w->pkt.l3_bytes + overhead;
	if (!overhead || total > host->mesh_mtu || w->pkt.l3_off != DP_ETH_BYTES)
		return DP_GO;
	/* Short frames are padded by the link; the padding is no part of the packet. */
	if (frame_bytes > DP_ETH_BYTES + w->pkt.l3_bytes &&
	    bpf_xdp_adjust_tail(ctx, (int)(DP_ETH_BYTES + w->pkt.l3_bytes) - (int)frame_bytes))
		return DP_GO;
	if (bpf_xdp_adjust_head(ctx, -(int)overhead))
		return DP_GO;
	if (is_dry) {
		rc = dp_is_icmp(&w->pkt) ? 0 : dp_gate_take(w);
		if (rc) {
			dp_count_drop(w->choice.svc_idx, 1);
			return DP_STOP(rc, XDP_DROP);
		}
		dp_stat_add(w->choice.svc_idx, w->choice.backend_idx, 1, w->pkt.l3_bytes);
	}
	dp_mark(&node->has_sent);
	dp_transit_sent(DP_BE_NODE(w->choice.backend_word), DP_BE_TOKEN(w->choice.backend_word),
			w->pkt.l3_bytes);
	if (dp_fabric_put(ctx, host, l2, dp_addr_is_v4(l2->addr),
			  w->pkt.family == 4 ? bpf_htons(ETH_P_IP) : bpf_htons(ETH_P_IPV6), total,
			  dp_second_key(w), seq))
		return DP_STOP(DP_R_ENCAP_FAILED, XDP_DROP);
	if (l2->ifindex == ctx->ingress_ifindex)
		return DP_STOP(DP_R_FABRIC_OUT, XDP_TX);
	return DP_STOP(DP_R_FABRIC_OUT, bpf_redirect(l2->ifindex, 0));
}

#endif
