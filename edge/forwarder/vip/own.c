/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/vip/own.c - this machine as a client of VIPs: its addresses for the programs, and on an edge a way around the
 * announce routes.
 *
 * An announce route is a blackhole, for this machine's own packets too. So each VIP that has one has another route in a table of
 * ours: a copy of the default route. Rules lead there what this machine sends, and what comes from its guests and VPN users; our programs
 * take it on its way out. What comes from outside never gets there: the network might send it back, for ever.
 */
#include "edge/base/log.h"
#include "edge/forwarder/vip/vip.h"

#include <linux/rtnetlink.h>
#include <string.h>

#include "bpf/abi/dp_hash.h"

/* ---- routes */

static bool is_default_same(const struct nl_route *a, const struct nl_route *b)
{
	return a->oif == b->oif && ip_equal(&a->gateway, &b->gateway) && ip_equal(&a->src, &b->src);
}

/* This machine's address on the VIP's own subnet, if the route leaves by another interface. Otherwise the route's source. */
static struct ip_addr source_for(const struct snapshot *seen, const struct nl_route *r,
				 const struct ip_addr *vip)
{
	for (const struct nl_addr *a = seen->addr; a < seen->addr + seen->addr_count; a++)
		if (a->is_global && ip_in_prefix(vip, &(struct ip_prefix){a->addr, a->bits}))
			return a->ifindex == r->oif ? r->src : a->addr;
	return r->src;
}

void keeper_own_follow(struct keeper *k, struct keeper_vip *v)
{
	bool is_v4 = ip_is_v4(&v->addr);
	uint32_t round = v->metric ? k->vip->own_round[!is_v4] : 0;
	struct nl_route r = {.family = is_v4 ? AF_INET : AF_INET6,
			     .kind = RTN_UNICAST,
			     .protocol = NL_PROTO_INTERNAL,
			     .table = KEEPER_OWN_TABLE,
			     .dst = v->addr,
			     .dst_bits = is_v4 ? 32 : 128,
			     .metric = KEEPER_METRIC_VIP};
	char text[IP_TEXT_MAX];

	if (v->own_round == round)
		return;
	if (round) {
		r.oif = k->vip->own_default[!is_v4].oif;
		r.gateway = k->vip->own_default[!is_v4].gateway;
		r.src = source_for(&k->facts.seen, &k->vip->own_default[!is_v4], &v->addr);
	}
	int rc = round ? nl_route_put(k->nl, &r) : nl_route_del(k->nl, &r);

	if (rc < 0 && rc != k->vip->own_err)
		keeper_log("warn", "own_route_failed", "vip=%s text=\"%s\"",
			   ip_text(&v->addr, text), strerror(-rc));
	k->vip->own_err = rc;
	if (rc < 0)
		return;
	v->own_round = round;
	if (round && !k->vip->has_own_rules)
		keeper_own_rules(k);
}

void keeper_own_routes(struct keeper *k)
{
	const struct keeper_if *mesh = keeper_if_mesh(&k->facts);
	int fallback = mesh && mesh->is_up && !k->cfg.is_fabric ? mesh->ifindex : 0;

	for (size_t i = 0; i < 2; i++) {
		const struct nl_route *d = keeper_default(&k->facts, i ? AF_INET6 : AF_INET);
		struct nl_route now = d ? *d : (struct nl_route){.oif = fallback};

		/* The kernel takes routes away with their interface or address: then the defaults are read again, too. */
		if (!k->due.own_routes && !k->due.addrs &&
		    is_default_same(&now, &k->vip->own_default[i]))
			continue;
		k->vip->own_default[i] = now;
		k->vip->own_round[i] = now.oif ? ++k->vip->own_rounds : 0;
	}
	for (size_t i = 0; i < k->vip->count; i++)
		keeper_own_follow(k, &k->vip->entry[i]);
	if (k->due.own_routes && k->vip->has_own_rules)
		keeper_own_rules(k); /* a bridge may have come or gone */
}

/* ---- rules */

