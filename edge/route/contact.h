/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/route/contact.h - decides what follows from the nodes that this node reaches. Pure.
 *
 * Times are monotonic, and never 0. docs/design/failure-handling.md describes the rules.
 */
#ifndef EDGE_ROUTE_CONTACT_H
#define EDGE_ROUTE_CONTACT_H

#include "edge/route/route.h"

enum route_contact {
	ROUTE_IN_TOUCH,
	ROUTE_CUT_OFF, /* it reaches too few nodes */
	ROUTE_ALONE,   /* it is cut off, and reaches no other node */
};

/* Nodes that have left are not counted. This node counts as reached. */
struct route_census {
	struct route_count {
		size_t known, reached;
	} inside, outside; /* of this node's region */
};

struct route_census route_census_of(const struct route_view *view, uint64_t now_ms);
enum route_contact route_contact_of(const struct route_census *census);

/* Since when no node of the entry's table has been reached. 0: one is reached, or there is no table. */
uint64_t route_entry_lost_ms(const struct route_view *view, const struct route_entry *e);

#endif
