/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Records a conflict for each lost change of this node's backends and timed filters. No merge covers their records. */
#include <string.h>
#include <sys/param.h>

#include "edge/agent/ops/ops.h"

#define RETURNED_MS 5000 /* an entry is checked for so long after its arrival */

/* ---- weights that were set here while another node ordered one */

uint32_t agent_weight_setter(const struct agent *a, const struct node_id *owner, const char *key)
{
	const struct history_item like = {.kind = MODEL_KIND_BACKEND, .key = key};
	const struct history_entry *e;

	return history_last_write(&a->ops->history, &like, "weight", owner, &e) ? e->head.id : 0;
}

void agent_report_unseen_weight(struct agent *a, const char *key, const struct model_backend *was,
				const struct model_weight_order *order)
{
	struct history_item conflict = {.role = HISTORY_CONFLICT,
					.kind = MODEL_KIND_BACKEND,
					.key = key,
					.field = "weight"};
	const struct agent_request q = {.author = "edged"};
	struct agent_changes c = {.agent = a, .request = &q, .type = HISTORY_MERGE};
	const struct history_entry *e;
	const struct history_item *last;
	struct model_declared set;

	if (!order->seen_weight || was->weight == order->weight)
		return;
	last = history_last_write(&a->ops->history, &conflict, "weight", &a->self, &e);
	if (!last || !last->was.len || !model_object_decode(last->kind, last->is, &set) ||
	    set.backend.weight_order != was->weight_order ||
	    (was->weight == order->seen_weight && e->head.id == order->seen_change))
		return;
	conflict.was = last->is;
	conflict.loser_id = c.refers = e->head.id;
	agent_change_note(&c, &conflict);
	agent_commit(&c, "");
}

/* ---- changes that this node had sent, but not stored, when it crashed */

static bool is_unstored(const struct agent *a, const struct history_item *i)
{
	const struct history_entry *e;
	struct record r = {0};

	if (i->kind != MODEL_KIND_BACKEND ||
	    history_last_write(&a->ops->history, i, NULL, &a->self, &e) != i)
		return false;
	if (!gossip_core_get_record(a->core, &a->self, i->kind, i->key, &r))
		return i->is.len;
	return r.value_len == i->was.len && !memcmp(r.value, i->was.data, r.value_len);
}

static bool is_reported(const struct history *h, const struct history_entry *lost, uint8_t kind)
{
	HISTORY_EACH (e, h)
		if (e->has_conflicts && e->refers == lost->head.id && e->item->kind == kind)
			return true;
	return false;
}

static void note_unstored(struct agent_changes *c, const struct history_item *i)
{
	struct model_diff d;

	history_item_diff(i, &d);
	if (model_diff_next(&d))
		agent_change_note(c, &(struct history_item){.role = HISTORY_CONFLICT,
							    .kind = i->kind,
							    .key = i->key,
							    .field = i->is.len ? d.name : "",
							    .was = i->is,
							    .loser_id = c->refers});
}

/* The other nodes return the entry and its shared records. The backends are lost, because a start publishes the stored ones. */
static void report_unstored(struct agent *a)
{
	const struct agent_request q = {
		.author = "edged", .message = "its node stopped before it had stored the change"};
	struct agent_changes c = {.agent = a, .request = &q, .type = HISTORY_MERGE};
	uint64_t now_ms = agent_now_ms(a),
		 opened_unix_ms = agent_unix_ms() - (now_ms - a->opened_ms);
	const struct history *h = agent_change_log(a);

	for (const struct history_entry *e = history_next(h, NULL); e && !c.note_count;
	     e = history_next(h, e)) {
		if (!e->heard_ms || e->heard_ms + RETURNED_MS < now_ms ||
		    e->unix_ms >= opened_unix_ms || node_id_cmp(&e->writer, &a->self) ||
		    is_reported(h, e, MODEL_KIND_BACKEND))
			continue;
		c.refers = e->head.id;
		for (const struct history_item *i = e->item; i < e->item + e->count; i++)
			if (is_unstored(a, i))
				note_unstored(&c, i);
	}
	if (c.note_count)
		(void)agent_commit(&c, ""); /* the next tick tries again */
}

/* ---- weights that were ordered while this node removed their backend */

/* Finds the removed backend that has not obeyed the order, unless a later order has replaced that one. */
static bool find_missed(const struct agent *a, const struct history_item *order, const char *key,
			struct model_declared *ret_wanted)
{
	const struct own_backend *own = agent_own_find(a, key);
	struct model_declared o, was;
	bool is_found = false;

