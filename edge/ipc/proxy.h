/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/ipc/proxy.h - the messages between edged and edgeproxy, on a SOCK_SEQPACKET socket.
 *
 * edged sends the array of all rules, and repeats it every second. edgeproxy returns the array with its results, and does so again when a
 * target fails. An upgrade does not restart edgeproxy, so the layout must not change.
 *
 * A trailer follows the array. It is shorter than a rule, so programs that do not know it ignore it. edgeproxy returns a trailer only if
 * it has received one.
 */
#ifndef EDGE_IPC_PROXY_H
#define EDGE_IPC_PROXY_H

#include <errno.h>

#include "edge/base/ip.h"

#define PROXY_SOCKET "edgeproxy.sock" /* beside the control socket */
#define PROXY_RULES_MAX 2048	      /* they fit the default buffer of a socket */
#define PROXY_PRIORITY 3	      /* SO_PRIORITY of the ports */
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

struct proxy_trailer {
	uint32_t
		tag; /* of the packets that the ports admit. 0: the BPF programs tag none, so the ports admit all */
	uint8_t is_present;
	uint8_t is_early; /* the maps may not have the tag yet, so a relay that has ports keeps its previous tag */
	uint8_t pad[2];
	struct proxy_refusals { /* the results: flows that lacked a resource */
		uint64_t files, ports;
		uint32_t token; /* of the last one's backend; 0: there was none for a minute */
		int32_t error;	/* -EMFILE or -EADDRNOTAVAIL */
	} refused;
};
_Static_assert(sizeof(struct proxy_trailer) == 32, "the layout is fixed");

#endif
