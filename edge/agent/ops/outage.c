/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Finds the services that a change set takes off the air. A service is on the air in an address family if an edge offers its VIPs, its
 * filters admit a client, and a usable backend serves its ports. The same code measures the states before and after the change. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/ops/ops.h"
#include "edge/model/share.h"
#include "edge/route/panic.h"
#include "edge/route/sources.h"

#define NARROW_BITS 20 /* no list has room for all prefixes of this length */
#define PART_BITS 8

struct tally {
	size_t good, bad;
};

struct air { /* of one service in one family */
	struct tally vips, ports;
	struct ip_addr bad_vip;
	bool has_clients;
};

struct subject {
	bool is_affected;
	size_t backend_count;
	struct air air[2][2]; /* by is_after, and by IPv4 and IPv6 */
};

struct state {				 /* has only the affected services and their backends */
	const struct agent_changes *set; /* empty for the state before the change */
	struct route_view view;
	struct route_node *node;
	struct model_service *service;
	struct route_backend *backend;
	struct route_sources sources;
	struct route_announcers bgp;
	/* A merge may run before the other side's nodes and backends are heard of, so it assumes that they work. */
	bool is_merge;
	bool has_bans; /* sorting them is slow, so they are left out unless a filter changes */
};

/* ---- the changes that need a closer look */

static bool is_filter(const struct model_declared *d, uint8_t verb)
{
	return d && (d->kind == MODEL_KIND_FILTER || d->kind == MODEL_KIND_LEASE) &&
	       d->filter.verb == verb;
}

static int length_of(const struct ip_prefix *p)
{
	return p->bits - (ip_is_v4(&p->addr) ? 96 : 0);
}

static bool is_ban(const struct model_filter *f)
{
	return f->verb == DP_FILTER_DENY && length_of(&f->prefix) >= NARROW_BITS;
}

/* Bans are frequent, so a single one counts only if it covers at least 2^-PART_BITS of an allow filter. */
static bool cuts_allowed(const struct agent *a, const struct ip_prefix *p)
{
	for (const struct fact *f = a->view->facts; f; f = f->hh.next)
		if (agent_fact_is_filter(f) && f->u->filter.verb == DP_FILTER_ALLOW &&
		    p->bits <= f->u->filter.prefix.bits + PART_BITS &&
		    (ip_in_prefix(&p->addr, &f->u->filter.prefix) ||
		     ip_in_prefix(&f->u->filter.prefix.addr, p)))
			return true;
	return false;
}

/* Only these fields of an existing service or backend take part in the measurement. */
static bool is_tuning(const struct agent_change_one *one)
{
	struct model_diff d;

	if (one->was->kind == MODEL_KIND_BACKEND) {
		const struct model_backend *was = &one->was->backend, *is = &one->is->backend;

		return was->is_draining >= is->is_draining && was->ports.lo == is->ports.lo &&
		       was->ports.hi == is->ports.hi &&
		       was->intake.is_standby == is->intake.is_standby;
	}
	model_diff_begin(&d, one->was, one->is);
	return !one->is_rebound && !model_diff_has(&d, "edge") && !model_diff_has(&d, "closed") &&
	       !model_diff_has(&d, "panic") && !model_diff_has(&d, "host_ports");
}

/* Could the change harm a service? If it can harm only one, `name` is set to that service. */
static bool may_harm(const struct agent_changes *c, const struct agent_change_one *one,
		     char name[MODEL_NAME_MAX])
{
	const struct model_declared *was = one->was, *is = one->is;

	if (one->kind == MODEL_KIND_OVERRIDE) {
		(void)sscanf(one->key, AGENT_ORDER_PREFIX "%*[^/]/%31[^/]",
			     name); /* or a node's or region's */
		return is;
	}
	if (one->kind == MODEL_KIND_SERVICE || one->kind == MODEL_KIND_BACKEND ||
	    one->kind == AGENT_KIND_REMOTE_BACKEND)
		return was && !(is && is_tuning(one)) && sscanf(one->key, "%31[^/]", name) == 1;
	if (!is_filter(was, DP_FILTER_ALLOW) && !is_filter(is, DP_FILTER_DENY))
		return false;
	memcpy(name, (is ?: was)->filter.service, MODEL_NAME_MAX);
	return !is || c->count > 1 || !is_ban(&is->filter) ||
	       cuts_allowed(c->agent, &is->filter.prefix);
}

/* ---- the state that a set leads to */

static struct model_override drain_of(const struct state *x, const char *key)
{
	const struct agent_change_one *one = agent_change_find(x->set, MODEL_KIND_OVERRIDE, key);
	const struct fact *f = agent_fact_get(x->set->agent, NULL, MODEL_KIND_OVERRIDE, key);

