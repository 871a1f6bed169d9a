/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Where the programs look for a flow, and for a way out for its replies: dp_workers and dp_meet. */
#include <stdlib.h>
#include <string.h>

#include "edge/agent/maps/maps.h"
#include "edge/base/log.h"
#include "edge/route/flow_directory.h"
#include "gossip/base/hash.h"

/* Of the keepers and their indexes, in any order: tells whether dp_meet has to change. */
static uint64_t digest(const struct agent *a)
{
	const struct route_view *v = &a->world->view;
	uint64_t sum = 1;

	for (size_t i = 0; i < v->node_count; i++) {
		uint32_t idx = plan_node_idx(a->maps->plan, &v->node[i].id);
		uint64_t h = HASH_INIT;

		if (!meet_is_keeper(&v->node[i]))
			continue;
		h = hash_add(h, v->node[i].id.b, sizeof(v->node[i].id.b));
		sum += hash_end(hash_add(h, &idx, sizeof(idx)));
	}
	return sum;
}

int agent_flow_dir_write(struct agent *a, bool has_other_nodes, struct err *e)
{
	struct agent_flow_dir *dir = &a->maps->flow_dir;
	const struct route_view *v = &a->world->view;
	size_t row[DP_MEET_ROWS];
	uint64_t now;

	if (!has_other_nodes && dir->digest)
		return 0;
	now = digest(a);
	if (dir->digest == now)
		return 0;
	meet_rows(v, row);
	for (uint32_t r = 0; r < DP_MEET_ROWS; r++) {
		uint32_t idx =
			row[r] == MEET_NONE ? 0 : plan_node_idx(a->maps->plan, &v->node[row[r]].id);
		int err = dir->digest && dir->row[r] == idx ? 0
							    : mapw_set_meet(a->maps->mapw, r, idx);

		if (err) {
			dir->digest = 0;
			return err_set(e, err, "dp_meet: %s", strerror(-err));
		}
		dir->row[r] = idx;
	}
	dir->digest = now;
	a->maps->map_writes++;
	return 0;
}

/* ---- the workers of each service */

static int write_workers(struct agent *a, const struct route_entry *entry)
{
	const struct route_view *v = &a->world->view;
	uint32_t idx = plan_svc_idx(a->maps->plan, v->service[entry->service_idx].name,
				    entry->family, entry->part);
	struct dp_workers workers;
	uint64_t now;
	int err;

	if (!idx || idx >= DP_SVC_MAX)
		return 0;
	plan_workers(a->maps->plan, v, entry, &a->view->trust, &workers);
	now = hash_end(hash_add(HASH_INIT, &workers, sizeof(workers))) | 1;
	if (a->maps->flow_dir.workers[idx] == now)
		return 0;
	err = mapw_set_workers(a->maps->mapw, idx, &workers);
	a->maps->flow_dir.workers[idx] = err ? 0 : now;
	a->maps->map_writes++;
	return err;
}

void agent_flow_dir_workers(struct agent *a, bool is_whole)
{
	struct agent_flow_dir *dir = &a->maps->flow_dir;
	const struct world *w = a->world;
	int err = 0;

	for (size_t i = 0; i < w->routes->entry_count && !err; i++) {
		const struct route_entry *entry = &w->routes->entry[i];

		if (is_whole || dir->is_workers_failing ||
		    w->touched_service.is_in[entry->service_idx])
			err = write_workers(a, entry);
	}
	if (err && !dir->is_workers_failing)
		agent_log("error", "pointers_unavailable", "error=\"dp_workers: %s\"",
			  strerror(-err));
	dir->is_workers_failing = err != 0;
	if (err)
		agent_invalidate(a, AGENT_ROUTES, AGENT_NEXT_TICK);
}

void agent_flow_dir_tick(struct agent *a)
{
	struct mapw_traffic own = mapw_take_traffic(a->maps->mapw, a->maps->self_written.node_idx);
	const struct route_plan *r = a->world->routes;
	const struct route_view *v = &a->world->view;
	/* A silent node may have a backend that its region's summary omits. */
	bool is_all = v->capacity_count && a->view->trust.reached < v->node_count;
	bool has_silent = is_all;

	route_trust_clients(&a->view->trust, own.has_heard, agent_now_ms(a));
	if (!a->maps->plan || agent_is_invalid(a, AGENT_PLAN))
		return;
	for (size_t i = 0; i < v->node_count; i++)
		has_silent |= route_node_is_silent(&v->node[i]);
	for (size_t i = 0; has_silent && i < r->entry_count; i++)
		if (is_all || route_entry_has_node(v, &r->entry[i], route_node_is_silent))
			(void)write_workers(a, &r->entry[i]); /* the next tick tries again */
}

void agent_flow_dir_no_maps(struct agent *a)
{
	a->maps->flow_dir = (struct agent_flow_dir){0};
}
