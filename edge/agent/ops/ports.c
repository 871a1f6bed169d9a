/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Names portless backends, and tells operators about ports that do not go where they may expect. */
#include <errno.h>
#include <string.h>

#include "edge/agent/ops/ops.h"
#include "edge/model/share.h"

void agent_backend_name(const struct agent *a, struct model_backend *b,
			const struct model_service *s)
{
	const struct model_port *lowest = NULL;
	const struct own_backend *o, *taken = NULL;
	char key[MODEL_KEY_MAX];
	uint16_t named = b->port;
	struct model_ports l;

	if (!b->is_portless || !s)
		return;
	l = model_backend_ports(b, s);
	for (const struct model_port *p = l.port; p < l.port + l.count; p++) {
		b->port = p->to;
		o = model_backend_key(b, key) ? NULL : agent_own_find(a, key);
		if (o && o->model.is_portless)
			return;
		if (o)
			taken = o;
		if (!lowest || p->ports.lo < lowest->ports.lo)
			lowest = p;
	}
	/* The service may have lost the port of the name. */
	TAILQ_FOREACH(o, &a->backends->own, link)
	{
		if (o->model.is_portless && ip_equal(&o->model.addr, &b->addr) &&
		    !strcmp(o->model.service, b->service) && o->model.ports.lo == b->ports.lo)
			taken = o;
	}
	/* A backend that moves to another address keeps its port, which its health check uses. */
	if (taken)
		b->port = taken->model.port;
	else if (lowest)
		b->port = named ? named : lowest->to;
}

/* The first port that would go elsewhere if the backend obeyed the service's mapping. */
static struct model_port_move ignored_mapping(struct agent_binding is)
{
	struct model_ports has = model_backend_ports(is.backend, is.service), mapped = {0};

	for (size_t i = 0;
	     !is.backend->is_portless && !is.backend->proxy[0] && i < is.service->port_count; i++)
		if (is.service->port[i].to)
			mapped.port[mapped.count++] = is.service->port[i];
	return model_ports_compare(&mapped, &has);
}

static const char *remedy(const struct model_backend *b)
{
	if (b->is_portless)
		return "";
	if (b->container.engine)
		return "; map each port in its label edge.port";
	return b->is_from_file ? "; leave out the port in its file"
			       : "; see edgectl backend set --service-ports";
}

/* The first port that a change of the service moves within an unchanged list of a relay's target ports. */
static struct model_port_move moved_target(struct agent_binding was, struct agent_binding is)
{
	struct ip_addr addr;
	struct model_ports before = model_proxy_ports(was.backend, was.service, &addr);
	struct model_ports after = model_proxy_ports(is.backend, is.service, &addr);

	return model_ports_compare(&before, &after);
}

int agent_ports_check(const char *node, struct agent_binding was, struct agent_binding is,
		      struct err *e)
{
	struct model_ports before = model_backend_ports(was.backend, was.service);
	struct model_ports after = model_backend_ports(is.backend, is.service);
	struct model_port_move m = model_ports_compare(&before, &after);
	const char *name = is.backend->container.name; /* a region's summary lacks it */
	char key[MODEL_KEY_MAX];

	(void)model_backend_key(is.backend, key);
	if (after.lacking.l4_proto && !before.has_overflow)
		return err_set(
			e, -EXDEV,
			"backend %s/%s gets no traffic, because it lacks %s; first add the port "
			"to %s%s",
			node, key, model_port_text(&after.lacking, (char[24]){0}),
			name[0] ? "Kubernetes Service " : "its Kubernetes Service", name);
	if (after.has_overflow && !before.has_overflow)
		return err_set(
			e, -EXDEV,
			"backend %s/%s gets no traffic, because its ports move above 65535%s", node,
			key, remedy(is.backend));
	if (!m.port && is.backend->proxy[0] && !strcmp(was.backend->proxy, is.backend->proxy))
		m = moved_target(was, is);
	if (!m.port && !ignored_mapping(was).port)
		m = ignored_mapping(is);
	if (!m.port)
		return 0;
	return err_set(e, -EXDEV, "%s/%u goes to port %u instead of %u on backend %s/%s%s",
		       model_proto_text(m.l4_proto), m.port, m.after, m.before, node, key,
		       remedy(is.backend));
}

int agent_move_check(const struct agent_changes *c, const struct route_node *owner,
		     struct agent_binding was, struct agent_binding is, struct err *e)
{
	struct model_declared first;
	struct model_bytes value;
	char key[MODEL_KEY_MAX];
	struct err move;

