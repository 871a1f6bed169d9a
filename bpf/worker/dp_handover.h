/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_handover.h - finds a backend with room for a new flow whose own backend is full.
 *
 * The first worker offers the packet to one node at a time, and leaves a note as a search does (dp_search.h). A node without room
 * sends the packet back. The packet carries the progress, which only grows, so it cannot circle even if the note is lost.
 */
#ifndef DP_HANDOVER_H
#define DP_HANDOVER_H

#include "bpf/worker/dp_affinity.h"
#include "bpf/worker/dp_limit.h"
#include "bpf/worker/dp_relay.h"

#define DP_EXPORT_BURST 256 /* flows; a quiet time saves no more credit than this */

static __always_inline int dp_is_handover(const struct dp_work *w)
{
	return (DP_GRE_KEY_FLAGS(w->tunnel.key) & DP_GRE_DECLINED) == DP_GRE_DECLINED;
}

struct dp_handover_walk {
	struct dp_work *work;
	struct dp_siblings *siblings;
};

static __always_inline enum dp_limit_answer dp_handover_ask(struct dp_work *w)
{
	int is_insistent = DP_OFFER_ROUND(w->offer.progress) == DP_OFFER_INSISTENT;
	enum dp_limit_answer answer = dp_limit_ask(w, w->hop.slot, is_insistent);

	if (answer == DP_ALL_RESERVED)
		w->offer.progress |= DP_OFFER_RESERVED;
	if (answer == DP_CLIENT_FULL && !is_insistent)
		w->offer.progress |= DP_OFFER_ONE_ROUND;
	return answer;
}

static long dp_handover_slot_step(__u32 i, struct dp_handover_walk *walk)
{
	struct dp_siblings *s = walk->siblings;
	struct dp_work *w = walk->work;

	w->hop.slot = s->slot[(w->offer.start + i) % s->slot_count % DP_SIBLING_SLOTS];
	w->offer.is_found = !dp_handover_ask(w);
	return w->offer.is_found ? 1 : 0;
}

static long dp_handover_node_step(__u32 unused, struct dp_handover_walk *walk)
{
	struct dp_siblings *s = walk->siblings;
	struct dp_offer *o = &walk->work->offer;
	__u64 at = o->progress & DP_OFFER_ASKED;

	if (at >= s->node_count)
		return 1;
	if (at < s->near_count) {
		at = (o->start + at) % s->near_count;
	} else if (!(o->progress & DP_OFFER_EXPORTED)) {
		if (s->export_pct < 100 && s->credit_pct < 100)
			return 1;
		if (s->export_pct < 100)
			__sync_fetch_and_add(&s->credit_pct, -100);
		o->progress |= DP_OFFER_EXPORTED;
	}
	o->progress++;
	asm volatile("" : "+r"(at));
	o->node_idx = at < DP_SIBLING_NODES ? s->node_idx[at] : 0;
	/* Offers have their own budget, so that a flood of SYNs does not stop searches. */
	if (!dp_hop_is_open(o->node_idx) || !dp_hop_take(walk->work->choice.svc_idx, ~o->node_idx))
		return 0;
	o->is_found = 1;
	return 1;
}

/* Finds a local backend with room (hop.slot), or else the next node to ask (offer.node_idx). Returns 0 if there is none. */
static __always_inline int dp_handover_find(struct dp_work *w, const int is_local)
{
	struct dp_workers *workers = dp_workers_get(w->choice.svc_idx);
	struct dp_handover_walk walk = {.work = w};

	if (!workers)
		return 0;
	walk.siblings = &workers->siblings;
	w->offer.is_found = 0;
	if (!is_local)
		bpf_loop(DP_SIBLING_NODES, dp_handover_node_step, &walk, 0);
	else if (workers->siblings.export_pct)
		bpf_loop(workers->siblings.slot_count, dp_handover_slot_step, &walk, 0);
	else /* a region's summary does not tell that its backends have limits */
		return !dp_flow_slot(w) && !dp_handover_ask(w);
	return w->offer.is_found ? 1 : 0;
}

