/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Checks the two changes of `edgectl publish` together, before either is made. */
#include <errno.h>
#include <string.h>

#include "edge/agent/ops/ops.h"
#include "edge/model/share.h"

static int check_address(const struct route_view *v, const struct model_service *s, struct err *e)
{
	for (const struct ip_addr *vip = s->vip; vip < s->vip + s->vip_count; vip++)
		for (size_t i = 0; i < v->node_count; i++)
			if (!model_is_placeholder(vip) ||
			    model_share_addr(&v->node[i].node, s, vip))
				return 0;
	return err_set(e, -EADDRNOTAVAIL,
		       "no edge shares its address: choose a VIP with --vip, or set share in an "
		       "edge's edge.conf");
}

/* Backends outlive their service, so a new service of the same name would publish their targets. */
static int check_leftovers(const struct agent *a, const struct model_backend *b, struct err *e)
{
	const struct own_backend *o;

	TAILQ_FOREACH(o, &a->backends->own, link)
	{
		const struct model_backend *has = &o->model;
		bool is_replaced =
			b->proxy[0] && ip_equal(&has->addr, &b->addr) && has->port == b->port;

		if (has->proxy[0] && !is_replaced && !strcmp(has->service, b->service) &&
		    ip_is_v4(&has->addr) == ip_is_v4(&b->addr))
			return err_set(
				e, -EEXIST,
				"this node still relays a removed service to %.50s: first run "
				"'edgectl backend rm %s'",
				has->proxy, o->key);
	}
	return 0;
}

static const struct model_port *find_port(const struct model_port *list, size_t count,
					  const struct model_port *port)
{
	for (const struct model_port *p = list; p < list + count; p++)
		if (p->l4_proto == port->l4_proto && p->ports.lo == port->ports.lo)
			return p;
	return NULL;
}

/* A backend has one target for all ports and both protocols. The ports that the command does not name must keep theirs. */
static int check_targets(const struct agent_publication *p, struct agent_binding was,
			 struct agent_binding is, struct err *e)
{
	struct ip_addr old_addr = {0}, addr;
	struct model_ports before = {0}, after = model_proxy_ports(is.backend, is.service, &addr);
	char port[24], target[IP_TEXT_MAX];
	struct model_port_move m;

	if (was.backend && was.service)
		before = model_proxy_ports(was.backend, was.service, &old_addr);
	for (const struct model_port *x = after.port; x < after.port + after.count; x++) {
		const struct model_port *old = find_port(before.port, before.count, x);

		if (!find_port(p->service.port, p->service.port_count, x) &&
		    !(old && old->to == x->to && ip_equal(&old_addr, &addr)))
			return err_set(
				e, -EEXIST,
				"this would also relay the service's port %s to %s: name that "
				"port too, or choose another service name",
				model_port_text(x, port), ip_port_text(&addr, x->to, target));
	}
	m = model_ports_compare(&before, &after);
	if (!m.port || p->backend_edit.is_forced)
		return 0;
	return err_set(e, -EXDEV, "%s/%u goes to port %u instead of %u of the relay's target",
		       model_proto_text(m.l4_proto), m.port, m.after, m.before);
}

int agent_publication_check(struct agent *a, const struct agent_publication *p, struct err *e)
{
	struct model_declared service = {.kind = MODEL_KIND_SERVICE, .service = p->service};
	struct model_declared backend = {.kind = MODEL_KIND_BACKEND, .backend = p->backend};
	const struct plan_change both[] = {{.to = &service}, {.to = &backend}};
	const struct model_service *was, *s = &service.service;
	struct model_backend *b = &backend.backend;
	const struct own_backend *o;
	char key[MODEL_KEY_MAX];

	agent_host_ports_scan(a);
	agent_ops_refresh(a);
	was = agent_service_find(a, s->name);
	if (was ? agent_service_try_edit(a, &p->service_edit, &service, e) < 0
		: agent_service_check_new(a, s, e))
		return e->code;
	agent_backend_name(a, b, s);
	if (check_address(&a->world->view, s, e) || (!was && check_leftovers(a, b, e)))
		return e->code;
	o = model_backend_key(b, key) ? NULL : agent_own_find(a, key);
	if (o ? agent_backend_try_edit(o, &p->backend_edit, s, b, e)
	      : agent_backend_check_new(a, b, s, e))
		return e->code;
	if (o && agent_relay_port_check(a, (struct agent_binding){b, &p->service}, e))
		return e->code;
	if (check_targets(p, (struct agent_binding){o ? &o->model : NULL, was},
			  (struct agent_binding){b, s}, e))
		return e->code;
	return agent_room_check(a, &a->self, both, 2, e);
}
