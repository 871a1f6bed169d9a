/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/paths/detours.c - reads the input of keeper_want_detours(), and applies its result. */
#include "edge/forwarder/paths/paths.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <linux/neighbour.h>

#include "edge/base/array.h"
#include "edge/base/log.h"
#include "edge/forwarder/vip/vip.h"

/* ---- reading */

static void backend_cb(const struct dp_local *l, void *arg)
{
	struct keeper_routing *in = arg;
	struct ip_addr addr;

	memcpy(addr.b, l->addr, sizeof(addr.b));
	in->has_node_ports[!ip_is_v4(&addr)] |= l->live && l->is_node_port;
	for (size_t i = 0; l->live && !l->ifindex && i < l->range_count && i < DP_RANGES_MAX; i++)
		keeper_ports_add(&in->ports[!ip_is_v4(&addr)], l->range_lo[i], l->range_hi[i]);
}

/* Appends the routes of a table, unless the snapshot has them or they are too many. */
static int read_table(struct keeper *k, struct snapshot *s, uint32_t table, uint8_t protocol)
{
	struct snapshot t = {};

	for (size_t i = 0; i < s->route_count; i++)
		if (s->route[i].table == table)
			return 0;
	int rc = SNAPSHOT_READ(k->nl, &t, .table = table, .protocol = protocol);

	for (size_t i = 0; i < t.route_count && rc == 0; i++)
		if (ARRAY_GROW(&s->route, s->route_count, &s->route_room))
			s->route[s->route_count++] = t.route[i];
		else
			rc = -ENOMEM;
	snapshot_done(&t);
	return rc == -E2BIG ? 0 : rc;
}

/* A gateway without a neighbour entry may be dead too. Detoured replies do not renew a failed entry, so the kernel soon deletes it. */
static bool may_gateway_be_dead(struct keeper *k, const struct nl_route *r)
{
	size_t i = keeper_gw_index(&k->facts, r->oif, &r->gateway);
	struct nl_neigh n;

	if (i < k->facts.gw_count)
		return k->facts.gw[i].is_placeholder;
	return nl_neigh_get(k->nl, r->oif, &r->gateway, &n) < 0 || n.state == NUD_NONE ||
	       (n.state & (NUD_FAILED | NUD_INCOMPLETE));
}

static void port_cb(uint16_t port, void *arg)
{
	keeper_ports_add(arg, port, port);
}

static int add_vip(const struct dp_fds *fds, const struct ip_addr *addr, struct keeper_routing *in)
{
	struct dp_vip vip;
	bool is_shared = !keeper_vip_read(fds, addr, &vip) && (vip.flags & DP_VIP_SHARED);

	if (!ARRAY_GROW(&in->vip, in->vip_count, &in->vip_room))
		return -ENOMEM;
	in->vip[in->vip_count++] = (struct keeper_routed_vip){*addr, is_shared};
	return is_shared ? keeper_vip_each_port(fds, &vip, port_cb,
						&in->shared_ports[!ip_is_v4(addr)])
			 : 0;
}

/* Is it one of the rules that the kernel starts with? */
static bool is_builtin(const struct nl_rule *r)
{
	return (r->priority == 0 && r->table == RT_TABLE_LOCAL) ||
	       (r->priority == 32766 && r->table == RT_TABLE_MAIN) ||
	       (r->priority == 32767 && r->table == RT_TABLE_DEFAULT);
}

static int read_routing(struct keeper *k, struct keeper_routing *in)
{
	struct snapshot *s = &in->seen;
	int rc = SNAPSHOT_READ(k->nl, s, .rules = true), vips = dp_map_fd(k->dp, "dp_vipmap");
	struct ip_addr vip;

	keeper_lost_replies_read(k);
	for (size_t i = 0; i < s->rule_count; i++)
		k->paths->uses_rules[s->rule[i].family == AF_INET6] |= !is_builtin(&s->rule[i]);
	memcpy(in->uses_rules, k->paths->uses_rules, sizeof(in->uses_rules));
	in->has_senders = dp_has_senders(k->dp);
	dp_each_local(k->dp, backend_cb, in);
	for (size_t i = 0; i < s->rule_count && rc == 0; i++)
		if (keeper_rule_is_plain(&s->rule[i]) &&
		    in->ports[s->rule[i].family == AF_INET6].count)
			rc = read_table(k, s, s->rule[i].table, 0);
	for (size_t i = 0; i < s->route_count; i++)
		if (!ip_is_zero(&s->route[i].gateway))
			s->route[i].is_down |= may_gateway_be_dead(k, &s->route[i]);
	while (rc == 0 && (k->want.mesh_default[0] || k->want.mesh_default[1]) &&
	       in->vip_count < NL_ROUTES_MAX &&
	       bpf_map_get_next_key(vips, in->vip_count ? &vip : NULL, &vip) == 0)
		rc = add_vip(dp_fds(k->dp), &vip, in);
	return rc;
}

/* ---- applying. A failed change does not keep the others from being made. */

static void note(int *first_err, int rc)
{
	if (!*first_err)
		*first_err = rc;
}

