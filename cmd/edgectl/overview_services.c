/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* One line for each service, with its traffic in the whole mesh. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/edgectl/overview.h"

#define SERVICES_MAX 100 /* a longer list is cut to SERVICES_KEPT */
#define SERVICES_KEPT 20

struct service {
	const msgpack_object *item;
	double packets_per_s;
	int trouble; /* 2: no backend is usable, 1: some are not */
};

static int by_trouble_and_traffic(const void *x, const void *y)
{
	const struct service *a = x, *b = y;

	if (a->trouble != b->trouble)
		return b->trouble - a->trouble;
	if (a->packets_per_s != b->packets_per_s)
		return a->packets_per_s < b->packets_per_s ? 1 : -1;
	return strcmp(ectl_str(a->item, "name"), ectl_str(b->item, "name"));
}

static void put_first(struct ectl_table *t, const char *first, size_t count)
{
	if (count > 1)
		ectl_cell(t, "%s +%zu", first, count - 1);
	else
		ectl_cell(t, "%s", first);
}

static const char *first_of(const msgpack_object *s, const char *key, char buf[ECTL_TEXT_MAX])
{
	ectl_join(s, key, buf);
	buf[strcspn(buf, ",")] = 0;
	return buf;
}

/* The word "shared" stands for the addresses that nodes share, and clients connect to those. */
static void put_address(struct ectl_table *t, const msgpack_object *s)
{
	const msgpack_object *shared = ectl_at(s, "shared_addresses", 0);
	size_t count = ectl_count(s, "shared_addresses");
	char text[ECTL_TEXT_MAX];

	if (!shared) {
		put_first(t, first_of(s, "vips", text), ectl_count(s, "vips"));
		return;
	}
	for (size_t i = 0; i < ectl_count(s, "vips"); i++) {
		const msgpack_object *vip = ectl_at(s, "vips", i);

		count += vip->type == MSGPACK_OBJECT_STR && vip->via.str.size &&
			 strncmp(vip->via.str.ptr, "shared", strlen("shared")) != 0;
	}
	put_first(t, ectl_str(shared, ectl_has(shared, "behind") ? "behind" : "address"), count);
}

static void put_service(struct ectl_table *t, const struct service *service, bool is_partial)
{
	const msgpack_object *s = service->item, *outcomes = ectl_get(s, "outcomes");
	char text[ECTL_TEXT_MAX];

	ectl_cell(t, "%s%s", ectl_str(s, "name"), ectl_bool(s, "is_shadowed") ? " (shadowed)" : "");
	put_address(t, s);
	put_first(t, first_of(s, "ports", text), ectl_count(s, "ports"));
	ectl_cell(t, "%llu/%llu", ectl_uint(s, "usable"), ectl_uint(s, "backends"));
	overview_cell(t, service->packets_per_s, is_partial);
	overview_cell(t, (double)ectl_uint(outcomes, "flows"), is_partial);
	ectl_share_cell(t, outcomes, "answered");
	ectl_time_cell(t, ectl_uint(outcomes, "p99_us"));
}

/* The caller frees the list. */
static struct service *collect(const msgpack_object *r)
{
	const msgpack_object *rates = ectl_get(ectl_get(r, "overview"), "services");
	struct service *list = ectl_need(calloc(ectl_count(r, "services"), sizeof(*list)));

	for (size_t i = 0; i < ectl_count(r, "services"); i++) {
		const msgpack_object *s = ectl_at(r, "services", i);
		unsigned long long usable = ectl_uint(s, "usable");

		list[i] = (struct service){s, overview_rate(rates, ectl_str(s, "name")),
					   usable ? usable < ectl_uint(s, "backends") : 2};
	}
	return list;
}

void overview_show_services(const msgpack_object *r)
{
	static const char *const heads[] = {"~SERVICE",	 "?ADDRESS",  "?PORTS",
					    ">BACKENDS", ">SERVED/S", ">NEW FLOWS",
					    ">ANSWERED", "?>P99",     NULL};
	size_t count = ectl_count(r, "services");
	size_t shown = count > SERVICES_MAX ? SERVICES_KEPT : count;
	bool is_partial = overview_is_partial(r);
	struct service *list;
	struct ectl_table *t;

	if (!count) {
		puts("no services");
		return;
	}
	list = collect(r);
	if (shown < count)
		qsort(list, count, sizeof(*list), by_trouble_and_traffic);
	t = ectl_table_new(heads);
	for (size_t i = 0; i < shown; i++)
		put_service(t, &list[i], is_partial);
	ectl_table_print(t, "");
	if (shown < count)
		ectl_line("and %zu more: run `edgectl service list`", count - shown);
	free(list);
}
