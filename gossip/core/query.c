/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What the caller may ask. Nothing here changes the core. */
#include <assert.h>
#include <string.h>

#include "gossip/core/core.h"

size_t gossip_core_member_count(const struct gossip_core *c)
{
	return c->members->ring_count;
}

void gossip_core_member_at(const struct gossip_core *c, size_t i, struct gossip_member *ret_member)
{
	assert(i < c->members->ring_count);
	member_export(c, c->members->ring[i], ret_member);
}

bool gossip_core_member_get(const struct gossip_core *c, const struct node_id *id,
			    struct gossip_member *ret_member)
{
	const struct member *m = member_get(c, id);

	if (!m)
		return false;
	member_export(c, m, ret_member);
	return true;
}

bool gossip_core_next_record(const struct gossip_core *c, size_t *cursor, struct record *ret_record)
{
	while (*cursor < c->records->rec_count) {
		const struct rec *r = c->records->recs[(*cursor)++];

		if (!table_is_in_force(r))
			continue;
		(void)rblob_read(r->blob, ret_record);
		return true;
	}
	return false;
}

bool gossip_core_get_record(const struct gossip_core *c, const struct node_id *id, uint8_t kind,
			    const char *key, struct record *ret_record)
{
	const struct rec *r;

	if (!id && record_scope_of(kind) != RECORD_SHARED)
		return false;
	r = table_find(c, id, kind, (const uint8_t *)key, strnlen(key, RECORD_KEY_MAX + 1));
	if (!r || !table_is_in_force(r))
		return false;
	(void)rblob_read(r->blob, ret_record);
	return true;
}

bool gossip_core_get_latest(const struct gossip_core *c, uint8_t kind, const char *key,
			    struct record *ret_record)
{
	const struct rec *r = table_find(c, &c->self->id, kind, (const uint8_t *)key,
					 strnlen(key, RECORD_KEY_MAX + 1));

	return r && rblob_read(r->blob, ret_record);
}

uint64_t gossip_core_next_counter(const struct gossip_core *c)
{
	return c->records->shared_top + 1;
}

struct rblob *gossip_core_hold_value(const struct gossip_core *c, const struct record *r)
{
	const struct rec *e = table_find(c, &r->writer, r->kind, r->key, r->key_len);

	if (e && rblob_has_value(e->blob, r->value, r->value_len))
		return ref_get(e->blob);
	return rblob_new(r, e ? e->blob : NULL);
}

bool gossip_core_has_yielded(const struct gossip_core *c, struct gossip_addr *ret_addr)
{
	if (c->is_yielded)
		*ret_addr = c->detector->twin_addr;
	return c->is_yielded;
}

void gossip_core_shared(const struct gossip_core *c, struct gossip_shared *ret_shared)
{
	struct shared_held held, elsewhere;
	const struct node_id *last = shared_held_by_members(c, &held);
	const struct region *region = region_held_by_others(c, &elsewhere);

	*ret_shared = (struct gossip_shared){.tombstones = c->records->shared_tombstones,
					     .floor = c->records->floor};
	if (c->records->shared_tombstones < CORE_SHARED_TOMBSTONES_MAX)
		ret_shared->room = CORE_SHARED_TOMBSTONES_MAX - c->records->shared_tombstones;
	if (c->records->shared_tombstones <= CORE_TOMBSTONES_MAX)
		return;
	if (region && elsewhere.arrival <= held.arrival &&
	    region_holds_up(c, region, elsewhere.arrival)) {
		ret_shared->is_waiting = true;
		memcpy(ret_shared->region, region->name, sizeof(ret_shared->region));
	} else if (last && held.arrival != c->records->arrivals) {
		ret_shared->is_waiting = true;
		ret_shared->whom = *last;
	}
}

void gossip_core_digest(const struct gossip_core *c, uint8_t ret_digest[16])
{
	digest_bytes(&c->records->root, ret_digest);
}

void gossip_core_counters(const struct gossip_core *c, struct gossip_counters *ret_counters)
{
	*ret_counters = c->n;
}
