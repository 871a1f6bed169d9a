/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* "drains": [{what: "node NAME", "region NAME" or "backend NODE/SERVICE/ADDR:PORT", by, why, left_ms: nil = until undrained}]: who
 * took what out, in every result that shows a drained node or backend. */
#include <string.h>

#include "cmd/control/internal.h"

static void put_part(bool has_backends, bool has_edge, struct ctl_out *o)
{
	if (has_backends != has_edge)
		ctl_key_text(o, "drained_part", has_backends ? "backends" : "edge");
}

void ctl_put_drained(const struct route_node *n, struct ctl_out *o)
{
	ctl_key_bool(o, "is_drained", n && (n->is_drained || n->is_edge_drained));
	if (n)
		put_part(n->is_drained, n->is_edge_drained, o);
}

void ctl_put_drains(const struct ctl_look *l, struct ctl_out *o)
{
	const struct model_override *v;
	const void *cursor = NULL;
	const char *key;
	uint64_t left_ms;

	ctl_key_array(o, "drains");
	while ((v = agent_override_next(l->cfg->agent, &cursor, &key, &left_ms))) {
		char what[CTL_SPEC_MAX + 16];
		size_t noun = strcspn(key, "/");

		if (!(v->is_drained || v->part) || !key[noun] || (v->expires_unix_s && !left_ms))
			continue;
		snprintf(what, sizeof(what), "%.*s %s", (int)noun, key, key + noun + 1);
		ctl_map(o);
		ctl_key_text(o, "what", what);
		put_part(v->is_drained, model_override_drains_edge(v), o);
		ctl_key_text(o, "by", v->author);
		ctl_key_text(o, "why", v->reason);
		ctl_key_uint_or_nil(o, "left_ms", v->expires_unix_s, left_ms);
		ctl_end(o);
	}
	ctl_end(o);
}
