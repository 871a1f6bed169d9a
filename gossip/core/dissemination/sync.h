/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* gossip/core/dissemination/sync.h - anti-entropy: digests on probes; when one differs for over a second, compare and send what lacks.
 *
 * Three levels: the root on probes; sums of 256 buckets, of nodes by the first byte of their id and of shared records by their
 * key; lists of the buckets that differ (cards, writers' watermarks and sums; keys). Then deltas and cards, and the same from
 * the other side. Where there is little to list, the sums of nodes are left out. Every step is idempotent; a lost one is
 * repeated by the next comparison.
 */
#ifndef GOSSIP_CORE_SYNC_H
#define GOSSIP_CORE_SYNC_H

#include "gossip/core/dissemination/dissem.h"

#define SYNC_CHUNKS_MAX 16 /* stream messages that answer one sync, where the next one can go on */

void sync_put_digest(const struct gossip_core *c, struct wire_out *o);
void sync_on_digest(struct gossip_core *c, struct member *from, const struct wire_msg *msg);
/* The digest in its message is ours, in all parts. */
bool sync_is_same(const struct gossip_core *c, const struct wire_msg *msg);
/* It answered that its digest is the one that we have. */
void sync_on_same(struct gossip_core *c, struct member *from);
/* All that our digest says, in one word; never 0. */
uint64_t sync_word(const struct gossip_core *c);
/* Its last digests were those that we have now: of cards and stored records there is nothing to tell it. */
bool sync_has_all(const struct gossip_core *c, const struct member *m);
/* Begin a comparison now. */
void sync_start(struct gossip_core *c, struct member *to);
/* A delta message has raised a watermark. After a full answer of these, this node asks for the next one at once. */
void sync_on_counted(struct gossip_core *c, struct member *from);
void sync_on_sync(struct gossip_core *c, struct member *from, const struct wire_msg *msg);
void sync_tick(struct gossip_core *c);

/* sync_delta.c */

/* Send what it lacks of what its page lists, and note how much that is. */
void sync_answer(struct gossip_core *c, struct member *from, const struct wire_msg *msg);
/* A message of a comparison with it came; its parts add up. */
void sync_lag_begin(struct gossip_core *c, struct member *m);
/* True: a watermark has risen. */
bool sync_on_delta(struct gossip_core *c, struct member *from, const struct wire_msg *msg);

/* A run of stream messages to one peer. */
struct sync_run {
	struct gossip_core *c;
	struct member *to;
	struct wire_out o;
	unsigned int messages, messages_max;
	bool is_open, is_over; /* over: enough for one answer */
	enum wire_key list;    /* the list that is open, 0 = none */
};
void sync_run_begin(struct sync_run *run, struct gossip_core *c, struct member *to);
void sync_run_flush(struct sync_run *run);
bool sync_run_record(struct sync_run *run, const struct record *r);

/* sync_shared.c */
void shared_bucket_sums(const struct gossip_core *c, uint8_t ret[WIRE_BUCKETS * WIRE_BUCKET_BYTES]);
void shared_on_buckets(struct gossip_core *c, struct member *from, const uint8_t *buckets);
void shared_on_keys(struct gossip_core *c, struct member *from, const struct wire_msg *msg);

#endif
