/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "gossip/core/records/record_table.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "gossip/core/context/queue.h"
#include "gossip/base/hash_table.h"

void digest_bytes(const struct digest *d, uint8_t ret[16])
{
	for (unsigned int i = 0; i < 16; i++)
		ret[i] = (uint8_t)(d->w[i / 8] >> (8 * (i % 8)));
}

void digest_from(const uint8_t b[16], struct digest *ret_digest)
{
	*ret_digest = (struct digest){{0, 0}};
	for (unsigned int i = 0; i < 16; i++)
		ret_digest->w[i / 8] |= (uint64_t)b[i] << (8 * (i % 8));
}

unsigned int table_bucket_of(uint8_t kind, const void *key, size_t key_len)
{
	uint64_t h = 0;

	core_fnv(&h, &kind, 1);
	core_fnv(&h, key, key_len);
	h ^= h >> 32;
	return (unsigned int)((h ^ h >> 16 ^ h >> 8) % WIRE_BUCKETS);
}

struct rec *table_find(const struct gossip_core *c, const struct node_id *writer, uint8_t kind,
		       const uint8_t *key, size_t key_len)
{
	union record_id_room room;
	struct rec *r = NULL;
	size_t len;

	if (key_len > RECORD_KEY_MAX)
		return NULL;
	len = record_id_fill(writer, kind, key, key_len, &room.id);
	HASH_FIND(hh, c->records->table, room.bytes, len, r);
	return r;
}

struct origin *table_origin(const struct gossip_core *c, const struct node_id *id)
{
	struct origin *o = NULL;

	HASH_FIND(hh, c->records->origins, id, sizeof(*id), o);
	return o;
}

static bool is_dormant(const struct member *m)
{
	return m && m->tenure == GOSSIP_DORMANT;
}

static struct origin *origin_add(struct gossip_core *c, const struct node_id *id)
{
	struct origin *o;

	if (HASH_COUNT(c->records->origins) >= GOSSIP_MEMBERS_MAX)
		return NULL;
	o = calloc(1, sizeof(*o));
	if (!o)
		return NULL;
	o->id = *id;
	o->is_dormant = is_dormant(member_get(c, id));
	TAILQ_INIT(&o->recs);
	HASH_ADD(hh, c->records->origins, id, sizeof(o->id), o);
	return o;
}

int table_init(struct gossip_core *c)
{
	for (size_t i = 0; i < WIRE_BUCKETS; i++)
		TAILQ_INIT(&c->records->shared[i]);
	TAILQ_INIT(&c->records->origins_changed);
	news_init(&c->records->news);
	c->records->head_ms = c->now_ms;
	c->records->is_head_stale = true;
	c->records->recall.is_on = c->cfg.has_lost_records;
	c->records->own = origin_add(c, &c->self->id);
	if (!c->records->own)
		return -ENOMEM;
	c->records->own->generation = c->cfg.generation;
	c->records->own->is_whole = true;
	return 0;
}

bool table_is_in_force(const struct rec *r)
{
	return !r->blob->is_tombstone && !(r->origin && r->origin->is_removed);
}

void table_spread(struct gossip_core *c, struct rec *r, enum news_way way)
{
	/* What is not stored will be written anew before long. */
	bool is_told = !rec_is_stored(r) || way == NEWS_SOME ||
		       (way != NEWS_LAZY && !member_is_mesh_large(c));

	news_add(&c->records->news, &r->news, way, is_told, c->members->ring_count);
}

/* ---- sums */

uint64_t origin_life(const struct gossip_core *c, const struct node_id *id)
{
	const struct origin *o = table_origin(c, id);
	const struct member *m = member_get(c, id);
	uint64_t head = o && o->head ? o->head->blob->generation : 0;

	return m && m->card.generation > head ? m->card.generation : head;
}

uint64_t origin_share(const struct gossip_core *c, const struct origin *o)
{
	uint64_t h = 0, life = origin_life(c, &o->id);

	if (!origin_is_listed(o) || o->stored_count == 0)
		return 0;
	core_fnv(&h, o->id.b, sizeof(o->id.b));
	core_fnv(&h, &life, sizeof(life));
	return h * 0x9e3779b97f4a7c15ull;
}

