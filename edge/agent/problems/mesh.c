/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Finds the problems of backends and members, and joins all problems in one list. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "edge/agent/problems/problems.h"
#include "edge/base/duration.h"
#include "edge/model/fault.h"
#include "edge/model/ports.h"
#include "edge/route/problems.h"
#include "gossip/crypto/keyring.h"

#define TOMBSTONES_SHOWN 1024 /* a quarter of what there is room for */
#define REPAIR_MS 3000u	      /* gossip begins to repair a difference when it is a second old */

static const char *plural(size_t count)
{
	return count == 1 ? "" : "s";
}

static const char *since(uint64_t now_ms, uint64_t then_ms, char buf[32])
{
	char span[24];

	if (!then_ms)
		buf[0] = 0;
	else
		snprintf(buf, 32, " for %s",
			 duration_rounded_text(now_ms > then_ms ? now_ms - then_ms : 0, span));
	return buf;
}

/* ---- backends */

/* A service's last backends stay in use even if they fail their clients. */
static void add_failing_clients(const struct mesh_facts *f, const struct route_entry *en,
				struct problem_list *p)
{
	const struct route_backend *b = NULL;
	struct model_health h = {0};
	char spec[ROUTE_SPEC_MAX];

	for (const struct route_choice *c = en->choice; c < en->choice + en->choice_count; c++) {
		if (c->why != ROUTE_USED)
			continue;
		if (f->health[c->backend_idx].cause != MODEL_CAUSE_SILENT ||
		    !f->health_cb(f->agent, c->backend_idx, &h))
			return;
		b = &f->view->backend[c->backend_idx];
		route_backend_spec(f->view, c->backend_idx, spec);
	}
	if (b)
		problem_add(p, PROBLEM_CLIENTS_UNSERVED,
			    PROBLEM_OF(.service = b->backend.service, .item = spec,
				       .family = en->family, .hop = fault_info(h.fault)->hop),
			    "service %s (IPv%u) fails its clients: %s", b->backend.service,
			    en->family, h.why);
}

static void add_backend(const struct mesh_facts *f, size_t idx, enum problem id,
			struct problem_list *p)
{
	const struct route_backend *b = &f->view->backend[idx];
	struct model_container container = route_backend_model(b).container;
	const char *of_container = !container.name[0]		 ? ""
				   : strchr(container.name, '/') ? " of Kubernetes Service "
								 : " of container ";
	char spec[ROUTE_SPEC_MAX], text[32];
	struct problem_subject of = {.service = b->backend.service,
				     .node = f->view->node[b->node_idx].node.name,
				     .item = route_backend_spec(f->view, idx, spec)};
	struct model_health h;

	if (id == PROBLEM_BACKEND_UNCHECKED) {
		problem_add(p, id, &of,
			    "backend %s is not being checked: edged on its node does not respond, "
			    "and no other node can reach the backend",
			    spec);
		return;
	}
	(void)f->health_cb(f->agent, idx, &h); /* the index is valid */
	of.hop = fault_info(h.fault)->hop;
	of.has_no_hop = !of.hop;
	if (h.cause != MODEL_CAUSE_CHECK || of.hop != PROBLEM_HOP_APPLICATION)
		of.fix = fault_info(h.fault)->fix;
	if (id == PROBLEM_BACKEND_SILENT)
		problem_add(p, id, &of, "backend %s%s%s is %s but stays in use%s: %s", spec,
			    of_container, container.name,
			    fault_is_refusal(h.fault) ? "closed" : "silent",
			    h.share_pct ? " for a trial" : "", h.why);
	else
		problem_add(p, id, &of, "backend %s%s%s is failing%s%s%s", spec, of_container,
			    container.name, since(f->unix_ms, h.changed_unix_ms, text),
			    h.why[0] ? ": " : "", h.why);
}

/* The first backends with one problem, in the order of route_backend_cmp(). The others are only counted, because a text costs microseconds. */
struct shortlist {
	size_t idx[PROBLEMS_MAX + 1], count;
};

static void shortlist_insert(struct shortlist *s, const struct route_view *v, size_t idx)
{
	size_t at = MIN(s->count, PROBLEMS_MAX);

	for (; at && route_backend_cmp(&idx, &s->idx[at - 1], (void *)v) < 0; at--)
		s->idx[at] = s->idx[at - 1];
	s->idx[at] = idx;
	s->count++;
}

static void add_shortlist(const struct mesh_facts *f, const struct shortlist *s, enum problem id,
			  struct problem_list *p)
{
	size_t listed = MIN(s->count, PROBLEMS_MAX);

	for (size_t i = 0; i < listed; i++)
		add_backend(f, s->idx[i], id, p);
	p->left_out += s->count - listed;
}

