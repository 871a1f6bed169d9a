/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/os/conntrack.h - asks netfilter where its NAT rules have sent a TCP connection.
 *
 * Threads   one thread for each struct conntrack
 */
#ifndef EDGE_OS_CONNTRACK_H
#define EDGE_OS_CONNTRACK_H

#include "edge/os/sockets.h"

struct conntrack { /* ready when it is zero */
	struct mnl_socket *nl;
	bool is_unavailable; /* no request is sent */
};

bool conntrack_is_used(void); /* it tracks a connection in this network namespace */
/* Gets the connection's name after NAT, and needs CAP_NET_ADMIN. False: netfilter does not know the connection. */
bool conntrack_translate(struct conntrack *c, const struct socket_name *name,
			 struct socket_name *ret_name);
void conntrack_close(struct conntrack *c);

#endif
