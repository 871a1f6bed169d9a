/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/route/majority.h"

#include <errno.h>

bool route_node_is_unheard(const struct route_node *n)
{
	return route_node_counts(n) &&
	       (n->state == GOSSIP_DEAD || (n->is_summary && n->state == GOSSIP_SUSPECT));
}

struct route_count route_heard_of(const struct route_view *view)
{
	struct route_count c = {0};

	for (const struct route_node *n = view->node; n < view->node + view->node_count; n++) {
		c.known += route_node_votes(n);
		c.reached += route_node_votes(n) && !route_node_is_unheard(n);
	}
	return c;
}

bool route_is_minority(struct route_count heard)
{
	return 2 * heard.reached < heard.known;
}

int route_may_remove(const struct route_view *view, struct route_removal removal, struct err *e)
{
	size_t known = 0, reached = 0;
	bool misses_others = removal.unanswered;

	for (const struct route_node *n = view->node; n < view->node + view->node_count; n++) {
		if (!route_node_votes(n) ||
		    (removal.is_by_successor && !node_id_cmp(&n->id, &view->self)))
			continue;
		known++;
		reached += route_node_is_reached(n);
		misses_others |=
			!route_node_is_reached(n) && node_id_cmp(&n->id, &removal.node) != 0;
	}
	reached -= removal.unanswered;
	if (!misses_others || 2 * reached > known)
		return 0;
	return err_set(
		e, -EBUSY,
		"this node reaches only %zu of %zu nodes, so it may be cut off from nodes that "
		"still run; if they are really down, add --force",
		reached, known);
}
