/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_conntrack_in.h - the worker's flow table: packet -> backend on the way in, reply -> VIP and edge on the way out.
 *
 * Keys      forward: what the client sent; reverse: what the application answers (dp_abi.h). Two flows with one
 *           reverse key get different client ports as the application sees them
 * Assured   in dp_fwd and dp_rev, where no flood comes: a TCP connection whose client has repeated the number of the SYN-ACK,
 *           or whose backend talks; UDP that is more than a question and its answer. All others are in dp_young (dp_young.h).
 *           A connection that has ended goes back there, so that it takes no room from open ones
 * Away      a forward entry with away_idx: the flow lives on that node (dp_search.h). With a client port (cport_be) it is an
 *           entry of our own in doubt; else there is no reverse one
 * Loose     flows of a service with hash=packet have no forward entry: each packet goes where its token says
 * Invariant an entry counts while its slot has the same use count and as long as dp_life.h says. Any other entry is treated
 *           as absent until the sweep removes it (bpf/prog/dp_sweep.h)
 */
#ifndef DP_CONNTRACK_IN_H
#define DP_CONNTRACK_IN_H

#include "bpf/edge/dp_select_backend.h"
#include "bpf/lib/dp_lookup.h"
#include "bpf/lib/dp_transit.h"
#include "bpf/lib/dp_work.h"
#include "bpf/worker/dp_affinity.h"
#include "bpf/worker/dp_conntrack_assure.h"
#include "bpf/worker/dp_conntrack_create.h"
#include "bpf/worker/dp_entry.h"
#include "bpf/worker/dp_handover.h"
#include "bpf/worker/dp_life.h"
#include "bpf/worker/dp_relay.h"
#include "bpf/worker/dp_search.h"
#include "bpf/worker/dp_socket.h"

/* Beyond this a flow of ours may have gone elsewhere while its backend was dead: no backend is dead and well again sooner. */
#define DP_DOUBT_S 1
/* While an entry is in doubt, its state also holds the search's cursor, in multiples of this. */
#define DP_DOUBT_CURSOR 0x10000u

/* May the flow, or with hash=source another flow of its client, be on another worker? */
static __always_inline int dp_flow_may_be_away(const struct dp_work *w)
{
	struct dp_svc *svc = w->choice.svc_idx ? dp_svc_get(w->choice.svc_idx) : 0;

	if (!svc || svc->hash == DP_HASH_PACKET)
		return 0;
	return dp_is_midstream(&w->pkt) || dp_is_orphan(w) ||
	       (w->tunnel.seq && !dp_second_marks(w) && dp_is_ambiguous(&w->pkt, svc));
}

/* May the backend in hop.slot take a flow that no worker has? A TCP packet in mid-stream may belong
 * to a connection whose entry was evicted. If it does not, the backend's kernel resets it. */
static __always_inline int dp_flow_may_adopt(const struct dp_work *w)
{
	struct dp_local *l = dp_local_get(w->hop.slot);

	if (dp_is_midstream(&w->pkt))
		return l && !dp_slot_sheds(l, IPPROTO_TCP);
	return !dp_is_orphan(w);
}

/* May a flow that another worker seeks begin beside its client's flows here? Its replies must reach the edge. */
static __always_inline int dp_flow_may_join(const struct dp_work *w)
{
	/* The client has moved to the asking worker, for example while this one was cut off. */
	if (DP_GRE_KEY_TOKEN(w->tunnel.key) == DP_TOKEN_CLIENT_ACTIVE && dp_affinity_is_silent())
		return 0;
	return !dp_second_is_doubt(w) &&
	       (!dp_node_other(w->tunnel.edge_idx) || dp_hop_is_open(w->tunnel.edge_idx));
}

/* After DP_AFFINITY_HERE: makes a search tell the other workers if the client is active here. */
static __always_inline void dp_flow_note_activity(struct dp_work *w)
{
	if (!dp_affinity_is_silent())
		w->tunnel.key = DP_GRE_KEY(DP_GRE_KEY_FLAGS(w->tunnel.key), DP_TOKEN_CLIENT_ACTIVE);
}

