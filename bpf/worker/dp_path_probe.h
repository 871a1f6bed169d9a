/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_path_probe.h - path probes: edged's own packets, delivered to a backend as a client's are.
 *
 * In        edged has no raw socket. It sends the finished packet inside a datagram to a VIP. The
 *           egress hook knows edged's socket by its cookie, unwraps the packet and delivers it
 * Prefix    a probe follows its backend's token. A resent datagram (dp_copy.h) follows the GRE key
 *           and sequence word of a packet that comes back from a search, and continues as one
 * Back      an answer is counted in dp_pulse and dropped. It never leaves this machine, because the
 *           probe may bear a real client's address
 * Flows     a probe has no flow entry, and gives way to a flow with the same addresses and ports
 */
#ifndef DP_PATH_PROBE_H
#define DP_PATH_PROBE_H

#include "bpf/lib/dp_encap.h"
#include "bpf/lib/dp_lookup.h"
#include "bpf/lib/dp_quote.h"
#include "bpf/lib/dp_work.h"
#include "bpf/worker/dp_arrival.h"
#include "bpf/worker/dp_deliver.h"
#include "bpf/worker/dp_entry.h"
#include "bpf/worker/dp_frag_worker.h"
#include "bpf/worker/dp_life.h"
#include "bpf/worker/dp_look.h"
#include "bpf/worker/dp_own.h"
#include "bpf/worker/dp_outcome.h"
#include "bpf/worker/dp_signal.h"

#define DP_PATH_PROBE_KEEP_S 70 /* Linux repeats a SYN-ACK for 63 s, if the probe's reset is lost */
#define DP_PATH_PROBE_DUE_S 1	/* a later SYN-ACK is such a repetition */

struct dp_path_probe_note {
	__u32 slot;
	__u32 sent_s;
};

/* The key of a probe's answer -> its backend. Writer and reader TC. Full: the oldest is evicted. */
DP_LRU_MAP(dp_path_probe, struct dp_flow_rev_key, struct dp_path_probe_note, 8192);

/* Does a VIP's client own dp_work.rev_key? */
static __always_inline int dp_path_probe_is_flow(struct dp_work *w)
{
	struct dp_flow_rev *r = dp_rev_find(&w->rev_key, 0);

	return r && !(r->state & DP_FLOW_DIRECT);
}

/* Is this outgoing packet a wrapped probe? */
static __always_inline int dp_path_probe_is_wrapped(struct __sk_buff *skb, const struct dp_pkt *p)
{
	struct dp_ctl *ctl;
	__u64 cookie;

	if (p->l4_proto != IPPROTO_UDP || p->frag || p->dport_be != bpf_htons(DP_PING_PORT))
		return 0;
	ctl = dp_ctl_get();
	cookie = bpf_get_socket_cookie(skb);
	return ctl && cookie && cookie == ctl->probe_cookie;
}

/* Unwraps dp_work.pkt, which begins behind l2 bytes, and delivers it. How the program ends. */
/* Work: reads tunnel; changes hop, path, pkt, rev_key, route. */
__noinline enum dp_end dp_path_probe_in(struct __sk_buff *skb, __u32 l2)
{
	const enum dp_end bad = DP_OUT(DP_R_BAD_PACKET, TC_ACT_SHOT);
	struct dp_path_probe_note note = {.sent_s = dp_now_s()};
	struct dp_host *host = dp_host_get();
	struct dp_self *self = dp_self_get();
	struct dp_work *w = dp_work_get();
	struct dp_local *l;
	__u32 at, word[2];

	if (!w || !host || !self)
		return bad;
	at = w->pkt.l4_off + sizeof(struct udphdr);
	if (bpf_skb_load_bytes(skb, at, word, sizeof(word)))
		return bad;
	w->tunnel =
		(struct dp_tunnel){self->node_idx, self->node_idx, .key = word[0], .seq = word[1]};
	w->path = (struct dp_path){.l2 = l2, .is_mesh = 1};
	at += dp_second_marks(w) ? sizeof(word) : sizeof(word[0]);
	if (dp_decap(skb, at - l2, w->pkt.family, w->pkt.family) ||
	    dp_parse_skb(skb, w, l2, skb->protocol))
		return bad;
	if (dp_second_marks(w))
		return DP_NEXT(DP_STAGE_REQUEST);
	note.slot = DP_TOKEN_SLOT(word[0]);
	l = dp_local_get(note.slot);
	if (!l || !l->live || l->use_count != DP_TOKEN_USE(word[0]))
		return DP_OUT(DP_R_TOKEN_UNKNOWN, TC_ACT_SHOT);
	if (DP_GRE_KEY_FLAGS(word[0]) & DP_GRE_F_ASK) {
		dp_look_at(skb, w, l, note.slot);
		return DP_OUT(DP_R_SOCKET_LOOK, dp_drop_action(DP_FRAG_DROPPED_QUIETLY));
	}
	if (!dp_is_tcp_udp(&w->pkt) || w->pkt.frag || !dp_addr_same(w->pkt.dst, l->addr) ||
	    !DP_IS_PATH_PROBE_PORT(bpf_ntohs(w->pkt.sport_be)))
		return bad;
	dp_rev_key_at(&w->pkt, 0, l->ifindex, &w->rev_key);
	if (dp_path_probe_is_flow(w) ||
	    bpf_map_update_elem(&dp_path_probe, &w->rev_key, &note, BPF_ANY))
		return DP_OUT(DP_R_FLOW_PORT_CLASH, TC_ACT_SHOT);
	dp_outcome_sign(note.slot, w->pkt.l4_proto, w->pkt.dport_be, DP_SIGN_PROBE_SENT);
	w->hop.reason = DP_R_PROBE_SENT;
	dp_tag_for(skb, l);
	dp_arrival_mark(skb, &w->pkt);
	return dp_own_turn(skb, w,
			   l->ifindex ? dp_deliver_bridge(skb, w, note.slot, l->ifindex)
				      : dp_deliver_host(skb, w, host));
}

