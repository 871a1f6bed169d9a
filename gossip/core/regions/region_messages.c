/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Messages between regions, and what they bring. */
#include <string.h>

#include "gossip/core/connectivity/reach.h"
#include "gossip/core/context/queue.h"
#include "gossip/core/detector/failure_detector.h"
#include "gossip/core/dissemination/sync.h"
#include "gossip/core/regions/region.h"

#define RTT_SHIFT 3
#define NEW_MS 10000 /* of a region that was heard of so lately more is passed on */
#define RUMOURS 4
#define DIFFERS_MS 1500 /* what differs between two regions must do so for so long */
#define SHARED_EVERY_MS 500
#define SHARED_PEER_MS 2000

void region_open_message(struct gossip_core *c, struct wire_out *o, enum wire_type type)
{
	if (type == WIRE_REGION)
		wire_begin_as(o, c->dgram, sizeof(c->dgram), type, region_version(c));
	else
		wire_begin_as(o, c->stream, sizeof(c->stream), type, region_version(c));
}

void region_send(struct gossip_core *c, struct wire_out *o, const struct gossip_addr *to,
		 size_t to_count)
{
	c->n.region_dgrams_out += to_count;
	dissem_send(c, o, to, to_count);
}

/* ---- what we say */

static uint64_t own_cards_hash(const struct gossip_core *c)
{
	struct member *low[REGION_SPEAKERS];
	size_t count = region_lowest(c, low);
	uint64_t h = 1;

	for (size_t i = 0; i < count; i++)
		core_fnv(&h, &low[i]->card_hash, sizeof(low[i]->card_hash));
	return h;
}

static void add_own_cards(struct gossip_core *c, struct wire_out *o, bool is_self)
{
	struct member *low[REGION_SPEAKERS];
	size_t count = region_lowest(c, low);

	if (is_self)
		(void)wire_add_card(o, &c->self->card);
	for (size_t i = 0; i < count; i++)
		if (low[i]->has_card && (!is_self || !low[i]->is_self))
			(void)wire_add_card(o,
					    &low[i]->card); /* what doesn't fit comes next time */
}

/* One of a third region, another each time: so all come to hear of all regions. Of regions that we have known for a short time
 * more, heard or not: when all start at once, a tunnel that must open first stands between each of them and the next. */
static void add_rumours(struct gossip_core *c, struct wire_out *o, const struct region *not_of)
{
	struct regions *rs = c->regions;
	size_t start = core_random_below(c, rs->count * REGION_SLOTS), n = 0;

	for (size_t tries = 0; tries < rs->count * REGION_SLOTS && n < RUMOURS; tries++) {
		size_t at = (start + tries) % (rs->count * REGION_SLOTS);
		const struct region *r = rs->r[at % rs->count];
		const struct region_slot *s = &r->slot[at / rs->count];
		bool is_new = c->now_ms < r->since_ms + NEW_MS;

		if (r == rs->r[0] || r == not_of || !s->m || table_is_removed(c, &s->m->id))
			continue;
		if (!is_new && (n > 0 || !region_is_heard(c, s)))
			continue;
		if (!wire_add_card(o, &s->m->card))
			return;
		n++;
	}
}

/* A silent node may be one that its region has forgotten. The stranger gets its card only if no other node there is heard. */
static void add_cards_of(const struct gossip_core *c, struct wire_out *o, const struct region *r,
			 const struct node_id *not_id)
{
	const struct region_slot *s, *end = r->slot + REGION_SLOTS;
	bool is_any_heard = false;

	for (s = r->slot; s < end; s++)
		is_any_heard |= region_is_heard(c, s) && node_id_cmp(&s->m->id, not_id) != 0;
	for (s = r->slot; s < end; s++) {
		if (!s->m || !node_id_cmp(&s->m->id, not_id))
			continue;
		if (!is_any_heard || !s->m->heard_ms || region_is_heard(c, s))
			(void)wire_add_card(o, &s->m->card);
	}
}

