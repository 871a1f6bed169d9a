/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Builds the change set that reverts an entry of the history.
 *
 * Only a backend's node writes its record. An undo on another node therefore reverts the shared objects, and the backend's node
 * adds a sequel when it sees that undo. The undo checks both parts together. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/ops/ops.h"

#define SEQUEL_MS 5000 /* the services that a sequel needs arrive within this time of the undo */

struct undo {
	struct agent_changes set;
	const struct history *history;
	const struct history_entry *entry; /* whose items are being reverted */
	uint64_t last_slot;		   /* that a restored lease has taken */
	bool skips_conflicts;		   /* a guard reverts as much as it can */
	struct err conflict;		   /* the last one */
};

/* One object before the change, after it, and now. */
struct states {
	struct model_declared *was, *is, *now;
	struct model_declared room[3];
};

/* `later` may be NULL, if the caller does not know the entry that is in the way. */
static void refuse(struct undo *u, const struct history_item *i, const struct history_entry *later,
		   const char *field, const char *what)
{
	char advice[48] = "";

	if ((later || history_last_write(u->history, i, field, &u->entry->writer, &later)) &&
	    later->head.order > u->entry->head.order)
		snprintf(advice, sizeof(advice), "; see change %08x", later->head.id);
	if (u->skips_conflicts && advice[0] && later->type == HISTORY_REVERT)
		return; /* another guard has already taken the value back */
	err_set(&u->conflict, -EBUSY, "a later or concurrent change conflicts: %.70s %s%s",
		history_subject_of(i).name, what, advice);
	if (!u->skips_conflicts)
		agent_changes_fault(&u->set, SIZE_MAX, -EBUSY, "%s", u->conflict.text);
}

static void refuse_field(struct undo *u, const struct history_item *i, const char *field,
			 const char *value)
{
	char what[96];

	snprintf(what, sizeof(what), "now has %.36s=%.48s", field, history_value_text(value));
	refuse(u, i, NULL, field, what);
}

/* The value is that of the change, but it may be a later command's. A repetition of a harmful command does not save it. */
static bool is_set_again(struct undo *u, const struct history_item *i, const char *field,
			 const struct model_declared *now)
{
	const struct history_entry *later =
		history_set_again_by(u->history, u->entry, i, field, now);
	char what[96];

	if (!later || (u->skips_conflicts && later->command_hash &&
		       later->command_hash == u->entry->command_hash))
		return false;
	snprintf(what, sizeof(what), "was %s again%s%.36s", now ? "set" : "removed",
		 field ? ", in its field " : "", field ?: "");
	refuse(u, i, later, field, what);
	return true;
}

/* The former value may come from a change whose guard had to leave it, because this change had replaced it. */
static void skip_reverted(const struct undo *u, const struct history_item *like, const char *field,
			  struct model_declared *result)
{
	const struct history_entry *e = u->entry, *by;
	const struct history_item *i;
	struct model_declared was;

	while ((i = history_write_before(u->history, &e, like, field, &u->entry->writer)) &&
	       (by = history_undone_by(u->history, e)) && by->type == HISTORY_REVERT &&
	       by->head.order > u->entry->head.order && model_object_decode(i->kind, i->was, &was))
		(void)model_field_copy(result, &was, field); /* or the former value stays */
}

/* Turns s->now into the result of the undo. Returns false if the object stays as it is. */
static bool revert(struct undo *u, const struct history_item *i, struct states *s)
{
	bool is_changed = false;
	struct model_fields now;
	struct model_diff d;

	if (s->was && s->is && !s->now) {
		refuse(u, i, NULL, NULL, "was removed");
		return false;
	}
	if (!s->was || !s->is) {
		model_diff_begin(&d, s->was ?: s->is, s->now);
		if (s->now && model_diff_next(&d)) {
			refuse_field(u, i, d.name, d.is);
			return false;
		}
		is_changed = !s->now != !s->was && !is_set_again(u, i, NULL, s->now);
		s->now = s->was;
		return is_changed;
	}
	const struct model_declared current = *s->now;

	model_fields_of(s->now, &now);
	model_diff_begin(&d, s->was, s->is);
	while (model_diff_next(&d)) {
		const char *value = model_field_value(&now, d.name);

		if (!strcmp(value, d.was))
			continue;
		if (strcmp(value, d.is) != 0) {
			refuse_field(u, i, d.name, value);
		} else if (is_set_again(u, i, d.name, &current)) {
			continue;
		} else if (!model_field_copy(s->now, s->was, d.name)) {
			refuse(u, i, NULL, NULL, "has no room for another dial");
		} else {
			skip_reverted(u, i, d.name, s->now);
			is_changed = true;
		}
	}
	return is_changed;
}

/* ---- the kinds of object */

