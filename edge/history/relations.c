/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Follows the references between the entries of the history. */
#include "edge/history/log.h"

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

static bool overwrites(const struct history_item *later, const struct history_item *item)
{
	struct model_diff d;

	if (later->role != HISTORY_WRITE || !history_is_same_object(later, item))
		return false;
	for (history_item_diff(item, &d); model_diff_next(&d);)
		if (history_item_sets(later, d.name))
			return true;
	return !later->is.len;
}

bool history_is_overwritten(const struct history *h, const struct history_entry *e)
{
	for (const struct history_entry *x = history_next(h, NULL); x != e; x = history_next(h, x))
		for (size_t i = 0; x->type <= HISTORY_REVERT && i < x->count; i++)
			for (size_t k = 0; k < e->count; k++)
				if (overwrites(&x->item[i], &e->item[k]))
					return true;
	return false;
}
