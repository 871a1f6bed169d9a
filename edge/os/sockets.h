/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/os/sockets.h - asks the kernel about this host's TCP and UDP sockets (sock_diag(7)). Needs no privilege.
 *
 * nl        a socket from netlink_open(NETLINK_SOCK_DIAG)
 * Errors    netlink's negative errno
 */
#ifndef EDGE_OS_SOCKETS_H
#define EDGE_OS_SOCKETS_H

#include "edge/os/netlink_request.h"

struct socket_name {
	struct ip_addr local, remote;
	uint16_t local_port, remote_port;
	uint32_t ifindex; /* a lookup also finds sockets that are bound to this device */
};

struct socket_entry {
	struct socket_name name;
	uint8_t state; /* TCP_*; an unconnected UDP socket has TCP_CLOSE */
	bool is_v6_only;
	bool is_orphan;	 /* no process has it open */
	uint32_t queued; /* connections for a TCP listener, and otherwise bytes */
	uint32_t drops, uid;
	uint64_t cgroup_id; /* in cgroup v2; 0 = unknown */
};
typedef void (*socket_cb)(const struct socket_entry *s, void *arg);

/* Calls cb, which may be NULL, for the listening TCP or unconnected UDP sockets of both families. port: 0 = all. */
int sockets_each_listener(struct mnl_socket *nl, uint8_t l4_proto, uint16_t port, socket_cb cb,
			  void *arg);
/* The socket of a connection, or else its listener. -ENOENT: there is neither, or the kernel lacks tcp_diag. */
int sockets_find_tcp(struct mnl_socket *nl, const struct socket_name *name,
		     struct socket_entry *ret_socket);
/* Is the socket bound to this address, or to a wildcard that includes it? */
bool socket_accepts(const struct socket_entry *s, const struct ip_addr *addr);

#endif
