/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/host/extra_interfaces.c - interfaces that edge.conf does not name, and that a backend's reply may still be routed to.
 *
 * An Ethernet interface with a global address or a default route gets an uplink's TC programs, which
 * intercept such replies. Replies to clients never leave through it. Other kinds of interface cannot
 * have the programs, so a backend whose replies go there is reported.
 */
#include "edge/base/array.h"
#include "edge/base/log.h"
#include "edge/forwarder/host/host.h"

#include <linux/rtnetlink.h>
#include <stdlib.h>
#include <string.h>

/* ---- which interfaces */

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

/* ---- replies that no program sees */

static bool is_watched(struct keeper *k, int ifindex)
{
	const struct keeper_if *i = keeper_if_find(&k->facts, ifindex);

	return i && i->attached;
}

static bool has_unwatched(struct keeper *k)
{
	for (size_t i = 0; i < k->facts.default_count; i++)
		if (!is_watched(k, k->facts.defaults[i].oif))
			return true;
	for (size_t i = 0; i < k->facts.addressed.count; i++)
		if (!is_watched(k, k->facts.addressed.at[i]))
			return true;
	return false;
}

struct bypass {
	struct keeper *k;
	struct ip_addr backend; /* the last one that was looked up */
	int ifindex;		/* 0 = none is found */
};

static void hop_cb(const struct nl_route *r, void *arg)
{
	struct bypass *b = arg;

	if (r->kind == RTN_UNICAST && r->oif && !r->is_down && !is_watched(b->k, r->oif))
		b->ifindex = r->oif;
}

static void backend_cb(const struct dp_local *l, void *arg)
{
	struct bypass *b = arg;
	struct nl_cbs cbs = {.route_cb = hop_cb, .arg = b};

	if (b->ifindex || !l->live || l->ifindex || !memcmp(l->addr, b->backend.b, sizeof(l->addr)))
		return;
	memcpy(b->backend.b, l->addr, sizeof(l->addr));
	/* Without a route no reply leaves at all. */
	(void)nl_route_match(b->k->nl, 0, &b->backend,
			     &b->k->host->far_address[!ip_is_v4(&b->backend)], &cbs);
}

void keeper_extra_check(struct keeper *k)
{
	char name[IF_NAMESIZE], addr[IP_TEXT_MAX], text[sizeof(k->host->bypass)] = "";
	struct bypass b = {.k = k};

	if (has_unwatched(k))
		dp_each_local(k->dp, backend_cb, &b);
	if (b.ifindex && if_indextoname((unsigned int)b.ifindex, name))
		snprintf(text, sizeof(text),
			 "replies from the backend address %s are routed to %s, where they bypass "
			 "the load balancer",
			 ip_text(&b.backend, addr), name);
	if (text[0] && strcmp(text, k->host->bypass) != 0)
		keeper_log("warn", "default_not_uplink", "if=%s text=\"%s\"", name, text);
	memcpy(k->host->bypass, text, sizeof(text));
}