	if (one && one->is)
		return one->is->override;
	return !one && f && !f->is_expired ? f->u->override : (struct model_override){0};
}

static void add_nodes(struct state *x)
{
	char key[MODEL_KEY_MAX];

	memcpy(x->node, x->view.node, x->view.node_count * sizeof(*x->node));
	for (struct route_node *n = x->node; n < x->node + x->view.node_count; n++) {
		struct model_override own, region;

		own = drain_of(x, agent_drain_key(AGENT_DRAIN_NODE, n->node.name, key));
		region = drain_of(x, agent_drain_key(AGENT_DRAIN_REGION, n->node.region, key));
		n->is_drained = own.is_drained || region.is_drained;
		n->is_edge_drained =
			model_override_drains_edge(&own) || model_override_drains_edge(&region);
	}
}

static void add_backend(struct state *x, struct route_backend b)
{
	const struct route_node *n = &x->node[b.node_idx];
	char key[MODEL_KEY_MAX], order[AGENT_ORDER_KEY_MAX];
	const struct agent_change_one *one =
		agent_change_find_backend(x->set, n, route_backend_key(&b, key));

	if (one) {
		if (!one->is)
			return;
		b.backend = model_brief_of(&one->is->backend);
		b.value = NULL;
		if (b.health == MODEL_HEALTH_UNKNOWN)
			b.health = MODEL_HEALTH_PASSING; /* its first check cannot be predicted */
	}
	agent_order_key(n->node.name, key, order);
	b.is_overridden = n->is_drained || drain_of(x, order).is_drained;
	x->backend[x->view.backend_count++] = b;
}

static void add_objects(struct state *x, struct subject *subject)
{
	const struct agent_changes *c = x->set;
	const struct world *w = c->agent->world;
	size_t owner =
		(size_t)((agent_changes_remote(c) ?: agent_world_node(w, &w->view.self)) - w->node);
	const struct route_backend *b;
	struct route_walk walk;

	for (size_t i = 0; i < w->view.service_count; i++) {
		const struct model_service *s =
			subject[i].is_affected ? agent_service_after(c, w->service[i].name) : NULL;

		if (!s)
			continue;
		x->service[x->view.service_count++] = *s;
		route_walk_begin(&walk, w->routes, &w->view, s->name);
		for (subject[i].backend_count = 0; (b = route_walk_next(&walk));
		     subject[i].backend_count++)
			add_backend(x, *b);
	}
	for (const struct fact *f = c->agent->view->facts; f; f = f->hh.next)
		if (agent_fact_is_filter(f) && (x->has_bans || !is_ban(&f->u->filter)) &&
		    !agent_change_find(c, f->blob->id.kind, f->blob->id.key))
			x->sources.source[x->sources.count++].filter = &f->u->filter;
	for (const struct agent_change_one *one = c->one; one < c->one + c->count; one++) {
		if (is_filter(one->is, DP_FILTER_ALLOW) || is_filter(one->is, DP_FILTER_DENY))
			x->sources.source[x->sources.count++].filter = &one->is->filter;
		if (one->is && one->is->kind == MODEL_KIND_BACKEND && !one->was)
			add_backend(x, (struct route_backend){owner, .backend = model_brief_of(
									     &one->is->backend)});
	}
	route_sources_index(&x->sources);
}

/* ---- measuring a state */

static bool offers(const struct state *x, const struct route_node *n, const struct model_service *s,
		   const struct ip_addr *vip)
{
	if (!n->node.is_edge ||
	    !(x->is_merge ? route_node_counts(n) : n->node.has_forwarder && route_node_is_up(n)))
		return false;
	if (model_is_placeholder(vip)) { /* no drain withdraws a shared address */
		for (const struct model_port *p = s->port; p < s->port + s->port_count; p++)
			if (model_share_first_kept(&n->node.share, s, p) != p->ports.lo ||
			    p->ports.lo < p->ports.hi)
				return model_share_addr(&n->node, s, vip);
		return false;
	}
	if (n->is_edge_drained ||
	    (n->node.vips.is_told && !model_prefixes_have(&n->node.vips, vip)))
		return false;
	for (size_t i = 0; i < x->bgp.count; i++)
		if (!node_id_cmp(&x->bgp.edge[i].node->id, &n->id))
			return model_bgp_result(&x->bgp.edge[i].bgp, &(struct model_bgp_run){0},
						vip) != EXPORT_MISSING;
	return true;
}

