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

/* Removes the link's padding behind *p, and makes room for the tunnel's headers. Returns 0 on success. */
static __always_inline int dp_fabric_make_room(struct xdp_md *ctx, const struct dp_host *host,
					       const struct dp_pkt *p, __u32 overhead)
{
	__u32 padding = dp_frame_bytes(ctx) - DP_ETH_BYTES - p->l3_bytes;

	return DP_RARE(p->l3_bytes + overhead > host->mesh_mtu) ||
	       (DP_RARE(padding) && bpf_xdp_adjust_tail(ctx, -(int)padding)) ||
	       DP_RARE(bpf_xdp_adjust_head(ctx, -(int)overhead));
}

/* Writes the headers into that room, and sends the frame to l2. The outer family is a constant, so each has straight code. */
static __always_inline enum dp_step dp_fabric_send(struct xdp_md *ctx, const struct dp_host *host,
						   const struct dp_l2 *l2, const __u32 family,
						   const struct dp_pkt *p, __u32 key, __u32 seq)
{
	struct dp_outer o = {.peer = l2->addr, .key = key, .seq = seq, .is_df = 1};
	void *data = (void *)(long)ctx->data, *end = (void *)(long)ctx->data_end;
	struct dp_gre *gre = data + DP_ETH_BYTES + dp_ip_bytes(family);
	const dp_word32 *macs = (const dp_word32 *)l2->dst;

	/* Without a sequence word its place is the inner packet's first bytes, and they are there. */
	if (DP_RARE((void *)(gre + 1) + 2 > end))
		return DP_STOP(DP_R_ENCAP_FAILED, XDP_DROP);
	o.total = dp_ip_bytes(family) + (seq ? sizeof(*gre) : DP_GRE_BYTES) + p->l3_bytes;
	o.ecn = dp_ecn_in(seq ? (void *)(gre + 1) : &gre->seq_be, p->family == 4);
	o.inner_proto_be = dp_eth_proto(p->family);
	dp_fill_outer(data + DP_ETH_BYTES, family, host, &o);
	*(__be16 *)(data + offsetof(struct ethhdr, h_proto)) = dp_eth_proto(family);
	for (__u32 i = 0; i < 2 * ETH_ALEN / sizeof(*macs); i++)
		((dp_word32 *)data)[i] = macs[i];
	if (l2->ifindex == ctx->ingress_ifindex)
		return DP_STOP(DP_R_FABRIC_OUT, XDP_TX);
	return DP_STOP(DP_R_FABRIC_OUT, bpf_redirect(l2->ifindex, 0));
}

/* Edge: encapsulate dp_work.pkt towards dp_work.choice and send. DP_GO: leave it to TC. is_dry: the packet has not been taken
 * from its service's limits nor counted, for TC might have got it. */
/* Work: reads choice, pkt. */
__noinline enum dp_step dp_fabric_out(struct xdp_md *ctx, __u32 is_dry)
{
	__u32 seq, overhead;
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
	if (!overhead || dp_fabric_make_room(ctx, host, &w->pkt, overhead))
		return DP_GO;
	if (is_dry) {
		rc = dp_is_icmp(&w->pkt) ? 0 : dp_gate_take(w);
		if (rc) {
			dp_count_drop(w, 1);
			return DP_STOP(rc, XDP_DROP);
		}
		dp_stat_add(w->choice.svc_idx, w->choice.backend_idx, 1, w->pkt.l3_bytes);
	}
	dp_mark(&node->has_sent);
	dp_transit_sent(DP_BE_NODE(w->choice.backend_word), DP_BE_TOKEN(w->choice.backend_word),
			w->pkt.l3_bytes);
	if (dp_addr_is_v4(l2->addr))
		return dp_fabric_send(ctx, host, l2, 4, &w->pkt, dp_second_key(w), seq);
	return dp_fabric_send(ctx, host, l2, 6, &w->pkt, dp_second_key(w), seq);
}

#endif
