/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Reads what this edge drops of each service. The counts go into the answered share, and edge/verdict/drops.h judges them. */
#include <stdlib.h>
#include <string.h>

#include "edge/agent/flows/internal.h"
#include "edge/verdict/drops.h"
#include "gossip/base/hash.h"

#define IDLE_READS_PER_TICK 256 /* each is a system call, so idle services take turns */

/* An entry of the routes that has had packets. */
struct service_drops {
	uint32_t svc_idx;
	char service[MODEL_NAME_MAX];
	uint8_t family;
	bool is_problem;
	uint64_t tick; /* in which the routes last had the entry */
	uint64_t rules, read_ms, busy_ms;
	struct dp_service_stat counted;
	struct drops_record record;
	UT_hash_handle hh;
};

/* A value that changes with the service's limits, and with any filter. */
static uint64_t rules_of(const struct agent *a, const struct model_policy *p)
{
	const uint32_t limit[] = {p->pps,     p->source_pps, p->syn_pps,
				  p->prefix4, p->prefix6,    p->is_closed};
	uint64_t hash = HASH_INIT;

	for (size_t i = 0; i < sizeof(limit) / sizeof(*limit); i++) {
		uint32_t value = limit[i];

		hash = hash_add(hash, &value, sizeof(value));
	}
	return hash + a->view->filter_changes;
}

static void take_sample(struct agent *a, struct service_drops *d, uint64_t rules,
			const struct dp_service_stat *now)
{
	uint64_t passed = now->packets - d->counted.packets, drops = now->drops - d->counted.drops;
	struct agent_figures flows = agent_recent(a, d->service, NULL, 0);
	struct drops_sample s = {.has_new_rules = rules != d->rules};
	uint64_t now_ms = agent_now_ms(a);

	if (now_ms == d->read_ms)
		return;
	if ((int64_t)passed < 0 || (int64_t)drops < 0) /* the counters were cleared */
		passed = drops = 0;
	if (passed || drops)
		d->busy_ms = now_ms;
	s.passed_pps = 1000.0 * (double)passed / (double)(now_ms - d->read_ms);
	s.dropped_pps = 1000.0 * DP_DROPS_LIMITED(drops) / (double)(now_ms - d->read_ms);
	if (flows.answered)
		s.answered_share = (double)flows.answered / (double)(flows.flows - flows.dropped);
	d->is_problem = verdict_drops(&d->record, &s, now_ms);
	if (DP_DROPS_REQUESTS(drops))
		agent_recent_dropped(a, d->service, DP_DROPS_REQUESTS(drops));
	if (passed || drops) {
		double flood =
			passed ? 1 - verdict_without_flood(&d->record, s.passed_pps) / s.passed_pps
			       : 0;

		agent_recent_packets(
			a, d->service,
			&(struct outcome_packets){.passed = passed,
						  .limited = DP_DROPS_LIMITED(drops),
						  .flood = (uint64_t)(flood * (double)passed)});
	}
	d->counted = *now;
	d->rules = rules;
	d->read_ms = now_ms;
}

/* An idle entry is read once in `turns` ticks. */
static void read_entry(struct agent *a, const struct route_entry *e, uint64_t turns)
{
	const struct model_service *s = &a->world->view.service[e->service_idx];
	uint32_t idx = plan_svc_idx(a->maps->plan, s->name, e->family, e->part);
	struct agent_drops *all = &a->flows->drops;
	struct dp_service_stat now;
	struct service_drops *d;
	bool is_busy;

	HASH_FIND(hh, all->services, &idx, sizeof(idx), d);
	/* The former user of the index is forgotten after this tick. */
	if (!idx || (d && (d->family != e->family || strcmp(d->service, s->name) != 0)))
		return;
	if (d)
		d->tick = all->tick;
	is_busy = d && agent_now_ms(a) - d->busy_ms <= DROPS_IDLE_MS;
	if ((!is_busy && (idx + all->tick) % turns) || stats_svc(&a->maps->fds, idx, &now))
		return;
	if (!d) {
		d = now.packets || now.drops ? calloc(1, sizeof(*d)) : NULL;
		if (!d)
			return;
		*d = (struct service_drops){.svc_idx = idx,
					    .family = e->family,
					    .tick = all->tick,
					    .read_ms = agent_now_ms(a) - 1000 * turns};
		memcpy(d->service, s->name, sizeof(d->service));
		if (all->tick <= turns) /* these packets came before edged started */
			d->counted = now;
		HASH_ADD(hh, all->services, svc_idx, sizeof(idx), d);
	}
	take_sample(a, d, rules_of(a, &s->policy), &now);
}

void agent_drops_expire(struct agent *a)
{
	struct service_drops *d, *next;

	HASH_ITER(hh, a->flows->drops.services, d, next)
	{
		if (!a->is_closing && d->tick == a->flows->drops.tick)
			continue;
		/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): only the head has no predecessor */
		HASH_DEL(a->flows->drops.services, d);
		free(d);
	}
}

void agent_drops_tick(struct agent *a)
{
	const struct route_plan *r = a->world->routes;
	bool has_counters = a->cfg.self.is_edge && a->maps->mapw && a->maps->plan;

	a->flows->drops.tick = has_counters ? a->flows->drops.tick + 1 : 0;
	for (size_t i = 0; has_counters && i < r->entry_count; i++)
		read_entry(a, &r->entry[i], r->entry_count / IDLE_READS_PER_TICK + 1);
	agent_drops_expire(a);
}

void agent_drops_problems(const struct agent *a, struct problem_list *l)
{
	for (const struct service_drops *d = a->flows->drops.services; d; d = d->hh.next)
		if (d->is_problem)
			problem_add(l, PROBLEM_CLIENTS_DROPPED,
				    PROBLEM_OF(.service = d->service,
					       .item = d->family == 4 ? "IPv4" : "IPv6"),
				    "a changed limit or filter drops most IPv%u packets of service "
				    "%s, which served about %.0f a second before",
				    d->family, d->service, d->record.served_pps);
}
