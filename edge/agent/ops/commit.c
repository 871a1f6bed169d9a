/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Writes a checked change set: into the gossip core, into the history and to the store. If the core refuses one record, the others
 * are restored before anything is sent. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/ops/ops.h"
#include "edge/base/log.h"
#include "edge/history/merge.h"
#include "edge/model/settings.h"

struct write {
	struct agent_change_one *one;
	struct rblob *before; /* NULL: there was no record */
	uint64_t base;
};

struct commit {
	struct agent_changes *set;
	struct write *write; /* that have succeeded, in their order */
	size_t count;
	uint64_t created; /* of the next new service; 0 = not known yet */
	char text[AGENT_ANSWER_MAX];
};

int agent_change_encode(const struct agent_changes *c, const struct agent_change_one *one,
			uint8_t ret_value[RECORD_VALUE_MAX])
{
	struct model_declared d = *(one->is ?: one->was);
	uint8_t value[RECORD_VALUE_MAX];
	int len;

	if (one->kind == RECORD_KIND_REMOVAL) {
		memcpy(ret_value, one->original.data, one->original.len);
		return (int)one->original.len;
	}
	if (one->kind == MODEL_KIND_LEASE)
		d.filter.lease.is_lifted = !one->is;
	len = model_object_encode(&d, value);
	if (len > 0 && one->original.len)
		return model_merge(one->kind, one->original,
				   (struct model_bytes){value, (size_t)len}, ret_value);
	return agent_record_merge(c->agent, one->kind, one->key, value, len, ret_value);
}

static int put_record(const struct agent_changes *c, const struct agent_change_one *one)
{
	uint8_t value[RECORD_VALUE_MAX];

	return agent_put(c->agent, one->kind, one->key, value, agent_change_encode(c, one, value),
			 true);
}

static int put_service(struct commit *x, const struct agent_change_one *one)
{
	struct model_service *s = &one->is->service;
	struct agent *a = x->set->agent;
	int err;

	if (!one->was && !x->created)
		x->created = agent_service_created(a);
	s->created = one->was ? one->was->service.created : x->created++;
	s->revision = history_version(gossip_core_next_counter(a->core), &a->self);
	err = put_record(x->set, one);
	if (err != -EMSGSIZE)
		return err;
	s->revision = 0; /* it only matters beside older releases */
	return put_record(x->set, one);
}

static void restore_backend(struct agent *a, const struct agent_change_one *one)
{
	struct own_backend *o = agent_own_find(a, one->key);

	if (one->was) {
		agent_own_change(o, &one->was->backend);
		return;
	}
	agent_own_remove(a, o);
	(void)agent_del(a, MODEL_KIND_HEALTH, one->key, false); /* it may have none */
}

static int put_backend(const struct agent_changes *c, const struct agent_change_one *one)
{
	struct own_backend *o = agent_own_find(c->agent, one->key);
	struct model_backend *b = &one->is->backend;
	const struct model_service *s = agent_service_find(c->agent, b->service);
	int err;

	if (s)
		model_backend_inherit_check(b, s);
	err = o ? 0 : agent_backend_begin(c->agent, b, &o);
	if (err)
		return err;
	if (one->was)
		agent_own_change(o, b);
	else if (b->container.engine) /* first, so that no edge uses an unhealthy container */
		agent_health_update(o, uv_hrtime());
	if (one->name) {
		free(o->file);
		o->file = strdup(one->name);
	}
	*b = o->model;
	err = put_record(c, one);
	if (err)
		restore_backend(c->agent, one);
	return err;
}