/* Decides where a packet without an entry goes. DP_GO: its flow begins on the backend in hop.slot;
 * DP_IS_HOP; DP_IS_ORPHAN: no backend takes it; or the end. */
/* Work: reads fwd_key, path, pkt; changes affinity_key, choice, fwd, hop, search, tunnel, wrap. */
__noinline enum dp_step dp_flow_place(struct dp_work *w, __u32 is_searched)
{
	__u32 is_client_here, away_idx, where = 0;
	enum dp_reason rc;
	enum dp_step out;

	if (!w)
		return DP_STOP(DP_R_TOKEN_UNKNOWN, TC_ACT_SHOT);
	dp_flow_service(w);
	if (!dp_is_midstream(&w->pkt))
		where = dp_affinity_where();
	is_client_here = where == DP_AFFINITY_HERE;
	away_idx = is_client_here ? 0 : where;
	if (dp_second_marks(w) == DP_GRE_F_SECOND)
		return is_client_here && dp_flow_may_join(w) ? DP_GO : dp_search_answer(away_idx);
	/* A datagram of a known client may still belong to a flow that lives elsewhere, and a silent client may have moved. */
	if (is_client_here &&
	    (dp_is_orphan(w) || (w->pkt.l4_proto == IPPROTO_TCP && !dp_affinity_is_silent())))
		return DP_GO;
	if (!is_searched && (dp_flow_may_be_away(w) || (away_idx && !dp_second_marks(w)))) {
		if (is_client_here)
			dp_flow_note_activity(w);
		out = dp_search_begin(away_idx);
		if (out != DP_GO)
			return out;
	}
	if (is_client_here)
		return DP_GO;
	rc = dp_flow_slot(w);
	if (!rc && dp_flow_may_adopt(w)) {
		if (dp_second_marks(w) && !w->hop.reason)
			w->hop.reason = DP_R_ADOPTED;
		return DP_GO;
	}
	if (dp_is_orphan(w))
		return dp_is_midstream(&w->pkt) ? DP_IS_ORPHAN : dp_second_miss(1);
	/* A packet from another worker continues only if it has ended this worker's search and can start no other. */
	if (rc == DP_R_TOKEN_UNKNOWN &&
	    (!dp_second_marks(w) || (is_searched && !dp_is_midstream(&w->pkt))))
		return dp_second_miss(0);
	return DP_STOP(rc ? rc : DP_R_NO_BACKEND, TC_ACT_SHOT);
}

/* `is_searched`: the other workers have been asked for the flow. */
static __always_inline enum dp_step dp_flow_begin(struct __sk_buff *skb, struct dp_work *w,
						  __u32 is_searched)
{
	enum dp_step out;
	enum dp_reason rc;

	/* Answers to it would be taken for a client's packets. */
	if (dp_is_from_vip(&w->pkt))
		return DP_STOP(DP_R_SOURCE_IS_VIP, TC_ACT_SHOT);
	out = dp_is_handover(w) ? DP_GO : dp_flow_place(w, is_searched);
	if (out == DP_GO &&
	    (dp_is_handover(w) || (dp_has_limit(dp_local_get(w->hop.slot)) &&
				   !dp_is_midstream(&w->pkt) && !dp_limit_spares(skb, w))))
		out = dp_handover();
	if (out != DP_GO)
		return out;
	w->hop.is_port_taken = dp_is_syn(&w->pkt) && dp_socket_is_foreign(skb);
	rc = dp_flow_new(w);
	if (rc == DP_R_FLOW_TABLE_FULL)
		(void)dp_room_refuse();
	if (rc)
		return DP_STOP(rc, TC_ACT_SHOT);
	if (w->pkt.l4_proto != IPPROTO_TCP)
		(void)dp_affinity_note(w->hop.slot, DP_AFFINITY_NEW);
	if (DP_RARE(w->rev.state & DP_FLOW_ANSWERED)) /* see dp_rev_continues() */
		(void)dp_flow_prove(skb);
	return DP_GO;
}

