/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* `backend drain`, `node drain` and `region drain`, and their --wait. */
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "cmd/edgectl/edgectl.h"
#include "edge/base/clock.h"
#include "edge/base/duration.h"

#define POLL_MS 250
#define REPORT_FIRST_MS 2000
#define REPORT_MS 30000
#define EDGES_SHOWN 10
#define OTHERS_MS 3000 /* for naming further silent nodes after a timeout */

struct wait {
	const struct ectl_line *line;
	struct ctl_client *client;
	uint64_t begun_ms, limit_ms, report_ms;
	struct ctl_args target; /* the backend or node that is being waited for */
	bool is_region;		/* the target is then each of the region's nodes in turn */
	size_t node_idx;	/* of the target, among them */
	bool ignores_flows;
};

static int ask_progress(const struct wait *w, bool asks_edges, const msgpack_object **ret_result,
			struct err *e)
{
	struct ctl_args a = w->target;

	a.has &= CTL_BIT(edge_only) | CTL_BIT(spec) | CTL_BIT(name);
	a.has |= asks_edges ? CTL_BIT(verb) : 0;
	snprintf(a.verb, sizeof(a.verb), "edges");
	return ectl_call(w->client, "drain.progress", &a, ret_result, e);
}

static bool is_applied(const msgpack_object *r)
{
	return ectl_bool(r, "is_drained") && !ectl_count(r, "edges");
}

static bool is_empty(const msgpack_object *r)
{
	return is_applied(r) && ectl_has(r, "flows") && !ectl_uint(r, "flows");
}

static void print_left(const struct wait *w, bool is_error, const msgpack_object *r)
{
	void (*print)(const char *fmt, ...) = is_error ? ectl_error_line : ectl_line;
	char text[ECTL_TEXT_MAX], other[ECTL_TEXT_MAX];
	size_t edges = ectl_count(r, "edges");

	if (!w->target.edge_only || !ectl_has(r, "flows"))
		print("  open flows%s%s: %s%s%s", w->is_region ? " on " : "",
		      w->is_region ? w->target.name : "", ectl_flows(r, other),
		      ectl_text(r, "flows_text", text)[0] ? ", because " : "", text);
	for (size_t i = 0; i < edges && i < EDGES_SHOWN; i++)
		print("  edge %s may still send new flows: it %s",
		      ectl_text(ectl_at(r, "edges", i), "name", text),
		      ectl_str(ectl_at(r, "edges", i), "why"));
	if (edges > EDGES_SHOWN)
		print("  and %zu more edges", edges - EDGES_SHOWN);
}

static void report(struct wait *w, const msgpack_object *r, uint64_t waited_ms)
{
	printf("waiting for %llu s:\n", (unsigned long long)waited_ms / 1000);
	print_left(w, false, r);
	(void)fflush(stdout); /* main() checks the stream at the end */
	w->report_ms = waited_ms + REPORT_MS;
}

/* Leaves the last progress in ret_result. Until all edges apply the drain, new flows can still arrive: so only a count that
 * was asked for after that ends the wait. */
static int wait_for_end(struct wait *w, const msgpack_object **ret_result, struct err *e)
{
	bool asks_edges = true;

	for (;;) {
		const msgpack_object *r;
		int rc = ask_progress(w, asks_edges, &r, e);
		uint64_t waited_ms = clock_ms(CLOCK_MONOTONIC) - w->begun_ms;
		uint64_t left_ms = waited_ms < w->limit_ms ? w->limit_ms - waited_ms : 0;

		if (rc)
			return rc;
		*ret_result = r;
		if (w->ignores_flows && is_applied(r))
			return 0;
		if (is_empty(r) ? !asks_edges : !ectl_bool(r, "is_drained") || !left_ms)
			return 0;
		if (!w->line->is_json && waited_ms >= w->report_ms && !is_empty(r))
			report(w, r, waited_ms);
		asks_edges = ectl_count(r, "edges");
		if (!is_empty(r))
			(void)poll(NULL, 0, (int)(left_ms < POLL_MS ? left_ms : POLL_MS));
	}
}