static void count_vips(const struct state *x, const struct model_service *s, uint8_t family,
		       struct air *air)
{
	for (const struct ip_addr *vip = s->vip; vip < s->vip + s->vip_count; vip++) {
		bool is_offered = false;

		if (ip_is_v4(vip) != (family == 4))
			continue;
		for (size_t i = 0; i < x->view.node_count && !is_offered; i++)
			is_offered = offers(x, &x->node[i], s, vip);
		if (is_offered)
			air->vips.good++;
		else if (!air->vips.bad++)
			air->bad_vip = *vip;
	}
}

static size_t *counter_of(const struct state *x, struct route_entry *e, struct tally *ports)
{
	(void)route_panic(&x->view, e); /* it marks the choices */
	for (size_t i = 0; i < e->choice_count; i++)
		if (route_why_is_usable(e->choice[i].why))
			return &ports->good;
	return &ports->bad;
}

/* The entry of a whole service precedes those of its parts, and has the ports that they leave. */
static void measure_plan(const struct state *x, struct route_plan *p, struct subject *subject)
{
	for (struct route_entry *e = p->entry, *end = e + p->entry_count; e < end;) {
		const struct model_service *s = &x->service[e->service_idx];
		size_t at = agent_service_at(x->set->agent->world, s->name);
		struct air *air = &subject[at].air[x->set->count > 0][e->family == 6];
		size_t *rest = counter_of(x, e, &air->ports);

		count_vips(x, s, e->family, air);
		air->has_clients = route_sources_admit_any(&x->sources, s, e->family);
		*rest = model_service_count_ports(s, 0, (struct ip_port_range){1, UINT16_MAX});
		for (e++; e < end && e->part.lo; e++) {
			*rest -= model_service_count_ports(s, 0, e->served);
			*counter_of(x, e, &air->ports) +=
				model_service_count_ports(s, 0, e->served);
		}
		air->ports.good += x->is_merge;
	}
}

static int measure(const struct agent_changes *c, bool is_after, struct subject *subject)
{
	const struct agent *a = c->agent;
	const struct agent_changes none = {c->agent, .one = c->one};
	struct state x = {is_after ? c : &none, a->world->view, .bgp = agent_announcers(a),
			  .is_merge = c->type == HISTORY_MERGE};
	struct route_plan *plan = NULL;
	int err = -ENOMEM;

	for (size_t i = 0; i < c->count; i++)
		x.has_bans |=
			c->one[i].kind == MODEL_KIND_FILTER || c->one[i].kind == MODEL_KIND_LEASE;
	x.node = calloc(x.view.node_count, sizeof(*x.node));
	x.view.service = x.service = calloc(x.view.service_count + 1, sizeof(*x.service));
	x.view.backend = x.backend =
		calloc(x.view.backend_count + c->count + 1, sizeof(*x.backend));
	x.sources.source =
		calloc(HASH_COUNT(a->view->facts) + c->count + 1, sizeof(struct route_source));
	x.view.service_count = x.view.backend_count = 0;
	x.view.is_sizing = true;
	if (x.node && x.service && x.backend && x.sources.source) {
		add_nodes(&x);
		add_objects(&x, subject);
		err = route_compute(&x.view, &plan);
	}
	if (!err)
		measure_plan(&x, plan, subject);
	route_free(plan);
	free(x.sources.source);
	free(x.backend);
	free(x.service);
	free(x.node);
	free(x.bgp.edge);
	return err;
}

/* ---- the verdict */

/* Removing one of several VIPs or ports is no loss, and neither is adding one that does not work yet. */
static bool is_lost(struct tally was, struct tally is)
{
	return is.good < was.good && (!is.good || is.bad > was.bad);
}

static bool keeps_a_port(const struct model_service *s, const struct model_service *after)
{
	for (const struct model_port *p = s->port; p < s->port + s->port_count; p++)
		if (model_service_count_ports(after, p->l4_proto, p->ports))
			return true;
	return false;
}

static int find_loss(const struct model_service *s, const struct model_service *after,
		     const struct subject *x, bool is_v6, struct err *e)
{
	const struct air *was = &x->air[0][is_v6], *is = &x->air[1][is_v6];
	char ip[IP_TEXT_MAX], name[MODEL_NAME_MAX + 8];

	if (!was->ports.good)
		return 0;
	if (!keeps_a_port(s, after))
		return err_set(e, -ENETDOWN, "none of the ports of %s will be left", s->name);
	snprintf(name, sizeof(name), "%s (IPv%d)", s->name, is_v6 ? 6 : 4);
	if (!is->vips.good && !is->vips.bad)
		return err_set(e, -ENETDOWN, "no VIP will be left for %s", name);
	if (is_lost(was->vips, is->vips))
		return err_set(e, -ENETDOWN, "no %s vip %s, so clients may lose %s",
			       ip_is_among(&is->bad_vip, s->vip, s->vip_count)
				       ? "other edge announces"
				       : "edge can announce",
			       model_vip_text(&is->bad_vip, ip), name);
	if (is_lost(was->ports, is->ports))
		return err_set(e, -ENETDOWN,
			       "no usable backend will be left for %s, so %s will be dropped", name,
			       is->ports.good ? "new flows to some ports" : "all new flows");
	if (was->has_clients && !is->has_clients)
		return err_set(e, -ENETDOWN, "the filters will admit no client to %s", name);
	return 0;
}

