/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* stats and top. What is watched is JSON from here on: two answers, and the rates between them put into the newer. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "cmd/edgectl/edgectl.h"
#include "cmd/rpc/json.h"

#define TOP_ROWS 12
#define INTERVAL_MAX_S 3600

struct stats_options {
	uint64_t interval_s, count;
};

static json_int_t int_of(const json_t *o, const char *key)
{
	return json_integer_value(json_object_get(o, key));
}

/* ---- once */

static void show_reasons(const json_t *stats)
{
	static const char *const heads[] = {"REASON", ">PACKETS", "", "MEANING", NULL};
	struct ectl_table *t = ectl_table_new(heads);
	size_t shown = 0, i;
	const json_t *o;

	json_array_foreach(json_object_get(stats, "reasons"), i, o)
	{
		if (!int_of(o, "packets"))
			continue;
		shown++;
		ectl_cell(t, "%s", ctl_text_of(o, "name"));
		ectl_cell(t, "%lld", int_of(o, "packets"));
		ectl_cell(t, "%s", json_is_true(json_object_get(o, "is_drop")) ? "drop" : "    ");
		ectl_cell(t, "%s", ctl_text_of(o, "meaning"));
	}
	ectl_table_print(t, "");
	if (!shown)
		puts("no packets yet");
	putchar('\n');
}

static void show_traffic(const json_t *stats, const char *key)
{
	static const char *const services[] = {"SERVICE", "FAMILY", ">PACKETS", ">BYTES", NULL};
	static const char *const backends[] = {"BACKEND", ">PACKETS", ">BYTES", NULL};
	bool is_services = !strcmp(key, "services");
	struct ectl_table *t = ectl_table_new(is_services ? services : backends);
	const json_t *s;
	size_t i;

	json_array_foreach(json_object_get(stats, key), i, s)
	{
		ectl_cell(t, "%s", ctl_text_of(s, is_services ? "service" : "spec"));
		if (is_services)
			ectl_cell(t, "IPv%lld", int_of(s, "family"));
		ectl_cell(t, "%lld", int_of(s, "packets"));
		ectl_cell(t, "%lld", int_of(s, "bytes"));
	}
	ectl_table_print(t, "");
	putchar('\n');
}

static void show_nodes(const json_t *stats)
{
	static const char *const heads[] = {"NODE",   "REGION",	  ">PACKETS",
					    ">BYTES", ">DROPPED", NULL};
	struct ectl_table *t = ectl_table_new(heads);
	const json_t *n;
	size_t i;

	json_array_foreach(json_object_get(stats, "nodes"), i, n)
	{
		ectl_cell(t, "%s", ctl_text_of(n, "node"));
		ectl_cell(t, "%s", ctl_text_of(n, "region"));
		ectl_cell(t, "%lld", int_of(n, "packets"));
		ectl_cell(t, "%lld", int_of(n, "bytes"));
		ectl_cell(t, "%lld", int_of(n, "dropped"));
	}
	ectl_table_print(t, "");
	putchar('\n');
}

static void show_counters(const json_t *stats)
{
	static const char *const heads[] = {"GOSSIP", ">COUNT", NULL};
	static const char *const part[] = {"gossip", "loop"};
	struct ectl_table *t = ectl_table_new(heads);
	const char *name;
	json_t *value;

	for (size_t k = 0; k < 2; k++) {
		json_object_foreach(json_object_get(stats, part[k]), name, value)
		{
			if (!json_is_integer(value))
				continue;
			ectl_cell(t, "%.255s", name);
			ectl_cell(t, "%lld", json_integer_value(value));
		}
	}
	ectl_table_print(t, "");
}

static void show_once(const json_t *stats)
{
	if (json_object_get(stats, "nodes"))
		show_nodes(stats);
	if (json_is_true(json_object_get(stats, "is_forwarding"))) {
		show_reasons(stats);
		show_traffic(stats, "services");
		show_traffic(stats, "backends");
	} else {
		ectl_line("no packet counters: %s", ctl_text_of(stats, "text"));
		putchar('\n');
	}
	show_counters(stats);
}

