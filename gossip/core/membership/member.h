/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* gossip/core/membership/member.h - who is in the cluster: signed cards, states, the ring in hash order, conflicts.
 *
 * A card is a member's own signed statement (address, generation, incarnation); it is believed whoever passed it on,
 * and the higher (generation, incarnation) wins. What others think of a member is in failure_detector.h.
 */
#ifndef GOSSIP_CORE_MEMBER_H
#define GOSSIP_CORE_MEMBER_H

#include <uthash.h>

#include "gossip/core/context/context.h"
#include "gossip/core/context/news.h"

#define CORE_SEEDS_MAX 16
#define CORE_FANOUT 250	       /* urgent news goes to so many at most */
#define DIGEST_DIFFERS_MS 1000 /* a mismatch must last this long: under churn there always is one */
#define VOTES_MAX 3

/* What the last comparison with a peer found: for people. */
struct sync_lag {
	uint64_t at_ms;
	size_t writers, records; /* of ours that it lacked: own records, and whose */
	size_t shared;		 /* shared ones */
	size_t ahead;		 /* writers of whom it had more */
};

struct reach_path {	      /* of a member */
	uint64_t bad_ms;      /* since when ours don't get an answer though others' do; 0 = well */
	uint64_t data_bad_ms; /* since when the prober has found its data path silent */
	uint64_t detour_ms;   /* when it last answered only a helper */
	uint64_t flap_ms, gray_ms;
	uint64_t row_ms, row_told; /* when its row came; sequence of ours that it was sent */
	uint64_t row_acked;	   /* sequence of our row in the last probe that it answered */
	uint64_t row_seq, generation;
	uint16_t flaps; /* decaying, in hundredths */
	uint8_t fails, slow_looks;
	bool names_us; /* its row has trouble with us */
};

/* Members live until the core is freed, so pointers to them stay good, unless one is forgotten or evicted (struct member_change). */
struct member {
	UT_hash_handle hh;
	struct node_id id;
	struct wire_card card;
	uint64_t card_hash; /* its share of membership.digest */
	bool has_card;	    /* card.sig is good: it may be passed on */
	bool is_elsewhere;  /* it spoke from another address than its card has */
	bool is_self;
	bool is_refused; /* it has a newer card, whose versions don't fit (protocol_version.h) */
	bool has_other_mode; /* of regions: what it has is not comparable */
	enum gossip_state state;
	enum gossip_tenure tenure;
	uint64_t since_ms, heard_ms, data_heard_ms, conflict_ms;
	uint32_t rtt_us, rtt_var_us;
	struct news news;

	/* Higher layers keep the rest. */

	/* records */
	bool is_removed; /* table_is_removed() */
	bool has_shown;	 /* what it holds of ours (record_recall.c) */
	/* When it last had our very shared records: what we had taken, and the highest counter. */
	uint64_t has_arrival, has_top, has_life;

	/* dissemination */
	uint64_t differs_since_ms, members_differ_since_ms, digest_ms, sync_ms;
	unsigned int counted_chunks; /* its deltas that raised a watermark, since our last page */
	uint64_t burst_ms;	     /* until then it is busy with the last burst (sync_delta.c) */
	bool is_sums_sent;	     /* and not answered yet */
	uint64_t relay_until_ms;     /* it is cut off from a region, and gets all urgent news */
	uint64_t same;		     /* sync_has_all() */
	struct sync_lag lag;
	uint32_t mark;		    /* named by the comparison under way */
	uint8_t told;		    /* how often it was sent our present card */
	uint64_t regions_differ_ms; /* since then its digest of other regions is not ours */

	/* connectivity */
	struct gossip_path path;
	struct reach_path reach;

	/* detector. Two boot nonces that live at once are two nodes with one key. */
	uint64_t nonce, nonce_before, nonce_since_ms;
	unsigned int nonce_strikes;
	uint64_t hold_nonce, hold_ms; /* of a node that claims this id from another address */
	struct node_id voter[VOTES_MAX];
	unsigned int vote_count;
	bool my_vote;
	bool is_vote_near;  /* a voter is in its region or in this node's */
	uint64_t verify_ms; /* since when this node checks the votes by its own probes, or 0 */
	unsigned int my_vote_sends;
	uint64_t my_vote_next_ms;
	uint64_t vote_ms; /* of the last vote */
	uint64_t suspect_until_ms;
	uint64_t asked_ms; /* first unanswered probe for somebody else */
	/* The first and the last probe that it did not answer, while we heard nothing else of it either; 0: heard since. */
	uint64_t try_ms, try_last_ms;
	uint64_t
		unheard_ms; /* first probe since it was heard last, of the time that we ran; 0: none */
};

struct membership {
	struct member *by_id;
	struct member **ring; /* by id, ourselves included */
	size_t ring_count, ring_cap;
	size_t state_count[GOSSIP_LEFT + 1];
	uint64_t digest;  /* of all cards */
	uint64_t changes; /* rises with each change of a card or a state */
	struct news_lists news;
	struct member *speaker; /* whose message is being taken */
	uint64_t any_heard_ms;

	struct gossip_addr seed[CORE_SEEDS_MAX];
	size_t seed_count;
	bool is_joined;

	uint64_t generation_wanted; /* announced to the caller, not yet set */
	uint64_t generation_ms, generation_wait_ms;

