/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Assembles entries from their parts, and lets them expire. */
#include "edge/history/log.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <utlist.h>

#include "gossip/base/hash_table.h"

struct log_part {
	UT_hash_handle hh;
	char key[HISTORY_KEY_BYTES];
	struct log_entry *entry;
	struct log_part *next;
	uint16_t index, len;
	uint8_t bytes[];
};

struct log_entry {
	struct history_entry e; /* first, for history_next() */
	UT_hash_handle hh;
	struct log_entry *prev, *next, *topic_prev, *topic_next;
	struct log_part *parts;
	size_t part_count; /* that have arrived */
	uint8_t *body;	   /* NULL unless the entry is complete and readable */
	bool is_expired;
};

static struct log_entry *find_entry(const struct history *h, uint32_t id)
{
	struct log_entry *x;

	HASH_FIND(hh, h->by_id, &id, sizeof(id), x);
	return x;
}

static void drop_body(struct log_entry *x)
{
	free(x->body);
	free(x->e.item);
	x->body = NULL;
	x->e.item = NULL;
}

static void free_entry(struct log_entry *x)
{
	drop_body(x);
	free(x);
}

static void expire(struct history *h, struct log_entry *x)
{
	h->used[x->e.head.topic].entries--;
	h->used[x->e.head.topic].parts -= x->e.head.part_count;
	h->expired_parts += x->part_count;
	x->is_expired = true;
	drop_body(x);
	DL_DELETE(h->kept, x);
	DL_DELETE2(h->used[x->e.head.topic].kept, x, topic_prev, topic_next);
	DL_APPEND(h->expired, x);
}

static void trim(struct history *h, const struct history_use *used)
{
	for (;;) {
		struct log_entry *oldest = used->kept->topic_prev;

		if (used->entries <= HISTORY_KEPT_ENTRIES &&
		    used->parts - oldest->e.head.part_count < HISTORY_KEPT_PARTS)
			return;
		expire(h, oldest);
	}
}

static int newest_first(const struct log_entry *a, const struct log_entry *b)
{
	if (a->e.head.order != b->e.head.order)
		return a->e.head.order > b->e.head.order ? -1 : 1;
	return a->e.head.id > b->e.head.id ? -1 : 1;
}

static struct log_entry *add_entry(struct history *h, const struct history_head *head,
				   const struct node_id *writer)
{
	struct log_entry *x = calloc(1, sizeof(*x));

	if (!x)
		return NULL;
	x->e.head = *head;
	x->e.writer = *writer;
	HASH_ADD(hh, h->by_id, e.head.id, sizeof(head->id), x);
	DL_INSERT_INORDER(h->kept, x, newest_first);
	DL_INSERT_INORDER2(h->used[head->topic].kept, x, newest_first, topic_prev, topic_next);
	h->used[head->topic].entries++;
	h->used[head->topic].parts += head->part_count;
	h->last_order = MAX(h->last_order, head->order);
	trim(h, &h->used[head->topic]);
	return x;
}

static void drop_part(struct history *h, struct log_part *p)
{
	struct log_entry *x = p->entry;

	HASH_DEL(h->by_key, p);
	LL_DELETE(x->parts, p);
	free(p);
	drop_body(x);
	h->expired_parts -= x->is_expired;
	if (--x->part_count)
		return;
	if (!x->is_expired)
		expire(h, x);
	DL_DELETE(h->expired, x);
	HASH_DEL(h->by_id, x);
	free_entry(x);
}

static bool belongs_to(const struct log_entry *x, const struct history_part *part,
		       const struct node_id *writer)
{
	for (const struct log_part *p = x->parts; p; p = p->next)
		if (p->index == part->index)
			return false;
	return !node_id_cmp(&x->e.writer, writer) && x->e.head.part_count == part->head.part_count;
}

static struct log_entry *add_part(struct history *h, const struct record *r,
				  const struct history_part *part)
{
	struct log_part *p = calloc(1, sizeof(*p) + part->bytes.len);
	struct log_entry *x = find_entry(h, part->head.id);

	if (p && !x)
		x = add_entry(h, &part->head, &r->writer);
	if (!p || !x || !belongs_to(x, part, &r->writer)) {
		free(p);
		return NULL;
	}
	p->entry = x;
	p->index = part->index;
	p->len = (uint16_t)part->bytes.len;
	memcpy(p->key, r->key, r->key_len);
	memcpy(p->bytes, part->bytes.data, p->len);
	HASH_ADD(hh, h->by_key, key, r->key_len, p);
	LL_PREPEND(x->parts, p);
	x->part_count++;
	h->expired_parts += x->is_expired;
	return x;
}