static void undo_weight(struct undo *u, const struct history_item *i, struct states *s)
{
	const struct model_weight_order *order = &s->is->weight_order;
	struct agent_named n;
	struct model_backend b;
	char text[8];

	if (strncmp(i->key, AGENT_ORDER_PREFIX, strlen(AGENT_ORDER_PREFIX)) != 0 ||
	    agent_backend_find(u->set.agent, i->key + strlen(AGENT_ORDER_PREFIX), &n, NULL)) {
		refuse(u, i, NULL, NULL, "has no backend");
		return;
	}
	b = agent_named_model(u->set.agent, &n);
	snprintf(text, sizeof(text), "%u", b.weight);
	if (b.weight != order->weight && b.weight != order->seen_weight)
		refuse_field(u, i, "weight", text);
	else if (b.weight == order->weight && !is_set_again(u, i, "weight", s->is))
		agent_change_weight(&u->set, &n, order->seen_weight);
}

/* The slot of an ended lease may be swept or reused, so a restored lease gets a new one. */
static void undo_lease(struct undo *u, const struct history_item *i, struct states *s)
{
	struct agent *a = u->set.agent;
	const struct fact *f = agent_filter_find(a, &(s->is ?: s->was)->filter);
	struct model_lease *l = s->was ? &s->was->filter.lease : NULL;
	uint64_t left_ms = l ? agent_lease_left_ms(a, l) : 0;

	s->now = f ? agent_object_find(a, i->kind, f->blob->id.key, &s->room[2]) : NULL;
	if (!revert(u, i, s))
		return;
	if (f)
		agent_change(&u->set, i->kind, f->blob->id.key, NULL);
	if (!left_ms)
		return;
	l->duration_ms = l->duration_ms ? left_ms : 0;
	l->slot = u->last_slot = agent_slot_choose(a, u->last_slot);
	if (agent_lease_begin(a, l))
		agent_changes_fault(&u->set, SIZE_MAX, -EPERM, "%s", agent_record_error(-EPERM));
	agent_change_put(&u->set, s->was);
}

/* Returns false if the drain has expired meanwhile. */
static bool restore_drain(struct undo *u, const char *key, const struct model_override *o)
{
	const struct fact *countdown =
		agent_fact_get(u->set.agent, NULL, MODEL_KIND_COUNTDOWN, key);
	bool is_counted = countdown && countdown->u->countdown.drain_id == o->expires_unix_s;
	uint64_t end_ms = o->expires_unix_s * 1000, now_ms = agent_unix_ms();
	const struct model_declared d = {
		.kind = MODEL_KIND_COUNTDOWN,
		.countdown = {o->expires_unix_s, end_ms > now_ms ? end_ms - now_ms : 0}};

	if (is_counted)
		return countdown->end_ms > agent_now_ms(u->set.agent);
	if (d.countdown.left_ms)
		agent_change(&u->set, d.kind, key, &d);
	return !o->expires_unix_s || d.countdown.left_ms;
}

/* With summaries, the history is all that this node knows of a distant backend. */
static struct model_declared *find_foreign(const struct undo *u, const struct history_item *i,
					   struct model_declared *room)
{
	const struct node_id *owner = &u->entry->writer;
	const struct agent *a = u->set.agent;
	const struct fact *f = agent_fact_get(a, owner, i->kind, i->key);
	const struct history_entry *e;
	struct model_bytes value = {0};

	if (f)
		value = (struct model_bytes){rblob_value(f->blob), f->blob->value_len};
	else if (!agent_fact_get(a, owner, MODEL_KIND_NODE, "node"))
		value = history_last_write(u->history, i, NULL, owner, &e)->is;
	return model_object_decode(i->kind, value, room);
}

/* Returns true if this node is to write s->now. */
static bool undo_backend(struct undo *u, const struct history_item *i, struct states *s)
{
	bool is_foreign = node_id_cmp(&u->entry->writer, &u->set.agent->self);
	struct model_declared before, *now = is_foreign ? find_foreign(u, i, &s->room[2]) : s->now;
	const struct model_backend *b;
	struct agent_change_one *one;

	before = *(now ?: s->was ?: s->is);
	b = &before.backend;
	s->now = now;
	if (!revert(u, i, s))
		return false;
	if ((!now || !s->now) && (b->is_from_file || b->container.engine))
		agent_changes_fault(&u->set, SIZE_MAX, -EPERM, "backend %s comes from %s", i->key,
				    b->is_from_file ? "a file in services.d" : "a container");
	if (is_foreign && s->now && u->set.type != HISTORY_REVERT &&
	    agent_backend_needs_root(now ? b : NULL, &s->now->backend))
		agent_changes_fault(&u->set, SIZE_MAX, -EACCES,
				    "only root on node %s can restore the proxied backend %s",
				    u->entry->node, i->key);
	if (is_foreign && u->set.type == HISTORY_UNDO && agent_changes_remote(&u->set)) {
		one = agent_change(&u->set, AGENT_KIND_REMOTE_BACKEND, i->key, s->now);
		if (now && !u->set.fault_count && (one->was = malloc(sizeof(before))))
			*one->was = before;
	}
	return !is_foreign;
}

