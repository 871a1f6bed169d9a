/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/vip/reserved_ports.h - keeps the kernel from giving a service's port on a shared address to the host's own connections.
 * The answers to such a connection would go to a backend.
 *
 * The ports are added to net.ipv4.ip_local_reserved_ports, which covers both families and protocols. A file beside edgefwd's socket
 * lists the added ports, so that the operator's own reservations are never removed.
 */
#ifndef EDGE_FORWARDER_VIP_RESERVED_PORTS_H
#define EDGE_FORWARDER_VIP_RESERVED_PORTS_H

#include "edge/base/ip.h"
#include "edge/ipc/map_fds.h"
#include "gossip/base/err.h"

/* Reserves the ports that the maps have for these addresses, and releases the others. With count 0, fds is not used. */
int reserved_ports_update(const char *socket_path, const struct dp_fds *fds,
			  const struct ip_addr *addr, size_t count, struct err *e);

#endif
