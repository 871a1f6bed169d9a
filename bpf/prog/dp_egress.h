/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/prog/dp_egress.h - chooses the stage for a packet that this machine or a guest sends. Most of the host's traffic needs none. */
#ifndef DP_EGRESS_H
#define DP_EGRESS_H

#include "bpf/worker/dp_probe.h"
#include "bpf/prog/dp_hairpin.h"
#include "bpf/worker/dp_reply.h"

/* On an uplink: has dp_transit_redirect() sent this reply, so that it needs no stage? Removes its note. */
static __always_inline int dp_reply_departs(struct __sk_buff *skb)
{
	if (DP_RARE(DP_NOTE_OF(skb) == DP_NOTE_REPLY))
		dp_transit_egress(skb);
	else if (DP_NOTE_OF(skb) != DP_NOTE_FINISHED)
		return 0;
	skb->tc_index = 0;
	return 1;
}

/* WireGuard's datagrams to an edge's shared address are for that host, and not for the VIP. */
static __always_inline int dp_is_for_vip(const struct dp_pkt *p)
{
	struct dp_vip *vip = dp_vip_find(p->dst);

	if (!vip || !(vip->flags & DP_VIP_SHARED) || p->l4_proto != IPPROTO_UDP)
		return !!vip;
	return dp_svc_on_port(vip, p->l4_proto, p->dport_be) ||
	       dp_probe_find(p->dst, p->dport_be) || dp_prober_of(p);
}

/* Do the headers alone show that the packet is neither a reply, nor for a VIP, nor outbound? */
static __always_inline int dp_is_unrelated(struct __sk_buff *skb, const struct dp_pkt *p,
					   __u32 hook)
{
	if (!dp_is_tcp_udp(p) || p->frag || dp_port_may_reply(p) || dp_is_for_vip(p) ||
	    dp_path_probe_may_answer(p))
		return 0;
	return !dp_has_outbound() || (p->l4_proto == IPPROTO_UDP && hook != DP_REPLY_BRIDGE &&
				      !dp_sender_by_socket(skb, IPPROTO_UDP, p->sport_be));
}

/* The packet is in dp_work.pkt, behind a link header of l2 bytes. */
static __always_inline enum dp_end dp_egress(struct __sk_buff *skb, struct dp_work *w, __u32 l2,
					     const enum dp_reply_hook hook)
{
	if (hook == DP_REPLY_UPLINK && DP_NOTE_OF(skb) == DP_NOTE_PIECE)
		return dp_split_piece(skb);
	w->path = (struct dp_path){.l2 = l2, .hook = hook};
	if (dp_is_hairpin(skb, hook))
		return DP_NEXT(DP_STAGE_CALLER);
	if (hook != DP_REPLY_BRIDGE && dp_path_probe_is_wrapped(skb, &w->pkt))
		return DP_NEXT(DP_STAGE_PROBE);
	return dp_is_unrelated(skb, &w->pkt, hook) ? dp_reply_pass(hook) : DP_NEXT(DP_STAGE_REPLY);
}

#endif