static void undo_item(struct undo *u, const struct history_item *i)
{
	struct agent_change_one *one;
	struct states s;

	s.was = model_object_decode(i->kind, i->was, &s.room[0]);
	s.is = model_object_decode(i->kind, i->is, &s.room[1]);
	s.now = agent_object_find(u->set.agent, i->kind, i->key, &s.room[2]);
	if (!s.was != !i->was.len || !s.is != !i->is.len || (!s.was && !s.is)) {
		agent_changes_fault(&u->set, SIZE_MAX, -EPROTONOSUPPORT,
				    "this version cannot read the record %s", i->key);
	} else if (i->kind == RECORD_KIND_REMOVAL && s.was) {
		agent_changes_fault(&u->set, SIZE_MAX, -EPERM,
				    "to remove node %s again, use edgectl node rm", i->field);
	} else if (i->kind == MODEL_KIND_WEIGHT && s.is) {
		undo_weight(u, i, &s);
	} else if (i->kind == MODEL_KIND_LEASE) {
		undo_lease(u, i, &s);
	} else if (i->kind == MODEL_KIND_BACKEND ? undo_backend(u, i, &s) : revert(u, i, &s)) {
		if (i->kind == MODEL_KIND_OVERRIDE && s.now &&
		    !restore_drain(u, i->key, &s.now->override))
			s.now = NULL;
		if (!s.now && !s.is)
			return;
		one = agent_change(&u->set, i->kind, i->key, s.now);
		if (!s.is)
			one->original = i->was;
		if (i->kind == RECORD_KIND_REMOVAL)
			one->name = i->field;
	}
}

/* Reverts either the backends of an entry, or its other objects. */
static void undo_items(struct undo *u, const struct history_entry *e, bool are_backends)
{
	u->entry = e;
	for (const struct history_item *i = e->item; i < e->item + e->count; i++) {
		if (i->role != HISTORY_WRITE || (i->kind == MODEL_KIND_BACKEND) != are_backends ||
		    u->set.fault_count)
			continue;
		if (are_backends || e->is_trusted)
			undo_item(u, i);
		else
			agent_changes_fault(&u->set, SIZE_MAX, -EPERM,
					    "its node %s is not in service_writers", e->node);
	}
}

/* ---- a whole entry */

/* A service that later changes have given backends is in use. */
static void check_dependants(struct undo *u, const struct history_entry *undone)
{
	if (u->set.request->is_forced || !agent_changes_index(&u->set))
		return;
	for (const struct history_entry *e = history_next(u->history, NULL);
	     e != undone && !u->set.fault_count; e = history_next(u->history, e)) {
		u->entry = e;
		for (const struct history_item *i = e->item; i < e->item + e->count; i++) {
			const struct agent_change_one *service;
			struct model_declared room;

			if (i->role != HISTORY_WRITE || i->kind != MODEL_KIND_BACKEND ||
			    i->was.len || e->type > HISTORY_FILES)
				continue;
			service = agent_change_find(&u->set, MODEL_KIND_SERVICE,
						    history_subject_of(i).service);
			if (service && !service->is && find_foreign(u, i, &room))
				agent_changes_fault(
					&u->set, SIZE_MAX, -EBUSY,
					"a later change conflicts: change %08x has added "
					"backend %s; undo it first, or use --force",
					e->head.id, i->key);
		}
	}
}

/* No later command that is still in effect has changed a service or a backend. */
static bool is_last_change(const struct history *h, const struct history_entry *undone)
{
	for (const struct history_entry *e = history_next(h, NULL); e != undone;
	     e = history_next(h, e)) {
		bool matters = false;

		for (size_t i = 0; e->type <= HISTORY_FILES && i < e->count; i++)
			matters |= e->item[i].kind == MODEL_KIND_SERVICE ||
				   e->item[i].kind == MODEL_KIND_BACKEND;
		if (matters && !history_undone_by(h, e))
			return false;
	}
	return true;
}

