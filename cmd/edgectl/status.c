/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cmd/edgectl/overview.h"

#define STATUS_COLUMNS 100 /* of a line, without --wide */
#define STATUS_ROWS 150	   /* of all lists; a larger mesh is summarised, except with --wide */
#define SHORT_ROWS 30	   /* a list of this length is shown even in a summary */

struct status_options {
	bool is_brief;
};

/* The length of a list, including the items that edged has left out. */
static size_t total(const msgpack_object *r, const char *key)
{
	return ectl_uint(ectl_get(r, "totals"), key) ?: ectl_count(r, key);
}

/* Returns true if the list is to be printed. For a list that is too long, prints the command that shows it. */
static bool has_room(const msgpack_object *r, const char *key, const char *command)
{
	size_t rows = total(r, "nodes") + total(r, "services") + total(r, "backends") +
		      total(r, "holders") + total(r, "drains");

	if (ectl_is_wide || rows <= STATUS_ROWS || total(r, key) <= SHORT_ROWS)
		return total(r, key) > 0;
	printf("%zu %s are not listed: run `edgectl %s`\n\n", total(r, key), key, command);
	return false;
}

static void show_health(const msgpack_object *totals)
{
	static const char *const heads[] = {"BACKENDS", ">USABLE", ">NOT USABLE", NULL};
	static const char *const health[] = {"passing", "warning", "failing", "unknown"};
	struct ectl_table *t = ectl_table_new(heads);

	for (size_t i = 0; i < sizeof(health) / sizeof(health[0]); i++) {
		ectl_cell(t, "%s", health[i]);
		ectl_cell(t, "%zu", (size_t)ectl_uint(ectl_get(totals, "usable"), health[i]));
		ectl_cell(t, "%zu", (size_t)ectl_uint(ectl_get(totals, "unusable"), health[i]));
	}
	ectl_table_print(t, "");
	putchar('\n');
}

/* A removed node stays in the list, so that it can be restored, but it is not a member of the mesh. */
static size_t count_nodes(const msgpack_object *r)
{
	size_t count = 0;

	for (size_t i = 0; i < ectl_count(r, "nodes"); i++)
		count += !ectl_bool(ectl_at(r, "nodes", i), "is_removed");
	return count;
}

/* "6 nodes: 5 alive, 1 dead" */
static void show_sums(const msgpack_object *r)
{
	static const char *const state[] = {"alive",   "headless", "site-only",
					    "suspect", "dead",	   "left"};
	size_t services = ectl_count(r, "services"), backends = total(r, "backends");
	size_t nodes = count_nodes(r), behind = 0, count[6] = {0}, len = 0;
	char line[256] = "", text[ECTL_TEXT_MAX];

	for (size_t i = 0; i < ectl_count(r, "nodes"); i++) {
		const msgpack_object *n = ectl_at(r, "nodes", i);

		if (ectl_bool(n, "is_removed"))
			continue;
		behind += ectl_bool(n, "is_behind");
		for (size_t k = 0; k < 6; k++)
			count[k] += !strcmp(ectl_node_state(n, text), state[k]);
	}
	for (size_t k = 0; k < 6; k++)
		if (count[k])
			len += (size_t)snprintf(line + len, sizeof(line) - len, "%s%zu %s",
						len ? ", " : ": ", count[k], state[k]);
	/* A node alone has nobody to agree with. */
	ectl_line("%zu node%s%s; %s%zu service%s; %zu backend%s", nodes, ectl_plural(nodes), line,
		  behind	 ? "records differ; "
		  : count[0] > 1 ? "records agree; "
				 : "",
		  services, ectl_plural(services), backends, ectl_plural(backends));
}

