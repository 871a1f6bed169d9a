/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/vip/leftover_routes.c - routes that an earlier edgefwd left in the kernel: migrated at the start, removed by detach. */
#include "edge/base/log.h"
#include "edge/forwarder/vip/vip.h"

#include <linux/rtnetlink.h>
#include <string.h>

static int collect(struct nl *nl, uint8_t protocol, struct snapshot *list)
{
	int rc = SNAPSHOT_READ(nl, list, .table = RT_TABLE_MAIN, .protocol = protocol);

	return rc ? rc : SNAPSHOT_READ(nl, list, .table = KEEPER_OWN_TABLE, .protocol = protocol);
}

/* Older versions gave all their routes NL_PROTO_ANNOUNCE. The kernel replaces a route in one step, so no packet is lost. */
void keeper_routes_migrate(struct nl *nl)
{
	struct snapshot list = {0};
	size_t migrated = 0;
	int rc = collect(nl, NL_PROTO_ANNOUNCE, &list);

	for (size_t i = 0; i < list.route_count; i++) {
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
	snapshot_done(&list);
	if (migrated)
		keeper_log("info", "routes_migrated", "count=%zu protocol=%d", migrated,
			   NL_PROTO_INTERNAL);
	if (rc < 0)
		keeper_log("error", "routes_not_migrated", "text=\"%s\"", strerror(-rc));
}

int keeper_routes_remove(struct keeper *k)
{
	struct snapshot list = {0};
	int rc = collect(k->nl, NL_PROTO_ANNOUNCE, &list);

	if (rc == 0)
		rc = SNAPSHOT_READ(k->nl, &list, .table = NL_TABLE_ALL,
				   .protocol = NL_PROTO_INTERNAL);
	for (size_t i = 0; i < list.route_count && rc == 0; i++)
		rc = nl_route_del(k->nl, &list.route[i]);
	snapshot_done(&list);
	return rc;
}
