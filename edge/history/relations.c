/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Follows the references between the entries of the history. */
#include "edge/history/log.h"

#include <string.h>

bool history_is_undo(const struct history_entry *e)
{
	return e->type == HISTORY_UNDO || e->type == HISTORY_REVERT;
}

/* A node outside service_writers speaks only for its own changes and backends. */
static bool refers_to(const struct history_entry *note, const struct history_entry *e)
{
	return note->refers == e->head.id && note->head.order > e->head.order &&
	       (note->is_trusted || note->type == HISTORY_SEQUEL ||
		!node_id_cmp(&note->writer, &e->writer));
}

const struct history_entry *history_note_on(const struct history *h, const struct history_entry *e,
					    enum history_type type)
{
	HISTORY_EACH (note, h)
		if (note->type == type && refers_to(note, e))
			return note;
	return NULL;
}

static const struct history_entry *last_undo(const struct history *h, const struct history_entry *e)
{
	for (const struct history_entry *u = history_next(h, NULL); u != e; u = history_next(h, u))
		if (history_is_undo(u) && refers_to(u, e))
			return u;
	return NULL;
}

const struct history_entry *history_undone_by(const struct history *h,
					      const struct history_entry *e)
{
	const struct history_entry *first = last_undo(h, e);
	bool is_undone = false;

	for (const struct history_entry *u = first; u; u = last_undo(h, u)) {
		const struct history_entry *sequel = history_note_on(h, u, HISTORY_SEQUEL);

		if (sequel && sequel->has_conflicts)
			break;
		is_undone = !is_undone;
	}
	return is_undone ? first : NULL;
}

const struct history_entry *history_backends_of(const struct history *h,
						const struct history_entry *e)
{
	if (history_is_undo(e))
		e = history_note_on(h, e, HISTORY_SEQUEL) ?: e;
	for (size_t i = 0; i < e->count; i++)
		if (e->item[i].role == HISTORY_WRITE && e->item[i].kind == MODEL_KIND_BACKEND)
			return e;
	return NULL;
}

const struct history_entry *history_awaited(const struct history *h, const struct history_entry *e)
{
	const struct history_entry *undone = history_is_undo(e) ? history_find(h, e->refers) : NULL;
	const struct history_entry *owned = undone ? history_backends_of(h, undone) : NULL;

	if (!owned || !e->is_trusted || !node_id_cmp(&owned->writer, &e->writer) ||
	    history_note_on(h, e, HISTORY_SEQUEL) || history_undone_by(h, e))
		return NULL;
	return owned;
}

const struct history_item *history_write_before(const struct history *h,
						const struct history_entry **at,
						const struct history_item *like, const char *field,
						const struct node_id *owner)
{
	for (const struct history_entry *e = history_next(h, *at); e; e = history_next(h, e)) {
		if (like->kind == MODEL_KIND_BACKEND && node_id_cmp(&e->writer, owner))
			continue;
		for (const struct history_item *i = e->item; i < e->item + e->count; i++) {
			if (i->role != HISTORY_WRITE || !history_is_same_object(i, like) ||
			    (field && !history_item_sets(i, field)))
				continue;
			*at = e;
			return i;
		}
	}
	return NULL;
}

const struct history_item *history_last_write(const struct history *h,
					      const struct history_item *like, const char *field,
					      const struct node_id *owner,
					      const struct history_entry **ret_entry)
{
	*ret_entry = NULL;
	return history_write_before(h, ret_entry, like, field, owner);
}

/* ---- later commands */

struct write {
	const struct history_entry *entry;
	const struct history_item *item;
};

static bool is_order_for(struct write order, struct write backend)
{
	char key[2 * MODEL_KEY_MAX];

	if (order.item->kind != MODEL_KIND_WEIGHT || backend.item->kind != MODEL_KIND_BACKEND)
		return false;
	snprintf(key, sizeof(key), "backend/%s/%s", backend.entry->node, backend.item->key);
	return !strcmp(order.item->key, key);
}

