/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Drains of nodes and regions. */
#include <errno.h>
#include <string.h>

#include "edge/agent/ops/ops.h"

static bool is_known(const struct agent *a, enum agent_drain_scope scope, const char *name)
{
	for (size_t i = 0; i < a->world->view.node_count; i++) {
		const struct model_node *n = &a->world->view.node[i].node;

		if (!strcmp(scope == AGENT_DRAIN_REGION ? n->region : n->name, name))
			return true;
	}
	return false;
}

int agent_drain_begin(struct agent *a, const char *key, const struct agent_order *order,
		      uint8_t buf[RECORD_VALUE_MAX])
{
	const union fact_value *last = agent_fact_find(a, NULL, MODEL_KIND_COUNTDOWN, key);
	struct model_override o = {.is_drained = true};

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
	const char *noun = scope == AGENT_DRAIN_REGION ? "region" : "node";
	char key[MODEL_KEY_MAX], text[AGENT_TEXT_MAX];
	uint8_t buf[RECORD_VALUE_MAX];

	agent_ops_refresh(a);
	agent_drain_key(scope, name, key);
	if (is_drained && !is_known(a, scope, name)) {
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
	snprintf(text, sizeof(text), "%s %s is draining%s", noun, name,
		 order->seconds ? " until the drain expires" : "");
	(void)agent_ops_commit(a, MODEL_KIND_OVERRIDE, key, buf,
			       agent_drain_begin(a, key, order, buf), text, cb, arg);
}
