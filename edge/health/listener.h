/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/health/listener.h - asks the kernel about a backend's socket on this host (sock_diag). */
#ifndef EDGE_HEALTH_LISTENER_H
#define EDGE_HEALTH_LISTENER_H

#include "edge/base/ip.h"

/* How many packets have reached the TCP or UDP socket at addr:port and were dropped there, for
 * example because its queue was full. Does not block. 0 | -ENOENT: no such socket | another errno */
int listener_drops(uint8_t l4_proto, const struct ip_addr *addr, uint16_t port,
		   uint32_t *ret_drops);

#endif
