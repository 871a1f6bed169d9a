/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Writes and receives the records of the history, and deletes those that have expired. */
#include <errno.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "edge/agent/ops/ops.h"
#include "edge/history/merge.h"
#include "gossip/crypto/writers.h"

#define EVENTS_PER_ENTRY 8
#define FILE_ITEMS_MAX 100 /* a change of services.d cannot be undone, so a sample is enough */
#define SPARE_PARTS 256 /* expired records wait for reuse, because a deletion costs a tombstone */
#define DELETIONS_PER_TICK 32
#define TOMBSTONES_MAX 1024 /* the other three quarters are left for operators' removals */

const struct history *agent_change_log(struct agent *a)
{
	agent_pump(a);
	return &a->ops->history;
}

bool agent_kind_merges(uint8_t kind)
{
	return kind == MODEL_KIND_SERVICE || kind == MODEL_KIND_FILTER ||
	       kind == MODEL_KIND_OVERRIDE || kind == MODEL_KIND_WEIGHT;
}

/* ---- receiving */

static void announce(struct agent *a, const struct history_entry *e)
{
	char text[HISTORY_TEXT_MAX];

	for (size_t i = 0; i < MIN(e->count, EVENTS_PER_ENTRY); i++)
		if (e->item[i].role == HISTORY_WRITE)
			agent_say(a, "change", &e->writer, history_subject_of(&e->item[i]).name,
				  "%.170s (change %08x by %s)",
				  history_item_text(&e->item[i], text), e->head.id, e->author);
}

static void decode_copy(const struct record *r)
{
	struct model_declared unused;

	(void)model_object_decode(r->kind, (struct model_bytes){r->value, r->value_len}, &unused);
}

/* A value that has crashed edged becomes unreadable. Any other is decoded now, while the crash journal names it. */
static void screen(const struct agent *a, const struct history_entry *e,
		   const struct history_item *i, struct model_bytes *value)
{
	const struct record r = {.kind = i->kind,
				 .writer = e->writer,
				 .key = (const uint8_t *)i->key,
				 .key_len = strlen(i->key),
				 .value = value->data,
				 .value_len = value->len};

	if (value->len && !poison_try_copy(a->poison, &r, decode_copy))
		value->len = 1;
}

void agent_history_record(struct agent *a, const struct applied *done)
{
	const struct record *r = done->record;
	const struct history_entry *e = history_take(
		&a->ops->history, r, !a->cfg.writers || writers_include(a->cfg.writers, &r->writer),
		a->loop ? agent_now_ms(a) : 0);

	if (!e)
		return;
	for (struct history_item *i = e->item; i < e->item + e->count; i++) {
		screen(a, e, i, &i->was);
		screen(a, e, i, &i->is);
	}
	if (a->loop)
		announce(a, e);
	agent_losses_note(a, e);
	a->ops->has_new_guard |= e->guard_s > 0;
	a->ops->may_owe_sequel |= history_is_undo(e);
	for (size_t i = 0; i < e->count; i++)
		if (agent_kind_merges(e->item[i].kind))
			agent_merge_soon(a);
}

/* ---- writing */

uint64_t agent_history_base(const struct agent *a, const struct agent_change_one *one)
{
	const struct history_item *last, like = {.kind = one->kind, .key = one->key};
	const struct history_entry *e;
	struct gossip_shared shared;
	struct record r;
	uint64_t base;

	if (!agent_kind_merges(one->kind))
		return 0;
	if (gossip_core_get_latest(a->core, one->kind, one->key, &r))
		return history_lineage(one->was, history_version(r.seq, &r.writer));
	/* Every node has seen the tombstones up to the floor, which gossip has discarded. */
	gossip_core_shared(a->core, &shared);
	base = history_version(shared.floor + 1, &(struct node_id){{0}}) - 1;
	/* A record also disappears when its writer leaves service_writers. */
	last = a->cfg.writers && a->cfg.writers->count
		       ? history_last_write(&a->ops->history, &like, NULL, NULL, &e)
		       : NULL;
	return last && !e->heard_ms ? MAX(base, last->version) : base;
}

struct spare_keys {
	const struct agent *agent;
	char key[HISTORY_PARTS_MAX][HISTORY_KEY_BYTES];
	size_t count, wanted;
	bool takes_orphans; /* of nodes that are removed or forgotten */
};

static bool take_key(const char *key, const struct node_id *writer, void *arg)
{
	struct spare_keys *k = arg;

	if (!node_id_cmp(writer, &k->agent->self) ||
	    (k->takes_orphans &&
	     (agent_is_removed(k->agent, writer) || !agent_world_node(k->agent->world, writer))))
		memcpy(k->key[k->count++], key, HISTORY_KEY_BYTES);
	return k->count < k->wanted;
}

static int put_parts(struct agent *a, const struct history_head *head, const msgpack_sbuffer *body)
{
	struct spare_keys keys = {.agent = a, .wanted = head->part_count};
	uint8_t value[RECORD_VALUE_MAX];

	/* A node that has lost its database may hold records that it has since reused. */
	if (!gossip_core_is_recalling(a->core))
		history_each_expired(&a->ops->history, take_key, &keys);
	for (uint16_t i = 0; i < head->part_count; i++) {
		size_t at = (size_t)i * HISTORY_PART_BYTES;
		struct history_part part = {
			*head,
			i,
			{(uint8_t *)body->data + at, MIN(body->size - at, HISTORY_PART_BYTES)}};
		int err;

		if (i >= keys.count)
			snprintf(keys.key[i], HISTORY_KEY_BYTES, "%08x%08x", head->id,
				 randombytes_random());
		err = agent_put(a, MODEL_KIND_HISTORY, keys.key[i], value,
				history_part_encode(&part, value), true);
		if (err)
			return err;
		agent_op_store(a, MODEL_KIND_HISTORY, keys.key[i]);
	}
	return 0;
}

