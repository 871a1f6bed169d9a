/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Counts of live members by the lowest and the highest version that they speak; what is spoken follows from them. */
#include "gossip/core/membership/protocol_version.h"

#include "gossip/core/membership/mismatch.h"

static bool counts(const struct member *m)
{
	return m->state <= GOSSIP_SUSPECT && m->card.version.lo && !m->is_refused;
}

/* The highest of the lowest, and the lowest of the highest, of all who count. */
static struct version_range common(const struct gossip_core *c)
{
	struct version_range r = c->cfg.version;

	for (uint8_t v = 1; v <= WIRE_VERSION_MAX; v++)
		if (c->members->version.lo[v] && v > r.lo)
			r.lo = v;
	for (uint8_t v = WIRE_VERSION_MAX; v >= 1; v--)
		if (c->members->version.hi[v] && v < r.hi)
			r.hi = v;
	return r;
}

static void update(struct gossip_core *c)
{
	uint8_t v = common(c).hi;

	c->members->version.spoken = v < c->cfg.version.lo ? c->cfg.version.lo : v;
}

void version_count(struct gossip_core *c, const struct member *m)
{
	if (counts(m)) {
		c->members->version.lo[m->card.version.lo]++;
		c->members->version.hi[m->card.version.hi]++;
	}
	update(c);
}

void version_discount(struct gossip_core *c, const struct member *m)
{
	if (counts(m)) {
		c->members->version.lo[m->card.version.lo]--;
		c->members->version.hi[m->card.version.hi]--;
	}
}

bool version_allows(const struct gossip_core *c, const struct member *m,
		    const struct wire_card *card)
{
	struct version_range r = common(c);

	if (!card->version.lo || (card->version.lo <= r.hi && card->version.hi >= r.lo))
		return true;
	if (!m || !counts(m))
		return false;
	/* It was the one that held the others back, or drove them. */
	r = c->cfg.version;
	for (uint8_t v = 1; v <= WIRE_VERSION_MAX; v++)
		if (c->members->version.lo[v] > (m->card.version.lo == v) && v > r.lo)
			r.lo = v;
	for (uint8_t v = WIRE_VERSION_MAX; v >= 1; v--)
		if (c->members->version.hi[v] > (m->card.version.hi == v) && v < r.hi)
			r.hi = v;
	return card->version.lo <= r.hi && card->version.hi >= r.lo;
}

bool version_is_known(const struct member *m, uint64_t boot_nonce)
{
	return m && m->card.boot_nonce == boot_nonce && !m->is_refused;
}

bool version_is_heard(const struct gossip_core *c, const struct member *m, uint64_t boot_nonce,
		      unsigned int version)
{
	struct wire_card card = {.version = {(uint8_t)version, (uint8_t)version}};
	const struct version_range *was = &m->card.version;

	if (version_is_known(m, boot_nonce))
		return true;
	return (!was->lo || (version >= was->lo && version <= was->hi)) &&
	       version_allows(c, m, &card);
}

void version_begin(const struct gossip_core *c, struct wire_out *o, uint8_t *buf, size_t cap,
		   enum wire_type type)
{
	uint8_t v = c->members->version.spoken;

	if (type == WIRE_ACK && c->members->version.asked)
		v = c->members->version.asked;
	else if (c->members->version.foreign)
		v = c->members->version.foreign;
	wire_begin_as(o, buf, cap, type, v);
}

bool version_needs_card(const struct gossip_core *c, const struct member *m)
{
	return !m->card.version.lo && c->cfg.version.lo < c->cfg.version.hi;
}

void version_knock(struct gossip_core *c, struct wire_out *o, const struct member *m, uint64_t turn)
{
	const struct version_range *own = &c->cfg.version;
	uint8_t v;

	/* All seeds hear the next version in each round. */
	if (!m)
		turn = c->members->version.knocks;
	v = (uint8_t)(own->lo + turn % (own->hi - own->lo + 1u));
	if (m && m->state <= GOSSIP_SUSPECT && m->card.version.lo)
		v = c->members->version.spoken;
	else if (c->members->version.asked)
		v = c->members->version.asked;
	wire_begin_as(o, c->dgram, sizeof(c->dgram), WIRE_PROBE, v);
}

void version_unread(struct gossip_core *c, const struct gossip_sender *sender,
		    const struct gossip_addr *from, unsigned int version)
{
	c->n.version_mismatches++;
	mismatch_add(c, &(struct gossip_mismatch){.id = sender->id,
						  .addr = *from,
						  .heard_ms = c->now_ms,
						  .version_lo = version,
						  .version_hi = version});
}

void version_refuse_card(struct gossip_core *c, struct member *m, const struct node_id *id,
			 const struct wire_card *card)
{
	c->n.version_mismatches++;
	mismatch_add(c, &(struct gossip_mismatch){.id = *id,
						  .addr = card->addr,
						  .heard_ms = c->now_ms,
						  .version_lo = card->version.lo,
						  .version_hi = card->version.hi,
						  .is_kept_out = true});
	if (!m)
		return;
	version_discount(c, m);
	m->is_refused = true;
	version_count(c, m);
}

uint8_t gossip_core_version(const struct gossip_core *c, struct version_range *ret_own)
{
	if (ret_own)
		*ret_own = c->cfg.version;
	return c->members->version.spoken;
}
