/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Sums up the nodes, backends, BGP sessions and traffic of each region. */
#include "cmd/control/overview.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "gossip/core/connectivity/reach_text.h"

struct region {
	char name[MODEL_NAME_MAX]; /* first, for by_name() */
	bool is_dead;		   /* by the word of the delegates */
	bool lacks_summary;
	size_t nodes, alive, up, edges;
	size_t drained, edges_drained, workers_drained; /* of its nodes, in any and in each role */
	size_t listed_nodes;				/* in the view */
	size_t backends, usable, failing, unlisted;
	size_t bgp_edges, announcing, sessions_up, sessions_down;
	bool has_bgp_fault;
	uint32_t rtt_us;
	double entering_per_s, served_per_s;
	enum agent_gap gap;
};

struct regions {
	struct region *region; /* by name */
	size_t count;
};

static int by_name(const void *x, const void *y)
{
	return strcmp(x, y);
}

/* NULL: all nodes of the region were removed. */
static struct region *find(const struct regions *all, const char *name)
{
	return bsearch(name, all->region, all->count, sizeof(*all->region), by_name);
}

static void add_name(struct regions *all, const char *name)
{
	size_t at = 0;

	if (find(all, name))
		return;
	while (at < all->count && strcmp(all->region[at].name, name) < 0)
		at++;
	memmove(&all->region[at + 1], &all->region[at], (all->count++ - at) * sizeof(*all->region));
	all->region[at] = (struct region){0};
	snprintf(all->region[at].name, sizeof(all->region[at].name), "%s", name);
}

static void add_names(struct regions *all, const struct ctl_look *l)
{
	const struct route_view *v = l->v.view;
	struct gossip_region g;

	for (const struct route_node *n = v->node; n < v->node + v->node_count; n++)
		if (!n->is_removed)
			add_name(all, n->node.region);
	for (size_t i = 0; i < gossip_core_region_count(l->cfg->core); i++) {
		gossip_core_region_at(l->cfg->core, i, &g);
		if (!agent_region_look(l->cfg->agent, g.name, &(struct agent_region_view){0}))
			add_name(all, g.name);
	}
}

/* ---- counting */

static void add_node(struct region *r, const struct ctl_look *l, const struct route_node *n)
{
	struct gossip_member m;

	r->nodes++;
	r->listed_nodes++;
	r->alive += n->state == GOSSIP_ALIVE;
	r->up += route_node_is_up(n) || n->state == GOSSIP_SUSPECT;
	r->edges += n->node.is_edge;
	r->drained += n->is_drained || n->is_edge_drained;
	r->edges_drained += n->is_edge_drained;
	r->workers_drained += n->is_drained;
	if (n->state == GOSSIP_ALIVE && gossip_core_member_get(l->cfg->core, &n->id, &m) &&
	    m.rtt_us)
		r->rtt_us = MIN(r->rtt_us ?: UINT32_MAX, m.rtt_us);
}

static void add_view(struct regions *all, const struct ctl_look *l, const bool *is_cut_off)
{
	const struct route_view *v = l->v.view;

	for (size_t i = 0; i < v->node_count; i++) {
		const struct route_node *n = &v->node[i];
		struct region *r = find(all, n->node.region);
		enum agent_gap gap;

		if (!r || !route_node_counts(n))
			continue;
		add_node(r, l, n);
		gap = agent_traffic_gap(l->cfg->agent, n, is_cut_off[i]);
		r->gap = MAX(r->gap, gap);
	}
	for (size_t i = 0; i < v->backend_count; i++) {
		const struct route_backend *b = &v->backend[i];
		struct region *r = find(all, v->node[b->node_idx].node.region);

		if (!r)
			continue;
		r->backends++;
		r->usable += l->use[i].is_usable;
		r->failing += b->health == MODEL_HEALTH_FAILING && !b->backend.is_draining &&
			      !b->is_overridden && !v->node[b->node_idx].is_drained;
	}
}

