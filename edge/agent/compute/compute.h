/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/agent/compute/compute.h - one computation, and what other nodes learn of its result. For edge/agent/ alone. */
#ifndef EDGE_AGENT_COMPUTE_COMPUTE_H
#define EDGE_AGENT_COMPUTE_COMPUTE_H

#include "edge/agent/segment/segment.h"

struct compute_state { /* table_digests.c */
	struct agent_tables said;
	uint64_t said_ms;
	uint64_t computed_ms;	  /* the computation that was last summed up */
	struct tables_work *work; /* sums are being computed, or NULL */
};

/* ---- compute.c: the world, the routes, the maps and the VIPs, now. */
void agent_compute(struct agent *a);

/* ---- table_digests.c */
void agent_tables_tick(struct agent *a);
void agent_tables_close(struct agent *a);
/* Who has just come has not heard what was said before. */
void agent_tables_newcomer(struct agent *a, const struct gossip_member *m);

#endif
