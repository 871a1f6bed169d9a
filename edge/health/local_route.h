/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/health/local_route.h - how a backend's address is reached on this machine: a socket of the host, or behind a bridge.
 *
 * Asks the kernel's own routing (rtnetlink, RTM_GETROUTE), which needs no privilege: a local address is a host socket;
 * a route out of a bridge of guests (edge/os/link_kind.h), or of an interface that matches a configured pattern, is a container or VM
 * behind it, unless it leads to the default gateway; anything else is no backend of this node.
 * Errors    -EINVAL an address that no backend can have | -EHOSTUNREACH not local and not behind a bridge of ours, or
 *           no route | netlink's errno; the sentence names the address and the interface
 * Blocks    for a few netlink round trips, some 10 us each, and to list the ports of a bridge; sockets are opened and closed in the call
 */
#ifndef EDGE_HEALTH_LOCAL_ROUTE_H
#define EDGE_HEALTH_LOCAL_ROUTE_H

#include <net/if.h>

#include "edge/base/ip.h"
#include "gossip/base/err.h"

struct deliver_way {
	uint32_t ifindex; /* bridge (or lone veth, tap); 0 = a socket of this host */
	char ifname[IF_NAMESIZE];
	struct ip_addr next_hop; /* if ifindex: the route's gateway, or else the address itself */
};

/* bridge: fnmatch patterns of interface names. */
int deliver_find(const struct ip_addr *addr, const char (*bridge)[32], size_t bridge_count,
		 struct deliver_way *ret_way, struct err *e);

/* The interfaces that guests may be behind. All zero is empty. */
struct deliver_cache {
	struct deliver_interface {
		uint32_t ifindex;
		char name[IF_NAMESIZE];
		bool has_default_route;
	} interface[64];
	size_t count;
	bool is_stale; /* a route to a backend may have changed: empty the cache and find all ways again */
};
/* The same for many addresses: it asks about each interface once. */
int deliver_find_cached(const struct ip_addr *addr, const char (*bridge)[32], size_t bridge_count,
			struct deliver_cache *cache, struct deliver_way *ret_way, struct err *e);
bool deliver_is_link_local(const struct ip_addr *addr);

/* A non-blocking socket that turns readable when links, addresses, routes or rules change, or a negative errno. */
int deliver_watch_open(void);
/* Read it empty. True when something changed since the last call. cb, which may be NULL, is told of each deleted link.
 * Sets cache->is_stale, unless only containers have come or gone. */
bool deliver_watch_drain(int fd, struct deliver_cache *cache,
			 void (*cb)(uint32_t ifindex, void *arg), void *arg);

#endif