static int write_one(struct commit *x, struct agent_change_one *one)
{
	struct agent *a = x->set->agent;
	struct write w = {one, .base = agent_history_base(a, one)};
	struct record r;
	int err;

	if (agent_record_get(a, one->kind, one->key, &r))
		w.before = gossip_core_hold_value(a->core, &r); /* the table's own copy */
	if (!one->is && one->kind != MODEL_KIND_LEASE)
		err = agent_del(a, one->kind, one->key, true);
	else if (one->kind == MODEL_KIND_SERVICE)
		err = put_service(x, one);
	else if (one->kind == MODEL_KIND_BACKEND)
		err = put_backend(x->set, one);
	else
		err = put_record(x->set, one);
	if (!err) {
		x->write[x->count++] = w;
		return 0;
	}
	rblob_put(w.before);
	const char *why = one->is ? agent_record_error(err) : agent_ops_del_error(err);

	if (!one->if_failed)
		return err_set(&x->set->fault, err, "%s can't be written: %s", one->key, why);
	if (err != -ENOENT && !strstr(x->text, one->if_failed))
		agent_answer_add(x->text, "; %s: %s", one->if_failed, why);
	return 0;
}

/* A service comes before the objects that refer to it, and goes after them. Shared records come before backends, because a node
 * may not be allowed to write them. */
enum stage { PUT_SERVICES, PUT_SHARED, DEL_SHARED, BACKENDS, DEL_SERVICES, OPTIONAL, STAGES };

static enum stage stage_of(const struct agent_change_one *one)
{
	if (one->kind == AGENT_KIND_REMOTE_BACKEND)
		return STAGES; /* its node writes it */
	if (one->if_failed)
		return OPTIONAL;
	if (one->kind == MODEL_KIND_SERVICE)
		return one->is ? PUT_SERVICES : DEL_SERVICES;
	if (one->kind == MODEL_KIND_BACKEND)
		return BACKENDS;
	return one->is ? PUT_SHARED : DEL_SHARED;
}

static int write_all(struct commit *x)
{
	const struct agent_changes *c = x->set;

	for (enum stage stage = 0; stage < STAGES; stage++)
		for (size_t i = 0; i < c->count; i++)
			if (stage_of(&c->one[i]) == stage && write_one(x, &c->one[i]))
				return c->fault.code;
	return 0;
}

static void take_back(struct agent *a, const struct write *w)
{
	const struct agent_change_one *one = w->one;
	int err;

	if (one->kind == MODEL_KIND_BACKEND && one->is)
		restore_backend(a, one);
	if (w->before)
		err = agent_put(a, one->kind, one->key, rblob_value(w->before),
				w->before->value_len, true);
	else
		err = agent_del(a, one->kind, one->key, true);
	if (err)
		agent_log("error", "not_taken_back", "key=\"%s\" error=\"%s\"", one->key,
			  strerror(-err));
}

/* ---- the history and the store */

/* Completes an item with the record that the core has now. */
static void describe_result(const struct agent *a, struct history_item *item)
{
	struct model_declared room;
	struct record r;

	if (!gossip_core_get_latest(a->core, item->kind, item->key, &r))
		return;
	const struct model_bytes value = {r.value, r.value_len};

	if (item->role == HISTORY_WRITE || item->role == HISTORY_CONFLICT)
		item->is = value;
	if (agent_kind_merges(item->kind))
		item->version = history_lineage(model_object_decode(item->kind, value, &room),
						history_version(r.seq, &r.writer));
}

/* False: the write is of no interest to an operator. */
static bool describe_write(const struct agent *a, const struct write *w, struct history_item *item)
{
	const struct agent_change_one *one = w->one;

	*item = (struct history_item){.kind = one->kind, .key = one->key, .base = w->base};
	describe_result(a, item);
	if (one->kind == MODEL_KIND_COUNTDOWN || (one->kind == MODEL_KIND_WEIGHT && !one->is) ||
	    (w->before && rblob_has_value(w->before, item->is.data, item->is.len)))
		return false;
	if (w->before && one->was)
		item->was = (struct model_bytes){rblob_value(w->before), w->before->value_len};
	if (!one->is)
		item->is = (struct model_bytes){0};
	if (one->kind == RECORD_KIND_REMOVAL)
		item->field = one->name;
	return true;
}

