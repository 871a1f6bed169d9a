/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Drains of nodes and regions. */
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

int agent_drain_begin(struct agent *a, const char *key, const struct agent_order *order,
		      uint8_t buf[RECORD_VALUE_MAX])
{
	const union fact_value *last = agent_fact_find(a, NULL, MODEL_KIND_COUNTDOWN, key);
	struct model_override o = {.is_drained = order->part != MODEL_DRAIN_EDGE,
				   .part = (uint8_t)order->part};

	snprintf(o.author, sizeof(o.author), "%s", order->author ? order->author : "");
	snprintf(o.reason, sizeof(o.reason), "%s", order->reason ? order->reason : "");
	if (order->seconds) {
		o.expires_unix_s = agent_unix_ms() / 1000 + order->seconds;
		if (last && last->countdown.drain_id == o.expires_unix_s)
			o.expires_unix_s++;
		agent_countdown_put(
			a, key, (struct model_countdown){o.expires_unix_s, order->seconds * 1000});
	}
	return model_override_encode(&o, buf, RECORD_VALUE_MAX);
}

void agent_drain(struct agent *a, enum agent_drain_scope scope, const char *name, bool is_drained,
		 const struct agent_order *order, agent_cb cb, void *arg)
{
	static const char *const part_text[] = {"", " (edge only)", " (backends only)"};
	const char *region, *old_edge;
	const char *noun = scope == AGENT_DRAIN_REGION ? "region" : "node";
	char key[MODEL_KEY_MAX], text[AGENT_TEXT_MAX];
	uint8_t buf[RECORD_VALUE_MAX];

	agent_ops_refresh(a);
	agent_drain_key(scope, name, key);
	region = region_of(a, scope, name, false);
	if (is_drained && !region) {
		agent_ops_refuse(cb, arg, -ENOENT, "there is no %s %s; see edgectl node list", noun,
				 name);
		return;
	}
	if (!is_drained && !agent_fact_find(a, NULL, MODEL_KIND_OVERRIDE, key)) {
		agent_ops_refuse(cb, arg, 0, "%s %s: nothing to change", noun, name);
		return;
	}
	if (!is_drained) {
		snprintf(text, sizeof(text), "%s %s is no longer drained", noun, name);
		(void)agent_ops_commit(a, MODEL_KIND_OVERRIDE, key, NULL, 0, text, cb, arg);
		return;
	}
	if (order->part == MODEL_DRAIN_EDGE && !region_of(a, scope, name, true)) {
		agent_ops_refuse(cb, arg, -ENOENT, "%s %s has no edge to drain", noun, name);
		return;
	}
	old_edge = order->part ? old_edge_in(&a->world->view, region) : NULL;
	if (old_edge) {
		agent_ops_refuse(
			cb, arg, -EOPNOTSUPP,
			"edge %s is too old for a partial drain; upgrade it, or drain the whole %s",
			old_edge, noun);
		return;
	}
	snprintf(text, sizeof(text), "%s %s is draining%s%s", noun, name, part_text[order->part],
		 order->seconds ? " until the drain expires" : "");
	(void)agent_ops_commit(a, MODEL_KIND_OVERRIDE, key, buf,
			       agent_drain_begin(a, key, order, buf), text, cb, arg);
}
