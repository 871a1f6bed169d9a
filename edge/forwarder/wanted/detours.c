/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/wanted/detours.c - the rules and routes that bring a reply to a program where the host's routes would lose it.
 *
 * Each routing table has a detour table, which packets from the backends' ports consult just before it. See docs/adr/0028-detours.md.
 */
#include "edge/forwarder/wanted/wanted.h"

#include <netinet/in.h>
#include <sys/param.h>

#include "edge/base/array.h"

#define MESH_TABLE KEEPER_DETOUR_TABLE(0) /* a default route into the mesh device */
#define VIP_TABLE KEEPER_DETOUR_TABLE(RT_TABLE_LOCAL)
#define SHARED_TABLE KEEPER_DETOUR_TABLE(RT_TABLE_COMPAT)
#define LAST_PRIORITY 4000000000u
/* wg-quick needs two free priorities above 0 before the first rule. Otherwise its rules swap places. */
#define FIRST_PRIORITY 3u
#define SERVER_PORT_MAX 32767 /* the last one below Linux's ephemeral ports */

static const struct nl_rule last = {.table = MESH_TABLE, .priority = LAST_PRIORITY};
/* The kernel stores a path MTU by a lookup without ports. This rule also lets the reverse path filter follow the detours: the
 * kernel reads the ports of incoming packets only while a rule has ports and no "iif lo". */
static const struct nl_rule portless = {
	.table = MESH_TABLE, .priority = LAST_PRIORITY, .is_portless = true};

/* The work for one family. */
struct detours {
	const struct keeper_facts *f;
	const struct keeper_routing *in;
	const struct keeper_ports *ports;
	struct nl_route to_mesh;
	struct snapshot *out;
};

void keeper_ports_add(struct keeper_ports *p, uint16_t lo, uint16_t hi)
{
	uint16_t *nearest = p->range[0];
	int least = INT_MAX;

	hi = MIN(hi, NL_RULE_PORT_MAX);
	if (!lo || lo > hi)
		return;
	for (size_t i = 0; i < p->count; i++) {
		int gap = MAX(lo - p->range[i][1], p->range[i][0] - hi);

		if (gap < least) {
			least = gap;
			nearest = p->range[i];
		}
	}
	if (least > 1 && p->count < KEEPER_PORT_RANGES_MAX) {
		nearest = p->range[p->count++];
		nearest[0] = nearest[1] = lo;
	}
	nearest[0] = MIN(nearest[0], lo);
	nearest[1] = MAX(nearest[1], hi);
}

/* ---- routes */

struct nl_route *keeper_route_find(const struct snapshot *s, const struct nl_route *r)
{
	for (size_t i = 0; i < s->route_count; i++) {
		struct nl_route *o = &s->route[i];

		if (o->table == r->table && o->family == r->family && o->dst_bits == r->dst_bits &&
		    o->metric == r->metric && ip_equal(&o->dst, &r->dst))
			return o;
	}
	return NULL;
}

static void add_route(struct snapshot *s, struct nl_route r)
{
	if (keeper_route_find(s, &r))
		return;
	if (ARRAY_GROW(&s->route, s->route_count, &s->route_room))
		s->route[s->route_count++] = r;
	else
		s->is_short = true;
}

static bool is_dead_end(const struct nl_route *r)
{
	return !nl_route_is_own(r) &&
	       (r->kind == RTN_BLACKHOLE || r->kind == RTN_UNREACHABLE || r->kind == RTN_PROHIBIT);
}

/* Could a reply wait on this route for a neighbour that never responds? */
static bool may_wait(const struct detours *d, const struct nl_route *r)
{
	const struct keeper_if *out = keeper_if_find(d->f, r->oif);
	bool is_link_local = r->dst.b[0] >= 0xfe;

	return r->kind == RTN_UNICAST && !r->is_special && !r->is_multipath && !is_link_local &&
	       out && out->is_arp && (r->is_down || ip_is_zero(&r->gateway));
}

static struct nl_route detour_of(const struct detours *d, const struct nl_route *r)
{
	struct nl_route detour = d->to_mesh;

	detour.table = KEEPER_DETOUR_TABLE(r->table);
	detour.dst = r->dst;
	detour.dst_bits = r->dst_bits;
	detour.metric = r->metric;
	if (may_wait(d, r)) {
		detour.oif = r->oif;
		detour.gateway = r->gateway;
		detour.src = r->src;
		detour.prog_id = d->in->prog_id;
	} else if (!is_dead_end(r)) {
		detour.kind = RTN_THROW;
		detour.oif = 0;
	}
	return detour;
}