/* Removes a forward entry that does not count. The backend does not know that, so its packets must remain recognizable. */
static __noinline void dp_flow_forget(struct dp_work *w, const struct dp_flow_fwd *f)
{
	struct dp_local *l = dp_local_get(f->slot);
	struct dp_flow_rev *r = 0;

	if (!dp_flow_is_away(f) && dp_slot_is(l, f->use_count)) {
		w->hop.cport_be = f->cport_be;
		w->hop.bport_be = dp_backend_port(&w->pkt, l);
		dp_rev_key(&w->pkt, l, &w->hop, &w->rev_key);
		r = dp_rev_find(&w->rev_key, 0);
	}
	dp_fwd_drop(&w->fwd_key);
	if (!r || !dp_rev_is_of(r, &w->pkt))
		return;
	dp_limit_follow(r->slot, DP_FLOW_CLOSING, 0);
	if (w->pkt.l4_proto == IPPROTO_TCP) {
		dp_flow_orphan(r);
		return;
	}
	w->rev = *r;
	if (!(r->state & DP_FLOW_CLAIMED) ||
	    !l->live) /* or its next datagram claims the flow again */
		(void)dp_client_note(w, 1);
	dp_rev_drop(&w->rev_key);
}

/* In a row that has changed, a UDP flow that was silent here may live on another worker under the
 * same ports: it went there while this node was suspect or cut off, or is a new one. Then the entry says that
 * it is away, until the packet comes back: DP_IS_HOP, DP_GO: it serves; or the end. */
static __always_inline enum dp_step dp_flow_doubt(struct dp_work *w, struct dp_flow_fwd *f)
{
	enum dp_step out = dp_search_doubt(f->state / DP_DOUBT_CURSOR, f->away_idx);

	if (out != DP_IS_HOP)
		return out;
	f->away_idx = w->hop.node_idx;
	f->state = f->state % DP_DOUBT_CURSOR + w->search.cursor * DP_DOUBT_CURSOR;
	f->edge_idx = w->tunnel.edge_idx;
	f->seen_s = dp_now_s();
	return out;
}

/* Could another worker of this backend's service still be asked for the packet's flow? */
static __always_inline int dp_flow_may_ask(const struct dp_work *w, const struct dp_local *l)
{
	struct dp_workers *workers = dp_workers_get(l->svc_idx);

	return workers && workers->node_end && !(dp_second_marks(w) & DP_GRE_F_FINAL);
}

/* Does the packet change nothing in its assured flow? Most packets do not, and need no reverse entry. */
static __always_inline int dp_flow_is_current(const struct dp_work *w, const struct dp_flow_fwd *f)
{
	return f->seen_s == dp_now_s() && f->edge_idx == w->tunnel.edge_idx &&
	       !(w->pkt.tcp_flags & (DP_TCP_SYN | DP_TCP_FIN | DP_TCP_RST)) &&
	       !(f->state & (DP_FLOW_LAPSED | DP_FLOW_READING)) && !dp_second_marks(w);
}

/* May the packet belong to a connection with the same ports on another worker? The connection here must be closed or unassured,
 * and silent. It must not be waiting for the answer to its SYN-ACK. */
static __always_inline int dp_flow_is_superseded(const struct dp_work *w, const struct dp_local *l,
						 const struct dp_flow_rev *r, __u32 is_assured)
{
	if (!(r->state & DP_FLOW_CLOSING) && (is_assured || r->proof || w->hop.is_restored))
		return 0;
	return dp_ago_s(r->seen_s) > DP_DOUBT_S && dp_flow_may_ask(w, l);
}

/* Has the asking worker served this flow since its last packet here? Each node rounds its times to seconds. */
static __always_inline int dp_flow_has_moved(const struct dp_work *w, const struct dp_flow_fwd *f)
{
	return dp_second_is_doubt(w) && dp_key_has_age(w->tunnel.key) &&
	       dp_ago_s(f->seen_s) > (__s32)DP_TOKEN_USE(w->tunnel.key) + 1;
}

