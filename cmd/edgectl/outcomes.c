/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The table of what clients got in the last minute. It lists only services and backends with traffic. */
#include <stdio.h>
#include <stdlib.h>

#include "cmd/edgectl/edgectl.h"

void ectl_share_cell(struct ectl_table *t, const msgpack_object *outcomes, const char *key)
{
	uint64_t flows = ectl_uint(outcomes, "flows");
	uint64_t permille = flows ? 1000 * ectl_uint(outcomes, key) / flows : 0;

	if (flows)
		ectl_cell(t, "%.1f %%", (double)permille / 10);
	else
		ectl_cell(t, "-");
}

void ectl_time_cell(struct ectl_table *t, uint64_t us)
{
	if (!us)
		ectl_cell(t, "-");
	else if (us < 1000000)
		ectl_cell(t, us < 10000 ? "%.2g ms" : "%.0f ms", (double)us / 1e3);
	else
		ectl_cell(t, "%.1f s", (double)us / 1e6);
}

void ectl_outcomes_add(struct ectl_outcomes *list, const msgpack_object *item, const char *name_key)
{
	static const char *const heads[] = {"~LAST MINUTE", ">NEW FLOWS", ">ANSWERED", ">REFUSED",
					    ">MEDIAN",	    ">P99",	  NULL};
	const msgpack_object *outcomes = ectl_get(item, "outcomes");
	char name[ECTL_TEXT_MAX];

	if (!ectl_has(item, "outcomes") ||
	    json_object_get(list->names, ectl_text(item, name_key, name)))
		return;
	if (!list->table) {
		list->table = ectl_table_new(heads);
		list->names = ectl_need(json_object());
	}
	json_object_set_new(list->names, name, json_true());
	ectl_cell(list->table, "%s", name);
	ectl_cell(list->table, "%llu", ectl_uint(outcomes, "flows"));
	ectl_share_cell(list->table, outcomes, "answered");
	ectl_share_cell(list->table, outcomes, "refused");
	ectl_time_cell(list->table, ectl_uint(outcomes, "p50_us"));
	ectl_time_cell(list->table, ectl_uint(outcomes, "p99_us"));
}

static int by_flows(const void *x, const void *y)
{
	uint64_t a = ectl_uint(ectl_get(x, "outcomes"), "flows");
	uint64_t b = ectl_uint(ectl_get(y, "outcomes"), "flows");

	return (a < b) - (a > b);
}

void ectl_outcomes_add_all(struct ectl_outcomes *list, const msgpack_object *r, const char *key,
			   const char *name_key)
{
	size_t count = ectl_count(r, key);
	msgpack_object *item = ectl_need(calloc(count + 1, sizeof(*item)));

	for (size_t i = 0; i < count; i++)
		item[i] = *ectl_at(r, key, i);
	if (list->busiest)
		qsort(item, count, sizeof(*item), by_flows);
	for (size_t i = 0; i < count && (!list->busiest || i < list->busiest); i++)
		ectl_outcomes_add(list, &item[i], name_key);
	free(item);
}

void ectl_outcomes_print(struct ectl_outcomes *list)
{
	if (!list->table)
		return;
	putchar('\n');
	ectl_table_print(list->table, "");
	json_decref(list->names);
}

void ectl_show_outcomes(const msgpack_object *r, const char *service_key, size_t busiest)
{
	struct ectl_outcomes list = {.busiest = busiest};

	ectl_outcomes_add_all(&list, r, "services", service_key);
	ectl_outcomes_add_all(&list, r, "backends", "spec");
	ectl_outcomes_print(&list);
}
