/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include <stdio.h>

#include "cmd/edgectl/edgectl.h"

static double percent(const msgpack_object *o, const char *key)
{
	return (double)ectl_uint(o, key) / 10;
}

static void show_entry(const msgpack_object *s)
{
	static const char *const heads[] = {"WHERE", ">BEFORE", ">AFTER", "WHY", NULL};
	struct ectl_table *t = ectl_table_new(heads);
	char text[ECTL_TEXT_MAX];

	ectl_text(s, "service", text);
	if (ectl_bool(s, "is_lost"))
		ectl_line("service %s, IPv%u: ALL NEW FLOWS ARE LOST, because no usable backend is "
			  "left",
			  text, (unsigned)ectl_uint(s, "family"));
	else
		ectl_line("service %s, IPv%u: %.1f %% of new flows move to other backends", text,
			  (unsigned)ectl_uint(s, "family"), percent(s, "moved"));
	for (size_t i = 0; i < ectl_count(s, "regions"); i++) {
		const msgpack_object *r = ectl_at(s, "regions", i);

		ectl_cell(t, "region %s", ectl_text(r, "region", text));
		ectl_cell(t, "%.1f %%", percent(r, "before"));
		ectl_cell(t, "%.1f %%", percent(r, "after"));
		ectl_cell(t, "%s", "");
	}
	for (size_t i = 0; i < ectl_count(s, "backends"); i++) {
		const msgpack_object *b = ectl_at(s, "backends", i);

		ectl_cell(t, "%s", ectl_text(b, "spec", text));
		ectl_cell(t, "%.1f %%", percent(b, "before"));
		ectl_cell(t, "%.1f %%", percent(b, "after"));
		ectl_cell(t, "%s", ectl_str(ectl_get(b, "share"), "text"));
	}
	ectl_table_print(t, "  ");
}

static void show(const msgpack_object *r)
{
	ectl_line("simulation for clients of region %s, at %u %% of the current load",
		  ectl_str(r, "region"), (unsigned)ectl_uint(r, "load"));
	for (size_t i = 0; i < ectl_count(r, "services"); i++)
		show_entry(ectl_at(r, "services", i));
	if (!ectl_count(r, "services"))
		puts("no service would be affected");
}

const struct ectl_command ectl_plan_commands[] = {
	{.noun = "plan",
	 .method = "plan",
	 .help = "Show where new flows would go after a failure. Nothing is changed.",
	 .details = "The result applies to traffic that enters in this node's region. For another "
		    "region, run the command on an edge there. The simulation covers backends, but "
		    "not announcements or relays.",
	 .example = "edgectl plan --kill node:fra-1 --load 30",
	 .option = {{"kill", "WHAT",
		     "assume that this fails: region:NAME, node:NAME or "
		     "backend:NODE/SERVICE/ADDR:PORT",
		     ECTL_PARAM(kill), .is_repeatable = true},
		    {"load", "PERCENT", "assume that traffic grows by this percentage",
		     ECTL_PARAM(load)}},
	 .show = show},
	{0},
};
