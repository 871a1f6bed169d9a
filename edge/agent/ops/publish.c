/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Builds the change set of `edgectl publish`: a service, and this machine's backends. */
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
static int check_targets(const struct agent_publication *p, const struct agent_request *q,
			 struct agent_binding was, struct agent_binding is, struct err *e)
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
	if (!m.port || q->may_move_ports)
		return 0;
	return err_set(e, -EXDEV, "%s/%u goes to port %u instead of %u of the relay's target",
		       model_proto_text(m.l4_proto), m.port, m.after, m.before);
}

static void put_if_changed(struct agent_changes *c, const struct model_declared *is)
{
	char key[MODEL_KEY_MAX];
	struct model_declared was;

	if (!agent_object_find(c->agent, is->kind, model_object_key(is, key), &was) ||
	    !model_declared_same(&was, is))
		agent_change_put(c, is);
}

static int add_backend(struct agent_changes *c, const struct agent_publication *p, size_t i,
		       const struct model_service *s, struct err *e)
{
	struct model_declared d = {.kind = MODEL_KIND_BACKEND, .backend = p->backend[i]};
	const struct agent *a = c->agent;
	const struct model_service *was = agent_service_find(a, s->name);
	struct model_backend *b = &d.backend;
	const struct own_backend *o;
	char key[MODEL_KEY_MAX];

	agent_backend_complete(a, b, s);
	o = agent_own_find(a, model_object_key(&d, key));
	if (!was && check_leftovers(a, b, e))
		return e->code;
	if (o && (agent_backend_try_edit(o, &p->backend_edit[i], b, e) ||
		  agent_relay_port_check(a, (struct agent_binding){b, &p->service}, e)))
		return e->code;
	put_if_changed(c, &d);
	return check_targets(p, c->request, (struct agent_binding){o ? &o->model : NULL, was},
			     (struct agent_binding){b, s}, e);
}

static int build(struct agent_changes *c, const struct agent_publication *p, struct err *e)
{
	const struct model_service *was = agent_service_find(c->agent, p->service.name);
	struct model_declared d = {.kind = MODEL_KIND_SERVICE, .service = *(was ?: &p->service)};

	if (was && p->service_edit.edit_cb(p->service_edit.arg, &d.service, e))
		return e->code;
	put_if_changed(c, &d);
	for (size_t i = 0; i < p->backend_count; i++)
		if (add_backend(c, p, i, &d.service, e))
			return e->code;
	if (agent_command_check(c))
		return err_set(e, c->fault.code, "%s", c->fault.text);
	return check_address(&c->agent->world->view, &d.service, e);
}

void agent_publish(struct agent *a, const struct agent_publication *p,
		   const struct agent_request *q)
{
	struct agent_changes c = {.agent = a, .request = q};
	struct err e;

	agent_host_ports_scan(a);
	agent_ops_refresh(a);
	if (build(&c, p, &e))
		agent_ops_refuse(q, e.code, "%s", e.text);
	else if (p->is_dry_run)
		agent_ops_refuse(q, 0, "the service and the backend would be accepted");
	else
		(void)agent_changes_do(&c, NULL); /* it answers */
	agent_changes_free(&c);
}
