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
/* Edges that are all cut off may miss different services. Each of them may therefore take a VIP that has lost its holder. */
bool election_may_take(const struct election *result, const struct ip_addr *vip,
		       const struct election_edge *e);

/* May this edge act on its own election? Unless it is sure, it takes and announces no VIP, but keeps those that it holds. */
enum election_trust {
	ELECTION_SURE,
	ELECTION_LISTENING, /* it misses an edge, and has yet to show that it can receive */
	ELECTION_DEAF,	    /* that evidence is overdue, or the edge is also returning */
	ELECTION_RETURNING, /* it was deaf, alone or frozen, and waits to hear from its peers */
};

struct election_facts {
	bool is_floating;
	bool has_rival, misses_rival; /* another edge of the segment, which has not left */
	bool is_alone;		      /* it reaches no other node */
	uint64_t lost_ms;	      /* the latest route_node.lost_ms; 0 = it reaches all nodes */
	uint64_t received_ms;	      /* when its interface last proved to receive */
};

struct election_memory { /* starts zeroed */
	uint64_t judged_ms, listening_ms, settled_ms;
	struct election_facts facts;
};

/* Call it every second, and when the facts change. Times are monotonic, and never 0. */
enum election_trust election_trust_of(struct election_memory *m, const struct election_facts *f,
				      uint64_t now_ms);

#endif
