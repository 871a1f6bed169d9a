/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Versions of slots, and their deletion by sweeps (gossip/base/sweep.h). */
#include <string.h>

#include "gossip/base/sweep.h"
#include "gossip/core/records/record_table.h"

static bool is_active_sweep(const struct record *r, struct sweep *ret_sweep)
{
	return r->kind == RECORD_KIND_SWEEP && r->key_len == SWEEP_KEY_LEN && !r->is_tombstone &&
	       !sweep_decode(r->value, r->value_len, ret_sweep) && !ret_sweep->is_paused;
}

static bool deletes(const struct sweep *s, const uint8_t *key, const struct record *r)
{
	uint64_t slot;

	return sweep_slot_of(r, &slot) && !memcmp(r->key, key, SWEEP_KEY_LEN) &&
	       sweep_overlaps(s, slot, slot);
}

bool slots_is_swept(const struct gossip_core *c, const struct record *r)
{
	const struct rec *e = table_find(c, &r->writer, RECORD_KIND_SWEEP, r->key, SWEEP_KEY_LEN);
	struct sweep s;

	return e && is_active_sweep(RBLOB_RECORD(e->blob), &s) && deletes(&s, r->key, r);
}

void slots_sweep(struct gossip_core *c, const struct record *r)
{
	struct sweep s;

	if (!is_active_sweep(r, &s))
		return;
	for (size_t i = c->records->rec_count; i-- > 0;)
		if (!c->records->recs[i]->origin &&
		    deletes(&s, r->key, RBLOB_RECORD(c->records->recs[i]->blob)))
			table_drop(c, c->records->recs[i]);
}

/* A summary's version sums the counters of all shared records, and must not fall. A sweep's counter therefore rises by those of
 * the slots that it deletes. Each slot counts its own writes, which keeps that step small. */
uint64_t slots_counter(const struct gossip_core *c, const struct record *r, uint64_t next)
{
	char self[SWEEP_KEY_LEN + 1];
	struct sweep s;
	uint64_t slot;

	if (sweep_slot_of(r, &slot)) {
		const struct rec *e = table_find(c, &r->writer, r->kind, r->key, r->key_len);
		bool is_own = !memcmp(r->key, sweep_key(&r->writer, self), SWEEP_KEY_LEN);

		return (e ? e->blob->seq : 0) + (is_own ? 2 : 1);
	}
	if (!is_active_sweep(r, &s))
		return next;
	for (size_t i = 0; i < c->records->rec_count; i++) {
		const struct rec *e = c->records->recs[i];

		/* The margin covers the writer's part of rec_marks(), and a concurrent write. */
		if (!e->origin && deletes(&s, r->key, RBLOB_RECORD(e->blob)))
			next += e->blob->seq + 2;
	}
	return next;
}