/* Has the flow ended, so that dp_work.pkt belongs to another one? */
/* Work: reads hop, pkt, tunnel. */
__noinline int dp_flow_is_over(struct dp_work *w, const struct dp_flow_fwd *f,
			       const struct dp_flow_rev *r, __u32 is_assured)
{
	struct dp_local *l = f ? dp_local_get(f->slot) : 0;

	if (!w || !l || !r)
		return 1;
	if (dp_flow_is_idle(f->seen_s, l->svc_idx, w->pkt.l4_proto, r->state, is_assured) &&
	    dp_flow_is_idle(r->seen_s, l->svc_idx, w->pkt.l4_proto, r->state, is_assured))
		return 1;
	if (w->pkt.l4_proto != IPPROTO_TCP)
		return (dp_slot_has_changed(f->slot, f->seen_s) || dp_flow_has_moved(w, f)) &&
		       !(r->state & DP_FLOW_CLAIMED);
	/* The client uses its port again, or repeats a SYN that a failed backend has not answered. */
	if (dp_is_syn(&w->pkt))
		return (r->state & DP_FLOW_ENDS) || (!is_assured && dp_slot_is_dead(l));
	return dp_ago_s(f->seen_s) > DP_DOUBT_S && dp_flow_is_superseded(w, l, r, is_assured);
}

/* A UDP flow that was silent may have moved. The result is as of dp_flow_here(). */
static __always_inline enum dp_step dp_flow_resume(struct dp_work *w, const struct dp_local *l,
						   struct dp_flow_fwd *f, __u32 is_assured)
{
	__s32 silent_s;

	if (!w->tunnel.seq || dp_second_marks(w) || (f->state & DP_FLOW_CLAIMED))
		return DP_GO;
	silent_s = dp_ago_s(f->seen_s);
	if (silent_s <= DP_DOUBT_S)
		return DP_GO;
	/* An assured flow has its backend, so the edge's token is not needed. */
	if (is_assured && (__u32)silent_s <= DP_TOKEN_AGE_MAX_S)
		w->tunnel.key =
			DP_GRE_KEY(DP_GRE_KEY_FLAGS(w->tunnel.key), DP_TOKEN_AGE((__u32)silent_s));
	w->choice.svc_idx = l->svc_idx;
	return dp_flow_doubt(w, f);
}

/* Updates the flow in dp_work.hop, whose forward entry is f. The result is as of dp_flow_here(). */
/* Work: reads path, pkt; changes affinity, affinity_key, choice, count_key, fwd, fwd_key, hop, rev, rev_key, search, tunnel,
 * wrap. */
__noinline enum dp_step dp_flow_update(struct __sk_buff *skb, struct dp_flow_fwd *f,
				       __u32 is_assured)
{
	struct dp_local *l = f ? dp_local_get(f->slot) : 0;
	struct dp_work *w = dp_work_get();
	__u32 is_current, state;
	struct dp_flow_rev *r;
	enum dp_step out;

	r = w && l ? dp_rev_of(w, l, f, is_assured) : 0;
	if (!r || dp_flow_is_over(w, f, r, is_assured))
		return DP_IS_STALE;
	out = w->pkt.l4_proto == IPPROTO_TCP ? DP_GO : dp_flow_resume(w, l, f, is_assured);
	if (out != DP_GO || dp_socket_ignores(skb, w, r))
		return out;
	is_current = dp_flow_is_current(w, f);
	if (is_assured || (r->state & DP_FLOW_CLOSING)) /* otherwise r->proof is no stage */
		dp_request_follow(w, r);
	state = dp_flow_hear(w, f, r);
	if (!is_current)
		(void)dp_flow_tick(w, w->hop.slot, state, is_assured);
	if (is_assured)
		return DP_GO;
	/* A client that has given up resets the repeated SYN-ACK, which says nothing about the way of the first one. */
	if ((w->pkt.tcp_flags & DP_TCP_RST) && (state & DP_FLOW_SENT_BOTH) != DP_FLOW_SENT_BOTH)
		dp_transit_responded(w, l->svc_idx, 0);
	if (!dp_is_syn(&w->pkt) && !dp_flow_may_prove(&w->pkt, state))
		return DP_GO;
	out = dp_flow_prove(skb);
	if (out == DP_IS_ORPHAN) /* another worker may have answered a repeated SYN */
		return dp_flow_may_ask(w, l) ? DP_IS_STALE : DP_GO;
	return out;
}

