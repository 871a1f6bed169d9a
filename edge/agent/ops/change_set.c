/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Builds change sets, and looks up the state that they lead to. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/ops/ops.h"
#include "edge/base/array.h"

void agent_changes_fault(struct agent_changes *c, size_t want, int err, const char *fmt, ...)
{
	char text[AGENT_TEXT_MAX];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	if (!c->fault_count++)
		err_set(&c->fault, err, "%s", text);
	if (c->fault_cb)
		c->fault_cb(want, text, c->fault_arg);
}

struct model_declared *agent_object_find(const struct agent *a, uint8_t kind, const char *key,
					 struct model_declared *room)
{
	const struct own_backend *o = kind == MODEL_KIND_BACKEND ? agent_own_find(a, key) : NULL;
	const struct fact *f =
		kind == MODEL_KIND_BACKEND ? NULL : agent_fact_get(a, NULL, kind, key);
	struct model_bytes value = {0};
	struct record r;

	if (o) {
		*room = (struct model_declared){.kind = kind, .backend = o->model};
		return room;
	}
	if (f && !(kind == MODEL_KIND_LEASE && f->is_expired))
		value = (struct model_bytes){rblob_value(f->blob), f->blob->value_len};
	else if (kind == RECORD_KIND_REMOVAL && agent_record_get(a, kind, key, &r))
		value = (struct model_bytes){r.value, r.value_len};
	return model_object_decode(kind, value, room);
}

/* "pid:N" is unchanged while N is still the same process. */
bool agent_object_is_same(const struct model_declared *is, const struct model_declared *was)
{
	struct model_declared copy = *is;

	if (is->kind == MODEL_KIND_BACKEND && watch_complete(copy.backend.watch, NULL))
		return false;
	return model_declared_same(&copy, was);
}

static struct model_declared *copy_of(const struct model_declared *d)
{
	struct model_declared *copy = d ? malloc(sizeof(*copy)) : NULL;

	if (copy)
		*copy = *d;
	return copy;
}

struct agent_change_one *agent_change(struct agent_changes *c, uint8_t kind, const char *key,
				      const struct model_declared *is)
{
	static struct agent_change_one discarded;
	struct model_declared room;
	const struct model_declared *was = agent_object_find(c->agent, kind, key, &room);
	struct agent_change_one one = {
		.kind = kind, .was = copy_of(was), .is = copy_of(is), .want = SIZE_MAX};

	free(c->by_key);
	c->by_key = NULL;
	if ((was && !one.was) || (is && !one.is) || !ARRAY_GROW(&c->one, c->count, &c->room)) {
		free(one.was);
		free(one.is);
		agent_changes_fault(c, SIZE_MAX, -ENOMEM, "out of memory");
		return &discarded;
	}
	snprintf(one.key, sizeof(one.key), "%s", key);
	c->one[c->count] = one;
	return &c->one[c->count++];
}

struct agent_change_one *agent_change_put(struct agent_changes *c, const struct model_declared *is)
{
	char key[MODEL_KEY_MAX];

	return agent_change(c, is->kind, model_object_key(is, key), is);
}

void agent_change_note(struct agent_changes *c, const struct history_item *note)
{
	char *field = strdup(note->field);

	if (!field || !ARRAY_GROW(&c->note, c->note_count, &c->note_room)) {
		free(field);
		agent_changes_fault(c, SIZE_MAX, -ENOMEM, "out of memory");
		return;
	}
	c->note[c->note_count] = *note;
	c->note[c->note_count++].field = field;
}

static int compare_key(const struct agent_change_one *one, uint8_t kind, const char *key)
{
	return one->kind != kind ? one->kind - kind : strcmp(one->key, key);
}

static int compare_changes(const void *x, const void *y)
{
	const struct agent_change_one *other = *(struct agent_change_one *const *)y;

	return compare_key(*(struct agent_change_one *const *)x, other->kind, other->key);
}

bool agent_changes_index(struct agent_changes *c)
{
	if (c->by_key)
		return true;
	c->by_key = calloc(c->count + 1, sizeof(struct agent_change_one *));
	if (!c->by_key) {
		agent_changes_fault(c, SIZE_MAX, -ENOMEM, "out of memory");
		return false;
	}
	for (size_t i = 0; i < c->count; i++)
		c->by_key[i] = &c->one[i];
	qsort(c->by_key, c->count, sizeof(struct agent_change_one *), compare_changes);
	for (size_t i = 1; i < c->count; i++)
		if (!compare_changes(&c->by_key[i - 1], &c->by_key[i]))
			agent_changes_fault(c, c->by_key[i]->want, -EEXIST, "is declared twice");
	return true;
}

struct agent_change_one *agent_change_find(const struct agent_changes *c, uint8_t kind,
					   const char *key)
{
	size_t at;

	ARRAY_LOWER_BOUND(at, c->count, compare_key(c->by_key[at], kind, key) < 0);
	return at < c->count && !compare_key(c->by_key[at], kind, key) ? c->by_key[at] : NULL;
}

const struct route_node *agent_changes_remote(const struct agent_changes *c)
{
	const struct history *h = &c->agent->ops->history;
	const struct history_entry *e = c->type == HISTORY_UNDO ? history_find(h, c->refers) : NULL;

	e = e ? history_backends_of(h, e) : NULL;
	return e ? agent_world_node(c->agent->world, &e->writer) : NULL;
}

struct agent_change_one *agent_change_find_backend(const struct agent_changes *c,
						   const struct route_node *owner, const char *key)
{
	struct agent_change_one *one;

	if (!node_id_cmp(&owner->id, &c->agent->self))
		return agent_change_find(c, MODEL_KIND_BACKEND, key);
	one = agent_change_find(c, AGENT_KIND_REMOTE_BACKEND, key);
	return one && !node_id_cmp(&owner->id, &agent_changes_remote(c)->id) ? one : NULL;
}

const struct model_service *agent_service_after(const struct agent_changes *c, const char *name)
{
	const struct agent_change_one *one = agent_change_find(c, MODEL_KIND_SERVICE, name);

	if (!one)
		return agent_service_find(c->agent, name);
	return one->is ? &one->is->service : NULL;
}

void agent_changes_free(struct agent_changes *c)
{
	for (size_t i = 0; i < c->count; i++) {
		free(c->one[i].was);
		free(c->one[i].is);
	}
	for (size_t i = 0; i < c->note_count; i++)
		free((char *)c->note[i].field);
	free(c->one);
	free(c->by_key);
	free(c->note);
	*c = (struct agent_changes){.fault = c->fault};
}
