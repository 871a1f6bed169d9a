/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/history/merge.h"

#include <string.h>
#include <sys/param.h>

#include "edge/base/array.h"

/* A step with both marks is common to the two sides. */
enum { CURRENT = 1, LOST = 2 };

/* The merge has found nothing to write, so the version is older than its join. */
static bool is_late_join(const struct history_step *s)
{
	const struct history_entry *e = s->entry;

	for (size_t i = 0; s->item->role == HISTORY_JOIN && i < e->count; i++)
		if (e->item[i].role == HISTORY_WRITE &&
		    history_is_same_object(&e->item[i], s->item))
			return false;
	return s->item->role == HISTORY_JOIN;
}

/* Marks a version and its ancestors. Returns the newest of them that has no write in the history.
 * `order` is that of the entry which is based on the version. */
/* NOLINTNEXTLINE(misc-no-recursion): each level marks a step, and HISTORY_STEPS_MAX bounds those */
static uint64_t mark(struct history_merge *m, uint64_t version, uint64_t order, uint8_t side)
{
	bool has_write = false;
	uint64_t gap = 0;
	size_t at;

	ARRAY_LOWER_BOUND(at, m->count, m->step[at].item->version < version);
	for (; at < m->count && m->step[at].item->version == version; at++) {
		struct history_step *s = &m->step[at];
		uint64_t below;

		has_write |= s->item->role != HISTORY_JOIN;
		/* A join can be added to a version that another node has already replaced. */
		if (s->marks & side || (s->entry->head.order > order && is_late_join(s)))
			continue;
		s->marks |= side;
		below = mark(m, s->item->base, s->entry->head.order, side);
		gap = MAX(gap, below);
	}
	if (!has_write && side == CURRENT)
		m->known_after = MAX(m->known_after, order);
	return has_write ? gap : MAX(gap, version);
}

uint64_t history_lineage(const struct model_declared *value, uint64_t version)
{
	return value && value->kind == MODEL_KIND_SERVICE && value->service.revision
		       ? value->service.revision
		       : version;
}

/* An older release has written the service without any of the recorded changes. It has missed them, or removed and added the service. */
static bool predates_history(const struct history_merge *m)
{
	struct model_declared first;

	return m->value && m->value->kind == MODEL_KIND_SERVICE && !m->value->service.revision &&
	       model_object_decode(MODEL_KIND_SERVICE, m->step->item->was, &first) &&
	       !first.service.revision && first.service.created == m->value->service.created &&
	       m->step[m->count - 1].item->is.len;
}

void history_merge_begin(struct history_merge *m)
{
	if (m->count > HISTORY_STEPS_MAX) {
		m->step += m->count - HISTORY_STEPS_MAX;
		m->count = HISTORY_STEPS_MAX;
	}
	m->known_from = mark(m, history_lineage(m->value, m->version), UINT64_MAX, CURRENT);
	m->is_doubtful = m->known_from == m->version && predates_history(m);
	if (m->is_doubtful)
		m->known_from = m->step->item->base;
}

static bool is_command(const struct history_step *s)
{
	return s->item->role == HISTORY_WRITE && s->entry->type != HISTORY_MERGE;
}

const struct history_step *history_merge_next(struct history_merge *m, bool *ret_is_complete)
{
	for (size_t i = m->count; i-- > 0;) {
		const struct history_step *s = &m->step[i];

		/* The record of a newer write is still on its way. */
		if (s->marks || !is_command(s) || s->item->version > m->version)
			continue;
		if (s->item->version <= m->known_from && s->entry->head.order <= m->known_after)
			continue;
		*ret_is_complete = mark(m, s->item->version, UINT64_MAX, LOST) == m->known_from;
		return s;
	}
	return NULL;
}

/* The commands that have set a field on only one of the two sides. */
struct setters {
	const struct history_step *first_lost, *last_lost, *first_current;
	bool has_other_object; /* a side has removed or created it, so the two may share only a name */
};

static struct setters setters_of(const struct history_merge *m, const char *field)
{
	struct setters found = {0};

	for (const struct history_step *s = m->step; s < m->step + m->count; s++) {
		if ((s->marks != LOST && s->marks != CURRENT) || !is_command(s) ||
		    !history_item_decides(s->item, field))
			continue;
		found.has_other_object |= !s->item->was.len || !s->item->is.len;
		if (s->marks == CURRENT) {
			found.first_current = found.first_current ?: s;
		} else {
			found.first_lost = found.first_lost ?: s;
			found.last_lost = s;
		}
	}
	return found;
}

static bool has_replaced(const struct history_step *s, const char *field, const char *value)
{
	struct model_diff d;

	history_item_diff(s->item, &d);
	return !strcmp(model_field_value(&d.before, field), value);
}

/* The comparison of values notices the writes of older releases, which are not in the history. */
static bool is_uncontested(const struct history_merge *m, const struct setters *by,
			   const struct model_diff *d)
{
	return by->first_lost && !by->first_current && !by->has_other_object &&
	       by->first_lost->item->version > m->known_from &&
	       has_replaced(by->first_lost, d->name, d->was);
}

static void report(struct history_merge *m, const struct history_step *lost, const char *field)
{
	const struct history_step *by = setters_of(m, field).last_lost ?: lost;

	m->item_cb(&(struct history_item){.role = HISTORY_CONFLICT,
					  .kind = lost->item->kind,
					  .key = lost->item->key,
					  .field = field,
					  .was = lost->item->is,
					  .loser_id = by->entry->head.id},
		   m->arg);
}

static bool try_fields(struct history_merge *m, const struct model_declared *from,
		       const char *const *field, size_t count)
{
	struct model_declared merged = *m->value;

	for (size_t i = 0; i < count; i++)
		if (!model_field_copy(&merged, from, field[i]))
			return false;
	if (!m->is_valid_cb(&merged, m->arg))
		return false;
	*m->value = merged;
	m->is_changed = true;
	return true;
}

static void merge_fields(struct history_merge *m, const struct history_step *lost,
			 const struct model_declared *wanted, bool is_complete)
{
	bool can_merge = m->value && wanted->kind == MODEL_KIND_SERVICE && !m->is_doubtful;
	const char *field[MODEL_FIELDS_MAX];
	struct model_diff d;
	size_t count = 0;

	model_diff_begin(&d, m->value, wanted);
	while (model_diff_next(&d)) {
		struct setters by = setters_of(m, d.name);

		if (can_merge && is_uncontested(m, &by, &d))
			field[count++] = d.name;
		else if (by.first_lost || wanted->kind != MODEL_KIND_SERVICE ||
			 (!is_complete &&
			  !(by.first_current && has_replaced(by.first_current, d.name, d.is))))
			report(m, lost, d.name);
	}
	/* Some fields are valid only together, such as a TCP port and syn_pps. */
	if (!count || try_fields(m, wanted, field, count))
		return;
	for (size_t i = 0; i < count; i++)
		if (!try_fields(m, wanted, &field[i], 1))
			report(m, lost, field[i]);
}

void history_merge_take(struct history_merge *m, const struct history_step *lost, bool is_complete)
{
	struct model_declared wanted;

	if (model_object_decode(lost->item->kind, lost->item->is, &wanted))
		merge_fields(m, lost, &wanted, is_complete);
	else if (m->value)
		report(m, lost, "");
	m->item_cb(&(struct history_item){.role = HISTORY_JOIN,
					  .kind = lost->item->kind,
					  .key = lost->item->key,
					  .field = "",
					  .base = lost->item->version},
		   m->arg);
	for (struct history_step *s = m->step; s < m->step + m->count; s++)
		s->marks = s->marks ? CURRENT : 0;
}