/* Consecutive problems with the same fix share one line for it. */
static void show_problems(const msgpack_object *r)
{
	char text[ECTL_TEXT_MAX], fix[ECTL_TEXT_MAX], next_fix[ECTL_TEXT_MAX];
	size_t count = ectl_count(r, "problems");

	if (!count) {
		puts("no problems");
		return;
	}
	printf("\nPROBLEMS\n");
	for (size_t i = 0; i < count; i++) {
		ectl_line("  ! %s", ectl_problem(r, i, text, fix));
		ectl_problem(r, i + 1, text, next_fix);
		if (fix[0] && strcmp(fix, next_fix) != 0)
			ectl_line("    %s", fix);
	}
}

static const char *list_text(const msgpack_object *r, const char *key, char buf[ECTL_TEXT_MAX])
{
	if (ectl_count(r, key))
		return ectl_join(r, key, buf);
	snprintf(buf, ECTL_TEXT_MAX, "-");
	return buf;
}

static const char *senders(const msgpack_object *g, char buf[ECTL_TEXT_MAX])
{
	size_t len = 0;

	buf[0] = 0;
	for (size_t i = 0; i < ectl_count(g, "senders") && len < ECTL_TEXT_MAX - 80; i++) {
		const msgpack_object *s = ectl_at(g, "senders", i);

		len += (size_t)snprintf(buf + len, ECTL_TEXT_MAX - len, "%s%.40s%s",
					len ? ", " : "", ectl_str(s, "name"),
					ectl_bool(s, "counts") ? "*" : "");
	}
	return buf;
}

static void put_region(struct ectl_table *t, const msgpack_object *g)
{
	char text[ECTL_TEXT_MAX], age[32];

	ectl_cell(t, "%s", ectl_str(g, "name"));
	ectl_cell(t, "%s", ectl_str(g, "state"));
	ectl_cell(t, "%s", ectl_ago(g, "summary_ms", age));
	if (ectl_bool(g, "is_behind"))
		ectl_cell(t, "behind for %s", ectl_span(g, "behind_ms", age));
	else if (!ectl_bool(g, "has_summary"))
		ectl_cell(t, "none");
	else
		ectl_cell(t, "%s",
			  ectl_bool(g, "is_own") || ectl_bool(g, "is_applied") ? "newest"
									       : "not applied");
	if (ectl_bool(g, "is_own"))
		ectl_cell(t, "-");
	else
		ectl_cell(t, "%llu", ectl_uint(g, "live"));
	ectl_cell(t, "%s", list_text(g, "down", text));
	if (ectl_bool(g, "is_own"))
		ectl_cell(t, "-");
	else
		ectl_cell(t, "%llu", ectl_uint(g, "ways"));
	if (!ectl_is_wide)
		return;
	ectl_cell(t, "%llu", ectl_uint(g, "bytes"));
	ectl_cell(t, "%s", ectl_str(g, "version"));
	ectl_cell(t, "%s", ectl_str(g, "from"));
	ectl_cell(t, "%s", senders(g, text));
}

static void show_regions(const msgpack_object *r)
{
	static const char *const heads[] = {"REGION", "STATE", "RECEIVED",  "SUMMARY",
					    ">LIVE",  "DOWN",  ">BACKENDS", NULL};
	static const char *const wide[] = {"REGION",  "STATE", "RECEIVED",  "SUMMARY",
					   ">LIVE",   "DOWN",  ">BACKENDS", ">BYTES",
					   "VERSION", "FROM",  "DELEGATES", NULL};
	struct ectl_table *t;

	if (!ectl_count(r, "regions"))
		return;
	t = ectl_table_new(ectl_is_wide ? wide : heads);
	for (size_t i = 0; i < ectl_count(r, "regions"); i++)
		put_region(t, ectl_at(r, "regions", i));
	ectl_table_print(t, "");
	putchar('\n');
}

static void show_holders(const msgpack_object *r)
{
	static const char *const heads[] = {"VIP", "SEGMENT", "MODE", "HOLDER", NULL};
	static const char *const keys[] = {"vip", "segment", "mode", "holder"};
	char text[ECTL_TEXT_MAX];
	struct ectl_table *t;

	t = ectl_table_new(heads);
	for (size_t i = 0; i < ectl_count(r, "holders"); i++)
		for (size_t k = 0; k < sizeof(keys) / sizeof(keys[0]); k++)
			ectl_cell(t, "%s",
				  *ectl_text(ectl_at(r, "holders", i), keys[k], text) ? text : "-");
	ectl_table_print(t, "");
	putchar('\n');
}

