/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Compares a backend with its siblings: the other backends of its service, family and part of the ports, on any node.
 *
 * A backend whose requests go unanswered says so in its health record. For that time only, its siblings publish what share of each port's flows they serve,
 * and one of their clients. A backend with a fault does that unasked, for the siblings that take over.
 *
 * A backend that is removed, or whose node dies, cannot tell its heir anything. The heir may have no candidate to compare with either,
 * or its clients may be pinned. Backends therefore always publish which of their ports reply, and the others remember it.
 */
#include <sodium.h>
#include <string.h>

#include "edge/agent/backends/ports.h"
#include "edge/route/yield.h"

#define DOUBTS_MAX 256	     /* doubted backends of the mesh that get an answer */
#define COMPARED_MS 3000u    /* the answer outlasts the doubt, which is looked for once a second */
#define DEPARTED_SHARE 0.75f /* stands for the share of a sibling that has not published one */
#define WATCHED_MAX 64u /* backends of a service without pinned clients; each idle one walks them */
#define EXAMS_MAX 16u	/* on this node; further ones would make each examination longer */

static bool is_sibling(const struct own_backend *o, const struct route_backend *b)
{
	const struct route_node *n = &o->agent->world->view.node[b->node_idx];
	const struct model_brief *x = &b->backend;
	const struct model_backend *y = &o->model;

	if (strcmp(x->service, y->service) != 0 || ip_is_v4(&x->addr) != ip_is_v4(&y->addr) ||
	    x->ports.lo != y->ports.lo || x->ports.hi != y->ports.hi)
		return false;
	return node_id_cmp(&n->id, &o->agent->self) != 0 || x->port != y->port ||
	       !ip_equal(&x->addr, &y->addr);
}

/* The view may be some milliseconds old, which matters when several backends of this node fail together. */
static struct agent_health_brief health_of(const struct agent *a, const struct route_backend *b)
{
	const struct world *w = a->world;
	const struct own_backend *own = NULL;

	if (!node_id_cmp(&w->view.node[b->node_idx].id, &a->self))
		own = agent_own_at(a, DP_TOKEN_SLOT(b->backend.token));
	return own ? agent_health_brief_of(&own->health) : w->health[b - w->view.backend];
}

/* Pinned clients stay with a drained backend, so its share says nothing about the flows of its siblings. */
static void hear_drained(struct own_backend *o, uint64_t shares)
{
	const struct model_comparison c = {.shares = shares};

	for (size_t i = 0; i < o->port_count && !o->port[i].record.is_pinned; i++)
		verdict_hear_sibling(&o->port[i].record, i, &c,
				     (struct verdict_relation){.is_unused = true});
}

void agent_siblings_watch_departures(struct own_backend *o)
{
	const struct world *w = o->agent->world;
	struct own_repliers *r = &o->repliers;
	const struct route_backend *b;
	struct route_walk walk;
	uint32_t count = 0, sibling_count = 0, left = 0;

	for (size_t i = 0; i < o->port_count; i++)
		if (!o->port[i].record.past.replied_ms)
			left = o->port[i].record.is_pinned ? UINT32_MAX : WATCHED_MAX;
	if (!left || !w || !w->routes)
		return;
	route_walk_begin(&walk, w->routes, &w->view, o->model.service);
	for (; left && (b = route_walk_next(&walk)); left--) {
		uint16_t ports = w->health[b - w->view.backend].comparison.prompt_ports;

		if (is_sibling(o, b) && route_node_is_up(&w->view.node[b->node_idx])) {
			r->ports |= ports;
			count += ports != 0;
			sibling_count++;
		}
	}
	/* A sibling also loses its ports when its edged restarts, or when an older node writes its region's summary. */
	if (count < r->count && sibling_count < r->sibling_count)
		r->departed_ms = agent_now_ms(o->agent);
	r->count = count;
	r->sibling_count = sibling_count;
}

static void hear_departed(struct own_backend *o)
{
	const struct own_repliers *r = &o->repliers;

	if (!r->departed_ms || agent_now_ms(o->agent) >= r->departed_ms + VERDICT_HEIR_MS)
		return;
	for (size_t i = 0; i < o->port_count; i++) {
		struct verdict_port *p = &o->port[i].record;
		bool can_compare = r->count && !p->is_pinned;

		if (!p->past.replied_ms && !can_compare && (r->ports >> i & 1) &&
		    !p->sibling.legacy)
			p->sibling.legacy = DEPARTED_SHARE;
	}
}

struct verdict_siblings agent_siblings_compare(struct own_backend *o)
{
	struct verdict_siblings s = {.are_unheard = !agent_is_synced(o->agent)};
	const struct world *w = o->agent->world;
	const struct route_backend *b;
	struct ip_addr client = {0};
	uint32_t client_count = 0;
	bool has_replied = false;
	struct route_walk walk;

