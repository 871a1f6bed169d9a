/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What happens to a record: it is stored, becomes a fact if view/facts.c knows its kind, and goes to the handler of its kind. */
#include "edge/agent/shell.h"

static void on_fact(struct agent *a, const struct applied *done)
{
	if (done->change == AGENT_SAME)
		return;
	agent_propagation_fact(a, done);
	agent_invalidate(a, AGENT_ROUTES, AGENT_SOON);
}

/* A container that has received its stop signal may close its port at any moment. */
static void on_backend(struct agent *a, const struct applied *done)
{
	const struct fact *f =
		agent_fact_get(a, &done->record->writer, MODEL_KIND_BACKEND, done->key);

	on_fact(a, done);
	if (done->change != AGENT_SAME && f && agent_fact_backend(f).container.is_stopping)
		agent_invalidate(a, AGENT_ROUTES, AGENT_NOW);
}

static void on_health(struct agent *a, const struct applied *done)
{
	if (done->change == AGENT_SAME)
		return;
	agent_propagation_health(a, done);
	if (done->change == AGENT_URGENT &&
	    agent_maps_backend_down(a, &done->record->writer, done->key))
		agent_propagation_word(a, done->record);
	agent_invalidate(a, AGENT_ROUTES, done->change == AGENT_URGENT ? AGENT_NOW : AGENT_SOON);
}

static void on_service(struct agent *a, const struct applied *done)
{
	on_fact(a, done);
	a->backends->has_default_checks = false;
}

static void on_override(struct agent *a, const struct applied *done)
{
	on_fact(a, done);
	agent_backend_order_changed(a, done->key);
}

static void on_history(struct agent *a, const struct applied *done)
{
	agent_history_record(a, done);
	agent_guard_begin(a, &a->shell->status.all);
}

static void on_weight(struct agent *a, const struct applied *done)
{
	(void)done;
	a->ops->are_weights_obeyed = false;
}

static void on_removal(struct agent *a, const struct applied *done)
{
	agent_peers_removals_changed(a);
	agent_leases_judge(a);
	a->ops->has_removed_node |= !node_id_cmp(&done->record->writer, &a->self);
}

/* A verdict on a headless node's backend, or a report of propagation times. */
static void on_report(struct agent *a, const struct applied *done)
{
	if (agent_peer_checks_record(a, done->record))
		agent_invalidate(a, AGENT_VERDICTS, AGENT_NOW);
	agent_propagation_record(a, done->record);
}

/* The election reads these records when it runs. */
static void on_segment(struct agent *a, const struct applied *done)
{
	(void)done;
	if (a->cfg.self.has_segment)
		agent_invalidate(a, AGENT_ROUTES, AGENT_SOON);
}

static void on_claim(struct agent *a, const struct applied *done)
{
	struct ip_addr vip;

	on_segment(a, done);
	if (a->world && !ip_parse(done->key, &vip) &&
	    (a->world->has_outbound || route_vip_of(&a->world->view, &vip).is_unclaimed))
		agent_invalidate(a, AGENT_WORLD, AGENT_SOON);
}

/* A kind without a handler is only stored and passed on, like the kinds of later versions. */
static const agent_record_handler handlers[UINT8_MAX + 1] = {
	[MODEL_KIND_NODE] = on_fact,	     [MODEL_KIND_BACKEND] = on_backend,
	[MODEL_KIND_HEALTH] = on_health,     [MODEL_KIND_SERVICE] = on_service,
	[MODEL_KIND_OVERRIDE] = on_override, [MODEL_KIND_SEED] = on_fact,
	[MODEL_KIND_FILTER] = on_fact,	     [RECORD_KIND_REMOVAL] = on_removal,
	[REPORT_KIND] = on_report,	     [MODEL_KIND_SEGMENT] = on_segment,
	[MODEL_KIND_CLAIM] = on_claim,	     [MODEL_KIND_WEIGHT] = on_weight,
	[MODEL_KIND_LEASE] = on_fact,	     [MODEL_KIND_HISTORY] = on_history,
};

void agent_on_record(struct agent *a, const struct gossip_event *ev)
{
	bool is_gone = ev->kind == GOSSIP_EV_RECORD_GONE;
	struct record r = ev->record;

	if (record_scope_of(r.kind) != RECORD_VOLATILE) {
		agent_regions_changed(a);
		if (node_id_cmp(&r.writer, &a->self))
			a->record_ms = agent_now_ms(a);
		/* A failure shows in store_get_status(). */
		if (is_gone)
			(void)store_delete_record(a->store, &r, NULL, NULL);
		else
			(void)store_write_record(a->store, &r, NULL, NULL);
	}
	if (agent_kind_merges(r.kind))
		agent_merge_soon(a);
	r.is_tombstone |= is_gone;
	(void)agent_record_apply(a, &r, handlers[r.kind]);
	if (!is_gone)
		agent_recall_record(a, &r);
}