static bool assemble(struct log_entry *x)
{
	size_t len = 0;

	for (const struct log_part *p = x->parts; p; p = p->next)
		len += p->len;
	x->body = malloc(len + 1);
	for (const struct log_part *p = x->parts; x->body && p; p = p->next)
		memcpy(x->body + (size_t)p->index * HISTORY_PART_BYTES, p->bytes, p->len);
	if (x->body && history_entry_decode((struct model_bytes){x->body, len}, &x->e))
		drop_body(x);
	for (size_t i = 0; x->body && i < x->e.count; i++)
		x->e.has_conflicts |= x->e.item[i].role == HISTORY_CONFLICT;
	return x->body;
}

static bool overwrites(const struct history_entry *later, const struct history_item *conflict)
{
	for (const struct history_item *i = later->item; i < later->item + later->count; i++)
		if (history_is_same_object(i, conflict) && history_item_decides(i, conflict->field))
			return true;
	return false;
}

/* A conflict is closed when an operator accepts it, sets its field again, or takes back the undo that has failed. */
static void close_conflicts(struct history_entry *e, const struct history_entry *later)
{
	bool is_resolved =
		(later->type == HISTORY_RESOLVED && later->refers == e->head.id) ||
		(e->type == HISTORY_SEQUEL && history_is_undo(later) && later->refers == e->refers);

	if (!e->has_conflicts || later->head.order <= e->head.order ||
	    later->type == HISTORY_MERGE ||
	    (!later->is_trusted && node_id_cmp(&later->writer, &e->writer)))
		return;
	for (struct history_item *i = e->item; i < e->item + e->count; i++)
		if (i->role == HISTORY_CONFLICT && !i->is_closed)
			i->is_closed = is_resolved || overwrites(later, i);
}

const struct history_entry *history_take(struct history *h, const struct record *r, bool is_trusted,
					 uint64_t heard_ms)
{
	struct history_part part;
	struct log_entry *x;
	struct log_part *old;
	bool is_part = !r->is_tombstone && r->key_len < HISTORY_KEY_BYTES &&
		       !history_part_decode((struct model_bytes){r->value, r->value_len}, &part);

	HASH_FIND(hh, h->by_key, r->key, r->key_len, old);
	if (old && is_part && old->entry->e.head.id == part.head.id)
		return NULL;
	if (old)
		drop_part(h, old);
	x = is_part ? add_part(h, r, &part) : NULL;
	if (!x || x->is_expired || x->part_count < x->e.head.part_count || !assemble(x))
		return NULL;
	x->e.is_trusted = is_trusted;
	x->e.heard_ms = heard_ms;
	h->has_had_conflicts |= x->e.has_conflicts;
	for (struct log_entry *other = h->kept; h->has_had_conflicts && other;
	     other = other->next) {
		if (!other->body)
			continue;
		close_conflicts(&other->e, &x->e);
		close_conflicts(&x->e, &other->e);
	}
	return &x->e;
}

void history_free(struct history *h)
{
	HASH_FREE_ALL(h->by_key, free);
	HASH_FREE_ALL(h->by_id, free_entry);
	*h = (struct history){0};
}

const struct history_entry *history_next(const struct history *h, const struct history_entry *e)
{
	const struct log_entry *x = e ? ((const struct log_entry *)e)->next : h->kept;

	while (x && !x->body)
		x = x->next;
	return x ? &x->e : NULL;
}

const struct history_entry *history_find(const struct history *h, uint32_t id)
{
	const struct log_entry *x = find_entry(h, id);

	return x && x->body ? &x->e : NULL;
}

bool history_has_id(const struct history *h, uint32_t id)
{
	return find_entry(h, id);
}

void history_each_expired(const struct history *h,
			  bool (*cb)(const char *key, const struct node_id *writer, void *arg),
			  void *arg)
{
	for (const struct log_entry *x = h->expired; x; x = x->next)
		for (const struct log_part *p = x->parts; p; p = p->next)
			if (!cb(p->key, &x->e.writer, arg))
				return;
}
