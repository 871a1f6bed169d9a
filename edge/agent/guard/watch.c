/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/agent/guard/watch.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "edge/agent/flows/internal.h"
#include "edge/model/share.h"

/* Other detectors find these harms, which the counts may miss. */
static const enum problem harmful[] = {
	PROBLEM_CLIENTS_UNSERVED, PROBLEM_ALL_CLIENTS_DENIED,  PROBLEM_SERVICE_FULL,
	PROBLEM_REPLIES_LOST,	  PROBLEM_DIRECT_REPLIES_LOST,
};

static const struct {
	const char *what, *unit;
} wording[GUARD_HARMS] = {
	[GUARD_HARM_REMOVED] = {"flows on the removed addresses or ports fell", ""},
	[GUARD_HARM_OFF_AIR] = {"VIPs with an announcing edge and a usable backend fell", ""},
	[GUARD_HARM_BACKENDS] = {"failing backends rose", ""},
	[GUARD_HARM_DROPPED] = {"packets dropped by limits and filters rose", " %"},
	[GUARD_HARM_REFUSED] = {"refused flows rose", " %"},
	[GUARD_HARM_UNSERVED] = {"unanswered flows rose", " %"},
	[GUARD_HARM_SLOW] = {"slow replies rose", " %"},
	[GUARD_HARM_VANISHED] = {"traffic fell", "/s"},
};

bool watch_is_old(const struct route_node *n)
{
	return route_node_is_up(n) && !n->is_summary &&
	       !(n->node.capabilities & MODEL_KNOWS_HISTORY);
}

bool watch_has_old_node(const struct agent *a)
{
	for (size_t i = 0; i < a->world->view.node_count; i++)
		if (watch_is_old(&a->world->node[i]))
			return true;
	return false;
}

struct watch_context watch_context(const struct agent *a, const struct problem_list *problems)
{
	struct watch_context c = {a, problems, .edges = agent_announcers(a)};
	const struct route_view *v = &a->world->view;

	for (const struct route_node *n = v->node; n < v->node + v->node_count; n++)
		c.has_old_edge |= watch_is_old(n) && n->node.is_edge;
	return c;
}

static bool has_edge(struct watch_context *c, const struct model_service *s,
		     const struct ip_addr *addr)
{
	const struct route_view *v = &c->agent->world->view;
	struct route_vip vip = route_vip_of(v, addr);
	bool is_shared = model_is_placeholder(addr);

	for (size_t i = 0; i < c->edges.count; i++)
		c->edges.edge[i].at = (struct model_bgp_run){0}; /* these VIPs do not ascend */
	if (!is_shared && route_announcers_seek(&c->edges, &vip) &&
	    !c->edges.tally[EXPORT_ANNOUNCED] && !c->edges.tally[EXPORT_UNKNOWN])
		return false;
	for (const struct route_node *n = v->node; n < v->node + v->node_count; n++) {
		if (!n->node.is_edge || !route_node_is_up(n))
			continue;
		if (is_shared ? model_share_addr(&n->node, s, addr) != NULL
			      : !n->is_edge_drained && (!n->node.vips.is_told ||
							model_prefixes_have(&n->node.vips, addr)))
			return true;
	}
	return false;
}

static struct guard_state state_of(struct watch_context *c, const struct model_service *s)
{
	const struct world *world = c->agent->world;
	const struct route_entry *e, *end = world->routes->entry + world->routes->entry_count;
	struct guard_state state = {.vips = (unsigned int)s->vip_count};
	bool has_backend[2] = {0}; /* by ip_is_v4() */
	const struct route_backend *b;
	struct route_walk walk;

	route_walk_begin(&walk, world->routes, &world->view, s->name);
	for (e = walk.entry; e < end && !strcmp(world->service[e->service_idx].name, s->name); e++)
		has_backend[e->family == 4] |= route_usable_rows(e) > 0;
	while ((b = route_walk_next(&walk)))
		state.failing += b->health == MODEL_HEALTH_FAILING && !b->is_overridden &&
				 !b->backend.is_draining;
	for (size_t i = 0; i < s->vip_count; i++)
		state.announced += has_backend[ip_is_v4(&s->vip[i])] && has_edge(c, s, &s->vip[i]);
	return state;
}

