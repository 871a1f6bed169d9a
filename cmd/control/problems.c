/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The problems that status names, worst first. docs/reference/problems.md has a row for each sentence. */
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/control/internal.h"
#include "edge/route/admission.h"

#define PROBLEMS_MAX 100      /* shown; more are counted */
#define TOMBSTONES_SHOWN 1024 /* a quarter of what there is room for */

struct problems {
	struct ctl_out *o;
	struct ctl_block list;
	size_t left_out;
};

static void add(struct problems *p, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
static void add(struct problems *p, const char *fmt, ...)
{
	char text[384];
	va_list ap;

	if (p->list.count == PROBLEMS_MAX) {
		p->left_out++;
		return;
	}
	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	ctl_item(&p->list);
	ctl_text(p->o, text);
}

static const char *since(uint64_t now_ms, uint64_t then_ms, char buf[32])
{
	char span[24];

	if (!then_ms)
		buf[0] = 0;
	else
		snprintf(buf, 32, " for %s",
			 ctl_span_text(now_ms > then_ms ? now_ms - then_ms : 0, span));
	return buf;
}

/* What nobody can reach any more comes first. */
static void add_services(const struct ctl_look *l, struct problems *p)
{
	const struct route_plan *r = l->v.routes;

	for (size_t i = 0; r && i < r->entry_count; i++) {
		const struct route_entry *en = &r->entry[i];
		const char *name = l->v.view->service[en->service_idx].name;

		if (!ctl_is_unserved(l, i))
			continue;
		if (en->choice_count)
			add(p, "service %s (IPv%u) has no usable backend: %zu known", name,
			    en->family, en->choice_count);
		else
			add(p, "service %s (IPv%u) has no backend", name, en->family);
	}
}

static bool is_announcing(const struct route_node *n)
{
	return !n->is_drained && n->state != GOSSIP_DEAD && n->state != GOSSIP_LEFT;
}

/* Edges that announce come first; equal lists stand together. */
static int cmp_edge(const void *x, const void *y)
{
	const struct route_node *a = *(const struct route_node *const *)x;
	const struct route_node *b = *(const struct route_node *const *)y;
	int c = (int)is_announcing(b) - (int)is_announcing(a);

	return c ? c : memcmp(&a->node.vips, &b->node.vips, sizeof(a->node.vips));
}

/* One edge of each kind, in cmp_edge()'s order: there are few kinds among many edges. */
static size_t list_edges(const struct route_view *v, const struct route_node **ret_edge)
{
	size_t count = 0, kept = 0;

	for (size_t i = 0; i < v->node_count; i++)
		if (v->node[i].node.is_edge)
			ret_edge[count++] = &v->node[i];
	qsort(ret_edge, count, sizeof(struct route_node *), cmp_edge);
	for (size_t i = 0; i < count; i++)
		if (!kept || cmp_edge(&ret_edge[kept - 1], &ret_edge[i]))
			ret_edge[kept++] = ret_edge[i];
	return kept;
}

/* An edge that doesn't tell its prefixes may have any. */
static const struct route_node *edge_of(const struct ip_addr *vip, const struct route_node **edge,
					size_t count)
{
	for (size_t i = 0; i < count; i++)
		if (!edge[i]->node.vips.is_told || model_prefixes_have(&edge[i]->node.vips, vip))
			return edge[i];
	return NULL;
}

static void add_vips(const struct ctl_look *l, struct problems *p)
{
	const struct route_view *v = l->v.view;
	const struct route_node **edge = calloc(v->node_count + 1, sizeof(struct route_node *));
	size_t count = edge ? list_edges(v, edge) : 0;
	char ip[IP_TEXT_MAX];

	for (size_t i = 0; edge && i < v->service_count; i++) {
		const struct model_service *s = &v->service[i];

		for (size_t k = 0; k < s->vip_count; k++) {
			const struct route_node *n = edge_of(&s->vip[k], edge, count);

			if (!n)
				add(p, "vip %s of service %s is in no edge's vip_prefix",
				    ip_text(&s->vip[k], ip), s->name);
			else if (!is_announcing(n))
				add(p,
				    "vip %s of service %s is announced by nobody: each edge with "
				    "it in its vip_prefix is drained, dead or has left",
				    ip_text(&s->vip[k], ip), s->name);
		}
	}
	free(edge);
}

static void add_admission(const struct ctl_look *l, const struct admission_lists *lists,
			  uint8_t family, struct problems *p)
{
	for (size_t i = 0; i < l->v.view->service_count; i++) {
		const struct model_service *s = &l->v.view->service[i];

		switch (model_service_has_family(s, family) ? admission_of(lists, s)
							    : ADMISSION_SOME) {
		case ADMISSION_SOME:
			break;
		case ADMISSION_NONE:
			add(p, "service %s denies everybody: %sfilters leave no IPv%u address",
			    s->name, s->policy.is_closed ? "it is closed, and " : "", family);
			break;
		case ADMISSION_COMMON:
			add(p, "every service denies everybody: filters leave no IPv%u address",
			    family);
			return;
		}
	}
}

/* A list that lets nobody in is a mistake more often than a wish. */
static void add_filters(const struct ctl_look *l, struct problems *p)
{
	const struct model_filter **filter;
	const void *cursor = NULL;
	size_t count = 0;

	while (agent_filter_next(l->cfg->agent, &cursor))
		count++;
	filter = calloc(count + 1, sizeof(struct model_filter *));
	cursor = NULL;
	for (size_t i = 0; filter && i < count; i++)
		filter[i] = agent_filter_next(l->cfg->agent, &cursor);
	for (uint8_t family = 4; filter && family <= 6; family += 2) {
		struct admission_lists *lists;

		if (admission_new(filter, count, family, &lists))
			break;
		add_admission(l, lists, family, p);
		admission_free(lists);
	}
	free(filter);
}

static void add_nodes(const struct ctl_look *l, enum gossip_state state, const char *meaning,
		      struct problems *p)
{
	size_t count = gossip_core_member_count(l->cfg->core);

	for (size_t i = 0; i < count; i++) {
		struct gossip_member m;
		char text[32];

		gossip_core_member_at(l->cfg->core, i, &m);
		if (m.state == state && !m.is_removed)
			add(p, "node %s (%s) is %s%s: %s", m.name, m.region, ctl_state_text(state),
			    since(l->now_ms, m.since_ms, text), meaning);
	}
}

/* What only the node itself can see. That of a silent one may be over. */
static void add_troubles(const struct ctl_look *l, struct problems *p)
{
	for (size_t i = 0; i < gossip_core_member_count(l->cfg->core); i++) {
		struct model_trouble t;
		struct gossip_member m;

		gossip_core_member_at(l->cfg->core, i, &m);
		if (m.is_self || m.state != GOSSIP_ALIVE ||
		    !agent_trouble_of(l->cfg->agent, &m, &t))
			continue;
		for (size_t k = 0; k < t.count; k++)
			add(p, "node %s (%s) says: %s", m.name, m.region, t.text[k]);
		if (t.left_out)
			add(p, "node %s (%s) says: %u more, which edgectl status has there", m.name,
			    m.region, t.left_out);
	}
}

static void add_backends(const struct ctl_look *l, struct problems *p)
{
	const struct route_view *v = l->v.view;

	for (size_t i = 0; i < v->backend_count; i++) {
		const struct route_backend *b = &v->backend[l->by_service[i]];
		char spec[CTL_SPEC_MAX], text[32];
		struct model_health h;

		if (!agent_health(l->cfg->agent, l->by_service[i], &h))
			h = (struct model_health){0};
		if (h.cause == MODEL_CAUSE_STALE && b->backend.check.kind != MODEL_CHECK_NONE)
			add(p,
			    "backend %s is checked by nobody: its node is headless, and no other "
			    "reaches it",
			    ctl_backend_spec(v, l->by_service[i], spec));
		if (h.cause == MODEL_CAUSE_SILENT && b->health != MODEL_HEALTH_FAILING)
			add(p, "backend %s is silent but stays in use: %s",
			    ctl_backend_spec(v, l->by_service[i], spec), h.why);
		if (b->health != MODEL_HEALTH_FAILING)
			continue;
		add(p, "backend %s is failing%s%s%s", ctl_backend_spec(v, l->by_service[i], spec),
		    since(l->unix_ms, h.changed_unix_ms, text), h.why[0] ? ": " : "", h.why);
	}
}

/* As the last comparison with it found. */
static const char *by_how_much(const struct gossip_member *m, char *buf, size_t cap)
{
	int n = 0;

	buf[0] = 0;
	if (m->lacks_records)
		n = snprintf(buf, cap, ": it lacks %zu of %zu nodes", m->lacks_records,
			     m->lacks_writers);
	if (m->lacks_shared)
		n += snprintf(buf + n, cap - (size_t)n, "%s %zu shared", n ? "," : ": it lacks",
			      m->lacks_shared);
	if (m->ahead_writers)
		snprintf(buf + n, cap - (size_t)n, "%s newer ones of %zu", n ? ", has" : ": it has",
			 m->ahead_writers);
	return buf;
}

static void add_behind(const struct ctl_look *l, struct problems *p)
{
	size_t count = gossip_core_member_count(l->cfg->core);

	for (size_t i = 0; i < count; i++) {
		struct gossip_member m;
		char text[32], much[160];

		gossip_core_member_at(l->cfg->core, i, &m);
		if (m.is_behind && m.state == GOSSIP_ALIVE)
			add(p, "node %s (%s) has other records than this one%s%s", m.name, m.region,
			    since(l->now_ms, m.behind_since_ms, text),
			    by_how_much(&m, much, sizeof(much)));
	}
}

/* Such nodes never have the same records, once somebody writes whom only one of them lets. */
static void add_writers(const struct ctl_look *l, struct problems *p)
{
	for (size_t i = 0; i < gossip_core_member_count(l->cfg->core); i++) {
		struct gossip_member m;

		gossip_core_member_at(l->cfg->core, i, &m);
		if (!m.is_self && m.state == GOSSIP_ALIVE && ctl_keys_writers_differ(l, &m.id))
			add(p, "node %s (%s) has another service_writers than this one", m.name,
			    m.region);
	}
}

/* Deletions that can't be forgotten, long before there is no room for more. */
static void add_tombstones(const struct ctl_look *l, struct problems *p)
{
	struct gossip_shared shared;
	struct gossip_member m;
	char text[32];

	gossip_core_shared(l->cfg->core, &shared);
	if (!shared.is_waiting || shared.tombstones < TOMBSTONES_SHOWN)
		return;
	if (shared.region[0])
		add(p,
		    "%zu deletions are remembered until every node of region %s has seen them; "
		    "start or upgrade its nodes, or remove those that are gone with edgectl node "
		    "rm",
		    shared.tombstones, shared.region);
	else if (gossip_core_member_get(l->cfg->core, &shared.whom, &m))
		add(p,
		    "%zu deletions are remembered until node %s (%s%s) has seen them; if it is "
		    "gone for "
		    "good: edgectl node rm %s",
		    shared.tombstones, m.name, ctl_state_text(m.state),
		    since(l->now_ms, m.since_ms, text), m.name);
	else
		add(p, "%zu deletions are remembered until a node that is not known has seen them",
		    shared.tombstones);
}

void ctl_put_problems(const struct ctl_look *l, struct ctl_out *o, struct ctl_block *m)
{
	struct problems p = {.o = o};

	ctl_key(o, m, "problems");
	ctl_array(o, &p.list);
	add_services(l, &p);
	add_vips(l, &p);
	add_filters(l, &p);
	for (size_t i = 0; i < l->v.problem_count; i++)
		add(&p, "%s", l->v.problem[i]);
	add_nodes(l, GOSSIP_HEADLESS, "edged is silent there, its forwarder goes on", &p);
	add_nodes(l, GOSSIP_DEAD, "packets go elsewhere", &p);
	add_nodes(l, GOSSIP_SUSPECT, "silent, packets go elsewhere", &p);
	add_troubles(l, &p);
	add_backends(l, &p);
	add_behind(l, &p);
	add_writers(l, &p);
	add_tombstones(l, &p);
	if (p.left_out) {
		char text[48];

		snprintf(text, sizeof(text), "and %zu more", p.left_out);
		ctl_item(&p.list);
		ctl_text(o, text);
	}
	ctl_end(o, &p.list);
}
