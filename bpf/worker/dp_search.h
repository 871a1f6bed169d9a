/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_search.h - finds the worker that has a flow. docs/design/flows.md describes the search.
 *
 * A worker that gets a packet of an unknown flow sends the packet to one candidate at a time. A
 * candidate that has the flow serves the packet. Any other candidate sends it back. The searching
 * worker keeps its place in a note (struct dp_flow_note). The note names the last candidate, so it
 * also routes the following packets once the flow is found.
 *
 * Order     the node that the edge names; the row's other former owners; then, for a TCP packet in
 *           mid-stream, every other worker of the service
 * Trigger   a TCP packet in mid-stream always starts a search. A packet that may begin a flow
 *           starts one only if the edge has marked its row as changed
 * Age       a note can outlive its flow, which may begin again on a later owner of the row. So the
 *           note keeps learning the row's owners from the packets that follow it
 * Budget    hop_pps hops a second to each node that an edge names, and as many for the rest
 * End       the cursor only moves forward, except when the mask gains a bit. A packet that comes
 *           back late follows the note, at most DP_SEARCH_LATE_MAX of them in a row
 */
#ifndef DP_SEARCH_H
#define DP_SEARCH_H

#include "bpf/edge/dp_select_backend.h"
#include "bpf/lib/dp_work.h"
#include "bpf/worker/dp_affinity.h"
#include "bpf/worker/dp_entry.h"
#include "bpf/worker/dp_relay.h"
#include "bpf/worker/dp_young.h"

/* The cursor is pass * DP_WORKER_BITS + a bit of struct dp_workers. */
enum dp_search_pass {
	DP_PASS_FORMER = 0,  /* former owners of the flow's row */
	DP_PASS_OTHERS = 1,  /* the other workers that are up */
	DP_PASS_SKIPPED = 2, /* all workers again, if one was suspect: it may never reply */
	DP_PASSES
};
_Static_assert(DP_PASSES *DP_WORKER_BITS <= 0xffff, "the cursor has 16 bits");

/* A search makes progress every round trip. After a longer pause it starts over. */
#define DP_SEARCH_PAUSE_S 2
/* More than a burst of packets in flight. Only a cycle of stale notes reaches it. */
#define DP_SEARCH_LATE_MAX 4095u

/* Is this datagram too large for a narrow tunnel to the node? A search there would lose every such new flow. */
/* Work: reads path, pkt. */
__noinline int dp_search_cannot_pass(__u32 node_idx)
{
	struct dp_node *node = dp_node_get(node_idx);
	struct dp_host *host = dp_host_get();
	struct dp_work *w = dp_work_get();

	if (!w || !host || w->pkt.l4_proto != IPPROTO_UDP || !dp_node_is_up(node) ||
	    !(node->flags & DP_NODE_LOSSY) || !node->mtu || node->mtu >= DP_MTU_MIN)
		return 0;
	return w->pkt.l3_bytes / w->path.packets + dp_overhead(host, node->addr, 1) > node->mtu;
}

struct dp_search_walk {
	struct dp_work *work;
	const struct dp_workers *workers;
};

/* Looks at one position of the cursor. 1 ends bpf_loop(). */
static long dp_search_step(__u32 round, struct dp_search_walk *walk)
{
	struct dp_work *w = walk->work;
	struct dp_search *s = &w->search;
	__u32 pass = s->cursor / DP_WORKER_BITS, at = s->cursor % DP_WORKER_BITS;
	__u32 node_idx = at % DP_NODE_MAX, is_all = dp_is_midstream(&w->pkt);
	__u64 word = walk->workers->bit[at / 64] >> (at % 64);
	struct dp_node *node;

	if (pass >= DP_PASSES || (pass > DP_PASS_FORMER && !is_all) ||
	    (pass == DP_PASS_SKIPPED && !s->has_skipped))
		return 1;
	if (node_idx >= walk->workers->node_end)
		s->cursor |= DP_NODE_MAX - 1;
	else if (!word)
		s->cursor |= 63;
	s->cursor++;
	node = dp_node_other(node_idx);
	if (!(word & 1) || !node || node_idx == s->except_idx || !dp_hop_fits(w, node) ||
	    dp_node_is_avoided(w, node) || dp_hop_is_futile(w, node) ||
	    dp_search_cannot_pass(node_idx))
		return 0;
	if (pass != DP_PASS_SKIPPED) {
		if (dp_former_has(s->formers, node->node_num) != (pass == DP_PASS_FORMER))
			return 0;
		if (is_all && !dp_node_is_up(node)) {
			s->has_skipped = 1;
			return 0;
		}
	}
	s->node_idx = node_idx;
	return 1;
}