/* A summary omits nodes and backends, and its headless nodes pass for alive. Its region tells the true numbers. */
static void add_summary(struct region *r, const struct ctl_look *l, const struct gossip_region *g)
{
	struct agent_region_view summary = {0};

	r->lacks_summary = !agent_region_look(l->cfg->agent, g->name, &summary);
	r->is_dead = g->is_dead;
	r->unlisted = summary.backends - MIN(summary.backends, summary.ways);
	r->nodes = MAX(r->nodes, g->live_count + g->down_count);
	r->alive = g->is_dead ? 0 : g->live_count;
	r->rtt_us = g->is_dead ? 0 : g->rtt_us;
	if (r->lacks_summary || r->alive < r->listed_nodes)
		r->gap = AGENT_GAP_UNHEARD;
}

static void add_summaries(struct regions *all, const struct ctl_look *l)
{
	struct gossip_region g;

	for (size_t i = 0; i < gossip_core_region_count(l->cfg->core); i++) {
		struct region *r;

		gossip_core_region_at(l->cfg->core, i, &g);
		r = find(all, g.name);
		if (r && !g.is_own)
			add_summary(r, l, &g);
	}
}

static bool announces_any(struct route_announcer *e, const struct route_view *v)
{
	for (size_t i = 0; i < v->vip_count; i++)
		if (model_bgp_result(&e->bgp, &e->at, &v->vip[i].addr) >= EXPORT_ANNOUNCED)
			return true;
	return false;
}

static void add_bgp(struct regions *all, const struct ctl_look *l)
{
	struct route_announcers edges = agent_announcers(l->cfg->agent);

	for (size_t i = 0; i < edges.count; i++) {
		struct route_announcer *e = &edges.edge[i];
		struct region *r = find(all, e->node->node.region);

		if (!r || !e->has_record || !route_node_counts(e->node))
			continue;
		r->bgp_edges++;
		r->announcing += !e->bgp.missing_count && announces_any(e, l->v.view);
		r->sessions_up += e->bgp.daemon.count[BGP_UP];
		r->sessions_down += e->bgp.daemon.count[BGP_DOWN];
		r->has_bgp_fault |= e->bgp.missing_count ||
				    (e->bgp.has_lost_session && !e->node->is_edge_drained);
	}
	free(edges.edge);
}

static void add_rate(const struct agent_rate *rate, void *arg)
{
	struct region *r = find(arg, rate->kind == AGENT_RATE_PATH ? rate->from : rate->to);

	if (r && rate->kind == AGENT_RATE_PATH)
		r->entering_per_s += rate->packets_per_s;
	else if (r && rate->kind == AGENT_RATE_SERVED)
		r->served_per_s += rate->packets_per_s;
}

/* ---- the result */

static bool is_drained(const struct region *r)
{
	return r->listed_nodes && r->drained == r->listed_nodes;
}

static const char *state_of(const struct region *r)
{
	if (r->is_dead || (r->listed_nodes && !r->up))
		return "down";
	if (r->lacks_summary)
		return "unknown";
	if (!r->nodes)
		return "left";
	if (is_drained(r))
		return "drained";
	return r->alive < r->nodes || r->failing || r->has_bgp_fault ? "degraded" : "up";
}

static const char *drained_part_of(const struct region *r)
{
	if (!is_drained(r) || (r->edges_drained && r->workers_drained))
		return NULL;
	return r->edges_drained ? "edge" : "backends";
}

/* Only the delegates measure the round trip to a summarised region. The other nodes know its band. 0 = unknown. */
static uint32_t rtt_below_ms(const struct reach_look *reach, const char *from, const char *to)
{
	struct reach_band band;

	if (!reach_region_band(reach->node, reach->node_count, from, to, &band))
		return 0;
	return band.rtt + 1 < REACH_RTT_BANDS ? reach_rtt_ms(band.rtt) : 0;
}