/* Sets e to the loss, if there is one. A service that was already off the air is protected only from its removal. */
static void judge(struct agent_changes *c, const struct model_service *s, const struct subject *x,
		  struct err *e)
{
	const struct model_service *after = agent_service_after(c, s->name);
	bool is_protected = s->policy.is_protected || (after && after->policy.is_protected);
	bool is_outage = !after;

	if (!after && (x->backend_count || is_protected))
		err_set(e, -ENETDOWN,
			"service %s has %zu backend%s; removing it stops its traffic on all nodes",
			s->name, x->backend_count, x->backend_count == 1 ? "" : "s");
	for (int v6 = 0; v6 < 2 && !is_outage; v6++)
		is_outage = find_loss(s, after, x, v6, e) && x->air[0][v6].vips.good &&
			    x->air[0][v6].has_clients;
	if (is_outage && is_protected)
		agent_changes_fault(c, SIZE_MAX, -EPERM,
				    "protect=on refuses this change without --force: %s", e->text);
}

static void judge_all(struct agent_changes *c, const struct subject *subject)
{
	const struct route_view *v = &c->agent->world->view;
	const struct model_declared *only = c->count == 1 ? c->one->is : NULL;
	struct err first = {0};
	char ip[IP_TEXT_MAX];
	size_t count = 0;

	for (size_t i = 0; i < v->service_count; i++) {
		struct err e = {0};

		if (subject[i].is_affected)
			judge(c, &v->service[i], &subject[i], &e);
		if (e.code && !count++)
			first = e;
	}
	if (c->fault_count || c->request->on_outage == AGENT_OUTAGE_ACCEPT)
		return;
	c->outage = first;
	if (count > 1)
		err_set(&c->outage, -ENETDOWN, "%s; %zu services are affected", first.text, count);
	if (is_filter(only, DP_FILTER_DENY) && !length_of(&only->filter.prefix))
		err_set(&c->outage, -ENETDOWN,
			"%s matches every address, so only clients that an allow filter admits "
			"will get through",
			ip_prefix_text(&only->filter.prefix, ip));
}

void agent_check_outages(struct agent_changes *c)
{
	const struct agent_change_one *one = c->one, *end = one + c->count;
	struct agent *a = c->agent;
	char name[MODEL_NAME_MAX];
	struct subject *subject;

	if (c->request->is_forced || c->type == HISTORY_REVERT)
		return;
	while (one < end && !may_harm(c, one, name))
		one++;
	if (one == end)
		return;
	if (agent_is_invalid(a, AGENT_ROUTES)) /* the filter commands do not refresh the world */
		agent_compute(a);
	subject = calloc(a->world->view.service_count + 1, sizeof(*subject));
	for (; subject && one < end; one++) {
		name[0] = 0;
		if (!may_harm(c, one, name))
			continue;
		if (!name[0])
			break;
		if (agent_service_at(a->world, name) != SIZE_MAX)
			subject[agent_service_at(a->world, name)].is_affected = true;
	}
	for (size_t i = 0; subject && one < end && i < a->world->view.service_count; i++)
		subject[i].is_affected = true;
	if (!subject || measure(c, false, subject) || measure(c, true, subject))
		agent_changes_fault(c, SIZE_MAX, -ENOMEM, "out of memory");
	else
		judge_all(c, subject);
	free(subject);
}

void agent_protect_note(const struct agent_changes *c, char text[AGENT_ANSWER_MAX])
{
	const struct world *w = c->agent->world;
	bool is_set = false;

	for (const struct agent_change_one *one = c->one; one < c->one + c->count; one++)
		is_set |= one->kind == MODEL_KIND_SERVICE && one->is &&
			  one->is->service.policy.is_protected &&
			  !(one->was && one->was->service.policy.is_protected);
	for (size_t i = 0; is_set && i < w->view.node_count; i++) {
		const struct route_node *n = &w->node[i];

		if (n->is_summary || !route_node_counts(n) || !n->node.version[0] ||
		    (n->node.capabilities & MODEL_KNOWS_HISTORY))
			continue;
		agent_answer_add(
			text, "; a node of an older release, such as %s, does not obey protect=on",
			n->node.name);
		return;
	}
}
