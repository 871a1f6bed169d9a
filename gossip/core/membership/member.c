/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "gossip/core/membership/member.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "gossip/core/context/queue.h"
#include "gossip/core/membership/mismatch.h"
#include "gossip/core/membership/protocol_version.h"

#define NUMBER_BYTES 4 /* the node number is the first bytes of the id */
#define CONFLICT_EVERY_MS 10000
/* Two nodes with one key would outbid each other for ever: ever more slowly. */
#define GENERATION_WAIT_MS 1000
#define GENERATION_WAIT_MAX_MS 32000
#define GENERATION_REST_MS 60000 /* without a bid for so long the next one is the first again */

struct member *member_get(const struct gossip_core *c, const struct node_id *id)
{
	struct member *m = NULL;

	HASH_FIND(hh, c->members->by_id, id, sizeof(*id), m);
	return m;
}

bool member_is_at(const struct member *m, const struct gossip_addr *addr)
{
	return gossip_addr_eq(&m->card.addr, addr);
}

struct member *member_by_addr(const struct gossip_core *c, const struct gossip_addr *addr)
{
	struct member *best = NULL;

	/* A dead node and its successor may share an address: prefer who lives. */
	for (size_t i = 0; i < c->members->ring_count; i++) {
		struct member *m = c->members->ring[i];

		if (gossip_addr_eq(&m->card.addr, addr) && (!best || m->state < best->state))
			best = m;
	}
	return best;
}

bool member_is_foreign(const struct gossip_core *c, const char *region)
{
	return c->cfg.has_regions && strcmp(c->cfg.region, region) != 0;
}

int member_cmp_version(const struct member *m, uint64_t generation, uint32_t incarnation)
{
	if (generation != m->card.generation)
		return generation < m->card.generation ? -1 : 1;
	if (incarnation != m->card.incarnation)
		return incarnation < m->card.incarnation ? -1 : 1;
	return 0;
}

/* ---- the set of cards has a digest, so that two nodes see when they know different members */

static uint64_t hash_card(const struct member *m)
{
	uint64_t h = 0;
	uint8_t left = m->card.is_left;

	if (!member_is_listed(m))
		return 0;
	core_fnv(&h, m->id.b, sizeof(m->id.b));
	core_fnv(&h, &m->card.generation, sizeof(m->card.generation));
	core_fnv(&h, &m->card.incarnation, sizeof(m->card.incarnation));
	core_fnv(&h, &left, 1);
	h ^= h >> 31;
	return h * 0x9e3779b97f4a7c15ull;
}

static void set_card(struct gossip_core *c, struct member *m, const struct wire_card *card,
		     bool is_signed)
{
	c->members->digest -= m->card_hash;
	version_discount(c, m);
	mismatch_let_in(c, &m->id);
	m->is_refused = false;
	m->card = *card;
	version_count(c, m);
	m->has_card = is_signed;
	m->card_hash = hash_card(m);
	c->members->digest += m->card_hash;
	c->members->changes++;
}

/* ---- ring */

/* Where it is, or would be. */
static size_t ring_place(const struct gossip_core *c, const struct node_id *id)
{
	size_t lo = 0, hi = c->members->ring_count;

	while (lo < hi) {
		size_t mid = lo + (hi - lo) / 2;

		if (node_id_cmp(&c->members->ring[mid]->id, id) < 0)
			lo = mid + 1;
		else
			hi = mid;
	}
	return lo;
}

size_t member_ring_idx(const struct gossip_core *c, const struct member *m)
{
	return ring_place(c, &m->id);
}

/* Ids are sorted, so whoever shares the number is a neighbour. */
static struct member *same_number(const struct gossip_core *c, const struct node_id *id)
{
	size_t at = ring_place(c, id);

	if (at < c->members->ring_count &&
	    memcmp(c->members->ring[at]->id.b, id->b, NUMBER_BYTES) == 0)
		return c->members->ring[at];
	if (at > 0 && memcmp(c->members->ring[at - 1]->id.b, id->b, NUMBER_BYTES) == 0)
		return c->members->ring[at - 1];
	return NULL;
}

static void drop(struct gossip_core *c, struct member *m)
{
	size_t at = member_ring_idx(c, m);

	news_forget(&c->members->news, &m->news);
	c->members->digest -= m->card_hash;
	c->members->state_count[m->state]--;
	c->members->ring_count--;
	memmove(c->members->ring + at, c->members->ring + at + 1,
		(c->members->ring_count - at) * sizeof(struct member *));
	HASH_DEL(c->members->by_id, m);
}

/* The table is full: who left longest ago goes, or else who died. Who lives stays. */
static struct member *evict(struct gossip_core *c)
{
	struct member *worst = NULL;