	if (!w || !w->routes)
		return s;
	for (size_t i = 0; i < o->port_count; i++)
		has_replied |= o->port[i].record.past.replied_ms != 0;
	route_walk_begin(&walk, w->routes, &w->view, o->model.service);
	while ((b = route_walk_next(&walk))) {
		const struct route_node *n = &w->view.node[b->node_idx];
		struct agent_health_brief h = health_of(o->agent, b);
		bool is_good = model_health_is_good(b->backend.is_checked, h.state);
		struct model_comparison *c = &h.comparison;
		struct verdict_relation relation = {
			.is_near = !strcmp(n->node.region, w->view.region),
			.is_standby = b->backend.intake.is_standby,
			.is_light = route_needs_yield(o->model.weight, b->backend.weight,
						      VERDICT_YIELD_MAX_PCT),
			.has_limit = b->backend.intake.max_conns != 0,
			.is_unheard = n->state == GOSSIP_HEADLESS,
			.is_current = n->node.capabilities != 0,
			.is_unused = !is_good};

		if (!is_sibling(o, b) || !n->node.has_forwarder || !route_node_is_up(n))
			continue;
		if (b->backend.is_draining || b->is_overridden || n->is_drained) {
			s.has_drained = true;
			hear_drained(o, c->shares);
			continue;
		}
		/* Older releases publish only the cause. */
		c->is_faulty |= h.cause == MODEL_CAUSE_SIGNAL || h.cause == MODEL_CAUSE_SILENT;
		s.count++;
		s.ejected += !is_good && c->is_faulty;
		s.usable += is_good && !c->is_faulty;
		/* A sibling that has served no flow may know only the senders of junk. */
		if (!ip_is_zero(&c->client) && (c->prompt_ports || !has_replied) &&
		    !randombytes_uniform(++client_count))
			client = c->client;
		for (size_t i = 0; i < o->port_count; i++)
			verdict_hear_sibling(&o->port[i].record, i, c, relation);
	}
	for (size_t i = 0; i < o->port_count; i++)
		o->port[i].record.sibling.client = client;
	hear_departed(o);
	return s;
}

/* A backend of this region must admit the client that such a sibling names. */
static bool offers_client(const struct world *w, const struct route_backend *b)
{
	const struct model_comparison *c = &w->health[b - w->view.backend].comparison;

	return c->is_faulty && !ip_is_zero(&c->client) &&
	       !strcmp(w->view.node[b->node_idx].node.region, w->view.region);
}

/* Backends often fail together. Without this, the clients of a failed one would have to try the idle ones in turn. */
static void examine_idle_ports(struct own_backend *o, uint32_t *exam_count)
{
	if (!o->is_counting || !o->is_live || o->past.now != MODEL_WAS_USED)
		return;
	for (size_t i = 0; i < o->port_count && *exam_count < EXAMS_MAX; i++) {
		if (!verdict_port_was_idle(&o->port[i].record, agent_now_ms(o->agent)))
			continue;
		verdict_port_suspect(&o->port[i].record);
		(*exam_count)++;
	}
}

void agent_siblings_find_doubts(struct agent *a)
{
	struct world *w = a->world;
	const struct route_backend *doubted[DOUBTS_MAX];
	uint32_t exam_count = a->backends->exam_count;
	struct own_backend *o;
	size_t count = 0;

	if (!w || !w->may_have_doubts)
		return;
	for (size_t i = 0; i < w->view.backend_count && count < DOUBTS_MAX; i++)
		if (w->health[i].comparison.is_doubted || w->health[i].cause == MODEL_CAUSE_SILENT)
			doubted[count++] = &w->view.backend[i];
	w->may_have_doubts = count != 0;
	TAILQ_FOREACH(o, &a->backends->own, link)
	{
		uint32_t faulty_count = 0;

		for (size_t i = 0; i < count; i++) {
			if (!is_sibling(o, doubted[i]))
				continue;
			o->compared_ms = agent_now_ms(a);
			faulty_count += offers_client(w, doubted[i]);
		}
		if (faulty_count > o->faulty_count)
			examine_idle_ports(o, &exam_count);
		o->faulty_count = faulty_count;
		if (o->compared_ms)
			agent_own_wake(o);
	}
}

bool agent_siblings_have_asked(const struct own_backend *o)
{
	return o->compared_ms && agent_now_ms(o->agent) - o->compared_ms <= COMPARED_MS;
}

uint16_t agent_siblings_lasting_ports(const struct own_backend *o)
{
	uint16_t ports = 0;

	for (size_t i = 0; i < o->port_count; i++)
		ports |= (uint16_t)(o->port[i].record.past.has_served_promptly << i);
	return ports;
}

void agent_siblings_inform(const struct own_backend *o, struct model_comparison *c)
{
	const struct world *w = o->agent->world;
	uint64_t now_ms = agent_now_ms(o->agent);

	c->is_exporting =
		w && w->routes && route_is_exporting(w->routes, &w->view, o->model.service);
	c->serving_ports = c->prompt_ports = 0;
	c->is_selecting = false;
	for (size_t i = 0; i < o->port_count; i++) {
		const struct verdict_port *r = &o->port[i].record;
		const struct ip_addr *client = &r->past.known[0];

		/* A one-way service without a firewall knows no other client. */
		if (ip_is_zero(client) && r->fault && r->past.has_received)
			client = &r->past.earliest;
		verdict_port_describe(r, i, now_ms, c);
		if (ip_is_zero(&c->client) && !ip_is_zero(client)) {
			c->client = *client;
			c->port_offset = (uint16_t)(r->port - o->model.port);
		}
	}
}
