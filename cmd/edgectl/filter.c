/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include <errno.h>
#include <stdio.h>

#include "cmd/edgectl/edgectl.h"

void ectl_show_filters(const msgpack_object *r, const char *indent)
{
	static const char *const heads[] = {"SERVICE", "PREFIX", "ACTION", "REASON", "ADDED BY",
					    "OWNER",   "NODE",	 "LEFT",   NULL};
	struct ectl_table *t = ectl_table_new(heads);
	char left[32];

	for (size_t i = 0; i < ectl_count(r, "filters"); i++) {
		const msgpack_object *f = ectl_at(r, "filters", i);

		ectl_cell(t, "%s", ectl_has(f, "service") ? ectl_str(f, "service") : "*");
		ectl_cell(t, "%s", ectl_str(f, "prefix"));
		ectl_cell(t, "%s", ectl_str(f, "verb"));
		ectl_cell(t, "%s", ectl_str(f, "why"));
		ectl_cell(t, "%s", ectl_str(f, "author"));
		ectl_cell(t, "%s", ectl_str(f, "owner"));
		ectl_cell(t, "%s", ectl_str(f, "node"));
		ectl_cell(t, "%s", ectl_has(f, "left_ms") ? ectl_span(f, "left_ms", left) : "");
	}
	ectl_table_print(t, indent);
}

static void show_list(const msgpack_object *r)
{
	unsigned long long global = ectl_uint(r, "global_filters");

	if (ectl_count(r, "filters"))
		ectl_show_filters(r, "");
	else
		puts(global ? "the service has no filters of its own" : "no filters");
	if (global)
		printf("also in force: %llu filter%s for every service; see edgectl filter list\n",
		       global, ectl_plural(global));
}

static int check(struct ectl_line *l, struct err *e)
{
	struct model_filter f;

	return ctl_args_filter(&l->args, &f, e);
}

static int check_add(struct ectl_line *l, struct err *e)
{
	struct model_filter f;
	int rc = ctl_args_filter(&l->args, &f, e);

	if (!rc && l->args.if_needed && model_filter_is_lease(&f))
		return err_set(e, -EINVAL, "--if-needed cannot be used with --for or --owner");
	return rc;
}

const struct ectl_command ectl_filter_commands[] = {
	{.noun = "filter",
	 .verb = "add",
	 .method = "filter.add",
	 .help = "Deny or allow packets from a source prefix, at every edge.",
	 .details = "An allow filter makes an exception to a wider deny filter, or admits clients "
		    "to a service with closed=on. Within one list of filters, the longest matching "
		    "prefix applies. A prefix stays denied while any owner denies it.",
	 .example = "edgectl filter add deny 203.0.113.0/24 --service dns --why scraping",
	 .positional = {{"deny|allow", ECTL_PARAM(verb)}, {"PREFIX", ECTL_PARAM(prefix)}},
	 .option = {{"service", "SERVICE", "apply to this service only (default: *, all services)",
		     ECTL_PARAM(service)},
		    {"why", "TEXT", "a note that filter list shows", ECTL_PARAM(reason)},
		    {"for", "DURATION",
		     "end the filter after this time, such as 1h (default: never)",
		     ECTL_PARAM(lifetime), .unit = ECTL_SECONDS},
		    {"owner", "OWNER", "keep the filter apart from those of other owners and nodes",
		     ECTL_PARAM(owner)},
		    ECTL_IF_NEEDED,
		    ECTL_CHANGE_OPTIONS},
	 .check = check_add,
	 .run = ectl_take_out,
	 .show = ectl_show_text},
	{.noun = "filter",
	 .verb = "list",
	 .method = "filter.list",
	 .help = "List all filters, or the filters of one service.",
	 .example = "edgectl filter list dns",
	 .positional = {{"SERVICE", ECTL_PARAM(service), .is_optional = true}},
	 .show = show_list},
	{.noun = "filter",
	 .verb = "rm",
	 .method = "filter.rm",
	 .run = ectl_take_out,
	 .help = "Remove a filter.",
	 .details = "Without --owner, the command removes the prefix's filters that have no owner. "
		    "If there is none, it removes those of all owners.",
	 .example = "edgectl filter rm 203.0.113.0/24 --service dns",
	 .positional = {{"PREFIX", ECTL_PARAM(prefix)}},
	 .option = {{"service", "SERVICE", "the service that the filter was added for (default: *)",
		     ECTL_PARAM(service)},
		    {"owner", "OWNER", "remove only this owner's filter", ECTL_PARAM(owner)},
		    {"node", "NODE", "the owner's node (default: this node)", ECTL_PARAM(node)},
		    ECTL_IF_NEEDED,
		    ECTL_CHANGE_OPTIONS},
	 .check = check,
	 .show = ectl_show_text},
	{.noun = "filter",
	 .verb = "flush",
	 .method = "filter.flush",
	 .run = ectl_take_out,
	 .help = "Remove all filters of one owner.",
	 .example = "edgectl filter flush fail2ban:postfix",
	 .positional = {{"OWNER", ECTL_PARAM(owner)}},
	 .option = {{"service", "SERVICE",
		     "remove only the filters that were added for this service",
		     ECTL_PARAM(service)},
		    {"node", "NODE", "the owner's node (default: this node)", ECTL_PARAM(node)},
		    ECTL_CHANGE_OPTIONS},
	 .check = check,
	 .show = ectl_show_text},
	{0},
};