/* Does this packet refuse a probe? A reset without ACK answers a stray ACK, and "time exceeded" shows that the probe was forwarded. */
static __always_inline int dp_path_probe_is_refusal(const struct dp_pkt *p)
{
	if (dp_is_icmp(p))
		return p->icmp_type != (p->family == 4 ? 11 : 3);
	return (p->tcp_flags & DP_TCP_RST) && (p->tcp_flags & DP_TCP_ACK);
}

/* Could this outgoing packet answer a probe? Most packets end here. */
static __always_inline int dp_path_probe_may_answer(const struct dp_pkt *p)
{
	if (p->frag == DP_FRAG_LATER)
		return 0;
	if (p->l4_proto == IPPROTO_TCP && !(p->tcp_flags & (DP_TCP_SYN | DP_TCP_RST)))
		return 0;
	return dp_is_tcp_udp(p) ? DP_IS_PATH_PROBE_PORT(bpf_ntohs(p->dport_be)) : dp_is_icmp(p);
}

/* Not 0: dp_work.pkt answers a probe, or is an ICMP error about one, and is to be dropped. */
/* Work: reads pkt; changes embed, rev_key. */
__noinline int dp_path_probe_back(struct __sk_buff *skb, __u32 is_bridge)
{
	struct dp_work *w = dp_work_get();
	struct dp_path_probe_note *note;

	if (!w)
		return 0;
	if (dp_is_tcp_udp(&w->pkt))
		dp_rev_key_at(&w->pkt, 1, is_bridge, &w->rev_key);
	else if (!w->pkt.frag && !dp_embed_tc(skb, w, 0))
		dp_rev_key_at(&w->embed, 0, is_bridge, &w->rev_key);
	else
		return 0;
	note = bpf_map_lookup_elem(&dp_path_probe, &w->rev_key);
	/* From a VIP comes a client's reply on its way out of an edge. */
	if (!note || dp_ago_s(note->sent_s) > DP_PATH_PROBE_KEEP_S ||
	    dp_leaves_from_vip(skb, &w->pkt) || dp_path_probe_is_flow(w))
		return 0;
	/* The probe has not reached the application's machine, as with a pod that has left its bridge. */
	if (dp_is_icmp(&w->pkt) && dp_signal_icmp_kind(&w->pkt) == DP_SIGNAL_HOST)
		return 1;
	/* A repetition must not count as the answer to a later examination's probe. */
	if (w->pkt.l4_proto == IPPROTO_TCP && dp_ago_s(note->sent_s) > DP_PATH_PROBE_DUE_S)
		return 1;
	dp_outcome_sign(note->slot, w->rev_key.l4_proto, w->rev_key.bport_be,
			dp_path_probe_is_refusal(&w->pkt) ? DP_SIGN_PROBE_REFUSED
							  : DP_SIGN_PROBE_ANSWERED);
	return 1;
}

#endif
