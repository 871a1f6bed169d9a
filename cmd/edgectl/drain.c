/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* `backend drain` and `node drain`, and their --wait. */
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "cmd/edgectl/edgectl.h"
#include "edge/base/duration.h"

#define POLL_MS 250
#define REPORT_FIRST_MS 2000
#define REPORT_MS 30000
#define EDGES_SHOWN 10

static int ask_progress(const struct ectl_line *l, struct ctl_client *c, bool asks_edges,
			msgpack_unpacked *ret_result, struct err *e)
{
	struct ctl_args a = l->args;

	a.has &= CTL_BIT(spec) | CTL_BIT(name);
	a.has |= asks_edges ? CTL_BIT(verb) : 0;
	snprintf(a.verb, sizeof(a.verb), "edges");
	return ectl_call(c, "drain.progress", &a, ret_result, e);
}

static bool is_empty(const msgpack_object *r)
{
	return ectl_bool(r, "is_drained") && !ectl_count(r, "edges") && ectl_has(r, "flows") &&
	       !ectl_uint(r, "flows");
}

/* The texts are edged's own, and names of nodes have been checked. */
static void print_left(FILE *f, const msgpack_object *r)
{
	char text[ECTL_TEXT_MAX], other[ECTL_TEXT_MAX];
	size_t edges = ectl_count(r, "edges");

	fprintf(f, "  open flows: %s%s%s\n", ectl_flows(r, other),
		ectl_text(r, "flows_text", text)[0] ? ", because " : "", text);
	for (size_t i = 0; i < edges && i < EDGES_SHOWN; i++)
		fprintf(f, "  edge %s may still send new flows: it %s\n",
			ectl_text(ectl_at(r, "edges", i), "name", text),
			ectl_text(ectl_at(r, "edges", i), "why", other));
	if (edges > EDGES_SHOWN)
		fprintf(f, "  and %zu more edges\n", edges - EDGES_SHOWN);
}

static void report(const msgpack_object *r, uint64_t waited_ms)
{
	printf("waiting for %llu s:\n", (unsigned long long)waited_ms / 1000);
	print_left(stdout, r);
	(void)fflush(stdout); /* main() checks the stream at the end */
}

/* Leaves the last progress in ret_result. Until all edges apply the drain, new flows can still arrive: so only a count that
 * was asked for after that ends the wait. */
static int wait_for_end(const struct ectl_line *l, struct ctl_client *c, uint64_t limit_ms,
			msgpack_unpacked *ret_result, struct err *e)
{
	uint64_t begun_ms = ectl_now_ms(), report_ms = REPORT_FIRST_MS;
	bool asks_edges = true;

	for (;;) {
		int rc = ask_progress(l, c, asks_edges, ret_result, e);
		const msgpack_object *r = &ret_result->data;
		uint64_t waited_ms = ectl_now_ms() - begun_ms;
		bool is_final;

		if (rc)
			return rc;
		is_final = is_empty(r) ? !asks_edges
				       : !ectl_bool(r, "is_drained") || waited_ms >= limit_ms;
		if (is_final)
			return 0;
		if (!l->is_json && waited_ms >= report_ms && !is_empty(r)) {
			report(r, waited_ms);
			report_ms = waited_ms + REPORT_MS;
		}
		asks_edges = ectl_count(r, "edges");
		if (!is_empty(r))
			(void)poll(NULL, 0,
				   (int)(limit_ms - waited_ms < POLL_MS ? limit_ms - waited_ms
									: POLL_MS));
		msgpack_unpacked_destroy(ret_result);
	}
}

static void show_end(const msgpack_object *r)
{
	char text[ECTL_TEXT_MAX];

	if (ectl_text(r, "flows_text", text)[0])
		ectl_line("%s", text);
	puts("drained: all edges apply the drain, and no flow is left");
}

static void show_failure(const msgpack_object *r, uint64_t limit_ms)
{
	char limit[DURATION_TEXT_MAX];

	if (!ectl_bool(r, "is_drained")) {
		fputs("edgectl: the drain is not in force: it has expired, or an undrain or a "
		      "removal has ended it\n",
		      stderr);
		return;
	}
	fprintf(stderr, "edgectl: timed out (--wait=%s); the drain stays in force\n",
		duration_text(limit_ms, limit));
	print_left(stderr, r);
}

/* One object: the answer to the drain, is_done, and the progress. */
static void print_json(const char *text, const msgpack_object *r)
{
	json_t *all = ectl_need(
		json_pack("{s:o, s:b}", "text", ctl_text_json(text), "is_done", is_empty(r)));

	ectl_print_json(json_object_update_new(all, ctl_to_json(r)) ? NULL : all);
}

static int drain_and_wait(const struct ectl_line *l, struct ctl_client *c, uint64_t limit_ms,
			  enum ectl_exit *ret_exit, struct err *e)
{
	char text[ECTL_TEXT_MAX];
	msgpack_unpacked result;
	int rc = ectl_call(c, l->command->method, &l->args, &result, e);

	if (rc)
		return rc;
	ectl_text(&result.data, "text", text);
	msgpack_unpacked_destroy(&result);
	if (!l->is_json)
		ectl_line("%s", text);
	(void)fflush(stdout); /* main() checks the stream at the end */
	rc = wait_for_end(l, c, limit_ms, &result, e);
	if (rc == CTL_REFUSED && e->code == -ENOSYS)
		err_set(e, -ENOSYS, "the drain is in force, but this edged is too old for --wait");
	if (rc)
		return rc;
	if (!is_empty(&result.data)) {
		show_failure(&result.data, limit_ms);
		*ret_exit = ECTL_REFUSED;
	} else if (!l->is_json) {
		show_end(&result.data);
	}
	if (l->is_json)
		print_json(text, &result.data);
	msgpack_unpacked_destroy(&result);
	return 0;
}

int ectl_drain(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
	       struct err *e)
{
	const struct ectl_drain_options *o = l->options;
	int rc;

	if (!o->wait_ms)
		return ectl_take_out(l, c, ret_exit, e);
	rc = ectl_confirm_take_out(l, c, e);
	return rc ? rc : drain_and_wait(l, c, o->wait_ms, ret_exit, e);
}
