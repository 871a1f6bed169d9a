/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/edge/dp_quick_edge.h - a client's ordinary packet on a public interface, into the mesh: by TC, or by XDP on a fabric. */
#ifndef DP_QUICK_EDGE_H
#define DP_QUICK_EDGE_H

#include "bpf/edge/dp_edge.h"
#include "bpf/edge/dp_select_backend.h"
#include "bpf/edge/dp_share.h"
#include "bpf/edge/dp_xdp_encap.h"
#include "bpf/lib/dp_count.h"
#include "bpf/lib/dp_encap.h"
#include "bpf/lib/dp_lookup.h"
#include "bpf/lib/dp_quick.h"
#include "bpf/lib/dp_site.h"
#include "bpf/lib/dp_uplink.h"
#include "bpf/lib/dp_work.h"

/* 1: the fast path leaves its choice in dp_work, as the full path does. edgefwd leaves it 0, so the verifier removes that code. */
const volatile __u32 dp_keeps_choice = 0;

/* DP_IS_ROW or DP_IS_BACKEND with *c filled in, DP_IS_PASS: for no VIP; or DP_GO. Takes nothing from any limit. */
static __always_inline enum dp_step dp_quick_choose(void *ctx, const struct dp_pkt *p,
						    struct dp_choice *c, const enum dp_caller by)
{
	struct dp_vip *vip = dp_vip_find(p->dst);
	struct dp_self *self = dp_self_get();
	struct dp_ctl *ctl = dp_ctl_get();
	struct dp_svc *svc;

	if (!vip)
		return DP_IS_PASS;
	c->svc_idx = dp_svc_on_port(vip, p->l4_proto, p->dport_be);
	if ((vip->flags & DP_VIP_SHARED) && (!c->svc_idx || (vip->flags & DP_VIP_REMOTE) ||
					     dp_share_is_delivered(ctx, by != DP_BY_TC))) {
		c->svc_idx = 0;
		return DP_IS_PASS;
	}
	svc = dp_svc_get(c->svc_idx);
	/* hash=packet draws lots: who goes on to the full path would draw again. */
	if (!c->svc_idx || !svc || !self || !self->ready || !ctl || (ctl->flags & DP_CTL_FILTER) ||
	    (svc->flags & DP_SVC_GATE) || svc->hash == DP_HASH_PACKET)
		return DP_GO;
	if ((svc->flags & DP_SVC_QUIC) &&
	    dp_edge_special(ctx, p, svc->flags, 0, c, by, 0) == DP_IS_BACKEND)
		return DP_IS_BACKEND;
	return !dp_pick(p, svc, self, c) && !c->prev_idx ? DP_IS_ROW : DP_GO;
}