static const struct history_entry *choose(const struct history *h, uint32_t id, struct err *err)
{
	const struct history_entry *e = id ? history_find(h, id) : history_next(h, NULL);

	while (!id && e && (e->type != HISTORY_COMMAND || history_undone_by(h, e)))
		e = history_next(h, e);
	if (!e && id)
		err_set(err, -ENOENT, "there is no change %08x; see edgectl history", id);
	else if (!e)
		err_set(err, -ENOENT, "the history has no change to undo");
	else if (e->type == HISTORY_FILES)
		err_set(err, -EPERM,
			"change %08x comes from services.d on node %s: edit the files and reload "
			"edged",
			e->head.id, e->node);
	else if (e->type != HISTORY_COMMAND && !history_is_undo(e))
		err_set(err, -EPERM, "entry %08x only follows from change %08x: undo that change",
			id, e->refers);
	else if (e->left_out)
		err_set(err, -E2BIG, "change %08x was too large for the history: apply a backup",
			e->head.id);
	else if (history_undone_by(h, e))
		err_set(err, -EALREADY, "change %08x is already undone, by change %08x", id,
			history_undone_by(h, e)->head.id);
	else
		return e;
	return NULL;
}

void agent_undo(struct agent *a, uint32_t id, enum history_type type, const struct agent_request *q)
{
	struct undo u = {.set = {.agent = a, .request = q, .type = type},
			 .history = &a->ops->history};
	const struct history_entry *e, *owned;
	char text[AGENT_TEXT_MAX];
	struct err err;

	agent_weight_orders(a);
	agent_ops_refresh(a);
	e = choose(u.history, id, &err);
	if (!e) {
		agent_ops_refuse(q, err.code, "%s", err.text);
		return;
	}
	u.set.refers = e->head.id;
	u.skips_conflicts = type == HISTORY_REVERT;
	u.set.is_former_state = is_last_change(u.history, e);
	if (node_id_cmp(&e->writer, &a->self) && !agent_may_lease(a, &a->self))
		agent_changes_fault(&u.set, SIZE_MAX, -EPERM, "%s", agent_record_error(-EPERM));
	undo_items(&u, e, false);
	owned = history_backends_of(u.history, e);
	if (owned && !agent_is_removed(a, &owned->writer))
		undo_items(&u, owned, true);
	check_dependants(&u, e);
	snprintf(text, sizeof(text), "change %08x is undone", e->head.id);
	if (agent_command_check(&u.set))
		agent_ops_refuse(q, u.set.fault.code, "cannot undo change %08x: %s", u.set.refers,
				 u.set.fault.text);
	else
		(void)agent_changes_do(&u.set, text); /* it answers */
	if (u.skips_conflicts && q->receipt)
		memcpy(q->receipt->warning, u.conflict.text, sizeof(u.conflict.text));
	agent_changes_free(&u.set);
}

/* ---- sequels */

static void write_sequel(struct agent *a, const struct history_entry *undo,
			 const struct history_entry *owned)
{
	/* Whoever has guarded a change on this node has agreed to its revert. */
	struct agent_request q = {.is_root = undo->type == HISTORY_REVERT && owned->guard_s,
				  .is_forced = undo->is_forced || undo->type == HISTORY_REVERT};
	const struct agent_changes empty = {
		.agent = a, .request = &q, .type = HISTORY_SEQUEL, .refers = undo->head.id};
	struct undo u = {.set = empty, .history = &a->ops->history};
	struct history_item conflict = {.role = HISTORY_CONFLICT,
					.kind = MODEL_KIND_BACKEND,
					.loser_id = undo->head.id,
					.field = ""};
	bool is_overdue = agent_now_ms(a) >= (undo->heard_ms ?: a->opened_ms) + SEQUEL_MS;

	memcpy(q.author, undo->author, sizeof(q.author));
	u.set.is_former_state = is_overdue && is_last_change(u.history, owned);
	u.skips_conflicts = undo->type == HISTORY_REVERT;
	undo_items(&u, owned, true);
	if (agent_command_check(&u.set) && is_overdue) {
		snprintf(q.message, sizeof(q.message), "%s", u.set.fault.text);
		agent_changes_free(&u.set);
		u.set = empty;
		for (size_t i = 0; !conflict.key; i++)
			if (owned->item[i].kind == MODEL_KIND_BACKEND)
				conflict.key = owned->item[i].key;
		agent_change_note(&u.set, &conflict);
	}
	if (!u.set.fault_count)
		(void)agent_changes_do(&u.set, ""); /* the next tick tries again */
	agent_changes_free(&u.set);
}

/* The oldest undo that waits for this node. */
static const struct history_entry *find_owed(const struct agent *a)
{
	const struct history_entry *oldest = NULL, *owned;

	HISTORY_EACH (e, &a->ops->history) {
		owned = history_awaited(&a->ops->history, e);
		if (owned && !node_id_cmp(&owned->writer, &a->self))
			oldest = e;
	}
	return oldest;
}

void agent_sequels_tick(struct agent *a)
{
	const struct history_entry *undo;

	if (!a->ops->may_owe_sequel || a->backends->is_recalling)
		return;
	agent_ops_refresh(a);
	undo = find_owed(a);
	a->ops->may_owe_sequel = undo;
	if (undo)
		write_sequel(a, undo, history_awaited(&a->ops->history, undo));
}
