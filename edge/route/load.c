/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/route/load.h"

#include <string.h>
#include <sys/param.h>

#include "edge/model/dial.h"

#define FULL_PCT 90 /* of a tier's capacity; queues grow quickly above it */
#define IMPORT_PCT                                                                                 \
	80 /* other regions fill a tier only this far, so it never has to pass flows on for them */
#define DRAIN_MIN_PCT 20   /* taken from a backend until its queue has drained */
#define DRAIN_PCT_PER_S 20 /* likewise, for each second of its queue */
#define DRAIN_MAX_PCT 80   /* likewise, if siblings can take the flows */
#define SPARED_PCT                                                                                 \
	30 /* taken from a measured backend, as far as its siblings have never been full */
#define LEVEL_SCALE 1024ull

struct tier {
	size_t from, to; /* choices */
	uint64_t level;	 /* flows per minute and weight, times LEVEL_SCALE */
	uint64_t capacity_fpm, assumed_fpm, queued_fpm, demand_fpm;
	uint64_t drain_fpm; /* the capacity that is set aside to drain queues */
	uint64_t weight;    /* of its usable backends */
	uint8_t dial_pct;
	bool has_measured, has_ordinary;
};

/* NULL unless the backend is usable. */
static const struct route_backend *usable(const struct route_view *view,
					  const struct route_choice *c)
{
	bool is_usable = c->why == ROUTE_USED || c->why == ROUTE_FARTHER_TIER;

	return is_usable ? &view->backend[c->backend_idx] : NULL;
}

static uint64_t pct_or_all(uint8_t pct)
{
	return pct ? pct : 100;
}

static uint64_t level_fpm(const struct tier *t, const struct route_backend *b)
{
	return MIN(t->level * b->backend.weight / LEVEL_SCALE, UINT32_MAX);
}

/* A fixed part would leave a queue standing whenever the demand is underestimated by that part. */
static uint64_t drain_pct(const struct model_load *l)
{
	if (l->state != MODEL_LOAD_QUEUED)
		return 0;
	return MIN(MAX(DRAIN_MIN_PCT, DRAIN_PCT_PER_S * (uint64_t)l->queue_s), DRAIN_MAX_PCT);
}

static void sum_tier(const struct route_view *view, const struct route_entry *e, struct tier *t)
{
	const struct route_node *n = route_node_of(view, &e->choice[t->from]);
	const struct route_capacity *whole = route_capacity_of(view, e, n);
	uint64_t votes = 0;

	for (size_t i = t->from; i < t->to; i++) {
		const struct route_backend *b = usable(view, &e->choice[i]);
		uint64_t fpm, vote;

		if (!b)
			continue;
		fpm = b->load.state >= MODEL_LOAD_MEASURED
			      ? b->load.capacity_fpm
			      : level_fpm(t, b) * pct_or_all(b->load.speed_pct) / 100;
		fpm = fpm * pct_or_all(b->share_pct) * pct_or_all(b->load.check_pct) / 10000;
		t->capacity_fpm += fpm;
		t->assumed_fpm += b->load.state < MODEL_LOAD_MEASURED ? fpm : 0;
		t->queued_fpm += b->load.state == MODEL_LOAD_QUEUED ? fpm : 0;
		t->drain_fpm += fpm * drain_pct(&b->load) / 100;
		/* A backend with more flows judges the demand better. */
		vote = b->load.demand_fpm ? 1 + 100 * fpm / (level_fpm(t, b) + 1) : 0;
		t->demand_fpm += vote * b->load.demand_fpm;
		votes += vote;
	}
	t->demand_fpm /= MAX(votes, 1);
	/* Other regions can use only the backends that a summary names. */
	if (whole && whole->usable > t->weight)
		t->demand_fpm = t->demand_fpm * t->weight / whole->usable;
	t->dial_pct = model_dial_pct(&view->service[e->service_idx], n->node.region);
}

/* Advances *t, which starts as zeros. False after the last tier. */
static bool next_tier(const struct route_view *view, const struct route_entry *e, struct tier *t)
{
	*t = (struct tier){.from = t->to, .to = t->to};
	if (t->from == e->choice_count)
		return false;
	for (; t->to < e->choice_count && e->choice[t->to].tier == e->choice[t->from].tier;
	     t->to++) {
		const struct route_backend *b = usable(view, &e->choice[t->to]);
		uint64_t level;

		if (!b)
			continue;
		level = LEVEL_SCALE * b->load.capacity_fpm / MAX(b->backend.weight, 1u);
		if (b->load.state < MODEL_LOAD_MEASURED)
			level = level * 100 / pct_or_all(b->load.speed_pct);
		t->level = MAX(t->level, level);
		t->weight += b->backend.weight;
		t->has_measured |= b->load.state >= MODEL_LOAD_MEASURED;
		t->has_ordinary |= !b->backend.intake.is_standby;
	}
	sum_tier(view, e, t);
	return true;
}

/* Siblings cannot relieve each other then. One that seems to have room may only be failing quickly. */
static bool is_swamped(const struct tier *t)
{
	return 2 * t->queued_fpm > t->capacity_fpm;
}