/* An entry that refers to another one shares its topic, and so expires after it. */
static enum history_topic topic_of(const struct history *h, const struct history_entry *e)
{
	const struct history_entry *earlier = history_find(h, e->refers);
	enum history_topic topic = e->message[0] ? HISTORY_MINOR_FILTERS : HISTORY_BANS;

	if (earlier)
		return earlier->head.topic;
	for (const struct history_item *i = e->item; i < e->item + e->count; i++) {
		if (i->kind == MODEL_KIND_SERVICE)
			return HISTORY_SERVICES;
		if (i->kind != MODEL_KIND_FILTER && i->kind != MODEL_KIND_LEASE) {
			topic = HISTORY_BACKENDS;
			continue;
		}
		bool is_one_address = history_is_ban(i->is.len ? i->is : i->was);

		if (i->kind == MODEL_KIND_FILTER && !is_one_address)
			topic = MIN(topic, HISTORY_FILTERS);
		else if (i->kind == MODEL_KIND_FILTER || !is_one_address)
			topic = MIN(topic, HISTORY_MINOR_FILTERS);
	}
	return topic;
}

/* With these two facts, a backend's node can tell whether a change of the service has overlooked the backend. */
static void note_bindings(const struct agent_changes *c, struct history_entry *e)
{
	struct model_declared room;
	struct record r;

	for (size_t i = 0; i < c->count && (c->type == HISTORY_COMMAND || c->type == HISTORY_UNDO);
	     i++)
		e->accepts_moves |=
			c->one[i].warning.code == -EXDEV || c->one[i].warning.code == -EEXIST;
	for (struct history_item *i = e->item; i < e->item + e->count; i++)
		if (i->role == HISTORY_WRITE && i->kind == MODEL_KIND_BACKEND && !i->was.len &&
		    gossip_core_get_latest(c->agent->core, MODEL_KIND_SERVICE,
					   history_subject_of(i).service, &r))
			i->base = history_lineage(
				model_object_decode(
					r.kind, (struct model_bytes){r.value, r.value_len}, &room),
				history_version(r.seq, &r.writer));
}

int agent_history_write(const struct agent_changes *c, struct history_item *item, size_t count)
{
	const struct agent_request *q = c->request;
	struct agent *a = c->agent;
	const struct history *h = &a->ops->history;
	struct history_entry e = {.type = (uint8_t)c->type,
				  .refers = c->refers,
				  .guard_s = q->guard_s,
				  .command_hash = q->command_hash,
				  .is_forced = q->is_forced,
				  .unix_ms = agent_unix_ms(),
				  .item = item,
				  .count = c->type == HISTORY_FILES ? MIN(count, FILE_ITEMS_MAX)
								    : count};
	msgpack_sbuffer body = {0};
	int err;

	if (!count && !c->refers)
		return 0;
	e.left_out = (uint32_t)(count - e.count);
	e.head.order = MIN(MAX(h->last_order + 1, e.unix_ms), RECORD_SEQ_MAX);
	while (!e.head.id || history_has_id(h, e.head.id))
		e.head.id = randombytes_random();
	a->ops->written_id = e.head.id;
	memcpy(e.node, a->cfg.self.name, sizeof(e.node));
	memcpy(e.author, q->author, sizeof(e.author));
	memcpy(e.message, q->message, sizeof(e.message));
	e.head.topic = (uint8_t)topic_of(h, &e);
	note_bindings(c, &e);
	err = history_entry_encode(&e, &body);
	if (!err && !(e.left_out && e.guard_s))
		err = put_parts(a, &e.head, &body);
	msgpack_sbuffer_destroy(&body);
	if (!err && q->receipt)
		q->receipt->change_id = e.head.id;
	return !err && e.left_out ? -E2BIG : err;
}

int agent_history_note(struct agent *a, enum history_type type, uint32_t refers,
		       const struct agent_request *q)
{
	struct agent_changes c = {.agent = a, .request = q, .type = type, .refers = refers};

	agent_pump(a);
	return agent_commit(&c, "");
}

void agent_history_tick(struct agent *a)
{
	struct gossip_shared shared;

	agent_losses_tick(a);
	if (a->ops->history.expired_parts <= SPARE_PARTS || gossip_core_is_recalling(a->core))
		return;
	struct spare_keys keys = {.agent = a, .wanted = DELETIONS_PER_TICK, .takes_orphans = true};

	gossip_core_shared(a->core, &shared);
	agent_pump(a);
	if (shared.tombstones < TOMBSTONES_MAX)
		history_each_expired(&a->ops->history, take_key, &keys);
	for (size_t i = 0; i < keys.count; i++)
		(void)agent_del(a, MODEL_KIND_HISTORY, keys.key[i],
				false); /* or at the next tick */
	agent_pump(a);
}
