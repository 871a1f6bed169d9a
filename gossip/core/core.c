/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "gossip/core/core.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* One allocation holds the state of all layers, except that of regions, which most meshes do not have. */
struct layers {
	struct gossip_core core;
	struct queues queues;
	struct membership members;
	struct records records;
	struct dissem dissem;
	struct reach_state reach;
	struct detector detector;
};

/* ---- life */

static bool is_name(const char *name)
{
	size_t len = strnlen(name, GOSSIP_NAME_MAX);

	if (len == 0 || len >= GOSSIP_NAME_MAX)
		return false;
	for (size_t i = 0; i < len; i++)
		if (!strchr("abcdefghijklmnopqrstuvwxyz0123456789-", name[i]))
			return false;
	return true;
}

static int check_config(const struct gossip_config *cfg, struct err *e)
{
	if (!is_name(cfg->name))
		return err_set(e, -EINVAL, "node name: got '%.31s', want 1 to %d of a-z 0-9 -",
			       cfg->name, GOSSIP_NAME_MAX - 1);
	if (!is_name(cfg->region))
		return err_set(e, -EINVAL, "region: got '%.31s', want 1 to %d of a-z 0-9 -",
			       cfg->region, GOSSIP_NAME_MAX - 1);
	if (cfg->generation == 0 || cfg->generation > RECORD_SEQ_MAX)
		return err_set(e, -EINVAL, "generation: got %llu, want 1 to 2^60",
			       (unsigned long long)cfg->generation);
	if (cfg->version.lo > cfg->version.hi || cfg->version.hi > WIRE_VERSION_MAX)
		return err_set(e, -EINVAL,
			       "protocol versions: got %u-%u, want two of 1..%u in order",
			       cfg->version.lo, cfg->version.hi, WIRE_VERSION_MAX);
	if (!cfg->signer.sign || !cfg->signer.verify || !cfg->signer.id_of || !cfg->signer.hash)
		return err_set(e, -EINVAL, "signer: a function is missing");
	return 0;
}

static struct gossip_core *core_alloc(void)
{
	struct layers *l = calloc(1, sizeof(*l));

	if (!l)
		return NULL;
	l->core.queues = &l->queues;
	l->core.members = &l->members;
	l->core.records = &l->records;
	l->core.dissem = &l->dissem;
	l->core.reach = &l->reach;
	l->core.detector = &l->detector;
	return &l->core;
}

int gossip_core_new(const struct gossip_config *cfg, uint64_t now_ms, struct gossip_core **ret_core,
		    struct err *e)
{
	struct gossip_core *c;
	int err = check_config(cfg, e);

	if (err)
		return err;
	if (cfg->tap.input)
		cfg->tap.input(cfg->tap.arg, NULL,
			       &(struct gossip_input){
				       .kind = GOSSIP_IN_NEW, .now_ms = now_ms, .what = cfg});
	c = core_alloc();
	if (!c)
		return err_set(e, -ENOMEM, "no memory for the gossip core");
	c->cfg = *cfg;
	if (!c->cfg.version.lo)
		c->cfg.version = version_built;
	c->rng = cfg->seed ^ cfg->boot_nonce;
	c->now_ms = c->dissem->urgent_ms = now_ms;
	c->dissem->urgent_bytes = CORE_URGENT_BURST_BYTES;
	queue_init(c);
	suspect_init(c);
	err = member_init(c);
	if (!err)
		err = table_init(c);
	if (!err)
		err = region_begin(c);
	if (err) {
		gossip_core_free(c);
		return err_set(e, err, "cannot sign this node's member record");
	}
	*ret_core = c;
	return 0;
}

void gossip_core_free(struct gossip_core *c)
{
	if (!c)
		return;
	queue_free_all(c);
	table_free_all(c);
	member_free_all(c);
	region_free_all(c);
	free(c);
}

