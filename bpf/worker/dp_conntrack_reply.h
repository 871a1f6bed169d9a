/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_conntrack_reply.h - finds the flow of a backend's reply. */
#ifndef DP_CONNTRACK_REPLY_H
#define DP_CONNTRACK_REPLY_H

#include "bpf/lib/dp_lookup.h"
#include "bpf/lib/dp_transit.h"
#include "bpf/lib/dp_work.h"
#include "bpf/worker/dp_client.h"
#include "bpf/worker/dp_conntrack_assure.h"
#include "bpf/worker/dp_conntrack_create.h"
#include "bpf/worker/dp_entry.h"
#include "bpf/worker/dp_life.h"

/* Copies the state of the flow (rev_key, rev) to its forward entry, from which an evicted reverse entry is restored.
 * A query is a UDP flow that is not assured. */
static __noinline void dp_flow_tell(struct dp_work *w, __u32 is_query)
{
	struct dp_flow_fwd *f;

	dp_fwd_key_back(w);
	f = is_query ? dp_young_find(&w->fwd_key, DP_YOUNG_FWD) : dp_fwd_find(&w->fwd_key, 0);
	if (f && dp_fwd_is_of(f, w))
		f->state = w->rev.state;
}

/* Of an unassured flow: is there more to come than one answer? */
static __always_inline int dp_flow_goes_on(const struct dp_pkt *p, const struct dp_local *l,
					   __u32 state, __u32 is_later)
{
	if (p->l4_proto != IPPROTO_TCP)
		return (state & DP_FLOW_ANSWERED) && is_later;
	/* Spoofed packets can provoke a bare ACK, which must not win a place. */
	return !(p->tcp_flags & (DP_TCP_SYN | DP_TCP_RST)) && (!dp_has_limit(l) || dp_has_data(p));
}

static __always_inline int dp_flow_is_first_answer(const struct dp_pkt *p,
						   const struct dp_flow_rev *r)
{
	if (r->state & (DP_FLOW_DIRECT | DP_FLOW_ANSWERED))
		return 0;
	return p->l4_proto != IPPROTO_TCP || (dp_is_syn(p) && !r->proof);
}

enum dp_back_kind {
	DP_BACK_NOT = 0,  /* no reply of a flow */
	DP_BACK_FLOW = 1, /* dp_work.back is filled in */
	DP_BACK_DIRECT =
		2, /* from the machine's own address, which was asked; back.cport_be is the client's port */
	DP_BACK_ORPHAN = 3, /* of a connection that the worker has given up */
};

/* A backend's kernel repeats the segments of a lost connection for minutes, and they must not leave with its own address.
 * If the entry `is_outdated`, a SYN-ACK begins another connection on the same ports, which did not come through a VIP. */
static __always_inline __u32 dp_flow_reply_orphaned(const struct dp_pkt *p, struct dp_flow_rev *r,
						    int is_outdated)
{
	if (p->l4_proto != IPPROTO_TCP)
		return DP_BACK_NOT;
	if (dp_is_syn(p) && is_outdated)
		dp_state_change(r, DP_FLOW_DIRECT, 0);
	return r->state & DP_FLOW_DIRECT ? DP_BACK_NOT : DP_BACK_ORPHAN;
}

/* Counts the first answer of an unassured flow, and chooses the way of a SYN-ACK. Returns that way. */
static __always_inline __u32 dp_flow_answer(struct __sk_buff *skb, struct dp_work *w,
					    const struct dp_local *l, struct dp_flow_rev *r,
					    __u32 lateness)
{
	if (dp_flow_is_first_answer(&w->pkt, r))
		dp_outcome_answered(w, lateness);
	if (!dp_is_syn(&w->pkt))
		return 0;
	if (!(r->state & DP_FLOW_DIRECT)) {
		if (!r->proof)
			dp_transit_offered(w, l->svc_idx, w->back.edge_idx, 1);
		w->back.way = dp_return_choose(w, l->svc_idx, r->state);
	}
	r->proof = dp_flow_proof(skb, &w->pkt, offsetof(struct tcphdr, seq), 1);
	return w->back.way;
}

