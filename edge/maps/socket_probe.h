/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/maps/socket_probe.h - asks the kernel whether this host has the socket of a TCP connection (sock_diag(7)).
 *
 * Cost      one hash lookup and two system calls for each connection; needs no capability
 * Threads   one thread for each probe
 */
#ifndef EDGE_MAPS_SOCKET_PROBE_H
#define EDGE_MAPS_SOCKET_PROBE_H

#include <linux/types.h>

#include "edge/os/netlink_request.h"

struct socket_name {
	struct ip_addr local, remote;
	__be16 local_port_be, remote_port_be;
	uint32_t
		ifindex; /* its packets arrive here: finds sockets that are bound to this device too */
};

enum socket_state {
	SOCKET_UNKNOWN, /* the kernel did not tell */
	SOCKET_OPEN,
	SOCKET_FINISHED, /* closed by the application, and all of its data is acknowledged */
	SOCKET_ABSENT,
};

/* A socket for socket_probe(), which the caller closes; NULL if the kernel cannot look up TCP sockets. */
struct mnl_socket *socket_probe_open(void);
enum socket_state socket_probe(struct mnl_socket *nl, const struct socket_name *name);
/* True if netfilter tracks connections here. NAT may then pass a connection on to a socket in a container. */
bool socket_probe_may_nat(void);

#endif
