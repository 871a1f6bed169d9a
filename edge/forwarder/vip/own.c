/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/vip/own.c - this machine as a client of VIPs: its addresses for the programs, and on an edge a way around the
 * announce routes.
 *
 * An announce route is a blackhole, for this machine's own packets too. So each VIP that has one also has a copy of the default route
 * in the local table, which the kernel consults first without a routing rule. Our programs take the packet on its way out. A guard
 * on that route drops packets from outside, because the network might send them back. See docs/adr/0019-own-packets.md.
 *
 * A whole prefix may contain other hosts, whose more specific routes must stay in force. Its way around the blackhole is therefore in
 * the main table: a route for each half of the prefix, copied from the route that the blackhole hides.
 */
#include "edge/base/log.h"
#include "edge/forwarder/vip/vip.h"

#include <bpf/bpf.h>
#include <linux/rtnetlink.h>
#include <string.h>
#include <unistd.h>

#include "bpf/abi/dp_hash.h"
#include "gossip/base/hash.h"

/* ---- the guard */

/* Loads a program that passes only this machine's packets and those from inner interfaces. Returns its descriptor or a negative errno. */
static int load_guard(const struct keeper_wanted *w)
{
	struct bpf_insn code[KEEPER_INNER_MAX + 5] = {
		{BPF_LDX | BPF_MEM | BPF_W, BPF_REG_1, BPF_REG_1,
		 .off = offsetof(struct __sk_buff, ingress_ifindex)},
		{BPF_ALU64 | BPF_MOV | BPF_K, BPF_REG_0, .imm = BPF_OK}};
	size_t count = 2;

	/* Each match jumps to the exit. The machine's own packets have the index 0. */
	for (size_t i = 0; i <= w->inner_count; i++)
		code[count++] = (struct bpf_insn){BPF_JMP | BPF_JEQ | BPF_K, BPF_REG_1,
						  .off = (int16_t)(w->inner_count - i + 1),
						  .imm = i ? w->inner[i - 1] : 0};
	code[count++] = (struct bpf_insn){BPF_ALU64 | BPF_MOV | BPF_K, BPF_REG_0, .imm = BPF_DROP};
	code[count++] = (struct bpf_insn){.code = BPF_JMP | BPF_EXIT};
	return bpf_prog_load(BPF_PROG_TYPE_LWT_XMIT, "edge_vip_guard", "Dual BSD/GPL", code, count,
			     NULL);
}

/* A hash of the inner interfaces names the guard, so that a restart changes no route. Never 0. */
static uint32_t guard_id(const struct keeper_wanted *w)
{
	return hash32(w->inner, w->inner_count * sizeof(*w->inner)) ?: 1;
}

void keeper_own_close(struct keeper *k)
{
	if (k->vip->guard_id)
		close(k->vip->guard_fd);
	k->vip->guard_id = 0;
}

static int put_guarded(struct keeper *k, struct nl_route *r)
{
	if (!k->vip->guard_id) {
		k->vip->guard_fd = load_guard(&k->want);
		if (k->vip->guard_fd < 0 && k->vip->guard_fd != k->vip->own_err)
			keeper_log("warn", "own_rules_failed", "text=\"%s\"",
				   strerror(-k->vip->guard_fd));
		if (k->vip->guard_fd < 0)
			return k->vip->guard_fd;
		k->vip->guard_id = guard_id(&k->want);
		if (k->want.inner_over)
			keeper_log("warn", "own_rules_full",
				   "over=%zu text=\"this node has too many interfaces; containers "
				   "on some bridges cannot reach VIPs\"",
				   k->want.inner_over);
	}
	r->prog_id = k->vip->guard_id;
	r->prog_fd = k->vip->guard_fd;
	return nl_route_put(k->nl, r);
}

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

struct hidden {
	struct nl_route half;  /* the lower one, without a next hop */
	struct nl_route route; /* the best foreign route that covers the prefix */
	unsigned int halves;   /* that the kernel has */
};

static bool covers(const struct nl_route *r, unsigned int bits, const struct nl_route *other)
{
	struct ip_prefix p =
		ip_prefix_of(&r->dst, (uint8_t)(bits + (r->family == AF_INET ? 96 : 0)));

	return r->family == other->family && ip_in_prefix(&other->dst, &p);
}