/* ---- rates */

/* The same thing in the other answer: things come and go in between. Both have one order, so the search begins at the last match. */
static const json_t *find_same(const json_t *list, const json_t *like, const char *name, size_t *at)
{
	for (size_t left = json_array_size(list); left > 0; left--) {
		const json_t *one = json_array_get(list, *at);

		*at = (*at + 1) % json_array_size(list);
		if (!strcmp(ctl_text_of(one, name), ctl_text_of(like, name)) &&
		    int_of(one, "family") == int_of(like, "family"))
			return one;
	}
	return NULL;
}

static void add_rate(json_t *one, const json_t *before, const char *key, const char *rate_key,
		     json_int_t ms)
{
	json_int_t now = int_of(one, key), was = before ? int_of(before, key) : now;

	/* Counters that went back began anew: nothing is known of this time. */
	if (json_object_get(one, key))
		json_object_set_new(
			one, rate_key,
			json_real(now > was ? (double)(now - was) * 1000.0 / (double)ms : 0.0));
}

static void add_rates(json_t *now, const json_t *before)
{
	static const struct {
		const char *list, *name;
	} part[] = {{"reasons", "name"}, {"services", "service"}, {"backends", "spec"}};
	json_int_t ms = int_of(now, "now_ms") - int_of(before, "now_ms");
	json_t *one;
	size_t i;

	json_object_set_new(now, "interval_ms", json_integer(ms));
	for (size_t k = 0; k < sizeof(part) / sizeof(part[0]); k++) {
		size_t at = 0;

		json_array_foreach(json_object_get(now, part[k].list), i, one)
		{
			const json_t *was = find_same(json_object_get(before, part[k].list), one,
						      part[k].name, &at);

			add_rate(one, was, "packets", "packets_per_s", ms > 0 ? ms : 1);
			add_rate(one, was, "bytes", "bytes_per_s", ms > 0 ? ms : 1);
		}
	}
}

static double rate(const json_t *o, const char *key)
{
	return json_real_value(json_object_get(o, key));
}

/* "1234", "12.3 k", "4.56 M" */
static const char *short_number(double x, char buf[24])
{
	static const char *const unit[] = {"", " k", " M", " G", " T"};
	size_t i = 0;

	while (x >= 10000 && i + 1 < sizeof(unit) / sizeof(unit[0])) {
		x /= 1000;
		i++;
	}
	snprintf(buf, 24, i || (x < 10 && x != (double)(int)x) ? "%.1f%s" : "%.0f%s", x, unit[i]);
	return buf;
}

/* The list in order of its rates, for top; as it is else. The caller releases it. */
static json_t *pick(json_t *list, bool is_top)
{
	return is_top ? ectl_busiest(json_incref(list), TOP_ROWS) : json_incref(list);
}

static void show_rates(json_t *list, const char *head, const char *name, bool is_top)
{
	const char *heads[] = {head,	   "FAMILY", ">PACKETS/S", ">BYTES/S",
			       ">PACKETS", ">BYTES", NULL};
	struct ectl_table *t = ectl_table_new(heads);
	json_t *rows = pick(list, is_top), *row;
	char num[24];
	size_t i;

	json_array_foreach(rows, i, row)
	{
		const char *spec = ctl_text_of(row, name);
		bool is_v6 = json_object_get(row, "family") ? int_of(row, "family") == 6
							    : strchr(spec, '[') != NULL;

		ectl_cell(t, "%s", spec);
		ectl_cell(t, "IPv%d", is_v6 ? 6 : 4);
		ectl_cell(t, "%s", short_number(rate(row, "packets_per_s"), num));
		ectl_cell(t, "%s", short_number(rate(row, "bytes_per_s"), num));
		ectl_cell(t, "%s", short_number((double)int_of(row, "packets"), num));
		ectl_cell(t, "%s", short_number((double)int_of(row, "bytes"), num));
	}
	json_decref(rows);
	ectl_table_print(t, "");
	putchar('\n');
}

