/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Chooses the nodes that repeat an unanswered probe, by their regions and by what they reach. */
#include <sys/param.h>

#include "gossip/core/connectivity/reach.h"
#include "gossip/core/detector/probe.h"

/* The costs of a helper are in milliseconds. */
#define COST_STEP_MS 20 /* distances are rounded up to this, to spread the work */
#define COST_UNMEASURED_MS 500
#define COST_COLD_MS 1000 /* the tunnel may need a handshake */
#define COST_SAME_REGION_MS 2000
#define COST_FAILING_MS 6000

static bool has_helper_in_region(const struct probe *p, enum probe_helper end,
				 const struct member *x)
{
	for (unsigned int i = HELPER_THIRD; i < end; i++)
		if (p->helper[i] && member_same_region(x, p->helper[i]))
			return true;
	return false;
}

static uint64_t helper_cost(struct gossip_core *c, const struct probe *p, enum probe_helper kind,
			    const struct member *x)
{
	uint64_t cost = probe_is_path_known(c, x) ? 0 : COST_COLD_MS;

	if (x->path.is_late || x->path.is_silent || x->reach.fails || x->vote_count)
		cost += COST_FAILING_MS;
	if (has_helper_in_region(p, kind, x))
		return kind == HELPER_SPARE && x != p->helper[HELPER_THIRD]
			       ? cost + COST_SAME_REGION_MS
			       : UINT64_MAX;
	if (kind == HELPER_THIRD && !reach_is_bridge(c, x, p->m))
		cost += 1 +
			(x->rtt_us ? roundup(x->rtt_us / 1000, COST_STEP_MS) : COST_UNMEASURED_MS);
	return cost;
}

static void choose_by_region(struct gossip_core *c, struct probe *p, enum probe_helper kind)
{
	size_t count = c->members->ring_count, start = core_random_below(c, count);
	uint64_t lowest = UINT64_MAX, cost;

	for (size_t i = 0; i < count && lowest; i++) {
		struct member *x = c->members->ring[(start + i) % count];

		if (x->state != GOSSIP_ALIVE || x == p->m || member_same_region(x, c->self) ||
		    member_same_region(x, p->m) != (kind == HELPER_RANDOM))
			continue;
		cost = helper_cost(c, p, kind, x);
		if (cost < lowest) {
			lowest = cost;
			p->helper[kind] = x;
		}
	}
}

void probe_choose_helpers(struct gossip_core *c, struct probe *p)
{
	struct member **h = p->helper;

	h[HELPER_BEFORE] = member_neighbour(c, p->m, true, c->self);
	h[HELPER_AFTER] = member_neighbour(c, p->m, false, c->self);
	h[HELPER_RANDOM] = member_random_alive(c, p->m, h[HELPER_AFTER]);
	for (unsigned int i = HELPER_RANDOM; i < PROBE_HELPERS; i++)
		if (!member_same_region(p->m, c->self) && (i <= HELPER_THIRD || h[i - 1]))
			choose_by_region(c, p, i);
	for (unsigned int i = 0; i < PROBE_HELPERS; i++)
		for (unsigned int k = 0; k < i; k++)
			if (h[k] == h[i])
				h[k] = NULL;
}

/* Each third region is asked in every round, because it may be the only way. The other helpers then take turns. */
bool probe_is_helper_due(const struct probe *p, enum probe_helper kind)
{
	const struct member *x = p->helper[kind];

	return x && (!p->helper[HELPER_THIRD] || kind % 2 != p->stage % 2 ||
		     (kind >= HELPER_THIRD && !has_helper_in_region(p, kind, x)));
}