/* Appends the names of the region's nodes. A summary lists only some of them, and their flows cannot be counted from here. */
static int list_region(const struct ectl_line *l, struct ctl_client *c, json_t *names,
		       struct err *e)
{
	const msgpack_object *result;
	int rc = ectl_call(c, "node.list", &l->args, &result, e);

	if (rc)
		return rc;
	for (size_t i = 0; i < ectl_count(result, "nodes") && !rc; i++) {
		const msgpack_object *n = ectl_at(result, "nodes", i);

		if (!ectl_bool(n, "is_removed") && !ectl_bool(n, "is_summary") &&
		    !strcmp(ectl_str(n, "region"), l->args.name) &&
		    json_array_append_new(names, ctl_text_json(ectl_str(n, "name"))))
			rc = err_set(e, -ENOMEM, "out of memory");
	}
	if (!json_array_size(names) && !rc)
		rc = err_set(e, -ENOENT,
			     "--wait: this node does not know the nodes of region %s; check the "
			     "name, or run the command in that region",
			     l->args.name);
	return rc ? CTL_REFUSED : 0;
}

/* A node that has run empty stays empty, so the nodes can be waited for one by one. There is at least one. */
static int wait_for_region(struct wait *w, const json_t *names, const msgpack_object **ret_result,
			   struct err *e)
{
	for (size_t i = 0;; i++) {
		int rc;

		snprintf(w->target.name, sizeof(w->target.name), "%s",
			 json_string_value(json_array_get(names, i)));
		w->node_idx = i;
		rc = wait_for_end(w, ret_result, e);
		if (rc || !is_empty(*ret_result) || i + 1 == json_array_size(names))
			return rc;
	}
}

static void show_end(const msgpack_object *r)
{
	char text[ECTL_TEXT_MAX];

	if (ectl_text(r, "flows_text", text)[0])
		ectl_line("%s", text);
	ectl_line("drained: all %sedges apply the drain, and no flow is left",
		  ectl_count(r, "unheard") ? "other " : "");
}

static void show_failure(const struct wait *w, const msgpack_object *r)
{
	char limit[DURATION_TEXT_MAX];

	if (!ectl_bool(r, "is_drained")) {
		ectl_error_line("edgectl: the drain is no longer in effect: it expired, was "
				"undone, or its target was removed");
		return;
	}
	ectl_error_line("edgectl: timed out (--wait=%s); the drain stays in effect",
			duration_text(w->limit_ms, limit));
	print_left(w, true, r);
}

/* The wait has not asked the nodes that follow the one at which it failed. */
static void show_other_unknown(struct wait *w, const json_t *names)
{
	uint64_t end_ms = clock_ms(CLOCK_MONOTONIC) + OTHERS_MS;
	const msgpack_object *r;
	struct err e;

	while (++w->node_idx < json_array_size(names) && clock_ms(CLOCK_MONOTONIC) < end_ms) {
		snprintf(w->target.name, sizeof(w->target.name), "%s",
			 json_string_value(json_array_get(names, w->node_idx)));
		if (!ask_progress(w, false, &r, &e) && !ectl_has(r, "flows"))
			print_left(w, true, r);
	}
}

static bool is_drained_node(const struct wait *w, const json_t *names, const char *node)
{
	for (size_t i = 0; i < json_array_size(names); i++)
		if (!strcmp(json_string_value(json_array_get(names, i)), node))
			return true;
	return !strcmp(w->target.name, node);
}

/* A hung BGP daemon does not delay the wait, but routers keep its routes until their sessions time out. */
static void warn_of_silent_bgp(const struct wait *w, const json_t *names)
{
	const struct ctl_args args = {.has = CTL_BIT(limit), .limit = 1};
	const msgpack_object *r;
	struct err e;

	if (ectl_call(w->client, "status", &args, &r, &e))
		return;
	for (size_t i = 0; i < ectl_count(r, "bgp"); i++) {
		const msgpack_object *edge = ectl_at(r, "bgp", i);

		if (!strcmp(ectl_str(edge, "daemon"), "silent") &&
		    is_drained_node(w, names, ectl_str(edge, "node")))
			ectl_error_line("edgectl: warning: the BGP daemon of %s does not respond, "
					"so routers may still send clients there",
					ectl_str(edge, "node"));
	}
}

