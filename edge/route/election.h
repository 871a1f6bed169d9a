/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/route/election.h - which edge of a segment holds a VIP. PURE.
 *
 * The input is gossiped state alone, and its order does not matter, so nodes that agree on that state name the same edge. There is no
 * quorum: each side of a partition elects a holder. Two holders do no harm.
 *
 * Holder      the edge with the highest claim, if it is up and has not released the VIP
 * Candidates  edges that are up, not drained, and have the VIP in their vip_prefix. An edge that cannot act on the result (headless,
 *             paused, suspect) is a candidate only if it is the holder
 * Winner      the candidate with the best rank; then, for a floating address, the holder; then the highest rendezvous hash
 *             (Thaler and Ravishankar, 1998), so that a change of one edge moves only that edge's VIPs
 * Up          alive or headless. A suspect edge is also up if its addresses float, because a provider's move is slow
 */
#ifndef EDGE_ROUTE_ELECTION_H
#define EDGE_ROUTE_ELECTION_H

#include "edge/model/segment.h"
#include "edge/route/route.h"

struct election_edge {
	const struct route_node *node;
	struct model_segment segment;
	struct model_claim claim; /* on the VIP at hand */
	bool is_outdated;	  /* headless for so long that its tables may be wrong */
};

struct election {
	const struct election_edge *holder, *winner; /* NULL = none */
	uint32_t next_term;			     /* of a claim that outranks all others */
};

/* edge: all edges of one segment, in whatever state. The result points into it. */
struct election election_run(const struct ip_addr *vip, const struct election_edge *edge,
			     size_t count);

#endif