/* Fills in dp_work.offer. A repeated packet, or with hash=source the same client, tries the siblings in the same order. */
/* Work: reads pkt, tunnel; changes choice, offer. */
__noinline int dp_handover_prepare(struct dp_work *w)
{
	struct dp_workers *workers;
	__u32 port;

	if (!w)
		return 0;
	dp_flow_service(w);
	port = dp_affinity_svc(w->choice.svc_idx) ? 0 : w->pkt.sport_be;
	w->offer.start = (dp_addr_hash(w->pkt.src) + port) * 0x9e3779b1u >> 16;
	w->offer.progress = dp_is_handover(w) ? DP_TOKEN_USE(w->tunnel.key) : 0;
	workers = dp_is_handover(w) ? 0 : dp_workers_get(w->choice.svc_idx);
	if (workers && workers->siblings.credit_pct < 100 * DP_EXPORT_BURST)
		__sync_fetch_and_add(&workers->siblings.credit_pct, workers->siblings.export_pct);
	return 0;
}

static __always_inline enum dp_step dp_handover_send(struct dp_work *w, __u32 node_idx, __u32 marks)
{
	w->tunnel.key = DP_GRE_KEY(marks, DP_OFFER_TOKEN(w->offer.progress));
	return dp_hop_to(w, node_idx, marks,
			 marks == DP_GRE_OFFER ? DP_R_HANDED_OVER : DP_R_PASSED_BACK);
}

/* Every worker tries its own backends. Only the first worker goes on to other nodes. */
static __always_inline enum dp_step dp_handover_continue(struct dp_work *w)
{
	for (int round = 0; round < 2; round++) {
		if (dp_handover_find(w, 1))
			return DP_GO;
		if (DP_GRE_KEY_FLAGS(w->tunnel.key) == DP_GRE_OFFER)
			return dp_handover_send(w, w->tunnel.from_idx, DP_GRE_DECLINED);
		if (dp_handover_find(w, 0)) {
			/* dp_search_follow() records the relay at the first packet of a later second. */
			dp_second_note(w, w->offer.node_idx, dp_now_s() - 1);
			return dp_handover_send(w, w->offer.node_idx, DP_GRE_OFFER);
		}
		if (DP_OFFER_ROUND(w->offer.progress) != DP_OFFER_RESERVED)
			break;
		w->offer.progress = (w->offer.progress & DP_OFFER_EXPORTED) | DP_OFFER_INSISTENT;
	}
	(void)dp_flow_slot(w); /* finds a local backend of the service to count the refusal */
	return dp_limit_refuse(w->hop.slot, DP_BACKEND_FULL);
}

/* For a new flow of the limited backend in hop.slot, and for the packets of a hand-over. DP_GO: the flow begins on the backend that
 * is in hop.slot now; DP_IS_HOP; DP_IS_FULL; or the end. */
/* Work: reads fwd_key, pkt; changes affinity_key, choice, count_key, fwd, hop, offer, rev_key, tunnel, wrap. */
__noinline enum dp_step dp_handover(void)
{
	struct dp_work *w = dp_work_get();
	enum dp_limit_answer answer;
	struct dp_pulse *pulse;
	int is_client_here;

	if (!w)
		return DP_IS_FULL;
	dp_handover_prepare(w);
	is_client_here = dp_affinity_where() == DP_AFFINITY_HERE;
	if (is_client_here || !dp_is_handover(w)) {
		answer = dp_handover_ask(w);
		if (answer == DP_HAS_ROOM || (is_client_here && answer == DP_ALL_RESERVED))
			return DP_GO;
		/* A client of hash=source with an assured flow must not reach a second backend. */
		if (answer == DP_CLIENT_FULL ||
		    (is_client_here && dp_fwd_assured(&w->affinity_key)))
			return dp_limit_refuse(w->hop.slot, answer);
		if (is_client_here)
			dp_young_del(&w->affinity_key, DP_YOUNG_FWD);
		pulse = dp_pulse_get(w->hop.slot);
		if (pulse)
			__sync_fetch_and_add(&pulse->limit.full, 1);
	}
	return dp_handover_continue(w);
}

#endif