	for (size_t i = 0; i < c->members->ring_count; i++) {
		struct member *m = c->members->ring[i];

		if (m->state < GOSSIP_DEAD || m->is_self || m == c->members->speaker)
			continue;
		if (!worst || m->state > worst->state ||
		    (m->state == worst->state && m->since_ms < worst->since_ms))
			worst = m;
	}
	if (worst)
		drop(c, worst);
	return worst;
}

static struct member *add(struct gossip_core *c, const struct node_id *id, bool is_gone,
			  struct member **ret_evicted)
{
	size_t at;
	struct member *m;

	/* For one that is gone already nobody has to make room. */
	if (c->members->ring_count >= GOSSIP_MEMBERS_MAX && (is_gone || !(*ret_evicted = evict(c))))
		return NULL;
	at = ring_place(c, id);
	if (c->members->ring_count >= c->members->ring_cap) {
		size_t cap = c->members->ring_cap ? c->members->ring_cap * 2 : 16;
		struct member **ring = realloc(c->members->ring, cap * sizeof(struct member *));

		if (!ring)
			return NULL;
		c->members->ring = ring;
		c->members->ring_cap = cap;
	}
	m = calloc(1, sizeof(*m));
	if (!m)
		return NULL;
	m->id = *id;
	m->state = GOSSIP_ALIVE;
	m->since_ms = c->now_ms;
	c->members->state_count[GOSSIP_ALIVE]++;
	memmove(c->members->ring + at + 1, c->members->ring + at,
		(c->members->ring_count - at) * sizeof(struct member *));
	c->members->ring[at] = m;
	c->members->ring_count++;
	HASH_ADD(hh, c->members->by_id, id, sizeof(m->id), m);
	return m;
}

struct member_change member_set_tenure(struct gossip_core *c, struct member *m,
				       enum gossip_tenure tenure)
{
	c->members->changes++;
	if (tenure == GOSSIP_FORGOTTEN) {
		version_discount(c, m);
		drop(c, m);
		return (struct member_change){.evicted = m};
	}
	m->tenure = tenure;
	c->members->digest -= m->card_hash;
	m->card_hash = hash_card(m);
	c->members->digest += m->card_hash;
	return (struct member_change){.result = CARD_STORED, .m = m};
}

/* State without a word to anyone. */
static void enter_state(struct gossip_core *c, struct member *m, enum gossip_state state)
{
	c->members->state_count[m->state]--;
	version_discount(c, m);
	m->state = state;
	version_count(c, m);
	m->since_ms = c->now_ms;
	c->members->state_count[state]++;
	c->members->changes++;
}

void member_spread(struct gossip_core *c, struct member *m, enum news_way way)
{
	news_add(&c->members->news, &m->news, way, false, c->members->ring_count);
}

void member_queue_event(struct gossip_core *c, enum gossip_event_kind kind, const struct member *m,
			enum gossip_state old_state, bool is_new)
{
	struct gossip_event *e = queue_event(c, kind, NULL);

	if (!e)
		return;
	member_export(c, m, &e->member);
	e->old_state = old_state;
	e->is_new = is_new;
	e->generation = m->card.generation;
}

void member_set_state(struct gossip_core *c, struct member *m, enum gossip_state state)
{
	enum gossip_state old = m->state;

	if (old == state)
		return;
	enter_state(c, m, state);
	m->differs_since_ms = m->members_differ_since_ms = 0;
	member_queue_event(c, GOSSIP_EV_MEMBER, m, old, false);
	member_spread(c, m, NEWS_LAZY);
}

/* ---- cards */

bool member_is_card_signed(struct gossip_core *c, const struct wire_card *card)
{
	uint8_t buf[WIRE_CARD_SIGNED_MAX];
	size_t len = wire_card_signed_bytes(card, buf);

	if (c->cfg.signer.verify(c->cfg.signer.arg, card->pub, buf, len, card->sig) == 0)
		return true;
	c->n.bad_signatures++;
	return false;
}

void member_conflict(struct gossip_core *c, struct member *m)
{
	if (m->conflict_ms && c->now_ms < m->conflict_ms + CONFLICT_EVERY_MS)
		return;
	m->conflict_ms = c->now_ms;
	member_queue_event(c, GOSSIP_EV_CONFLICT, m, m->state, false);
}

static void check_name(struct gossip_core *c, struct member *m)
{
	for (size_t i = 0; i < c->members->ring_count; i++) {
		struct member *x = c->members->ring[i];

		if (x != m && x->state <= GOSSIP_SUSPECT && m->state <= GOSSIP_SUSPECT &&
		    strcmp(x->card.name, m->card.name) == 0)
			member_conflict(c, m);
	}
}