/* `told` and `kind`: what XDP's verdict says, dp_verdict_take(). */
static __always_inline enum dp_step dp_quick_pub_as(struct __sk_buff *skb,
						    const struct dp_choice *told, enum dp_step kind,
						    const __u32 family)
{
	struct dp_wrap wrap = {.l2 = DP_ETH_BYTES};
	struct dp_host *host = dp_host_get();
	struct dp_choice c = *told;
	struct dp_node *node;
	__u32 overhead, frame_bytes, packets = dp_packets(skb), bytes = skb->len - DP_ETH_BYTES;
	struct dp_pkt p = {};
	enum dp_reason rc;

	if (!host || !dp_quick_parse(skb, DP_ETH_BYTES, family, &p) || dp_syn_is_narrow(host, &p))
		return DP_GO;
	if (kind == DP_GO) {
		enum dp_step chosen = dp_quick_choose(skb, &p, &c, DP_BY_TC);

		if (chosen == DP_IS_PASS || chosen == DP_GO)
			return chosen;
	}
	wrap.node_idx = DP_BE_NODE(c.backend_word);
	wrap.key = DP_GRE_KEY(0, DP_BE_TOKEN(c.backend_word));
	wrap.segment_bytes = dp_segment_bytes(skb, &p);
	node = dp_node_get(wrap.node_idx);
	if (!node || (node->flags & DP_NODE_SELF) || c.prev_idx)
		return DP_GO;
	overhead = dp_overhead(host, node->addr, 0);
	if (!overhead || wrap.segment_bytes + overhead > host->mesh_mtu)
		return DP_GO;
	if (kind == DP_GO) {
		struct dp_work *w = dp_keeps_choice ? dp_work_get() : 0;

		dp_stat_add(c.svc_idx, c.backend_idx, packets, bytes);
		if (w)
			w->choice = c;
	}
	/* Short frames are padded by the link; the padding is no part of the packet. */
	frame_bytes = p.l3_off + p.l3_bytes;
	if (!skb->gso_size && frame_bytes < skb->len && bpf_skb_change_tail(skb, frame_bytes, 0))
		return DP_STOP(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	rc = dp_encap_as(skb, &wrap, host);
	if (rc)
		return DP_STOP(rc, TC_ACT_SHOT);
	return DP_STOP(DP_R_FORWARDED, dp_send_node(skb, &wrap, host));
}

/* Ingress of a public interface: how the program ends, DP_IS_PASS: for no VIP; or DP_GO. */
/* Work: changes bytes, choice, pkt. */
__noinline enum dp_step dp_quick_pub(struct __sk_buff *skb, const struct dp_choice *told,
				     enum dp_step kind)
{
	if (!told || skb->vlan_present)
		return DP_GO;
	if (skb->protocol == bpf_htons(ETH_P_IP))
		return dp_quick_pub_as(skb, told, kind, 4);
	if (skb->protocol == bpf_htons(ETH_P_IPV6))
		return dp_quick_pub_as(skb, told, kind, 6);
	return DP_GO;
}

/* ---- The same in XDP, on a fabric ---- */

static __always_inline enum dp_step dp_quick_fabric_as(struct xdp_md *ctx,
						       const struct dp_host *host,
						       struct dp_pkt *ret_pkt, const __u32 family)
{
	__u32 frame_bytes = dp_frame_bytes(ctx), overhead, total;
	struct dp_choice c = {};
	struct dp_pkt p = {};
	struct dp_l2 *l2;
	enum dp_step out;

	if (!dp_quick_read((void *)(long)ctx->data, (void *)(long)ctx->data_end, DP_ETH_BYTES,
			   frame_bytes, family, &p))
		return DP_GO;
	out = dp_syn_is_narrow(host, &p) ? DP_GO : dp_quick_choose(ctx, &p, &c, DP_BY_XDP);
	if (out == DP_GO)
		*ret_pkt = p;
	if (out == DP_GO || out == DP_IS_PASS)
		return out;
	l2 = dp_l2_to(DP_BE_NODE(c.backend_word));
	if (!l2)
		return DP_GO;
	overhead = dp_overhead(host, l2->addr, 0);
	total = p.l3_bytes + overhead;
	if (!overhead || total > host->mesh_mtu)
		return DP_GO;
	/* Short frames are padded by the link; the padding is no part of the packet. */
	if ((frame_bytes > DP_ETH_BYTES + p.l3_bytes &&
	     bpf_xdp_adjust_tail(ctx, (int)(DP_ETH_BYTES + p.l3_bytes) - (int)frame_bytes)) ||
	    bpf_xdp_adjust_head(ctx, -(int)overhead))
		return DP_GO;
	dp_stat_add(c.svc_idx, c.backend_idx, 1, p.l3_bytes);
	if (dp_fabric_put(ctx, host, l2, family == 4 ? bpf_htons(ETH_P_IP) : bpf_htons(ETH_P_IPV6),
			  total, DP_GRE_KEY(0, DP_BE_TOKEN(c.backend_word)), 0))
		return DP_STOP(DP_R_ENCAP_FAILED, XDP_DROP);
	if (l2->ifindex == ctx->ingress_ifindex)
		return DP_STOP(DP_R_FABRIC_OUT, XDP_TX);
	return DP_STOP(DP_R_FABRIC_OUT, bpf_redirect(l2->ifindex, 0));
}

/* XDP on a public interface: how the program ends, DP_IS_PASS: for no VIP; or DP_GO. Then *ret_pkt may be filled in, and says so
 * by has_addrs. */
/* Work: changes bytes, choice, pkt. */
__noinline enum dp_step dp_quick_fabric(struct xdp_md *ctx, struct dp_pkt *ret_pkt)
{
	struct ethhdr *eth = (void *)(long)ctx->data;
	struct dp_host *host = dp_host_get();

	if (!ret_pkt || !host || !(host->flags & DP_HOST_FABRIC_OUT) ||
	    (void *)(eth + 1) > (void *)(long)ctx->data_end)
		return DP_GO;
	if (eth->h_proto == bpf_htons(ETH_P_IP))
		return dp_quick_fabric_as(ctx, host, ret_pkt, 4);
	if (eth->h_proto == bpf_htons(ETH_P_IPV6))
		return dp_quick_fabric_as(ctx, host, ret_pkt, 6);
	return DP_GO;
}

#endif