static bool covers(const struct nl_route *wide, const struct nl_route *r)
{
	struct ip_prefix p = {wide->dst,
			      (uint8_t)(wide->dst_bits + (r->family == AF_INET ? 96 : 0))};

	return wide->table == r->table && wide->family == r->family &&
	       wide->dst_bits <= r->dst_bits && (!wide->dst_bits || ip_in_prefix(&r->dst, &p));
}

/* A working route inside a detour's prefix becomes a throw route, so that it stays in force. False: the table needs no detour. */
static bool add_table(const struct detours *d, uint32_t table, bool *has_dead_end)
{
	const struct snapshot *s = &d->in->seen;
	bool is_needed = false;

	for (size_t i = 0; i < s->route_count; i++) {
		const struct nl_route *r = &s->route[i];

		if (r->table != table || r->family != d->to_mesh.family ||
		    !(is_dead_end(r) || may_wait(d, r)))
			continue;
		is_needed = true;
		*has_dead_end |= is_dead_end(r);
		for (size_t n = 0; n < s->route_count; n++)
			if (covers(r, &s->route[n]))
				add_route(d->out, detour_of(d, &s->route[n]));
	}
	return is_needed;
}

/* ---- rules */

bool keeper_rule_is_plain(const struct nl_rule *r)
{
	return !r->is_own && !r->is_detour && !r->is_special && r->table != RT_TABLE_LOCAL &&
	       r->priority > FIRST_PRIORITY && (!r->iif[0] || !strcmp(r->iif, "lo"));
}

static void add_rule(const struct detours *d, struct nl_rule r)
{
	r.family = d->to_mesh.family;
	r.is_detour = true;
	if (ARRAY_GROW(&d->out->rule, d->out->rule_count, &d->out->rule_room))
		d->out->rule[d->out->rule_count++] = r;
	else
		d->out->is_short = true;
	if (r.table == MESH_TABLE)
		add_route(d->out, d->to_mesh);
}

static void add_port_rules(const struct detours *d, struct nl_rule r)
{
	memcpy(r.iif, "lo", sizeof("lo"));
	for (size_t i = 0; i < d->ports->count; i++) {
		memcpy(r.sport, d->ports->range[i], sizeof(r.sport));
		add_rule(d, r);
	}
}

/* Does the rule reject most clients, as the kill switch of a VPN does? */
static bool is_kill_switch(const struct detours *d, const struct nl_rule *rule)
{
	for (size_t i = 0; rule->table && i < d->in->seen.route_count; i++) {
		const struct nl_route *r = &d->in->seen.route[i];

		if (r->table == rule->table && r->family == rule->family && is_dead_end(r) &&
		    r->dst_bits <= KEEPER_WIDE_BITS)
			return true;
	}
	return !rule->table && rule->dst_bits <= KEEPER_WIDE_BITS;
}

/* The host routes a pod's reply while it still has the pod's port, so this rule also matches traffic between pods. Narrow dead
 * ends get no such rule: network plugins put each new pod's route inside one, and its detour would be late. */
static void add_pod_rule(const struct detours *d, struct nl_rule r)
{
	if (!d->in->has_node_ports[r.family == AF_INET6] || r.iif[0] || !is_kill_switch(d, &r))
		return;
	r.table = KEEPER_DETOUR_TABLE(r.table);
	r.sport[0] = 1;
	r.sport[1] = SERVER_PORT_MAX;
	add_rule(d, r);
}

/* The kernel puts a new rule last among those of its priority, so priority P - 1 is just before the first rule of priority P.
 * Returns whether a route or rule rejects replies. */
static bool precede_rules(const struct detours *d, const uint8_t mesh_addr[16])
{
	struct nl_rule gossip = {.table = RT_TABLE_MAIN,
				 .src_bits = d->to_mesh.family == AF_INET ? 32 : 128,
				 .min_bits = KEEPER_WIDE_BITS + 1};
	bool has_dead_end = false;
	uint32_t previous = 0;

	memcpy(gossip.src.b, mesh_addr, sizeof(gossip.src.b));
	for (size_t i = 0; i < d->in->seen.rule_count; i++) {
		struct nl_rule r = d->in->seen.rule[i];

		if (r.family != d->to_mesh.family || r.is_detour || r.priority == previous)
			continue;
		previous = r.priority;
		if (!keeper_rule_is_plain(&r))
			continue;
		r.priority--;
		/* A table that all packets consult before the main table would take gossip too. */
		if (!gossip.priority && !r.src_bits && !r.dst_bits) {
			gossip.priority = r.priority;
			if (r.table != RT_TABLE_MAIN && !ip_is_zero(&gossip.src))
				add_rule(d, gossip);
		}
		if (!d->ports->count || (r.table && !add_table(d, r.table, &has_dead_end)))
			continue;
		has_dead_end |= !r.table;
		add_pod_rule(d, r);
		r.table = KEEPER_DETOUR_TABLE(r.table);
		add_port_rules(d, r);
	}
	return has_dead_end;
}

