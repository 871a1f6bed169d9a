/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "gossip/core/dissemination/dissem.h"

#include "gossip/core/context/queue.h"
#include "gossip/core/dissemination/sync.h"
#include "gossip/core/membership/protocol_version.h"

#define DEATHS_BYTES 200 /* kept free of records: deaths always find room */
#define DEATH_LOOKS 64	 /* members looked at for a death to tell again */
#define MISSES_MAX 4	 /* after so many that don't fit we stop looking */
#define PICK_MAX 64	 /* members looked at for a packet when any is in doubt: votes are small */
#define PICK_FEW 16	 /* more cards or records than fit */
#define TOLD_TIMES 2	 /* a member is sent our card so often after it changed */
#define SEALED_EXTRA 100 /* what the seal adds */
#define REFILL_MAX_MS (2 * CORE_URGENT_BURST_BYTES / (CORE_URGENT_BYTES_S / 1000))
#define RELAYS 2      /* by each who hears urgent news */
#define RELAYS_MANY 5 /* if it could not go to all: two would leave one in twenty to the probes */

void dissem_send(struct gossip_core *c, struct wire_out *o, const struct gossip_addr *to,
		 size_t to_count)
{
	size_t len = wire_end(o);

	queue_packet(c, GOSSIP_DGRAM, to, to_count, o->b.p, len);
}

static struct wire_vote vote_on(const struct member *m, enum gossip_state state)
{
	return (struct wire_vote){.id = m->id,
				  .generation = m->card.generation,
				  .incarnation = m->card.incarnation,
				  .state = state};
}

bool dissem_vote_on(const struct member *m, struct wire_vote *ret_vote)
{
	*ret_vote = vote_on(m, m->state);
	return m->state == GOSSIP_HEADLESS || m->state == GOSSIP_SUSPECT || m->state == GOSSIP_DEAD;
}

static void send_vote(struct gossip_core *c, struct wire_vote v, const struct gossip_addr *to,
		      size_t to_count)
{
	struct wire_out o;

	version_begin(c, &o, c->dgram, sizeof(c->dgram), WIRE_NEWS);
	wire_list_begin(&o, WIRE_K_VOTES);
	(void)wire_add_vote(&o, &v); /* an empty datagram has room */
	wire_list_end(&o);
	dissem_send(c, &o, to, to_count);
}

void dissem_vote(struct gossip_core *c, const struct member *m, enum gossip_state state)
{
	struct gossip_addr to[GOSSIP_FANOUT_MAX];

	send_vote(c, vote_on(m, state), to, member_live_addrs(c, m, to, CORE_FANOUT));
}

/* Any other vote would also lengthen the member's own timeouts. */
void dissem_warn(struct gossip_core *c, const struct member *m)
{
	send_vote(c, vote_on(m, GOSSIP_HEADLESS), &m->card.addr, 1);
}

/* ---- filling a packet */

struct picked {
	struct member *m[PICK_MAX];
	size_t count;
};

static void pick_members(struct gossip_core *c, struct picked *ret, const struct member *dest)
{
	bool is_doubt = c->members->state_count[GOSSIP_HEADLESS] +
				c->members->state_count[GOSSIP_SUSPECT] +
				c->members->state_count[GOSSIP_DEAD] >
			0;
	size_t max = is_doubt ? PICK_MAX : PICK_FEW;
	struct news *x;

	ret->count = 0;
	TAILQ_FOREACH(x, &c->members->news.lazy, lazy)
	{
		struct member *m = NEWS_OWNER(struct member, x);

		if (ret->count >= max)
			break;
		if (m != dest)
			ret->m[ret->count++] = m;
	}
}

/* One whom we hold dead, another each time; NULL: none was met this time. Deaths are told again and again, so that who missed
 * the news of one learns of it from its neighbours on the ring. */
static const struct member *next_death(struct gossip_core *c)
{
	if (c->members->state_count[GOSSIP_DEAD] == 0)
		return NULL;
	for (unsigned int i = 0; i < DEATH_LOOKS; i++) {
		const struct member *m =
			c->members->ring[c->dissem->death_next++ % c->members->ring_count];

		if (m->state == GOSSIP_DEAD && m->has_card)
			return m;
	}
	return NULL;
}

static void fill_votes(struct gossip_core *c, struct wire_out *o, const struct picked *p,
		       struct member *dest)
{
	const struct member *dead;
	struct wire_vote v;