static void add_state(struct gossip_core *c, struct wire_out *o)
{
	const struct rec *e = region_word_of(c, &c->self->id, REGION_KEY_STATE);

	wire_list_begin(o, WIRE_K_RECORDS);
	if (e && c->regions->rank >= 0)
		(void)wire_add_record(o, RBLOB_RECORD(e->blob));
	wire_list_end(o);
}

static void begin(struct gossip_core *c, struct wire_out *o, uint64_t cookie, unsigned int flags,
		  const struct region *about, const struct node_id *to)
{
	uint64_t digest = 0;
	struct wire_region x;
	uint8_t root[16];

	region_open_message(c, o, WIRE_REGION);
	wire_put_cookie(o, cookie);
	region_shared_root(c, root);
	wire_put_digest(o, root, 0, 0, &digest);
	if (flags)
		wire_put_flags(o, flags);
	wire_list_begin(o, WIRE_K_REGIONS);
	x = region_describe(c, c->regions->r[0]);
	(void)wire_add_region(o, &x); /* first in the packet: fit */
	if (about && about != c->regions->r[0] && !region_has_rival(c, about, to)) {
		x = region_describe(c, about);
		(void)wire_add_region(o, &x);
	}
	wire_list_end(o);
	add_state(c, o);
}

void region_hello(struct gossip_core *c, struct region *r, struct region_slot *s)
{
	bool is_stranger = s->m->heard_ms == 0 || s->told_cards == 0;
	uint64_t hash = own_cards_hash(c);
	struct wire_out o;

	if (!s->cookie)
		s->asked_ms = c->now_ms;
	s->cookie = core_random(c);
	s->sent_ms = c->now_ms;
	begin(c, &o, s->cookie, is_stranger ? WIRE_F_STRANGER : 0, r, &s->m->id);
	region_put_receipt(c, &o, s);
	wire_list_begin(&o, WIRE_K_CARDS);
	if (hash != s->told_cards)
		add_own_cards(c, &o, true);
	add_rumours(c, &o, r);
	wire_list_end(&o);
	s->sent_cards = hash;
	c->n.probes_sent++;
	region_send(c, &o, &s->m->card.addr, 1);
}

/* `s` NULL: we keep no place for it. */
static void answer(struct gossip_core *c, struct region *r, struct region_slot *s,
		   const struct node_id *id, const struct gossip_addr *addr,
		   const struct wire_msg *msg)
{
	struct wire_out o;

	begin(c, &o, msg->cookie, WIRE_F_REPLY, r, id);
	region_put_receipt(c, &o, s);
	wire_list_begin(&o, WIRE_K_CARDS);
	if (msg->flags & WIRE_F_STRANGER) {
		add_own_cards(c, &o, true);
		if (r)
			add_cards_of(c, &o, r, id);
		add_rumours(c, &o, r);
	}
	wire_list_end(&o);
	region_send(c, &o, addr, 1);
}

/* ---- what we hear */

static void measure(struct gossip_core *c, struct region_slot *s)
{
	uint64_t us = (c->now_ms - s->sent_ms) * 1000 + 500;

	if (us > UINT32_MAX / 16)
		us = UINT32_MAX / 16;
	s->m->rtt_us =
		s->m->rtt_us
			? (uint32_t)((((uint64_t)s->m->rtt_us << RTT_SHIFT) - s->m->rtt_us + us) >>
				     RTT_SHIFT)
			: (uint32_t)us;
	reach_on_sample(c, s->m, false);
}

/* `of` is the sender's region, or NULL if that is unknown. Members and third regions pass on only what they have accepted. */
static bool is_source(const struct gossip_core *c, const struct region *r, const struct region *of,
		      const struct node_id *sender)
{
	return !r || r == c->regions->r[0] || (of && of != r) ||
	       region_takes_summary_from(c, r, sender);
}