static void show_node_rates(json_t *list, bool is_top)
{
	static const char *const heads[] = {"NODE",	"REGION",     ">PACKETS/S",
					    ">BYTES/S", ">DROPPED/S", NULL};
	struct ectl_table *t = ectl_table_new(heads);
	json_t *rows = pick(list, is_top), *row;
	char num[24];
	size_t i;

	json_array_foreach(rows, i, row)
	{
		ectl_cell(t, "%s", ctl_text_of(row, "node"));
		ectl_cell(t, "%s", ctl_text_of(row, "region"));
		ectl_cell(t, "%s", short_number(rate(row, "packets_per_s"), num));
		ectl_cell(t, "%s", short_number(rate(row, "bytes_per_s"), num));
		ectl_cell(t, "%s", short_number(rate(row, "dropped_per_s"), num));
	}
	json_decref(rows);
	ectl_table_print(t, "");
	putchar('\n');
}

static void show_reason_rates(json_t *list, bool is_top)
{
	static const char *const heads[] = {"REASON", ">PACKETS/S", ">PACKETS",
					    "",	      "MEANING",    NULL};
	struct ectl_table *t = ectl_table_new(heads);
	json_t *rows = pick(list, is_top), *row;
	char num[24];
	size_t i;

	json_array_foreach(rows, i, row)
	{
		if (!int_of(row, "packets") || (is_top && rate(row, "packets_per_s") == 0.0))
			continue;
		ectl_cell(t, "%s", ctl_text_of(row, "name"));
		ectl_cell(t, "%s", short_number(rate(row, "packets_per_s"), num));
		ectl_cell(t, "%s", short_number((double)int_of(row, "packets"), num));
		ectl_cell(t, "%s", json_is_true(json_object_get(row, "is_drop")) ? "drop" : "    ");
		ectl_cell(t, "%s", ctl_text_of(row, "meaning"));
	}
	json_decref(rows);
	ectl_table_print(t, "");
	putchar('\n');
}

static void show_totals(const json_t *now)
{
	double packets = 0, bytes = 0, drops = 0;
	char a[24], b[24], c[24];
	json_t *one;
	size_t i;

	json_array_foreach(json_object_get(now, "services"), i, one)
	{
		packets += rate(one, "packets_per_s");
		bytes += rate(one, "bytes_per_s");
	}
	json_array_foreach(json_object_get(now, "reasons"), i, one)
	{
		if (json_is_true(json_object_get(one, "is_drop")))
			drops += rate(one, "packets_per_s");
	}
	ectl_line("services: %s packets/s, %s bytes/s; dropped: %s packets/s",
		  short_number(packets, a), short_number(bytes, b), short_number(drops, c));
}

static void show_watched(const msgpack_object *r, const json_t *now, bool is_top)
{
	if (isatty(STDOUT_FILENO))
		fputs("\033[H\033[J", stdout);
	if (!json_is_true(json_object_get(now, "is_forwarding"))) {
		ectl_line("no packet counters: %s", ctl_text_of(now, "text"));
		return;
	}
	show_totals(now);
	ectl_show_outcomes(r, "service", is_top ? TOP_ROWS : 0);
	putchar('\n');
	if (json_object_get(now, "nodes"))
		show_node_rates(json_object_get(now, "nodes"), is_top);
	show_rates(json_object_get(now, "services"), "SERVICE", "service", is_top);
	show_rates(json_object_get(now, "backends"), "BACKEND", "spec", is_top);
	show_reason_rates(json_object_get(now, "reasons"), is_top);
}

/* The one node's result, or the sum of all. With `last`, which keeps each node's previous result, it also has rates.
 * They are computed for each node, so that a node that comes or goes causes no jump. */
