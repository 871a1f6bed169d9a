/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/route/majority.h - decides whether this node hears enough of the mesh to treat silent nodes as dead. Pure.
 *
 * All regions count alike, and nodes that have left or were removed do not count.
 */
#ifndef EDGE_ROUTE_MAJORITY_H
#define EDGE_ROUTE_MAJORITY_H

#include "edge/route/contact.h"
#include "gossip/base/err.h"

/* A summary does not distinguish suspect nodes from dead ones. */
bool route_node_is_unheard(const struct route_node *n);
/* `reached` counts this node, and the nodes that it hears directly or through others. */
struct route_count route_heard_of(const struct route_view *view);
bool route_is_minority(struct route_count heard);

struct route_removal {
	struct node_id node;
	bool is_by_successor; /* this node has just joined, so it does not count itself */
	size_t unanswered;    /* nodes that seem to be reached, but have not answered a query */
};
/* -EBUSY: this node may be the one that is cut off. */
int route_may_remove(const struct route_view *view, struct route_removal removal, struct err *e);

#endif