/* Every rolling update leaves some nodes without a ready pod. */
static bool has_no_ready_pod(const struct route_backend *b)
{
	struct model_backend model;

	if (!b->backend.is_draining || b->backend.intake.is_terminating)
		return false;
	model = route_backend_model(b);
	/* The view has no ports of a summarized backend. Its own region reports it if need be. */
	if (!b->value)
		return model.is_portless;
	return model_is_node_port(&model.port_map) && model.container.is_stopping;
}

static void add_backends(const struct mesh_facts *f, struct problem_list *p)
{
	struct shortlist failing = {0}, silent = {0}, unchecked = {0};
	const struct route_view *v = f->view;

	for (size_t i = 0; i < v->backend_count; i++) {
		const struct agent_health_brief *brief = &f->health[i];

		if (route_node_has_vanished(&v->node[v->backend[i].node_idx]) ||
		    has_no_ready_pod(&v->backend[i]))
			continue;
		if (brief->cause == MODEL_CAUSE_STALE && v->backend[i].backend.is_checked)
			shortlist_insert(&unchecked, v, i);
		if (v->backend[i].health == MODEL_HEALTH_FAILING)
			shortlist_insert(&failing, v, i);
		else if (brief->fault || brief->cause == MODEL_CAUSE_SILENT)
			shortlist_insert(&silent, v, i);
	}
	add_shortlist(f, &failing, PROBLEM_BACKEND_FAILING, p);
	add_shortlist(f, &silent, PROBLEM_BACKEND_SILENT, p);
	add_shortlist(f, &unchecked, PROBLEM_BACKEND_UNCHECKED, p);
}

/* ---- members */

static void add_nodes(const struct mesh_facts *f, enum gossip_state state, enum problem problem,
		      const char *meaning, struct problem_list *p)
{
	size_t count = gossip_core_member_count(f->core);

	for (size_t i = 0; i < count; i++) {
		struct gossip_member m;
		char text[32];

		gossip_core_member_at(f->core, i, &m);
		if (m.state != state || m.is_removed || (m.tenure && state != GOSSIP_HEADLESS))
			continue;
		if (state == GOSSIP_HEADLESS && agent_is_site_only(f->agent, m.addr.ip))
			problem_add(p, PROBLEM_LINK_SILENT, PROBLEM_OF(.node = m.name),
				    "the tunnel to node %s is silent: traffic takes the site "
				    "interface, but gossip cannot",
				    m.name);
		else
			problem_add(p, problem, PROBLEM_OF(.node = m.name),
				    "node %s (%s) is %s%s: %s", m.name, m.region,
				    route_state_text(state), since(f->now_ms, m.since_ms, text),
				    meaning);
	}
}

/* The reports of a silent node may be outdated. */
static void add_troubles(const struct mesh_facts *f, struct problem_list *p)
{
	for (size_t i = 0; i < gossip_core_member_count(f->core); i++) {
		struct problem_list told;
		struct gossip_member m;

		gossip_core_member_at(f->core, i, &m);
		if (m.is_self || m.state != GOSSIP_ALIVE)
			continue;
		f->trouble_cb(f->agent, &m, &told);
		if (told.left_out && told.count < PROBLEMS_MAX) {
			problem_add(&told, PROBLEM_OTHER, NULL, "%zu more problem%s", told.left_out,
				    plural(told.left_out));
			told.left_out = 0;
		}
		for (size_t k = 0; k < told.count; k++) {
			struct problem_entry *e = &told.entry[k];

			snprintf(e->reporter, sizeof(e->reporter), "%s (%s)", m.name, m.region);
			if (!e->node[0])
				snprintf(e->node, sizeof(e->node), "%s", m.name);
		}
		problem_list_merge(p, &told);
		problem_list_clear(&told);
	}
}

/* As the last comparison with it found. */
static const char *by_how_much(const struct gossip_member *m, char *buf, size_t cap)
{
	size_t lacks = m->lacks_records + m->lacks_shared;
	int n = 0;

	buf[0] = 0;
	if (lacks)
		n = snprintf(buf, cap, ": it is missing %zu update%s", lacks, plural(lacks));
	if (m->ahead_writers)
		snprintf(buf + n, cap - (size_t)n, "%s has newer records from %zu node%s",
			 n ? " and" : ": it", m->ahead_writers, plural(m->ahead_writers));
	return buf;
}

static void add_behind(const struct mesh_facts *f, struct problem_list *p)
{
	size_t count = gossip_core_member_count(f->core);

	for (size_t i = 0; i < count; i++) {
		struct gossip_member m;
		char text[32], much[160];

		gossip_core_member_at(f->core, i, &m);
		if (m.is_behind && m.state == GOSSIP_ALIVE &&
		    f->now_ms >= m.behind_since_ms + REPAIR_MS)
			problem_add(p, PROBLEM_RECORDS_DIFFER, PROBLEM_OF(.node = m.name),
				    "node %s (%s) is out of sync with this node%s%s", m.name,
				    m.region, since(f->now_ms, m.behind_since_ms, text),
				    by_how_much(&m, much, sizeof(much)));
	}
}

