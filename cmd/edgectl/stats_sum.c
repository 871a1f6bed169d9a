/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Adds up the results of `stats` from several nodes. */
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/edgectl/edgectl.h"

static void add_value(json_t *to, const char *key, const json_t *value)
{
	const json_t *old = json_object_get(to, key);
	json_int_t sum;

	if (json_is_real(value))
		json_object_set_new(to, key,
				    json_real(json_number_value(old) + json_real_value(value)));
	else if (json_is_integer(value) &&
		 !ckd_add(&sum, json_integer_value(old), json_integer_value(value)))
		json_object_set_new(to, key, json_integer(sum));
}

static void add_traffic(json_t *to, const json_t *from)
{
	static const char *const keys[] = {"packets", "bytes", "replies", "packets_per_s",
					   "bytes_per_s"};

	for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++)
		add_value(to, keys[i], json_object_get(from, keys[i]));
}

static json_t *member(json_t *object, const char *key, json_t *(*make)(void))
{
	if (!json_object_get(object, key))
		json_object_set_new(object, key, ectl_need(make()));
	return json_object_get(object, key);
}

static const char *identity(const json_t *item, const char *name, char buf[ECTL_TEXT_MAX])
{
	snprintf(buf, ECTL_TEXT_MAX, "%d %s",
		 (int)json_integer_value(json_object_get(item, "family")), ctl_text_of(item, name));
	return buf;
}

static bool is_backend_of(const json_t *item, const char *node)
{
	const char *spec = ctl_text_of(item, "spec");

	return !strncmp(spec, node, strlen(node)) && spec[strlen(node)] == '/';
}

/* An item's other keys, such as its outcomes, hold for the whole mesh, so any node's will do.
 * A backend's own node has counted the packets of all edges. The edges' counts are used only without that node. */
static void add_list(json_t *sum, const char *node, const json_t *stats, const char *key,
		     const char *name)
{
	json_t *list = member(sum, key, json_array), *index = ectl_need(json_object()), *item;
	char id[ECTL_TEXT_MAX];
	size_t i;

	json_array_foreach(list, i, item)
		json_object_set_nocheck(index, identity(item, name, id), item);
	json_array_foreach(json_object_get(stats, key), i, item)
	{
		json_t *same = json_object_get(index, identity(item, name, id));

		if (!same) {
			same = ectl_need(json_copy(item));
			json_object_del(same, "parts");
			json_array_append_new(list, same);
		} else if (!json_object_get(same, "is_from_own_node")) {
			add_traffic(same, item);
		}
		if (is_backend_of(item, node)) {
			json_object_update(same, item);
			json_object_set_new(same, "is_from_own_node", json_true());
		}
	}
	json_decref(index);
}

static void add_counters(json_t *sum, const json_t *stats, const char *key)
{
	json_t *to = member(sum, key, json_object), *value;
	const char *name;

	json_object_foreach(json_object_get(stats, key), name, value)
	{
		if (strncmp(name, "lag_", strlen("lag_")) != 0)
			add_value(to, name, value);
		else if (json_integer_value(value) >= json_integer_value(json_object_get(to, name)))
			json_object_set(to, name, value);
	}
}

static json_t *node_totals(const struct ectl_reply *from, const json_t *stats)
{
	json_t *row = ectl_need(json_pack("{s:o, s:o, s:b, s:i, s:i, s:i}", "node",
					  ctl_text_json(from->node), "region",
					  ctl_text_json(from->region), "is_forwarding",
					  json_is_true(json_object_get(stats, "is_forwarding")),
					  "packets", 0, "bytes", 0, "dropped", 0));
	const json_t *item;
	size_t i;

	json_array_foreach(json_object_get(stats, "services"), i, item) add_traffic(row, item);
	json_array_foreach(json_object_get(stats, "reasons"), i, item)
	{
		if (!json_is_true(json_object_get(item, "is_drop")))
			continue;
		add_value(row, "dropped", json_object_get(item, "packets"));
		add_value(row, "dropped_per_s", json_object_get(item, "packets_per_s"));
	}
	return row;
}

static void subtract(json_t *item, const char *key, const char *part)
{
	json_int_t rest = json_integer_value(json_object_get(item, key)) -
			  json_integer_value(json_object_get(item, part));

	json_object_set_new(item, key, json_integer(rest > 0 ? rest : 0));
	json_object_del(item, part);
}

void ectl_stats_keep_entered(json_t *stats)
{
	json_t *service;
	size_t i;

	json_array_foreach(json_object_get(stats, "services"), i, service)
	{
		subtract(service, "packets", "mesh_packets");
		subtract(service, "bytes", "mesh_bytes");
	}
}

void ectl_stats_add(json_t *sum, const struct ectl_reply *from, json_t *stats)
{
	static const char *const taken[] = {"now_ms", "interval_ms", "is_forwarding", "text"};

	/* These keys come from the first node that forwards, if there is one. */
	if (!json_is_true(json_object_get(sum, "is_forwarding")))
		for (size_t i = 0; i < sizeof(taken) / sizeof(taken[0]); i++)
			if (json_object_get(stats, taken[i]))
				json_object_set(sum, taken[i], json_object_get(stats, taken[i]));
	add_list(sum, from->node, stats, "reasons", "name");
	add_list(sum, from->node, stats, "services", "service");
	add_list(sum, from->node, stats, "backends", "spec");
	add_counters(sum, stats, "gossip");
	add_counters(sum, stats, "loop");
	json_array_append_new(member(sum, "nodes", json_array), node_totals(from, stats));
}

static int by_rate(const void *x, const void *y)
{
	double a = json_number_value(json_object_get(*(json_t *const *)x, "packets_per_s"));
	double b = json_number_value(json_object_get(*(json_t *const *)y, "packets_per_s"));

	return (a < b) - (a > b);
}

json_t *ectl_busiest(json_t *list, size_t count)
{
	size_t all = json_array_size(list);
	json_t **item = ectl_need(calloc(all + 1, sizeof(json_t *)));
	json_t *first = ectl_need(json_array());

	for (size_t i = 0; i < all; i++)
		item[i] = json_array_get(list, i);
	qsort(item, all, sizeof(json_t *), by_rate);
	for (size_t i = 0; i < all && i < count; i++)
		json_array_append(first, item[i]);
	free(item);
	json_decref(list);
	return first;
}
