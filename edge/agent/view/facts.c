/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Facts: records in force, decoded. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/view/view.h"
#include "edge/base/log.h"

static bool is_ours(uint8_t kind)
{
	return (kind >= MODEL_KIND_NODE && kind <= MODEL_KIND_HEALTH) ||
	       (kind >= MODEL_KIND_SERVICE && kind <= MODEL_KIND_FILTER);
}

/* -EMSGSIZE: a key longer than any of ours. */
static int make_id(const struct node_id *writer, uint8_t kind, const void *key, size_t key_len,
		   struct fact_id *ret_id)
{
	struct fact_id id;

	memset(&id, 0, sizeof(id));
	id.kind = kind;
	if (record_scope_of(kind) != RECORD_SHARED && writer)
		id.writer = *writer;
	snprintf(id.key, sizeof(id.key), "%.*s", (int)key_len, (const char *)key);
	*ret_id = id;
	return key_len < sizeof(id.key) && !memchr(key, 0, key_len) ? 0 : -EMSGSIZE;
}

static struct fact *find(const struct agent *a, const struct fact_id *id)
{
	struct fact *f;

	HASH_FIND(hh, a->facts, id, sizeof(*id), f);
	return f;
}

const union fact_value *agent_fact_find(const struct agent *a, const struct node_id *writer,
					uint8_t kind, const char *key)
{
	struct fact_id id;
	struct fact *f;

	if (make_id(writer, kind, key, strlen(key), &id))
		return NULL;
	f = find(a, &id);
	return f ? &f->u : NULL;
}

/* 0 | -EBADMSG: the value can't be read, or its key is not the one its content asks for. */
static int decode(const struct record *r, const char *key, union fact_value *ret_u)
{
	char want[MODEL_KEY_MAX];

	switch (r->kind) {
	case MODEL_KIND_NODE:
		return strcmp(key, "node")
			       ? -EBADMSG
			       : model_node_decode(r->value, r->value_len, &ret_u->node);
	case MODEL_KIND_BACKEND:
		if (model_backend_decode(r->value, r->value_len, &ret_u->backend) ||
		    model_backend_key(&ret_u->backend, want) || strcmp(key, want))
			return -EBADMSG;
		return 0;
	case MODEL_KIND_HEALTH:
		return model_health_decode(r->value, r->value_len, &ret_u->health);
	case MODEL_KIND_SERVICE:
		if (model_service_decode(r->value, r->value_len, &ret_u->service) ||
		    strcmp(key, ret_u->service.name))
			return -EBADMSG;
		return 0;
	case MODEL_KIND_OVERRIDE:
		return model_override_decode(r->value, r->value_len, &ret_u->override);
	case MODEL_KIND_SEED:
		return strcmp(key, "flow")
			       ? -EBADMSG
			       : model_seed_decode(r->value, r->value_len, &ret_u->seed);
	case MODEL_KIND_FILTER:
		if (model_filter_decode(r->value, r->value_len, &ret_u->filter) ||
		    strcmp(key, model_filter_key(&ret_u->filter, want)) != 0)
			return -EBADMSG;
		return 0;
	}
	return -EBADMSG;
}

static enum agent_change health_changed(struct agent *a, const struct fact_id *id,
					const struct model_health *was,
					const struct model_health *is)
{
	char name[MODEL_NAME_MAX];
	static const char *const text[] = {"unknown", "passing", "failing"};

	if (was && was->state == is->state)
		return AGENT_CHANGED;
	if (a->loop) /* not what the store remembers */
		agent_log("info", "health", "node=%s backend=%s state=%s why=\"%s\"",
			  agent_node_name(a, &id->writer, name), id->key, text[is->state % 3],
			  is->why);
	return is->state == MODEL_HEALTH_FAILING ? AGENT_URGENT : AGENT_HEALTH;
}

static enum agent_change remove_fact(struct agent *a, const struct fact_id *id)
{
	struct fact *f = find(a, id);

	if (!f)
		return AGENT_SAME;
	a->is_filter_dirty |= id->kind == MODEL_KIND_FILTER;
	agent_fact_changed(a, f, true);
	HASH_DEL(a->facts, f);
	free(f->value);
	free(f);
	return AGENT_CHANGED;
}