/* Records the backend's packet in the flow dp_work.rev_key, whose entry is r. The entry may move. */
static __always_inline void dp_reply_update(struct __sk_buff *skb, struct dp_work *w,
					    const struct dp_local *l, struct dp_flow_rev *r,
					    __u32 is_assured)
{
	__u32 was = dp_state_of(r), state = dp_flow_state_next(was, &w->pkt, 1), now_s = dp_now_s();
	__s32 silent_s = (__s32)(now_s - r->seen_s);

	/* After a SYN cookie, the end of the handshake had no socket to find. */
	if (dp_is_midstream(&w->pkt) && (!is_assured || r->proof == DP_REQUEST_AWAITED))
		state |= dp_socket_first_look(skb, w, r);
	if (is_assured)
		dp_request_advance(&w->pkt, r, dp_lateness(silent_s));
	else
		state |= dp_flow_answer(skb, w, l, r, dp_lateness(silent_s));
	if (is_assured && !silent_s && state == was)
		return;
	r->seen_s = now_s;
	w->rev = *r;
	w->rev.state = state = dp_state_advance(&w->rev_key, r, was, state);
	if (state != was)
		dp_flow_tell(w, !is_assured && w->pkt.l4_proto == IPPROTO_UDP);
	if (state != was && w->pkt.l4_proto != IPPROTO_TCP && !(state & DP_FLOW_DIRECT))
		(void)dp_client_note(w, 1);
	if (silent_s || (state != was && w->pkt.l4_proto == IPPROTO_TCP))
		(void)dp_flow_tick(w, w->rev.slot, state, is_assured);
	if (is_assured || (state & DP_FLOW_CLOSING) || !dp_flow_goes_on(&w->pkt, l, was, silent_s))
		return;
	/* A direct connection under its client's own port needs no entry to be answered right. */
	if ((w->pkt.l4_proto != IPPROTO_TCP || !(state & DP_FLOW_DIRECT) ||
	     w->rev.cport_be != w->rev_key.cport_be) &&
	    !dp_flow_assure(w))
		dp_limit_follow(w->rev.slot, state, 1);
}

/* The packet matches the reverse entry r. Returns an enum dp_back_kind. */
static __always_inline __u32 dp_flow_reply(struct __sk_buff *skb, struct dp_work *w,
					   struct dp_flow_rev *r, __u32 is_assured)
{
	__u32 kind = r->state & DP_FLOW_DIRECT ? DP_BACK_DIRECT : DP_BACK_FLOW;
	struct dp_local *l = dp_local_get(r->slot);

	if (!dp_slot_is(l, r->use_count) || dp_rev_is_stale(r, w->pkt.l4_proto))
		return dp_flow_reply_orphaned(&w->pkt, r, 1);
	if (r->state & DP_FLOW_ORPHAN)
		return dp_flow_reply_orphaned(&w->pkt, r, 0);
	dp_back_set(w, r);
	if (is_assured && (r->state & DP_FLOW_SENT_BOTH) == DP_FLOW_SENT_BOTH)
		w->back.way = DP_FLOW_SENT_BY_EDGE;
	if (w->pkt.tcp_flags & DP_TCP_FIN)
		dp_socket_note_reading(skb, w, r);
	/* The last packets of a removed backend still reach their client. */
	if (l->live)
		dp_reply_update(skb, w, l, r, is_assured);
	return kind;
}

/* Can a flow have the packet's source port? The answer spares the host's own traffic, and WireGuard's, two lookups. */
static __always_inline int dp_port_may_reply(const struct dp_pkt *p)
{
	struct dp_host *host = dp_host_get();

	return !host || !(host->flags & DP_HOST_ALL_PORTS) || dp_bport_is(p->l4_proto, p->sport_be);
}

/* An outgoing packet (dp_work.pkt): is it a reply of a flow? enum dp_back_kind. `is_bridge`: it came in through a bridge, so the
 * flow's key holds its source address. */
/* Work: reads pkt; changes affinity, affinity_key, back, count_key, fwd, fwd_key, rev, rev_key. */
__noinline int dp_flow_back(struct __sk_buff *skb, __u32 is_bridge)
{
	struct dp_work *w = dp_work_get();
	struct dp_flow_rev *r;
	__u32 is_assured;

	/* Who begins a connection answers nobody. */
	if (!w || (w->pkt.l4_proto == IPPROTO_TCP &&
		   (w->pkt.tcp_flags & (DP_TCP_SYN | DP_TCP_ACK)) == DP_TCP_SYN))
		return DP_BACK_NOT;
	/* An edge that is also a worker sees the replies of other workers, which have their VIP already. */
	if (!dp_port_may_reply(&w->pkt) || (!is_bridge && dp_leaves_from_vip(skb, &w->pkt)))
		return DP_BACK_NOT;
	dp_rev_key_at(&w->pkt, 1, is_bridge, &w->rev_key);
	r = dp_rev_find(&w->rev_key, &is_assured);
	/* The flow may have begun while its container had only one address. */
	if (!r && is_bridge && !dp_addr_same(w->rev_key.local, w->pkt.src)) {
		dp_addr_copy(w->rev_key.local, w->pkt.src);
		r = dp_rev_find(&w->rev_key, &is_assured);
		if (!r)
			dp_container_share_key(&w->rev_key);
	}
	if (!r && dp_is_syn(&w->pkt) && dp_evicted_slot(w, 1, is_bridge) >= 0)
		return DP_BACK_ORPHAN;
	if (!r && (w->pkt.l4_proto == IPPROTO_TCP ||
		   (!is_bridge && !dp_bport_is(w->pkt.l4_proto, w->pkt.sport_be))))
		return DP_BACK_NOT;
	return r ? (int)dp_flow_reply(skb, w, r, is_assured) : dp_client_back(w);
}

#endif