/* A cell with the names of a list's items in one state. The row also has their number. */
static void put_names(struct ectl_table *t, const msgpack_object *row, const char *list,
		      const char *key, const char *state)
{
	size_t len = 0, left = ectl_uint(row, state), room = ectl_is_wide ? ECTL_TEXT_MAX - 64 : 16;
	char text[ECTL_TEXT_MAX] = "-";

	for (size_t i = 0; i < ectl_count(row, list) && len < room; i++)
		if (!strcmp(ectl_str(ectl_at(row, list, i), "state"), state)) {
			len += (size_t)snprintf(text + len, sizeof(text) - len, "%s%.32s",
						len ? " " : "",
						ectl_str(ectl_at(row, list, i), key));
			left--;
		}
	if (left)
		snprintf(text + len, sizeof(text) - len, " +%zu", left);
	ectl_cell(t, "%s", text);
}

static void show_bgp(const msgpack_object *r)
{
	static const char *const edges[] = {"EDGE", "BGP", "SESSIONS UP", "DOWN", NULL};
	static const char *const vips[] = {"VIP", "ANNOUNCED BY", "MISSING", "UNKNOWN", NULL};
	struct ectl_table *t;

	if (!ectl_count(r, "bgp"))
		return;
	if (!ectl_is_wide &&
	    ectl_count(r, "bgp") + ectl_count(r, "announcements") > 2 * SHORT_ROWS) {
		puts("BGP announcements are not listed: run `edgectl status --wide`\n");
		return;
	}
	t = ectl_table_new(edges);
	for (size_t i = 0; i < ectl_count(r, "bgp"); i++) {
		const msgpack_object *row = ectl_at(r, "bgp", i);

		ectl_cell(t, "%s", ectl_str(row, "node"));
		ectl_cell(t, "%s", ectl_str(row, "daemon"));
		put_names(t, row, "sessions", "name", "up");
		put_names(t, row, "sessions", "name", "down");
	}
	ectl_table_print(t, "");
	putchar('\n');
	t = ectl_table_new(vips);
	for (size_t i = 0; i < ectl_count(r, "announcements"); i++) {
		const msgpack_object *row = ectl_at(r, "announcements", i);

		ectl_cell(t, "%s", ectl_str(row, "vip"));
		put_names(t, row, "edges", "node", "announced");
		put_names(t, row, "edges", "node", "missing");
		put_names(t, row, "edges", "node", "unknown");
	}
	ectl_table_print(t, "");
	putchar('\n');
}

static void show_forwarder_version(const msgpack_object *r)
{
	char edged[ECTL_TEXT_MAX], edgefwd[ECTL_TEXT_MAX];

	ectl_text(r, "version", edged);
	ectl_text(ectl_get(r, "forwarder"), "version", edgefwd);
	if (edgefwd[0] && strcmp(edgefwd, edged) != 0)
		ectl_line("this node runs edgefwd %s and edged %s", edgefwd, edged);
}

static void show_tables(const msgpack_object *r)
{
	const size_t wrap_at = 64; /* with one more table, a line fits 100 columns */
	size_t count = ectl_count(r, "tables"), len = 0;
	const char *head = "tables, % full:";
	char line[128];

	for (size_t i = 0; i < count; i++) {
		const msgpack_object *t = ectl_at(r, "tables", i);

		len += (size_t)snprintf(
			line + len, sizeof(line) - len, " %s=%.0f", ectl_str(t, "name"),
			100 * (double)ectl_uint(t, "used") / (double)ectl_uint(t, "limit"));
		if (len < wrap_at && i + 1 < count)
			continue;
		ectl_line("%15s%s", head, line);
		head = "";
		len = 0;
	}
}

