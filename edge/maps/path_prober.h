/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/maps/path_prober.h - sends path probes to this node's backends (bpf/worker/dp_path_probe.h).
 *
 * Answers   do not come back here: the programs count them in dp_pulse
 * Threads   the loop's thread; nothing blocks
 */
#ifndef EDGE_MAPS_PATH_PROBER_H
#define EDGE_MAPS_PATH_PROBER_H

#include "bpf/abi/dp_arrival_abi.h"
#include "edge/maps/trace_packet.h"
#include "edge/maps/writer.h"

struct path_prober { /* zero: closed */
	bool is_open;
	int fd, family;
	uint64_t cookie;
	int arrival_fd; /* open if arrival.socket_port_be is set */
	struct dp_arrival arrival;
	uint16_t arrival_sport;
	bool is_sport_used;
	uint64_t next_sport_ms;
};

/* Has `packet` delivered to the backend with that token. `via` is an address of the packet's family whose
 * route leads through an egress hook. 0 or a negative errno. */
int path_prober_send(struct path_prober *p, struct mapw *m, const struct ip_addr *via,
		     uint32_t token, const struct trace_flow *packet);
/* The same for an arrival probe (bpf/worker/dp_arrival.h) to a UDP socket of this host. The packet's data are ignored.
 * If a NAT rule forwards the port, nothing arrives. The kernel then answers with an ICMP time-exceeded error, unless the
 * source port is 0.
 * Limit: a TPROXY rule, or source NAT in the input chain, takes an IPv4 probe away from edged's socket. */
int path_prober_send_arrival(struct path_prober *p, struct mapw *m, const struct ip_addr *via,
			     uint32_t token, const struct trace_flow *packet);
/* Asks about the socket that would get this TCP packet, which is not delivered. On return, dp_pulse.look has any answer. */
int path_prober_look(struct path_prober *p, struct mapw *m, const struct ip_addr *via,
		     uint32_t token, const struct trace_flow *packet);
/* Lets a client's datagram continue as if it had come back from its search. It is fragmented if it does not fit the route to `via`.
 * For the copy of a fragment, only the packet's data count, which must not exceed TRACE_DATA_MAX. */
int path_prober_resend(struct path_prober *p, struct mapw *m, const struct ip_addr *via,
		       const struct dp_copy *copy, const struct trace_flow *packet);
/* The backend and port of the next probe that has passed the firewall. False: there is none. */
bool path_prober_next_arrival(struct path_prober *p, uint32_t *ret_token, uint16_t *ret_port);
/* Changes the source port of arrival probes, so that connection tracking cannot take them past a new NAT rule.
 * Call it when the kernel has delivered the earlier probes. */
void path_prober_tick(struct path_prober *p, uint64_t now_ms);
void path_prober_close(struct path_prober *p);

#endif
