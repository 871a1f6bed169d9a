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
	[MODEL_KIND_LEASE] = {"filter", sizeof(struct model_filter)},
	[RECORD_KIND_SWEEP] = {"sweep", sizeof(struct sweep)},
	[MODEL_KIND_CLOCK] = {"clock", sizeof(struct model_clock)},
	[MODEL_KIND_COUNTDOWN] = {"countdown", sizeof(struct model_countdown)},
	[MODEL_KIND_WEIGHT] = {"weight", sizeof(struct model_weight_order)},
};

union decoded {
	union fact_value kept;
	struct model_backend backend;
	struct model_health health;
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
static bool decode(const struct record_id *id, const uint8_t *value, size_t len, union decoded *d)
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
	case MODEL_KIND_CLOCK:
		return !model_clock_decode(value, len, &u->clock);
	case MODEL_KIND_FILTER:
	case MODEL_KIND_LEASE:
		return !model_filter_decode(value, len, &u->filter) &&
		       model_filter_is_lease(&u->filter) == (id->kind != MODEL_KIND_FILTER) &&
		       !strcmp(id->key, model_filter_key(&u->filter, want));
	case RECORD_KIND_SWEEP:
		return !sweep_decode(value, len, &u->sweep) &&
		       !strcmp(id->key, sweep_key(&u->sweep.node, want));
	}
	return false;
}

/* -EMSGSIZE: a key longer than any of ours. */
static int make_id(const struct node_id *writer, uint8_t kind, const void *key, size_t key_len,
		   union record_id_room *ret)
{
	memset(ret, 0, sizeof(*ret));
	(void)record_id_fill(writer, kind, key, MIN(key_len, MODEL_KEY_MAX - 1), &ret->id);
	return strlen(ret->id.key) == key_len ? 0 : -EMSGSIZE;
}

static struct fact *find(const struct agent *a, const struct record_id *id)
{
	struct fact *f, *table = *agent_fact_table(a, id->kind);

	HASH_FIND(hh, table, id, sizeof(*id) + strlen(id->key), f);
	return f;
}

struct fact *agent_fact_get(const struct agent *a, const struct node_id *writer, uint8_t kind,
			    const char *key)
{
	union record_id_room room;

	return make_id(writer, kind, key, strlen(key), &room) ? NULL : find(a, &room.id);
}

const union fact_value *agent_fact_find(const struct agent *a, const struct node_id *writer,
					uint8_t kind, const char *key)
{
	const struct fact *f = agent_fact_get(a, writer, kind, key);

	return f && kinds[kind].bytes ? f->u : NULL;
}

struct model_backend agent_fact_backend(const struct fact *f)
{
	struct model_backend b = {0};

	(void)model_backend_decode(rblob_value(f->blob), f->blob->value_len, &b);
	return b;
}

struct model_health agent_health_find(const struct agent *a, const struct node_id *writer,
				      const char *key)
{
	const struct fact *f = agent_fact_get(a, writer, MODEL_KIND_HEALTH, key);
	struct model_health h = {0};

	if (f)
		(void)model_health_decode(rblob_value(f->blob), f->blob->value_len, &h);
	return h;
}

static enum agent_change health_changed(struct agent *a, const struct record_id *id,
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
	rblob_put(f->blob);
	free(f);
}

static enum agent_change remove_fact(struct agent *a, struct fact *f)
{
	agent_fact_changed(a, f, true);
	HASH_DEL(*agent_fact_table(a, f->blob->id.kind), f);
	free_fact(f);
	return AGENT_CHANGED;
}

static struct fact *add_fact(struct agent *a, const struct rblob *b)
{
	struct fact *f = calloc(1, sizeof(*f) + kinds[b->id.kind].bytes);
	struct fact **table = agent_fact_table(a, b->id.kind);

	if (f)
		HASH_ADD_KEYPTR(hh, *table, &b->id, sizeof(b->id) + b->key_len, f);
	return f;
}

/* The value that was decoded goes along: it is the former one, should the next be poison. */
static enum agent_change put_fact(struct agent *a, const struct record_id *id,
				  const struct record *r, const union decoded *u)
{
	enum agent_change change = AGENT_CHANGED;
	struct fact *f = find(a, id);
	union decoded was;
	struct rblob *b = gossip_core_hold_value(a->core, r), *old = f ? f->blob : NULL;

	if (!b)
		return AGENT_SAME;
	if (f &&
	    (rblob_has_value(old, r->value, r->value_len) ||
	     (decode(id, rblob_value(old), old->value_len, &was) &&
	      /* NOLINTNEXTLINE(bugprone-suspicious-memory-comparison): both were zeroed before they were filled */
	      !memcmp(&was, u, sizeof(*u)))))
		change = AGENT_SAME; /* at most unknown fields differ */
	else if (id->kind == MODEL_KIND_HEALTH)
		change = health_changed(a, id, f ? &was.health : NULL, &u->health);
	if (!f && !(f = add_fact(a, b))) {
		rblob_put(b);
		return AGENT_SAME;
	}
	if (id->kind == MODEL_KIND_HEALTH && f->changed_unix_ms != u->health.changed_unix_ms) {
		const struct route_node *n = agent_world_node(a->world, &id->writer);

		f->changed_unix_ms = u->health.changed_unix_ms;
		f->heard_ms = agent_now_ms(a);
		f->is_prompt =
			n && n->state == GOSSIP_ALIVE && f->heard_ms >= n->state_ms + SYNC_MS;
	}
	memcpy(f->u, u, kinds[id->kind].bytes);
	f->blob = b;
	f->hh.key = &b->id;
	if (change == AGENT_SAME)
		agent_world_reshare(a->world, f, old);
	else
		agent_fact_changed(a, f, false);
	rblob_put(old);
	return change;
}

/* Puts the value that was in force before a quarantined record back, if a restart has lost it. */
static enum agent_change put_former(struct agent *a, const struct record_id *id,
				    const struct record *r)
{
	const struct poison_entry *e = poison_find(a->poison, r);
	struct record former = *r;
	union decoded u;

	if (!e || !e->has_former || find(a, id) || !decode(id, e->former, e->former_len, &u))
		return AGENT_SAME;
	former.value = e->former;
	former.value_len = e->former_len;
	return put_fact(a, id, &former, &u);
}

enum agent_change agent_record_apply(struct agent *a, const struct record *r,
				     agent_record_handler handler)
{
	struct applied done = {.record = r, .heard_us = uv_hrtime() / 1000};
	bool is_fact = agent_fact_kind_name(r->kind), is_readable = true, is_entered;
	union decoded u;
	union record_id_room room;
	struct fact *f;
	bool has_id;

	if (!is_fact && !handler)
		return AGENT_SAME;
	has_id = !make_id(&r->writer, r->kind, r->key, r->key_len, &room) && is_fact;
	f = has_id ? find(a, &room.id) : NULL;
	is_entered = agent_journal_enter(a, r, f ? rblob_value(f->blob) : NULL,
					 f ? f->blob->value_len : 0);
	if (is_entered && is_fact)
		is_readable = has_id && decode(&room.id, r->value, r->value_len, &u);
	if (!is_readable)
		agent_journal_unreadable(a, r, f ? rblob_value(f->blob) : NULL,
					 f ? f->blob->value_len : 0);
	if (r->is_tombstone)
		done.change = f ? remove_fact(a, f) : AGENT_SAME;
	else if (has_id)
		done.change = is_entered && is_readable ? put_fact(a, &room.id, r, &u)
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
