/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include <stdio.h>

#include "cmd/edgectl/edgectl.h"

static void show_family(const msgpack_object *f)
{
	static const char *const heads[] = {">TIER",   "BACKEND", "REGION", "HEALTH",
					    ">WEIGHT", ">SHARE",  "USE",    NULL};
	uint64_t rows = ectl_uint(f, "rows"), prev_rows = ectl_uint(f, "prev_rows");
	char part[ECTL_TEXT_MAX], prev[64] = "";
	struct ectl_table *t;

	ectl_text(f, "part", part);
	if (prev_rows)
		snprintf(prev, sizeof(prev), "  previous table %.8s (%llu rows)",
			 ectl_str(f, "prev_digest"), (unsigned long long)prev_rows);
	ectl_line("IPv%u  %s%s%s  %llu %s  table %.8s%s%s", (unsigned)ectl_uint(f, "family"),
		  ectl_join(f, "vips", (char[ECTL_TEXT_MAX]){0}), part[0] ? "  ports " : "", part,
		  (unsigned long long)rows, rows == 1 ? "row" : "rows", ectl_str(f, "digest"), prev,
		  ectl_bool(f, "is_shadowed") ? "  (shadowed by an older service)" : "");
	if (!ectl_count(f, "choices")) {
		puts("  no backends");
		return;
	}
	t = ectl_table_new(heads);
	for (size_t i = 0; i < ectl_count(f, "choices"); i++) {
		const msgpack_object *c = ectl_at(f, "choices", i);

		ectl_cell(t, "%llu", ectl_uint(c, "tier"));
		ectl_cell(t, "%s", ectl_str(c, "spec"));
		ectl_cell(t, "%s%s", ectl_str(c, "region"),
			  ectl_bool(c, "is_summary") ? " (from summary)" : "");
		ectl_cell(t, "%s", ectl_str(c, "health"));
		ectl_cell(t, "%llu", ectl_uint(c, "weight"));
		if (rows && ectl_bool(c, "is_used"))
			ectl_cell(t, "%.1f %%",
				  100.0 * (double)ectl_uint(c, "rows") / (double)rows);
		else
			ectl_cell(t, "-");
		ectl_cell(t, "%s", ectl_str(c, "use"));
	}
	ectl_table_print(t, "  ");
}

static void show(const msgpack_object *r)
{
	char ports[ECTL_TEXT_MAX];
	struct ectl_outcomes outcomes = {0};

	ectl_line("service %s  %s  for clients of region %s", ectl_str(r, "service"),
		  ectl_join(r, "ports", ports), ectl_str(r, "region"));
	ectl_outcomes_add(&outcomes, r, "service");
	for (size_t i = 0; i < ectl_count(r, "families"); i++) {
		show_family(ectl_at(r, "families", i));
		ectl_outcomes_add_all(&outcomes, ectl_at(r, "families", i), "choices", "spec");
	}
	ectl_outcomes_print(&outcomes);
}

const struct ectl_command ectl_route_commands[] = {
	{.noun = "route",
	 .verb = "show",
	 .method = "route.show",
	 .help = "Show which backends this region uses for a service, and why others are unused.",
	 .example = "edgectl route show dns",
	 .positional = {{"SERVICE", ECTL_PARAM(service)}},
	 .option = {ECTL_NODE_OPTIONS("show the routes of every node")},
	 .show = show,
	 .run = ectl_ask_nodes},
	{0},
};