int gossip_core_join(struct gossip_core *c, uint64_t now_ms, const struct gossip_addr *seeds,
		     size_t seed_count)
{
	core_told(c, &(struct gossip_input){.kind = GOSSIP_IN_JOIN,
					    .now_ms = now_ms,
					    .number = seed_count,
					    .what = seeds});
	if (seed_count > CORE_SEEDS_MAX)
		return -EINVAL;
	c->now_ms = now_ms;
	table_loaded(c);
	own_begin(c);
	c->members->seed_count = 0;
	for (size_t i = 0; i < seed_count; i++)
		if (!gossip_addr_eq(&seeds[i], &c->cfg.addr))
			c->members->seed[c->members->seed_count++] = seeds[i];
	suspect_rejoin(c);
	return 0;
}

void gossip_core_set_forwarder(struct gossip_core *c, uint64_t now_ms, bool has_forwarder)
{
	core_told(c, &(struct gossip_input){.kind = GOSSIP_IN_SET_FORWARDER,
					    .now_ms = now_ms,
					    .number = has_forwarder});
	if (c->has_left || c->self->card.has_forwarder == has_forwarder)
		return;
	c->now_ms = now_ms;
	c->self->card.has_forwarder = has_forwarder;
	member_renew_self(c, true);
}

void gossip_core_set_unsaved(struct gossip_core *c, bool is_unsaved)
{
	if (c->records->is_unsaved == is_unsaved)
		return;
	core_told(c, &(struct gossip_input){.kind = GOSSIP_IN_SET_UNSAVED, .number = is_unsaved});
	c->records->is_unsaved = is_unsaved;
}

bool gossip_core_set_path(struct gossip_core *c, uint64_t now_ms, const struct node_id *id,
			  const struct gossip_path *path)
{
	struct member *m = member_get(c, id);

	if (!m || m->is_self || c->has_left || c->is_yielded ||
	    !memcmp(&m->path, path, sizeof(*path)))
		return false;
	core_told(c, &(struct gossip_input){.kind = GOSSIP_IN_SET_PATH,
					    .now_ms = now_ms,
					    .what = path,
					    .buf = id->b,
					    .len = sizeof(id->b)});
	c->now_ms = now_ms;
	suspect_on_path(c, m, path);
	return true;
}

void gossip_core_set_tenure(struct gossip_core *c, uint64_t now_ms, const struct node_id *id,
			    enum gossip_tenure tenure)
{
	struct member *m = member_get(c, id);
	struct origin *o = table_origin(c, id);

	core_told(c, &(struct gossip_input){.kind = GOSSIP_IN_SET_TENURE,
					    .now_ms = now_ms,
					    .number = tenure,
					    .buf = id->b,
					    .len = sizeof(id->b)});
	if (m == c->self && tenure > GOSSIP_EPHEMERAL)
		return;
	c->now_ms = now_ms;
	if (m) {
		struct member_change change = member_set_tenure(c, m, tenure);

		core_on_member(c, &change);
	}
	if (o && tenure == GOSSIP_FORGOTTEN)
		table_drop_origin(c, o);
	if (o && tenure >= GOSSIP_DORMANT)
		region_on_departure(c);
}

void gossip_core_leave(struct gossip_core *c, uint64_t now_ms)
{
	core_told(c, &(struct gossip_input){.kind = GOSSIP_IN_LEAVE, .now_ms = now_ms});
	if (c->has_left)
		return;
	c->now_ms = now_ms;
	c->self->card.is_left = true;
	c->dissem->urgent_bytes = CORE_URGENT_BURST_BYTES; /* last words don't wait */
	member_renew_self(c, true);
	dissem_flush(c);
	/* Once more: nobody will ask us again. */
	member_spread(c, c->self, NEWS_ALL);
	dissem_flush(c);
	c->has_left = true;
	member_set_state(c, c->self, GOSSIP_LEFT);
}

void gossip_core_set_generation(struct gossip_core *c, uint64_t now_ms, uint64_t generation)
{
	core_told(c, &(struct gossip_input){.kind = GOSSIP_IN_SET_GENERATION,
					    .now_ms = now_ms,
					    .number = generation});
	c->now_ms = now_ms;
	if (generation <= c->cfg.generation || generation > RECORD_SEQ_MAX || c->has_left)
		return;
	own_restate(c, generation);
	c->self->card.generation = generation;
	c->self->card.incarnation = 0;
	member_renew_self(c, false);
	table_note_member(c, &c->self->id);
	member_queue_event(c, GOSSIP_EV_MEMBER, c->self, c->self->state, false);
}

