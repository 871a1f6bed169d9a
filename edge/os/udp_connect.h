/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/os/udp_connect.h - a connected UDP socket in the address's own family, so that IPv4 works on a kernel without IPv6.
 *
 * Connecting sends nothing. Errors are negative errno values.
 */
#ifndef EDGE_OS_UDP_CONNECT_H
#define EDGE_OS_UDP_CONNECT_H

#include "edge/base/ip.h"

/* Returns the socket. from: NULL = the kernel chooses. */
int udp_connect(const struct ip_addr *from, const struct ip_addr *to, uint16_t port);
/* The address that the kernel chooses for packets to `to`. */
int udp_source_towards(const struct ip_addr *to, struct ip_addr *ret_addr);

#endif