/* The key of a lease is only a slot, so the caller must compare the filters. */
static bool is_same_target(struct write a, struct write b)
{
	if (a.item->kind == MODEL_KIND_LEASE)
		return b.item->kind == MODEL_KIND_LEASE;
	return history_is_same_object(a.item, b.item) &&
	       (a.item->kind != MODEL_KIND_BACKEND ||
		!node_id_cmp(&a.entry->writer, &b.entry->writer));
}

static bool overwrites(struct write later, struct write w)
{
	struct model_diff d;

	if (!history_is_same_object(later.item, w.item) || !is_same_target(later, w))
		return false;
	for (history_item_diff(w.item, &d); model_diff_next(&d);)
		if (history_item_sets(later.item, d.name))
			return true;
	return !later.item->is.len;
}

const struct history_entry *history_overwritten_by(const struct history *h,
						   const struct history_entry *e)
{
	for (const struct history_entry *x = history_next(h, NULL); x != e; x = history_next(h, x))
		for (size_t i = 0; x->type <= HISTORY_FILES && i < x->count; i++)
			for (size_t k = 0; k < e->count; k++)
				if (overwrites((struct write){x, &x->item[i]},
					       (struct write){e, &e->item[k]}) &&
				    !history_undone_by(h, x))
					return x;
	return NULL;
}

/* A write with another value has lost a conflict, or was replaced by an older release. */
static bool has_written(const struct history_item *i, const char *field,
			const struct model_declared *now)
{
	struct model_declared room, *is = model_object_decode(i->kind, i->is, &room);
	struct model_diff d;

	if (i->kind == MODEL_KIND_LEASE)
		return is && is->filter.lease.id == now->filter.lease.id &&
		       is->filter.lease.slot == now->filter.lease.slot;
	model_diff_begin(&d, is, now);
	if (field)
		return is && history_item_decides(i, field) && !model_diff_has(&d, field);
	if (i->kind == MODEL_KIND_SERVICE || i->kind == MODEL_KIND_BACKEND)
		return now ? !i->was.len : !is;
	return !model_diff_next(&d);
}

const struct history_entry *history_set_again_by(const struct history *h,
						 const struct history_entry *e,
						 const struct history_item *item, const char *field,
						 const struct model_declared *now)
{
	const bool is_weight = field && !strcmp(field, "weight");
	const struct write w = {e, item};

	if (item->kind == MODEL_KIND_LEASE && !now)
		return NULL;
	for (const struct history_entry *x = history_next(h, NULL); x != e;
	     x = history_next(h, x)) {
		for (size_t i = 0; x->type <= HISTORY_FILES && i < x->count; i++) {
			const struct write later = {x, &x->item[i]};

			if ((is_same_target(later, w) ||
			     (is_weight && (is_order_for(later, w) || is_order_for(w, later)))) &&
			    has_written(later.item, field, now) && !history_undone_by(h, x))
				return x;
		}
	}
	return NULL;
}

const struct history_entry *history_backend_origin(const struct history *h,
						   const struct node_id *owner, const char *key,
						   struct model_bytes *ret_service)
{
	struct history_item like = {.kind = MODEL_KIND_BACKEND, .key = key};
	const struct history_subject subject = history_subject_of(&like);
	const struct history_entry *origin = NULL, *at = NULL;
	const struct history_item *added, *i;

	do
		added = history_write_before(h, &origin, &like, NULL, owner);
	while (added &&
	       (added->was.len || origin->type > HISTORY_FILES || history_undone_by(h, origin)));
	like = (struct history_item){.kind = MODEL_KIND_SERVICE, .key = subject.service};
	while (added && (i = history_write_before(h, &at, &like, NULL, NULL))) {
		if (i->version == added->base || i->base == added->base) {
			*ret_service = i->version == added->base ? i->is : i->was;
			return origin;
		}
	}
	return NULL;
}
