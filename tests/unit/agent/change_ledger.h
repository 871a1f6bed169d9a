/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/unit/agent/change_ledger.h - the test's own account of the accepted changes.
 *
 * The ledger compares a node's state before and after each command, and so does not depend on the versions in the history.
 * A written value is settled when a later command replaces it on a node that shows it, or when status reports its conflict.
 * All other values must be in effect at the end. */
#ifndef TESTS_UNIT_AGENT_CHANGE_LEDGER_H
#define TESTS_UNIT_AGENT_CHANGE_LEDGER_H

#include "tests/unit/agent/mesh_fake.h"

#define EXISTS "" /* the field that every object has */
#define CELLS_MAX 1024

struct cell { /* one field of one object */
	uint8_t kind;
	char key[MODEL_KEY_MAX], field[24], value[96];
};
struct cells {
	size_t count;
	struct cell cell[CELLS_MAX];
};
/* NOLINTNEXTLINE(bugprone-macro-parentheses): the argument is being declared */
#define EACH_CELL(c, s) for (const struct cell *c = (s)->cell; (c) < (s)->cell + (s)->count; (c)++)

static struct cells unsettled;

static void add_cell(struct cells *s, struct cell c, const char *field, const char *value)
{
	assert_true(s->count < CELLS_MAX);
	snprintf(c.field, sizeof(c.field), "%s", field);
	snprintf(c.value, sizeof(c.value), "%.95s", value);
	s->cell[s->count++] = c;
}

/* A backend and its weight orders are one object. */
static struct cell object_of(uint8_t kind, const char *node, const char *key)
{
	struct cell c = {.kind = kind == MODEL_KIND_WEIGHT ? MODEL_KIND_BACKEND : kind};

	if (kind == MODEL_KIND_BACKEND)
		snprintf(c.key, sizeof(c.key), "backend/%s/%.80s", node, key);
	else
		snprintf(c.key, sizeof(c.key), "%s", key);
	return c;
}

static bool is_same_object(const struct cell *a, const struct cell *b)
{
	return a->kind == b->kind && !strcmp(a->key, b->key);
}

static const char *value_in(const struct cells *s, const struct cell *object, const char *field)
{
	EACH_CELL (c, s)
		if (is_same_object(c, object) && !strcmp(c->field, field))
			return c->value;
	return "";
}

static bool shows(const struct cells *s, const struct cell *c)
{
	return !strcmp(value_in(s, c, c->field), c->value);
}

static void add_object(struct cells *s, struct cell object, const struct model_declared *d)
{
	struct model_fields f;

	model_fields_of(d, &f);
	if (f.count)
		add_cell(s, object, EXISTS, "yes");
	for (size_t i = 0; i < f.count; i++)
		add_cell(s, object, f.field[i].key, f.field[i].value);
}

static void read_state(struct node *n, struct cells *s)
{
	struct agent *a = (current = n)->agent;
	char node[MODEL_NAME_MAX];
	struct agent_named named;
	struct model_declared d;

	s->count = 0;
	agent_ops_refresh(a);
	for (size_t i = 0; i < n->core->records->rec_count; i++) {
		const struct record_id *id = &n->core->records->recs[i]->blob->id;
		const struct fact *f = agent_fact_get(a, &id->writer, id->kind, id->key);

		if (!f || id->kind == MODEL_KIND_WEIGHT)
			continue;
		const struct cell c =
			object_of(id->kind, agent_node_name(a, &id->writer, node), id->key);

		if (c.kind != MODEL_KIND_BACKEND)
			add_object(s, c, agent_object_find(a, id->kind, id->key, &d));
		else if (!agent_backend_find(a, c.key + strlen("backend/"), &named, NULL))
			add_object(s, c,
				   &(struct model_declared){
					   c.kind, .backend = agent_named_model(a, &named)});
		else /* the record of its node has not arrived */
			add_object(
				s, c,
				&(struct model_declared){c.kind, .backend = agent_fact_backend(f)});
	}
}

static void settle_at(size_t i)
{
	unsettled.cell[i] = unsettled.cell[--unsettled.count];
}

