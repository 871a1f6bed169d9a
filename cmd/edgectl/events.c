/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "cmd/edgectl/edgectl.h"

#define FOLLOW_MS 250

/* Stands beside the change itself. */
static bool is_hidden(const msgpack_object *ev)
{
	return !strcmp(ectl_str(ev, "kind"), "reach");
}

static void print_event(const msgpack_object *ev, bool is_following)
{
	const msgpack_object *reach = ectl_get(ev, "reach");
	char kind[ECTL_TEXT_MAX], what[ECTL_TEXT_MAX], when[32] = "?",
						       tail[ECTL_TEXT_MAX + 128] = "";
	uint64_t unix_ms = ectl_uint(ev, "unix_ms");
	time_t s = (time_t)(unix_ms / 1000);
	struct tm tm;

	ectl_text(ev, "kind", kind);
	if (!is_following && is_hidden(ev))
		return;
	if (localtime_r(&s, &tm))
		strftime(when, sizeof(when), "%m-%d %H:%M:%S", &tm);
	if (strcmp(kind, "reach") != 0 && reach && reach->type == MSGPACK_OBJECT_MAP) {
		snprintf(tail, sizeof(tail),
			 "  [reached %llu edges: p50 %.1f ms, p99 %.1f ms, slowest %.31s]",
			 ectl_uint(reach, "edges"), (double)ectl_uint(reach, "p50_us") / 1000,
			 (double)ectl_uint(reach, "p99_us") / 1000, ectl_str(reach, "slowest"));
	}
	ectl_text(ev, "what", what);
	ectl_line("%s.%03u  %-8s %-12s %s%s%s%s", when, (unsigned)(unix_ms % 1000), kind,
		  ectl_str(ev, "who"), what, what[0] ? " " : "", ectl_str(ev, "text"), tail);
}

static uint64_t shown_max = UINT64_MAX; /* --count: of lines */

static void show(const msgpack_object *r)
{
	size_t first = ectl_count(r, "events");

	for (uint64_t n = 0; first > 0 && n < shown_max; first--)
		n += !is_hidden(ectl_at(r, "events", first - 1));
	for (size_t i = first; i < ectl_count(r, "events"); i++)
		print_event(ectl_at(r, "events", i), false);
	if (!ectl_count(r, "events"))
		puts("no events");
}

static void print_new(const msgpack_object *r, bool is_json)
{
	for (size_t i = 0; i < ectl_count(r, "events"); i++) {
		const msgpack_object *ev = ectl_at(r, "events", i);

		if (is_json) {
			json_t *j = ectl_need(ctl_to_json(ev));

			ectl_print_json_line(j);
			json_decref(j);
		} else {
			print_event(ev, true);
		}
	}
	fflush(stdout);
}

struct events_options {
	bool is_following;
};

static int run(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
	       struct err *e)
{
	const struct timespec pause = {.tv_nsec = FOLLOW_MS * 1000000};
	const struct events_options *o = l->options;
	struct ctl_args a = l->args;
	int rc = 0;

	if (!o->is_following) {
		struct ectl_line all = *l;

		if (!l->is_json && (a.has & CTL_BIT(count))) {
			shown_max = a.count;
			all.args.has &= ~CTL_BIT(count);
		}
		return ectl_ask_once(&all, c, ret_exit, e);
	}
	while (!ferror(stdout)) {
		const msgpack_object *result;

		rc = ectl_call(c, "events", &a, &result, e);
		if (rc)
			break;
		print_new(result, l->is_json);
		a.after = ectl_uint(result, "last");
		if (a.after)
			a.has = (a.has | CTL_BIT(after)) & ~CTL_BIT(count);
		nanosleep(&pause, NULL);
	}
	return rc;
}

const struct ectl_command ectl_events_commands[] = {
	{.noun = "events",
	 .method = "events",
	 .help = "Show the recent changes that this node has seen.",
	 .details = "Events cover nodes, health, services, drains, forwarding tables and problems. "
		    "A change of health also shows how long it took to reach the edges.",
	 .example = "edgectl events --count 20 --follow",
	 .option = {{"follow", NULL, "keep printing new events; with --json, one object per line",
		     ECTL_OWN(struct events_options, is_following)},
		    {"count", "N", "show only the newest N events", ECTL_PARAM(count)},
		    {"after", "SEQ",
		     "show only events after this sequence number, which --json prints",
		     ECTL_PARAM(after)}},
	 .options_bytes = sizeof(struct events_options),
	 .show = show,
	 .run = run},
	{0},
};