/* Does the bearer of this card say that its owner is dead? */
static bool is_told_dead(const struct node_id *id, const struct wire_card *card,
			 const struct wire_list *votes)
{
	struct wire_list l = votes ? *votes : (struct wire_list){.count = 0};
	struct wire_vote v;

	while (wire_next_vote(&l, &v))
		if (v.state == GOSSIP_DEAD && node_id_cmp(&v.id, id) == 0)
			return v.generation == card->generation &&
			       v.incarnation == card->incarnation;
	return false;
}

static struct member_change new_card(struct gossip_core *c, const struct node_id *id,
				     const struct wire_card *card, bool is_dead)
{
	struct member_change x = {.result = CARD_IGNORED};
	struct member *other = same_number(c, id);

	if (other) {
		/* Maps and rows name nodes by number: the one that was here first keeps it. */
		member_conflict(c, other);
		return x;
	}
	x.m = add(c, id, card->is_left || is_dead, &x.evicted);
	if (!x.m)
		return x;
	set_card(c, x.m, card, true);
	if (card->is_left)
		enter_state(c, x.m, GOSSIP_LEFT);
	else if (is_dead)
		enter_state(c, x.m, GOSSIP_DEAD);
	x.result = CARD_NEW;
	return x;
}

void member_announce(struct gossip_core *c, struct member *m)
{
	member_queue_event(c, GOSSIP_EV_MEMBER, m, m->state, true);
	check_name(c, m);
	member_spread(c, m, NEWS_RELAY);
}

static struct member_change newer_card(struct gossip_core *c, struct member *m,
				       const struct wire_card *card, const struct wire_list *votes)
{
	bool is_news = m->card.generation != card->generation ||
		       m->card.has_forwarder != card->has_forwarder ||
		       !gossip_addr_eq(&m->card.addr, &card->addr);
	enum gossip_state old = m->state, state = GOSSIP_ALIVE;

	if (card->is_left)
		state = GOSSIP_LEFT;
	else if (old == GOSSIP_DEAD && is_told_dead(&m->id, card, votes))
		state = GOSSIP_DEAD;
	set_card(c, m, card, true);
	if (old != state)
		member_set_state(c, m, state);
	else if (is_news)
		member_queue_event(c, GOSSIP_EV_MEMBER, m, old, false);
	member_spread(c, m, NEWS_RELAY);
	return (struct member_change){.result = CARD_UPDATED,
				      .m = m,
				      .has_returned =
					      state == GOSSIP_ALIVE &&
					      (old == GOSSIP_HEADLESS || old == GOSSIP_SUSPECT)};
}

struct member_change member_offer_card(struct gossip_core *c, const struct wire_card *card,
				       const struct wire_list *votes)
{
	const struct member_change ignored = {.result = CARD_IGNORED};
	struct member *m;
	struct node_id id;
	int order;

	c->cfg.signer.id_of(c->cfg.signer.arg, card->pub, &id);
	m = member_get(c, &id);
	if (m == c->self)
		return (struct member_change){.result = CARD_OWN};
	order = m ? member_cmp_version(m, card->generation, card->incarnation) : 1;
	if (member_is_foreign(c, card->region)) {
		if (!m)
			return (struct member_change){.result = CARD_FOREIGN};
		/* Who moves has to be removed first: what it wrote here stands. */
		if (order > 0 && member_is_card_signed(c, card))
			member_conflict(c, m);
		return ignored;
	}
	if (order == 0 && m->has_card) {
		/* A card alone counts: that its bearer shares our doubts about it is not said. */
		if (m->state == GOSSIP_ALIVE)
			news_known(&c->members->news, &m->news);
		return ignored;
	}
	if (order < 0 || !member_is_card_signed(c, card))
		return ignored;
	/* Who goes needn't be understood any more. */
	if (!card->is_left && !version_allows(c, m, card)) {
		version_refuse_card(c, m, &id, card);
		return ignored;
	}
	if (!m)
		return new_card(c, &id, card, is_told_dead(&id, card, votes));
	if (order > 0 || m->state == GOSSIP_LEFT)
		return newer_card(c, m, card, votes);
	/* The same version as the store remembered it adds nothing but the signature. */
	set_card(c, m, card, true);
	return (struct member_change){.result = CARD_STORED, .m = m};
}

void member_renew_self(struct gossip_core *c, bool is_bump)
{
	uint8_t buf[WIRE_CARD_SIGNED_MAX];
	struct wire_card card = c->self->card;

	if (is_bump && card.incarnation < WIRE_INCARNATION_MAX)
		card.incarnation++;
	/* A signer that fails leaves the old card: still true, only not newer. */
	if (c->cfg.signer.sign(c->cfg.signer.arg, buf, wire_card_signed_bytes(&card, buf),
			       card.sig))
		return;
	set_card(c, c->self, &card, true);
	for (size_t i = 0; i < c->members->ring_count; i++)
		c->members->ring[i]->told = 0;
	member_spread(c, c->self, NEWS_ALL);
}