/* A failing backend keeps its claim while the edge still chooses it. */
static __always_inline int dp_flow_keeps_claim(const struct dp_work *w, const struct dp_flow_fwd *f)
{
	return (f->state & DP_FLOW_CLAIMED) && !dp_second_marks(w) &&
	       DP_GRE_KEY_TOKEN(w->tunnel.key) == DP_TOKEN(f->slot, f->use_count);
}

/* The flow has an entry of this worker's own. Returns DP_GO with dp_work.hop filled in, DP_IS_HOP, DP_IS_FULL, DP_IS_STALE if the
 * entry does not count, or the end. */
static __always_inline enum dp_step dp_flow_here(struct __sk_buff *skb, struct dp_work *w,
						 struct dp_flow_fwd *f, __u32 is_assured)
{
	struct dp_local *l = dp_local_get(f->slot);

	if (!dp_slot_serves(l, f->use_count) ||
	    (dp_slot_sheds(l, w->pkt.l4_proto) && !dp_flow_keeps_claim(w, f)))
		return DP_IS_STALE;
	w->hop.slot = f->slot;
	w->hop.cport_be = f->cport_be;
	w->hop.bport_be = dp_backend_port(&w->pkt, l);
	return is_assured && dp_flow_is_current(w, f) ? DP_GO : dp_flow_update(skb, f, is_assured);
}

/* Does the node that an entry names still have the flow, as far as is known here? */
static __always_inline int dp_flow_away_counts(const struct dp_work *w, const struct dp_flow_fwd *f)
{
	return dp_hop_may_have(w, f->away_idx) &&
	       !dp_flow_is_idle(f->seen_s, w->choice.svc_idx, w->pkt.l4_proto, DP_FLOW_OPEN, 1);
}

/* An own entry in doubt: DP_IS_HOP; DP_GO or DP_IS_STALE: the doubt is over and the entry serves; or the end. */
static __always_inline enum dp_step dp_flow_doubted(struct dp_work *w, struct dp_flow_fwd *f)
{
	__u32 marks = dp_second_marks(w);

	if (!dp_flow_away_counts(w, f) || dp_is_syn(&w->pkt))
		return DP_IS_STALE;
	if ((marks & DP_GRE_F_FINAL) && f->away_idx == w->tunnel.from_idx)
		return dp_flow_doubt(w, f);
	/* A packet that an earlier candidate returns late follows the search. Only its edge does that, so it cannot circle. */
	if (marks & DP_GRE_F_FINAL)
		return f->state >= DP_DOUBT_CURSOR && !dp_node_other(w->tunnel.edge_idx)
			       ? dp_hop_doubt(w, f->away_idx)
			       : DP_IS_STALE;
	/* If the sender is in doubt as well, its entry is the newer one. */
	if (marks && f->away_idx == w->tunnel.from_idx)
		return dp_second_is_search(w) ? DP_IS_STALE : dp_hop_back(w);
	f->edge_idx = w->tunnel.edge_idx;
	if (f->seen_s != dp_now_s())
		(void)dp_affinity_relay(f->away_idx);
	f->seen_s = dp_now_s();
	if (!marks)
		return dp_hop_doubt(w, f->away_idx);
	return dp_hop_to(w, f->away_idx, DP_GRE_F_SECOND | DP_GRE_F_FINAL, DP_R_PASSED_ON);
}