static void take_entries(struct gossip_core *c, const struct region *of, const struct node_id *from,
			 const struct gossip_addr *addr, const struct wire_msg *msg)
{
	struct wire_list l = msg->regions;
	struct wire_region x;

	while (wire_next_region(&l, &x)) {
		struct region *r = region_find(c, x.name);

		if (is_source(c, r, of, from))
			region_on_entry(c, &x, from, addr);
		else if (!node_id_cmp(&r->newest_from, from))
			r->behind_ms =
				0; /* the version that it has announced is no longer awaited */
	}
}

/* Have they the shared records that we have? */
static void compare_shared(struct gossip_core *c, struct region_slot *s, const struct wire_msg *msg)
{
	uint8_t root[16], sums[WIRE_BUCKETS * WIRE_BUCKET_BYTES];
	struct member *m = s->m;
	struct wire_out o;

	region_shared_root(c, root);
	if (memcmp(root, msg->root, sizeof(root)) == 0) {
		m->differs_since_ms = 0;
		return;
	}
	if (!m->differs_since_ms)
		m->differs_since_ms = c->now_ms;
	if (c->now_ms < m->differs_since_ms + DIFFERS_MS ||
	    c->now_ms < m->sync_ms + SHARED_PEER_MS ||
	    c->now_ms < c->regions->shared_ms + SHARED_EVERY_MS || c->records->own->is_removed)
		return;
	m->sync_ms = c->regions->shared_ms = c->now_ms;
	region_open_message(c, &o, WIRE_SYNC);
	shared_bucket_sums(c, sums);
	wire_put_buckets(&o, sums);
	queue_packet(c, GOSSIP_STREAM, &m->card.addr, 1, c->stream, wire_end(&o));
}

static void on_region(struct gossip_core *c, struct region *r, struct region_slot *s,
		      const struct node_id *id, const struct gossip_addr *addr,
		      const struct wire_msg *msg)
{
	bool is_reply = msg->flags & WIRE_F_REPLY;

	if (s && is_reply && msg->has_cookie && msg->cookie == s->cookie) {
		measure(c, s);
		s->cookie = 0;
		s->told_cards = s->sent_cards;
	}
	if (s && is_reply && msg->has_cookie)
		r->answered_ms = c->now_ms;
	/* A sender that does not hear this node cannot be asked for its summary. */
	if (!s || !region_is_detoured(c, r))
		take_entries(c, r, id, addr, msg);
	if (s && msg->has_digest) {
		region_on_receipt(c, s, msg);
		compare_shared(c, s, msg);
	}
	if (msg->flags & WIRE_F_WANT)
		region_on_wants(c, msg, addr);
	if (msg->has_cookie && !is_reply)
		answer(c, r, s, id, addr, msg);
}

/* The sender's own card, if it shows one: of which region is it? */
static bool find_card(struct gossip_core *c, const struct wire_msg *msg, const struct node_id *id,
		      struct wire_card *ret_card)
{
	struct wire_list l = msg->cards;
	struct node_id x;

	while (wire_next_card(&l, ret_card)) {
		c->cfg.signer.id_of(c->cfg.signer.arg, ret_card->pub, &x);
		if (node_id_cmp(&x, id) == 0)
			return true;
	}
	return false;
}

/* Between regions nobody becomes a member, so nobody is challenged: it would go on for ever. */
static bool on_member_talk(struct gossip_core *c, const struct gossip_sender *sender,
			   const struct gossip_addr *from, const struct wire_msg *msg)
{
	struct wire_card card;
	struct region *r;

	if (find_card(c, msg, &sender->id, &card)) {
		if (!member_is_foreign(c, card.region))
			return false;
		if (msg->type == WIRE_PROBE || (msg->type == WIRE_ACK && msg->has_cookie &&
						suspect_is_awaited(c, msg->cookie)))
			region_offer_card(c, &card);
	} else if (!region_slot_of(c, &sender->id, &r)) {
		return false;
	}
	if (msg->type == WIRE_PROBE && msg->has_cookie)
		suspect_ack_stranger(c, from, msg->cookie);
	return true;
}

