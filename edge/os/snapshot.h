/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/os/snapshot.h - the kernel's lists of links, addresses, routes, rules and neighbours, as arrays in the kernel's order.
 *
 * Limits    an entry may be repeated if its list changed during the dump
 * Blocks    for the netlink dumps; needs no privilege
 */
#ifndef EDGE_OS_SNAPSHOT_H
#define EDGE_OS_SNAPSHOT_H

#include "edge/os/netlink.h"

struct snapshot_query {
	bool links, addrs, rules;
	const char *driver; /* of the links; NULL, or one that is not loaded = any */
	uint32_t master;    /* of the links, 0 = any */
	uint32_t table;	    /* 0 = no routes */
	uint8_t protocol;   /* of the routes */
	int neighs_of;	    /* an interface index, 0 = no neighbours */
};
struct snapshot {
	struct nl_link *link;
	struct nl_addr *addr;
	struct nl_rule *rule;
	struct nl_route *route;
	struct nl_neigh *neigh;
	size_t link_count, addr_count, rule_count, route_count, neigh_count;
	size_t link_room, addr_room, rule_room, route_room, neigh_room;
	bool is_short; /* memory ran out */
};

/* Appends to a snapshot, which starts zeroed. nl may be NULL. On failure, empties the snapshot and returns a negative errno. */
int snapshot_read(struct nl *nl, struct snapshot *s, struct snapshot_query q);
#define SNAPSHOT_READ(nl, s, ...) snapshot_read(nl, s, (struct snapshot_query){__VA_ARGS__})
void snapshot_done(struct snapshot *s);
/* The first link that has this address, or NULL. */
const struct nl_link *snapshot_holder(const struct snapshot *s, const struct ip_addr *addr);

#endif
