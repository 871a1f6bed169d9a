/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The decision runs in stages, from the strongest title to the weakest. A table says who has each key and address so far. */
#include "edge/route/peers.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* One for each key and address that any claim mentions. */
struct title {
	uint8_t is_key;
	uint8_t value[PEER_KEY_BYTES];
	bool is_removed;
	enum peer_part part;
	struct peer_claim *holder; /* NULL = free; of an endpoint, the first of its users */
};

struct decision {
	struct title *title; /* sorted */
	size_t count;
	const struct underlay *underlay;
};

bool peer_has_key(const struct peer_setting *s)
{
	static const uint8_t zero[PEER_KEY_BYTES];

	return memcmp(s->key, zero, sizeof(zero)) != 0;
}

bool peer_has_addr(const struct peer_setting *s, const struct ip_addr *addr)
{
	return !ip_is_zero(addr) && (ip_equal(&s->addr[0], addr) || ip_equal(&s->addr[1], addr));
}

bool peer_is_complete(const struct peer_setting *s)
{
	return peer_has_key(s) && !ip_is_zero(&s->addr[0]);
}

/* ---- the table */

static const struct ip_addr *addr_of(const struct peer_setting *s, enum peer_part part)
{
	return part == PEER_ENDPOINT ? &s->endpoint : &s->addr[part == PEER_ADDR2];
}

static bool has_part(const struct peer_setting *s, enum peer_part part)
{
	return part == PEER_KEY ? peer_has_key(s) : !ip_is_zero(addr_of(s, part));
}

static void copy_part(struct peer_setting *to, const struct peer_setting *from, enum peer_part part)
{
	if (part == PEER_KEY) {
		memcpy(to->key, from->key, sizeof(to->key));
	} else if (part == PEER_ENDPOINT) {
		to->endpoint = from->endpoint;
		to->port = from->port;
	} else {
		to->addr[part == PEER_ADDR2] = *addr_of(from, part);
	}
}

static struct title title_of(const struct peer_setting *s, enum peer_part part)
{
	struct title t = {.is_key = part == PEER_KEY};

	if (t.is_key)
		memcpy(t.value, s->key, sizeof(s->key));
	else
		memcpy(t.value, addr_of(s, part), sizeof(struct ip_addr));
	return t;
}

static int title_cmp(const void *x, const void *y)
{
	const struct title *a = x, *b = y;

	return a->is_key != b->is_key ? a->is_key - b->is_key
				      : memcmp(a->value, b->value, sizeof(a->value));
}

static struct title *find(const struct decision *d, const struct peer_setting *s,
			  enum peer_part part)
{
	const struct title key = title_of(s, part);

	return bsearch(&key, d->title, d->count, sizeof(key), title_cmp);
}

static int make_table(struct decision *d, const struct peer_claim *claim, size_t count,
		      const struct peer_rules *rules)
{
	size_t all = 0;

	d->title = calloc(count * 2 * PEER_PARTS + 1, sizeof(*d->title));
	if (!d->title)
		return -ENOMEM;
	for (size_t i = 0; i < count; i++) {
		const struct peer_claim *c = &claim[i];
		bool has_changed = memcmp(&c->wanted, &c->held, sizeof(c->held)) != 0;

		for (enum peer_part part = 0; part < PEER_PARTS; part++) {
			if (has_part(&c->wanted, part))
				d->title[all++] = title_of(&c->wanted, part);
			if (has_changed && has_part(&c->held, part))
				d->title[all++] = title_of(&c->held, part);
		}
	}
	qsort(d->title, all, sizeof(*d->title), title_cmp);
	for (size_t i = 0; i < all; i++)
		if (!d->count || title_cmp(&d->title[d->count - 1], &d->title[i]) != 0)
			d->title[d->count++] = d->title[i];
	for (size_t i = 0; i < rules->removed_count; i++) {
		struct peer_setting s = {0};
		struct title *t;

		memcpy(s.key, rules->removed_key[i], sizeof(s.key));
		t = find(d, &s, PEER_KEY);
		if (t)
			t->is_removed = true;
	}
	return 0;
}

/* ---- one part of one claim */

static bool takes_over(const struct peer_claim *c, const struct peer_claim *holder)
{
	const struct peer_setting *mine = &c->wanted, *other = &holder->wanted;
	bool has_same_first = ip_equal(&mine->addr[0], &other->addr[0]);

	if (c->kind != PEER_NODE || holder->kind == PEER_SELF)
		return false;
	if (holder->kind == PEER_GUEST)
		return memcmp(mine->key, other->key, sizeof(mine->key))
			       ? has_same_first && !c->is_down
			       : peer_has_addr(mine, &other->addr[0]);
	return holder->is_down && !c->is_down &&
	       (!strcmp(c->name, holder->name) || (c->is_new && has_same_first));
}

static bool is_held(const struct peer_claim *c, const struct peer_setting *s, enum peer_part part)
{
	if (part == PEER_KEY)
		return !memcmp(s->key, c->held.key, sizeof(s->key));
	if (part == PEER_ENDPOINT)
		return ip_equal(&s->endpoint, &c->held.endpoint);
	return peer_has_addr(&c->held, addr_of(s, part));
}