static void hidden_cb(const struct nl_route *r, void *arg)
{
	struct hidden *h = arg;

	if (nl_route_is_own(r))
		h->halves += r->metric == h->half.metric && r->dst_bits == h->half.dst_bits &&
			     covers(r, r->dst_bits - 1u, &h->half);
	else if (r->dst_bits > h->route.dst_bits && r->dst_bits < h->half.dst_bits &&
		 covers(r, r->dst_bits, &h->half))
		h->route = *r;
}

/* No event tells of other programs' routes, so this reads them at every tick. */
static int follow_prefix(struct keeper *k, struct keeper_vip *v, struct nl_route r, uint32_t round)
{
	unsigned int bit = 128u - v->host_bits;
	int rc = 0;

	r.table = RT_TABLE_MAIN;
	r.dst_bits = (uint8_t)(r.dst_bits - v->host_bits + 1);
	r.metric = KEEPER_METRIC_HALF;
	struct hidden h = {.half = r, .route = k->vip->own_default[r.family == AF_INET6]};
	struct nl_cbs cbs = {.route_cb = hidden_cb, .arg = &h};

	h.route.dst_bits = 0;
	if (nl_dump_own(k->nl, RT_TABLE_MAIN, 0, &cbs) < 0) {
		/* A full BGP table is too large for that: read only the subnets, and only after a change. */
		if (v->own_round == round)
			return 0;
		(void)nl_dump_own(k->nl, RT_TABLE_MAIN, RTPROT_KERNEL,
				  &cbs); /* or the default stays */
	}
	if (v->metric && (!h.route.dst_bits || h.route.kind == RTN_UNICAST)) {
		r.oif = h.route.oif;
		r.gateway = h.route.gateway;
		r.src = h.route.src;
	}
	uint32_t hop = hash32(&r.gateway, sizeof(r.gateway)) + (uint32_t)r.oif;
	/* Packets for a subnet cannot loop, and this machine may be their router. */
	bool is_subnet = h.route.dst_bits && ip_is_zero(&r.gateway);

	if (v->own_round == round && v->own_hop == hop && h.halves == (r.oif ? 2 : 0))
		return 0;
	for (int i = 0; i < 2 && !rc; i++) {
		rc = !r.oif	 ? nl_route_del(k->nl, &r)
		     : is_subnet ? nl_route_put(k->nl, &r)
				 : put_guarded(k, &r);
		r.dst.b[bit / 8] |= (uint8_t)(0x80 >> bit % 8);
	}
	v->own_hop = rc ? 0 : hop;
	return rc;
}

void keeper_own_follow(struct keeper *k, struct keeper_vip *v)
{
	bool is_v4 = ip_is_v4(&v->addr);
	uint32_t round = v->metric ? k->vip->own_round[!is_v4] : 0;
	struct nl_route r = {.family = is_v4 ? AF_INET : AF_INET6,
			     .kind = RTN_UNICAST,
			     .protocol = NL_PROTO_INTERNAL,
			     .table = RT_TABLE_LOCAL,
			     .dst = v->addr,
			     .dst_bits = is_v4 ? 32 : 128,
			     .metric = KEEPER_METRIC_VIP};
	char text[IP_TEXT_MAX];
	int rc;

	if (v->host_bits) {
		rc = follow_prefix(k, v, r, round);
	} else if (v->own_round == round) {
		return;
	} else if (round) {
		r.oif = k->vip->own_default[!is_v4].oif;
		r.gateway = k->vip->own_default[!is_v4].gateway;
		r.src = source_for(&k->facts.seen, &k->vip->own_default[!is_v4], &v->addr);
		rc = put_guarded(k, &r);
	} else {
		rc = nl_route_del(k->nl, &r);
	}
	if (rc < 0 && rc != k->vip->own_err)
		keeper_log("warn", "own_route_failed", "vip=%s text=\"%s\"",
			   ip_text(&v->addr, text), strerror(-rc));
	if (rc < 0 || v->own_round != round)
		k->vip->own_err = rc;
	if (rc == 0)
		v->own_round = round;
}

void keeper_own_routes(struct keeper *k)
{
	const struct keeper_if *mesh = keeper_if_mesh(&k->facts);
	int fallback = mesh && mesh->is_up && !k->cfg.is_fabric ? mesh->ifindex : 0;

	if (k->vip->guard_id && k->vip->guard_id != guard_id(&k->want)) {
		keeper_own_close(k);
		k->due.own_routes = true;
	}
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
