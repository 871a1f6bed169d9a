/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Records a conflict for each lost change of this node's backends and leases. No merge covers their records. */
#include <string.h>
#include <sys/param.h>

#include "edge/agent/ops/ops.h"

#define RETURNED_MS 5000 /* an entry is checked for so long after its arrival */

struct loss {
	struct history_item conflict;
	struct err why;			 /* optional */
	uint8_t value[RECORD_VALUE_MAX]; /* for a missed order; a command gives only one */
};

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

	if (history_last_write(&a->ops->history, i, NULL, &a->self, &e) != i)
		return false;
	if (!gossip_core_get_record(a->core, &a->self, i->kind, i->key, &r))
		return i->is.len;
	return r.value_len == i->was.len && !memcmp(r.value, i->was.data, r.value_len);
}

/* The other nodes return the entry and its shared records. The backends are lost, because a start publishes the stored ones. */
static bool find_unstored(const struct agent *a, const struct history_entry *e,
			  const struct history_item *i, struct loss *loss)
{
	uint64_t now_ms = agent_now_ms(a);
	struct model_diff d;

	if (a->cfg.has_lost_records || !e->heard_ms || e->heard_ms + RETURNED_MS < now_ms ||
	    node_id_cmp(&e->writer, &a->self) ||
	    e->unix_ms >= agent_unix_ms() - (now_ms - a->opened_ms) || !is_unstored(a, i))
		return false;
	history_item_diff(i, &d);
	if (!model_diff_next(&d))
		return false;
	loss->conflict.field = i->is.len ? d.name : "";
	loss->conflict.was = i->is;
	err_set(&loss->why, -EIO, "its node stopped before it had stored the change");
	return true;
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

static bool find_missed_order(const struct agent *a, const struct history_item *i,
			      struct loss *loss)
{
	char prefix[AGENT_ORDER_KEY_MAX];
	struct model_declared wanted;
	int len;

	agent_order_key(a->cfg.self.name, "", prefix);
	if (strncmp(i->key, prefix, strlen(prefix)) != 0 ||
	    !find_missed(a, i, i->key + strlen(prefix), &wanted))
		return false;
	len = model_object_encode(&wanted, loss->value);
	loss->conflict.kind = MODEL_KIND_BACKEND;
	loss->conflict.key += strlen(prefix);
	loss->conflict.field = "weight";
	loss->conflict.was = (struct model_bytes){loss->value, (size_t)MAX(len, 0)};
	return true;
}

/* ---- leases that another node removed while this node renewed them */

static bool is_missed_removal(const struct agent *a, const struct history_item *i)
{
	struct model_declared was, now;
	const struct model_lease *removed = &was.filter.lease, *current = &now.filter.lease;

	if (i->is.len || !agent_object_find(a, i->kind, i->key, &now) ||
	    !model_object_decode(i->kind, i->was, &was))
		return false;
	return !node_id_cmp(&current->node, &a->self) && current->id != removed->id &&
	       current->first_id == (removed->first_id ?: removed->id);
}

/* ---- backends that a change of their service has overlooked */

/* Problems are public, and the cause of a misfit may name the target of a relay. */
static bool upsets(const struct agent *a, const struct own_backend *o, struct model_bytes was,
		   const struct model_service *is, struct err *e)
{
	const struct model_backend *b = &o->model;
	struct model_service s;

	if (model_service_decode(was.data, was.len, &s))
		return false;
	if (model_backend_fits(b, is, NULL) && !model_backend_fits(b, &s, NULL))
		return err_set(e, -EINVAL, "backend %s/%s no longer fits the service",
			       a->cfg.self.name, o->key);
	return agent_ports_check(a->cfg.self.name, (struct agent_binding){b, &s},
				 (struct agent_binding){b, is}, e);
}

static bool is_accepted(const struct history *h, const struct history_item *service,
			const struct history_entry *since)
{
	const struct history_entry *e = NULL;

	while (history_write_before(h, &e, service, NULL, NULL) &&
	       e->head.order >= since->head.order)
		if (e->accepts_moves)
			return true;
	return false;
}

static bool rebinds(const struct history_item *i)
{
	return i->kind == MODEL_KIND_SERVICE && i->was.len && i->is.len &&
	       (history_item_sets(i, "port") || history_item_sets(i, "vip"));
}

/* The loser is the command that has added the backend for the former service. */
static bool find_overlooked(const struct agent *a, const struct history_entry *e,
			    const struct history_item *i, struct loss *loss)
{
	const struct model_service *now = agent_service_find(a, i->key);
	const struct history *h = &a->ops->history;
	const struct history_entry *origin;
	const struct own_backend *o;
	struct model_service is;

	if (!now || e->heard_ms + RETURNED_MS < agent_now_ms(a) || e->accepts_moves ||
	    !rebinds(i) || (e->type <= HISTORY_UNDO && !node_id_cmp(&e->writer, &a->self)) ||
	    history_awaited(h, e) || model_service_decode(i->is.data, i->is.len, &is))
		return false;
	TAILQ_FOREACH(o, &a->backends->own, link)
	{
		if (strcmp(o->model.service, i->key) != 0 || !upsets(a, o, i->was, &is, NULL))
			continue;
		origin = history_backend_origin(h, &a->self, o->key, &loss->conflict.was);
		if (!origin || !upsets(a, o, loss->conflict.was, now, &loss->why) ||
		    is_accepted(h, i, origin))
			continue;
		loss->conflict.field =
			model_service_has_family(now, ip_is_v4(&o->model.addr) ? 4 : 6) ? "port"
											: "vip";
		loss->conflict.loser_id = origin->head.id;
		return true;
	}
	return false;
}

/* ---- the search */

static bool find_loss(const struct agent *a, const struct history_entry *e,
		      const struct history_item *i, struct loss *loss)
{
	loss->conflict = (struct history_item){.role = HISTORY_CONFLICT,
					       .kind = i->kind,
					       .key = i->key,
					       .field = "",
					       .loser_id = e->head.id};
	switch (i->kind) {
	case MODEL_KIND_BACKEND:
		return find_unstored(a, e, i, loss);
	case MODEL_KIND_SERVICE:
		return e->is_trusted && find_overlooked(a, e, i, loss);
	case MODEL_KIND_WEIGHT:
		return e->is_trusted && find_missed_order(a, i, loss);
	case MODEL_KIND_LEASE:
		return e->is_trusted && is_missed_removal(a, i);
	default:
		return false;
	}
}

static bool is_reported(const struct history *h, const struct history_item *conflict)
{
	HISTORY_EACH (e, h)
		if (e->has_conflicts && e->refers == conflict->loser_id &&
		    e->item->kind == conflict->kind &&
		    (conflict->kind != MODEL_KIND_SERVICE ||
		     history_is_same_object(e->item, conflict)))
			return true;
	return false;
}

void agent_losses_note(struct agent *a, const struct history_entry *e)
{
	bool is_own = !node_id_cmp(&e->writer, &a->self);

	for (const struct history_item *i = e->item; i < e->item + e->count; i++)
		if (i->kind == MODEL_KIND_WEIGHT || (i->kind == MODEL_KIND_LEASE && i->was.len) ||
		    rebinds(i) || (is_own && (!i->is.len || e->head.id != a->ops->written_id)))
			a->ops->losses_until_ms = agent_now_ms(a) + RETURNED_MS;
}

/* Each tick reports the losses of one entry. */
void agent_losses_tick(struct agent *a)
{
	struct agent_request q = {.author = "edged"};
	struct agent_changes c = {.agent = a, .request = &q, .type = HISTORY_MERGE};
	const struct history *h;
	struct loss loss;

	if (agent_now_ms(a) > a->ops->losses_until_ms)
		return;
	h = agent_change_log(a);
	for (const struct history_entry *e = history_next(h, NULL); e && !c.note_count;
	     e = history_next(h, e)) {
		for (const struct history_item *i = e->item; i < e->item + e->count; i++) {
			loss.why.text[0] = 0;
			if (i->role != HISTORY_WRITE || !find_loss(a, e, i, &loss) ||
			    is_reported(h, &loss.conflict))
				continue;
			agent_change_note(&c, &loss.conflict);
			c.refers = loss.conflict.loser_id;
			snprintf(q.message, sizeof(q.message), "%s", loss.why.text);
			if (i->kind == MODEL_KIND_SERVICE)
				break; /* each has its own loser and message */
		}
	}
	if (!c.note_count)
		return;
	if (!agent_commit(&c, "")) /* or the next tick tries again */
		a->ops->losses_until_ms = agent_now_ms(a) + RETURNED_MS;
}
