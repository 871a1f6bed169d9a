/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The version of a summary sums over the region's writers, so it falls when an ephemeral one goes. A removal record prevents that
 * for permanent nodes. For ephemeral ones, a delegate rewrites the region's epoch record, whose counter has the same effect. */
#include <string.h>

#include "gossip/core/regions/region.h"

#define OUTDONE_MS 3000 /* a delegate that only lags has caught up by then */

static bool has_live_permanent_member(const struct gossip_core *c)
{
	for (size_t i = 0; i < c->members->ring_count; i++)
		if (c->members->ring[i]->state == GOSSIP_ALIVE &&
		    c->members->ring[i]->tenure == GOSSIP_PERMANENT)
			return true;
	return false;
}

/* Without a permanent node, this node may be the one that is cut off. It then waits for region_on_own_version(). */
void region_on_departure(struct gossip_core *c)
{
	if (!c->regions)
		return;
	c->regions->epoch.has_departure = true;
	c->regions->epoch.is_due |= c->regions->rank >= 0 && has_live_permanent_member(c);
	c->regions->tick_ms = c->now_ms;
}

static bool has_other_permanent_member(const struct gossip_core *c)
{
	for (size_t i = 0; i < c->members->ring_count; i++)
		if (!c->members->ring[i]->is_self &&
		    c->members->ring[i]->tenure == GOSSIP_PERMANENT)
			return true;
	return false;
}

/* This node may have become a delegate after the departure, or have joined a region whose nodes are all gone. It answers only once
 * for each such cause, because the two halves of a split region would outdo each other forever. */
void region_on_own_version(struct gossip_core *c, const struct gossip_version *held)
{
	struct regions *rs = c->regions;

	if (!rs->r[0]->value || gossip_version_cmp(held, &rs->r[0]->version) <= 0 ||
	    !memcmp(held->hash, rs->r[0]->version.hash, sizeof(held->hash))) {
		rs->epoch.outdone_ms = 0;
		return;
	}
	if (!rs->epoch.outdone_ms)
		rs->epoch.outdone_ms = c->now_ms;
	if (c->now_ms < rs->epoch.outdone_ms + OUTDONE_MS ||
	    !(rs->epoch.has_departure ||
	      (!rs->epoch.has_answered && !has_other_permanent_member(c))))
		return;
	rs->epoch.is_due = rs->epoch.has_answered = true;
	rs->epoch.has_departure = false;
	rs->epoch.outdone_ms = 0;
}

const struct rec *region_write_epoch(struct gossip_core *c)
{
	const uint8_t *key = (const uint8_t *)c->cfg.region;
	uint8_t value[16];
	struct mp_buf b = {.p = value, .cap = sizeof(value)};
	msgpack_packer pk;

	if (!c->regions || !c->regions->epoch.is_due || c->records->own->is_removed)
		return NULL;
	/* An unchanged value would be no new version. */
	msgpack_packer_init(&pk, &b, mp_buf_write);
	msgpack_pack_map(&pk, 1);
	msgpack_pack_str_with_body(&pk, "n", 1);
	msgpack_pack_uint64(&pk, c->records->shared_top);
	if (own_write(c, RECORD_KIND_EPOCH, key, strlen(c->cfg.region), value, b.len, false,
		      true) <= 0)
		return NULL;
	c->regions->epoch.is_due = false;
	return table_find(c, &c->self->id, RECORD_KIND_EPOCH, key, strlen(c->cfg.region));
}

bool region_is_own_epoch(const struct gossip_core *c, const struct record *r)
{
	return r->kind == RECORD_KIND_EPOCH && r->key_len == strlen(c->cfg.region) &&
	       !memcmp(r->key, c->cfg.region, r->key_len);
}
