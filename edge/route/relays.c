/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/route/relays.h"

#include <string.h>

bool route_has_no_endpoint(const struct model_node *n)
{
	static const uint8_t no_key[sizeof(n->wg_pub)];

	return !n->wg_port && memcmp(n->wg_pub, no_key, sizeof(no_key)) != 0;
}

/* The releases that know shared addresses also relay. */
static bool can_relay(const struct route_node *n)
{
	return n->node.wg_port && n->node.has_forwarder && n->node.knows_shares &&
	       route_node_is_reached(n);
}

/* A node of the own region comes first, and then the lower id. */
static bool is_better(const struct route_view *view, const struct route_node *n,
		      const struct route_node *best)
{
	bool is_near = route_is_near(view, n);

	if (is_near != route_is_near(view, best))
		return is_near;
	return node_id_cmp(&n->id, &best->id) < 0;
}

struct node_id route_relay_choose(const struct route_view *view, const struct node_id *current)
{
	const struct route_node *best = NULL;

	for (const struct route_node *n = view->node; n < view->node + view->node_count; n++) {
		if (!can_relay(n) || !node_id_cmp(&n->id, &view->self))
			continue;
		if (!node_id_cmp(&n->id, current))
			return *current;
		if (!best || is_better(view, n, best))
			best = n;
	}
	return best ? best->id : *current;
}

const struct node_id *route_relay_between(const struct route_node *a, const struct route_node *b)
{
	if (!route_has_no_endpoint(&a->node) || !route_has_no_endpoint(&b->node))
		return NULL;
	return node_id_cmp(&a->id, &b->id) < 0 ? &a->node.relay : &b->node.relay;
}
