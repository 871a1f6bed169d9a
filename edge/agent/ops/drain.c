/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Drains of nodes, regions and backends. */
#include <errno.h>
#include <string.h>

#include "edge/agent/ops/ops.h"

/* The region of what is to be drained, or NULL if there is no such node. */
static const char *region_of(const struct agent *a, enum agent_drain_scope scope, const char *name,
			     bool needs_edge)
{
	for (size_t i = 0; i < a->world->view.node_count; i++) {
		const struct model_node *n = &a->world->view.node[i].node;

		if (!strcmp(scope == AGENT_DRAIN_REGION ? n->region : n->name, name) &&
		    (n->is_edge || !needs_edge))
			return n->region;
	}
	return NULL;
}

/* A region's edges must agree on which of them are drained. Partial drains came with the same release as knows_refining. */
static const char *old_edge_in(const struct route_view *v, const char *region)
{
	for (const struct route_node *n = v->node; n < v->node + v->node_count; n++)
		if (n->node.is_edge && !n->node.knows_refining && !n->is_summary &&
		    route_node_is_up(n) && !strcmp(n->node.region, region))
			return n->node.name;
	return NULL;
}

struct agent_change_one *agent_change_drain(struct agent_changes *c, const char *key,
					    const struct agent_order *order)
{
	const union fact_value *last = agent_fact_find(c->agent, NULL, MODEL_KIND_COUNTDOWN, key);
	struct model_override o = {.is_drained = order->part != MODEL_DRAIN_EDGE,
				   .part = (uint8_t)order->part};

	snprintf(o.author, sizeof(o.author), "%s", order->author ? order->author : "");
	snprintf(o.reason, sizeof(o.reason), "%s", order->reason ? order->reason : "");
	if (order->seconds) {
		o.expires_unix_s = agent_unix_ms() / 1000 + order->seconds;
		if (last && last->countdown.drain_id == o.expires_unix_s)
			o.expires_unix_s++;
		agent_change(c, MODEL_KIND_COUNTDOWN, key,
			     &(struct model_declared){
				     MODEL_KIND_COUNTDOWN,
				     .countdown = {o.expires_unix_s, order->seconds * 1000}});
	}
	return agent_change(c, MODEL_KIND_OVERRIDE, key,
			    &(struct model_declared){MODEL_KIND_OVERRIDE, .override = o});
}

void agent_drain(struct agent *a, enum agent_drain_scope scope, const char *name, bool is_drained,
		 const struct agent_order *order, const struct agent_request *q)
{
	static const char *const part_text[] = {"", " (edge only)", " (backends only)"};
	const char *region, *old_edge;
	const char *noun = scope == AGENT_DRAIN_REGION ? "region" : "node";
	char key[MODEL_KEY_MAX], text[AGENT_TEXT_MAX];
	struct agent_changes c = {.agent = a, .request = q};

	agent_ops_refresh(a);
	agent_drain_key(scope, name, key);
	region = region_of(a, scope, name, false);
	if (is_drained && !region) {
		agent_ops_refuse(q, -ENOENT, "there is no %s %s; see edgectl node list", noun,
				 name);
		return;
	}
	if (!is_drained && !agent_fact_find(a, NULL, MODEL_KIND_OVERRIDE, key)) {
		agent_ops_refuse(q, 0, "%s %s: nothing to change", noun, name);
		return;
	}
	if (!is_drained) {
		snprintf(text, sizeof(text), "%s %s is no longer drained", noun, name);
		agent_change(&c, MODEL_KIND_OVERRIDE, key, NULL);
		agent_commit(&c, text);
		return;
	}
	if (order->part == MODEL_DRAIN_EDGE && !region_of(a, scope, name, true)) {
		agent_ops_refuse(q, -ENOENT, "%s %s has no edge to drain", noun, name);
		return;
	}
	old_edge = order->part ? old_edge_in(&a->world->view, region) : NULL;
	if (old_edge) {
		agent_ops_refuse(
			q, -EOPNOTSUPP,
			"edge %s is too old for a partial drain; upgrade it, or drain the whole %s",
			old_edge, noun);
		return;
	}
	snprintf(text, sizeof(text), "%s %s is draining%s%s", noun, name, part_text[order->part],
		 order->seconds ? " until the drain expires" : "");
	agent_change_drain(&c, key, order);
	agent_commit(&c, text);
}

/* ---- backends */

void agent_backend_order_changed(struct agent *a, const char *override)
{
	const union fact_value *v = agent_fact_find(a, NULL, MODEL_KIND_OVERRIDE, override);
	char ours[AGENT_ORDER_KEY_MAX];
	struct own_backend *o;

	agent_order_key(a->cfg.self.name, "", ours);
	o = strncmp(override, ours, strlen(ours)) ? NULL
						  : agent_own_find(a, override + strlen(ours));
	if (!o || !o->model.is_draining)
		return;
	/* A refused change removes the drain and restores it at once. */
	o->is_order_gone = !v || v->override.expires_unix_s;
	a->ops->has_order_gone |= o->is_order_gone;
}