/* Moves dp_work.search to the next candidate. Returns its node index, 0 = none is left. */
/* Work: reads choice, path, pkt; changes search. */
__noinline __u32 dp_search_next(void)
{
	struct dp_search_walk walk = {.work = dp_work_get()};

	if (!walk.work)
		return 0;
	walk.workers = dp_workers_get(walk.work->choice.svc_idx);
	if (!walk.workers)
		return 0;
	walk.work->search.node_idx = 0;
	bpf_loop(DP_PASSES * DP_WORKER_BITS, dp_search_step, &walk, 0);
	return walk.work->search.node_idx;
}

/* A node as a set of one. The set is empty for this node and for `except_idx`. */
static __always_inline __u32 dp_search_node_bits(__u32 node_idx, __u32 except_idx)
{
	struct dp_node *node = node_idx == except_idx ? 0 : dp_node_other(node_idx);

	return node ? dp_former_bits(node->node_num) : 0;
}

static __always_inline __u32 dp_search_backend_bits(__u32 backend_idx, __u32 except_idx)
{
	return dp_search_node_bits(DP_BE_NODE(dp_backend_word(backend_idx)), except_idx);
}

/* The nodes that own or owned the packet's row in this node's table. The present owner is among
 * them because the edge's table may be newer than ours. While the owner is unusable, so are all
 * earlier owners to which it may have relayed flows. */
/* Work: reads choice, pkt. */
__noinline __u32 dp_search_formers(__u32 except_idx)
{
	struct dp_self *self = dp_self_get();
	struct dp_work *w = dp_work_get();
	struct dp_svc *svc;
	struct dp_choice owner;
	struct dp_row *row;
	__u64 table;
	__u32 hash;

	svc = w ? dp_svc_get(w->choice.svc_idx) : 0;
	if (!svc || !self)
		return 0;
	table = *(volatile __u64 *)&svc->table;
	if (!(table & DP_TABLE_VALID))
		return 0;
	hash = dp_packet_hash(&w->pkt, svc, self);
	row = dp_row_get(DP_TABLE_OFFSET(table) +
			 dp_row_pick(hash, dp_class_rows(DP_TABLE_CLASS(table))));
	if (!row)
		return 0;
	return row->formers | dp_distant_owners(svc, w->choice.svc_idx, hash) |
	       (dp_backend_node(row->owner, &owner) ? 0 : row->ever) |
	       dp_search_backend_bits(row->prev, except_idx) |
	       dp_search_backend_bits(row->owner, except_idx);
}

/* The nodes that may have a flow of this packet's row. `named_idx` is the node that the edge names. */
static __always_inline __u32 dp_search_candidates(const struct dp_work *w, __u32 named_idx,
						  __u32 except_idx)
{
	if (dp_is_orphan(w))
		return dp_listers(w) ?: ~0U;
	return dp_search_formers(except_idx) | dp_search_node_bits(named_idx, except_idx);
}

static __always_inline void dp_search_widen(struct dp_flow_note *note, __u32 formers)
{
	if (formers & ~note->formers) {
		note->formers |= formers;
		note->cursor = 0;
	}
}

static __always_inline enum dp_step dp_search_ask(struct dp_work *w, __u32 node_idx)
{
	return dp_hop_to(w, node_idx, DP_GRE_F_SECOND | DP_GRE_F_SEARCH, DP_R_PASSED_ON);
}

/* The budget is spent. A flow that can begin here does. A connection would be reset by that, so
 * its packet is dropped and the client sends it again. */
static __always_inline enum dp_step dp_search_limited(struct dp_work *w)
{
	if (dp_is_midstream(&w->pkt))
		return DP_STOP(DP_R_SEARCH_LIMITED, TC_ACT_SHOT);
	w->hop.reason = DP_R_HOP_LIMITED;
	return DP_GO;
}

static __always_inline void dp_search_save(const struct dp_search *s, struct dp_flow_note *note)
{
	note->formers = s->formers;
	note->cursor = (__u16)s->cursor;
	note->away_idx = s->node_idx;
	note->seen_s = dp_now_s();
	note->state = s->has_skipped ? DP_NOTE_SKIPPED : 0;
}

/* Starts a search for dp_work.fwd_key, a flow of choice.svc_idx. `first_idx` is a node that is
 * known to serve this client, or 0. DP_IS_HOP; DP_GO: there is no candidate; or the end. */