static bool is_same_way(const struct nl_route *a, const struct nl_route *b)
{
	return a->kind == b->kind && (a->kind == RTN_THROW || a->oif == b->oif) &&
	       a->prog_id == b->prog_id && ip_equal(&a->gateway, &b->gateway) &&
	       ip_equal(&a->src, &b->src);
}

static int read_detours(struct keeper *k, const struct snapshot *rules, struct snapshot *have)
{
	int rc = 0;

	for (size_t i = 0; i < rules->rule_count && rc == 0; i++)
		if (rules->rule[i].is_detour && rules->rule[i].table != RT_TABLE_MAIN)
			rc = read_table(k, have, rules->rule[i].table, NL_PROTO_INTERNAL);
	return rc;
}

/* A throw route comes before the detour that covers it, and goes after it. */
static int set_routes(struct keeper *k, const struct snapshot *have, const struct snapshot *want)
{
	int rc = 0;

	for (int pass = 0; pass < 2; pass++) {
		for (size_t i = 0; i < want->route_count; i++) {
			struct nl_route r = want->route[i], *old = keeper_route_find(have, &r);

			r.prog_fd = dp_prog_fd(k->dp, "dp_detour");
			if ((r.kind == RTN_THROW) != pass && !(old && is_same_way(old, &r)))
				note(&rc, nl_route_put(k->nl, &r));
		}
		for (size_t i = 0; i < have->route_count; i++)
			if ((have->route[i].kind == RTN_THROW) == pass &&
			    !keeper_route_find(want, &have->route[i]))
				note(&rc, nl_route_del(k->nl, &have->route[i]));
	}
	return rc;
}

static bool has_rule(const struct snapshot *s, const struct nl_rule *r)
{
	for (size_t i = 0; i < s->rule_count; i++)
		if (!memcmp(&s->rule[i], r, NL_RULE_KEY_BYTES))
			return true;
	return false;
}

/* Has another program added a rule with the same priority after ours? Ours must then be added again, behind it. */
static bool is_too_early(const struct snapshot *s, const struct nl_rule *r)
{
	for (const struct nl_rule *o = r; o < s->rule + s->rule_count; o++)
		if (!o->is_detour && o->family == r->family && o->priority == r->priority)
			return true;
	return false;
}

static int set_rules(struct keeper *k, const struct snapshot *have, const struct snapshot *want)
{
	int rc = 0;

	for (size_t i = 0; i < want->rule_count; i++)
		if (!has_rule(have, &want->rule[i]))
			note(&rc, nl_rule_add(k->nl, &want->rule[i]));
	for (size_t i = 0; i < have->rule_count; i++)
		if (have->rule[i].is_detour &&
		    (!has_rule(want, &have->rule[i]) || is_too_early(have, &have->rule[i])))
			note(&rc, nl_rule_del(k->nl, &have->rule[i]));
	return rc;
}

/* Logs changes, and deletes the default route that older versions kept in the main table. */
static void follow_default(struct keeper *k, size_t is_v6)
{
	const struct nl_route old = {.family = is_v6 ? AF_INET6 : AF_INET,
				     .kind = RTN_UNICAST,
				     .protocol = NL_PROTO_INTERNAL,
				     .oif = (int)k->want.host.mesh_ifindex,
				     .metric = KEEPER_METRIC_MESH};
	const char *name = is_v6 ? "ipv6" : "ipv4";

	if (k->want.mesh_default[is_v6] == k->paths->mesh_default[is_v6])
		return;
	k->paths->mesh_default[is_v6] = k->want.mesh_default[is_v6];
	if (k->want.mesh_default[is_v6])
		keeper_log("info", "mesh_default_added", "family=%s if=%s", name,
			   k->cfg.mesh_device);
	else
		keeper_log("info", "mesh_default_removed", "family=%s", name);
	(void)nl_route_del(k->nl, &old); /* fails only without IPv6 or a mesh device */
}

void keeper_detours_apply(struct keeper *k)
{
	struct keeper_routing in = {.prog_id = dp_prog_id(dp_prog_fd(k->dp, "dp_detour"))};
	struct snapshot want = {}, have = {};

	if (dp_is_waiting(k->dp))
		return; /* the maps of the running programs are not ours */
	int rc = read_routing(k, &in);

	k->facts.has_dead_end = keeper_want_detours(&k->facts, &k->want, &in, &want);
	keeper_want(&k->facts, &k->want);
	note(&rc, want.is_short ? -ENOMEM : read_detours(k, &want, &have));
	note(&rc, read_detours(k, &in.seen, &have));
	if (rc == 0) {
		rc = set_routes(k, &have, &want);
		note(&rc, set_rules(k, &in.seen, &want));
		follow_default(k, false);
		follow_default(k, true);
	}
	if (rc < 0 && rc != k->paths->detours_err)
		keeper_log("warn", "mesh_default_failed",
			   "text=\"cannot set the detours for replies: %s\"", strerror(-rc));
	k->paths->detours_err = rc;
	snapshot_done(&in.seen);
	snapshot_done(&want);
	snapshot_done(&have);
	free(in.vip);
}

int keeper_detours_remove(struct keeper *k)
{
	struct snapshot have = {};
	int rc = SNAPSHOT_READ(k->nl, &have, .rules = true);

	note(&rc, set_rules(k, &have, &(struct snapshot){}));
	snapshot_done(&have);
	return rc;
}
