/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Choosing members, and what follows from their fields. Nothing here changes the table. */
#include "gossip/core/membership/member.h"

#include <string.h>

#define AROUND 32	     /* of those around one on the ring, so many stand before it */
#define RTT_FAR_MS 350	     /* another region, of which nobody was measured yet */
#define DIGEST_FRESH_MS 2000 /* an older digest of a member says nothing about now */

bool member_has_fresh_digest(const struct gossip_core *c, const struct member *m)
{
	return c->now_ms < m->digest_ms + DIGEST_FRESH_MS;
}

uint64_t member_rtt_ms(const struct gossip_core *c, const struct member *m)
{
	uint32_t far_us = 0;

	if (m->rtt_us || strcmp(m->card.region, c->cfg.region) == 0)
		return m->rtt_us / 1000;
	/* Its neighbours are as far. */
	for (size_t i = 0; i < c->members->ring_count; i++)
		if (c->members->ring[i]->rtt_us > far_us &&
		    strcmp(c->members->ring[i]->card.region, m->card.region) == 0)
			far_us = c->members->ring[i]->rtt_us;
	return far_us ? far_us / 1000 : RTT_FAR_MS;
}

bool member_is_mesh_large(const struct gossip_core *c)
{
	return c->members->state_count[GOSSIP_ALIVE] > CORE_FANOUT;
}

struct member *member_random_alive(struct gossip_core *c, const struct member *not1,
				   const struct member *not2)
{
	size_t start;

	if (c->members->ring_count == 0)
		return NULL;
	for (unsigned int tries = 0; tries < 8; tries++) {
		struct member *m = c->members->ring[core_random_below(c, c->members->ring_count)];

		if (m->state == GOSSIP_ALIVE && !m->is_self && m != not1 && m != not2)
			return m;
	}
	start = core_random_below(c, c->members->ring_count);
	for (size_t i = 0; i < c->members->ring_count; i++) {
		struct member *m = c->members->ring[(start + i) % c->members->ring_count];

		if (m->state == GOSSIP_ALIVE && !m->is_self && m != not1 && m != not2)
			return m;
	}
	return NULL;
}

struct member *member_neighbour(const struct gossip_core *c, const struct member *m, bool is_before,
				const struct member *not1)
{
	size_t at = member_ring_idx(c, m), step = is_before ? c->members->ring_count - 1 : 1;

	for (size_t i = 1; i < c->members->ring_count; i++) {
		struct member *x;

		at = (at + step) % c->members->ring_count;
		x = c->members->ring[at];
		if (x->state == GOSSIP_ALIVE && x != not1)
			return x;
	}
	return NULL;
}

struct member *member_next_in(struct gossip_core *c, enum gossip_state state, bool is_dormant,
			      size_t *cursor)
{
	if (c->members->state_count[state] == 0)
		return NULL;
	for (size_t i = 0; i < c->members->ring_count; i++) {
		struct member *m = c->members->ring[(*cursor)++ % c->members->ring_count];

		if (m->state == state && !m->is_self && (m->tenure == GOSSIP_DORMANT) == is_dormant)
			return m;
	}
	return NULL;
}

size_t member_live_addrs(struct gossip_core *c, const struct member *m,
			 struct gossip_addr *ret_addrs, size_t max)
{
	size_t start = core_random_below(c, c->members->ring_count), n = 0;

	if (m)
		start = member_ring_idx(c, m) + c->members->ring_count -
			AROUND % c->members->ring_count;

	for (size_t i = 0; i < c->members->ring_count && n < max; i++) {
		const struct member *x = c->members->ring[(start + i) % c->members->ring_count];

		if (x->state <= GOSSIP_SUSPECT && !x->is_self)
			ret_addrs[n++] = x->card.addr;
	}
	return n;
}

void member_export(const struct gossip_core *c, const struct member *m,
		   struct gossip_member *ret_member)
{
	uint64_t since = member_has_fresh_digest(c, m) ? m->differs_since_ms : 0;

	memset(ret_member, 0, sizeof(*ret_member));
	ret_member->id = m->id;
	memcpy(ret_member->pub, m->card.pub, sizeof(ret_member->pub));
	memcpy(ret_member->name, m->card.name, sizeof(ret_member->name));
	memcpy(ret_member->region, m->card.region, sizeof(ret_member->region));
	ret_member->addr = m->card.addr;
	ret_member->has_forwarder = m->card.has_forwarder;
	ret_member->version = m->card.version;
	ret_member->state = m->state;
	ret_member->generation = m->card.generation;
	ret_member->boot_nonce = m->card.boot_nonce;
	ret_member->since_ms = m->since_ms;
	ret_member->heard_ms = m->heard_ms;
	ret_member->data_heard_ms = m->data_heard_ms;
	ret_member->rtt_us = m->rtt_us;
	ret_member->incarnation = m->card.incarnation;
	ret_member->tenure = m->tenure;
	ret_member->is_self = m->is_self;
	ret_member->is_removed = m->is_removed;
	ret_member->is_behind = since && c->now_ms >= since + DIGEST_DIFFERS_MS;
	ret_member->behind_since_ms = since;
	if (ret_member->is_behind) {
		ret_member->lacks_records = m->lag.records;
		ret_member->lacks_writers = m->lag.writers;
		ret_member->lacks_shared = m->lag.shared;
		ret_member->ahead_writers = m->lag.ahead;
	}
}