/* The other ports of a shared address belong to its host, which the mesh does not lead to. */
static void add_vips(const struct detours *d, bool is_v4)
{
	const struct keeper_ports *shared = &d->in->shared_ports[!is_v4];
	struct nl_rule rule = {.table = VIP_TABLE, .priority = LAST_PRIORITY};
	struct nl_route route = d->to_mesh;

	for (size_t i = 0; i < d->in->vip_count; i++) {
		const struct keeper_routed_vip *vip = &d->in->vip[i];

		if (ip_is_v4(&vip->addr) != is_v4 || (vip->is_shared && !shared->count))
			continue;
		route.table = vip->is_shared ? SHARED_TABLE : VIP_TABLE;
		route.dst = vip->addr;
		route.dst_bits = is_v4 ? 32 : 128;
		add_route(d->out, route);
	}
	if (route.dst_bits)
		add_rule(d, rule);
	rule.table = SHARED_TABLE;
	for (size_t i = 0; i < shared->count; i++) {
		memcpy(rule.dport, shared->range[i], sizeof(rule.dport));
		add_rule(d, rule);
	}
}

/* Without a default route, only these packets get one. The host's own connections still fail at once. */
static void replace_default(const struct detours *d, int uplink_ifindex)
{
	struct ip_addr own = keeper_address_of(d->f, uplink_ifindex, d->to_mesh.family);
	struct nl_rule servers = last, errors = last, senders = last;
	bool is_v4 = d->to_mesh.family == AF_INET;

	/* A new backend replies before edgefwd has seen its port. */
	servers.sport[0] = 1;
	servers.sport[1] = SERVER_PORT_MAX;
	if (!ip_is_zero(&own))
		add_rule(d, servers);
	memcpy(errors.iif, "lo", sizeof("lo"));
	errors.l4_proto = is_v4 ? IPPROTO_ICMP : IPPROTO_ICMPV6;
	if (d->ports->count)
		add_rule(d, errors);
	senders.mark = DP_SENDER_MARK;
	if (d->in->has_senders && !is_v4)
		add_rule(d, senders);
	add_vips(d, is_v4);
}

/* Has an administrator put a range of addresses on a link? Many providers need such a route for the gateway alone. */
static bool is_added_subnet(const struct detours *d, const struct nl_route *r)
{
	return (r->protocol == RTPROT_BOOT || r->protocol == RTPROT_STATIC) &&
	       r->dst_bits < (r->family == AF_INET ? 32 : 128) && ip_is_zero(&r->gateway) &&
	       may_wait(d, r);
}

/* A family's first rule slows all its route lookups until the next boot, so rules wait until they are needed. */
static bool needs_rules(const struct detours *d, const struct keeper_wanted *w, bool is_v6)
{
	for (size_t i = 0; i < d->in->seen.route_count; i++) {
		const struct nl_route *r = &d->in->seen.route[i];

		if (r->family == d->to_mesh.family && (is_dead_end(r) || is_added_subnet(d, r)))
			return true;
	}
	return d->in->uses_rules[is_v6] || w->mesh_default[is_v6];
}

bool keeper_want_detours(const struct keeper_facts *f, const struct keeper_wanted *w,
			 const struct keeper_routing *in, struct snapshot *out)
{
	const struct keeper_if *mesh = keeper_if_mesh(f);
	bool has_dead_end[2] = {};

	for (size_t i = 0; i < 2 && mesh && mesh->is_up && !f->cfg->is_fabric; i++) {
		const struct nl_route to_mesh = {.family = i ? AF_INET6 : AF_INET,
						 .kind = RTN_UNICAST,
						 .protocol = NL_PROTO_INTERNAL,
						 .table = MESH_TABLE,
						 .oif = mesh->ifindex,
						 .metric = KEEPER_METRIC_MESH};
		const struct detours d = {f, in, &in->ports[i], to_mesh, out};

		if (!needs_rules(&d, w, i))
			continue;
		has_dead_end[i] = precede_rules(&d, i ? w->host.mesh_addr6 : w->host.mesh_addr4);
		add_port_rules(&d, last);
		if (d.ports->count && (w->mesh_default[i] || has_dead_end[i]))
			add_rule(&d, portless);
		if (w->mesh_default[i])
			replace_default(&d, (int)w->host.uplink_ifindex);
	}
	return has_dead_end[0];
}
