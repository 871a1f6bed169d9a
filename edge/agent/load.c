/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The start: what the store holds goes into the core, and what this node says of itself is said again. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/shell.h"
#include "edge/base/log.h"
#include "edge/route/relays.h"
#include "gossip/base/hash.h"
#include "gossip/os/file.h"

/* A record of this node's former generation, kept until all are known: health needs its backend. */
struct own_record {
	struct own_record *next;
	struct record r;
	UT_hash_handle hh; /* health, by key */
	uint8_t key[RECORD_KEY_MAX], value[];
};
struct load {
	struct agent *agent;
	struct own_record *own, **tail, *health;
	size_t records, refused;
};

static int on_stored_record(const struct record *r, void *arg)
{
	struct load *l = arg;
	struct own_record *o;

	l->records++;
	/* While some are lost, what is here may be older than what others have: all of it is stated anew later. */
	if (!l->agent->cfg.has_lost_records && record_scope_of(r->kind) == RECORD_OWN &&
	    !node_id_cmp(&r->writer, &l->agent->self)) {
		if (r->key_len > RECORD_KEY_MAX || r->value_len > RECORD_VALUE_MAX)
			return 0;
		o = calloc(1, sizeof(*o) + r->value_len);
		if (!o)
			return -ENOMEM;
		o->r = *r;
		memcpy(o->key, r->key, r->key_len);
		if (r->value_len)
			memcpy(o->value, r->value, r->value_len);
		o->r.key = o->key;
		o->r.value = o->value;
		*l->tail = o;
		l->tail = &o->next;
		if (r->kind == MODEL_KIND_HEALTH && !r->is_tombstone)
			HASH_ADD(hh, l->health, key, r->key_len, o);
		return 0;
	}
	if (gossip_core_load_record(l->agent->core, r))
		l->refused++;
	return 0;
}

static int on_stored_member(const struct store_member *m, void *arg)
{
	struct load *l = arg;
	struct gossip_member gm = {.id = m->id,
				   .has_forwarder = m->has_forwarder,
				   .state = (enum gossip_state)m->state,
				   .generation = m->generation};

	if (!node_id_cmp(&m->id, &l->agent->self) || m->state > GOSSIP_LEFT)
		return 0;
	memcpy(gm.pub, m->pub, sizeof(gm.pub));
	memcpy(gm.addr.ip, m->ip, sizeof(gm.addr.ip));
	gm.addr.port = m->port;
	snprintf(gm.name, sizeof(gm.name), "%s", m->name);
	snprintf(gm.region, sizeof(gm.region), "%s", m->region);
	if (gossip_core_load_member(l->agent->core, &gm))
		l->refused++;
	return 0;
}

/* Pins in bpffs don't outlive a boot: only within one is a remembered "has a forwarder" worth anything. */
static bool is_same_boot(struct store *store)
{
	char text[64] = "";
	uint64_t now, was;
	ssize_t n = file_read("/proc/sys/kernel/random/boot_id", 0, text, sizeof(text));

	now = hash_add(HASH_INIT, text, n > 0 ? (size_t)n : 0) >>
	      1; /* SQLite's integers are signed */
	if (n > 0 && !store_get_setting(store, "boot", &was, 0) && was == now)
		return true;
	/* Best effort: forgetting it costs a moment without a forwarder after the next start. */
	(void)store_set_setting(store, "boot", now);
	return false;
}

static bool has_backend(struct agent *a, const struct own_record *o)
{
	char key[MODEL_KEY_MAX];

	return agent_record_key(&o->r, key) && agent_own_find(a, key);
}

/* Backends first: what can't be read any more is left out of the new generation. */
static int adopt_backends(struct agent *a, const struct load *l)
{
	for (const struct own_record *o = l->own; o; o = o->next) {
		const struct own_record *h;
		int err;

		if (o->r.kind != MODEL_KIND_BACKEND || o->r.is_tombstone)
			continue;
		HASH_FIND(hh, l->health, o->key, o->r.key_len, h);
		err = agent_own_adopt(a, &o->r, h ? &h->r : NULL);
		if (err)
			return err;
	}
	return 0;
}

static int restate(struct agent *a, const struct own_record *o)
{
	char key[RECORD_KEY_MAX + 1];

	if (poison_is_held(a->poison, &o->r))
		return 0; /* the store keeps it for when it is released */
	if (o->r.is_tombstone ||
	    ((o->r.kind == MODEL_KIND_BACKEND || o->r.kind == MODEL_KIND_HEALTH) &&
	     !has_backend(a, o)))
		return store_delete_record(a->store, &o->r, NULL, NULL);
	if (o->r.kind == MODEL_KIND_NODE || o->r.kind == RECORD_KIND_HEAD)
		return 0; /* put afresh, by us and by gossip */
	snprintf(key, sizeof(key), "%.*s", (int)o->r.key_len, (const char *)o->key);
	return agent_put(a, o->r.kind, key, o->value, (int)o->r.value_len, false);
}

static void recall_node(struct agent *a, const struct load *l)
{
	bool is_same = is_same_boot(a->store), is_stored = false;
	struct model_node n = {0};

	for (const struct own_record *o = l->own; o && !is_stored; o = o->next)
		is_stored = o->r.kind == MODEL_KIND_NODE && !o->r.is_tombstone &&
			    !model_node_decode(o->value, o->r.value_len, &n);
	a->cfg.self.has_forwarder = a->cfg.fwd_socket && is_same && n.has_forwarder;
	if (route_has_no_endpoint(&a->cfg.self))
		a->cfg.self.relay = n.relay;
	agent_host_ports_open(a, agent_own_addresses_open(a, &n) ? &n : NULL);
}

int agent_load(struct agent *a, struct err *e)
{
	struct load l = {.agent = a};
	struct record r;
	size_t cursor = 0;
	int err;

	l.tail = &l.own;
	err = store_load_members(a->store, on_stored_member, &l);
	gossip_core_load_begin(a->core);
	if (!err)
		err = store_load_records(a->store, on_stored_record, &l);
	l.refused += gossip_core_load_end(a->core);
	if (!err)
		err = agent_origins_load(a);
	if (err) {
		err_set(e, err, "cannot read the database: %s", strerror(-err));
		goto out;
	}
	recall_node(a, &l);
	err = adopt_backends(a, &l);
	for (const struct own_record *o = l.own; o && !err; o = o->next)
		err = restate(a, o);
	if (!err)
		err = agent_put_node(a, false);
	if (err) {
		err_set(e, err, "cannot publish this node's records: %s", strerror(-err));
		goto out;
	}
	while (gossip_core_next_record(a->core, &cursor, &r))
		(void)agent_record_apply(a, &r, NULL);
	agent_log("info", "loaded", "records=%zu refused=%zu members=%zu backends=%zu", l.records,
		  l.refused, gossip_core_member_count(a->core), a->backends->own_count);
out:
	HASH_CLEAR(hh, l.health);
	while (l.own) {
		struct own_record *o = l.own;

		l.own = o->next;
		free(o);
	}
	return err;
}