static void put_bgp(const struct region *r, struct ctl_out *o)
{
	if (!r->bgp_edges) {
		ctl_key_nil(o, "bgp");
		return;
	}
	ctl_key_map(o, "bgp");
	ctl_key_uint(o, "announcing", r->announcing);
	ctl_key_uint(o, "up", r->sessions_up);
	ctl_key_uint(o, "down", r->sessions_down);
	ctl_key_bool(o, "has_fault", r->has_bgp_fault);
	ctl_end(o);
}

static void put_region(const struct region *r, const char *own, const struct reach_look *reach,
		       struct ctl_out *o)
{
	static const char *const gap[] = {[AGENT_GAP_STARTING] = "starting",
					  [AGENT_GAP_UNLISTED] = "unlisted",
					  [AGENT_GAP_OLDER] = "older_release",
					  [AGENT_GAP_UNHEARD] = "unheard"};
	uint32_t below_ms = r->alive && !r->rtt_us ? rtt_below_ms(reach, own, r->name) : 0;

	ctl_map(o);
	ctl_key_text(o, "name", r->name);
	ctl_key_bool(o, "is_own", !strcmp(r->name, own));
	ctl_key_text(o, "state", state_of(r));
	ctl_key_uint(o, "nodes", r->nodes);
	ctl_key_uint(o, "alive", r->alive);
	ctl_key_uint(o, "edges", r->edges);
	ctl_key_uint(o, "drained", r->drained);
	ctl_key_text(o, "drained_part", drained_part_of(r));
	ctl_key_uint(o, "backends", r->backends + r->unlisted);
	ctl_key_uint(o, "usable", r->usable);
	ctl_key_uint(o, "unlisted", r->unlisted);
	put_bgp(r, o);
	ctl_key_uint_or_nil(o, "rtt_us", r->rtt_us > 0, r->rtt_us);
	ctl_key_uint_or_nil(o, "rtt_below_ms", below_ms > 0, below_ms);
	overview_put_rate(o, "entering_per_s", r->entering_per_s);
	overview_put_rate(o, "served_per_s", r->served_per_s);
	ctl_key_text(o, "gap", gap[r->gap]);
	ctl_end(o);
}

static void put_regions(const struct regions *all, const struct ctl_look *l, struct ctl_out *o)
{
	struct reach_look reach = {0};

	if (gossip_core_region_count(l->cfg->core) && reach_look_begin(l->cfg->core, &reach)) {
		o->is_full = true;
		return;
	}
	ctl_key_array(o, "regions");
	for (size_t i = 0; i < all->count; i++)
		put_region(&all->region[i], l->v.view->region, &reach, o);
	ctl_end(o);
	reach_look_end(&reach);
}

static void put_service(const struct agent_rate *rate, void *arg)
{
	if (rate->kind == AGENT_RATE_SERVICE)
		overview_put_rate(arg, rate->to, rate->packets_per_s);
}

void ctl_put_overview(const struct ctl_look *l, const struct problem_list *problems,
		      struct ctl_out *o)
{
	size_t most = l->v.view->node_count + gossip_core_region_count(l->cfg->core);
	struct regions all = {.region = calloc(most + 1, sizeof(*all.region))};
	struct overview_paths paths;

	if (overview_paths_init(&paths, l, problems) || !all.region) {
		o->is_full = true;
		goto out;
	}
	add_names(&all, l);
	add_view(&all, l, paths.is_cut_off);
	add_summaries(&all, l);
	add_bgp(&all, l);
	agent_traffic_rates(l->cfg->agent, add_rate, &all);
	ctl_key_map(o, "overview");
	put_regions(&all, l, o);
	overview_put_paths(&paths, o);
	ctl_key_map(o, "services");
	agent_traffic_rates(l->cfg->agent, put_service, o);
	ctl_end(o);
	ctl_end(o);
out:
	overview_paths_done(&paths);
	free(all.region);
}
