/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/prog/dp_tc_public.h - the TC program on a public interface. TC_ACT_UNSPEC passes a packet on to the operator's own filters. */
#ifndef DP_TC_PUBLIC_H
#define DP_TC_PUBLIC_H

#include "bpf/edge/dp_edge.h"
#include "bpf/edge/dp_previous_owner.h"
#include "bpf/edge/dp_ptb.h"
#include "bpf/edge/dp_segment.h"
#include "bpf/edge/dp_select_backend.h"
#include "bpf/lib/dp_count.h"
#include "bpf/lib/dp_encap.h"
#include "bpf/lib/dp_frag_table.h"
#include "bpf/lib/dp_nat.h"
#include "bpf/lib/dp_see.h"
#include "bpf/lib/dp_site.h"
#include "bpf/lib/dp_uplink.h"
#include "bpf/lib/dp_work.h"
#include "bpf/lib/dp_xlat.h"
#include "bpf/prog/dp_tc_site.h"
#include "bpf/worker/dp_deliver.h"
#include "bpf/worker/dp_direct.h"

/* What a verdict says: DP_IS_ROW or DP_IS_BACKEND with *c filled in; or DP_GO: nothing usable, decide here. */
static __always_inline enum dp_step dp_verdict_take(const struct dp_verdict *v, struct dp_choice *c)
{
	if (v->magic != DP_VERDICT_MAGIC || v->version != DP_VERDICT_VERSION)
		return DP_GO;
	c->svc_idx = v->svc_idx;
	/* The owner may have died, or the table been rebuilt, since XDP looked: then ask again. */
	switch (v->verdict) {
	case DP_VERDICT_FORWARD:
		if (!dp_row_node(v->row, c) && !dp_owner_is_suspect(c))
			return DP_GO;
		c->prev_idx = v->seq;
		return DP_IS_ROW;
	case DP_VERDICT_BACKEND:
		return dp_choose_again(v->row, c) ? DP_IS_BACKEND : DP_GO;
	}
	return DP_GO;
}

/* The MTU that the client is told instead of having its packet forwarded, or 0. The sequence word comes and goes with the rows, so it
 * counts only on a fabric. A TCP connection that began on a wider path must not depend on ICMP. */
static __always_inline __u32 dp_pub_refusal(struct __sk_buff *skb, const struct dp_work *w,
					    const struct dp_host *host, const struct dp_svc *svc)
{
	struct dp_node *node = dp_node_get(w->wrap.node_idx);
	__u32 overhead = node ? dp_overhead(host, node->addr, dp_mesh_l2 ? w->wrap.seq : 0) : 0;
	__u32 mtu = dp_told_mtu(host, dp_path_mtu(host, node), overhead);
	__u32 bytes = w->wrap.segment_bytes;

	if (!overhead || bytes <= mtu)
		return 0;
	if (dp_mesh_l2)
		return mtu;
	if ((svc->flags & DP_SVC_CARRY) || dp_is_untold(&w->pkt, bytes))
		return 0;
	if (w->pkt.l4_proto == IPPROTO_UDP)
		return dp_is_quic(skb, &w->pkt, svc, w->pkt.dport_be) ? mtu : 0;
	return bytes + overhead > host->mesh_mtu ? mtu : 0;
}

/* Names this node as the previous owner if it serves the packet's UDP flow. A worker that has an outdated entry for the flow asks only
 * the named node and the former owners in its own table. */
/* Work: reads pkt; changes fwd_key, wrap. */
__noinline int dp_pub_name_self(void)
{
	struct dp_work *w = dp_work_get();
	struct dp_self *self = dp_self_get();
	struct dp_flow_fwd *f;

	if (!w || !self || w->pkt.l4_proto != IPPROTO_UDP || w->pkt.frag == DP_FRAG_LATER)
		return 0;
	dp_fwd_key(&w->pkt, &w->fwd_key);
	f = dp_fwd_assured(&w->fwd_key);
	if (f && !dp_flow_is_away(f))
		w->wrap.seq = self->node_num;
	return 0;
}