/* Work: reads choice, fwd_key, path, pkt, tunnel; changes fwd, hop, search, wrap. */
__noinline enum dp_step dp_search_begin(__u32 first_idx)
{
	struct dp_work *w = dp_work_get();
	struct dp_flow_note *note;
	__u32 named_idx = 0, known_idx = 0;

	if (!w)
		return DP_GO;
	if (!dp_second_marks(w))
		named_idx = dp_num_find(w->tunnel.seq);
	/* The edge replies with the former owners in its own table. */
	if (named_idx && dp_second_is_search(w) && dp_hop_may_have(w, w->tunnel.edge_idx)) {
		known_idx = first_idx;
		first_idx = w->tunnel.edge_idx;
	}
	if (!dp_hop_may_have(w, first_idx))
		first_idx = dp_hop_may_have(w, named_idx) ? named_idx : 0;
	if (dp_search_cannot_pass(first_idx))
		first_idx = 0;
	__builtin_memset(&w->search, 0, sizeof(w->search));
	w->search.formers = dp_search_candidates(w, named_idx, first_idx) |
			    dp_search_node_bits(known_idx, first_idx);
	w->search.node_idx = first_idx;
	if (!first_idx && !dp_search_next())
		return DP_GO;
	/* All flows of a new list begin their searches at once. */
	if (!(dp_is_orphan(w) && dp_listers(w)) && !dp_hop_take(w->choice.svc_idx, first_idx))
		return dp_search_limited(w);
	__builtin_memset(&w->fwd, 0, sizeof(w->fwd));
	note = dp_flow_note_of(&w->fwd);
	note->edge_idx = w->tunnel.edge_idx;
	dp_search_save(&w->search, note);
	/* A packet that comes back to no note would start the search again and again. */
	if (dp_young_put(&w->fwd_key, DP_YOUNG_FWD, &w->fwd, 1))
		return DP_STOP(DP_R_FLOW_TABLE_FULL, TC_ACT_SHOT);
	return dp_search_ask(w, w->search.node_idx);
}

/* Asks the next candidate other than `except_idx`. DP_IS_HOP; DP_GO: no candidate is left; or the end. */
static __always_inline enum dp_step dp_search_advance(struct dp_work *w, struct dp_flow_note *note,
						      __u32 except_idx)
{
	w->search.formers = note->formers;
	w->search.cursor = note->cursor;
	w->search.has_skipped = !!(note->state & DP_NOTE_SKIPPED);
	w->search.except_idx = except_idx;
	if ((note->state & DP_NOTE_EDGE) && dp_hop_may_have(w, note->edge_idx))
		w->search.node_idx = note->edge_idx;
	else if (!dp_search_next())
		return DP_GO;
	if (!dp_hop_take(w->choice.svc_idx, 0))
		return dp_search_limited(w);
	dp_search_save(&w->search, note);
	return dp_search_ask(w, w->search.node_idx);
}

/* Adds to a note the candidates with which a search for this packet from an edge would begin. They
 * are asked only if the node in the note has lost the flow. */
static __always_inline void dp_search_renew(const struct dp_work *w, struct dp_flow_note *note)
{
	dp_search_widen(note, dp_search_candidates(w, dp_num_find(w->tunnel.seq), note->away_idx));
	if (dp_second_is_search(w) && w->tunnel.edge_idx != note->away_idx)
		note->state |= DP_NOTE_EDGE;
}

/* A node that is not reached can neither serve the connection nor send it back. It is asked again after all others. */
static __always_inline int dp_search_is_stuck(const struct dp_work *w,
					      const struct dp_flow_note *note)
{
	return dp_is_midstream(&w->pkt) && !dp_hop_is_open(note->away_idx) &&
	       note->cursor <= DP_PASS_SKIPPED * DP_WORKER_BITS &&
	       note->away_idx != w->tunnel.from_idx;
}

