/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_quick_out.h - a backend's ordinary reply, into the mesh. */
#ifndef DP_QUICK_OUT_H
#define DP_QUICK_OUT_H

#include "bpf/lib/dp_count.h"
#include "bpf/lib/dp_encap.h"
#include "bpf/lib/dp_lookup.h"
#include "bpf/lib/dp_quick.h"
#include "bpf/lib/dp_site.h"
#include "bpf/lib/dp_work.h"
#include "bpf/lib/dp_xlat.h"
#include "bpf/worker/dp_entry.h"
#include "bpf/worker/dp_life.h"
#include "bpf/worker/dp_reply.h"
#include "bpf/worker/dp_outcome.h"
#include "bpf/worker/dp_young.h"

/* Does the source port alone show that no flow has this packet? That spares the host's own traffic, and WireGuard's, two lookups. */
static __always_inline int dp_quick_has_no_flow(const struct dp_host *host, const struct dp_pkt *p)
{
	return (host->flags & DP_HOST_ALL_PORTS) && !dp_bport_is(p->l4_proto, p->sport_be);
}

/* How the program ends for a packet without a flow, or DP_GO. To a VIP it may be this machine's own (dp_own_out.h), and a datagram
 * may belong to a probe. */
static __always_inline enum dp_step dp_quick_no_reply(struct __sk_buff *skb, const struct dp_pkt *p,
						      __u32 hook)
{
	if (dp_vip_find(p->dst) ||
	    (p->l4_proto != IPPROTO_TCP && (p->dport_be == bpf_htons(DP_PING_PORT) ||
					    DP_IS_PATH_PROBE_PORT(bpf_ntohs(p->dport_be)))))
		return DP_GO;
	/* WireGuard's packets stay on the fast path. */
	if (dp_has_outbound() && (p->l4_proto == IPPROTO_TCP || hook == DP_REPLY_BRIDGE ||
				  dp_sender_by_socket(skb, IPPROTO_UDP, p->sport_be)))
		return DP_GO;
	return dp_stop(dp_reply_pass(hook));
}

/* The entry of the flow that this packet answers, if it stays as it is. 0, and *ret_out says how the program ends, or DP_GO. */
static __always_inline struct dp_flow_rev *
dp_quick_rev(struct __sk_buff *skb, const struct dp_pkt *p, __u32 hook, enum dp_step *ret_out)
{
	struct dp_flow_rev_key key __attribute__((aligned(8)));
	struct dp_flow_rev *r;

	dp_rev_key_at(p, 1, hook == DP_REPLY_BRIDGE, &key);
	*ret_out = DP_GO;
	r = dp_rev_assured(&key);
	if (!r) {
		/* A datagram may answer a flow that is forgotten. */
		if (!dp_young_find(&key, DP_YOUNG_REV) &&
		    (p->l4_proto == IPPROTO_TCP ||
		     (hook != DP_REPLY_BRIDGE && !dp_bport_is(p->l4_proto, p->sport_be))))
			*ret_out = dp_quick_no_reply(skb, p, hook);
		return 0;
	}
	if ((r->state & DP_FLOW_DIRECT) || !dp_is_now(r->seen_s) ||
	    dp_flow_state_next(r->state, p, 1) != r->state ||
	    (hook != DP_REPLY_BRIDGE && dp_vip_find(p->src)))
		return 0;
	return r;
}

/* The same for an outbound connection. A datagram takes the full path, which checks its socket. */
static __always_inline struct dp_flow_rev *dp_quick_rev_outbound(const struct dp_pkt *p)
{
	struct dp_flow_rev_key key __attribute__((aligned(8)));
	struct dp_flow_rev *r;

	if (!dp_is_midstream(p) || !dp_has_outbound())
		return 0;
	dp_outbound_key(&key, p, 1);
	r = dp_rev_assured(&key);
	return r && dp_is_now(r->seen_s) && dp_flow_state_next(r->state, p, 1) == r->state ? r : 0;
}

