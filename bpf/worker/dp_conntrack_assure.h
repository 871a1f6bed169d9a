/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_conntrack_assure.h - moves a flow between the table of new flows and the tables that no flood can flush. */
#ifndef DP_CONNTRACK_ASSURE_H
#define DP_CONNTRACK_ASSURE_H

#include "bpf/lib/dp_transit.h"
#include "bpf/lib/dp_work.h"
#include "bpf/worker/dp_affinity.h"
#include "bpf/worker/dp_conntrack_create.h"
#include "bpf/worker/dp_entry.h"
#include "bpf/worker/dp_limit.h"
#include "bpf/worker/dp_young.h"
#include "bpf/worker/dp_return.h"
#include "bpf/worker/dp_socket.h"

/* dp_work.fwd_key, from the reverse entry (rev_key, rev). */
static __always_inline struct dp_flow_fwd_key *dp_fwd_key_back(struct dp_work *w)
{
	__builtin_memset(&w->fwd_key, 0, sizeof(w->fwd_key));
	dp_addr_copy(w->fwd_key.client, w->rev_key.client);
	dp_addr_copy(w->fwd_key.vip, w->rev.vip);
	w->fwd_key.cport_be = w->rev.cport_be;
	w->fwd_key.vport_be = w->rev.vport_be;
	w->fwd_key.l4_proto = w->rev_key.l4_proto;
	w->fwd_key.pad[0] = w->rev_key.pad[0]; /* see dp_outbound_flow.h */
	return &w->fwd_key;
}

/* Is this the forward entry that belongs to the reverse one? The client may have begun anew elsewhere. */
static __always_inline int dp_fwd_is_of(const struct dp_flow_fwd *f, const struct dp_work *w)
{
	return !dp_flow_is_away(f) && f->slot == w->rev.slot && f->use_count == w->rev.use_count &&
	       f->cport_be == w->rev_key.cport_be;
}

/* Stores dp_work.fwd and dp_work.rev as assured entries, in place of the unassured ones. Returns -1 if there is no room. */
/* Work: reads fwd, fwd_key, rev, rev_key. */
__noinline int dp_flow_promote(void)
{
	struct dp_work *w = dp_work_get();

	if (!w || dp_fwd_store(&w->fwd_key, &w->fwd) || dp_rev_store(&w->rev_key, &w->rev))
		return -1;
	dp_state_catch_up(&w->rev_key, dp_young_find(&w->rev_key, DP_YOUNG_REV));
	dp_young_del(&w->fwd_key, DP_YOUNG_FWD);
	dp_young_del(&w->rev_key, DP_YOUNG_REV);
	return 0;
}

/* Moves the flow (rev_key, rev) to the tables that no flood can flush. */
static __noinline int dp_flow_assure(struct dp_work *w)
{
	struct dp_local *l = dp_local_get(w->rev.slot);
	struct dp_flow_fwd *f;

	if (!l || dp_svc_is_loose(l->svc_idx))
		return -1;
	f = dp_fwd_find(dp_fwd_key_back(w), 0);
	if (f && !dp_fwd_is_of(f, w))
		return -1;
	w->rev.proof = DP_REQUEST_DONE;
	if (w->rev_key.l4_proto == IPPROTO_TCP && !(w->rev.state & DP_FLOW_DIRECT))
		w->rev.proof = DP_REQUEST_AWAITED;
	dp_fwd_fill(w);
	if (dp_flow_promote())
		return -1; /* stays unassured; the next reply tries again */
	if (!(w->rev.state & DP_FLOW_DIRECT))
		(void)dp_affinity_note(w->rev.slot, DP_AFFINITY_OPENED);
	return 0;
}

/* The assured connection dp_work.rev_key has ended: moves its entries to dp_young. */
/* Work: reads rev_key; changes affinity, affinity_key, fwd, fwd_key, rev. */
__noinline int dp_flow_retire(void)
{
	struct dp_work *w = dp_work_get();
	struct dp_flow_rev *r = w ? dp_rev_assured(&w->rev_key) : 0;
	struct dp_flow_fwd *f;

	if (!r || (r->state & DP_FLOW_DIRECT))
		return 0;
	w->rev = *r;
	f = dp_fwd_assured(dp_fwd_key_back(w));
	if (f && dp_fwd_is_of(f, w)) {
		w->fwd = *f;
		w->fwd.state = w->rev.state;
		if (!dp_young_put(&w->fwd_key, DP_YOUNG_FWD, &w->fwd, 1))
			dp_fwd_remove(&w->fwd_key);
	}
	if (!dp_young_put(&w->rev_key, DP_YOUNG_REV, &w->rev, 1) && dp_rev_remove(&w->rev_key))
		(void)dp_affinity_note(w->rev.slot, DP_AFFINITY_CLOSED);
	return 0;
}

