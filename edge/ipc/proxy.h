/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/ipc/proxy.h - the messages between edged and edgeproxy, on a SOCK_SEQPACKET socket.
 *
 * edged sends the array of all rules, and repeats it every second. edgeproxy returns the array with its results, and does so again when a
 * target fails. A message of one byte is the empty array. An upgrade does not restart edgeproxy, so the layout must not change.
 */
#ifndef EDGE_IPC_PROXY_H
#define EDGE_IPC_PROXY_H

#include <errno.h>

#include "edge/base/ip.h"

#define PROXY_SOCKET "edgeproxy.sock" /* beside the control socket */
#define PROXY_RULES_MAX 2048	      /* they fit the default buffer of a socket */
/* The target_error of a single UDP port that accepts clients, although its target has not taken a datagram yet. */
#define PROXY_TARGET_UNTRIED (-ENODATA)

struct proxy_rule {
	struct proxy_front {
		uint32_t token; /* of the backend */
		uint32_t l4_proto;
		struct ip_addr addr;
		struct ip_port_range ports;
	} front;
	struct ip_addr target;
	uint16_t target_port; /* for ports.lo; 0: the ports are held, but refuse all clients */
	uint16_t vip_port; /* the PROXY header's destination for ports.lo; 0: no header is sent */
	struct ip_addr vip;
	uint32_t udp_idle_s;
	int32_t bind_error, target_error; /* the results: 0 or a negative errno */
};
_Static_assert(sizeof(struct proxy_rule) == 76, "the layout is fixed");

#endif
