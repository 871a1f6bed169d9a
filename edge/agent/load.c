/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The start: what the store holds goes into the core, and what this node says of itself is said again. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/shell.h"
#include "edge/base/array.h"
#include "edge/base/log.h"
#include "edge/route/relays.h"
#include "gossip/base/hash.h"
#include "gossip/os/file.h"

#define RESUME_MIN 1024 /* own records; restating fewer takes under 0.1 s on each node */

struct load {
	struct agent *agent;
	const struct record *
		*own; /* copies of this node's stored records, in the order of the store */
	size_t own_count, own_room, records, refused;
};

static int cmp_record(const void *x, const void *y)
{
	const struct record *a = *(const struct record *const *)x;
	const struct record *b = *(const struct record *const *)y;

	return a->kind != b->kind ? a->kind - b->kind : strcmp((char *)a->key, (char *)b->key);
}

static const struct record *find_own(const struct load *l, uint8_t kind, const void *key)
{
	const struct record *probe = &(struct record){.kind = kind, .key = key}, **r = NULL;

	if (l->own)
		r = bsearch(&probe, l->own, l->own_count, sizeof(struct record *), cmp_record);
	return r && !(*r)->is_tombstone ? *r : NULL;
}

/* Any writer advances the clocks of other nodes' leases. Those leases must outlast its removal from service_writers,
 * so the agent keeps counting until another writer signs the clock. */
static void load_record(struct load *l, const struct record *r)
{
	if (!gossip_core_load_record(l->agent->core, r))
		return;
	l->refused++;
	if (r->kind == MODEL_KIND_CLOCK && !agent_may_lease(l->agent, &r->writer))
		(void)agent_record_apply(l->agent, r, NULL);
}

static int on_stored_record(const struct record *r, void *arg)
{
	struct load *l = arg;
	struct record *copy;

	l->records++;
	/* While some are lost, what is here may be older than what others have: all of it is stated anew later. */
	if (l->agent->cfg.has_lost_records || record_scope_of(r->kind) != RECORD_OWN ||
	    node_id_cmp(&r->writer, &l->agent->self)) {
		load_record(l, r);
		return 0;
	}
	if (!array_grow(&l->own, sizeof(struct record *), l->own_count, &l->own_room))
		return -ENOMEM;
	copy = calloc(1,
		      sizeof(*copy) + r->value_len + r->key_len + 1); /* the key becomes a string */
	if (!copy)
		return -ENOMEM;
	*copy = *r;
	copy->value = r->value_len ? memcpy(copy + 1, r->value, r->value_len) : NULL;
	copy->key = memcpy((char *)(copy + 1) + r->value_len, r->key, r->key_len);
	l->own[l->own_count++] = copy;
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

/* Its backend cannot be read any more, so it is left out of the new generation. */
static bool is_orphan(const struct agent *a, const struct record *r)
{
	return (r->kind == MODEL_KIND_BACKEND || r->kind == MODEL_KIND_HEALTH) &&
	       !r->is_tombstone && !agent_own_find(a, (const char *)r->key);
}

static int restate(struct agent *a, const struct record *r)
{
	if (poison_is_held(a->poison, r))
		return 0; /* the store keeps it for when it is released */
	if (r->is_tombstone || is_orphan(a, r))
		return store_delete_record(a->store, r, NULL, NULL);
	if (r->kind == MODEL_KIND_NODE || r->kind == RECORD_KIND_HEAD)
		return 0; /* put afresh, by us and by gossip */
	return agent_put(a, r->kind, (const char *)r->key, r->value, (int)r->value_len, false);
}

static int publish_own(struct agent *a, const struct load *l)
{
	bool resumes = l->own_count >= RESUME_MIN;
	int err = 0;

	for (size_t i = 0; i < l->own_count && !err; i++) {
		const struct record *r = l->own[i];

		if (r->kind == MODEL_KIND_BACKEND && !r->is_tombstone)
			err = agent_own_adopt(a, r, find_own(l, MODEL_KIND_HEALTH, r->key));
		resumes &= !poison_is_held(a->poison, r) && !is_orphan(a, r);
	}
	resumes = resumes &&
		  gossip_core_can_resume(a->core, a->cfg.last_generation, l->own, l->own_count);
	for (size_t i = 0; i < l->own_count && !err; i++)
		err = resumes ? gossip_core_resume(a->core, l->own[i]) : restate(a, l->own[i]);
	return err ? err : agent_put_node(a, false);
}

static void recall_node(struct agent *a, const struct load *l)
{
	const struct record *r = find_own(l, MODEL_KIND_NODE, "node");
	bool is_same = is_same_boot(a->store);
	struct model_node n = {0};

	if (r)
		(void)model_node_decode(r->value, r->value_len, &n); /* on failure it stays zero */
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
	err = publish_own(a, &l);
	if (err) {
		err_set(e, err, "cannot publish this node's records: %s", strerror(-err));
		goto out;
	}
	while (gossip_core_next_record(a->core, &cursor, &r))
		(void)agent_record_apply(
			a, &r, r.kind == MODEL_KIND_HISTORY ? agent_history_record : NULL);
	agent_log("info", "loaded", "records=%zu refused=%zu members=%zu backends=%zu resumed=%d",
		  l.records, l.refused, gossip_core_member_count(a->core), a->backends->own_count,
		  gossip_core_has_resumed(a->core));
out:
	for (size_t i = 0; i < l.own_count; i++)
		free((void *)l.own[i]);
	free(l.own);
	return err;
}
