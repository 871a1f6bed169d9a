/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/verdict/takeover.h - decides which node ends a guarded change whose writer may be lost. Pure.
 *
 * A writer keeps a change only with a majority, and another node reverts it only without a majority against it. After a cut, both
 * sides therefore reach the same result. Times are this node's monotonic milliseconds.
 */
#ifndef EDGE_VERDICT_TAKEOVER_H
#define EDGE_VERDICT_TAKEOVER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct takeover_facts {
	size_t heard, lost; /* nodes; a witness counts only those that were lost during the guard */
	size_t rank;	    /* heard nodes that would revert before this one */
	bool is_witness;    /* the entry arrived while its writer was alive */
	bool is_writer;	    /* this node, before a restart */
	bool is_behind;	    /* records may still be arriving */
	uint64_t writer_lost_ms; /* 0: it is alive */
	uint64_t due_ms;	 /* of the verdict; known to a witness */
};

bool verdict_may_keep(const struct takeover_facts *f);
/* True: revert now. *since_ms is the state, and starts as 0. */
bool verdict_takeover(uint64_t *since_ms, const struct takeover_facts *f, uint64_t now_ms);

#endif
