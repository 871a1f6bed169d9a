/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/monitor/view.h"

#include <stdbool.h>
#include <string.h>

#include "cmd/rpc/json.h"

#define KEYS(...) ((const char *const[]){__VA_ARGS__, NULL})

/* Worth its bytes? A reader takes what is missing for nothing; but a node that was never heard is not one that is heard now, and an
 * unknown count of flows is not 0. */
static bool says_something(const char *key, const json_t *v)
{
	switch (json_typeof(v)) {
	case JSON_NULL:
	case JSON_FALSE:
		return false;
	case JSON_INTEGER:
		return json_integer_value(v) != 0 || !strcmp(key, "heard_ms") ||
		       !strcmp(key, "flows");
	case JSON_STRING:
		return json_string_length(v) > 0;
	case JSON_ARRAY:
	case JSON_OBJECT:
	case JSON_REAL:
	case JSON_TRUE:
		return true;
	}
	return true;
}

/* These fields of an object, by reference. */
static json_t *pick(const json_t *from, const char *const *key)
{
	json_t *to = json_object();

	for (; to && *key; key++) {
		json_t *v = json_object_get(from, *key);

		if (v && says_something(*key, v) && json_object_set(to, *key, v)) {
			json_decref(to);
			return NULL;
		}
	}
	return to;
}

static bool is_node_well(const json_t *n)
{
	return !strcmp(ctl_text_of(n, "state"), "alive") &&
	       !json_is_true(json_object_get(n, "is_behind"));
}

static bool is_service_well(const json_t *s)
{
	return json_integer_value(json_object_get(s, "usable")) > 0;
}

static bool is_backend_well(const json_t *b)
{
	return !strcmp(ctl_text_of(b, "health"), "passing") &&
	       json_is_true(json_object_get(b, "is_usable"));
}

struct part {
	const char *name;
	size_t max;
	bool (*is_well)(const json_t *j);
	const char *const *key;
};

/* Those that are not well, then the others, as far as there is room. False: out of memory. */
static bool put_list(json_t *view, json_t *more, const json_t *status, const struct part *p)
{
	const json_t *all = json_object_get(status, p->name), *one;
	json_t *list = json_array();
	json_int_t total =
		json_integer_value(json_object_get(json_object_get(status, "totals"), p->name))
			?: (json_int_t)json_array_size(all);
	size_t i;

	if (!list || json_object_set_new(view, p->name, list))
		return false;
	for (int is_well = 0; is_well < 2; is_well++)
		json_array_foreach(
			all, i,
			one) if (p->is_well(one) == is_well && json_array_size(list) < p->max &&
				 json_array_append_new(list, pick(one, p->key))) return false;
	if (total <= (json_int_t)p->max)
		return true;
	return !json_object_set_new(more, p->name, json_integer(total - (json_int_t)p->max));
}

/* All that aren't removed, shown or not. */
static json_t *sum_nodes(const json_t *status)
{
	json_int_t count = 0, alive = 0;
	const json_t *n;
	size_t i;

	json_array_foreach(json_object_get(status, "nodes"), i, n)
	{
		if (json_is_true(json_object_get(n, "is_removed")))
			continue;
		count++;
		alive += !strcmp(ctl_text_of(n, "state"), "alive");
	}
	return json_pack("{s:I, s:I}", "count", count, "alive", alive);
}

json_t *view_make(const json_t *status, const json_t *stats, const json_t *reach)
{
	const struct part part[] = {
		{"nodes", VIEW_NODES, is_node_well,
		 KEYS("name", "region", "state", "since_ms", "heard_ms", "rtt_us", "is_self",
		      "is_summary", "is_removed", "is_edge", "is_worker", "is_drained", "is_behind",
		      "addr", "version")},
		{"services", VIEW_SERVICES, is_service_well,
		 KEYS("name", "vips", "ports", "usable", "backends", "regions", "is_shadowed",
		      "shared_addresses", "outcomes")},
		{"backends", VIEW_BACKENDS, is_backend_well,
		 KEYS("spec", "node", "region", "service", "addr", "weight", "health", "why",
		      "changed_ms", "is_usable", "use", "is_draining", "is_overridden", "checked",
		      "flows", "container", "tied_to", "share", "outcomes")},
	};
	json_t *view = pick(status,
			    KEYS("cluster", "self", "region", "version", "problems", "problem_list",
				 "store", "forwarder", "loop", "regions", "overview"));
	json_t *more = json_object();
	bool is_whole = view && !json_object_set_new(view, "more", more);

	for (size_t i = 0; i < sizeof(part) / sizeof(part[0]) && is_whole; i++)
		is_whole = put_list(view, more, status, &part[i]);
	if (is_whole && !json_object_set_new(view, "node_sum", sum_nodes(status)) &&
	    !json_object_set_new(view, "stats",
				 pick(stats, KEYS("now_ms", "is_forwarding", "text", "reasons",
						  "services", "backends"))) &&
	    !json_object_set(view, "reach", (json_t *)reach))
		return view;
	json_decref(view);
	return NULL;
}