/* Sends a packet of a noted flow on. DP_IS_HOP; DP_GO: no worker has the flow; or the end. */
static __always_inline enum dp_step dp_search_follow(struct dp_work *w, struct dp_flow_note *note,
						     __u32 is_assured)
{
	__u32 now_s = dp_now_s(), is_later = note->seen_s != now_s;

	if ((__s32)(now_s - note->seen_s) > DP_SEARCH_PAUSE_S)
		note->cursor = 0;
	note->edge_idx = w->tunnel.edge_idx;
	if (is_later && !dp_second_marks(w) && !dp_is_midstream(&w->pkt))
		dp_search_renew(w, note);
	if (!dp_hop_may_have(w, note->away_idx) ||
	    (dp_second_marks(w) && w->tunnel.from_idx == note->away_idx))
		return dp_search_advance(w, note, note->away_idx);
	if (is_later && dp_search_is_stuck(w, note)) {
		note->state = DP_NOTE_SKIPPED;
		return dp_search_advance(w, note, 0);
	}
	if (dp_second_marks(w)) {
		if (note->state / DP_NOTE_LATE >= DP_SEARCH_LATE_MAX)
			return DP_STOP(DP_R_SEARCH_LIMITED, TC_ACT_SHOT);
		note->state += DP_NOTE_LATE;
		return dp_search_ask(w, note->away_idx);
	}
	note->state %= DP_NOTE_LATE;
	note->seen_s = now_s;
	w->search.node_idx = note->away_idx;
	if (is_later) {
		(void)dp_affinity_relay(w->search.node_idx);
		/* A lost TCP note costs a search. A lost UDP note may move the flow. */
		if (!is_assured && w->pkt.l4_proto != IPPROTO_TCP &&
		    !dp_fwd_store(&w->fwd_key, note))
			dp_young_del(&w->fwd_key, DP_YOUNG_FWD);
	}
	return dp_search_ask(w, w->search.node_idx);
}

/* Asks the next node for a flow whose entry here may be outdated: first the previous owner that the
 * edge names, then the former owners from `cursor` on. A suspect node is not
 * asked, because it may never reply. DP_GO: no node is left; DP_IS_HOP; or the end. */
/* Work: reads choice, path, pkt; changes hop, search, tunnel, wrap. */
__noinline enum dp_step dp_search_doubt(__u32 cursor, __u32 asked_idx)
{
	struct dp_work *w = dp_work_get();
	__u32 node_idx = w && !asked_idx ? dp_num_find(w->tunnel.seq) : 0;

	if (!w)
		return DP_GO;
	w->search.cursor = cursor;
	if (!dp_node_other(node_idx) || dp_search_cannot_pass(node_idx)) {
		w->search.formers = dp_search_formers(asked_idx);
		w->search.except_idx = asked_idx;
		node_idx = dp_search_next();
	}
	struct dp_node *node = dp_node_other(node_idx);

	if (!node || !(dp_hop_is_open(node_idx) || dp_edge_vouches(node->node_num)) ||
	    !dp_hop_take(w->choice.svc_idx, node_idx))
		return DP_GO;
	return dp_hop_doubt(w, node_idx);
}

/* Replies to a worker that asks for a flow which is not here. A search that covers only former
 * owners is told those of this node's table, which may be another region's, and `away_idx`: the
 * node to which this one relays the flow or its client, or 0. DP_IS_HOP, or the end. */
/* Work: reads choice, pkt, tunnel; changes hop, wrap. */
__noinline enum dp_step dp_search_answer(__u32 away_idx)
{
	struct dp_work *w = dp_work_get();
	__u32 formers;

	if (!w)
		return DP_STOP(DP_R_REPLY_NO_EDGE, TC_ACT_SHOT);
	if (!dp_second_is_search(w) || dp_is_midstream(&w->pkt))
		return dp_hop_back(w);
	formers = dp_search_formers(w->tunnel.from_idx) |
		  dp_search_node_bits(away_idx, w->tunnel.from_idx);
	if (!formers)
		return dp_hop_back(w);
	return dp_hop_with(w, w->tunnel.from_idx, DP_GRE_F_TELL, formers, DP_R_POINTED);
}

/* Takes such a reply: adds its candidates to the note and marks the packet as one that came back.
 * The sequence word has no room for the edge, so the entry names it. 0, or -1: there is no entry. */
/* Work: reads pkt; changes fwd_key, tunnel. */
__noinline int dp_search_told(void)
{
	struct dp_work *w = dp_work_get();
	struct dp_flow_fwd *f;

	if (!w || w->pkt.frag == DP_FRAG_LATER || !dp_is_tcp_udp(&w->pkt))
		return -1;
	dp_fwd_key(&w->pkt, &w->fwd_key);
	f = dp_fwd_find(&w->fwd_key, 0);
	if (!f)
		return -1;
	if (dp_flow_is_note(f))
		dp_search_widen(dp_flow_note_of(f), w->tunnel.seq);
	w->tunnel.edge_idx = f->edge_idx;
	dp_second_mark(w, DP_GRE_F_SECOND | DP_GRE_F_FINAL);
	return 0;
}

#endif
