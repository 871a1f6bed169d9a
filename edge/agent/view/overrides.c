/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What operators said of nodes, regions and backends, as far as it stands now. */
#include <string.h>

#include "edge/agent/view/view.h"

bool agent_override_stands(struct agent *a, const char *key, uint64_t now_s)
{
	const union fact_value *v = agent_fact_find(a, NULL, MODEL_KIND_OVERRIDE, key);

	if (!v || !v->override.is_drained)
		return false;
	if (!v->override.expires_unix_s)
		return true;
	if (v->override.expires_unix_s <= now_s)
		return false;
	if (!a->view->next_expiry_s || v->override.expires_unix_s < a->view->next_expiry_s)
		a->view->next_expiry_s = v->override.expires_unix_s;
	return true;
}

const char *agent_drain_key(enum agent_drain_scope scope, const char *name, char buf[MODEL_KEY_MAX])
{
	snprintf(buf, MODEL_KEY_MAX, "%s/%s", scope == AGENT_DRAIN_REGION ? "region" : "node",
		 name);
	return buf;
}

bool agent_node_is_drained(struct agent *a, const struct model_node *n, uint64_t now_s)
{
	char key[MODEL_KEY_MAX];

	/* Both are asked, so that the first expiry of the two is known. */
	bool is_node =
		agent_override_stands(a, agent_drain_key(AGENT_DRAIN_NODE, n->name, key), now_s);
	bool is_region = agent_override_stands(
		a, agent_drain_key(AGENT_DRAIN_REGION, n->region, key), now_s);

	return is_node || is_region;
}

bool agent_backend_is_drained(struct agent *a, const struct model_node *n, const char *backend_key,
			      uint64_t now_s)
{
	char key[MODEL_KEY_MAX + MODEL_NAME_MAX + 16];

	snprintf(key, sizeof(key), "backend/%s/%s", n->name, backend_key);
	return agent_override_stands(a, key, now_s);
}
