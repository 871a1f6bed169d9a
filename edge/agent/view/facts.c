/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Facts: records in force, decoded. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "edge/agent/view/view.h"
#include "edge/base/log.h"
#include "gossip/base/hash_table.h"

#define SYNC_MS 2000 /* after a node appears, its older records may arrive for so long */

/* The kinds of record that become facts. A new kind needs a row here, a case in decode() and a member of union fact_value. */
static const struct {
	const char *name;
	size_t bytes; /* that stay decoded */
} kinds[UINT8_MAX + 1] = {
	[MODEL_KIND_BACKEND] = {"backend", 0},
	[MODEL_KIND_HEALTH] = {"health", 0},
	[MODEL_KIND_NODE] = {"node", sizeof(struct model_node)},
	[MODEL_KIND_SERVICE] = {"service", sizeof(struct model_service)},
	[MODEL_KIND_OVERRIDE] = {"override", sizeof(struct model_override)},
	[MODEL_KIND_SEED] = {"seed", sizeof(struct model_seed)},
	[MODEL_KIND_FILTER] = {"filter", sizeof(struct model_filter)},
	[MODEL_KIND_COUNTDOWN] = {"countdown", sizeof(struct model_countdown)},
	[MODEL_KIND_WEIGHT] = {"weight", sizeof(struct model_weight_order)},
};

union decoded {
	union fact_value kept;
	struct model_backend backend;
	struct model_health health;
};
union id_room {
	struct fact_id id;
	char bytes[sizeof(struct fact_id) + MODEL_KEY_MAX];
};

const char *agent_fact_kind_name(uint8_t kind)
{
	return kinds[kind].name;
}

struct fact **agent_fact_table(const struct agent *a, uint8_t kind)
{
	return kinds[kind].bytes ? &a->view->facts : &a->view->backend_facts;
}

/* False: the value cannot be read, or the key does not fit it. */
static bool decode(const struct fact_id *id, const uint8_t *value, size_t len, union decoded *d)
{
	union fact_value *u = &d->kept;
	char want[MODEL_KEY_MAX];

	memset(d, 0, sizeof(*d));
	switch (id->kind) {
	case MODEL_KIND_NODE:
		return !strcmp(id->key, "node") && !model_node_decode(value, len, &u->node);
	case MODEL_KIND_BACKEND:
		return !model_backend_decode(value, len, &d->backend) &&
		       !model_backend_key(&d->backend, want) && !strcmp(id->key, want);
	case MODEL_KIND_HEALTH:
		return !model_health_decode(value, len, &d->health);
	case MODEL_KIND_SERVICE:
		return !model_service_decode(value, len, &u->service) &&
		       !strcmp(id->key, u->service.name);
	case MODEL_KIND_OVERRIDE:
		return !model_override_decode(value, len, &u->override);
	case MODEL_KIND_COUNTDOWN:
		return !model_countdown_decode(value, len, &u->countdown);
	case MODEL_KIND_WEIGHT:
		return !model_weight_order_decode(value, len, &u->weight_order);
	case MODEL_KIND_SEED:
		return !strcmp(id->key, "flow") && !model_seed_decode(value, len, &u->seed);
	case MODEL_KIND_FILTER:
		return !model_filter_decode(value, len, &u->filter) &&
		       !strcmp(id->key, model_filter_key(&u->filter, want));
	}
	return false;
}

/* -EMSGSIZE: a key longer than any of ours. */
static int make_id(const struct node_id *writer, uint8_t kind, const void *key, size_t key_len,
		   union id_room *ret)
{
	memset(ret, 0, sizeof(*ret));
	ret->id.kind = kind;
	if (record_scope_of(kind) != RECORD_SHARED && writer)
		ret->id.writer = *writer;
	memcpy(ret->id.key, key, key_len < MODEL_KEY_MAX ? key_len : MODEL_KEY_MAX - 1);
	return strlen(ret->id.key) == key_len ? 0 : -EMSGSIZE;
}

static struct fact *find(const struct agent *a, const struct fact_id *id)
{
	struct fact *f, *table = *agent_fact_table(a, id->kind);

	HASH_FIND(hh, table, id, sizeof(*id) + strlen(id->key), f);
	return f;
}

struct fact *agent_fact_get(const struct agent *a, const struct node_id *writer, uint8_t kind,
			    const char *key)
{
	union id_room room;

	return make_id(writer, kind, key, strlen(key), &room) ? NULL : find(a, &room.id);
}

const union fact_value *agent_fact_find(const struct agent *a, const struct node_id *writer,
					uint8_t kind, const char *key)
{
	const struct fact *f = agent_fact_get(a, writer, kind, key);

	return f ? f->u : NULL;
}

struct model_backend agent_fact_backend(const struct fact *f)
{
	struct model_backend b = {0};

	(void)model_backend_decode(f->value, f->value_len, &b); /* every fact is readable */
	return b;
}

struct model_health agent_health_find(const struct agent *a, const struct node_id *writer,
				      const char *key)
{
	const struct fact *f = agent_fact_get(a, writer, MODEL_KIND_HEALTH, key);
	struct model_health h = {0};

	if (f)
		(void)model_health_decode(f->value, f->value_len, &h); /* every fact is readable */
	return h;
}

static enum agent_change health_changed(struct agent *a, const struct fact_id *id,
					const struct model_health *was,
					const struct model_health *is)
{
	char name[MODEL_NAME_MAX];

	if (was && was->state == is->state)
		return AGENT_CHANGED;
	if (a->loop) /* not what the store remembers */
		agent_log("info", "health", "node=%s backend=%s state=%s why=\"%s\"",
			  agent_node_name(a, &id->writer, name), id->key,
			  route_health_text(is->state), is->why);
	return is->state == MODEL_HEALTH_FAILING ? AGENT_URGENT : AGENT_HEALTH;
}