static __always_inline enum dp_end dp_pub_remote(struct __sk_buff *skb, struct dp_work *w)
{
	struct dp_host *host = dp_host_get();
	struct dp_svc *svc = dp_svc_get(w->choice.svc_idx);
	__u32 mtu;

	if (!host || !svc || dp_unpad(skb, &w->pkt))
		return DP_OUT(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	if (dp_syn_is_narrow(host, &w->pkt) && dp_clamp_syn(skb, &w->pkt, host->uplink_mtu, 0))
		return DP_OUT(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	dp_wrap_choice(skb, w, DP_ETH_BYTES);
	if (DP_RARE(w->choice.prev_idx & DP_PREV_MORE))
		(void)dp_pub_name_self();
	mtu = dp_pub_refusal(skb, w, host, svc);
	if (mtu)
		return dp_too_big(skb, w, mtu);
	return dp_tunnel_send(skb, w, dp_frag_reason(&w->pkt, DP_R_FORWARDED));
}

/* Does the IPv4 destination alone show that the packet is for no VIP? Most such packets are WireGuard's. */
static __always_inline int dp_is_for_no_vip(struct __sk_buff *skb)
{
	struct iphdr *ip = (void *)(long)skb->data + DP_ETH_BYTES;
	__u32 dst[4];

	if (skb->protocol != bpf_htons(ETH_P_IP) || (void *)(ip + 1) > (void *)(long)skb->data_end)
		return 0;
	dp_addr_map4(dst, ip->daddr);
	return !dp_vip_in_slot(dp_vip_slot(dst));
}

/* Forwards or serves a packet that may be for a VIP. `out` and *told are what XDP's verdict says. */
/* Work: changes bytes, choice, embed, frag, frag_key, fwd_key, path, pkt, tunnel, wrap. */
__noinline enum dp_end dp_pub_in_told(struct __sk_buff *skb, enum dp_step out,
				      const struct dp_choice *told)
{
	struct dp_work *w = dp_work_get();
	struct dp_node *node;
	enum dp_reason rc;

	if (!w || !told)
		return DP_OUT(DP_R_PASS_NOT_OURS, TC_ACT_UNSPEC);
	w->choice = *told;
	rc = dp_parse_skb(skb, w, DP_ETH_BYTES, skb->protocol);
	if (out == DP_GO) {
		out = dp_edge(skb, w, rc, DP_BY_TC, 0, 1);
		if (out == DP_IS_PASS)
			return DP_OUT(DP_R_PASS_NOT_OURS, TC_ACT_UNSPEC);
		if (dp_is_end(out))
			out = dp_edge_unserved(skb, w, out, DP_BY_TC);
		if (dp_is_end(out))
			return dp_end_of(out);
		if (out == DP_IS_ORPHAN)
			dp_choose_self(&w->choice);
		dp_stat_add(w->choice.svc_idx, w->choice.backend_idx, dp_packets(skb),
			    skb->len - DP_ETH_BYTES);
	} else if (rc) {
		return DP_OUT(rc, TC_ACT_SHOT);
	}
	if (out == DP_IS_ROW && dp_owner_is_suspect(&w->choice) && dp_edge_searches_first(w))
		dp_choose_self(&w->choice);
	node = dp_node_get(DP_BE_NODE(w->choice.backend_word));
	if (!node)
		return DP_OUT(DP_R_NO_BACKEND, TC_ACT_SHOT);
	if (!(node->flags & DP_NODE_SELF))
		return dp_pub_remote(skb, w);
	w->path = (struct dp_path){.l2 = DP_ETH_BYTES};
	return dp_serve_here(w);
}

static __always_inline enum dp_end dp_pub_in_run(struct __sk_buff *skb)
{
	struct dp_choice c = {};
	enum dp_step neighbour = dp_has_segment ? dp_segment_in(skb) : DP_GO;

	if (neighbour != DP_GO)
		return dp_end_of(neighbour);
	if (!dp_skb_is_ip(skb) || dp_is_for_no_vip(skb))
		return DP_OUT(DP_R_PASS_NOT_OURS, TC_ACT_UNSPEC);
	const struct dp_verdict *v = (void *)(long)skb->data_meta;
	int has_verdict = (const void *)(v + 1) <= (void *)(long)skb->data;

	return dp_pub_in_told(skb, has_verdict ? dp_verdict_take(v, &c) : DP_GO, &c);
}

SEC("tc")
int dp_tc_pub_in(struct __sk_buff *skb)
{
	int site = dp_has_site ? dp_site_in(skb) : TC_ACT_UNSPEC;
	__u64 began_ns;

	if (site != TC_ACT_UNSPEC)
		return site;
	began_ns = dp_see_begin();
	return dp_leave_ingress(skb, DP_HOOK_PUB_IN, began_ns, dp_pub_in_run(skb));
}

#endif