/* One object: the answer to the drain, is_done, and the progress. */
static void print_json(const struct wait *w, const char *text, const msgpack_object *r)
{
	json_t *all = ectl_need(json_pack(
		"{s:o, s:b, s:o*}", "text", ctl_text_json(text), "is_done", is_empty(r), "node",
		w->is_region && !is_empty(r) ? ctl_text_json(w->target.name) : NULL));

	ectl_print_json(json_object_update_new(all, ctl_to_json(r)) ? NULL : all);
}

/* nodes: the names of its nodes if a region is drained, otherwise NULL. */
static int drain_and_wait(const struct ectl_line *l, struct ctl_client *c, const json_t *nodes,
			  enum ectl_exit *ret_exit, struct err *e)
{
	const struct ectl_drain_options *o = l->options;
	struct wait w = {.line = l,
			 .client = c,
			 .limit_ms = o->wait_ms,
			 .report_ms = REPORT_FIRST_MS,
			 .target = l->args,
			 .is_region = nodes};
	char text[ECTL_TEXT_MAX];
	const msgpack_object *result;
	int rc = ectl_change_confirmed(l, c, &result, e);

	if (rc)
		return rc;
	ectl_text(result, "text", text);
	if (!l->is_json)
		ectl_line("%s", text);
	(void)fflush(stdout); /* main() checks the stream at the end */
	w.begun_ms = clock_ms(CLOCK_MONOTONIC);
	rc = nodes ? wait_for_region(&w, nodes, &result, e) : wait_for_end(&w, &result, e);
	if (rc == CTL_REFUSED && e->code == -ENOSYS)
		err_set(e, -ENOSYS, "the drain is in effect, but this edged is too old for --wait");
	if (rc)
		return rc;
	ectl_warn_unheard(result);
	if (!is_empty(result)) {
		show_failure(&w, result);
		*ret_exit = ECTL_REFUSED;
	} else if (!l->is_json && l->args.edge_only) {
		puts("drained: the announcements have changed, and the backends stay in use");
	} else if (!l->is_json) {
		show_end(result);
	}
	if (l->is_json)
		print_json(&w, text, result);
	if (nodes && !ectl_has(result, "flows"))
		show_other_unknown(&w, nodes);
	if (strcmp(l->command->noun, "backend") != 0 && !l->args.backends_only)
		warn_of_silent_bgp(&w, nodes);
	return 0;
}

int ectl_drain_await(const struct ectl_line *l, struct ctl_client *c,
		     const struct ectl_drain_wait *wait, bool *ret_is_done, struct err *e)
{
	struct wait w = {.line = l,
			 .client = c,
			 .begun_ms = wait->begun_ms,
			 .limit_ms = wait->limit_ms,
			 .report_ms = REPORT_FIRST_MS,
			 .target = l->args,
			 .ignores_flows = wait->ignores_flows};
	const msgpack_object *result;
	int rc = wait_for_end(&w, &result, e);

	if (rc)
		return rc;
	ectl_warn_unheard(result);
	*ret_is_done = w.ignores_flows ? is_applied(result) : is_empty(result);
	if (!*ret_is_done)
		show_failure(&w, result);
	return 0;
}

int ectl_drain(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
	       struct err *e)
{
	const struct ectl_drain_options *o = l->options;
	json_t *nodes;
	int rc;

	if (!o->wait_ms)
		return ectl_take_out(l, c, ret_exit, e);
	if (strcmp(l->command->noun, "region") != 0)
		return drain_and_wait(l, c, NULL, ret_exit, e);
	nodes = ectl_need(json_array());
	rc = list_region(l, c, nodes, e);
	if (!rc)
		rc = drain_and_wait(l, c, nodes, ret_exit, e);
	json_decref(nodes);
	return rc;
}