/* What speaks against a value whoever else claims it. */
static struct peer_refusal judge(const struct decision *d, const struct peer_claim *c,
				 const struct peer_setting *s, enum peer_part part)
{
	unsigned int uses;

	if (c->kind == PEER_SELF)
		return (struct peer_refusal){0};
	if (part == PEER_KEY)
		return (struct peer_refusal){
			.reason = find(d, s, part)->is_removed ? PEER_REMOVED : PEER_NOT_REFUSED};
	if (!ip_is_unicast(addr_of(s, part)))
		return (struct peer_refusal){.reason = PEER_NOT_UNICAST};
	uses = underlay_uses(d->underlay, addr_of(s, part));
	if (part == PEER_ENDPOINT)
		uses &= UNDERLAY_MESH;
	if (part == PEER_ADDR && ip_equal(&s->addr[0], &c->held.addr[0]))
		uses &= ~(unsigned int)UNDERLAY_LAN;
	return (struct peer_refusal){.reason = uses ? PEER_IN_UNDERLAY : PEER_NOT_REFUSED,
				     .uses = uses};
}

/* Grants one part of `s`, which is c->wanted or c->held, or returns why not. */
static struct peer_refusal take(const struct decision *d, struct peer_claim *c,
				const struct peer_setting *s, enum peer_part part)
{
	static const struct peer_setting none;
	struct peer_refusal refusal = judge(d, c, s, part);
	struct title *t = find(d, s, part);
	bool is_endpoint = t->holder && t->part == PEER_ENDPOINT;

	if (t->holder && t->holder->kind == PEER_SELF && !is_endpoint)
		return (struct peer_refusal){.reason = PEER_HELD, .holder = t->holder};
	if (refusal.reason)
		return refusal;
	if (is_endpoint && part != PEER_ENDPOINT)
		return (struct peer_refusal){.reason = PEER_IS_ENDPOINT, .holder = t->holder};
	if (t->holder && !is_endpoint) {
		if (part == PEER_ENDPOINT || s != &c->wanted || !takes_over(c, t->holder))
			return (struct peer_refusal){.reason = PEER_HELD, .holder = t->holder};
		copy_part(&t->holder->granted, &none, t->part);
		t->holder->refusal[t->part] =
			(struct peer_refusal){.reason = PEER_HELD, .holder = c};
	}
	/* Several nodes behind one NAT share an endpoint address. */
	if (!is_endpoint) {
		t->holder = c;
		t->part = part;
	}
	copy_part(&c->granted, s, part);
	return refusal;
}

/* ---- stages */

enum stage_who {
	WHO_SELF,
	WHO_HOLDS,	/* it claims what it holds */
	WHO_IS_ON_LINK, /* is_endpoint_local */
	WHO_ANY,
};

static const struct stage {
	enum stage_who who;
	enum peer_part part;
} stages[] = {
	{WHO_SELF, PEER_ADDR},
	{WHO_SELF, PEER_ADDR2},
	{WHO_HOLDS, PEER_KEY},
	{WHO_HOLDS, PEER_ADDR},
	{WHO_HOLDS, PEER_ENDPOINT},
	{WHO_IS_ON_LINK, PEER_ENDPOINT},
	{WHO_HOLDS, PEER_ADDR2},
	{WHO_ANY, PEER_KEY},
	/* A node runs only if it has its first address, whereas nothing checks an endpoint behind a NAT. */
	{WHO_ANY, PEER_ADDR},
	{WHO_ANY, PEER_ENDPOINT},
	{WHO_ANY, PEER_ADDR2},
};

static bool is_due(const struct peer_claim *c, const struct stage *s)
{
	if (!has_part(&c->wanted, s->part) || has_part(&c->granted, s->part))
		return false;
	switch (s->who) {
	case WHO_SELF:
		return c->kind == PEER_SELF;
	case WHO_HOLDS:
		return is_held(c, &c->wanted, s->part);
	case WHO_IS_ON_LINK:
		return c->is_endpoint_local;
	case WHO_ANY:
		break;
	}
	return true;
}

static void keep_held(const struct decision *d, struct peer_claim *c, enum peer_part part)
{
	if (c->kind == PEER_NODE && c->refusal[part].reason && has_part(&c->held, part))
		(void)take(d, c, &c->held, part); /* c->refusal already names the cause */
}

static int claim_cmp(const void *x, const void *y)
{
	const struct peer_claim *a = x, *b = y;

	if (a->kind != b->kind)
		return (int)a->kind - (int)b->kind;
	if (a->is_down != b->is_down)
		return a->is_down - b->is_down;
	return memcmp(&a->id, &b->id, sizeof(a->id));
}

int route_peers_decide(struct peer_claim *claim, size_t count, const struct peer_rules *rules)
{
	struct decision d = {.underlay = rules->underlay};

	qsort(claim, count, sizeof(*claim), claim_cmp);
	if (make_table(&d, claim, count, rules))
		return -ENOMEM;
	for (size_t i = 0; i < count; i++) {
		claim[i].granted = (struct peer_setting){0};
		memset(claim[i].refusal, 0, sizeof(claim[i].refusal));
	}
	for (const struct stage *s = stages; s < stages + sizeof(stages) / sizeof(*s); s++)
		for (struct peer_claim *c = claim; c < claim + count; c++)
			if (is_due(c, s))
				c->refusal[s->part] = take(&d, c, &c->wanted, s->part);
	for (struct peer_claim *c = claim; c < claim + count; c++) {
		keep_held(&d, c, PEER_KEY);
		keep_held(&d, c, PEER_ADDR);
		if (c->kind == PEER_GUEST && !peer_is_complete(&c->granted))
			c->granted = (struct peer_setting){0};
	}
	free(d.title);
	return 0;
}