/* The backend's address and port become the VIP's. Not by the program itself, see dp_quick.h. */
static __always_inline int dp_quick_nat_out(struct __sk_buff *skb, const struct dp_pkt *p,
					    const struct dp_flow_rev *r, __u16 check,
					    const __u32 family)
{
	__u32 ports = DP_PORTS(r->vport_be, r->cport_be);

	if (family == 4) {
		__be32 from = ((const dp_word32 *)p->src)[3], to = ((const dp_word32 *)r->vip)[3];

		if (dp_quick_put4(skb, p, dp_ip4_resum(check, from, to), to,
				  ((const dp_word32 *)p->dst)[3], r->vport_be, r->cport_be))
			return -1;
	} else if (bpf_skb_store_bytes(skb, p->l3_off + offsetof(struct ipv6hdr, saddr), r->vip, 16,
				       BPF_F_RECOMPUTE_CSUM) ||
		   bpf_skb_store_bytes(skb, p->l4_off, &ports, sizeof(ports), 0)) {
		return -1;
	}
	return dp_quick_resum(skb, p, p->src, r->vip, DP_PORTS(p->sport_be, p->dport_be), ports);
}

static __always_inline enum dp_step dp_quick_out_as(struct __sk_buff *skb, __u32 l2, __u32 hook,
						    const __u32 family)
{
	struct dp_host *host = dp_host_get();
	struct dp_self *self = dp_self_get();
	struct dp_wrap wrap = {.l2 = l2};
	struct dp_flow_rev *r = 0;
	struct dp_local *l;
	struct dp_svc *svc;
	struct dp_node *edge;
	struct dp_pkt p;
	__u16 check = 0;
	enum dp_step out;
	enum dp_reason rc;

	if (!host || !self || !dp_quick_parse(skb, l2, family, &p))
		return DP_GO;
	if (family == 4) {
		struct iphdr *ip = (void *)(long)skb->data + l2;

		if ((void *)(ip + 1) > (void *)(long)skb->data_end)
			return DP_GO;
		check = ip->check;
	}
	if (!dp_quick_is_plain(&p))
		return DP_GO;
	if (dp_quick_has_no_flow(host, &p))
		out = dp_quick_no_reply(skb, &p, hook);
	else
		r = dp_quick_rev(skb, &p, hook, &out);
	if (!r && out == DP_GO)
		r = dp_quick_rev_outbound(&p);
	if (!r)
		return out;
	l = dp_local_get(r->slot);
	svc = l ? dp_svc_get(l->svc_idx) : 0;
	edge = dp_node_get(r->edge_idx);
	if (!svc || !dp_slot_serves(l, r->use_count) || (svc->flags & DP_SVC_DIRECT) || !edge ||
	    r->edge_idx == self->node_idx || *(volatile __u32 *)&edge->state != DP_NODE_UP ||
	    !dp_overhead(host, edge->addr, 0))
		return DP_GO;
	wrap.key = DP_GRE_KEY(DP_GRE_F_REPLY, r->slot);
	wrap.node_idx = r->edge_idx;
	wrap.segment_bytes = dp_segment_bytes(skb, &p);
	if (p.l4_proto == IPPROTO_UDP &&
	    wrap.segment_bytes + dp_overhead(host, edge->addr, 0) > dp_padded_mtu(host, edge))
		return DP_GO; /* it may be QUIC */
	if (!(r->state & DP_FLOW_DIRECT)) {
		dp_request_advance(&p, r, 0);
		dp_outcome_reply(&p, r->slot);
		dp_stat_reply(l->backend_idx, dp_packets(skb));
	}
	if (dp_quick_nat_out(skb, &p, r, check, family))
		return DP_STOP(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	out = dp_xlat_send_as(skb, &wrap, host, edge, p.l4_proto, DP_R_REPLY_ENCAP);
	if (out != DP_GO)
		return out;
	rc = dp_encap_as(skb, &wrap, host, 0);
	if (rc)
		return DP_STOP(rc, TC_ACT_SHOT);
	return DP_STOP(DP_R_REPLY_ENCAP, dp_send_node(skb, &wrap, host));
}

/* A hook that replies pass, enum dp_reply_hook: how the program ends, or DP_GO. */
/* Work: changes sender. */
__noinline enum dp_step dp_quick_out(struct __sk_buff *skb, __u32 hook)
{
	__u32 l2 = hook == DP_REPLY_MESH ? dp_mesh_l2 : DP_ETH_BYTES;

	if (skb->vlan_present)
		return DP_GO;
	if (skb->protocol == bpf_htons(ETH_P_IP))
		return dp_quick_out_as(skb, l2, hook, 4);
	if (skb->protocol == bpf_htons(ETH_P_IPV6))
		return dp_quick_out_as(skb, l2, hook, 6);
	return DP_GO;
}

#endif
