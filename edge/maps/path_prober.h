/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/maps/path_prober.h - sends path probes to this node's backends (bpf/worker/dp_path_probe.h).
 *
 * Answers   do not come back here: the programs count them in dp_pulse
 * Threads   the loop's thread; nothing blocks
 */
#ifndef EDGE_MAPS_PATH_PROBER_H
#define EDGE_MAPS_PATH_PROBER_H

#include "edge/maps/trace_packet.h"
#include "edge/maps/writer.h"

struct path_prober { /* zero: closed */
	bool is_open;
	int fd, family;
	uint64_t cookie;
};

/* Has `packet` delivered to the backend with that token. `via` is an address of the packet's family whose
 * route leads through an egress hook. 0 or a negative errno. */
int path_prober_send(struct path_prober *p, struct mapw *m, const struct ip_addr *via,
		     uint32_t token, const struct trace_flow *packet);
void path_prober_close(struct path_prober *p);

#endif