	wire_list_begin(o, WIRE_K_VOTES);
	/* Whom we suspect hears it from us first: it can refute at once. */
	if (dissem_vote_on(dest, &v))
		(void)wire_add_vote(o, &v); /* first in the packet: fits */
	for (size_t i = 0; i < p->count; i++)
		if (dissem_vote_on(p->m[i], &v) && !wire_add_vote(o, &v))
			break;
	dead = next_death(c);
	if (dead && dead != dest && !dead->news.is_lazy) {
		v = vote_on(dead, GOSSIP_DEAD);
		(void)wire_add_vote(o, &v); /* full of others: the next packet */
	}
	wire_list_end(o);
}

static void fill_cards(struct gossip_core *c, struct wire_out *o, const struct picked *p,
		       struct member *dest)
{
	bool has_all = dest && sync_has_all(c, dest);
	unsigned int misses = 0;

	wire_list_begin(o, WIRE_K_CARDS);
	if (!dest || dest->told < TOLD_TIMES) {
		if (wire_add_card(o, &c->self->card) && dest)
			dest->told++;
	}
	/* It has lost its memory and moved: what it doesn't know of itself can't reach it where it was. */
	if (dest && dest->is_elsewhere && dest->has_card)
		(void)wire_add_card(o, &dest->card);
	for (size_t i = 0; i < p->count && misses < MISSES_MAX; i++) {
		struct member *m = p->m[i];

		if (!m->has_card || has_all || wire_add_card(o, &m->card))
			news_sent_lazy(&c->members->news, &m->news);
		else
			misses++;
	}
	wire_list_end(o);
}

/* Our own row of reachability, to who wasn't sent this version: volatile records are in no digest, so newcomers must be told. */
static void fill_row(struct gossip_core *c, struct wire_out *o, struct member *dest)
{
	const struct rec *r = table_find(c, &c->self->id, REACH_KIND, (const uint8_t *)REACH_KEY,
					 sizeof(REACH_KEY) - 1);

	if (!r || !dest || dest->reach.row_told == r->blob->seq || r->news.is_lazy)
		return;
	if (wire_add_record(o, RBLOB_RECORD(r->blob)))
		dest->reach.row_told = r->blob->seq;
}

static void fill_records(struct gossip_core *c, struct wire_out *o, struct member *dest)
{
	bool has_all = sync_has_all(c, dest);
	struct rec *picked[PICK_FEW];
	struct news *x;
	unsigned int misses = 0;
	size_t n = 0;

	TAILQ_FOREACH(x, &c->records->news.lazy, lazy)
	{
		if (n >= PICK_FEW)
			break;
		picked[n++] = NEWS_OWNER(struct rec, x);
	}
	wire_list_begin(o, WIRE_K_RECORDS);
	for (size_t i = 0; i < n && misses < MISSES_MAX; i++) {
		/* What it has counts as told: at rest news cost nothing, and die as fast. */
		if ((has_all && rec_is_stored(picked[i])) ||
		    wire_add_record(o, RBLOB_RECORD(picked[i]->blob)))
			news_sent_lazy(&c->records->news, &picked[i]->news);
		else
			misses++;
	}
	fill_row(c, o, dest);
	wire_list_end(o);
}

void dissem_fill(struct gossip_core *c, struct wire_out *o, struct member *dest)
{
	struct picked p;

	/* Strangers get our card and nothing more. */
	if (!dest) {
		p.count = 0;
		fill_cards(c, o, &p, NULL);
		return;
	}
	pick_members(c, &p, dest);
	fill_votes(c, o, &p, dest);
	/* Cards take at most half of what is left; records must leave room for the next deaths. */
	if (!TAILQ_EMPTY(&c->records->news.lazy) && wire_room(o) > 2 * DEATHS_BYTES) {
		size_t cap = o->b.cap;

		o->b.cap = o->b.len + wire_room(o) / 2;
		fill_cards(c, o, &p, dest);
		o->b.cap = cap;
	} else {
		fill_cards(c, o, &p, dest);
	}
	fill_records(c, o, dest);
}

/* ---- urgent news */

/* As many urgent records of one way as fit. false: there was none. */
static bool pack_urgent_records(struct gossip_core *c, struct wire_out *o, bool is_all)
{
	struct news *x, *next;
	bool any = false;

	wire_list_begin(o, WIRE_K_RECORDS);
	for (x = TAILQ_FIRST(&c->records->news.urgent); x; x = next) {
		struct record v = *RBLOB_RECORD(NEWS_OWNER(struct rec, x)->blob);

		next = TAILQ_NEXT(x, urgent);
		if (x->is_for_all != is_all)
			continue;
		v.is_urgent = true;
		if (!wire_add_record(o, &v))
			break;
		news_sent_urgent(&c->records->news, x);
		any = true;
	}
	wire_list_end(o);
	return any;
}