/* The value that was decoded goes along: it is the former one, should the next be poison. */
static enum agent_change put_fact(struct agent *a, const struct fact_id *id, const uint8_t *value,
				  size_t len, const union fact_value *u)
{
	enum agent_change change = AGENT_CHANGED;
	struct fact *f = find(a, id);
	uint8_t *copy;

	if (f && f->value_len == len && !memcmp(f->value, value, len))
		return AGENT_SAME;
	/* NOLINTNEXTLINE(bugprone-suspicious-memory-comparison): both were zeroed before they were filled */
	if (f && !memcmp(&f->u, u, sizeof(*u)))
		change = AGENT_SAME; /* only unknown fields differ */
	else if (id->kind == MODEL_KIND_HEALTH)
		change = health_changed(a, id, f ? &f->u.health : NULL, &u->health);
	copy = malloc(len + 1);
	if (!copy)
		return AGENT_SAME;
	memcpy(copy, value, len);
	if (!f) {
		f = malloc(sizeof(*f));
		if (!f) {
			free(copy);
			return AGENT_SAME;
		}
		memset(f, 0, sizeof(*f));
		f->id = *id;
		HASH_ADD(hh, a->facts, id, sizeof(f->id), f);
	}
	memcpy(&f->u, u, sizeof(*u));
	free(f->value);
	f->value = copy;
	f->value_len = len;
	if (change == AGENT_SAME)
		return change;
	a->is_filter_dirty |= id->kind == MODEL_KIND_FILTER;
	agent_fact_changed(a, f, false);
	return change;
}

/* What was in force before a quarantined one, if a restart forgot it. */
static enum agent_change put_former(struct agent *a, const struct fact_id *id,
				    const struct record *r)
{
	const struct poison_entry *e = poison_find(a->poison, r);
	struct record former = *r;
	union fact_value u;

	if (!e || !e->has_former || find(a, id))
		return AGENT_SAME;
	former.value = e->former;
	former.value_len = e->former_len;
	memset(&u, 0, sizeof(u));
	if (decode(&former, id->key, &u))
		return AGENT_SAME;
	return put_fact(a, id, e->former, e->former_len, &u);
}

enum agent_change agent_fact_apply(struct agent *a, const struct record *r)
{
	enum agent_change change;
	const struct fact *f;
	union fact_value u;
	struct fact_id id;
	int err;

	if (!is_ours(r->kind))
		return AGENT_SAME;
	err = make_id(&r->writer, r->kind, r->key, r->key_len, &id);
	if (r->is_tombstone) {
		poison_outdated(a->poison, r);
		return err ? AGENT_SAME : remove_fact(a, &id);
	}
	f = find(a, &id);
	if (poison_is_held(a->poison, r)) {
		poison_again(a->poison, r, f ? f->value : NULL, f ? f->value_len : 0);
		return err ? AGENT_SAME : put_former(a, &id, r);
	}
	poison_begin(a->poison, r, f ? f->value : NULL, f ? f->value_len : 0);
	memset(&u, 0, sizeof(u));
	if (!err)
		err = decode(r, id.key, &u);
	if (!err && r->kind == MODEL_KIND_SERVICE)
		poison_hook(POISON_DECODE, &u.service, 1);
	if (err) {
		agent_quarantine(a, r, f ? f->value : NULL, f ? f->value_len : 0);
		change = put_former(a, &id, r);
		poison_end(a->poison, false);
		return change;
	}
	poison_outdated(a->poison, r);
	change = put_fact(a, &id, r->value, r->value_len, &u);
	poison_end(a->poison, change != AGENT_SAME);
	return change;
}

enum agent_change agent_fact_gone(struct agent *a, const struct record *r)
{
	struct fact_id id;

	if (!is_ours(r->kind))
		return AGENT_SAME;
	poison_outdated(a->poison, r);
	if (make_id(&r->writer, r->kind, r->key, r->key_len, &id))
		return AGENT_SAME;
	return remove_fact(a, &id);
}

void agent_facts_free(struct agent *a)
{
	struct fact *f, *next;

	HASH_ITER(hh, a->facts, f, next)
	{
		HASH_DEL(a->facts, f);
		free(f->value);
		free(f);
	}
}

const struct model_seed *agent_seed(const struct agent *a)
{
	const union fact_value *v = agent_fact_find(a, NULL, MODEL_KIND_SEED, "flow");

	return v ? &v->seed : NULL;
}
