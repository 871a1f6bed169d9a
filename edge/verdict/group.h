/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/verdict/group.h - finds a stuck socket among the TCP listeners that share a port through SO_REUSEPORT. PURE.
 *
 * The kernel keeps giving such a socket its part of the connections, which can be too small for the served share to show.
 * An overloaded application differs in that none of its sockets is idle.
 *
 * Memory    a group is ready when it is zero
 */
#ifndef EDGE_VERDICT_GROUP_H
#define EDGE_VERDICT_GROUP_H

#include "edge/model/queues.h"

struct verdict_group {
	uint64_t suspects; /* the sockets that have had a queue at each look; 0 = none */
	uint32_t longest;
	uint32_t looks;
	uint64_t next_ms; /* no look is needed earlier */
};

void verdict_group_note(struct verdict_group *g, struct model_queues q, uint64_t now_ms);
bool verdict_group_is_stuck(const struct verdict_group *g);

#endif
