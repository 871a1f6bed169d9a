/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/host/extra_interfaces.c - interfaces that edge.conf does not name, and that a backend's reply may still be routed to.
 *
 * An interface with a global address or a default route gets TC programs that intercept such replies. Replies to clients never
 * leave through it.
 */
#include "edge/base/array.h"
#include "edge/forwarder/host/host.h"

#include <stdlib.h>

static int by_ifindex(const void *a, const void *b)
{
	return *(const int *)a - *(const int *)b;
}

static void review(struct keeper *k, int ifindex)
{
	struct nl_link l;

	if (nl_link_get(k->nl, ifindex, &l) == 0) /* if it has gone, its event follows */
		keeper_if_event(&l, k);
}

static void read_addresses(struct keeper *k)
{
	struct keeper_ifindexes now = {}, old = k->facts.addressed;
	struct snapshot s = {};

	k->host->addrs_err = SNAPSHOT_READ(k->nl, &s, .addrs = true);
	if (k->host->addrs_err)
		return; /* keeper_own_addrs() reports it */
	snapshot_done(&k->facts.seen);
	k->facts.seen = s;
	for (size_t i = 0; i < s.addr_count; i++)
		if (s.addr[i].is_global && s.addr[i].ifindex != DP_LOOPBACK_IFINDEX &&
		    ARRAY_GROW(&now.at, now.count, &now.room))
			now.at[now.count++] = s.addr[i].ifindex;
	if (now.count)
		qsort(now.at, now.count, sizeof(int), by_ifindex);
	k->facts.addressed = now;
	for (size_t i = 0; i < now.count; i++)
		if ((!i || now.at[i] != now.at[i - 1]) && !keeper_has_ifindex(&old, now.at[i]) &&
		    !keeper_if_find(&k->facts, now.at[i]))
			review(k, now.at[i]);
	free(old.at);
}

void keeper_extra_update(struct keeper *k)
{
	if (k->due.addrs)
		read_addresses(k);
	for (size_t i = 0; i < k->facts.default_count && k->due.routes; i++) {
		const struct keeper_if *out = keeper_if_find(&k->facts, k->facts.defaults[i].oif);

		if (!out || out->is_guest_bridge)
			review(k, k->facts.defaults[i].oif);
	}
	/* An interface that loses its role is replaced by the last one, which has had its turn. */
	for (size_t n = k->facts.if_count; n-- > 0;)
		if (k->facts.ifs[n].is_extra &&
		    !keeper_is_routed(&k->facts, k->facts.ifs[n].ifindex))
			review(k, k->facts.ifs[n].ifindex);
}