static bool has_rule(const struct nl_rule *list, size_t count, const struct nl_rule *r)
{
	for (size_t i = 0; i < count; i++)
		if (list[i].is_own && list[i].family == r->family && list[i].table == r->table &&
		    list[i].dst_bits == r->dst_bits && list[i].priority == r->priority &&
		    ip_equal(&list[i].dst, &r->dst) && !strcmp(list[i].iif, r->iif))
			return true;
	return false;
}

static int set_rules(struct nl *nl, const struct nl_rule *want, size_t count)
{
	struct snapshot s = {};
	int rc = SNAPSHOT_READ(nl, &s, .rules = true);

	for (size_t i = 0; rc == 0 && i < s.rule_count; i++)
		if (s.rule[i].is_own && !has_rule(want, count, &s.rule[i]))
			rc = nl_rule_del(nl, &s.rule[i]);
	for (size_t i = 0; rc == 0 && i < count; i++)
		if (!has_rule(s.rule, s.rule_count, &want[i]))
			rc = nl_rule_add(nl, &want[i]);
	snapshot_done(&s);
	return rc;
}

void keeper_own_rules(struct keeper *k)
{
	bool has_vip = false;

	for (size_t i = 0; i < k->vip->count && !has_vip; i++)
		has_vip = k->vip->entry[i].metric;
	size_t over = has_vip ? k->want.rules_over : 0;

	if (over != k->vip->own_over && over)
		keeper_log("warn", "own_rules_full",
			   "over=%zu text=\"too many routing rules are needed; containers on some "
			   "bridges cannot reach VIPs\"",
			   over);
	k->vip->own_over = over;
	int rc = set_rules(k->nl, k->want.rule, has_vip ? k->want.rule_count : 0);

	if (rc < 0 && rc != k->vip->own_rules_err)
		keeper_log("warn", "own_rules_failed", "text=\"%s\"", strerror(-rc));
	k->vip->own_rules_err = rc;
	k->vip->has_own_rules = has_vip && rc == 0;
}

void keeper_own_split(struct nl *nl)
{
	const struct nl_rule r = {.family = AF_INET,
				  .table = KEEPER_OWN_TABLE,
				  .dst_bits = 32,
				  .priority = KEEPER_OWN_PRIORITY,
				  .dst = {.b = {[10] = 0xff, [11] = 0xff}},
				  .iif = "lo"};

	if (nl_rule_add(nl, &r) == 0)
		(void)nl_rule_del(nl, &r); /* else keeper_own_rules() does */
}

int keeper_own_remove(struct keeper *k)
{
	return set_rules(k->nl, NULL, 0);
}

/* ---- addresses */

/* False: all slots that the address may take are in use. */
static bool place(struct ip_addr slot[DP_OWN_SLOTS], const struct ip_addr *addr)
{
	for (uint32_t i = 0; i < DP_OWN_TRIES; i++) {
		struct ip_addr *own = &slot[(dp_vip_slot(addr->b) + i) & (DP_OWN_SLOTS - 1)];

		if (ip_is_zero(own))
			*own = *addr;
		if (ip_equal(own, addr))
			return true;
	}
	return false;
}

void keeper_own_addrs(struct keeper *k)
{
	struct ip_addr slot[DP_OWN_SLOTS] = {};
	int rc = k->host->addrs_err;
	size_t over = 0;

	if (!k->due.addrs)
		return;
	for (size_t i = 0; i < k->facts.seen.addr_count; i++)
		over += k->facts.seen.addr[i].is_global &&
			!place(slot, &k->facts.seen.addr[i].addr);
	for (uint32_t i = 0; rc == 0 && i < DP_OWN_SLOTS; i++) {
		struct dp_own old, now = {};

		memcpy(now.addr, slot[i].b, sizeof(now.addr));
		rc = dp_array_get(k->dp, "dp_own", i, &old);
		if (rc == 0 && memcmp(old.addr, now.addr, sizeof(old.addr)))
			rc = dp_array_set(k->dp, "dp_own", i, &now);
	}
	if (rc < 0 || over)
		keeper_log("warn", "own_addresses", "over=%zu text=\"%s\"", over,
			   rc < 0 ? strerror(-rc)
				  : "this node has too many addresses; VIP traffic from the extra "
				    "ones is routed normally");
	k->due.addrs = rc < 0;
}