void gossip_core_send_failed(struct gossip_core *c, uint64_t now_ms, enum gossip_via via,
			     const struct gossip_addr *to, int error)
{
	struct member *m = member_by_addr(c, to);

	core_told(c, &(struct gossip_input){.kind = GOSSIP_IN_SEND_FAILED,
					    .now_ms = now_ms,
					    .number = via,
					    .addr = to});
	(void)via;
	(void)error; /* whatever it was: we could not send */
	c->now_ms = now_ms;
	if (m && !m->is_self && !c->has_left)
		suspect_on_send_failed(c, m);
}

/* ---- time */

static void tick_connectivity(struct gossip_core *c)
{
	struct reach_doubted doubted;
	uint32_t rtt_us[REGION_SLOTS];

	if (!reach_look_at_members(c, c->detector->health > 0, &doubted))
		return;
	for (size_t i = 0; i < doubted.count; i++)
		probe_start(c, doubted.m[i]);
	reach_report(c, rtt_us, region_rtts(c, reach_next_region(c), rtt_us));
}

static void tick_tombstones(struct gossip_core *c)
{
	struct rec *written[SHARED_STRANDS_MAX], *floor;
	size_t count = shared_write_stranded(c, written);
	struct shared_elsewhere elsewhere;

	for (size_t i = 0; i < count; i++)
		core_on_record(c, RBLOB_RECORD(written[i]->blob), TABLE_LOCAL, false);
	if (!shared_is_floor_due(c))
		return;
	elsewhere = region_elsewhere(c);
	floor = shared_write_floor(c, &elsewhere);
	if (floor)
		core_on_record(c, RBLOB_RECORD(floor->blob), TABLE_LOCAL, false);
}

void gossip_core_tick(struct gossip_core *c, uint64_t now_ms)
{
	core_told(c, &(struct gossip_input){.kind = GOSSIP_IN_TICK, .now_ms = now_ms});
	/* Probes tell whether we were frozen; a statement may be due since before it was needed. */
	uint64_t due = suspect_deadline(c);
	const struct rec *epoch;

	c->now_ms = now_ms;
	if (c->has_left)
		return;
	twin_tick(c);
	if (c->is_yielded)
		return;
	if (now_ms > due + CORE_FROZEN_MS) {
		suspect_thaw(c, now_ms - due);
		region_thaw(c);
	}
	probe_tick(c);
	if (now_ms >= c->detector->probe_next_ms)
		tick_connectivity(c);
	suspect_tick(c);
	recall_tick(c, gossip_core_region_count(c) > 1);
	own_tick(c);
	table_scrub(c);
	sync_tick(c);
	tick_tombstones(c);
	region_tick(c);
	epoch = region_write_epoch(c);
	if (epoch)
		core_on_record(c, RBLOB_RECORD(epoch->blob), TABLE_LOCAL, false);
}

uint64_t gossip_core_deadline_ms(const struct gossip_core *c)
{
	uint64_t a, b;

	if (c->has_left)
		return UINT64_MAX - CORE_FROZEN_MS;
	if (c->is_yielded)
		return twin_deadline(c);
	a = suspect_deadline(c);
	b = own_deadline(c);
	if (dissem_deadline(c) < a)
		a = dissem_deadline(c);
	if (region_deadline(c) < a)
		a = region_deadline(c);
	return a < b ? a : b;
}

/* ---- records */

static int check_write(uint8_t kind, const char *key, size_t value_len)
{
	size_t len = strnlen(key, RECORD_KEY_MAX + 1);

	if (record_scope_of(kind) == RECORD_REFUSED || kind == RECORD_KIND_HEAD ||
	    kind == RECORD_KIND_FLOOR || kind == RECORD_KIND_EPOCH || len == 0)
		return -EINVAL;
	if (len > RECORD_KEY_MAX || value_len > RECORD_VALUE_MAX)
		return -EMSGSIZE;
	return 0;
}

