/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/health/netns.h - what every user may know of another process's network namespace. Any thread may call these functions. */
#ifndef EDGE_HEALTH_NETNS_H
#define EDGE_HEALTH_NETNS_H

#include <net/if.h>
#include <sys/types.h>

#include "edge/os/netlink_request.h"

/* The id by which this namespace's veth devices name the process's namespace; negative if it has none. */
int32_t netns_id_of(struct mnl_socket *nl, pid_t pid);

/* Calls cb for every process whose namespace has an id. False: /proc cannot be read. */
bool netns_each_process(struct mnl_socket *nl, void (*cb)(pid_t pid, int32_t nsid, void *arg),
			void *arg);

/* Calls cb for the namespace's own addresses of one family, possibly twice for one. False: the list was not read to its end. */
bool netns_each_address(pid_t pid, bool is_v4, void (*cb)(const struct ip_addr *addr, void *arg),
			void *arg);

struct netns_routes {
	bool has_gateway;		  /* any route has one */
	char default_device[IF_NAMESIZE]; /* of the best default route, "" = there is none */
	uint32_t default_ifindex;	  /* 0 = not known */
};
/* False: the routes of that family were not read to their end. */
bool netns_read_routes(pid_t pid, bool is_v4, struct netns_routes *ret_routes);

#endif