static int record_history(struct commit *x)
{
	struct agent_changes *c = x->set;
	const struct agent_request *q = c->request;
	struct history_item *item;
	size_t count = 0;
	int err;

	/* The files of machines that come and go would push the operators' changes out. */
	if (q->is_automatic || (c->is_ban && !q->message[0] && !q->guard_s) ||
	    (c->type == HISTORY_FILES && c->agent->cfg.self.ephemeral_s))
		return 0;
	item = calloc(x->count + c->note_count + 1, sizeof(*item));
	for (size_t i = 0; item && i < x->count; i++)
		count += describe_write(c->agent, &x->write[i], &item[count]);
	for (size_t i = 0; item && i < c->note_count; i++) {
		item[count] = c->note[i];
		describe_result(c->agent, &item[count++]);
	}
	err = item ? agent_history_write(c, item, count) : -ENOMEM;
	free(item);
	if (!err)
		return 0;
	const char *why = err == -E2BIG ? "it has too many objects" : agent_record_error(err);

	/* A removed node can still manage its backends, and a full table can still be emptied. */
	if (q->guard_s || !x->count || (err != -E2BIG && err != -EPERM && err != -ENOSPC))
		return err_set(&c->fault, err, "the change cannot be recorded in the history: %s",
			       why);
	agent_answer_add(x->text, "; this change cannot be undone: %s", why);
	return 0;
}

/* A timed filter is void without its clock, which agent_lease_begin() has written before the set. */
static void store_one(struct agent *a, const struct agent_change_one *one)
{
	char key[MODEL_KEY_MAX];

	agent_op_store(a, one->kind, one->key);
	if (one->kind != MODEL_KIND_LEASE || !one->is || !one->is->filter.lease.duration_ms)
		return;
	snprintf(key, sizeof(key), "%016llx", (unsigned long long)one->is->filter.lease.clock_id);
	agent_op_store(a, MODEL_KIND_CLOCK, key);
}

/* A restored record has a new version, which can replace a concurrent write. The history must show where that version comes from. */
static void take_all_back(const struct commit *x)
{
	struct agent *a = x->set->agent;
	const struct agent_request q = {.author = "edged"};
	struct agent_changes c = {.agent = a, .request = &q, .type = HISTORY_MERGE};

	for (size_t i = x->count; i-- > 0;) {
		const struct write *w = &x->write[i];
		struct history_item item = {.role = HISTORY_REWRITE,
					    .kind = w->one->kind,
					    .key = w->one->key,
					    .field = "",
					    .base = w->base};

		take_back(a, w);
		describe_result(a, &item);
		if (item.version != item.base)
			agent_change_note(&c, &item);
	}
	(void)agent_history_write(&c, c.note, c.note_count); /* the table may be full */
	agent_changes_free(&c);
}

/* ---- removed backends */

static bool is_backend_removal(const struct agent_change_one *one)
{
	return one->kind == MODEL_KIND_BACKEND && !one->is;
}

/* The backend of a Kubernetes Service comes and goes with the node's pods. */
static bool keeps_drain(const struct agent_changes *c, const struct agent_change_one *one)
{
	return c->request->is_automatic && one->was &&
	       model_is_node_port(&one->was->backend.port_map);
}

static void remove_orders(struct agent_changes *c)
{
	char key[AGENT_ORDER_KEY_MAX];

	for (size_t i = 0; i < c->count; i++) {
		if (!is_backend_removal(&c->one[i]))
			continue;
		agent_order_key(c->agent->cfg.self.name, c->one[i].key, key);
		if (agent_fact_get(c->agent, NULL, MODEL_KIND_OVERRIDE, key) &&
		    !keeps_drain(c, &c->one[i]))
			agent_change(c, MODEL_KIND_OVERRIDE, key, NULL)->if_failed =
				"its drain could not be cleared";
		/* A weight order that stays names a token that is no longer in use. */
		if (agent_fact_get(c->agent, NULL, MODEL_KIND_WEIGHT, key))
			agent_change(c, MODEL_KIND_WEIGHT, key, NULL)->if_failed = "";
	}
}