/* A note: DP_IS_HOP; DP_IS_STALE: it does not count; DP_GO: no worker has the flow; or the end. */
static __always_inline enum dp_step dp_flow_noted(struct dp_work *w, struct dp_flow_fwd *f,
						  __u32 is_assured)
{
	__u32 marks = dp_second_marks(w), away_idx;

	/* A SYN belongs to the note only when it comes back from a search for its client. */
	if (dp_is_syn(&w->pkt) &&
	    (!(marks & DP_GRE_F_FINAL) || !dp_affinity_svc(w->choice.svc_idx)))
		return DP_IS_STALE;
	if (marks == DP_GRE_F_SECOND) {
		away_idx = dp_flow_away_counts(w, f) ? f->away_idx : 0;
		if (dp_second_is_search(w) || dp_second_is_doubt(w) || !away_idx ||
		    away_idx == w->tunnel.from_idx)
			return dp_search_answer(away_idx);
		/* A node of ABI 4 asks one node only, so the packet is handed over. */
		f->seen_s = dp_now_s();
		return dp_hop_to(w, away_idx, DP_GRE_F_SECOND | DP_GRE_F_FINAL, DP_R_PASSED_ON);
	}
	if (dp_flow_is_idle(f->seen_s, w->choice.svc_idx, w->pkt.l4_proto, DP_FLOW_OPEN, 1))
		return DP_IS_STALE;
	/* A further datagram may follow the first one before the search has ended. */
	if (!is_assured && w->pkt.l4_proto == IPPROTO_UDP && !dp_is_orphan(w) &&
	    dp_affinity_where() == DP_AFFINITY_HERE)
		dp_flow_note_activity(w);
	return dp_search_follow(w, dp_flow_note_of(f), is_assured);
}

/* The entry of dp_work.fwd_key names another node. The result is that of the two functions above. */
/* Work: reads fwd_key, path, pkt; changes affinity, affinity_key, choice, hop, search, tunnel, wrap. */
__noinline enum dp_step dp_flow_away(void)
{
	struct dp_work *w = dp_work_get();
	struct dp_flow_fwd *f;
	__u32 is_assured;

	f = w ? dp_fwd_find(&w->fwd_key, &is_assured) : 0;
	if (!f || dp_is_handover(w))
		return DP_IS_STALE;
	dp_flow_service(w); /* its policies decide whether the entry counts */
	return dp_flow_is_in_doubt(f) ? dp_flow_doubted(w, f) : dp_flow_noted(w, f, is_assured);
}

/* A client's packet (dp_work.pkt), its token and the edge it came by in dp_work.tunnel. DP_GO: dp_work.hop is filled in;
 * DP_IS_HOP: dp_work.wrap says where it goes; DP_IS_ORPHAN or DP_IS_FULL: no backend takes it; else how the program ends. */
/* Work: reads path, pkt; changes affinity, affinity_key, choice, count_key, fwd, fwd_key, hop, offer, rev, rev_key, search,
 * tunnel, wrap. */
__noinline enum dp_step dp_flow_in(struct __sk_buff *skb)
{
	struct dp_work *w = dp_work_get();
	struct dp_flow_fwd *f;
	__u32 is_assured, is_searched = 0;
	enum dp_step out;

	if (!w)
		return DP_STOP(DP_R_FLOW_TABLE_FULL, TC_ACT_SHOT);
	dp_fwd_key(&w->pkt, &w->fwd_key);
	f = dp_fwd_find(&w->fwd_key, &is_assured);
	out = DP_IS_STALE;
	if (f && dp_flow_is_away(f)) {
		out = dp_flow_away();
		is_searched = out == DP_GO;
		if (is_searched)
			out = DP_IS_STALE;
		/* In doubt no longer. Meanwhile its way back was left as it was. */
		if (out == DP_IS_STALE && dp_flow_is_in_doubt(f)) {
			f->away_idx = 0;
			f->edge_idx = 0;
			f->state %= DP_DOUBT_CURSOR;
		}
	}
	if (f && out == DP_IS_STALE && !dp_flow_is_away(f))
		out = dp_flow_here(skb, w, f, is_assured);
	if (out != DP_IS_STALE)
		return out;
	if (f)
		dp_flow_forget(w, f);
	return dp_flow_begin(skb, w, is_searched);
}

#endif