void agent_backend_orders(struct agent *a)
{
	uint8_t buf[RECORD_VALUE_MAX];
	struct own_backend *o;
	int len;

	if (!a->ops->has_order_gone)
		return;
	a->ops->has_order_gone = false;
	TAILQ_FOREACH(o, &a->backends->own, link)
	{
		if (!o->is_order_gone)
			continue;
		o->model.is_draining = false;
		len = model_backend_encode(&o->model, buf, sizeof(buf));
		if (agent_record_put(a, MODEL_KIND_BACKEND, o->key, buf, len, true))
			o->model.is_draining = a->ops->has_order_gone =
				true; /* the next call tries again */
		else
			o->is_order_gone = false;
	}
	agent_pump(a);
}

/* A backend's own record has its drain, so a node that may not write shared records can still drain its backends.
 * Only an override can expire, so a drain with an expiry is an override alone. order NULL: the drain ends. */
static void change_backend(struct agent_changes *c, const struct own_backend *own, const char *key,
			   const struct agent_order *order)
{
	const union fact_value *before = agent_fact_find(c->agent, NULL, MODEL_KIND_OVERRIDE, key);
	bool is_timed = order && order->seconds;
	bool sets_own = own && own->model.is_draining != !!order && !is_timed;
	/* The next ready pod ends the drain in the record of a node port. */
	bool needs_override = !own || model_is_node_port(&own->model.port_map);

	if (sets_own) {
		struct model_declared d = {.kind = MODEL_KIND_BACKEND, .backend = own->model};

		d.backend.is_draining = order;
		agent_change_put(c, &d);
	}
	if (order && sets_own)
		agent_change_drain(c, key, order)->if_failed = "author and reason are not recorded";
	else if (!order && before)
		agent_change(c, MODEL_KIND_OVERRIDE, key, NULL)->if_failed =
			sets_own && !agent_override_stands(c->agent, key) ? "" : NULL;
	else if (is_timed || (order && (before ? before->override.expires_unix_s : needs_override)))
		agent_change_drain(c, key, order);
}

void agent_container_drain(struct agent *a, const char *name, const struct agent_order *order,
			   const struct agent_request *q)
{
	struct agent_changes c = {.agent = a, .request = q};
	char key[AGENT_ORDER_KEY_MAX], text[AGENT_TEXT_MAX];
	const struct own_backend *o;
	bool is_found = false;

	agent_ops_refresh(a);
	TAILQ_FOREACH(o, &a->backends->own, link)
	{
		if (!o->model.container.engine || strcmp(o->model.container.name, name) != 0)
			continue;
		is_found = true;
		agent_order_key(a->cfg.self.name, o->key, key);
		change_backend(&c, o, key, order);
	}
	if (!is_found)
		agent_changes_fault(&c, SIZE_MAX, -ENOENT, "this node has no container %s", name);
	snprintf(text, sizeof(text), "container %s%s", name,
		 !c.count ? ": nothing to change"
		 : order  ? " is draining"
			  : " is no longer drained");
	agent_commit(&c, text);
}

void agent_backend_drain(struct agent *a, const char *spec, bool is_drained,
			 const struct agent_order *order, const struct agent_request *q)
{
	struct agent_changes c = {.agent = a, .request = q};
	char override[AGENT_ORDER_KEY_MAX], text[AGENT_TEXT_MAX];
	bool is_timed = is_drained && order->seconds;
	const union fact_value *before = NULL;
	struct agent_named n;
	struct err e = {0};

	agent_ops_refresh(a);
	if (!agent_backend_find(a, spec, &n, &e) || e.code == -ENOENT) {
		agent_order_key(n.node, n.key, override);
		before = agent_fact_find(a, NULL, MODEL_KIND_OVERRIDE, override);
	}
	/* An order may outlive its backend, or concern one that a summary doesn't name: it can be taken back or renewed. */
	if (e.code && (!before || (is_drained && !a->regions))) {
		agent_ops_refuse(q, e.code, "%s", e.text);
		return;
	}
	snprintf(text, sizeof(text), "backend %s/%s %s%s", n.node, n.key,
		 is_drained ? "is draining" : "is no longer drained",
		 is_timed ? " until the drain expires" : "");
	change_backend(&c, n.own, override, is_drained ? order : NULL);
	if (!c.count)
		snprintf(text, sizeof(text), "backend %s/%s: nothing to change", n.node, n.key);
	agent_commit(&c, text);
}

const struct model_override *agent_override_next(const struct agent *a, const void **cursor,
						 const char **ret_key, uint64_t *ret_left_ms)
{
	const struct fact *f = *cursor ? ((const struct fact *)*cursor)->hh.next : a->view->facts;

	while (f && f->blob->id.kind != MODEL_KIND_OVERRIDE)
		f = f->hh.next;
	if (!f)
		return NULL;
	*cursor = f;
	*ret_key = f->blob->id.key;
	*ret_left_ms = agent_drain_left_ms(a, f);
	return &f->u->override;
}
