/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/edgectl/edgectl.h"

struct row {
	const msgpack_object *node;
	char region[ECTL_TEXT_MAX], name[ECTL_TEXT_MAX];
};

static int by_region_and_name(const void *x, const void *y)
{
	const struct row *a = x, *b = y;
	int c = strcmp(a->region, b->region);

	return c ? c : strcmp(a->name, b->name);
}

static void put_node(struct ectl_table *t, const struct row *row, bool has_version)
{
	const msgpack_object *n = row->node;
	char text[ECTL_TEXT_MAX], age[32];
	bool is_edge = ectl_bool(n, "is_edge"), is_worker = ectl_bool(n, "is_worker");

	ectl_cell(t, "%s%s", row->name, ectl_bool(n, "is_self") ? " *" : "");
	ectl_cell(t, "%s%s%s%s%s%s", ectl_node_state(n, text),
		  ectl_bool(n, "is_ephemeral") ? ", ephemeral" : "",
		  ectl_bool(n, "is_drained") ? ", drained" : "",
		  ectl_has(n, "drained_part") ? " " : "", ectl_str(n, "drained_part"),
		  ectl_bool(n, "is_removed") ? ", removed" : "");
	ectl_cell(t, "%s", ectl_span(n, "since_ms", age));
	ectl_cell(t, "%s",
		  ectl_bool(n, "is_summary") ? "in summary"
		  : ectl_bool(n, "is_self")  ? "-"
					     : ectl_ago(n, "heard_ms", age));
	if (ectl_has(n, "rtt_us"))
		ectl_cell(t, "%.1f ms", (double)ectl_uint(n, "rtt_us") / 1000);
	else
		ectl_cell(t, "-");
	ectl_cell(t, "%s%s%s", is_edge ? "edge" : "", is_edge && is_worker ? "+" : "",
		  is_worker ? "worker" : "");
	ectl_cell(t, "%s", ectl_str(n, "addr"));
	if (ectl_bool(n, "is_behind"))
		ectl_cell(t, "differ for %s", ectl_span(n, "behind_ms", age));
	else
		ectl_cell(t, "%s",
			  ectl_bool(n, "is_self") || ectl_bool(n, "is_summary") ? "-" : "in sync");
	if (has_version)
		ectl_cell(t, "%s", ectl_str(n, "version"));
}

void ectl_show_nodes(const msgpack_object *r, const char *indent)
{
	/* A table of limited width has no room for a version such as 0.2.0~1480.g1a2b3c4. */
	bool has_version = !ectl_table_room;
	const char *last = has_version ? "VERSION" : NULL;
	const char *const heads[] = {"NODE",  "STATE",	  "FOR",     "LAST SEEN", ">RTT",
				     "ROLES", "~ADDRESS", "RECORDS", last,	  NULL};
	size_t count = ectl_count(r, "nodes");
	struct row *rows = calloc(count + 1, sizeof(*rows));
	struct ectl_table *t = ectl_table_new(heads);

	for (size_t i = 0; rows && i < count; i++) {
		rows[i].node = ectl_at(r, "nodes", i);
		ectl_text(rows[i].node, "region", rows[i].region);
		ectl_text(rows[i].node, "name", rows[i].name);
	}
	if (rows)
		qsort(rows, count, sizeof(*rows), by_region_and_name);
	for (size_t i = 0; rows && i < count; i++) {
		if (i == 0 || strcmp(rows[i].region, rows[i - 1].region) != 0)
			ectl_group(t, rows[i].region);
		put_node(t, &rows[i], has_version);
	}
	free(rows);
	ectl_table_print(t, indent);
}

static void show_list(const msgpack_object *r)
{
	ectl_show_nodes(r, "  ");
}

static void show_words(const msgpack_object *r, const char *key, const char *before)
{
	char age[32];

	for (size_t i = 0; i < ectl_count(r, key); i++) {
		const msgpack_object *w = ectl_at(r, key, i);

		ectl_line("  %s %s: %s, for %s", before, ectl_str(w, "node"), ectl_str(w, "cause"),
			  ectl_span(w, "for_ms", age));
	}
}

