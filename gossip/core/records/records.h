/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* gossip/core/records/records.h - the state of the records layer: versions in force, their writers, and digests.
 *
 * Memory    a record may go at any time
 */
#ifndef GOSSIP_CORE_RECORDS_H
#define GOSSIP_CORE_RECORDS_H

#include "gossip/core/membership/member.h"

/* Two for each backend that the maps can hold, and room for shared ones and tombstones. Each takes about 350 bytes. */
#define CORE_RECORDS_DEFAULT (1u << 20)
#define CORE_HEAD_MS 1000 /* a statement of what we have is renewed at most this often */
/* Of our own, and of shared records; over it all but the newest half of this are collected. */
#define CORE_TOMBSTONES_MAX 128
/* While they can't be collected, no more deletions are begun here. */
#define CORE_SHARED_TOMBSTONES_MAX 4096

/* A sum of 128-bit hashes: order does not matter, elements can be taken out again. */
struct digest {
	uint64_t w[2];
};
static inline void digest_add(struct digest *d, const struct digest *x)
{
	d->w[0] += x->w[0];
	d->w[1] += x->w[1];
}
static inline void digest_sub(struct digest *d, const struct digest *x)
{
	d->w[0] -= x->w[0];
	d->w[1] -= x->w[1];
}
static inline bool digest_eq(const struct digest *a, const struct digest *b)
{
	return a->w[0] == b->w[0] && a->w[1] == b->w[1];
}
void digest_bytes(const struct digest *d, uint8_t ret[16]);
void digest_from(const uint8_t b[16], struct digest *ret_digest);

struct origin;

/* What others are known to hold of this node's shared records. */
struct shared_held {
	uint64_t arrival; /* the records that arrived here up to this count (rec.arrival) */
	uint64_t top;	  /* they know counters up to this one, and write above it */
};
static inline void shared_held_lower(struct shared_held *held, const struct shared_held *other)
{
	if (other->arrival < held->arrival)
		held->arrival = other->arrival;
	if (other->top < held->top)
		held->top = other->top;
}

struct rec { /* the version in force of one identity */
	UT_hash_handle hh;
	struct rblob *blob;
	struct origin *origin; /* NULL: shared */
	struct digest hash;
	uint32_t idx;	/* in records.recs */
	uint32_t touch; /* last restatement or comparison that named it */
	struct news news;
	TAILQ_ENTRY(rec) of_origin;
	uint64_t arrival[]; /* only a shared record has one: the order in which they were taken */
};
TAILQ_HEAD(rec_list, rec);

/* A writer of own records. Invariants: verified <= watermark; top >= every held seq of `generation`; is_whole: nothing
 * of an older generation is held. */
struct origin {
	UT_hash_handle hh;
	struct node_id id;
	uint64_t generation; /* the highest seen */
	uint64_t watermark;  /* contiguous to here, as far as peers told */
	uint64_t verified;   /* contiguous to here, by our own count or proven by a head */
	uint64_t top;
	uint64_t gc;	  /* tombstones up to here are gone: proven by a head */
	uint64_t gc_told; /* the same, as the peers said whose deltas we counted; >= gc */
	bool is_whole;	  /* a head proved that we hold all of `generation` */
	bool is_closed;	  /* nothing older than `generation` is taken any more, whole or not */
	bool is_disputed; /* signed two contents with one version of this generation, or lived it twice */
	uint8_t unmet; /* so often we were told of all that its head speaks of, and it was not met */
	/* The generation before, and how far it was counted: what was deleted there stays so until the new one is whole. */
	uint64_t former, former_watermark;
	bool is_removed; /* only ever true for ourselves: not part of the digest, not in force */
	bool is_dormant; /* as its member is */
	struct rec *head;
	struct digest sum;  /* all stored-scope records held */
	struct digest gsum; /* those of `generation`, without the head */
	struct digest gone; /* of these, tombstones up to gone_to: what its head lets go */
	uint64_t gone_to;
	size_t stored_count;
	uint64_t share; /* of records.standing */
	struct rec_list recs;
	size_t rec_count;
	uint32_t mark; /* named by the comparison under way */
	uint32_t reset_touch;
	struct node_id reset_from;
	uint64_t reset_at;
	bool is_changed; /* since the caller was told */
	TAILQ_ENTRY(origin) changed;
};
TAILQ_HEAD(origin_list, origin);

/* Its records count in the digests, and go to the nodes that lack them. */
static inline bool origin_is_listed(const struct origin *o)
{
	return !o->is_removed && !o->is_dormant;
}

struct records {
	struct rec *table;
	struct rec **recs;
	size_t rec_count, rec_cap;
	bool is_loading;   /* gossip_core_load_begin() */
	bool is_loaded;	   /* table_loaded() */
	size_t unscrubbed; /* recs below this index may have a signature that the disk has damaged */
	size_t removals;   /* records of that kind */
	struct origin *origins, *own;
	struct origin_list origins_changed;
	struct digest root;
	struct digest bucket[WIRE_BUCKETS];
	struct rec_list shared[WIRE_BUCKETS]; /* the records of each, by rec.of_origin */
	uint64_t
		standing; /* of shared records, and of the lives of writers of own ones: changes seldom */
	uint64_t seq, volatile_seq, shared_top;
	uint64_t
		shared_marks; /* sum over shared records: any that comes or is replaced adds to it */
	uint64_t arrivals;    /* shared records taken */
	uint64_t
		strand_ms; /* when to write tombstones again that nobody else takes, 0 = there are none */
	uint64_t floor; /* of shared tombstones; floor_ms: when to look again */
	uint64_t floor_ms;
	uint64_t floor_rose_ms; /* 0: not in this run */
	/* The floor, and the count of arrivals, when this node last had the same shared records as a permanent node. */
	uint64_t agreed_floor, agreed_arrivals;
	bool is_floor_heard; /* the floor has risen since the store was loaded */
	size_t shared_tombstones;
	uint32_t touch;
	size_t own_tombstones;
	bool is_head_stale;
	uint64_t head_ms;
	bool has_begun;	  /* join was called, the first head may go out */
	bool is_unsaved;  /* see gossip_core_set_unsaved() */
	bool has_agreed;  /* with some member on all records, since the start */
	uint64_t changes; /* rises with each change of a stored record or a watermark */
	struct news_lists news;
	struct {
		bool is_on, is_shown; /* shown: the next generation ends it */
		uint64_t since_ms;    /* somebody was heard; 0: nobody yet */
		uint64_t alone_ms;    /* there is nobody to be heard */
		size_t shown;	      /* members with has_shown */
	} recall;		      /* record_recall.c */
};

#endif