static bool pack_urgent_members(struct gossip_core *c, struct wire_out *o, bool is_all)
{
	struct member *packed[PICK_MAX];
	struct news *x, *next;
	struct wire_vote v;
	size_t n = 0;

	wire_list_begin(o, WIRE_K_CARDS);
	for (x = TAILQ_FIRST(&c->members->news.urgent); x && n < PICK_MAX; x = next) {
		struct member *m = NEWS_OWNER(struct member, x);

		next = TAILQ_NEXT(x, urgent);
		if (x->is_for_all != is_all)
			continue;
		if (m->has_card && wire_room(o) > DEATHS_BYTES && wire_add_card(o, &m->card))
			packed[n++] = m;
		else if (m->has_card)
			break;
		news_sent_urgent(&c->members->news, x);
	}
	wire_list_end(o);
	wire_list_begin(o, WIRE_K_VOTES);
	for (size_t i = 0; i < n; i++)
		if (dissem_vote_on(packed[i], &v))
			(void)wire_add_vote(o, &v); /* room was kept */
	wire_list_end(o);
	return n > 0;
}

static size_t choose_relays(struct gossip_core *c, struct gossip_addr to[CORE_FANOUT])
{
	size_t want = member_is_mesh_large(c) ? RELAYS_MANY : RELAYS, n = 0;
	struct member *m, *last = NULL;

	while (n < want && (m = member_random_alive(c, last, NULL))) {
		to[n++] = m->card.addr;
		last = m;
	}
	for (size_t i = 0; c->now_ms < c->dissem->relay_until_ms && i < c->members->ring_count; i++)
		if (c->now_ms < c->members->ring[i]->relay_until_ms && n < CORE_FANOUT)
			to[n++] = c->members->ring[i]->card.addr;
	return n;
}

/* One packet of urgent news: ours goes to everyone, another's to two. false: nothing is left. */
static bool flush_one(struct gossip_core *c, bool is_all)
{
	struct gossip_addr to[GOSSIP_FANOUT_MAX];
	struct wire_out o;
	size_t n;
	bool any;

	version_begin(c, &o, c->dgram, sizeof(c->dgram), WIRE_NEWS);
	any = pack_urgent_members(c, &o, is_all);
	any |= pack_urgent_records(c, &o, is_all);
	if (!any)
		return false;
	n = is_all ? member_live_addrs(c, NULL, to, CORE_FANOUT) : choose_relays(c, to);
	dissem_send(c, &o, to, n);
	c->dissem->urgent_bytes -= (int64_t)(n * (o.b.len + SEALED_EXTRA));
	return true;
}

static bool is_urgent_waiting(const struct gossip_core *c)
{
	return !TAILQ_EMPTY(&c->records->news.urgent) || !TAILQ_EMPTY(&c->members->news.urgent);
}

static void refill(struct gossip_core *c)
{
	uint64_t ms = c->now_ms - c->dissem->urgent_ms;

	c->dissem->urgent_ms = c->now_ms;
	if (ms > REFILL_MAX_MS)
		ms = REFILL_MAX_MS;
	c->dissem->urgent_bytes += (int64_t)ms * (CORE_URGENT_BYTES_S / 1000);
	if (c->dissem->urgent_bytes > CORE_URGENT_BURST_BYTES)
		c->dissem->urgent_bytes = CORE_URGENT_BURST_BYTES;
}

void dissem_flush(struct gossip_core *c)
{
	refill(c);
	/* Telling and relaying empty the queues, one packet at a time; each takes at least one entry. */
	while (c->dissem->urgent_bytes > 0 && flush_one(c, true))
		;
	while (c->dissem->urgent_bytes > 0 && flush_one(c, false))
		;
}

uint64_t dissem_deadline(const struct gossip_core *c)
{
	if (!is_urgent_waiting(c))
		return UINT64_MAX;
	if (c->dissem->urgent_bytes > 0)
		return c->now_ms;
	return c->dissem->urgent_ms + 1 +
	       (uint64_t)-c->dissem->urgent_bytes / (CORE_URGENT_BYTES_S / 1000);
}