static unsigned int problem_bit(const struct watch *w, const struct problem_entry *p)
{
	bool is_concerned = p->service[0] || !p->family
				    ? !strcmp(p->service, w->was.name)
				    : model_service_has_family(&w->was, p->family);

	for (size_t i = 0; i < sizeof(harmful) / sizeof(*harmful); i++)
		if (p->id == harmful[i] && is_concerned)
			return 1u << i;
	return 0;
}

/* Without memory, the watch misses the new regions. */
static void follow_regions(struct watch *w, const struct trend *t)
{
	struct watch_region *r;

	if (!t || t->region_count <= w->region_count ||
	    !(r = reallocarray(w->region, t->region_count, sizeof(*r))))
		return;
	w->region = r;
	while (w->region_count < t->region_count)
		r[w->region_count++] = (struct watch_region){.record.is_region = true};
}

struct watch *watch_new(struct watch_context *c, const struct model_service *s)
{
	const struct trend *t = agent_trend(c->agent, s->name);
	struct watch *w = calloc(1, sizeof(*w));
	struct guard_counts *whole;
	double seconds = 0;

	if (!w)
		return NULL;
	w->was = *s;
	whole = &w->facts.whole;
	follow_regions(w, t);
	for (size_t i = 0; t && i < w->region_count; i++) {
		struct watch_region *r = &w->region[i];

		r->total = t->region[i].total;
		r->record.before = agent_trend_baseline(c->agent, &t->region[i]);
		verdict_guard_add(whole, &r->record.before, 1);
		seconds = MAX(seconds, r->record.before.n[GUARD_SECONDS]);
	}
	whole->n[GUARD_SECONDS] = seconds;
	w->whole.before = *whole;
	/* A summary does not tell an edge's release, but each flow has at least one packet. */
	w->facts.has_blind_edge =
		c->has_old_edge || 2 * whole->n[GUARD_PASSED] < whole->n[GUARD_FLOWS];
	w->facts.before = state_of(c, s);
	for (size_t i = 0; i < c->problems->count; i++)
		w->old_problems |= problem_bit(w, &c->problems->entry[i]);
	return w;
}

void watch_free(struct watch *list)
{
	for (struct watch *next; list; list = next) {
		next = list->next;
		free(list->region);
		free(list);
	}
}

static void note_limit(struct guard_facts *f, bool is_new, uint32_t pps)
{
	if (is_new && (!f->has_new_limits || pps < f->limit_pps))
		f->limit_pps = pps;
	f->has_new_limits |= is_new;
}

static void note_policy(struct guard_facts *f, const struct model_policy *was,
			const struct model_policy *is)
{
	bool has_new_sources = is->prefix4 != was->prefix4 || is->prefix6 != was->prefix6;

	note_limit(f, is->pps && is->pps != was->pps, is->pps);
	note_limit(f, is->source_pps && (is->source_pps != was->source_pps || has_new_sources),
		   is->source_pps);
	note_limit(f, is->syn_pps && is->syn_pps != was->syn_pps, is->syn_pps);
	note_limit(f, is->is_closed && !was->is_closed, 0);
}

void watch_item(struct watch *w, const struct history_item *item)
{
	struct guard_facts *f = &w->facts;
	struct model_service s;

	if (item->kind == MODEL_KIND_FILTER || item->kind == MODEL_KIND_LEASE) {
		f->has_new_bans |= history_is_ban(item->is);
		note_limit(f, !history_is_ban(item->is), 0);
	} else if (item->kind == MODEL_KIND_BACKEND) {
		f->has_new_backends |= item->is.len > 0;
	} else if (item->kind == MODEL_KIND_SERVICE &&
		   !model_service_decode(item->is.data, item->is.len, &s)) {
		f->has_new_backends |=
			history_item_sets(item, "port") || history_item_sets(item, "check");
		note_policy(f, &w->was.policy, &s.policy);
		w->has_shrunk |= agent_service_shrinks(&w->was, &s);
	} else if (item->kind == MODEL_KIND_SERVICE) {
		w->has_shrunk = true;
	}
}