static bool has_other_writers(const struct mesh_facts *f, const struct node_id *id)
{
	struct keyring_told t;

	return f->writers_sum && keyring_told_of(f->core, id, &t) &&
	       memcmp(t.writers_sum, f->writers_sum, sizeof(t.writers_sum)) != 0;
}

/* Such nodes never have the same records, once somebody writes whom only one of them lets. */
static void add_writers(const struct mesh_facts *f, struct problem_list *p)
{
	for (size_t i = 0; i < gossip_core_member_count(f->core); i++) {
		struct gossip_member m;

		gossip_core_member_at(f->core, i, &m);
		if (!m.is_self && m.state == GOSSIP_ALIVE && has_other_writers(f, &m.id))
			problem_add(p, PROBLEM_WRITERS_DIFFER, PROBLEM_OF(.node = m.name),
				    "node %s (%s) has a different service_writers setting than "
				    "this node",
				    m.name, m.region);
	}
}

/* Deletions that can't be forgotten, long before there is no room for more. */
static void add_tombstones(const struct mesh_facts *f, struct problem_list *p)
{
	struct gossip_shared shared;
	struct gossip_member m;
	char text[32];

	gossip_core_shared(f->core, &shared);
	if (!shared.is_waiting || shared.tombstones < TOMBSTONES_SHOWN)
		return;
	if (shared.region[0])
		problem_add(
			p, PROBLEM_DELETIONS_PENDING, NULL,
			"%zu deletions are remembered until every node of region %s has seen them",
			shared.tombstones, shared.region);
	else if (gossip_core_member_get(f->core, &shared.whom, &m))
		problem_add(p, PROBLEM_DELETIONS_PENDING, PROBLEM_OF(.peer = m.name),
			    "%zu deletions are remembered until node %s (%s%s) has seen them",
			    shared.tombstones, m.name, route_state_text(m.state),
			    since(f->now_ms, m.since_ms, text));
	else
		problem_add(p, PROBLEM_DELETIONS_PENDING, NULL,
			    "%zu deletions are remembered until an unknown node has seen them",
			    shared.tombstones);
}

/* ---- the list */

/* The packets of a service without a usable backend stop where those of its backends stop. */
static void inherit_hops(struct problem_list *p)
{
	for (size_t i = 0; i < p->count; i++) {
		struct problem_entry *e = &p->entry[i];

		for (size_t k = 0; e->id == PROBLEM_NO_USABLE_BACKEND && !e->hop && k < p->count;
		     k++)
			if (p->entry[k].id == PROBLEM_BACKEND_FAILING &&
			    !strcmp(p->entry[k].service, e->service))
				e->hop = p->entry[k].hop;
	}
}

void problems_of_routes(const struct mesh_facts *f, struct view_problems *found)
{
	problem_list_clear(&found->services);
	problem_list_clear(&found->backends);
	for (size_t i = 0; i < f->routes->entry_count; i++)
		add_failing_clients(f, &f->routes->entry[i], &found->services);
	route_problems(f->view, f->routes, &found->services);
	add_backends(f, &found->backends);
}

void problems_of_filters(const struct mesh_facts *f, struct view_problems *found)
{
	size_t count;
	const struct model_filter **filter = agent_filters(f->agent, &count);

	if (!filter)
		return;
	problem_list_clear(&found->filters);
	route_filter_problems(f->view, filter, count, &found->filters);
	free(filter);
}

void problems_of_view_clear(struct view_problems *found)
{
	problem_list_clear(&found->services);
	problem_list_clear(&found->backends);
	problem_list_clear(&found->filters);
}

void problems_of_mesh(const struct mesh_facts *f, const struct view_problems *found,
		      const struct problem_list *local, struct problem_list *all)
{
	problem_list_clear(all);
	problem_list_merge(all, &found->services);
	problem_list_merge(all, &found->filters);
	problem_list_merge(all, local);
	add_nodes(f, GOSSIP_HEADLESS, PROBLEM_NODE_HEADLESS,
		  "its edged does not respond, but it still forwards packets", all);
	add_nodes(f, GOSSIP_DEAD, PROBLEM_NODE_DEAD, "new flows avoid it where they can", all);
	add_nodes(f, GOSSIP_SUSPECT, PROBLEM_NODE_SUSPECT,
		  "it does not respond, so new flows avoid it where they can", all);
	add_troubles(f, all);
	problem_list_merge(all, &found->backends);
	add_behind(f, all);
	add_writers(f, all);
	add_tombstones(f, all);
	inherit_hops(all);
}