static void show_here(const msgpack_object *r)
{
	const msgpack_object *f = ectl_get(r, "forwarder"), *s = ectl_get(r, "store"),
			     *l = ectl_get(r, "loop");
	char text[ECTL_TEXT_MAX], age[32];

	const msgpack_object *meta = ectl_get(f, "has_metadata"); /* an older edged has none */

	ectl_line("forwarder: %s%s%s", ectl_text(f, "text", text),
		  ectl_bool(f, "is_ready") ? ", maps written"
		  : ectl_bool(f, "is_up")  ? ", maps not written yet"
					   : "",
		  meta && meta->type == MSGPACK_OBJECT_BOOLEAN && !meta->via.boolean &&
				  ectl_bool(f, "is_ready")
			  ? ", no XDP metadata (TC classifies packets instead)"
			  : "");
	show_tables(r);
	ectl_line("routes: computed %s in %llu us (worst %llu us)", ectl_ago(f, "routes_ms", age),
		  ectl_uint(f, "compute_us"), ectl_uint(f, "compute_us_max"));
	ectl_text(s, "text", text);
	ectl_line("store: %s%s%s%llu commits, %llu waiting",
		  ectl_bool(s, "is_broken") ? "broken, " : "", text, text[0] ? "; " : "",
		  ectl_uint(s, "commits"), ectl_uint(s, "queued"));
	ectl_line("event loop: delay up to %llu ms in the last 10 s (worst %llu ms); gossip: %llu "
		  "B/s in, "
		  "%llu B/s out",
		  ectl_uint(l, "lag_ms"), ectl_uint(l, "lag_ms_max"), ectl_uint(l, "bytes_in_s"),
		  ectl_uint(l, "bytes_out_s"));
}

static void show(const msgpack_object *r)
{
	ectl_line("mesh %s, seen from node %s (%s), edged %s, protocol %llu",
		  ectl_str(r, "cluster"), ectl_str(r, "self"), ectl_str(r, "region"),
		  ectl_str(r, "version"), ectl_uint(r, "protocol"));
	if (!ectl_is_wide)
		ectl_table_room = STATUS_COLUMNS;
	show_sums(r);
	show_forwarder_version(r);
	show_problems(r);
	if (has_room(r, "drains", "status --wide"))
		ectl_show_drains(r, NULL);
	putchar('\n');
	if (has_room(r, "nodes", "node list")) {
		ectl_show_nodes(r, "  ");
		putchar('\n');
	}
	ectl_show_versions(r);
	show_regions(r);
	if (has_room(r, "services", "service list")) {
		ectl_show_services(r, "");
		putchar('\n');
	}
	if (has_room(r, "holders", "status --wide"))
		show_holders(r);
	show_bgp(r);
	if (has_room(r, "backends", "backend list [SERVICE]")) {
		ectl_show_backends(r, "");
		ectl_show_outcomes(r, "name", 0);
		putchar('\n');
	} else if (ectl_uint(ectl_get(r, "totals"), "backends")) {
		show_health(ectl_get(r, "totals"));
	}
	show_here(r);
}

static void show_brief(const msgpack_object *r)
{
	overview_show(r);
	if (total(r, "holders") > SHORT_ROWS)
		printf("%zu holders of VIPs are not listed\n\n", total(r, "holders"));
	else if (total(r, "holders"))
		show_holders(r);
	ectl_show_versions(r);
	show_forwarder_version(r);
	ectl_paragraph("", "`edgectl status --wide` lists all nodes and backends.");
}

/* The worst problem stands for all. */
static void check_line(const msgpack_object *r, char *buf, size_t cap)
{
	size_t count = ectl_count(r, "problems"), nodes = count_nodes(r),
	       services = ectl_count(r, "services"), backends = total(r, "backends");
	char text[ECTL_TEXT_MAX], fix[ECTL_TEXT_MAX];

	if (!count)
		snprintf(buf, cap, "well: %zu node%s, %zu service%s, %zu backend%s", nodes,
			 ectl_plural(nodes), services, ectl_plural(services), backends,
			 ectl_plural(backends));
	else
		snprintf(buf, cap, "%zu problem%s: %.400s", count, ectl_plural(count),
			 ectl_problem(r, 0, text, fix));
}

