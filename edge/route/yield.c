/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/route/yield.h"

#include <sys/param.h>

#include "bpf/abi/dp_abi.h"
#include "edge/model/comparison.h"
#include "edge/route/weights.h"

#define SCALE 100000u /* the resulting weights add up to about this */
#define ROUNDS 8      /* a candidate may yield in turn */

static bool is_candidate(const struct route_choice *c)
{
	return route_why_is_usable(c->why) && c->why != ROUTE_CUT && !c->is_panic && !c->yield_pct;
}

/* The part of their flows that the asking backends among these choices pass on, so that the others get what was asked for. */
static uint8_t tier_pct(const struct route_view *view, const struct route_choice *first,
			const struct route_choice *end)
{
	uint64_t asking = 0, others = 0;
	uint8_t pct = 100;

	for (const struct route_choice *c = first; c < end; c++) {
		uint8_t asked_pct = view->backend[c->backend_idx].yield_pct;

		if (c->weight && asked_pct) {
			asking += c->weight;
			pct = MIN(pct, asked_pct);
		} else {
			others += c->weight;
		}
	}
	if (!route_needs_yield(asking, others, pct))
		return 0;
	return (uint8_t)(pct - others * (100u - pct) / asking);
}

/* Sets yield_pct of the used choices of each tier that yields. False: none does, or no candidate would remain. */
static bool mark_tiers(const struct route_view *view, struct route_entry *e)
{
	struct route_choice *c, *next, *end = e->choice + e->choice_count;
	bool has_marked = false, has_candidate = false;

	for (struct route_choice *first = e->choice; first < end; first = next) {
		uint8_t pct;

		next = first;
		while (next < end && next->tier == first->tier)
			next++;
		pct = tier_pct(view, first, next);
		for (c = first; c < next; c++) {
			if (c->weight && view->backend[c->backend_idx].yield_pct)
				c->yield_pct = pct;
			has_marked |= c->weight && pct;
			has_candidate |= is_candidate(c);
		}
	}
	for (c = e->choice; !has_candidate && c < end; c++)
		if (c->weight)
			c->yield_pct = 0;
	return has_marked && has_candidate;
}

/* Divides `flows` by the present weights. Returns the part that is yielded. */
static uint64_t keep(struct route_entry *e, uint64_t flows)
{
	uint64_t yielded = 0;

	for (struct route_choice *c = e->choice; c < e->choice + e->choice_count; c++) {
		uint64_t part = c->weight ? flows * c->weight / e->weight_sum : 0;

		yielded += part * c->yield_pct / 100;
		if (c->weight)
			c->kept += (uint32_t)MAX(part * (100 - c->yield_pct) / 100, 1);
	}
	return yielded;
}

static void yield_to_candidates(const struct route_view *view, struct route_entry *e)
{
	struct route_choice *c, *end = e->choice + e->choice_count;
	uint32_t first_tier = e->first_tier;
	uint64_t flows = SCALE;
	int round;

	for (round = 0; round < ROUNDS && mark_tiers(view, e); round++) {
		flows = keep(e, flows);
		for (c = e->choice; c < end; c++) {
			if (c->yield_pct)
				c->why = ROUTE_UNHEALTHY;
			else if (is_candidate(c))
				c->why = ROUTE_USED;
		}
		route_share(view, e);
	}
	if (!round)
		return;
	(void)keep(e, flows); /* the last candidates yield nothing */
	e->first_tier = first_tier;
	e->used_count = e->weight_sum = 0;
	for (c = e->choice; c < end; c++) {
		c->weight = c->kept;
		c->why = c->weight ? ROUTE_USED : c->why;
		e->used_count += c->weight > 0;
		e->weight_sum += c->weight;
	}
}

static bool has_waiting_client(const struct route_view *view, const struct route_choice *c)
{
	return view->backend[c->backend_idx].yield_pct == MODEL_YIELD_WAITING_PCT;
}

/* With hash=source, even the smallest share takes all new flows of some clients. */
static void pause_trials(const struct route_view *view, struct route_entry *e)
{
	struct route_choice *c, *end = e->choice + e->choice_count;
	bool has_other = false;

	for (c = e->choice; c < end; c++)
		has_other |= c->weight && !c->is_panic && !has_waiting_client(view, c);
	for (c = e->choice; has_other && c < end; c++) {
		if (!c->weight || !has_waiting_client(view, c))
			continue;
		e->used_count--;
		e->weight_sum -= c->weight;
		c->weight = c->yield_pct = 0;
		c->why = ROUTE_FARTHER_TIER;
		c->is_paused = true;
	}
}

void route_yield(const struct route_view *view, struct route_entry *e)
{
	yield_to_candidates(view, e);
	if (view->service[e->service_idx].hash == DP_HASH_SOURCE)
		pause_trials(view, e);
}
