/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The rules of the services in a change set. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/ops/ops.h"
#include "edge/base/array.h"
#include "edge/model/dial.h"
#include "edge/model/share.h"

struct vip_uses { /* of all services after the change, ordered by VIP */
	struct vip_use {
		struct ip_addr vip; /* first, for route_vip_cmp() */
		const struct model_service *service;
	} * use;
	size_t count, room;
};

static bool ports_overlap(const struct model_port *a, const struct model_port *b)
{
	return a->l4_proto == b->l4_proto && a->ports.lo <= b->ports.hi &&
	       b->ports.lo <= a->ports.hi;
}

static bool have_common_edge(const struct model_service *a, const struct model_service *b)
{
	for (size_t i = 0; i < a->edge_count; i++)
		if (model_service_uses_edge(b, a->edge[i]))
			return true;
	return !a->edge_count;
}

static int check_pair(const struct model_service *s, const struct model_service *other,
		      struct err *e)
{
	char ip[IP_TEXT_MAX], port[32];

	for (size_t v = 0; v < s->vip_count; v++) {
		if (!ip_is_among(&s->vip[v], other->vip, other->vip_count) ||
		    (model_is_placeholder(&s->vip[v]) && !have_common_edge(s, other)))
			continue;
		for (size_t i = 0; i < s->port_count; i++)
			for (size_t k = 0; k < other->port_count; k++)
				if (ports_overlap(&s->port[i], &other->port[k]))
					return err_set(e, -EEXIST,
						       "vip %s %s belongs to service %s",
						       model_vip_text(&s->vip[v], ip),
						       model_port_text(&other->port[k], port),
						       other->name);
	}
	return 0;
}

static int check_vips(const struct model_service *s, struct err *e)
{
	char ip[IP_TEXT_MAX];

	if (s->vip_count == 0 || s->vip_count > MODEL_VIPS_MAX)
		return err_set(e, -EINVAL, "service %s: got %zu VIPs, want 1 to %d", s->name,
			       s->vip_count, MODEL_VIPS_MAX);
	for (size_t i = 0; i < s->vip_count; i++) {
		model_vip_text(&s->vip[i], ip);
		if (!ip_is_unicast(&s->vip[i]))
			return err_set(e, -EINVAL,
				       "vip %s: expected a unicast address other than loopback",
				       ip);
		if (ip_is_among(&s->vip[i], s->vip, i))
			return err_set(e, -EINVAL, "vip %s is given twice", ip);
	}
	return 0;
}

static int check_ports(const struct model_service *s, struct err *e)
{
	char one[32], two[32];

	if (s->port_count == 0 || s->port_count > MODEL_PORTS_MAX)
		return err_set(e, -EINVAL, "service %s: got %zu ports, want 1 to %d", s->name,
			       s->port_count, MODEL_PORTS_MAX);
	for (size_t i = 0; i < s->port_count; i++) {
		const struct model_port *p = &s->port[i];

		if (!p->ports.lo || p->ports.lo > p->ports.hi ||
		    p->ports.hi - p->ports.lo >= MODEL_RANGE_MAX)
			return err_set(
				e, -EINVAL,
				"port %s: expected 1 to 65535, and at most %d ports in a range",
				model_port_text(p, one), MODEL_RANGE_MAX);
		for (size_t k = 0; k < i; k++)
			if (ports_overlap(p, &s->port[k]))
				return err_set(e, -EINVAL, "ports %s and %s overlap",
					       model_port_text(p, one),
					       model_port_text(&s->port[k], two));
	}
	return 0;
}

static int check_form(const struct model_service *s, struct err *e)
{
	if (model_name_check(s->name))
		return err_set(e, -EINVAL,
			       "service name: got '%s', want lower case letters, digits and '-'",
			       s->name);
	return check_vips(s, e) ?: check_ports(s, e);
}

/* ---- beside other services and hosts */

