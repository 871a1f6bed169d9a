/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/health/netns.h - what every user may know of another process's network namespace. Any thread may call these functions.
 * Those that read /proc take pid 0 for the caller's own namespace. */
#ifndef EDGE_HEALTH_NETNS_H
#define EDGE_HEALTH_NETNS_H

#include <net/if.h>
#include <sys/types.h>

#include "edge/os/sockets.h"

/* The id by which this namespace's veth devices name the process's namespace; negative if it has none. */
int32_t netns_id_of(struct mnl_socket *nl, pid_t pid);

/* Calls cb for every process whose namespace has an id. False: /proc cannot be read. */
bool netns_each_process(struct mnl_socket *nl, void (*cb)(pid_t pid, int32_t nsid, void *arg),
			void *arg);

/* Calls cb for the namespace's own addresses of one family, possibly twice for one. False: the list was not read to its end. */
bool netns_each_address(pid_t pid, bool is_v4, void (*cb)(const struct ip_addr *addr, void *arg),
			void *arg);

struct netns_routes {
	bool has_gateway; /* any route has one */
	char device
		[IF_NAMESIZE]; /* of the best route, "" = there is none, or it discards packets */
	uint32_t ifindex;      /* 0 = not known */
};
/* Finds the best route that covers all of `to`. Rules are ignored. False: the routes were not read to their end. */
bool netns_read_routes(pid_t pid, struct ip_prefix to, struct netns_routes *ret_routes);

/* Calls cb for the sockets of one protocol and family until it returns false. TCP listeners come first. /proc does not show
 * is_v6_only, or a TCP socket's drops. False: the list is unreadable or too long. */
bool netns_each_socket(pid_t pid, uint8_t l4_proto, bool is_v4,
		       bool (*cb)(const struct socket_entry *s, void *arg), void *arg);

struct netns_counter {
	const char *name; /* as nstat(8) prints it; NULL ends a list */
	uint64_t *sum;
};
/* Adds each counter that the file (snmp, snmp6 or netstat) has to its sum. False: the file is unreadable. */
bool netns_add_counters(pid_t pid, const char *file, const struct netns_counter *list);

#endif
