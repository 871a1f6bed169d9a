/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What a path check needs to know of a backend's siblings: the other backends of its service, family
 * and part of the ports, on any node. */
#include <sodium.h>
#include <string.h>

#include "edge/agent/backends/backends.h"

bool agent_is_same_part(const struct model_backend *x, const struct model_backend *y)
{
	return !strcmp(x->service, y->service) && ip_is_v4(&x->addr) == ip_is_v4(&y->addr) &&
	       !memcmp(&x->ports, &y->ports, sizeof(x->ports));
}

static bool is_sibling(const struct own_backend *o, const struct route_backend *b)
{
	const struct route_node *n = &o->agent->world->view.node[b->node_idx];

	return agent_is_same_part(&b->backend, &o->model) &&
	       (node_id_cmp(&n->id, &o->agent->self) != 0 || b->backend.port != o->model.port ||
		!ip_equal(&b->backend.addr, &o->model.addr));
}

/* The health of the next sibling that the routes may use; NULL at the end. */
static const struct model_health *next_usable(const struct own_backend *o, struct route_walk *walk)
{
	const struct world *w = o->agent->world;
	const struct route_backend *b;

	while ((b = route_walk_next(walk))) {
		const struct route_node *n = &w->view.node[b->node_idx];

		if (is_sibling(o, b) && model_health_is_good(&b->backend.check, b->health) &&
		    !b->backend.is_draining && !b->is_overridden && !n->is_drained &&
		    n->node.has_forwarder && route_node_is_up(n))
			return &w->health[b - w->view.backend];
	}
	return NULL;
}

static bool walk_begin(const struct own_backend *o, struct route_walk *walk)
{
	const struct world *w = o->agent->world;

	if (!w || !w->routes)
		return false;
	route_walk_begin(walk, w->routes, &w->view, o->model.service);
	return true;
}

bool agent_sibling_serves(const struct own_backend *o)
{
	const struct model_health *h;
	struct route_walk walk;

	if (walk_begin(o, &walk))
		while ((h = next_usable(o, &walk)))
			if (h->cause != MODEL_CAUSE_SILENT)
				return true;
	/* Just after a start the siblings' nodes are not heard yet: what was decided stands. */
	return o->health.state == MODEL_HEALTH_FAILING && !agent_is_synced(o->agent);
}

struct model_client agent_sibling_client(const struct own_backend *o)
{
	struct model_client client = {0};
	const struct model_health *h;
	struct route_walk walk;
	uint32_t count = 0;

	if (!walk_begin(o, &walk))
		return client;
	while ((h = next_usable(o, &walk)))
		if (!ip_is_zero(&h->served.addr) && !randombytes_uniform(++count))
			client = h->served;
	return client;
}

size_t agent_silent_backends(struct agent *a,
			     const struct route_backend *ret_list[AGENT_SILENT_MAX])
{
	struct world *w = a->world;
	size_t count = 0;

	if (!w || !w->may_have_silent)
		return 0;
	for (size_t i = 0; i < w->view.backend_count && count < AGENT_SILENT_MAX; i++)
		if (w->health[i].cause == MODEL_CAUSE_SILENT)
			ret_list[count++] = &w->view.backend[i];
	w->may_have_silent = count != 0;
	return count;
}

bool agent_has_sibling_in(const struct own_backend *o, const struct route_backend *const *list,
			  size_t count)
{
	for (size_t i = 0; i < count; i++)
		if (is_sibling(o, list[i]))
			return true;
	return false;
}