static bool add_uses(struct vip_uses *u, const struct model_service *s)
{
	for (size_t i = 0; i < s->vip_count && i < MODEL_VIPS_MAX; i++) {
		if (!ARRAY_GROW(&u->use, u->count, &u->room))
			return false;
		u->use[u->count++] = (struct vip_use){s->vip[i], s};
	}
	return true;
}

static bool list_uses(const struct agent_changes *c, struct vip_uses *u)
{
	const struct route_view *v = &c->agent->world->view;

	for (size_t i = 0; i < v->service_count; i++)
		if (!agent_change_find(c, MODEL_KIND_SERVICE, v->service[i].name) &&
		    !add_uses(u, &v->service[i]))
			return false;
	for (const struct agent_change_one *one = c->one; one < c->one + c->count; one++)
		if (one->kind == MODEL_KIND_SERVICE && one->is && !add_uses(u, &one->is->service))
			return false;
	if (u->use)
		qsort(u->use, u->count, sizeof(*u->use), route_vip_cmp);
	return u->use;
}

static int check_clashes(const struct agent_changes *c, struct vip_uses *u,
			 const struct model_service *s, struct err *e)
{
	size_t at;

	for (size_t i = 0; s->port_count && i < s->vip_count; i++) {
		if (!u->use && !list_uses(c, u))
			return err_set(e, -ENOMEM, "out of memory");
		ARRAY_LOWER_BOUND(at, u->count, route_vip_cmp(&u->use[at], &s->vip[i]) < 0);
		for (; at < u->count && ip_equal(&u->use[at].vip, &s->vip[i]); at++)
			if (strcmp(u->use[at].service->name, s->name) != 0 &&
			    check_pair(s, u->use[at].service, e))
				return e->code;
	}
	return 0;
}

static bool has_new_edge(const struct model_service *s, const struct model_service *was)
{
	for (size_t i = 0; i < s->edge_count; i++)
		if (!model_service_uses_edge(was, s->edge[i]))
			return true;
	return was->edge_count && !s->edge_count;
}

static struct model_service with_new_vips(const struct model_service *s,
					  const struct model_service *was)
{
	struct model_service part = *s;

	part.vip_count = 0;
	for (const struct ip_addr *vip = s->vip; vip < s->vip + s->vip_count; vip++)
		if (!was || !ip_is_among(vip, was->vip, was->vip_count) ||
		    (model_is_placeholder(vip) && has_new_edge(s, was)))
			part.vip[part.vip_count++] = *vip;
	return part;
}

static struct model_service with_new_ports(const struct model_service *s,
					   const struct model_service *was)
{
	struct model_service part = *s;

	part.port_count = 0;
	for (const struct model_port *p = s->port; was && p < s->port + s->port_count; p++) {
		bool is_new = true;

		for (const struct model_port *had = was->port; had < was->port + was->port_count;
		     had++)
			is_new &= had->l4_proto != p->l4_proto || had->ports.lo > p->ports.lo ||
				  had->ports.hi < p->ports.hi;
		if (is_new)
			part.port[part.port_count++] = *p;
	}
	return part;
}

/* Giving a port back to the host with host_ports=keep is no fault, so both sides are judged by the new policy. */
static int check_hosts(const struct agent *a, const struct model_service *s,
		       const struct model_service *was, struct err *e)
{
	struct model_service before = *(was ?: s);
	struct err old = {0};

	if (!agent_shared_ports_check(a, s, e))
		return 0;
	before.policy = s->policy;
	if (was && agent_shared_ports_check(a, &before, &old) && !strcmp(old.text, e->text))
		return 0;
	return e->code;
}