static void free_fact(struct fact *f)
{
	ref_put(f->value);
	free(f);
}

static enum agent_change remove_fact(struct agent *a, struct fact *f)
{
	agent_fact_changed(a, f, true);
	HASH_DEL(*agent_fact_table(a, f->id.kind), f);
	free_fact(f);
	return AGENT_CHANGED;
}

static struct fact *add_fact(struct agent *a, const struct fact_id *id)
{
	size_t id_len = sizeof(*id) + strlen(id->key), bytes = kinds[id->kind].bytes;
	size_t u_at = roundup(offsetof(struct fact, id) + id_len + 1, _Alignof(union fact_value));
	struct fact *f = calloc(1, u_at + bytes), **table = agent_fact_table(a, id->kind);

	if (!f)
		return NULL;
	f->u = bytes ? (void *)((char *)f + u_at) : NULL;
	memcpy(&f->id, id, id_len);
	HASH_ADD(hh, *table, id, id_len, f);
	return f;
}

/* The value that was decoded goes along: it is the former one, should the next be poison. */
static enum agent_change put_fact(struct agent *a, const struct fact_id *id, const uint8_t *value,
				  size_t len, const union decoded *u)
{
	enum agent_change change = AGENT_CHANGED;
	struct fact *f = find(a, id);
	union decoded was;
	uint8_t *copy;

	if (f && f->value_len == len && !memcmp(f->value, value, len))
		return AGENT_SAME;
	/* NOLINTNEXTLINE(bugprone-suspicious-memory-comparison): both were zeroed before they were filled */
	if (f && decode(id, f->value, f->value_len, &was) && !memcmp(&was, u, sizeof(*u)))
		change = AGENT_SAME; /* only unknown fields differ */
	else if (id->kind == MODEL_KIND_HEALTH)
		change = health_changed(a, id, f ? &was.health : NULL, &u->health);
	copy = ref_new(len);
	if (!copy || (!f && !(f = add_fact(a, id)))) {
		ref_put(copy);
		return AGENT_SAME;
	}
	if (id->kind == MODEL_KIND_HEALTH && f->changed_unix_ms != u->health.changed_unix_ms) {
		const struct route_node *n = agent_world_node(a->world, &id->writer);

		f->changed_unix_ms = u->health.changed_unix_ms;
		f->heard_ms = agent_now_ms(a);
		f->is_prompt =
			n && n->state == GOSSIP_ALIVE && f->heard_ms >= n->state_ms + SYNC_MS;
	}
	if (f->u)
		memcpy(f->u, u, kinds[id->kind].bytes);
	ref_put(f->value);
	f->value = memcpy(copy, value, len);
	f->value_len = (uint16_t)len;
	if (change == AGENT_SAME)
		return change;
	agent_fact_changed(a, f, false);
	return change;
}

/* Puts the value that was in force before a quarantined record back, if a restart has lost it. */
static enum agent_change put_former(struct agent *a, const struct fact_id *id,
				    const struct record *r)
{
	const struct poison_entry *e = poison_find(a->poison, r);
	union decoded u;

	if (!e || !e->has_former || find(a, id) || !decode(id, e->former, e->former_len, &u))
		return AGENT_SAME;
	return put_fact(a, id, e->former, e->former_len, &u);
}

enum agent_change agent_record_apply(struct agent *a, const struct record *r,
				     agent_record_handler handler)
{
	struct applied done = {.record = r, .heard_us = uv_hrtime() / 1000};
	bool is_fact = agent_fact_kind_name(r->kind), is_readable = true, is_entered;
	union decoded u;
	union id_room room;
	struct fact *f;
	bool has_id;

	if (!is_fact && !handler)
		return AGENT_SAME;
	has_id = !make_id(&r->writer, r->kind, r->key, r->key_len, &room) && is_fact;
	f = has_id ? find(a, &room.id) : NULL;
	is_entered = agent_journal_enter(a, r, f ? f->value : NULL, f ? f->value_len : 0);
	if (is_entered && is_fact)
		is_readable = has_id && decode(&room.id, r->value, r->value_len, &u);
	if (!is_readable)
		agent_journal_unreadable(a, r, f ? f->value : NULL, f ? f->value_len : 0);
	if (r->is_tombstone)
		done.change = f ? remove_fact(a, f) : AGENT_SAME;
	else if (has_id)
		done.change = is_entered && is_readable
				      ? put_fact(a, &room.id, r->value, r->value_len, &u)
				      : put_former(a, &room.id, r);
	memcpy(done.key, room.id.key, sizeof(done.key));
	if (handler && (is_entered || r->is_tombstone || has_id))
		handler(a, &done);
	if (is_entered)
		agent_journal_leave(a, r, is_readable, done.change != AGENT_SAME);
	return done.change;
}

void agent_facts_free(struct agent *a)
{
	HASH_FREE_ALL(a->view->facts, free_fact);
	HASH_FREE_ALL(a->view->backend_facts, free_fact);
}

const struct model_service *agent_service_find(const struct agent *a, const char *name)
{
	const union fact_value *v = agent_fact_find(a, NULL, MODEL_KIND_SERVICE, name);

	return v ? &v->service : NULL;
}

const struct model_seed *agent_seed(const struct agent *a)
{
	const union fact_value *v = agent_fact_find(a, NULL, MODEL_KIND_SEED, "flow");

	return v ? &v->seed : NULL;
}
