/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Follows the guard of a change. edged judges and reverts, so this process may end at any time. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "cmd/edgectl/edgectl.h"

#define POLL_US 250000
#define LOG_LINES 4 /* of progress, if no terminal shows it */

json_t *ectl_guard_result;

static bool is_in(const msgpack_object *r, const char *state)
{
	return !strcmp(ectl_str(r, "state"), state);
}

static void show_progress(const msgpack_object *r, unsigned int *lines)
{
	unsigned long long elapsed_s = ectl_uint(r, "elapsed_ms") / 1000;
	unsigned long long duration_s = ectl_uint(r, "duration_ms") / 1000;
	bool is_terminal = isatty(STDERR_FILENO);

	if (!*lines)
		ectl_error_line("change %s is in effect, and guarded for %llu s",
				ectl_str(r, "change"), duration_s);
	else if (ectl_has(r, "flows") &&
		 (is_terminal || elapsed_s * LOG_LINES >= *lines * duration_s))
		fprintf(stderr,
			"%llu s: %llu of %llu new flows answered, %llu packets passed, %llu "
			"dropped%s",
			elapsed_s, ectl_uint(r, "answered"), ectl_uint(r, "flows"),
			ectl_uint(r, "passed"), ectl_uint(r, "dropped"),
			is_terminal ? "\033[K\r" : "\n");
	else
		return;
	++*lines;
}

static int show_end(const struct ectl_line *l, const msgpack_object *r, struct err *e)
{
	const char *id = ectl_str(r, "change"), *reason = ectl_str(r, "reason");

	if (l->is_json)
		ectl_guard_result = ctl_to_json(r);
	if (is_in(r, "kept") || is_in(r, "unjudged")) {
		if (!l->is_json)
			ectl_line("change %s is kept: %s", id, reason);
		return 0;
	}
	if (ectl_has(r, "failure"))
		ectl_error_line("edgectl: %s", ectl_str(r, "failure"));
	err_set(e, -ECANCELED, "change %s %s: %s", id,
		is_in(r, "reverted")   ? "was reverted"
		: is_in(r, "replaced") ? "is not confirmed"
				       : "could not be fully reverted",
		reason);
	return CTL_REFUSED;
}

int ectl_guard(const struct ectl_line *l, struct ctl_client *c, const char *id, struct err *e)
{
	struct ctl_args a = {.has = CTL_BIT(change)};
	const msgpack_object *r = NULL;
	unsigned int lines = 0;
	int rc;

	ctl_keep_result(c);
	snprintf(a.change, sizeof(a.change), "%s", id);
	(void)fflush(stdout); /* main.c checks the stream */
	while (!(rc = ectl_call(c, "change.guard", &a, &r, e)) && is_in(r, "watching")) {
		if (!l->is_json)
			show_progress(r, &lines);
		usleep(POLL_US);
	}
	if (lines && isatty(STDERR_FILENO))
		fputc('\n', stderr);
	if (rc)
		ectl_error_line("edgectl: change %s is not confirmed. If edged has stopped, the "
				"change will be reverted; see edgectl history",
				id);
	else
		rc = show_end(l, r, e);
	return rc;
}
