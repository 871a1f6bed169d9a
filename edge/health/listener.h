/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/health/listener.h - what the kernel knows about a backend's socket, on this host or in a container. Needs no privilege.
 *
 * Limits    NAT rules are invisible, so a published or redirected port can serve clients without a socket.
 *           In a container, a socket on [::] counts for IPv4 even with IPV6_V6ONLY, and only 1,024 sockets of a family are read
 * Cost      0.3 ms. For a container that has few TCP sockets, the kernel needs milliseconds to walk the machine's connection table
 * Threads   any
 */
#ifndef EDGE_HEALTH_LISTENER_H
#define EDGE_HEALTH_LISTENER_H

#include <sys/types.h>

#include "edge/base/ip.h"
#include "edge/model/queues.h"

struct listener_query {
	pid_t pid; /* of a process in the container, 0 = this host */
	uint8_t l4_proto;
	struct ip_addr addr;
	uint16_t port;
	uint16_t probe_port; /* TCP: source port of the probes, 0 = none */
	struct ip_addr probe_source;
};

struct listener {
	bool is_found;		  /* a socket would take a new client's packet */
	struct ip_addr elsewhere; /* if not found: another address that has the port, or zero */
	uint32_t queued;	  /* TCP: connections that wait for accept(2). UDP: bytes */
	uint32_t drops;		  /* 0 if unknown */
	bool has_half_open;	  /* a SYN_RECV socket for the probe exists */
	bool is_specific;   /* a found socket is bound to the address, and not to a wildcard */
	uint32_t uid;	    /* of a found socket */
	uint64_t cgroup_id; /* of the same socket; 0 if unknown */
	struct model_queues queues;
	/* Counters of the whole namespace. Only the last three include the other family. */
	uint64_t ip_received, ip_delivered, udp_received, udp_corrupt, udp_sent, send_errors;
	uint64_t listen_drops, flood_drops, rp_drops;
};

/* `queued` and `drops` are sums over all matching sockets. 0, or a negative errno: nothing is known. */
int listener_inspect(const struct listener_query *q, struct listener *ret_listener);

/* The interface by which a reply to the client leaves. For a container it is 0, and rules and neighbours are ignored.
 * -ENETUNREACH: no route, or one that discards packets | -EHOSTUNREACH: the next hop is unresolved | another errno: unknown */
int listener_reply_route(const struct listener_query *q, const struct ip_addr *client,
			 uint32_t *ret_ifindex);

#endif
