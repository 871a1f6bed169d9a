/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/route/election.h"

#include <sys/param.h>

#include "gossip/base/hash.h"

#define PROMPT_MS 200 /* a neighbour answers a probe within this time */
#define FROZEN_MS 3000
#define SYNC_MS 2000	    /* for the claims of a peer that is reached again to arrive */
#define SETTLE_MAX_MS 10000 /* WireGuard repeats a handshake after 5 s */

static uint64_t score(const struct ip_addr *vip, const struct election_edge *e)
{
	return hash_end(hash_add(hash_add(HASH_INIT, e->node->id.b, sizeof(e->node->id.b)), vip->b,
				 sizeof(vip->b)));
}

static bool wins_tie(const struct ip_addr *vip, const struct election_edge *a,
		     const struct election_edge *b)
{
	uint64_t score_a = score(vip, a), score_b = score(vip, b);

	return score_a != score_b ? score_a > score_b : node_id_cmp(&a->node->id, &b->node->id) > 0;
}

static bool is_up(const struct election_edge *e)
{
	return e->node->node.has_forwarder &&
	       (route_node_is_up(e->node) ||
		(e->node->state == GOSSIP_SUSPECT && e->segment.is_floating));
}

static bool is_candidate(const struct ip_addr *vip, const struct election_edge *e, bool is_holder)
{
	bool can_take = e->node->state == GOSSIP_ALIVE && !e->segment.is_paused;

	return is_up(e) && !e->node->is_edge_drained && (can_take || is_holder) &&
	       model_prefixes_have(&e->node->node.vips, vip);
}

/* An outdated edge comes right after the others of its rank. A floating address is too costly to move for that reason. */
static unsigned int rank_of(const struct election_edge *e)
{
	return 2u * e->segment.rank + (e->is_outdated && !e->segment.is_floating);
}

static bool is_better(const struct ip_addr *vip, const struct election_edge *a,
		      const struct election_edge *b, const struct election_edge *holder)
{
	if (rank_of(a) != rank_of(b))
		return rank_of(a) < rank_of(b);
	if ((a == holder || b == holder) && holder->segment.is_floating)
		return a == holder;
	return wins_tie(vip, a, b);
}

static const struct election_edge *highest_claim(const struct ip_addr *vip,
						 const struct election_edge *edge, size_t count)
{
	const struct election_edge *top = NULL;

	for (const struct election_edge *e = edge; e < edge + count; e++)
		if (e->claim.term && (!top || e->claim.term > top->claim.term ||
				      (e->claim.term == top->claim.term && wins_tie(vip, e, top))))
			top = e;
	return top;
}

struct election election_run(const struct ip_addr *vip, const struct election_edge *edge,
			     size_t count)
{
	const struct election_edge *top = highest_claim(vip, edge, count);
	struct election result = {.next_term = 1};

	if (top)
		result.next_term = top->claim.term + (top->claim.term < UINT32_MAX);
	if (top && top->claim.is_held && is_up(top))
		result.holder = top;
	for (size_t i = 0; i < count; i++)
		if (is_candidate(vip, &edge[i], &edge[i] == result.holder) &&
		    (!result.winner || is_better(vip, &edge[i], result.winner, result.holder)))
			result.winner = &edge[i];
	return result;
}

bool election_may_take(const struct election *result, const struct ip_addr *vip,
		       const struct election_edge *e)
{
	bool has_lost_holder = !result->holder && result->next_term > 1;

	if (!has_lost_holder || e->segment.rank != MODEL_RANK_CUT || !is_candidate(vip, e, false))
		return e == result->winner;
	return result->winner->segment.rank == MODEL_RANK_CUT;
}

enum election_trust election_trust_of(struct election_memory *m, const struct election_facts *f,
				      uint64_t now_ms)
{
	bool is_listening = f->misses_rival && f->received_ms < f->lost_ms;
	uint64_t silent_ms = m->listening_ms ? now_ms - m->listening_ms : 0;
	uint64_t wait_ms = m->facts.is_alone && !f->is_alone ? SYNC_MS : 0;

	/* The wait grows with the silence, so that one lost probe delays a takeover only briefly. */
	if (silent_ms >= PROMPT_MS)
		wait_ms = MAX(wait_ms, 2 * silent_ms);
	if (m->judged_ms && now_ms >= m->judged_ms + FROZEN_MS)
		wait_ms = SETTLE_MAX_MS;
	m->settled_ms = MAX(m->settled_ms, now_ms + wait_ms);
	m->settled_ms = MIN(m->settled_ms, now_ms + (f->lost_ms ? SETTLE_MAX_MS : SYNC_MS));
	/* All peers are back. Acting on an old claim is costly only for a floating address. */
	if (m->facts.lost_ms && !f->lost_ms && !f->is_floating)
		m->settled_ms = 0;
	m->listening_ms = is_listening ? now_ms - silent_ms : 0;
	m->judged_ms = now_ms;
	m->facts = *f;
	if (is_listening)
		return now_ms < m->settled_ms ? ELECTION_DEAF : ELECTION_LISTENING;
	return f->has_rival && now_ms < m->settled_ms ? ELECTION_RETURNING : ELECTION_SURE;
}
