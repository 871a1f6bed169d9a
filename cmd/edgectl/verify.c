/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* verify, wait, quarantine. */
#include <poll.h>
#include <stdio.h>

#include "cmd/edgectl/edgectl.h"
#include "edge/base/clock.h"

#define WAIT_DEFAULT_S 60
#define WAIT_MAX_S 86400
#define WAIT_POLL_MS 100
#define VERIFY_S 5 /* other nodes tell their tables up to three seconds after a change or a start */

/* Shows the first answer that is final, or the last one. A slow answer is asked for less often: edged works half of the time at most. */
static int ask_until(const struct ectl_line *l, struct ctl_client *c,
		     bool (*is_final)(const msgpack_object *r), uint64_t seconds,
		     enum ectl_exit *ret_exit, struct err *e)
{
	uint64_t end_ms = clock_ms(CLOCK_MONOTONIC) + seconds * 1000;
	const msgpack_object *result;

	for (;;) {
		uint64_t asked_ms = clock_ms(CLOCK_MONOTONIC), took_ms;
		int rc = ectl_call(c, l->command->method, &l->args, &result, e);

		if (rc)
			return rc;
		if (is_final(result) || clock_ms(CLOCK_MONOTONIC) >= end_ms)
			break;
		took_ms = clock_ms(CLOCK_MONOTONIC) - asked_ms;
		(void)poll(NULL, 0, (int)(took_ms > WAIT_POLL_MS ? took_ms : WAIT_POLL_MS));
	}
	ectl_answer(l, result, ret_exit);
	return 0;
}

/* ---- verify */

static void show_correct(const msgpack_object *maps)
{
	static const struct {
		const char *key, *noun;
	} part[] = {{"nodes", "node"},
		    {"backends", "backend"},
		    {"services", "service"},
		    {"rows", "row"},
		    {"vips", "VIP"}};

	fputs("maps: correct:", stdout);
	for (size_t i = 0; i < sizeof(part) / sizeof(part[0]); i++) {
		uint64_t count = ectl_uint(maps, part[i].key);

		printf("%s %llu %s%s", i ? "," : "", (unsigned long long)count, part[i].noun,
		       ectl_plural(count));
	}
	putchar('\n');
}

static void show_verify(const msgpack_object *r)
{
	const msgpack_object *maps = ectl_get(r, "maps");

	if (!ectl_bool(maps, "is_read"))
		ectl_line("maps: not compared: %s", ectl_str(maps, "text"));
	else if (!ectl_count(r, "differences"))
		show_correct(maps);
	else
		puts("maps: DIFFERENT from what edged computed");
	ectl_lines(r, "differences", "  ");
	if (ectl_uint(r, "left_out"))
		ectl_line("  and %llu more", ectl_uint(r, "left_out"));
	for (size_t i = 0; i < ectl_count(r, "edges"); i++) {
		const msgpack_object *n = ectl_at(r, "edges", i);

		ectl_line("%s: %s", ectl_str(n, "name"), ectl_str(n, "text"));
	}
}

static enum ectl_exit judge_verify(const msgpack_object *r)
{
	return ectl_bool(r, "is_same") ? ECTL_OK : ECTL_REFUSED;
}

/* What differs on this node doesn't pass by itself. */
static bool is_verified(const msgpack_object *r)
{
	return ectl_bool(r, "is_same") || ectl_count(r, "differences");
}

static int run_verify(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
		      struct err *e)
{
	return ask_until(l, c, is_verified, VERIFY_S, ret_exit, e);
}

const struct ectl_command ectl_verify_commands[] = {
	{.noun = "verify",
	 .method = "verify",
	 .help = "Check that this node's forwarding tables are correct.",
	 .details =
		 "Compares the BPF maps with the routes that edged computes, and the lookup tables "
		 "with those of the other edges in this region. Exits with 1 if anything differs.",
	 .example = "edgectl verify",
	 .show = show_verify,
	 .judge = judge_verify,
	 .run = run_verify},
	{0},
};

/* ---- wait */

static void show_wait(const msgpack_object *r)
{
	if (ectl_bool(r, "is_converged"))
		ectl_line("converged: %llu node%s", ectl_uint(r, "nodes"),
			  ectl_plural(ectl_uint(r, "nodes")));
	ectl_lines(r, "missing", "");
	ectl_warn_unheard(r);
}

static bool is_converged(const msgpack_object *r)
{
	return ectl_bool(r, "is_converged");
}

static enum ectl_exit judge_wait(const msgpack_object *r)
{
	return is_converged(r) ? ECTL_OK : ECTL_REFUSED;
}

struct wait_options {
	bool is_converged;
	uint64_t timeout_s;
};

static int run_wait(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
		    struct err *e)
{
	const struct wait_options *o = l->options;
	uint64_t seconds = o->timeout_s ? o->timeout_s : WAIT_DEFAULT_S;

	return ask_until(l, c, is_converged, seconds, ret_exit, e);
}

const struct ectl_command ectl_wait_commands[] = {
	{.noun = "wait",
	 .method = "converged",
	 .help = "Wait until all live nodes have received and applied all changes.",
	 .details = "This node must hear at least half of the mesh. "
		    "On timeout, prints what is missing and exits with 1.",
	 .example = "edgectl wait --converged --timeout 2m",
	 .option = {{"converged", NULL, "the condition to wait for (required)",
		     ECTL_OWN(struct wait_options, is_converged), .is_required = true},
		    {"timeout", "DURATION", "give up after this time (default: 60s)",
		     ECTL_OWN(struct wait_options, timeout_s), .unit = ECTL_SECONDS,
		     .max = WAIT_MAX_S}},
	 .options_bytes = sizeof(struct wait_options),
	 .show = show_wait,
	 .judge = judge_wait,
	 .run = run_wait},
	{0},
};

/* ---- quarantine */

static void show_quarantine(const msgpack_object *r)
{
	static const char *const heads[] = {"RECORD", "WRITER",	      "SINCE",
					    "REASON", "USED INSTEAD", NULL};
	struct ectl_table *t;
	char age[32];

	if (!ectl_count(r, "records")) {
		puts("nothing is in quarantine");
		return;
	}
	t = ectl_table_new(heads);
	for (size_t i = 0; i < ectl_count(r, "records"); i++) {
		const msgpack_object *q = ectl_at(r, "records", i);

		ectl_cell(t, "%s", ectl_str(q, "spec"));
		ectl_cell(t, "%s", ectl_str(q, "writer"));
		ectl_cell(t, "%s", ectl_ago(q, "age_ms", age));
		ectl_cell(t, "%s", ectl_str(q, "why"));
		ectl_cell(t, "%s", ectl_bool(q, "has_former") ? "previous version" : "nothing");
	}
	ectl_table_print(t, "");
}

const struct ectl_command ectl_quarantine_commands[] = {
	{.noun = "quarantine",
	 .verb = "list",
	 .method = "quarantine.list",
	 .help = "List records that this node ignores because they are invalid or crashed edged.",
	 .example = "edgectl quarantine list",
	 .show = show_quarantine},
	{.noun = "quarantine",
	 .verb = "release",
	 .method = "quarantine.release",
	 .help = "Try to apply a quarantined record again.",
	 .details = "Give RECORD as quarantine list prints it.",
	 .example = "edgectl quarantine release RECORD",
	 .positional = {{"RECORD", ECTL_PARAM(spec)}},
	 .show = ectl_show_text},
	{0},
};