void origin_standing(struct gossip_core *c, struct origin *o)
{
	c->records->standing -= o->share;
	o->share = origin_share(c, o);
	c->records->standing += o->share;
}

void table_note_member(struct gossip_core *c, const struct node_id *id)
{
	struct origin *o = table_origin(c, id);
	struct member *m = member_get(c, id);

	if (o && o->is_dormant != is_dormant(m)) {
		o->is_dormant = !o->is_dormant;
		(o->is_dormant ? digest_sub : digest_add)(&c->records->root, &o->sum);
		c->records->changes++;
	}
	if (o)
		origin_standing(c, o);
	if (m)
		m->is_removed = table_is_removed(c, id);
}

#define MARKS_SEQ_MAX (1ull << 32) /* so that no single one fills the sum */

/* More for each version of a record that wins over another one: a higher counter, or the same by a higher writer. */
uint64_t rec_marks(const struct rec *r)
{
	const struct rblob *x = r->blob;
	uint64_t seq = x->seq < MARKS_SEQ_MAX ? x->seq : MARKS_SEQ_MAX;

	return seq << 16 | (uint64_t)x->author->id.b[0] << 8 | x->author->id.b[1];
}

static void sums_change(struct gossip_core *c, struct rec *r, bool is_added)
{
	void (*op)(struct digest * d, const struct digest *x) = is_added ? digest_add : digest_sub;
	struct origin *o = r->origin;

	if (!rec_is_stored(r))
		return;
	c->records->changes++;
	if (!o) {
		if (r->blob->id.kind == RECORD_KIND_REMOVAL)
			shared_mark_member(c, RBLOB_RECORD(r->blob),
					   is_added && !r->blob->is_tombstone);
		c->records->standing += is_added ? r->hash.w[0] : -r->hash.w[0];
		c->records->shared_marks += is_added ? rec_marks(r) : -rec_marks(r);
		op(&c->records->bucket[rec_bucket(r)], &r->hash);
		op(&c->records->root, &r->hash);
		return;
	}
	origin_changed(c, o);
	o->stored_count += is_added ? 1 : -(size_t)1;
	op(&o->sum, &r->hash);
	if (rec_is_in_gsum(r))
		op(&o->gsum, &r->hash);
	if (rec_is_collected(r, o->gone_to))
		op(&o->gone, &r->hash);
	if (origin_is_listed(o))
		op(&c->records->root, &r->hash);
}

int table_hash(struct gossip_core *c, const struct record *r, struct digest *ret_hash)
{
	uint8_t buf[RECORD_SIGNED_MAX + NODE_PUB_BYTES], h[16];
	int len = record_signed_bytes(r, buf, RECORD_SIGNED_MAX);

	if (len < 0)
		return len;
	memcpy(buf + len, r->pub, NODE_PUB_BYTES);
	c->cfg.signer.hash(c->cfg.signer.arg, buf, (size_t)len + NODE_PUB_BYTES, h);
	digest_from(h, ret_hash);
	return 0;
}

/* ---- dropping */

static void unlink_rec(struct gossip_core *c, struct rec *r)
{
	struct origin *o = r->origin;

	sums_change(c, r, false);
	news_forget(&c->records->news, &r->news);
	c->records->removals -= r->blob->id.kind == RECORD_KIND_REMOVAL;
	HASH_DELETE(hh, c->records->table, r);
	c->records->recs[r->idx] = c->records->recs[--c->records->rec_count];
	c->records->recs[r->idx]->idx = r->idx;
	if (o) {
		TAILQ_REMOVE(&o->recs, r, of_origin);
		o->rec_count--;
		if (o->head == r)
			o->head = NULL;
		if (o == c->records->own && r->blob->is_tombstone)
			c->records->own_tombstones--;
		origin_standing(c, o);
	} else {
		TAILQ_REMOVE(&c->records->shared[rec_bucket(r)], r, of_origin);
		c->records->shared_tombstones -= r->blob->is_tombstone;
	}
}

void table_drop(struct gossip_core *c, struct rec *r)
{
	unlink_rec(c, r);
	(void)queue_event(c, GOSSIP_EV_RECORD_GONE, r->blob);
	rblob_put(r->blob);
	free(r);
}

