/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/maps/socket_probe.h - asks the kernel whether this host has the socket of a TCP connection (sock_diag(7)).
 *
 * Cost      one hash lookup and two system calls for each connection; needs no capability
 * Threads   one thread for each probe
 */
#ifndef EDGE_MAPS_SOCKET_PROBE_H
#define EDGE_MAPS_SOCKET_PROBE_H

#include "edge/os/sockets.h"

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
