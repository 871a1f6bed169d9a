/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/agent/link/peers.h - the state that the files about WireGuard peers share.
 *
 *   peer_claims.c     turns records, guests and removals into claims for route_peers_decide()
 *   peer_conflicts.c  describes the refused claims for `edgectl status`
 *   peer_endpoints.c  tries other endpoints for a peer that does not respond
 *   peer_relays.c     on a node without an endpoint, finds the peers that lead to other such nodes
 *   wg_peers.c        asks edgefwd to make the device match the decision
 *   peer_file.c       keeps holders and sent peers in STATE_DIR/peers
 */
#ifndef EDGE_AGENT_LINK_PEERS_H
#define EDGE_AGENT_LINK_PEERS_H

#include "edge/agent/link/link.h"
#include "edge/route/peers.h"

struct peer_place {
	struct ip_addr addr;
	uint16_t port;
};

/* The addresses of two names, the operator's address and the record's. */
#define PEER_CANDIDATES_MAX (2 * RESOLVE_ADDRS_MAX + 2)
struct peer_places {
	size_t count;
	struct peer_place place[PEER_CANDIDATES_MAX];
};

struct peer_search {
	struct peer_place recorded, chosen;
	struct endpoint given; /* by `mesh endpoint`; it replaces that of a `peer` line */
	struct resolver of_given, of_record;
	uint64_t due_ms;	  /* of the next turn; 0 = the peer responds */
	struct peer_places tried; /* in this round */
	size_t logged;
	bool is_move_deferred; /* the record names another address, but `chosen` may be as good */
};

struct peer_holder { /* what the last decision granted to a node or guest */
	struct node_id id;
	struct peer_setting held;
	bool is_guest;
	bool is_dormant; /* removed: it holds nothing, and claims `held` again after `node restore` */
	bool is_loaded; /* from the file, and not in the view since */
	bool is_seen;
	uint8_t new_key[PEER_KEY_BYTES];
	uint64_t move_ms; /* when new_key counts; 0 = there is none */
	struct peer_search search;
	UT_hash_handle hh;
};

struct peer_sent { /* a peer that the device may have; hashed by its key */
	struct peer_setting setting;
	uint8_t relay_key
		[PEER_KEY_BYTES]; /* of the peer that gets its addresses; zero = the peer itself */
	bool is_wanted;
	bool is_due;	  /* to be sent again */
	bool is_deleting; /* edgefwd has not confirmed the deletion yet */
	bool is_refused;  /* edgefwd said no, and status shows why */
	UT_hash_handle hh;
};

struct agent_peers {
	struct peer_holder *holders;
	struct peer_sent *sent;
	struct peer_claim *claim; /* the last decision */
	size_t claim_count;
	struct agent_guest guest[AGENT_GUESTS_MAX];
	size_t guest_count;
	/* What the removal records name; read again while has_removals is false. */
	uint8_t (*removed_key)[PEER_KEY_BYTES];
	struct ip_addr *removed_addr;
	size_t removed_count;
	bool has_removals;
	uint64_t met_ms;     /* when records of other nodes began to arrive, 0 = not yet */
	bool is_file_lost;   /* together with the database, and no seed can replace it */
	bool is_stored;	     /* the file is up to date */
	int store_err;	     /* logged already */
	uint64_t retry_ms;   /* when to decide and send again, 0 = no need */
	uint64_t logged_sum; /* of the conflicts that the log has named */
	uv_timer_t move_timer;
	uint64_t own_told_ms; /* when this node published its present key; 0 = at the start */
};

/* peer_claims.c. Replaces `claim`, and updates `holders`. -ENOMEM: the previous decision stands. */
int agent_peers_decide(struct agent *a);
/* Returns the entry, which is added if it is missing; NULL if memory ran out. */
struct peer_holder *agent_peer_holder(struct agent_peers *f, const struct node_id *id);
struct peer_setting agent_guest_setting(const struct agent_guest *g);

/* peer_endpoints.c */
/* Puts the chosen endpoint into the claim. has_name: the peer's record gives its endpoint a DNS name. */
void agent_endpoint_claim(struct peer_holder *h, struct peer_claim *c, bool has_name);
void agent_endpoint_rest(struct peer_search *s); /* ends the search */
void agent_endpoints_tick(struct agent *a);

/* peer_relays.c */
void agent_relay_choose(struct agent *a);
/* After a decision: the peer through which this node reaches `to`, or NULL if it needs none or has none. */
const struct peer_setting *agent_relay_to(const struct agent *a, const struct peer_claim *to);
/* May the device list this node's addresses under a relay, perhaps from an earlier run? */
bool agent_relay_is_possible(const struct agent *a, const struct peer_claim *to);

/* peer_conflicts.c */
void agent_peer_conflicts_log(struct agent *a);

/* peer_file.c */
void agent_peers_load(struct agent *a);
void agent_peers_store(struct agent *a); /* unless is_stored */
/* Notes that the device may have this peer, unless its key is listed. Returns the entry; NULL if memory ran out. */
struct peer_sent *agent_peer_sent(struct agent_peers *f, const struct peer_setting *setting);
void agent_peers_forget(struct agent_peers *f); /* frees both tables */

#endif
