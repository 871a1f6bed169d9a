/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* "drains": [{what: "node NAME", "region NAME" or "backend NODE/SERVICE/ADDR:PORT", by, why, left_ms: nil = until undrained}]: who
 * took what out, in every result that shows a drained node or backend. */
#include <string.h>

#include "cmd/control/internal.h"

void ctl_put_drains(const struct ctl_look *l, struct ctl_out *o, struct ctl_block *m)
{
	const struct model_override *v;
	const void *cursor = NULL;
	struct ctl_block list, one;
	const char *key;
	uint64_t left_ms;

	ctl_key(o, m, "drains");
	ctl_array(o, &list);
	while ((v = agent_override_next(l->cfg->agent, &cursor, &key, &left_ms))) {
		char what[CTL_SPEC_MAX + 16];
		size_t noun = strcspn(key, "/");

		if (!v->is_drained || !key[noun] || (v->expires_unix_s && !left_ms))
			continue;
		snprintf(what, sizeof(what), "%.*s %s", (int)noun, key, key + noun + 1);
		ctl_item(&list);
		ctl_map(o, &one);
		ctl_key_text(o, &one, "what", what);
		ctl_key_text(o, &one, "by", v->author);
		ctl_key_text(o, &one, "why", v->reason);
		if (v->expires_unix_s)
			ctl_key_uint(o, &one, "left_ms", left_ms);
		else
			ctl_key_nil(o, &one, "left_ms");
		ctl_end(o, &one);
	}
	ctl_end(o, &list);
}