void member_want_generation(struct gossip_core *c, uint64_t heard)
{
	struct gossip_event *e;

	if (heard < c->cfg.generation || heard >= RECORD_SEQ_MAX ||
	    heard < c->members->generation_wanted ||
	    (c->members->generation_ms &&
	     c->now_ms < c->members->generation_ms + c->members->generation_wait_ms))
		return;
	if (!c->members->generation_ms ||
	    c->now_ms >= c->members->generation_ms + GENERATION_REST_MS)
		c->members->generation_wait_ms = GENERATION_WAIT_MS;
	else if (c->members->generation_wait_ms < GENERATION_WAIT_MAX_MS)
		c->members->generation_wait_ms *= 2;
	c->members->generation_ms = c->now_ms;
	c->members->generation_wanted = heard + 1;
	e = queue_event(c, GOSSIP_EV_GENERATION, NULL);
	if (e)
		e->generation = heard + 1;
}

int member_init(struct gossip_core *c)
{
	struct wire_card card = {.addr = c->cfg.addr,
				 .generation = c->cfg.generation,
				 .boot_nonce = c->cfg.boot_nonce,
				 .has_forwarder = c->cfg.has_forwarder,
				 .version = c->cfg.version};
	struct node_id id;

	news_init(&c->members->news);
	c->members->any_heard_ms = c->now_ms;
	c->members->version.spoken = c->cfg.version.lo;
	memcpy(card.pub, c->cfg.pub, sizeof(card.pub));
	memcpy(card.name, c->cfg.name, sizeof(card.name));
	memcpy(card.region, c->cfg.region, sizeof(card.region));
	c->cfg.signer.id_of(c->cfg.signer.arg, c->cfg.pub, &id);
	c->self = add(c, &id, false, NULL);
	if (!c->self)
		return -ENOMEM;
	c->self->is_self = true;
	c->self->nonce = c->cfg.boot_nonce;
	set_card(c, c->self, &card, false);
	member_renew_self(c, false);
	return c->self->has_card ? 0 : -EIO;
}

int member_load(struct gossip_core *c, const struct gossip_member *g,
		struct member_change *ret_change)
{
	struct wire_card card = {.addr = g->addr,
				 .generation = g->generation,
				 .incarnation = g->incarnation,
				 .has_forwarder = g->has_forwarder,
				 .is_left = g->state == GOSSIP_LEFT};
	struct node_id id;
	struct member *m;

	*ret_change = (struct member_change){.result = CARD_IGNORED};
	c->cfg.signer.id_of(c->cfg.signer.arg, g->pub, &id);
	if (node_id_cmp(&id, &g->id) || g->generation > RECORD_SEQ_MAX ||
	    g->incarnation > WIRE_INCARNATION_MAX ||
	    strnlen(g->name, GOSSIP_NAME_MAX) >= GOSSIP_NAME_MAX ||
	    strnlen(g->region, GOSSIP_NAME_MAX) >= GOSSIP_NAME_MAX)
		return -EBADMSG;
	if (node_id_cmp(&id, &c->self->id) == 0 || member_get(c, &id))
		return 0;
	if (member_is_foreign(c, g->region))
		return -EXDEV;
	if (same_number(c, &id))
		return -EEXIST;
	m = add(c, &id, g->state >= GOSSIP_DEAD, &ret_change->evicted);
	if (!m)
		return -ENOSPC;
	memcpy(card.pub, g->pub, sizeof(card.pub));
	memcpy(card.name, g->name, sizeof(card.name));
	memcpy(card.region, g->region, sizeof(card.region));
	set_card(c, m, &card, false);
	/* What it was before we slept is a start; probes tell within seconds. */
	if (g->state == GOSSIP_DEAD || g->state == GOSSIP_LEFT)
		enter_state(c, m, g->state);
	ret_change->result = CARD_STORED;
	ret_change->m = m;
	return 0;
}

/* ---- signs of life */

bool member_heard(struct gossip_core *c, struct member *m)
{
	m->heard_ms = c->members->any_heard_ms = c->now_ms;
	m->asked_ms = m->try_ms = m->unheard_ms = 0;
	if (m->state != GOSSIP_HEADLESS)
		return false;
	member_set_state(c, m, GOSSIP_ALIVE);
	return true;
}

void member_free_all(struct gossip_core *c)
{
	HASH_CLEAR(hh, c->members->by_id);
	for (size_t i = 0; i < c->members->ring_count; i++)
		free(c->members->ring[i]);
	free(c->members->ring);
}
