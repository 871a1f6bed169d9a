/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/agent/flows/trend.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "edge/agent/flows/internal.h"

/* A round reports all backends of this node. Larger meshes begin rounds less often. */
#define ROUND_MS 1500
#define ROUND_PER_NODE_MS 100
#define ROUND_MAX_MS 20000
#define FADE_MS 6000 /* the baseline's time constant is this much longer than a round */
#define IDLE_MS 60000

uint64_t agent_report_round_ms(const struct agent *a)
{
	return MIN(ROUND_MS + ROUND_PER_NODE_MS * a->world->view.node_count, ROUND_MAX_MS);
}

static uint64_t fade_ms(const struct agent *a)
{
	return FADE_MS + agent_report_round_ms(a);
}

struct trend *agent_trend(const struct agent *a, const char *service)
{
	struct trend *t;

	HASH_FIND_STR(a->flows->trends, service, t);
	return t;
}

static struct guard_counts faded(const struct agent *a, const struct trend_region *r, uint64_t ms)
{
	struct guard_counts c = {.n[GUARD_SECONDS] = (double)MIN(ms, fade_ms(a)) / 1000};

	verdict_guard_add(&c, &r->fading, exp(-(double)ms / (double)fade_ms(a)));
	return c;
}

/* Silence counts as idle time only when a report is overdue. */
struct guard_counts agent_trend_baseline(const struct agent *a, const struct trend_region *r)
{
	uint64_t due_ms = r->reported_ms + agent_report_round_ms(a);

	return faded(a, r, MAX(agent_now_ms(a), due_ms) - due_ms);
}

static struct guard_counts counts_of(const struct outcome_report *report)
{
	const struct outcome_packets *p = &report->packets;
	const struct model_outcomes *o = &report->added;
	struct guard_counts c = {0};

	if (report->token == DP_TOKEN_NONE)
		return (struct guard_counts){{
			[GUARD_PASSED] = (double)p->passed,
			[GUARD_FLOOD] = (double)p->flood,
			[GUARD_LIMITED] = (double)p->limited,
			[GUARD_UNROUTED] = (double)(o->flows - MIN(o->flows, p->limited)),
		}};
	c.n[GUARD_FLOWS] = (double)o->flows;
	c.n[GUARD_ANSWERED] = (double)o->answered;
	c.n[GUARD_SERVED] = (double)((int64_t)o->answered - o->unserved - o->half_open);
	c.n[GUARD_REFUSED] = (double)o->refused;
	for (size_t i = 0; i < DP_REPLY_BUCKETS; i++) {
		c.n[GUARD_TIMED] += (double)o->replies[i];
		for (size_t k = 0; o->replies[i] && k < GUARD_SLOW_CLASSES; k++)
			if (model_reply_bucket_us(i) > GUARD_SLOW_US(k))
				c.n[GUARD_SLOW + k] += (double)o->replies[i];
	}
	return c;
}

/* NULL: there is no room for a new region. */
static struct trend_region *region_of(const struct agent *a, struct trend *t, const char *name)
{
	struct trend_region *r;

	for (size_t i = 0; i < t->region_count; i++)
		if (!strcmp(t->region[i].name, name))
			return &t->region[i];
	if (t->region_count == ROUTE_REGIONS_MAX ||
	    !(r = reallocarray(t->region, t->region_count + 1, sizeof(*r))))
		return NULL;
	t->region = r;
	r += t->region_count++;
	*r = (struct trend_region){.reported_ms = t->reported_ms - agent_report_round_ms(a)};
	snprintf(r->name, sizeof(r->name), "%s", name);
	return r;
}

void agent_trend_add(struct agent *a, const struct node_id *sender,
		     const struct outcome_report *report)
{
	const struct route_node *n = agent_world_node(a->world, sender);
	struct trend *t = agent_trend(a, report->service);
	struct guard_counts added = counts_of(report);
	struct trend_region *r;

	if (!t && (t = calloc(1, sizeof(*t)))) {
		memcpy(t->service, report->service, sizeof(t->service));
		HASH_ADD_STR(a->flows->trends, service, t);
	}
	if (!t || !n)
		return;
	t->reported_ms = agent_now_ms(a);
	r = region_of(a, t, n->node.region);
	if (!r)
		return;
	r->fading = faded(a, r, t->reported_ms - r->reported_ms);
	r->reported_ms = t->reported_ms;
	verdict_guard_add(&r->fading, &added, 1);
	verdict_guard_add(&r->total, &added, 1);
}

void agent_trend_expire(struct agent *a)
{
	struct trend *t, *next;

	HASH_ITER(hh, a->flows->trends, t, next)
	{
		if (!a->is_closing &&
		    (a->flows->is_guarded || agent_now_ms(a) - t->reported_ms < IDLE_MS))
			continue;
		/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): only the head has no predecessor */
		HASH_DEL(a->flows->trends, t);
		free(t->region);
		free(t);
	}
}