void table_drop_origin(struct gossip_core *c, struct origin *o)
{
	struct rec *r, *next;

	for (r = TAILQ_FIRST(&o->recs); r; r = next) {
		next = TAILQ_NEXT(r, of_origin);
		table_drop(c, r);
	}
	if (o->is_changed)
		TAILQ_REMOVE(&c->records->origins_changed, o, changed);
	HASH_DELETE(hh, c->records->origins, o);
	free(o);
}

/* ---- versions */

size_t table_max(const struct gossip_core *c)
{
	return c->cfg.records_max ? c->cfg.records_max : CORE_RECORDS_DEFAULT;
}

static struct rec *rec_new(struct gossip_core *c, struct rblob *b)
{
	bool is_shared = record_scope_of(b->id.kind) == RECORD_SHARED;
	struct rec *e;

	if (c->records->rec_count >= c->records->rec_cap) {
		size_t cap = c->records->rec_cap ? c->records->rec_cap * 2 : 64;
		struct rec **recs = realloc(c->records->recs, cap * sizeof(struct rec *));

		if (!recs)
			return NULL;
		c->records->recs = recs;
		c->records->rec_cap = cap;
	}
	e = calloc(1, sizeof(*e) + (is_shared ? sizeof(*e->arrival) : 0));
	if (!e)
		return NULL;
	e->idx = (uint32_t)c->records->rec_count;
	c->records->recs[c->records->rec_count++] = e;
	c->records->removals += b->id.kind == RECORD_KIND_REMOVAL;
	HASH_ADD_KEYPTR(hh, c->records->table, &b->id, sizeof(b->id) + b->key_len, e);
	return e;
}

int table_put(struct gossip_core *c, const struct record *r, struct rec *e, uint32_t touch,
	      struct rec **ret_rec)
{
	bool is_own = record_scope_of(r->kind) != RECORD_SHARED;
	struct origin *o = is_own ? table_origin(c, &r->writer) : NULL;
	const struct rec *sibling = o ? TAILQ_FIRST(&o->recs) : e;
	struct rblob *b = rblob_new(r, sibling ? sibling->blob : NULL);
	struct digest hash;

	if (!b || table_hash(c, r, &hash))
		goto fail;
	if (is_own && !o && !(o = origin_add(c, &r->writer)))
		goto fail;
	if (!e && !(e = rec_new(c, b)))
		goto fail;
	if (e->blob) {
		sums_change(c, e, false);
		if (o && o == c->records->own && e->blob->is_tombstone)
			c->records->own_tombstones--;
		if (!o && e->blob->is_tombstone)
			c->records->shared_tombstones--;
		rblob_put(e->blob);
	} else if (o) {
		e->origin = o;
		TAILQ_INSERT_TAIL(&o->recs, e, of_origin);
		o->rec_count++;
	} else {
		TAILQ_INSERT_TAIL(&c->records->shared[table_bucket_of(r->kind, r->key, r->key_len)],
				  e, of_origin);
	}
	if (o && r->generation > o->generation)
		origin_raise(o, r->generation);
	e->blob = b;
	e->hh.key = &b->id;
	e->hash = hash;
	sums_change(c, e, true);
	if (o && o == c->records->own && r->is_tombstone)
		c->records->own_tombstones++;
	if (o && r->kind == RECORD_KIND_HEAD)
		o->head = e;
	if (o)
		origin_standing(c, o);
	if (!o) {
		e->arrival[0] = ++c->records->arrivals;
		c->records->shared_tombstones += r->is_tombstone;
		if (r->seq > c->records->shared_top)
			c->records->shared_top = r->seq;
	}
	e->touch = touch;
	*ret_rec = e;
	return 0;
fail:
	rblob_put(b);
	return -ENOSPC;
}

void table_free_all(struct gossip_core *c)
{
	struct records *t = c->records;

	HASH_CLEAR(hh, t->table);
	for (size_t i = 0; i < t->rec_count; i++) {
		rblob_put(t->recs[i]->blob);
		free(t->recs[i]);
	}
	free(t->recs);
	HASH_FREE_ALL(t->origins, free);
}
