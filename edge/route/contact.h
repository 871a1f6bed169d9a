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
	} inside, outside;	  /* of this node's region */
	struct route_count edges; /* this node, and the other edges of its region */
	bool has_other_edge;	  /* in any region */
};

struct route_census route_census_of(const struct route_view *view, uint64_t now_ms);
enum route_contact route_contact_of(const struct route_census *census);
/* Should routers prefer other edges, because this one may be missing changes? */
bool route_is_stale(const struct route_census *census);

/* Since when no node of the entry's table has been reached. 0: one is reached, or there is no table.
 * A fallback does not count, because an edge that reaches the region's own choice serves clients better. */
uint64_t route_entry_lost_ms(const struct route_view *view, const struct route_entry *e);
/* Is any backend of the entry, usable or not, on such a node? */
bool route_entry_has_node(const struct route_view *view, const struct route_entry *e,
			  bool (*is_wanted)(const struct route_node *n));

/* How far this node can believe that the silence of other nodes is their fault. It starts zeroed. */
struct route_trust {
	bool is_in_doubt; /* the fault may be in the line of this node or its site */
	size_t reached;
	uint64_t since_ms;   /* when a node was last lost or regained in doubt */
	uint64_t back_ms;    /* when a node was last regained in doubt; 0 = never */
	uint64_t trusted_ms; /* how much of the time after since_ms had no doubt, or had clients */
	uint64_t updated_ms, polled_ms, clients_until_ms;
};
void route_trust_update(struct route_trust *t, const struct route_census *census, uint64_t now_ms);
/* Reports whether clients of other nodes' flows have reached this node since the last call. */
void route_trust_clients(struct route_trust *t, bool has_clients, uint64_t now_ms);

/* May the entry's connections on that node be reset? */
bool route_gives_up(const struct route_view *view, const struct route_entry *e,
		    const struct route_node *n, const struct route_trust *t);
/* This edge reaches no usable backend of the entry. Is another edge of the VIP likely to reach one? */
bool route_has_better_edge(const struct route_view *view, const struct route_entry *e,
			   const struct ip_addr *vip, const struct route_trust *t);

#endif