	/* The history does not tell whether a container has started since the change. */
	if (!agent_ports_check(owner->node.name, was, is, &move) ||
	    (c->is_former_state && !is.backend->container.engine &&
	     !model_is_node_port(&is.backend->port_map)))
		return 0;
	if (c->type > HISTORY_FILES && !model_backend_key(is.backend, key) &&
	    history_backend_origin(&c->agent->ops->history, &owner->id, key, &value) &&
	    model_object_decode(MODEL_KIND_SERVICE, value, &first) &&
	    !agent_ports_check("", (struct agent_binding){is.backend, &first.service}, is, NULL))
		return 0;
	*e = move;
	return e->code;
}

/* services.d is always forced, because its backends must be removable. A file can also remove the backend and add it again. */
void agent_check_moves(struct agent_changes *c)
{
	char name[MODEL_NAME_MAX];

	if (c->type == HISTORY_REVERT || (c->request->is_forced && c->type != HISTORY_FILES))
		return;
	for (const struct agent_change_one *one = c->one; one < c->one + c->count; one++)
		if (one->warning.code == -EXDEV && sscanf(one->key, "%31[^/]", name) == 1 &&
		    (agent_service_find(c->agent, name)->policy.is_protected ||
		     agent_service_after(c, name)->policy.is_protected))
			agent_changes_fault(c, one->want, -EPERM,
					    "protect=on refuses this change%s: %s",
					    c->type == HISTORY_FILES ? "" : " without --force",
					    one->warning.text);
}

static bool receives_on(const struct model_ports *l, uint8_t l4_proto, uint16_t port)
{
	for (const struct model_port *p = l->port; p < l->port + l->count; p++)
		if (p->l4_proto == l4_proto && p->to <= port && port <= model_port_target(p).hi)
			return true;
	return false;
}

int agent_relay_port_check(const struct agent *a, struct agent_binding is, struct err *e)
{
	struct model_ports wanted = model_backend_ports(is.backend, is.service), taken;
	const struct model_service *other;
	const struct own_backend *o;

	if (is.backend->proxy[0])
		return 0;
	TAILQ_FOREACH(o, &a->backends->own_awake, awake)
	{
		if (!o->model.proxy[0] || !ip_equal(&o->model.addr, &is.backend->addr))
			continue;
		other = agent_service_find(a, o->model.service);
		if (!other || !strcmp(other->name, is.service->name))
			continue;
		taken = model_backend_ports(&o->model, other);
		/* An application may leave some ports of a range unused. */
		for (const struct model_port *p = wanted.port; p < wanted.port + wanted.count; p++)
			if (p->ports.lo == p->ports.hi && receives_on(&taken, p->l4_proto, p->to))
				return err_set(e, -EADDRINUSE,
					       "%s/%u belongs to the relay of backend %s, which "
					       "serves no other service: use --proxy",
					       model_proto_text(p->l4_proto), p->to, o->key);
	}
	return 0;
}

int agent_old_relays_check(const struct agent *a, const struct model_service *s, struct err *e)
{
	const struct route_view *v = &a->world->view;
	const struct route_backend *first = NULL;
	char key[MODEL_KEY_MAX], more[48] = "";
	size_t count = 0;

	for (const struct route_backend *b = v->backend; b < v->backend + v->backend_count; b++) {
		if (strcmp(b->backend.service, s->name) != 0 || !route_backend_model(b).proxy[0] ||
		    !model_service_has_family(s, ip_is_v4(&b->backend.addr) ? 4 : 6))
			continue;
		if (!count++)
			first = b;
	}
	if (!first)
		return 0;
	if (count > 1)
		snprintf(more, sizeof(more), " (one of %zu)", count);
	return err_set(e, -EEXIST, "the earlier backend %s/%s%s relays its clients to %s",
		       v->node[first->node_idx].node.name, route_backend_key(first, key), more,
		       route_backend_model(first).proxy);
}

void agent_ports_note(struct agent_binding is, char text[AGENT_TEXT_MAX])
{
	struct model_ports l = model_backend_ports(is.backend, is.service);
	bool is_ignoring = ignored_mapping(is).port;
	char port[24];

	if (is.backend->proxy[0]) {
		snprintf(text + strlen(text), AGENT_TEXT_MAX - strlen(text), "; %s",
			 model_proxy_note(is.backend->has_proxy_protocol));
		return;
	}
	for (const struct model_port *p = l.port; !is.backend->is_portless && p < l.port + l.count;
	     p++) {
		size_t len = strlen(text);

		if (is_ignoring || (p->to != p->ports.lo && p->to != is.backend->port))
			snprintf(text + len, AGENT_TEXT_MAX - len, "; %s goes to port %u",
				 model_port_text(p, port), p->to);
	}
}
