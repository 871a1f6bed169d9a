/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include <stdio.h>
#include <string.h>

#include "cmd/edgectl/edgectl.h"

static void show(const msgpack_object *r)
{
	char a[ECTL_TEXT_MAX], where[ECTL_TEXT_MAX] = "";

	ectl_line("%s %s to %s", ectl_text(r, "proto", a), ectl_str(r, "src"), ectl_str(r, "dst"));
	for (size_t i = 0; i < ectl_count(r, "steps"); i++) {
		const msgpack_object *s = ectl_at(r, "steps", i);

		if (strcmp(where, ectl_text(s, "where", a))) {
			snprintf(where, sizeof(where), "%s", a);
			ectl_line(" %s", where);
		}
		ectl_line("  %-10s  %s", ectl_str(s, "what"), ectl_str(s, "text"));
	}
	ectl_line(" %s: %s (%s)", ectl_bool(r, "is_drop") ? "dropped" : "accepted",
		  ectl_text(r, "reason", a), ectl_str(r, "meaning"));
}

static enum ectl_exit judge(const msgpack_object *r)
{
	return ectl_bool(r, "is_drop") ? ECTL_REFUSED : ECTL_OK;
}

const struct ectl_command ectl_trace_commands[] = {
	{.noun = "trace",
	 .method = "trace",
	 .help = "Show step by step what this node would do with a packet.",
	 .details = "No packet is sent. Exits with 1 if the packet would be dropped.",
	 .example = "edgectl trace udp 203.0.113.7:40000 198.51.100.53:53",
	 .positional = {{"PROTO", ECTL_PARAM(proto)},
			{"SRC:PORT", ECTL_PARAM(src)},
			{"DST:PORT", ECTL_PARAM(dst)}},
	 .option = {{"cid", "HEX",
		     "trace a packet of an open QUIC connection with this connection id",
		     ECTL_PARAM(cid)},
		    ECTL_NODE_OPTIONS("trace the packet on every node")},
	 .show = show,
	 .run = ectl_ask_nodes,
	 .judge = judge},
	{0},
};
