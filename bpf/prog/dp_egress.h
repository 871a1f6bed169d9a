/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/prog/dp_egress.h - chooses the stage for a packet that this machine or a guest sends. Most of the host's traffic needs none. */
#ifndef DP_EGRESS_H
#define DP_EGRESS_H

#include "bpf/prog/dp_hairpin.h"
#include "bpf/worker/dp_reply.h"

/* Do the headers alone show that the packet is neither a reply, nor for a VIP, nor outbound? */
static __always_inline int dp_is_unrelated(struct __sk_buff *skb, const struct dp_pkt *p,
					   __u32 hook)
{
	if (!dp_is_tcp_udp(p) || p->frag || dp_port_may_reply(p) || dp_vip_find(p->dst) ||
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