static void settle_replaced(const struct cells *before, const struct cells *after)
{
	for (size_t i = unsettled.count; i-- > 0;) {
		const struct cell *c = &unsettled.cell[i];

		if (shows(before, c) && (!shows(after, c) || *value_in(before, c, EXISTS) !=
								     *value_in(after, c, EXISTS)))
			settle_at(i);
	}
}

static void note_command(const struct cells *before, const struct cells *after)
{
	settle_replaced(before, after);
	EACH_CELL (c, after)
		if (c->field[0] && !shows(before, c))
			add_cell(&unsettled, *c, c->field, c->value);
	EACH_CELL (c, before)
		if (!*value_in(after, c, c->field) && (!c->field[0] || *value_in(after, c, EXISTS)))
			add_cell(&unsettled, *c, c->field, "");
}

/* ---- who has set a field, for runs in which each command sees all earlier ones */

static struct {
	struct cells cells;
	uint32_t id[CELLS_MAX];
} setters;

static bool is_set_by(const struct cells *before, const struct cells *after, const struct cell *c)
{
	return strcmp(value_in(before, c, c->field), value_in(after, c, c->field)) != 0;
}

static void note_setter(const struct cells *before, const struct cells *after, uint32_t id)
{
	size_t first = setters.cells.count;

	EACH_CELL (c, after)
		if (is_set_by(before, after, c))
			add_cell(&setters.cells, *c, c->field, c->value);
	EACH_CELL (c, before)
		if (!*value_in(after, c, c->field))
			add_cell(&setters.cells, *c, c->field, "");
	while (first < setters.cells.count)
		setters.id[first++] = id;
}

/* A later command, still in effect, whose value the undo of command `id` has replaced. Otherwise 0. */
static uint32_t find_cancelled(const struct history *h, const struct cells *before,
			       const struct cells *after, uint32_t id)
{
	const struct history_entry *undone = history_find(h, id);

	for (size_t i = 0; undone->type == HISTORY_COMMAND && i < setters.cells.count; i++) {
		const struct history_entry *e = history_find(h, setters.id[i]);
		const struct cell *c = &setters.cells.cell[i];

		if (e->head.order > undone->head.order && !history_undone_by(h, e) &&
		    strcmp(c->field, "draining") != 0 && shows(before, c) && !shows(after, c))
			return e->head.id;
	}
	return 0;
}

static void read_value(struct cell object, uint8_t kind, struct model_bytes value, struct cells *s)
{
	struct model_declared d;

	s->count = 0;
	add_object(s, object, model_object_decode(kind, value, &d));
}

/* A sequel is the part of an operator's undo that a backend's node carries out. */
static void note_sequel(const struct history_entry *e)
{
	struct cells before, after;

	for (const struct history_item *i = e->item; i < e->item + e->count; i++) {
		read_value(object_of(i->kind, e->node, i->key), i->kind, i->was, &before);
		read_value(object_of(i->kind, e->node, i->key), i->kind, i->is, &after);
		if (i->role == HISTORY_WRITE)
			note_command(&before, &after);
	}
}

static void settle_reported(const struct problem_list *l, const struct history_entry *e,
			    const struct history_item *i)
{
	const struct cell object = object_of(i->kind, e->node, i->key);
	char item[PROBLEM_ITEM_MAX];
	bool is_shown = false;
	struct cells lost;

	snprintf(item, sizeof(item), "%08x %.112s %.36s", i->loser_id, i->key, i->field);
	for (size_t k = 0; k < l->count; k++)
		is_shown |= !strcmp(l->entry[k].item, item);
	read_value(object, i->kind, i->was, &lost);
	for (size_t k = unsettled.count; is_shown && k-- > 0;) {
		const struct cell *c = &unsettled.cell[k];

		if (is_same_object(c, &object) && !strcmp(c->field, i->field) && shows(&lost, c))
			settle_at(k);
	}
}

static void note_conflicts(const struct agent *a)
{
	struct problem_list l = {0};

	agent_conflict_problems(a, &l);
	HISTORY_EACH (e, &a->ops->history)
		for (size_t i = 0; l.count && i < e->count; i++)
			if (e->item[i].role == HISTORY_CONFLICT && !e->item[i].is_closed)
				settle_reported(&l, e, &e->item[i]);
	free(l.entry);
}

#endif