/* The tables lose the backends before their slots are freed, because packets come for as long as a table names them. */
static void release_backends(const struct agent_changes *c)
{
	struct agent *a = c->agent;
	bool has_any = false;

	for (const struct agent_change_one *one = c->one; one < c->one + c->count; one++) {
		struct own_backend *o;

		if (!is_backend_removal(one))
			continue;
		if (!has_any)
			agent_ops_refresh(a);
		has_any = true;
		o = agent_own_find(a, one->key);
		if (o)
			agent_own_remove(a, o);
		(void)agent_del(a, MODEL_KIND_HEALTH, one->key, false); /* it may have none */
	}
}

/* ---- the answer */

static void begin_answer(struct commit *x, const char *text)
{
	const struct agent_changes *c = x->set;
	char ip[IP_TEXT_MAX];

	if (text)
		agent_answer_add(x->text, "%s", text);
	else
		agent_answer_add(x->text, "%zu change%s made", c->count, c->count == 1 ? "" : "s");
	for (const struct agent_change_one *one = c->one; one < c->one + c->count; one++) {
		const struct ip_addr *vip =
			one->kind == MODEL_KIND_SERVICE && one->is
				? agent_service_outside(c->agent, &one->is->service)
				: NULL;

		if (text &&
		    (one->warning.code == -EEXIST || (one->warning.code == -EXDEV && c->refers)))
			agent_answer_add(x->text, "; warning: %s", one->warning.text);
		if (!vip || (text && one->was))
			continue;
		agent_answer_add(
			x->text,
			"; vip %s%s%s is outside this node's vip_prefix, so this node will "
			"not announce it",
			ip_text(vip, ip), text ? "" : " of service ", text ? "" : one->key);
		break;
	}
}

int agent_changes_do(struct agent_changes *c, const char *text)
{
	const struct agent_request *q = c->request;
	struct commit x = {.set = c};
	struct agent *a = c->agent;
	int err;

	begin_answer(&x, text);
	agent_protect_note(c, x.text);
	remove_orders(c);
	x.write = calloc(c->count + 1, sizeof(*x.write));
	if (!x.write || c->fault_count || agent_op_begin(a, q)) {
		free(x.write);
		agent_ops_refuse(q, -ENOMEM, "out of memory");
		return err_set(&c->fault, -ENOMEM, "out of memory");
	}
	err = write_all(&x) ?: record_history(&x);
	if (err)
		take_all_back(&x);
	while (x.count--) {
		const struct write *w = &x.write[x.count];

		store_one(a, w->one);
		rblob_put(w->before);
	}
	free(x.write);
	if (!err && q->receipt) {
		q->receipt->has_changed = c->count || c->note_count || c->refers;
		snprintf(q->receipt->warning, sizeof(q->receipt->warning), "%s", c->outage.text);
	}
	a->is_writing = false;
	if (!err)
		release_backends(c);
	agent_op_end(a, err, err ? c->fault.text : x.text);
	return err;
}

int agent_commit(struct agent_changes *c, const char *text)
{
	const struct agent_change_one *one = c->request->is_if_needed && c->count ? c->one : NULL;
	bool is_there = one && one->is && one->was && agent_object_is_same(one->is, one->was);
	char name[MODEL_DECLARED_NAME_MAX];
	int err = is_there ? 0 : agent_command_check(c);

	if (is_there)
		agent_ops_refuse(c->request, 0, "%s: nothing to change",
				 model_declared_name(one->is, name));
	else if (err)
		agent_ops_refuse(c->request, err, "%s", c->fault.text);
	else
		err = agent_changes_do(c, text);
	agent_changes_free(c);
	return err;
}
