/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Checks the state that a change set leads to. Only the faults that the set introduces count, so a stored state stays editable. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/ops/ops.h"

static void check_filter(struct agent_changes *c, const struct agent_change_one *one)
{
	const char *service = one->is->filter.service;

	if (service[0] && !c->is_former_state && !agent_service_after(c, service))
		agent_changes_fault(c, one->want, -ENOENT, "there is no service %s", service);
}

/* The record must also hold the fields of the current one that this version does not know. */
static void check_record(struct agent_changes *c, const struct agent_change_one *one)
{
	uint8_t buf[RECORD_VALUE_MAX];
	int len = agent_change_encode(c, one, buf);

	if (len == -EMSGSIZE && c->fault_cb)
		agent_changes_fault(c, one->want, len, "is too long for a record");
	else if (len < 0)
		agent_changes_fault(c, one->want, len, "%s can't be written: %s", one->key,
				    agent_record_error(len));
}

/* Uneven weights need a larger lookup table. */
static void check_weight_order(struct agent_changes *c, const struct agent_change_one *one)
{
	struct model_declared d = {.kind = MODEL_KIND_BACKEND};
	struct agent *a = c->agent;
	struct agent_named n;
	struct err e = {0};

	if (!one->is->weight_order.weight || one->is->weight_order.weight > MODEL_WEIGHT_MAX) {
		err_set(&e, -EINVAL, "weight %u: expected 1 to %d", one->is->weight_order.weight,
			MODEL_WEIGHT_MAX);
	} else if (!agent_backend_find(a, one->key + strlen(AGENT_ORDER_PREFIX), &n, &e)) {
		d.backend = n.own ? n.own->model : route_backend_model(n.other);
		d.backend.weight = one->is->weight_order.weight;
		(void)agent_room_check(a, n.own ? &a->self : &a->world->node[n.other->node_idx].id,
				       &(struct plan_change){.to = &d}, 1,
				       &e); /* e has the result */
	}
	if (e.code)
		agent_changes_fault(c, one->want, e.code, "%s", e.text);
}

static void check_tables(struct agent_changes *c)
{
	struct plan_change *change = calloc(c->count, sizeof(*change));
	struct err e = {-ENOMEM, "out of memory"};
	bool may_grow = false;
	size_t count = 0;

	for (const struct agent_change_one *one = c->one; change && one < c->one + c->count;
	     one++) {
		if ((one->kind != MODEL_KIND_SERVICE && one->kind != MODEL_KIND_BACKEND) ||
		    (!one->is && !one->was))
			continue;
		change[count++] = (struct plan_change){one->is ?: one->was, !one->is};
		may_grow = may_grow ||
			   (one->is && !(one->was && model_declared_same(one->is, one->was)));
	}
	if (!change || (may_grow && agent_room_check(c->agent, &c->agent->self, change, count, &e)))
		agent_changes_fault(c, SIZE_MAX, e.code, "%s", e.text);
	free(change);
}

static void check_limits(struct agent_changes *c)
{
	const struct agent *a = c->agent;
	size_t backends = 0, removals = 0;
	struct gossip_shared shared;
	ssize_t filters = 0;

	for (const struct agent_change_one *one = c->one; one < c->one + c->count; one++) {
		if (one->kind == MODEL_KIND_FILTER || one->kind == MODEL_KIND_LEASE)
			filters += !one->was - !one->is;
		backends += one->kind == MODEL_KIND_BACKEND && !one->was;
		removals += !one->is &&
			    (one->kind == MODEL_KIND_SERVICE || one->kind == MODEL_KIND_FILTER);
	}
	if (!agent_tokens_suffice(a, backends))
		agent_changes_fault(c, SIZE_MAX, -ENOSPC,
				    "this node has %zu backends, and those removed in the last ten "
				    "minutes also count toward its limit: no room for %zu more",
				    a->backends->own_count, backends);
	gossip_core_shared(a->core, &shared);
	if (removals > shared.room)
		agent_changes_fault(c, SIZE_MAX, -ENOSPC,
				    "%zu removal%s: the limit is %zu, because %s", removals,
				    removals == 1 ? "" : "s", shared.room,
				    agent_ops_del_error(-ENOSPC));
	if (filters > 0 && filters + HASH_COUNT(a->view->facts) > DP_FILTER_MAX &&
	    (filters += (ssize_t)agent_filters_count(a, NULL, 0)) > DP_FILTER_MAX)
		agent_changes_fault(c, SIZE_MAX, -ENOSPC,
				    "the limit of %u filters is reached: this change needs %zd",
				    DP_FILTER_MAX, filters);
}

int agent_changes_check(struct agent_changes *c)
{
	if (!agent_changes_index(c) || !c->count)
		return c->fault.code;
	agent_check_services(c);
	agent_check_backends(c);
	for (const struct agent_change_one *one = c->one; one < c->one + c->count; one++) {
		if (!one->is || one->kind == AGENT_KIND_REMOTE_BACKEND)
			continue;
		if (one->kind == MODEL_KIND_FILTER || one->kind == MODEL_KIND_LEASE)
			check_filter(c, one);
		if (one->kind == MODEL_KIND_WEIGHT)
			check_weight_order(c, one);
		if (!c->fault_count && !one->if_failed)
			check_record(c, one);
	}
	if (!c->fault_count)
		check_tables(c);
	check_limits(c);
	if (!c->fault_count && !c->request->is_automatic)
		agent_check_outages(c);
	if (!c->fault_count && !c->request->is_automatic)
		agent_check_moves(c);
	return c->fault.code;
}

/* The order of a service's VIPs, ports and edges has no meaning. */
static bool is_only_reordered(const struct agent_change_one *one, const char *field)
{
	struct model_declared mixed = *one->was;

	return one->kind == MODEL_KIND_SERVICE && model_field_copy(&mixed, one->is, field) &&
	       model_declared_same(&mixed, one->was);
}

static void refuse_replacement(struct agent_changes *c, const struct agent_change_one *one)
{
	char name[MODEL_DECLARED_NAME_MAX];
	struct model_diff d;

	model_diff_begin(&d, one->was, one->is);
	while (model_diff_next(&d)) {
		if (is_only_reordered(one, d.name))
			continue;
		agent_changes_fault(c, one->want, -EEXIST,
				    "%s already exists, but its %s is %.60s instead of %.60s",
				    model_declared_name(one->was, name), d.name,
				    history_value_text(d.was), history_value_text(d.is));
		return;
	}
}

/* `apply` shows its warnings before it asks, and a file may describe regions that have not joined yet. A command is refused instead. */
static bool is_refused(const struct agent_changes *c, int warning)
{
	if (c->type == HISTORY_UNDO)
		return warning == -EXDEV && !c->request->is_forced;
	return c->type == HISTORY_COMMAND && warning && warning != -EEXIST &&
	       !(warning == -EXDEV && c->request->may_move_ports);
}

int agent_command_check(struct agent_changes *c)
{
	for (size_t i = 0; i < c->count && c->request->is_if_needed; i++)
		if (c->one[i].was && c->one[i].is)
			refuse_replacement(c, &c->one[i]);
	if (c->fault_count || agent_changes_check(c))
		return c->fault.code;
	for (size_t i = 0; i < c->count; i++) {
		const struct err *w = &c->one[i].warning;

		if (is_refused(c, w->code))
			agent_changes_fault(c, c->one[i].want, w->code, "%s", w->text);
	}
	if (c->outage.code && c->request->on_outage == AGENT_OUTAGE_REFUSE)
		agent_changes_fault(c, SIZE_MAX, c->outage.code, "%s", c->outage.text);
	return c->fault.code;
}
