/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Facts: records in force, decoded. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/view/view.h"
#include "edge/base/log.h"
#include "gossip/base/hash_table.h"

#define SYNC_MS 2000 /* after a node appears, its older records may arrive for so long */

/* The kinds of record that become facts. A new kind needs a name here, a case in decode() and a member of union fact_value. */
const char *agent_fact_kind_name(uint8_t kind)
{
	static const char *const name[UINT8_MAX + 1] = {
		[MODEL_KIND_NODE] = "node",	    [MODEL_KIND_BACKEND] = "backend",
		[MODEL_KIND_HEALTH] = "health",	    [MODEL_KIND_SERVICE] = "service",
		[MODEL_KIND_OVERRIDE] = "override", [MODEL_KIND_SEED] = "seed",
		[MODEL_KIND_FILTER] = "filter",	    [MODEL_KIND_COUNTDOWN] = "countdown",
		[MODEL_KIND_WEIGHT] = "weight"};

	return name[kind];
}

/* False: the value cannot be read, or the key does not fit it. */
static bool decode(const struct fact_id *id, const uint8_t *value, size_t len, union fact_value *u)
{
	char want[MODEL_KEY_MAX];

	memset(u, 0, sizeof(*u));
	switch (id->kind) {
	case MODEL_KIND_NODE:
		return !strcmp(id->key, "node") && !model_node_decode(value, len, &u->node);
	case MODEL_KIND_BACKEND:
		return !model_backend_decode(value, len, &u->backend) &&
		       !model_backend_key(&u->backend, want) && !strcmp(id->key, want);
	case MODEL_KIND_HEALTH:
		return !model_health_decode(value, len, &u->health);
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

	HASH_FIND(hh, a->view->facts, id, sizeof(*id), f);
	return f;
}

struct fact *agent_fact_get(const struct agent *a, const struct node_id *writer, uint8_t kind,
			    const char *key)
{
	struct fact_id id;

	return make_id(writer, kind, key, strlen(key), &id) ? NULL : find(a, &id);
}

const union fact_value *agent_fact_find(const struct agent *a, const struct node_id *writer,
					uint8_t kind, const char *key)
{
	const struct fact *f = agent_fact_get(a, writer, kind, key);

	return f ? &f->u : NULL;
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
	free(f->value);
	free(f);
}

static enum agent_change remove_fact(struct agent *a, struct fact *f)
{
	agent_fact_changed(a, f, true);
	HASH_DEL(a->view->facts, f);
	free_fact(f);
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
		f = calloc(1, sizeof(*f));
		if (!f) {
			free(copy);
			return AGENT_SAME;
		}
		f->id = *id;
		HASH_ADD(hh, a->view->facts, id, sizeof(f->id), f);
	}
	if (id->kind == MODEL_KIND_HEALTH &&
	    f->u.health.changed_unix_ms != u->health.changed_unix_ms) {
		const struct route_node *n = agent_world_node(a->world, &id->writer);

		f->heard_ms = agent_now_ms(a);
		f->is_prompt =
			n && n->state == GOSSIP_ALIVE && f->heard_ms >= n->state_ms + SYNC_MS;
	}
	memcpy(&f->u, u, sizeof(*u));
	free(f->value);
	f->value = copy;
	f->value_len = len;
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
	union fact_value u;

	if (!e || !e->has_former || find(a, id) || !decode(id, e->former, e->former_len, &u))
		return AGENT_SAME;
	return put_fact(a, id, e->former, e->former_len, &u);
}

enum agent_change agent_record_apply(struct agent *a, const struct record *r,
				     agent_record_handler handler)
{
	struct applied done = {.record = r, .heard_us = uv_hrtime() / 1000};
	bool is_fact = agent_fact_kind_name(r->kind), is_readable = true, is_entered;
	union fact_value u;
	struct fact_id id;
	struct fact *f;
	bool has_id;

	if (!is_fact && !handler)
		return AGENT_SAME;
	has_id = !make_id(&r->writer, r->kind, r->key, r->key_len, &id) && is_fact;
	f = has_id ? find(a, &id) : NULL;
	is_entered = agent_journal_enter(a, r, f ? f->value : NULL, f ? f->value_len : 0);
	if (is_entered && is_fact)
		is_readable = has_id && decode(&id, r->value, r->value_len, &u);
	if (!is_readable)
		agent_journal_unreadable(a, r, f ? f->value : NULL, f ? f->value_len : 0);
	if (r->is_tombstone)
		done.change = f ? remove_fact(a, f) : AGENT_SAME;
	else if (has_id)
		done.change = is_entered && is_readable
				      ? put_fact(a, &id, r->value, r->value_len, &u)
				      : put_former(a, &id, r);
	memcpy(done.key, id.key, sizeof(done.key));
	if (handler && (is_entered || r->is_tombstone || has_id))
		handler(a, &done);
	if (is_entered)
		agent_journal_leave(a, r, is_readable, done.change != AGENT_SAME);
	return done.change;
}

void agent_facts_free(struct agent *a)
{
	HASH_FREE_ALL(a->view->facts, free_fact);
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
