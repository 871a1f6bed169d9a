/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* gossip/core/detector/probe.h - probes of every kind; what they find out goes to failure_detector.c as a vote, a state or local health.
 *
 * Own       PROBE -> ack. None in time: a burst of direct probes, requests to helpers and data-path pings every 30 ms for
 *           120 ms. Then: an ack by anyone ends it; only the kernel answered: headless; nothing did: a vote.
 * Asked     a probe for somebody else; what comes back is passed on
 * Retry     one probe without consequences when it fails
 * Late      a failed burst whose answer would still tell how far it is
 * Challenge, join   to addresses whose node we don't know
 */
#ifndef GOSSIP_CORE_PROBE_H
#define GOSSIP_CORE_PROBE_H

#include "gossip/core/membership/member.h"

#define PROBE_INTERVAL_MS 225
#define ASKED_FRESH_MS 1000 /* a helper's probe older than this says nothing about now */
#define PROBE_WARM_MS 60000 /* heard so lately: the tunnel between us is up */
#define JOIN_WAIT_MS 500
#define JOIN_WAIT_MAX_MS 5000
#define SEEDS_AGAIN_MS 10000

#define PROBES_MAX 512 /* a helper between two regions works for all their nodes */
#define PROBES_OWN_MAX 128

enum probe_helper {
	HELPER_BEFORE, /* the target's neighbours on the ring, whose tunnels to it are in use */
	HELPER_AFTER,
	HELPER_RANDOM, /* if the target is in another region, preferably there */
	HELPER_THIRD,  /* the best one in neither this node's region nor the target's */
	HELPER_SPARE,  /* a second one, preferably in another such region */
	PROBE_HELPERS = HELPER_SPARE + 3 /* each of the rest is in a further region */
};

enum probe_role {
	PROBE_FREE,
	PROBE_OWN,
	PROBE_ASKED,
	PROBE_CHALLENGE,
	PROBE_JOIN,
	PROBE_RETRY,
	PROBE_LATE
};

struct probe {
	enum probe_role role;
	struct member *m; /* NULL: challenge, join */
	struct gossip_addr addr;
	uint64_t cookie;
	uint64_t said;	  /* the digest in it, as sync_word(); 0: not sent yet, or they differed */
	uint64_t row_seq; /* of this node's row, which the target has if it answers; 0 = unknown */
	uint64_t sent_ms, next_ms;
	uint64_t detour_ms; /* when answers through third regions are overdue; 0: do not wait */
	unsigned int stage; /* 0: first probe is out; 1..: rounds of the burst done */
	unsigned int sends;
	bool is_data_acked, is_pinged, is_helped;
	struct member *helper[PROBE_HELPERS];
	struct member *requester; /* asked */
	uint64_t requester_cookie;
	unsigned int acks_owed;
};

struct detector {
	struct probe probe[PROBES_MAX];
	size_t probe_top; /* from here on all are free */
	uint64_t probe_next_ms, scan_next_ms, retry_next_ms;
	size_t retry_at[3]; /* in the ring: which of the dead, of the headless, is tried next */
	unsigned int probe_count;
	unsigned int health;	/* Lifeguard's: 0 is well */
	uint64_t unanswered_ms; /* the first of our probes since any had an answer, 0 = none */
	uint64_t stood_ms;	/* how long we stood still, all gaps together */
	uint64_t stirred_ms;	/* when there was last a reason to probe quickly */
	uint64_t rested_ms;	/* when a regular probe was last left out */
	uint64_t changes;	/* membership.changes at the last regular probe */
	uint64_t refuted_ms;
	uint64_t join_next_ms;
	uint32_t join_wait_ms;

	/* another machine with our key (duplicate_id.h) */
	bool is_taken; /* somebody answered us as who we are */
	struct gossip_addr twin_addr;
	uint64_t twin_cookie, twin_next_ms, twin_heard_ms;
};

/* Does silence say something of it? A tunnel that was not in use for minutes has to be made anew, and until then loses all. */
bool probe_is_path_known(const struct gossip_core *c, const struct member *m);
void probe_start(struct gossip_core *c, struct member *m);
void probe_burst(struct gossip_core *c, struct member *m);
void probe_once(struct gossip_core *c, struct member *m);
/* The same once more, if it is not answered yet. */
void probe_again(struct gossip_core *c, struct member *m);
/* An ack that shows nothing but the card that we know its sender by. */
void probe_ack_held(struct gossip_core *c, struct member *m, const struct gossip_addr *addr,
		    uint64_t cookie);
/* It goes: nothing may point to it. */
void probe_forget(struct gossip_core *c, struct member *m);
void probe_join(struct gossip_core *c);
/* Those that no member is: they may belong to another half, which began without us. */
void probe_unmet_seeds(struct gossip_core *c);
void probe_tick(struct gossip_core *c);
uint64_t probe_deadline(const struct gossip_core *c);
void probe_void_all(struct gossip_core *c);
/* After a freeze of this process: cancels open probes, except those to members that had not answered for seconds before. */
void probe_void(struct gossip_core *c);
/* It was asked for seconds in which we ran, and did not answer once. */
bool probe_is_unheard(const struct gossip_core *c, const struct member *m);

/* probe_helpers.c */
void probe_choose_helpers(struct gossip_core *c, struct probe *p);
bool probe_is_helper_due(const struct probe *p, enum probe_helper kind); /* in this round */

/* failure_detector.c */
void suspect_cast_vote(struct gossip_core *c, struct member *m);
void suspect_health(struct gossip_core *c, int change);

#endif