static bool is_of_regions(const struct wire_msg *msg)
{
	return msg->type == WIRE_REGION || msg->type == WIRE_SUMMARY || msg->type == WIRE_SYNC ||
	       msg->type == WIRE_KEYS || msg->type == WIRE_DELTA;
}

enum region_sender_kind region_on_stranger(struct gossip_core *c, enum gossip_via via,
					   const struct gossip_sender *sender,
					   const struct gossip_addr *from,
					   const struct wire_msg *msg, struct region **ret_region)
{
	struct region_slot *s;
	struct wire_card card;

	*ret_region = NULL;
	if (!is_of_regions(msg))
		return via == GOSSIP_DGRAM && on_member_talk(c, sender, from, msg)
			       ? REGION_SENDER_DONE
			       : REGION_SENDER_LOCAL;
	if (table_is_removed(c, &sender->id))
		return REGION_SENDER_DONE;
	if (find_card(c, msg, &sender->id, &card)) {
		if (!member_is_foreign(c, card.region))
			return REGION_SENDER_LOCAL; /* it has just come: let it show that it is there */
		region_offer_card(c, &card);
		*ret_region = region_find(c, card.region);
	}
	s = region_slot_of(c, &sender->id, ret_region);
	if (!s)
		return REGION_SENDER_FOREIGN;
	/* The others' cards may take the place of who was not heard. */
	s->m->heard_ms = (*ret_region)->heard_ms = c->now_ms;
	if (msg->type == WIRE_REGION && msg->has_cookie && msg->records.count == 0)
		region_unspoken(c, s);
	return REGION_SENDER_CONTACT;
}

void region_on_foreign(struct gossip_core *c, struct region *r, const struct node_id *id,
		       const struct gossip_addr *from, const struct wire_msg *msg)
{
	struct region_slot *s = region_slot_of(c, id, &r);
	struct region *of = msg->has_summary ? region_find(c, msg->summary.region) : NULL;

	c->members->version.foreign = region_version(c);
	if (msg->type == WIRE_REGION && (msg->flags & WIRE_F_DETOUR))
		region_on_detour(c, s, msg);
	else if (msg->type == WIRE_REGION)
		on_region(c, r, s, id, from, msg);
	else if (s && msg->type == WIRE_SUMMARY && of &&
		 (of == r ? region_takes_summary_from(c, r, id) : region_is_detoured(c, of)))
		region_on_chunk(c, of, id, &msg->summary);
	else if (s && msg->type == WIRE_SYNC && msg->buckets)
		shared_on_buckets(c, s->m, msg->buckets);
	else if (s && msg->type == WIRE_KEYS)
		shared_on_keys(c, s->m, msg);
}

void region_on_message(struct gossip_core *c, struct member *from, const struct gossip_addr *addr,
		       const struct wire_msg *msg)
{
	struct wire_list l = msg->records;
	struct record r;

	/* It gave the cards as news, before. Of ours there are views, of others states. */
	while (wire_next_record(&l, &r)) {
		c->cfg.signer.id_of(c->cfg.signer.arg, r.pub, &r.writer);
		if (r.kind == REGION_KIND && member_get(c, &r.writer))
			c->regions->is_dirty |= table_offer(c, &r, TABLE_SYNCED, 0) > 0;
		else
			(void)region_offer_state(c, &r);
	}
	if (msg->type == WIRE_REGION) {
		/* A mate that takes us for another region's is answered as by one. */
		on_region(c, c->regions->r[0], NULL, &from->id, addr, msg);
		return;
	}
	if (msg->has_summary) {
		struct region *region = region_find(c, msg->summary.region);

		if (!region && (msg->summary.region[0]))
			region = region_get(c, msg->summary.region);
		if (region && region != c->regions->r[0])
			region_on_chunk(c, region, &from->id, &msg->summary);
		return;
	}
	region_on_list(c, from, msg);
}