/* value NULL: a tombstone. */
static int write_record(struct gossip_core *c, uint8_t kind, const char *key, const uint8_t *value,
			size_t value_len, bool is_urgent)
{
	const uint8_t *k = (const uint8_t *)key;
	int rc = own_write(c, kind, k, strlen(key), value, value_len, !value, is_urgent);

	if (rc <= 0)
		return rc;
	core_on_record(c, RBLOB_RECORD(table_find(c, &c->self->id, kind, k, strlen(key))->blob),
		       TABLE_LOCAL, false);
	return 0;
}

int gossip_core_put(struct gossip_core *c, uint64_t now_ms, uint8_t kind, const char *key,
		    const uint8_t *value, size_t value_len, bool is_urgent)
{
	struct mp_reader r;
	int err = check_write(kind, key, value_len);

	core_told(c, &(struct gossip_input){.kind = GOSSIP_IN_PUT,
					    .now_ms = now_ms,
					    .number = kind,
					    .is_urgent = is_urgent,
					    .key = key,
					    .buf = value,
					    .len = value_len});
	if (err)
		return err;
	mp_reader_init(&r, value, value_len);
	if (mp_peek(&r) != MP_MAP || mp_check(value, value_len))
		return -EINVAL;
	if (c->records->own->is_removed && record_scope_of(kind) == RECORD_SHARED)
		return -EPERM;
	c->now_ms = now_ms;
	return write_record(c, kind, key, value, value_len, is_urgent);
}

int gossip_core_del(struct gossip_core *c, uint64_t now_ms, uint8_t kind, const char *key,
		    bool is_urgent)
{
	int err = check_write(kind, key, 0);

	core_told(c, &(struct gossip_input){.kind = GOSSIP_IN_DEL,
					    .now_ms = now_ms,
					    .number = kind,
					    .is_urgent = is_urgent,
					    .key = key});
	if (err)
		return err;
	if (record_scope_of(kind) == RECORD_SHARED) {
		if (c->records->own->is_removed)
			return -EPERM;
		if (c->records->shared_tombstones >= CORE_SHARED_TOMBSTONES_MAX)
			return -ENOSPC;
	}
	c->now_ms = now_ms;
	return write_record(c, kind, key, NULL, 0, is_urgent);
}

int gossip_core_load_record(struct gossip_core *c, const struct record *r)
{
	struct record v = *r;
	int err;

	core_told(c, &(struct gossip_input){.kind = GOSSIP_IN_LOAD_RECORD, .what = r});
	c->cfg.signer.id_of(c->cfg.signer.arg, v.pub, &v.writer);
	err = core_offer_record(c, &v, TABLE_LOADED);
	return err < 0 ? err : 0;
}

int gossip_core_load_member(struct gossip_core *c, const struct gossip_member *m)
{
	struct member_change change;
	int err;

	core_told(c, &(struct gossip_input){.kind = GOSSIP_IN_LOAD_MEMBER, .what = m});
	err = member_load(c, m, &change);
	core_on_member(c, &change);
	return err;
}

/* ---- output */

bool gossip_core_next_packet(struct gossip_core *c, struct gossip_packet *ret_packet)
{
	struct gossip_input in = {.kind = GOSSIP_IN_PACKET};

	if (c->queues->out_count == 0)
		dissem_flush(c);
	if (queue_next_packet(c, ret_packet)) {
		in.what = ret_packet;
		in.buf = ret_packet->buf;
		in.len = ret_packet->len;
	}
	core_told(c, &in);
	return in.what != NULL;
}

bool gossip_core_next_event(struct gossip_core *c, struct gossip_event *ret_event)
{
	bool is_there = queue_next_event(c, ret_event) || origin_next_event(c, ret_event);

	if (!is_there)
		region_drained(c);
	core_told(c, &(struct gossip_input){.kind = GOSSIP_IN_EVENT,
					    .number = is_there ? ret_event->kind : 0,
					    .what = is_there ? ret_event : NULL});
	return is_there;
}
