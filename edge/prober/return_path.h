/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/prober/return_path.h - decides in which handshake lanes the replies of return=direct go through the edge. Pure.
 *
 * When a lane has stopped, only its SYN-ACKs change their way. The other replies follow once a client has completed such a handshake,
 * which a forged address cannot do. A few SYN-ACKs still go directly, and the first one that succeeds ends the diversion.
 * Times are monotonic milliseconds. The state starts zeroed, and adopts the ways that an earlier edged has left in the map.
 */
#ifndef EDGE_PROBER_RETURN_PATH_H
#define EDGE_PROBER_RETURN_PATH_H

#include <stdint.h>

#include "bpf/abi/dp_transit_abi.h"

struct return_path {
	uint32_t suspected;	      /* lanes whose direct replies may be lost */
	uint32_t tested_ms[DP_LANES]; /* when a first SYN-ACK last went directly */
};

struct return_path_facts {
	struct dp_return_marks marks; /* since the last call */
	uint32_t stopped;	      /* the verdict on the handshakes (transit.h) */
	uint32_t replies_by_edge;     /* as the map has it */
};

/* One tick for the lanes of one mask. Returns what the map is to hold. */
struct dp_return_ways return_path_step(struct return_path *r, const struct return_path_facts *facts,
				       uint64_t now_ms);

#endif
