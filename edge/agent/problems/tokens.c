/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Finds fleet tokens that admit no machine. */
#include <stdio.h>
#include <string.h>

#include "edge/agent/link/link.h"
#include "edge/agent/problems/problems.h"
#include "edge/model/fleet_token.h"
#include "gossip/os/file.h"

/* A summary omits nodes, so only the issuer's region can tell that a token has none. */
static bool is_token_unusable(const struct route_view *v, const struct model_fleet_token *t)
{
	bool has_summary = false, has_issuer = false;

	for (const struct route_node *n = v->node; n < v->node + v->node_count; n++) {
		if (route_node_counts(n) && model_fleet_token_lists(t, n->node.wg_pub))
			return false;
		has_summary |= n->is_summary;
		has_issuer |= !n->is_summary && !strcmp(n->node.name, t->issuer);
	}
	return has_issuer || !has_summary;
}

void problems_of_tokens(const struct agent *a, struct problem_list *l)
{
	struct model_fleet_token t;
	size_t cursor = 0;
	struct record r;

	while (gossip_core_next_record(a->core, &cursor, &r)) {
		char id[PROBLEM_NAME_MAX];

		if (r.kind != MODEL_KIND_FLEET_TOKEN ||
		    model_fleet_token_decode(r.value, r.value_len, &t) ||
		    t.expires_unix_s <= agent_unix_ms() / 1000 ||
		    !is_token_unusable(&a->world->view, &t))
			continue;
		snprintf(id, sizeof(id), "%.*s", (int)r.key_len, r.key);
		problem_add(l, PROBLEM_TOKEN_UNUSABLE, PROBLEM_OF(.item = id),
			    "fleet token %s admits no machine: its nodes are gone, or have changed "
			    "their keys",
			    id);
	}
}

void problems_of_own_token(const struct agent *a, struct problem_list *l)
{
	struct model_fleet_token t;
	char id[PROBLEM_NAME_MAX];
	const char *fault = NULL;
	struct record r;

	/* A node that is cut off may lack the token's record, and reports its failed returns instead. */
	if (!a->cfg.self.ephemeral_s || a->link->ephemeral.return_ms ||
	    file_read(MODEL_TOKEN_ID_FILE, 0, id, sizeof(id)) <= 0)
		return;
	id[strspn(id, "0123456789abcdef")] = 0;
	if (!gossip_core_get_record(a->core, NULL, MODEL_KIND_FLEET_TOKEN, id, &r))
		fault = "is revoked or has expired"; /* a new token deletes the expired ones */
	else if (!model_fleet_token_decode(r.value, r.value_len, &t) &&
		 t.expires_unix_s <= agent_unix_ms() / 1000)
		fault = "has expired";
	if (fault)
		problem_add(
			l, PROBLEM_TOKEN_UNUSABLE, NULL,
			"this node cannot return after an outage, because its fleet token %s %s: "
			"repeat its 'edgectl mesh join --if-needed' with a new token",
			id, fault);
}
