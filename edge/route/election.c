/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/route/election.h"

#include "gossip/base/hash.h"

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

	return is_up(e) && !e->node->is_drained && (can_take || is_holder) &&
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