static uint8_t load_pct(const struct tier *t, const struct route_backend *b)
{
	uint64_t pct = 100, full_fpm = MAX(level_fpm(t, b), 1);
	uint64_t drain = is_swamped(t) ? DRAIN_MIN_PCT : drain_pct(&b->load);

	if (b->load.state < MODEL_LOAD_MEASURED)
		return b->load.speed_pct;
	if (b->load.state == MODEL_LOAD_QUEUED)
		pct -= MIN(drain + 25 * t->assumed_fpm / (t->queued_fpm + 1), DRAIN_MAX_PCT);
	else
		pct -= SPARED_PCT * t->assumed_fpm / (t->capacity_fpm + 1);
	return (uint8_t)MAX(1, MIN((pct * b->load.capacity_fpm + full_fpm / 2) / full_fpm, 100));
}

/* What the tier could take beyond its own demand if it were filled to pct. Negative if it is fuller. */
static int64_t spare_fpm(const struct tier *t, uint64_t pct)
{
	return (int64_t)(t->capacity_fpm * pct / 100) - (int64_t)(t->drain_fpm + t->demand_fpm);
}

static uint64_t excess_fpm(const struct tier *t)
{
	return t->has_measured ? (uint64_t)MAX(0, -spare_fpm(t, FULL_PCT)) : 0;
}

/* Full tiers divide the room in proportion to their excess. A tier that was never full is trusted with the origin's capacity. */
static uint64_t room_fpm(const struct tier *t, const struct tier *origin, uint64_t all_excess_fpm)
{
	int64_t least = t->has_measured ? 0 : (int64_t)origin->capacity_fpm;
	uint64_t room = (uint64_t)MIN(MAX(least, spare_fpm(t, IMPORT_PCT)), UINT32_MAX);

	return t->has_ordinary ? room * excess_fpm(origin) / all_excess_fpm * t->dial_pct / 100 : 0;
}

static void pass_on(struct route_entry *e, const struct tier *t, uint64_t part, uint64_t whole)
{
	for (size_t i = t->from; i < t->to; i++)
		e->choice[i].overflow_pct = (uint8_t)(100 * part / whole);
}

void route_load_weigh(const struct route_view *view, struct route_entry *e)
{
	const struct model_policy *policy = &view->service[e->service_idx].policy;
	uint64_t all_excess = 0, room = 0, left;
	struct tier origin = {0};

	if (!model_policy_measures_load(policy))
		return;
	for (struct tier t = {0}; next_tier(view, e, &t);) {
		for (size_t i = t.from; i < t.to; i++)
			e->choice[i].load_pct =
				load_pct(&t, &view->backend[e->choice[i].backend_idx]);
		all_excess += excess_fpm(&t);
		if (!origin.weight && t.dial_pct)
			origin = t;
	}
	left = MIN(excess_fpm(&origin), origin.demand_fpm * policy->overflow_pct / 100);
	if (!left || !all_excess)
		return;
	for (struct tier t = origin; next_tier(view, e, &t);)
		room += room_fpm(&t, &origin, all_excess);
	left = MIN(left, room);
	/* The origin always keeps some flows, by which it measures the demand. */
	pass_on(e, &origin, MIN(left + 1, origin.demand_fpm - 1), origin.demand_fpm);
	for (struct tier t = origin; left && next_tier(view, e, &t); left -= room) {
		room = MIN(left, room_fpm(&t, &origin, all_excess));
		pass_on(e, &t, left - room, left);
	}
}

/* The upper median is found bit by bit, which needs no memory. */
static void compare_replies(const struct route_view *view, const struct route_entry *e,
			    const struct tier *t, struct model_load_context *c)
{
	for (uint32_t bit = 1u << 24; bit; bit /= 2) {
		size_t count = 0, slower = 0;

		for (size_t i = t->from; i < t->to; i++) {
			const struct route_backend *b = usable(view, &e->choice[i]);

			if (!b || !b->load.reply_us)
				continue;
			c->fastest_us =
				count++ ? MIN(c->fastest_us, b->load.reply_us) : b->load.reply_us;
			slower += b->load.reply_us >= c->median_us + bit;
		}
		if (count && 2 * slower >= count)
			c->median_us += bit;
	}
}

void route_load_visit(const struct route_view *view, const struct route_entry *e, route_load_cb *cb,
		      void *arg)
{
	struct model_load_context all = {.has_overflow =
						 view->service[e->service_idx].policy.overflow_pct};

	for (struct tier t = {0}; all.has_overflow && next_tier(view, e, &t);) {
		all.has_measured |= t.has_measured;
		all.excess_fpm += (double)excess_fpm(&t);
	}
	for (struct tier t = {0}; next_tier(view, e, &t);) {
		struct model_load_context c = all;
		double weight = 0;

		if (!route_is_near(view, route_node_of(view, &e->choice[t.from])))
			break;
		c.has_measured |= t.has_measured;
		c.is_swamped = is_swamped(&t);
		c.excess_fpm = excess_fpm(&t) ? 0 : all.excess_fpm;
		compare_replies(view, e, &t, &c);
		for (size_t i = t.from; i < t.to; i++)
			weight += e->choice[i].weight;
		for (const struct route_choice *x = &e->choice[t.from]; x < &e->choice[t.to]; x++) {
			const struct route_backend *b = &view->backend[x->backend_idx];

			c.share = x->weight / MAX(weight, 1) * (100 - x->overflow_pct) / 100;
			c.level_fpm =
				(double)(level_fpm(&t, b) * pct_or_all(b->load.speed_pct)) / 100;
			if (x->why != ROUTE_OTHER_FAMILY)
				cb(x->backend_idx, &c, arg);
		}
	}
}