static json_t *gather(const struct ectl_line *l, const struct ectl_replies *all, json_t *last)
{
	json_t *sum = ectl_need(json_object());

	for (const struct ectl_reply *r = all->reply; r < all->reply + all->count; r++) {
		json_t *now = r->result ? ectl_need(ctl_to_json(r->result)) : NULL;

		if (now && l->is_all)
			ectl_stats_keep_entered(now);
		if (now && last) {
			add_rates(now, json_object_get(last, r->node) ?: now);
			json_object_set_nocheck(last, r->node, now);
		}
		if (now && l->is_all)
			ectl_stats_add(sum, r, now);
		else if (now)
			json_object_update(sum, now);
		json_decref(now);
	}
	if (l->is_all && l->is_json)
		ectl_report_missing(all, sum);
	return sum;
}

/* Outcomes hold for the whole mesh, so any node's will do. */
static const msgpack_object *first_result(const struct ectl_replies *all)
{
	const struct ectl_reply *r = all->reply;

	while (!r->result)
		r++;
	return r->result;
}

static int watch(const struct ectl_line *l, struct ctl_client *c, bool is_top, struct err *e)
{
	const struct stats_options *o = l->options;
	uint64_t times = o->count ? o->count : UINT64_MAX;
	struct timespec pause = {.tv_sec = (time_t)(o->interval_s ? o->interval_s : 1)};
	json_t *last = ectl_need(json_object()), *now;
	int rc = 0;

	for (uint64_t i = 0; i <= times && !ferror(stdout); i++) {
		const struct ectl_replies *all;

		if (i)
			nanosleep(&pause, NULL);
		rc = ectl_read(l, c, "stats", &l->args, &all, e);
		if (rc)
			break;
		now = gather(l, all, last);
		if (i && l->is_json) {
			ectl_print_json_line(now);
		} else if (i) {
			show_watched(first_result(all), now, is_top);
			ectl_report_missing(all, NULL);
		}
		fflush(stdout); /* an error stays with the stream: the loop's condition */
		json_decref(now);
	}
	json_decref(last);
	return rc;
}

static int run_stats(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
		     struct err *e)
{
	const struct stats_options *o = l->options;
	const struct ectl_replies *all;
	json_t *stats;
	int rc;

	(void)ret_exit;
	if (o->interval_s || o->count)
		return watch(l, c, false, e);
	rc = ectl_read(l, c, "stats", &l->args, &all, e);
	if (rc)
		return rc;
	stats = gather(l, all, NULL);
	if (l->is_json) {
		ectl_print_json(stats);
		return 0;
	}
	show_once(stats);
	ectl_report_missing(all, NULL);
	json_decref(stats);
	return 0;
}

static int run_top(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
		   struct err *e)
{
	(void)ret_exit;
	return watch(l, c, true, e);
}

/* clang-format off */
#define OPTIONS(watch_help)                                                                        \
	{"service", "SERVICE", "show only this service", ECTL_PARAM(service)},                     \
	{"watch", "DURATION", watch_help, ECTL_OWN(struct stats_options, interval_s),              \
	 .unit = ECTL_SECONDS, .max = INTERVAL_MAX_S, .implied = "1s"},                            \
	{"count", "N", "stop after N updates (default: run until interrupted)",                    \
	 ECTL_OWN(struct stats_options, count), .max = 1000000000},                                \
	ECTL_NODE_OPTIONS("add up the counters of all nodes")
/* clang-format on */

const struct ectl_command ectl_stats_commands[] = {
	{.noun = "stats",
	 .method = "stats",
	 .help = "Show this node's packet counters and gossip counters.",
	 .details = "Packets are counted by service, by backend, and by the reason why they were "
		    "forwarded or dropped.",
	 .example = "edgectl stats --service dns --watch=5s",
	 .option = {OPTIONS(
		 "show rates at this interval (default: 1s); with --json, one object per line")},
	 .options_bytes = sizeof(struct stats_options),
	 .run = run_stats},
	{0},
};

const struct ectl_command ectl_top_commands[] = {
	{.noun = "top",
	 .method = "stats",
	 .help = "Show this node's busiest services, backends and drop reasons, continuously.",
	 .example = "edgectl top",
	 .option = {OPTIONS("time between updates (default: 1s)")},
	 .options_bytes = sizeof(struct stats_options),
	 .run = run_top},
	{0},
};
