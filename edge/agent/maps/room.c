/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* How full the tables are, when they should grow, and whether every node has room for a change. */
#include <errno.h>
#include <string.h>
#include <sys/param.h>

#include "edge/agent/maps/maps.h"
#include "edge/model/trouble.h"

#define WARN_PCT 80
#define WARNED_FILLS (DP_TABLES + 3) /* the others have no key, or are caches that stay full */

static const char *const names[DP_TABLES] = {"backends", "nodes",    "pages",
					     "rows",	 "services", "vips"};

/* Only dp_rows uses index 0. */
static uint32_t capacity(size_t table, uint32_t size)
{
	return size - (size && table != DP_ROWS);
}

/* A table is kept at most half full, so it usually grows before the room is needed. */
static void want(struct agent_room *r, size_t table, struct map_fill f)
{
	r->want[table] = f.size;
	while (r->want[table] < r->limit[table] && r->want[table] / 2 < f.used) {
		r->want[table] = MIN(2 * r->want[table], r->limit[table]);
		r->wants_more = true;
	}
}

static void want_for_traffic(struct agent_room *r)
{
	want(r, DP_FLOWS_NEW, r->flows.is_young_moving ? (struct map_fill){} : r->flows.flows_new);
	want(r, DP_CLIENTS, r->clients);
	want(r, DP_SOURCES, r->sources);
}

static struct map_fill fuller(struct map_fill f, int fd)
{
	struct map_fill other = map_fill_sample(fd);

	return (uint64_t)other.used * f.size > (uint64_t)f.used * other.size ? other : f;
}

void agent_room_sample(struct agent *a)
{
	const struct dp_fds *fds = &a->maps->fds;
	struct agent_room *r = &a->maps->room;

	(void)flow_fill_read(fds, &r->flows); /* a limit of 0 means unknown */
	r->places = map_fill_sample(fds->places);
	r->clients = map_fill_clients(fds->client);
	r->sources = fuller(map_fill_sample(fds->source), fds->proved);
	r->local_clients = fuller(map_fill_sample(fds->alias), fds->routed);
	r->fragments = fuller(map_fill_sample(fds->frag), fds->frag_out);
	want_for_traffic(r);
}

void agent_room_measure(struct agent *a)
{
	struct agent_room *r = &a->maps->room;
	uint32_t need[DP_TABLES];
	struct plan_sizes s;

	mapw_sizes(a->maps->mapw, &s);
	const uint32_t size[DP_TABLES] = {s.backends, s.nodes, s.pages, s.rows, s.svcs, s.vips};

	plan_need(a->maps->plan, &a->world->view, a->world->routes, need);
	r->wants_more = r->is_outgrown = false;
	for (size_t t = 0; t < DP_TABLES; t++) {
		want(r, t, (struct map_fill){need[t], size[t]});
		r->is_outgrown |= !r->err && r->want[t] > size[t] && need[t] > capacity(t, size[t]);
	}
	if (a->backends->signals)
		want(r, DP_PULSES,
		     (struct map_fill){a->backends->slot_end,
				       signals_slot_count(a->backends->signals)});
	want_for_traffic(r);
}

static void limits_of(const struct agent *a, const struct node_id *id,
		      uint32_t ret_limit[DP_TABLES])
{
	struct record r;

	memset(ret_limit, 0, DP_TABLES * sizeof(*ret_limit));
	if (gossip_core_get_record(a->core, id, MODEL_KIND_TROUBLE, MODEL_LIMITS_KEY, &r))
		(void)model_limits_decode(r.value, r.value_len, ret_limit); /* they stay unknown */
}

void agent_room_publish(struct agent *a)
{
	const uint32_t *limit = a->maps->room.limit;
	uint8_t buf[RECORD_VALUE_MAX];
	uint32_t told[DP_TABLES];

	limits_of(a, &a->self, told);
	if (memcmp(told, limit, sizeof(told)) &&
	    !agent_put(a, MODEL_KIND_TROUBLE, MODEL_LIMITS_KEY, buf,
		       model_limits_encode(limit, buf, sizeof(buf)), true))
		agent_pump(a);
}