static int limit_backends(struct ectl_line *l, struct err *e)
{
	const struct status_options *o = l->options;

	if (o->is_brief && l->is_wide)
		return err_set(e, -EINVAL, "use either --brief or --wide");
	l->args.limit = STATUS_ROWS;
	if (!l->is_json && !l->is_wide)
		l->args.has |= CTL_BIT(limit);
	return 0;
}

static int run_brief(const struct ectl_line *l, struct ctl_client *c, struct err *e)
{
	const msgpack_object *result;
	int rc = ectl_call(c, "status", &l->args, &result, e);

	if (rc)
		return rc;
	if (ectl_has(result, "overview"))
		show_brief(result);
	else /* an older edged */
		show(result);
	return 0;
}

static bool is_brief(const struct ectl_line *l)
{
	const struct status_options *o = l->options;

	return !l->is_json && !l->is_wide && (o->is_brief || isatty(STDOUT_FILENO));
}

static int run(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
	       struct err *e)
{
	const msgpack_object *result;
	char line[512];
	int rc;

	if (!l->is_check && !l->is_nagios && is_brief(l))
		return run_brief(l, c, e);
	if (!l->is_check && !l->is_nagios)
		return (l->is_wide ? ectl_ask_counted : ectl_ask_once)(l, c, ret_exit, e);
	rc = ectl_brief_status(c, &result, e);
	if (rc)
		return rc;
	check_line(result, line, sizeof(line));
	*ret_exit = ectl_count(result, "problems") ? ECTL_REFUSED : ECTL_OK;
	/* An older edged does not sort the list. */
	for (size_t i = 0; l->is_nagios && i < ectl_count(result, "problem_list"); i++) {
		const msgpack_object *p = ectl_at(result, "problem_list", i);

		if (!strcmp(ectl_str(p, "severity"), "critical"))
			*ret_exit = ECTL_CRITICAL;
	}
	if (l->is_json)
		ectl_print_json(json_pack("{s:b, s:o}", "is_well", *ret_exit == ECTL_OK, "text",
					  ctl_text_json(line)));
	else
		ectl_line("%s", line);
	return 0;
}

const struct ectl_command ectl_status_commands[] = {
	{.noun = "status",
	 .method = "status",
	 .help = "Show the whole mesh: problems, regions, services and traffic.",
	 .details = "At a terminal, each region and each service has one line. With --wide, or in "
		    "a pipe, all nodes and backends are listed.\n"
		    "NODES\talive, of all nodes\n"
		    "BACKENDS\tusable, of all backends\n"
		    "BGP\tedges that announce their VIPs, of all edges\n"
		    "IN/S\tpackets per second from clients that enter in the region\n"
		    "SERVED/S\tpackets per second from clients that reach the backends\n"
		    "RTT\tround trip from this node, whose region has a *\n"
		    "SENDS TO\tthe other region that serves most of what enters\n"
		    "NEW FLOWS\tin the last minute, like ANSWERED and P99 (the reply time)",
	 .example = "edgectl status",
	 .options_bytes = sizeof(struct status_options),
	 .option = {ECTL_WIDE,
		    {"brief", NULL, "print what a terminal gets, also in a pipe",
		     ECTL_OWN(struct status_options, is_brief)},
		    {"check", NULL,
		     "print one line for a monitoring system; exit with 0 if all is healthy, 1 if "
		     "there are problems, 3 if edged does not respond",
		     ECTL_COMMON(is_check)},
		    {"nagios", NULL, "like --check, but exit with 2 if a problem is critical",
		     ECTL_COMMON(is_nagios)}},
	 .check = limit_backends,
	 .show = show,
	 .run = run},
	{0},
};
