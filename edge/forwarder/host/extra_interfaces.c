/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/host/extra_interfaces.c - interfaces that edge.conf does not name, and that a backend's reply may still be routed to.
 *
 * An Ethernet interface with a global address or a default route gets an uplink's TC programs, which
 * intercept such replies. Replies to clients never leave through it. Other kinds of interface cannot
 * have the programs, so a backend whose replies go there is reported.
 */
#include "edge/base/array.h"
#include "edge/base/log.h"
#include "edge/forwarder/internal.h"

#include <linux/if_arp.h>
#include <linux/rtnetlink.h>
#include <stdlib.h>
#include <string.h>

/* ---- which interfaces */

static int by_ifindex(const void *a, const void *b)
{
	return *(const int *)a - *(const int *)b;
}

static bool has(const struct keeper_ifindexes *set, int ifindex)
{
	return set->count && bsearch(&ifindex, set->at, set->count, sizeof(int), by_ifindex);
}

static bool is_routed(const struct keeper *k, int ifindex)
{
	for (size_t i = 0; i < k->default_count; i++)
		if (k->defaults[i].oif == ifindex)
			return true;
	return has(&k->addressed, ifindex);
}

bool keeper_extra_wants(const struct keeper *k, const struct nl_link *l)
{
	return l->is_up && l->kind == ARPHRD_ETHER && l->is_arp && is_routed(k, l->ifindex);
}

static void address_cb(const struct nl_addr *a, void *arg)
{
	struct keeper_ifindexes *set = arg;

	if (!a->is_global || a->ifindex == DP_LOOPBACK_IFINDEX ||
	    (set->count && set->at[set->count - 1] == a->ifindex))
		return;
	if (!ARRAY_GROW(&set->at, set->count, &set->room))
		return; /* the next change of an address tries again */
	set->at[set->count++] = a->ifindex;
}

static void review(struct keeper *k, int ifindex)
{
	struct nl_link l;

	if (nl_link_get(k->nl, ifindex, &l) == 0) /* if it has gone, its event follows */
		keeper_if_event(&l, k);
}

static void read_addresses(struct keeper *k)
{
	struct keeper_ifindexes now = {}, old = k->addressed;
	struct nl_cbs cbs = {.addr_cb = address_cb, .arg = &now};

	if (nl_dump_addrs(k->nl, 0, &cbs) < 0) {
		free(now.at); /* keeper_own_addrs() reports the same failure */
		return;
	}
	if (now.count)
		qsort(now.at, now.count, sizeof(int), by_ifindex);
	k->addressed = now;
	for (size_t i = 0; i < now.count; i++)
		if ((!i || now.at[i] != now.at[i - 1]) && !has(&old, now.at[i]) &&
		    !keeper_if_find(k, now.at[i]))
			review(k, now.at[i]);
	free(old.at);
}

void keeper_extra_update(struct keeper *k)
{
	if (k->is_own_dirty)
		read_addresses(k);
	for (size_t i = 0; i < k->default_count && k->is_routes_dirty; i++) {
		const struct keeper_if *out = keeper_if_find(k, k->defaults[i].oif);

		if (!out || out->is_guest_bridge)
			review(k, k->defaults[i].oif);
	}
	/* An interface that loses its role is replaced by the last one, which has had its turn. */
	for (size_t n = k->if_count; n-- > 0;)
		if (k->ifs[n].is_extra && !is_routed(k, k->ifs[n].ifindex))
			review(k, k->ifs[n].ifindex);
}

/* ---- replies that no program sees */

static bool is_watched(struct keeper *k, int ifindex)
{
	const struct keeper_if *i = keeper_if_find(k, ifindex);

	return i && i->attached;
}

static bool has_unwatched(struct keeper *k)
{
	for (size_t i = 0; i < k->default_count; i++)
		if (!is_watched(k, k->defaults[i].oif))
			return true;
	for (size_t i = 0; i < k->addressed.count; i++)
		if (!is_watched(k, k->addressed.at[i]))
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
	(void)nl_route_match(b->k->nl, 0, &b->backend, &b->k->far_address[!ip_is_v4(&b->backend)],
			     &cbs);
}

void keeper_extra_check(struct keeper *k)
{
	char name[IF_NAMESIZE], addr[IP_TEXT_MAX], text[sizeof(k->bypass)] = "";
	struct bypass b = {.k = k};

	if (has_unwatched(k))
		dp_each_local(k->dp, backend_cb, &b);
	if (b.ifindex && if_indextoname((unsigned int)b.ifindex, name))
		snprintf(text, sizeof(text),
			 "replies from the backend address %s are routed to %s, where they bypass "
			 "the load balancer",
			 ip_text(&b.backend, addr), name);
	if (text[0] && strcmp(text, k->bypass) != 0)
		keeper_log("warn", "default_not_uplink", "if=%s text=\"%s\"", name, text);
	memcpy(k->bypass, text, sizeof(text));
}
