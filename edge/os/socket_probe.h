/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/os/socket_probe.h - decides from this host's sockets whether a TCP connection has ended, for limits and flow counts.
 *
 * Cost      one lookup for most connections, and some for each interface if the socket is missing and was never found
 * Threads   one thread for each probe
 */
#ifndef EDGE_OS_SOCKET_PROBE_H
#define EDGE_OS_SOCKET_PROBE_H

#include "edge/os/conntrack.h"

struct socket_probe {
	struct mnl_socket *diag; /* NULL: the kernel cannot look up TCP sockets */
	struct conntrack conntrack;
	struct if_nameindex *devices;
	uint32_t last_ifindex; /* the device of the last bound socket that had to be sought */
	uint32_t lookups;
	bool may_nat;
};

#define SOCKET_ALIASES 2
struct socket_query {
	struct socket_name name;	      /* before any NAT; ifindex is a first guess, or 0 */
	const uint8_t *alias[SOCKET_ALIASES]; /* other addresses that the client may have */
	bool was_found; /* the socket is neither bound to a device nor behind NAT */
};

/* follows_nat needs CAP_NET_ADMIN. A zeroed probe may be closed too. */
void socket_probe_open(struct socket_probe *p, bool follows_nat);
void socket_probe_close(struct socket_probe *p);
/* Is the socket gone, or closed with all data acknowledged? False if that cannot be told. */
bool socket_probe_is_over(struct socket_probe *p, const struct socket_query *q);

#endif
