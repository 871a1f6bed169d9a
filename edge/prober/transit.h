/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/prober/transit.h - decides in which lanes (bpf/abi/dp_transit_abi.h) one stage of the path stops all packets. Pure.
 *
 * Times are monotonic milliseconds. A zeroed struct is a stage that works.
 */
#ifndef EDGE_PROBER_TRANSIT_H
#define EDGE_PROBER_TRANSIT_H

#include <stdbool.h>
#include <stdint.h>

#include "bpf/abi/dp_transit_abi.h"

struct transit_facts {
	struct dp_lanes marks; /* since the last call */
	uint32_t excused;      /* lanes whose packets may have stopped at an earlier stage */
	uint32_t delay_ms;     /* by which a `passed` mark may follow its `tried` mark */
	bool has_sizes;	       /* the lanes are those of a tunnel */
};

struct transit {
	struct transit_lane {
		uint32_t tries, first_ms, last_ms; /* since a packet last passed */
	} lane[DP_LANES];
	/* Lanes with one try, with several, and with enough for the verdict. */
	uint32_t waiting, doubted, stopped;
};

void transit_judge(struct transit *t, const struct transit_facts *facts, uint64_t now_ms);

#endif