static void show_node(const msgpack_object *r)
{
	static const char *const heads[] = {"TO REGION", ">ROUND TRIP", "LOSS", NULL};
	char age[32];
	struct ectl_table *t;

	ectl_show_nodes(r, "  ");
	ectl_lines(r, "findings", "problem: ");
	if (ectl_count(r, "says") + ectl_count(r, "said") > 0)
		puts("connectivity problems:");
	show_words(r, "says", "reported by this node about");
	show_words(r, "said", "reported about this node by");
	if (!ectl_has(r, "row_ms")) {
		puts("this node has not reported its connectivity yet");
		return;
	}
	if (ectl_uint(r, "stall_pct"))
		ectl_line("its edged was stalled for more than %llu %% of the last 30 s",
			  ectl_uint(r, "stall_pct"));
	t = ectl_table_new(heads);
	for (size_t i = 0; i < ectl_count(r, "regions"); i++) {
		const msgpack_object *g = ectl_at(r, "regions", i);

		ectl_cell(t, "%s", ectl_str(g, "region"));
		if (ectl_has(g, "rtt_below_ms"))
			ectl_cell(t, "< %llu ms", ectl_uint(g, "rtt_below_ms"));
		else
			ectl_cell(t, "far");
		ectl_cell(t, "%s", ectl_str(g, "loss"));
	}
	ectl_table_print(t, "  ");
	ectl_line("reported %s ago", ectl_span(r, "row_ms", age));
}

/* clang-format off */
#define PART_OPTIONS \
	{"edge-only", NULL, "move clients to other edges, and keep using the backends", ECTL_FLAG(edge_only)}, \
	{"backends-only", NULL, "drain the backends, and keep announcing", ECTL_FLAG(backends_only)}
/* clang-format on */

const struct ectl_command ectl_node_commands[] = {
	{.noun = "node",
	 .verb = "list",
	 .method = "node.list",
	 .help = "List all nodes by region, with their state.",
	 .example = "edgectl node list",
	 .show = show_list},
	{.noun = "node",
	 .verb = "show",
	 .method = "node.show",
	 .help = "Show one node, its connectivity problems and its latency to each region.",
	 .example = "edgectl node show fra-1",
	 .positional = {{"NODE", ECTL_PARAM(name)}},
	 .show = show_node},
	{.noun = "node",
	 .verb = "drain",
	 .method = "node.drain",
	 .help = "Stop sending new flows to a node's backends. Open flows continue.",
	 .details = "If the node is an edge, it stops announcing VIPs. It forwards the packets "
		    "that still arrive.",
	 .example = "edgectl node drain fra-1 --reason reboot --wait=10m",
	 .positional = {{"NODE", ECTL_PARAM(name)}},
	 .option = {PART_OPTIONS, ECTL_DRAIN_OPTIONS},
	 .options_bytes = sizeof(struct ectl_drain_options),
	 .run = ectl_drain,
	 .show = ectl_show_text},
	{.noun = "node",
	 .verb = "undrain",
	 .method = "node.undrain",
	 .help = "Put a drained node back into service.",
	 .example = "edgectl node undrain fra-1",
	 .positional = {{"NODE", ECTL_PARAM(name)}},
	 .option = {ECTL_CHANGE_OPTIONS},
	 .show = ectl_show_text},
	{.noun = "node",
	 .verb = "rm",
	 .method = "node.rm",
	 .help = "Remove a node that is dead or has left the mesh.",
	 .details = "All nodes ignore its records and close their tunnels to it. It can return "
		    "only after edgectl node restore.",
	 .example = "edgectl node rm fra-2 --reason decommissioned",
	 .positional = {{"NODE", ECTL_PARAM(name)}},
	 .option = {{"reason", "TEXT", "a note that is stored with the removal",
		     ECTL_PARAM(reason)},
		    ECTL_FORCE_REMOVAL,
		    ECTL_MESSAGE},
	 .check = ectl_pass_force,
	 .show = ectl_show_text},
	{.noun = "node",
	 .verb = "restore",
	 .method = "node.restore",
	 .help = "Allow a removed node to return to the mesh.",
	 .details = "Its backends return when the node is running again.",
	 .example = "edgectl node restore fra-2",
	 .option = {ECTL_MESSAGE},
	 .positional = {{"NODE", ECTL_PARAM(name)}},
	 .show = ectl_show_text},
	{0},
};

const struct ectl_command ectl_region_commands[] = {
	{.noun = "region",
	 .verb = "drain",
	 .method = "region.drain",
	 .help = "Stop sending new flows to a region's backends. Open flows continue.",
	 .details = "The region's edges send routers to other regions. They forward the packets "
		    "that still arrive.",
	 .example = "edgectl region drain fra --reason maintenance --seconds 2h",
	 .positional = {{"REGION", ECTL_PARAM(name)}},
	 .option = {PART_OPTIONS, ECTL_DRAIN_OPTIONS},
	 .options_bytes = sizeof(struct ectl_drain_options),
	 .run = ectl_drain,
	 .show = ectl_show_text},
	{.noun = "region",
	 .verb = "undrain",
	 .method = "region.undrain",
	 .help = "Put a drained region back into service.",
	 .example = "edgectl region undrain fra",
	 .positional = {{"REGION", ECTL_PARAM(name)}},
	 .option = {ECTL_CHANGE_OPTIONS},
	 .show = ectl_show_text},
	{0},
};
