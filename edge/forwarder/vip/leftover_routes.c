/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/vip/leftover_routes.c - routes that an earlier edgefwd left in the kernel: migrated at the start, removed by detach. */
#include "edge/base/log.h"
#include "edge/forwarder/vip/vip.h"

#include <linux/rtnetlink.h>
#include <string.h>

#define OLD_TABLE 237

/* Older versions gave all their routes NL_PROTO_ANNOUNCE. The kernel replaces a route in one step, so no packet is lost. */
void keeper_routes_migrate(struct nl *nl)
{
	struct snapshot list = {0};
	size_t migrated = 0;
	int rc = SNAPSHOT_READ(nl, &list, .table = RT_TABLE_MAIN, .protocol = NL_PROTO_ANNOUNCE);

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

/* Removes the announce protocol's routes from one table, and the internal ones from another. */
static int remove_routes(struct keeper *k, uint32_t announce_table, uint32_t internal_table)
{
	struct snapshot list = {0};
	int rc =
		SNAPSHOT_READ(k->nl, &list, .table = announce_table, .protocol = NL_PROTO_ANNOUNCE);

	if (rc == 0)
		rc = SNAPSHOT_READ(k->nl, &list, .table = internal_table,
				   .protocol = NL_PROTO_INTERNAL);
	for (size_t i = 0; i < list.route_count && rc == 0; i++)
		rc = nl_route_del(k->nl, &list.route[i]);
	snapshot_done(&list);
	return rc;
}

int keeper_routes_remove(struct keeper *k)
{
	return remove_routes(k, RT_TABLE_MAIN, NL_TABLE_ALL);
}

int keeper_old_table_remove(struct keeper *k)
{
	struct snapshot s = {};
	int rc = SNAPSHOT_READ(k->nl, &s, .rules = true);

	for (size_t i = 0; i < s.rule_count && rc == 0; i++)
		if (s.rule[i].is_own)
			rc = nl_rule_del(k->nl, &s.rule[i]);
	snapshot_done(&s);
	return rc ?: remove_routes(k, OLD_TABLE, OLD_TABLE);
}
