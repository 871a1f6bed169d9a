/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/vip/leftover_routes.c - routes that an earlier edgefwd left in the kernel: migrated at the start, removed by detach. */
#include "edge/base/array.h"
#include "edge/base/log.h"
#include "edge/forwarder/vip/vip.h"

#include <errno.h>
#include <linux/rtnetlink.h>
#include <stdlib.h>
#include <string.h>

static const uint8_t tables[] = {RT_TABLE_MAIN, KEEPER_OWN_TABLE};

/* Routes cannot be changed during a dump, so they are collected first. */
struct routes {
	struct nl_route *route;
	size_t count, room;
	bool is_short; /* memory ran out */
};

static void collect_cb(const struct nl_route *r, void *arg)
{
	struct routes *list = arg;

	if (!ARRAY_GROW(&list->route, list->count, &list->room)) {
		list->is_short = true;
		return;
	}
	list->route[list->count++] = *r;
}

/* Appends the routes of one protocol to the list. The caller frees list->route, also after a failure. */
static int collect(struct nl *nl, uint8_t protocol, struct routes *list)
{
	struct nl_cbs cbs = {.route_cb = collect_cb, .arg = list};
	int rc = 0;

	for (size_t i = 0; i < sizeof(tables) && rc == 0; i++)
		rc = nl_dump_own(nl, tables[i], protocol, &cbs);
	return rc == 0 && list->is_short ? -ENOMEM : rc;
}

/* Older versions gave all their routes NL_PROTO_ANNOUNCE. The kernel replaces a route in one step, so no packet is lost. */
void keeper_routes_migrate(struct nl *nl)
{
	struct routes list = {0};
	size_t migrated = 0;
	int rc = collect(nl, NL_PROTO_ANNOUNCE, &list);

	for (size_t i = 0; i < list.count; i++) {
		struct nl_route *r = &list.route[i];

		if (r->kind != RTN_UNICAST)
			continue;
		r->protocol = NL_PROTO_INTERNAL;
		int put_rc = nl_route_put(nl, r);

		if (put_rc < 0)
			rc = put_rc;
		else
			migrated++;
	}
	free(list.route);
	if (migrated)
		keeper_log("info", "routes_migrated", "count=%zu protocol=%d", migrated,
			   NL_PROTO_INTERNAL);
	if (rc < 0)
		keeper_log("error", "routes_not_migrated", "text=\"%s\"", strerror(-rc));
}

int keeper_routes_remove(struct nl *nl)
{
	struct routes list = {0};
	int rc = collect(nl, NL_PROTO_ANNOUNCE, &list);

	if (rc == 0)
		rc = collect(nl, NL_PROTO_INTERNAL, &list);
	for (size_t i = 0; i < list.count && rc == 0; i++)
		rc = nl_route_del(nl, &list.route[i]);
	free(list.route);
	return rc < 0 ? rc : keeper_own_remove(nl);
}