void agent_room_fill(const struct agent *a, struct agent_fill ret_fill[AGENT_FILLS])
{
	const struct agent_key_sets *sets = &a->maps->key_sets;
	const struct agent_room *r = &a->maps->room;
	const struct agent_fill others[AGENT_FILLS - DP_TABLES] = {
		{"flows", r->flows.flows, r->flows.flows_max},
		{"flows_new", r->flows.flows_new.used, r->limit[DP_FLOWS_NEW]},
		{"places", r->places.used, r->places.size},
		{"filters", (uint32_t)sets->filters.count, sets->filter_room},
		{"clients", MAX(r->clients.used, r->sources.used), r->limit[DP_CLIENTS]},
		{"local_clients", r->local_clients.used, r->local_clients.size},
		{"fragments", r->fragments.used, r->fragments.size}};
	uint32_t need[DP_TABLES];

	plan_need(a->maps->plan, &a->world->view, a->world->routes, need);
	for (size_t t = 0; t < DP_TABLES; t++)
		ret_fill[t] = (struct agent_fill){names[t], need[t], capacity(t, r->limit[t])};
	memcpy(ret_fill + DP_TABLES, others, sizeof(others));
}

void agent_room_problems(const struct agent *a, struct problem_list *l)
{
	static const char *const keys[WARNED_FILLS] = {
		[DP_VIPS] = "services",
		[WARNED_FILLS - 1] = "flows; connection limits are not exact while it is full"};
	struct agent_fill fill[AGENT_FILLS];

	agent_room_fill(a, fill);
	for (const struct agent_fill *f = fill; f < fill + WARNED_FILLS; f++)
		if (f->limit && 100ull * f->used >= (uint64_t)WARN_PCT * f->limit)
			problem_add(l, PROBLEM_TABLE_FILLING, PROBLEM_OF(.item = f->name),
				    "the table of %s needs %u entries of its limit of %u (key: %s)",
				    f->name, f->used, f->limit, keys[f - fill] ?: f->name);
	if (a->maps->room.flows.is_refusing)
		problem_add(l, PROBLEM_FLOW_TABLE_FULL, NULL,
			    "the flow table is full (key: flows): the busiest services' new "
			    "connections are refused, and their new UDP flows may change backends");
	if (a->maps->room.err && a->maps->room.wants_more)
		problem_add(l, PROBLEM_TABLE_NOT_GROWN, NULL, "the tables cannot grow: %s",
			    strerror(-a->maps->room.err));
}

int agent_room_check(const struct agent *a, const struct node_id *owner,
		     const struct plan_change *change, size_t count, struct err *e)
{
	const struct route_view *v = &a->world->view;
	const struct route_node *n = agent_world_node(a->world, owner);
	uint32_t now[DP_TABLES], need[DP_TABLES], limit[DP_TABLES];

	plan_need(a->maps->plan, v, a->world->routes, now);
	now[DP_PAGES] += plan_pending_pages(v);
	memcpy(need, now, sizeof(need));
	if (n && plan_need_after(v, (size_t)(n - v->node), change, count, need))
		return err_set(e, -ENOMEM, "out of memory");
	for (n = v->node; n < v->node + v->node_count; n++) {
		limits_of(a, &n->id, limit);
		for (size_t t = 0;
		     t < DP_TABLES && !route_node_is_gone(n) && !agent_is_removed(a, &n->id); t++)
			if (limit[t] && need[t] > MAX(now[t], capacity(t, limit[t])))
				return err_set(e, -ENOSPC,
					       "no room for %s on node %s: %u needed, the limit is "
					       "%u; raise "
					       "[forwarder] %s there",
					       names[t], n->node.name, need[t],
					       capacity(t, limit[t]),
					       names[t == DP_VIPS ? DP_SERVICES : t]);
	}
	return 0;
}