static struct guard_counts total_of(const struct trend *t)
{
	struct guard_counts sum = {0};

	for (size_t i = 0; t && i < t->region_count; i++)
		verdict_guard_add(&sum, &t->region[i].total, 1);
	return sum;
}

void watch_heir(struct watch *w, const struct agent *a, const struct model_service *added)
{
	memcpy(w->heir, agent_service_heir(added, &w->was)->name, sizeof(w->heir));
	w->heir_total = total_of(agent_trend(a, w->heir));
	note_limit(&w->facts, w->heir[0], 0); /* all its limits and filters are new */
}

/* The heir has no past of its own, so its traffic counts as that of the watched service. */
static void step_heir(struct watch *w, struct watch_context *c, struct guard_counts *step)
{
	const struct model_service *heir = agent_service_find(c->agent, w->heir);

	if (!heir)
		return;
	const struct guard_state state = state_of(c, heir);

	if (state.announced < MIN(state.vips, w->facts.before.announced))
		w->facts.now = state;
	verdict_guard_add(step, &w->heir_total, -1);
	w->heir_total = total_of(agent_trend(c->agent, w->heir));
	verdict_guard_add(step, &w->heir_total, 1);
}

void watch_restore_baseline(const struct watch *w, struct agent *a)
{
	struct trend *t = agent_trend(a, w->was.name);

	for (size_t i = 0; t && i < MIN(w->region_count, t->region_count); i++) {
		t->region[i].fading = w->region[i].record.before;
		t->region[i].reported_ms = agent_now_ms(a);
	}
}

static void describe(const struct watch *w, const char *region, struct guard_verdict v,
		     char why[HISTORY_MESSAGE_MAX])
{
	if (v.harm)
		snprintf(why, HISTORY_MESSAGE_MAX, "service %s%s%s: %s from %.0f%s to %.0f%s",
			 w->was.name, *region ? " in region " : "", region, wording[v.harm].what,
			 v.before, wording[v.harm].unit, v.after, wording[v.harm].unit);
}

bool watch_step(struct watch *w, struct watch_context *c, double seconds,
		char why[HISTORY_MESSAGE_MAX])
{
	static const struct model_service removed;
	const struct model_service *s = agent_service_find(c->agent, w->was.name) ?: &removed;
	const struct trend *t = agent_trend(c->agent, w->was.name);
	struct guard_counts whole = {.n[GUARD_SECONDS] = seconds};
	const char *problem = NULL;

	why[0] = 0;
	for (size_t i = 0; i < c->problems->count; i++)
		if (w->facts.before.announced &&
		    problem_bit(w, &c->problems->entry[i]) & ~w->old_problems)
			problem = c->problems->entry[i].text;
	w->facts.now = state_of(c, s);
	if (w->heir[0])
		step_heir(w, c, &whole);
	follow_regions(w, t);
	for (size_t i = 0; t && i < w->region_count; i++) {
		struct guard_counts step = t->region[i].total;
		struct watch_region *r = &w->region[i];

		verdict_guard_add(&step, &r->total, -1);
		verdict_guard_add(&whole, &step, 1);
		r->total = t->region[i].total;
		step.n[GUARD_SECONDS] = seconds;
		describe(w, t->region[i].name, verdict_guard(&r->record, &w->facts, &step), why);
	}
	describe(w, "", verdict_guard(&w->whole, &w->facts, &whole), why);
	if (problem && !why[0])
		snprintf(why, HISTORY_MESSAGE_MAX,
			 "service %s (%.0f packets passed, %.0f dropped) has a new problem: %.110s",
			 w->was.name, whole.n[GUARD_PASSED], whole.n[GUARD_LIMITED], problem);
	return why[0];
}