	if (!model_object_decode(order->kind, order->is, &o) ||
	    (own && own->model.token == o.weight_order.token))
		return false;
	HISTORY_EACH (e, &a->ops->history) {
		for (const struct history_item *i = e->item; i < e->item + e->count; i++) {
			if (i->role == HISTORY_WRITE && i->base == order->version &&
			    history_is_same_object(i, order))
				return false;
			if (i->kind != MODEL_KIND_BACKEND || i->role != HISTORY_WRITE ||
			    i->is.len || node_id_cmp(&e->writer, &a->self) ||
			    strcmp(i->key, key) != 0 ||
			    !model_object_decode(i->kind, i->was, &was) ||
			    was.backend.token != o.weight_order.token)
				continue;
			is_found = was.backend.weight_order != o.weight_order.id;
			was.backend.weight = o.weight_order.weight;
			*ret_wanted = was;
		}
	}
	return is_found;
}

static void report_missed_order(struct agent *a)
{
	const struct agent_request q = {.author = "edged"};
	struct agent_changes c = {.agent = a, .request = &q, .type = HISTORY_MERGE};
	const struct history *h = agent_change_log(a);
	char prefix[AGENT_ORDER_KEY_MAX];
	uint8_t value[RECORD_VALUE_MAX];
	struct model_declared wanted;

	agent_order_key(a->cfg.self.name, "", prefix);
	HISTORY_EACH (e, h) {
		const struct history_item *i = e->item; /* a command gives one order */

		if (!e->count || !e->is_trusted || i->kind != MODEL_KIND_WEIGHT ||
		    i->role != HISTORY_WRITE || strncmp(i->key, prefix, strlen(prefix)) != 0 ||
		    !find_missed(a, i, i->key + strlen(prefix), &wanted) ||
		    is_reported(h, e, MODEL_KIND_BACKEND))
			continue;
		int len = model_object_encode(&wanted, value);

		c.refers = e->head.id;
		agent_change_note(&c, &(struct history_item){.role = HISTORY_CONFLICT,
							     .kind = MODEL_KIND_BACKEND,
							     .key = i->key + strlen(prefix),
							     .field = "weight",
							     .was = {value, (size_t)MAX(len, 0)},
							     .loser_id = c.refers});
		(void)agent_commit(&c, ""); /* the next tick tries again, or takes the next order */
		return;
	}
}

/* ---- timed filters that another node removed while this node renewed them */

/* Finds the renewal that has replaced the same value as the removal, if the filter is still in force. */
static const struct history_item *find_renewal(const struct agent *a,
					       const struct history_item *removal)
{
	struct model_declared was, now;

	if (removal->kind != MODEL_KIND_LEASE || removal->role != HISTORY_WRITE ||
	    removal->is.len || !agent_object_find(a, removal->kind, removal->key, &now) ||
	    !model_object_decode(removal->kind, removal->was, &was) ||
	    !ip_equal(&was.filter.prefix.addr, &now.filter.prefix.addr))
		return NULL;
	HISTORY_EACH (e, &a->ops->history) {
		if (node_id_cmp(&e->writer, &a->self))
			continue;
		for (const struct history_item *i = e->item; i < e->item + e->count; i++)
			if (i->role == HISTORY_WRITE && history_is_same_object(i, removal) &&
			    i->is.len && i->was.len == removal->was.len &&
			    !memcmp(i->was.data, removal->was.data, i->was.len))
				return i;
	}
	return NULL;
}

static void report_missed_removal(struct agent *a)
{
	const struct agent_request q = {.author = "edged"};
	struct agent_changes c = {.agent = a, .request = &q, .type = HISTORY_MERGE};
	const struct history *h = agent_change_log(a);

	for (const struct history_entry *e = history_next(h, NULL); e && !c.note_count;
	     e = history_next(h, e)) {
		if (!e->is_trusted || !node_id_cmp(&e->writer, &a->self))
			continue;
		c.refers = e->head.id;
		for (const struct history_item *i = e->item; i < e->item + e->count; i++) {
			const struct history_item *renewal = find_renewal(a, i);

			if (renewal && !is_reported(h, e, i->kind))
				agent_change_note(&c,
						  &(struct history_item){.role = HISTORY_CONFLICT,
									 .kind = i->kind,
									 .key = i->key,
									 .field = "",
									 .is = renewal->is,
									 .loser_id = c.refers});
		}
	}
	if (c.note_count)
		(void)agent_commit(&c, ""); /* the next tick tries again, or takes the next entry */
}

void agent_lost_backends_note(struct agent *a, const struct history_entry *e)
{
	bool is_own = !node_id_cmp(&e->writer, &a->self);

	for (const struct history_item *i = e->item; i < e->item + e->count; i++)
		if (i->kind == MODEL_KIND_WEIGHT || (i->kind == MODEL_KIND_LEASE && i->was.len) ||
		    (is_own && (!i->is.len || e->head.id != a->ops->written_id)))
			a->ops->losses_until_ms = agent_now_ms(a) + RETURNED_MS;
}

void agent_lost_backends_tick(struct agent *a)
{
	if (agent_now_ms(a) > a->ops->losses_until_ms)
		return;
	if (!a->cfg.has_lost_records)
		report_unstored(a);
	report_missed_order(a);
	report_missed_removal(a);
}