static int check_service(const struct agent_changes *c, struct vip_uses *uses,
			 const struct agent_change_one *one, struct err *e)
{
	const struct model_service *s = &one->is->service,
				   *was = one->was ? &one->was->service : NULL;
	struct model_service vips, ports;
	struct err old = {0};

	if (check_form(s, e))
		return e->code;
	vips = with_new_vips(s, was);
	ports = with_new_ports(s, was);
	for (size_t i = 0; i < vips.vip_count; i++)
		if (agent_vip_check(c->agent, &vips.vip[i], e))
			return e->code;
	/* A rule reports only its first fault, so an old one could hide that of a new port. */
	if (check_hosts(c->agent, s, was, e) || (was && check_hosts(c->agent, &ports, was, e)))
		return e->code;
	if (model_policy_check(s, e) &&
	    !(was && model_policy_check(was, &old) && !strcmp(old.text, e->text)))
		return e->code;
	return check_clashes(c, uses, &vips, e) ?: check_clashes(c, uses, &ports, e);
}

/* ---- warnings */

/* A dial with a mistyped region would drain nothing. */
static int check_dials(const struct agent *a, const struct model_service *s, struct err *e)
{
	const struct model_service *was = agent_service_find(a, s->name);
	const struct route_view *v = &a->world->view;
	struct model_dial d;

	for (const char *at = s->dials; model_dial_next(&at, &d);) {
		bool is_known = was && d.pct == model_dial_pct(was, d.region);

		for (size_t i = 0; i < v->node_count; i++)
			is_known |= !strcmp(v->node[i].node.region, d.region);
		if (!is_known)
			return err_set(
				e, -ENOENT,
				"policy dial: no node is in region %s; see edgectl node list",
				d.region);
	}
	return 0;
}

/* Finds the first backend whose ports move, or else one of another node that no longer fits.
 * A backend that changes too has its own warning. */
static void find_move(const struct agent_changes *c, struct agent_change_one *one)
{
	const struct world *w = c->agent->world;
	const struct route_backend *b;
	char key[MODEL_KEY_MAX];
	struct err unfit = {0}, e;
	struct route_walk walk;

	route_walk_begin(&walk, w->routes, &w->view, one->key);
	while (!one->warning.code && (b = route_walk_next(&walk))) {
		const struct model_backend model = agent_regions_backend(c->agent, b);
		const struct route_node *n = &w->node[b->node_idx];

		if (agent_change_find_backend(c, n, route_backend_key(b, key)))
			continue;
		(void)agent_move_check(c, n, (struct agent_binding){&model, &one->was->service},
				       (struct agent_binding){&model, &one->is->service},
				       &one->warning);
		if (!n->is_summary && node_id_cmp(&n->id, &c->agent->self) &&
		    !model.container.engine && model_backend_fits(&model, &one->is->service, &e) &&
		    !model_backend_fits(&model, &one->was->service, NULL))
			err_set(&unfit, -EEXIST, "on node %s: %s", n->node.name, e.text);
	}
	if (!one->warning.code)
		one->warning = unfit;
}

static bool is_rebound(const struct agent_change_one *one)
{
	struct model_diff d;

	if (!one->was)
		return false;
	model_diff_begin(&d, one->was, one->is);
	return model_diff_has(&d, "vip") || model_diff_has(&d, "port");
}

void agent_check_services(struct agent_changes *c)
{
	struct vip_uses uses = {0};

	for (struct agent_change_one *one = c->one; one < c->one + c->count; one++) {
		struct err e;

		if (one->kind != MODEL_KIND_SERVICE || !one->is)
			continue;
		one->is->service.revision = 0; /* the commit adds it if the record has room */
		if (check_service(c, &uses, one, &e)) {
			agent_changes_fault(c, one->want, e.code, "%s", e.text);
			continue;
		}
		one->is_rebound = is_rebound(one);
		if (one->is_rebound)
			find_move(c, one);
		else if (!one->was)
			(void)agent_old_relays_check(c->agent, &one->is->service, &one->warning);
		if (one->warning.code != -EXDEV || c->request->may_move_ports)
			(void)check_dials(c->agent, &one->is->service, &one->warning);
	}
	free(uses.use);
}