	struct { /* protocol_version.h */
		/* live members by what they speak */
		uint32_t lo[WIRE_VERSION_MAX + 1], hi[WIRE_VERSION_MAX + 1];
		uint8_t spoken;
		uint8_t knocks; /* rounds of probes to the seeds */
		/* While a message is being taken, else 0: its version, and ours for another region. */
		uint8_t asked, foreign;
	} version;

	struct gossip_mismatch mismatch[GOSSIP_MISMATCHES_MAX]; /* mismatch.h; newest first */
	size_t mismatch_count;
};

struct member *member_get(const struct gossip_core *c, const struct node_id *id);
struct member *member_by_addr(const struct gossip_core *c, const struct gossip_addr *addr);
bool member_is_at(const struct member *m, const struct gossip_addr *addr);

/* Its card counts in the digest, and goes to the nodes that lack it. */
static inline bool member_is_listed(const struct member *m)
{
	return m->has_card && m->tenure != GOSSIP_DORMANT;
}

/* With region summaries: nodes of this region are not members. */
bool member_is_foreign(const struct gossip_core *c, const char *region);

static inline bool member_same_region(const struct member *a, const struct member *b)
{
	return strcmp(a->card.region, b->card.region) == 0;
}

enum card_result {
	CARD_IGNORED, /* old, forged or refused */
	CARD_OWN,     /* it has this node's id, and was not looked at */
	CARD_FOREIGN, /* it is of another region, and was not looked at */
	CARD_STORED,  /* loaded, or the signature of what was loaded: no news */
	CARD_UPDATED,
	CARD_NEW, /* member_announce() is still to be called */
};
/* What a card did to the table. core_on_member() passes it on to the other layers. */
struct member_change {
	enum card_result result;
	struct member *m;	/* CARD_STORED, CARD_UPDATED, CARD_NEW; else NULL */
	bool has_returned;	/* it was headless or suspect, and is alive */
	struct member *evicted; /* taken out of a full table, or NULL; the caller frees it */
};
/* A card arrived, from whomever; `votes` (may be NULL) is what its bearer thinks of members: a card that comes with the
 * news of its owner's death brings nobody back to life. */
struct member_change member_offer_card(struct gossip_core *c, const struct wire_card *card,
				       const struct wire_list *votes);
/* GOSSIP_FORGOTTEN evicts the member. */
struct member_change member_set_tenure(struct gossip_core *c, struct member *m,
				       enum gossip_tenure tenure);
/* Tells the caller and the mesh of a new member. */
void member_announce(struct gossip_core *c, struct member *m);
/* Make and sign our card anew; `is_bump`: with the next incarnation. Everyone will hear. */
void member_renew_self(struct gossip_core *c, bool is_bump);
/* Someone speaks as us with a higher generation, or with ours and what we never wrote. */
void member_want_generation(struct gossip_core *c, uint64_t heard);
/* ret_change is also set on failure. */
int member_load(struct gossip_core *c, const struct gossip_member *m,
		struct member_change *ret_change);
int member_init(struct gossip_core *c);
/* Its place in the ring. */
size_t member_ring_idx(const struct gossip_core *c, const struct member *m);

/* <0, 0, >0: is (generation, incarnation) older than, the same as, newer than the card we have? */
int member_cmp_version(const struct member *m, uint64_t generation, uint32_t incarnation);
void member_set_state(struct gossip_core *c, struct member *m, enum gossip_state state);
/* A control message came from it. true: it was headless, and is alive. */
bool member_heard(struct gossip_core *c, struct member *m);
/* Its card and state are news for other nodes. */
void member_spread(struct gossip_core *c, struct member *m, enum news_way way);
void member_queue_event(struct gossip_core *c, enum gossip_event_kind kind, const struct member *m,
			enum gossip_state old_state, bool is_new);
/* Two nodes with one identity, name or number: said once in ten seconds. */
void member_conflict(struct gossip_core *c, struct member *m);
bool member_is_card_signed(struct gossip_core *c, const struct wire_card *card);
/* Its digest was heard lately. */
bool member_has_fresh_digest(const struct gossip_core *c, const struct member *m);
/* How far it is, as far as we know: measured, or else as its region's others. */
uint64_t member_rtt_ms(const struct gossip_core *c, const struct member *m);
/* More members are alive than urgent news can be sent to at once. */
bool member_is_mesh_large(const struct gossip_core *c);

/* A random other member that is alive; NULL if none. `not1`, `not2` may be NULL. */
struct member *member_random_alive(struct gossip_core *c, const struct member *not1,
				   const struct member *not2);
/* The next on the ring that is alive, or the one before; NULL if there is none. `not1` may be NULL. */
struct member *member_neighbour(const struct gossip_core *c, const struct member *m, bool is_before,
				const struct member *not1);
/* One after the other, so that none waits for long; NULL: none is in that state. */
struct member *member_next_in(struct gossip_core *c, enum gossip_state state, bool is_dormant,
			      size_t *cursor);
/* Addresses of all others alive, at most `max`: those around `m` on the ring then, or random ones if it is NULL. */
size_t member_live_addrs(struct gossip_core *c, const struct member *m,
			 struct gossip_addr *ret_addrs, size_t max);
void member_export(const struct gossip_core *c, const struct member *m,
		   struct gossip_member *ret_member);
void member_free_all(struct gossip_core *c);

#endif
