/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/os/snapshot.h"

#include <errno.h>

#include "edge/base/array.h"

/* Defines the callback that appends to one list. */
#define COLLECTOR(list)                                                                            \
	static void list##_cb(const struct nl_##list *entry, void *arg)                            \
	{                                                                                          \
		struct snapshot *s = arg;                                                          \
		if (ARRAY_GROW(&s->list, s->list##_count, &s->list##_room))                        \
			s->list[s->list##_count++] = *entry;                                       \
		else                                                                               \
			s->is_short = true;                                                        \
	}
COLLECTOR(link)
COLLECTOR(addr)
COLLECTOR(route)
COLLECTOR(neigh)
COLLECTOR(rule)

int snapshot_read(struct nl *nl, struct snapshot *s, struct snapshot_query q)
{
	const struct nl_cbs cbs = {link_cb, addr_cb, route_cb, neigh_cb, rule_cb, s};
	int rc = q.links ? nl_dump_links(nl, q.driver, q.master, &cbs) : 0;

	if (!rc && q.addrs)
		rc = nl_dump_addrs(nl, 0, &cbs);
	if (!rc && q.rules)
		rc = nl_dump_rules(nl, &cbs);
	if (!rc && q.table)
		rc = nl_dump_own(nl, q.table, q.protocol, &cbs);
	if (!rc && q.neighs_of)
		rc = nl_dump_neighs(nl, q.neighs_of, &cbs);
	if (!rc && s->is_short)
		rc = -ENOMEM;
	if (rc)
		snapshot_done(s);
	return rc;
}

void snapshot_done(struct snapshot *s)
{
	free(s->link);
	free(s->addr);
	free(s->rule);
	free(s->route);
	free(s->neigh);
	*s = (struct snapshot){};
}

const struct nl_link *snapshot_holder(const struct snapshot *s, const struct ip_addr *addr)
{
	for (size_t a = 0; a < s->addr_count; a++)
		for (size_t l = 0; l < s->link_count && ip_equal(&s->addr[a].addr, addr); l++)
			if (s->link[l].ifindex == s->addr[a].ifindex)
				return &s->link[l];
	return NULL;
}
