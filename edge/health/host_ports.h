/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/health/host_ports.h - the ports on which this machine's programs listen (sock_diag). */
#ifndef EDGE_HEALTH_HOST_PORTS_H
#define EDGE_HEALTH_HOST_PORTS_H

#include "edge/model/model.h"

struct host_ports { /* one bit for each TCP port, then for each UDP port */
	uint64_t word[2 * 65536 / 64];
};
bool host_ports_have(const struct host_ports *set, struct model_host_port port);
void host_ports_add(struct host_ports *set, struct model_host_port port);
/* Moves *port to the set's next port, in the order of model_host_port_cmp(). Start with zero. False: there is none. */
bool host_ports_next(const struct host_ports *set, struct model_host_port *port);

/* The listening TCP sockets and the unconnected UDP sockets that accept packets to one of the shared addresses. Blocks for four
 * netlink dumps; needs no privilege. 0 | netlink's errno, and the set has what the other dumps found */
int host_ports_read(const struct model_share *share, struct host_ports *ret_set);

#endif
