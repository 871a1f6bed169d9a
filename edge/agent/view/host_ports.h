/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/agent/view/host_ports.h - decides which ports of a shared address the host keeps, and publishes them in the node record.
 *
 * The first user of a port keeps it. A service cannot take the port of a running sshd, and a program that starts later cannot
 * take a service's clients. The stored record carries the decision across restarts and reboots.
 * A port that a service wants stays the host's even while no program listens, until the operator sets host_ports=take. That policy
 * does not apply to a node that began to share after it was set, because the operator has not seen that node's conflict.
 * All functions do nothing on a node that shares no address.
 */
#ifndef EDGE_AGENT_VIEW_HOST_PORTS_H
#define EDGE_AGENT_VIEW_HOST_PORTS_H

#include "edge/agent/base/context.h"

#define HOST_PORTS_SCAN_MS 2000
#define HOST_PORTS_SETTLE_MS 3000 /* a comparison of records has shown a difference by then */

struct host_ports_state {
	struct host_ports listening; /* at the last periodic scan */
	struct host_ports
		relayed[2]; /* edgeproxy's ports since that scan, and in the period before it */
	uint64_t scanned_ms;
	int err;		       /* of the last scan */
	struct model_host_port hidden; /* a program listens there, but a service gets the packets */
	char hidden_by[MODEL_NAME_MAX]; /* that service; "" = no port is hidden */
};

/* Before the first node record is written. `stored` is the last run's record, or NULL. */
void agent_host_ports_open(struct agent *a, const struct model_node *stored);
/* Call it before the world learns of new services. */
void agent_host_ports_scan(struct agent *a);
/* edgeproxy's sockets are not the host's programs. Call this before it opens them, and then every second. */
void agent_host_ports_note_relay(struct agent *a, const struct ip_addr *addr, uint8_t l4_proto,
				 struct ip_port_range ports);
void agent_host_ports_tick(struct agent *a);

#endif
