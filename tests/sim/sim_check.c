/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "tests/sim/sim_check.h"

#include <assert.h>
#include <string.h>

static void check_origin(const struct gossip_core *c, const struct origin *o)
{
	struct digest sum = {{0, 0}}, gsum = {{0, 0}}, gone = {{0, 0}};
	size_t count = 0, stored = 0;
	struct rec *r;

	TAILQ_FOREACH(r, &o->recs, of_origin)
	{
		count++;
		assert(r->origin == o && node_id_cmp(&r->blob->author->id, &o->id) == 0);
		assert(r->blob->generation <= o->generation);
		assert(!o->is_whole || o == c->records->own ||
		       r->blob->generation == o->generation);
		if (rec_is_stored(r)) {
			digest_add(&sum, &r->hash);
			stored++;
		}
		if (rec_is_in_gsum(r)) {
			digest_add(&gsum, &r->hash);
			assert(r->blob->seq <= o->top);
		}
		if (rec_is_collected(r, o->gone_to))
			digest_add(&gone, &r->hash);
	}
	assert(count == o->rec_count && stored == o->stored_count);
	assert(digest_eq(&sum, &o->sum) && digest_eq(&gsum, &o->gsum) &&
	       digest_eq(&gone, &o->gone));
	assert(o->verified <= o->watermark);
}

static void table_check(const struct gossip_core *c)
{
	struct digest root = {{0, 0}};
	struct origin *o, *next;
	size_t tombstones = 0;
	uint64_t standing = 0, marks = 0;

	assert(c->records->rec_count <= table_max(c) &&
	       HASH_COUNT(c->records->table) == c->records->rec_count);
	assert(HASH_COUNT(c->records->origins) <= GOSSIP_MEMBERS_MAX);
	for (size_t i = 0; i < c->records->rec_count; i++) {
		const struct rec *r = c->records->recs[i];

		assert(r->idx == i);
		assert(record_check(RBLOB_RECORD(r->blob)) == 0);
		tombstones += !r->origin && r->blob->is_tombstone;
		standing += r->origin ? 0 : r->hash.w[0];
		marks += r->origin ? 0 : rec_marks(r);
		assert(r->origin || r->arrival[0] <= c->records->arrivals);
		if (rec_is_stored(r) && (!r->origin || origin_is_listed(r->origin)))
			digest_add(&root, &r->hash);
	}
	assert(digest_eq(&root, &c->records->root));
	assert(tombstones == c->records->shared_tombstones && marks == c->records->shared_marks);
	HASH_ITER(hh, c->records->origins, o, next)
	{
		check_origin(c, o);
		assert(o->rec_count == 0 || o == c->records->own || !table_is_removed(c, &o->id));
		assert(o->share == origin_share(c, o));
		standing += o->share;
	}
	assert(standing == c->records->standing);
	assert(c->records->own->top == c->records->seq &&
	       c->records->own->verified == c->records->seq);
}

void gossip_core_check(const struct gossip_core *c)
{
	size_t count[GOSSIP_LEFT + 1] = {0};

	assert(c->members->ring_count <= GOSSIP_MEMBERS_MAX &&
	       HASH_COUNT(c->members->by_id) == c->members->ring_count);
	for (size_t i = 0; i < c->members->ring_count; i++) {
		const struct member *m = c->members->ring[i];

		assert(i == 0 || node_id_cmp(&c->members->ring[i - 1]->id, &m->id) < 0);
		assert(m->vote_count <= VOTES_MAX);
		assert(m->state != GOSSIP_SUSPECT || m->suspect_until_ms > 0);
		assert(m->card.is_left == (m->state == GOSSIP_LEFT));
		assert(m->is_removed == table_is_removed(c, &m->id));
		count[m->state]++;
	}
	assert(memcmp(count, c->members->state_count, sizeof(count)) == 0);
	assert(c->queues->out_count <= CORE_OUT_MAX && c->queues->out_bytes <= CORE_OUT_BYTES_MAX);
	assert(c->dissem->regions_digest == (c->regions ? region_digest(c) : 0));
	table_check(c);
}
