/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/agent/segment/segment.h - VIPs that no router learns by BGP: layer 2 mode and floating addresses. For edge/agent/ alone.
 *
 * docs/design/layer2.md describes the whole, and edge/route/election.h the rules.
 */
#ifndef EDGE_AGENT_SEGMENT_SEGMENT_H
#define EDGE_AGENT_SEGMENT_SEGMENT_H

#include "edge/agent/link/link.h"
#include "edge/route/election.h"

/* What this edge does about one VIP of its segment. */
struct held_vip {
	struct ip_addr addr;
	uint64_t pass;	     /* the last pass that found the VIP */
	uint8_t told;	     /* the last enum fwd_hold_verb on this connection, 0 = none */
	uint64_t claimed_ms; /* when this edge last raised its term */
	bool is_ours;	     /* an edge has claimed the address, or probes have found it free */
	struct err probe;    /* the last answer to FWD_HOLD_PROBE */
	struct hook_state {
		bool is_running;
		bool has_succeeded; /* and the claim is still to be published */
		bool is_taking; /* the last run began while another edge was the holder, or none */
		bool may_be_undone; /* the run followed the loss of an edge, which may run its hook too */
		uint8_t failures;  /* in a row */
		uint64_t ended_ms; /* 0 = never ran */
		uint64_t members;  /* segment_state.members at the start of the last run */
		char text[120];	   /* why the last run failed */
	} hook;
	UT_hash_handle hh;
};

struct segment_state {
	struct held_vip *vips;
	uint64_t pass;
	uint64_t members;    /* a hash of which nodes are up */
	uint32_t connection; /* link_state.connections, when the next five were reset */
	bool is_watching, has_watched, is_listed, is_listening;
	struct err refusal;   /* of a VIP */
	struct err forwarder; /* edgefwd's last answer to FWD_HOLD_WATCH */
	uint64_t give_way_ms; /* its hook keeps failing: until then, this edge takes no address */
	uint64_t missed_ms;   /* since when only other nodes reach some service, or 0 */
	uint64_t
		announced; /* members + misses_rival at the last FWD_HOLD_ANNOUNCE; 0 = another one is due */
	struct election_facts facts;
	struct election_memory memory;
	enum election_trust trust;
	bool is_minority; /* an edge that this one misses may reach more of the mesh */
	bool has_heard_mesh, lacks_gateway;
	bool is_swept;		/* this node has no claim on an address that is no VIP */
	struct subnets subnets; /* of the public interfaces, on an edge without a segment */
	size_t on_link_claims;
};

/* ---- records.c */
struct segment_edges { /* of all segments, sorted by segment name */
	struct election_edge *edge;
	size_t count;
};
int agent_segment_edges(const struct agent *a, struct segment_edges *ret_edges); /* free() edge */
/* The edges of one segment, within `all`. */
struct segment_edges agent_segment_named(const struct segment_edges *all, const char *name);
struct election agent_segment_elect(const struct agent *a, const struct segment_edges *segment,
				    const struct ip_addr *vip);
/* These write this node's records, and log a failure. The caller pumps. A claim with term 0 is deleted. */
void agent_claim_put(struct agent *a, const struct ip_addr *vip, struct model_claim claim);
void agent_segment_put(struct agent *a, const struct model_segment *segment);
void agent_claims_sweep(struct agent *a);
/* Is the node another edge of this node's segment? */
bool agent_segment_has_rival(const struct agent *a, const struct route_node *n);
/* Does another edge of the segment have a gateway that this edge lacks for one of its VIPs? A LAN may have none at all. */
bool agent_segment_lacks_gateway(const struct agent *a, const struct model_segment *own);
/* The next edge of this node's segment that is up, or NULL. Each edge watches one other, so that all are watched. */
const struct route_node *agent_segment_partner(const struct agent *a);
/* Is this VIP of the view one that the node could announce? */
bool agent_vip_is_within(const struct route_vip *vip, const struct model_node *node);

/* ---- holding.c */
void agent_segment_open(struct agent *a);   /* after the records are loaded */
void agent_segment_update(struct agent *a); /* after each computation */
void agent_segment_tick(struct agent *a);
void agent_segment_free(struct agent *a);

/* ---- floating.c */
void agent_floating_step(struct agent *a, struct held_vip *v, const struct election *result,
			 bool is_holder, bool is_wanted);
void agent_floating_done(struct agent *a, struct held_vip *v, const struct fwd_msg *reply);

/* ---- on_link.c: an edge without a segment */
void agent_on_link_tick(struct agent *a);
/* The subnet of a public interface on which nothing is known to answer for this VIP, or NULL. */
const struct subnet *agent_on_link_unanswered(const struct agent *a, const struct route_vip *vip);

/* ---- segment_status.c */
/* is_local: those that only this node can see, else those that every node finds in the records. */
void agent_segment_problems(const struct agent *a, bool is_local, struct problem_list *l);

#endif
