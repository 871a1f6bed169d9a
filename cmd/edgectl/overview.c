/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The problems come first. Every list has a limit, so that they stay on the screen. */
#include "cmd/edgectl/overview.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#define PROBLEMS_SHOWN 8
#define DRAINS_SHOWN 5

static void show_rest(size_t count, size_t shown)
{
	if (count > shown)
		ectl_line("and %zu more: run `edgectl status --wide`", count - shown);
}

static void show_headline(const msgpack_object *r)
{
	size_t count = ectl_count(r, "problems");
	char number[24] = "no";

	if (count)
		snprintf(number, sizeof(number), "%zu", count);
	ectl_paragraph("", "%s problem%s in mesh %s, seen from %s (edged %s)", number,
		       ectl_plural(count), ectl_str(r, "cluster"), ectl_str(r, "self"),
		       ectl_str(r, "version"));
}

/* Consecutive problems with the same fix share it. */
static void show_problems(const msgpack_object *r)
{
	size_t count = ectl_count(r, "problem_list"), shown = MIN(count, PROBLEMS_SHOWN);

	for (size_t i = 0; i < shown; i++) {
		const msgpack_object *p = ectl_at(r, "problem_list", i);
		const char *fix = ectl_str(p, "fix");

		ectl_paragraph("  ! ", "%s%s",
			       strcmp(ectl_str(p, "severity"), "critical") ? "" : "critical: ",
			       ectl_str(p, "text"));
		if (fix[0] &&
		    (i + 1 == shown ||
		     strcmp(fix, ectl_str(ectl_at(r, "problem_list", i + 1), "fix")) != 0))
			ectl_paragraph("    ", "%s", fix);
	}
	show_rest(count, shown);
}

static void show_drains(const msgpack_object *r)
{
	size_t count = ectl_count(r, "drains");

	for (size_t i = 0; i < count && i < DRAINS_SHOWN; i++) {
		const msgpack_object *d = ectl_at(r, "drains", i);
		const char *by = ectl_str(d, "by"), *why = ectl_str(d, "why");
		char left[32];

		ectl_paragraph("drained: ", "%s%s%s%s%s%s%s%s%s", ectl_str(d, "drained_part"),
			       ectl_has(d, "drained_part") ? " of " : "", ectl_str(d, "what"),
			       by[0] ? " by " : "", by,
			       ectl_has(d, "left_ms") ? ", expires in " : "",
			       ectl_has(d, "left_ms") ? ectl_span(d, "left_ms", left) : "",
			       why[0] ? ": " : "", why);
	}
	show_rest(count, DRAINS_SHOWN);
}

void overview_show(const msgpack_object *r)
{
	ectl_table_room = ectl_terminal_columns();
	show_headline(r);
	show_problems(r);
	putchar('\n');
	overview_show_regions(r);
	overview_show_bypasses(r);
	show_drains(r);
	putchar('\n');
	overview_show_services(r);
	overview_show_gaps(r);
	putchar('\n');
}