/* Gives up the connection dp_work.rev_key, whose reverse entry is r. Its backend's further segments are dropped. */
static __always_inline void dp_flow_orphan(struct dp_flow_rev *r)
{
	dp_state_change(r, DP_FLOW_CLOSING | DP_FLOW_ORPHAN, 0);
	dp_flow_retire();
}

/* Once a second of the flow dp_work.rev_key, and when its state changes. Its entries may move. */
/* Work: reads rev_key; changes affinity, affinity_key, count_key, fwd, fwd_key, rev. */
__noinline int dp_flow_tick(struct dp_work *w, __u32 slot, __u32 state, __u32 is_assured)
{
	if (!w || (state & DP_FLOW_DIRECT))
		return 0;
	dp_limit_follow(slot, state, is_assured);
	if (!is_assured)
		return w->rev_key.l4_proto == IPPROTO_TCP ? 0
							  : dp_affinity_note(slot, DP_AFFINITY_NEW);
	return state & DP_FLOW_CLOSING ? dp_flow_retire()
				       : dp_affinity_note(slot, DP_AFFINITY_USED);
}

/* The number at this offset of the TCP header plus `step`, folded, or 0. A client's ACK repeats that of the SYN-ACK plus 1. */
static __always_inline __u16 dp_flow_proof(struct __sk_buff *skb, const struct dp_pkt *p,
					   __u32 offset, __u32 step)
{
	__u32 number;

	if (bpf_skb_load_bytes(skb, p->l4_off + offset, &number, sizeof(number)))
		return 0;
	number = bpf_ntohl(number) + step;
	return (__u16)(number ^ number >> 16) ?: 0xffff;
}

/* Can this packet show that its client is real, or that there is more to come than one answer? */
static __always_inline int dp_flow_may_prove(const struct dp_pkt *p, __u32 state)
{
	if (p->l4_proto != IPPROTO_TCP)
		return !!(state & DP_FLOW_ANSWERED);
	return !(state & DP_FLOW_CLOSING) &&
	       (p->tcp_flags & (DP_TCP_ACK | DP_TCP_SYN | DP_TCP_RST)) == DP_TCP_ACK;
}

/* The client's packet of an unassured flow (dp_work.hop): assure it, if it has heard the backend. A repeated SYN shows that it has not.
 * DP_IS_ORPHAN: the client acknowledges a SYN-ACK other than this backend's. Otherwise the result is as of dp_limit_confirm(). */
/* Work: reads hop, pkt, tunnel; changes affinity, affinity_key, count_key, fwd, fwd_key, rev, rev_key. */
__noinline enum dp_step dp_flow_prove(struct __sk_buff *skb)
{
	struct dp_work *w = dp_work_get();
	struct dp_flow_rev *r;
	struct dp_local *l = w ? dp_local_get(w->hop.slot) : 0;
	enum dp_step out;

	if (!l)
		return DP_GO;
	dp_rev_key(&w->pkt, l, &w->hop, &w->rev_key);
	r = dp_young_find(&w->rev_key, DP_YOUNG_REV);
	if (!r || !dp_rev_is_of(r, &w->pkt))
		return DP_GO;
	if (dp_is_syn(&w->pkt)) {
		if (r->state & DP_FLOW_DIRECT)
			return DP_GO;
		if (r->proof)
			dp_transit_offered(w, l->svc_idx, w->tunnel.edge_idx, 0);
		else
			dp_outcome_progress_in(w, DP_PROGRESS_TCP | DP_PROGRESS_ASKED);
		return DP_GO;
	}
	if (w->pkt.l4_proto == IPPROTO_TCP) {
		if (!r->proof)
			return DP_GO;
		if (dp_flow_proof(skb, &w->pkt, offsetof(struct tcphdr, ack_seq), 0) != r->proof)
			return DP_IS_ORPHAN;
		dp_return_confirmed(w, l->svc_idx, r->state);
	}
	out = dp_has_limit(l) ? dp_limit_confirm(skb, w) : DP_GO;
	if (out != DP_GO)
		return out;
	w->rev = *r;
	if (w->pkt.l4_proto == IPPROTO_TCP && !(r->state & DP_FLOW_DIRECT)) {
		dp_outcome_confirmed(w);
		w->rev.state |= dp_socket_first_look(skb, w, r);
	}
	(void)dp_flow_assure(w); /* after a failure, the next packet tries again */
	return DP_GO;
}

#endif
