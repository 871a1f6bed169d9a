/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Which interface a VIP belongs to, and whether that interface and its gateway work. */
#include "edge/forwarder/segment/segment.h"

#include <errno.h>
#include <linux/rtnetlink.h>
#include <string.h>

const struct keeper_if *segment_interface_of(struct keeper *k, const struct ip_addr *vip)
{
	const struct subnet *net = vip ? subnets_find(&k->segment->subnets, vip) : NULL;
	const struct keeper_if *i = keeper_if_find(
		&k->facts, net ? net->ifindex : (int)k->facts.written.uplink_ifindex);

	if (i && (i->roles & DP_ROLE_PUBLIC))
		return i;
	for (size_t n = 0; n < k->facts.if_count; n++)
		if (k->facts.ifs[n].roles & DP_ROLE_PUBLIC)
			return &k->facts.ifs[n];
	return NULL;
}

static bool is_public_ethernet(const struct keeper_if *i)
{
	return i && (i->roles & DP_ROLE_PUBLIC) && i->has_mac && i->is_arp;
}

/* A configured route without a gateway gives a subnet to an interface that has no address in it. */
static int add_routed_subnets(struct keeper *k, struct subnets *to)
{
	struct snapshot s = {};
	size_t ethernets = 0;
	int rc;

	for (size_t n = 0; n < k->facts.if_count; n++)
		ethernets += is_public_ethernet(&k->facts.ifs[n]);
	if (ethernets < 2)
		return 0;
	rc = SNAPSHOT_READ(k->nl, &s, .table = RT_TABLE_MAIN, .protocol = RTPROT_BOOT);
	if (!rc)
		rc = SNAPSHOT_READ(k->nl, &s, .table = RT_TABLE_MAIN, .protocol = RTPROT_STATIC);
	for (size_t n = 0; n < s.route_count && to->count < SUBNETS_MAX; n++) {
		const struct nl_route *r = &s.route[n];
		uint8_t bits = (uint8_t)(r->dst_bits + (r->family == AF_INET ? 96 : 0));

		if (r->kind == RTN_UNICAST && r->dst_bits && ip_is_zero(&r->gateway) &&
		    is_public_ethernet(keeper_if_find(&k->facts, r->oif)))
			to->entry[to->count++] =
				(struct subnet){ip_prefix_of(&r->dst, bits), .ifindex = r->oif};
	}
	snapshot_done(&s);
	return rc;
}

void segment_read_subnets(struct keeper *k)
{
	struct subnets *known = &k->segment->subnets, now;

	if (subnets_read(k->cfg.public_if.text, k->cfg.public_if.count, &now) ||
	    add_routed_subnets(k, &now))
		return; /* the next tick tries again */
	for (size_t n = 0; n < known->count && now.count < SUBNETS_MAX; n++) {
		const struct keeper_if *i = keeper_if_find(&k->facts, known->entry[n].ifindex);

		if (i && !i->has_carrier && !subnets_find(&now, &known->entry[n].prefix.addr))
			now.entry[now.count++] = known->entry[n];
	}
	*known = now;
}

const struct keeper_if *segment_dark_interface(struct keeper *k)
{
	for (size_t n = 0; n < k->facts.if_count; n++) {
		const struct keeper_if *i = &k->facts.ifs[n];

		if (!(i->roles & DP_ROLE_PUBLIC) || i->has_carrier)
			continue;
		if (!k->vip->count && i == segment_interface_of(k, NULL))
			return i;
		for (size_t v = 0; v < k->vip->count; v++)
			if (i == segment_interface_of(k, &k->vip->entry[v].addr))
				return i;
	}
	return NULL;
}

bool segment_has_silent_gateway(struct keeper *k)
{
	for (size_t n = 0; n < k->facts.gw_count; n++) {
		const struct keeper_if *i = keeper_if_find(&k->facts, k->facts.gw[n].ifindex);

		if (k->facts.gw[n].is_silent && k->facts.gw[n].is_placeholder && i &&
		    (i->roles & DP_ROLE_PUBLIC))
			return true;
	}
	return false;
}

void segment_seek_gateways(struct keeper *k)
{
	for (const struct keeper_gw *g = k->facts.gw; g < k->facts.gw + k->facts.gw_count; g++) {
		const struct keeper_if *i = keeper_if_find(&k->facts, g->ifindex);
		struct dp_segment_vip from = {.ifindex = (uint32_t)g->ifindex};

		if (!i || !g->is_placeholder)
			continue;
		memcpy(from.mac, i->mac, sizeof(from.mac));
		(void)segment_probe(k->segment->packet_fd, &g->addr, &from, false);
	}
}

bool segment_is_gateway(struct keeper *k, const uint8_t mac[6])
{
	struct nl_neigh n;

	for (const struct keeper_gw *g = k->facts.gw; g < k->facts.gw + k->facts.gw_count; g++)
		if (!nl_neigh_get(k->nl, g->ifindex, &g->addr, &n) && !memcmp(n.mac, mac, 6))
			return true;
	return false;
}

const struct keeper_if *segment_other_candidate(struct keeper *k, const struct segment_vip *v)
{
	if (subnets_find(&k->segment->subnets, &v->addr))
		return NULL;
	for (size_t n = 0; n < k->facts.if_count; n++) {
		const struct keeper_if *i = &k->facts.ifs[n];

		if (is_public_ethernet(i) && i->has_carrier && !i->master &&
		    (uint32_t)i->ifindex != v->entry.ifindex)
			return i;
	}
	return NULL;
}

bool segment_is_elsewhere(struct keeper *k, const struct segment_vip *v, struct err *e)
{
	char ip[IP_TEXT_MAX];
	struct nl_link link;
	const struct subnet *net = subnets_find(&k->segment->subnets, &v->addr);

	/* A public interface without an address may be on any subnet. */
	if (!keeper_is_routed(&k->facts, (int)v->entry.ifindex))
		return false;
	for (size_t n = 0; n < k->facts.seen.addr_count; n++) {
		const struct nl_addr *a = &k->facts.seen.addr[n];
		struct ip_prefix prefix = ip_prefix_of(&a->peer, a->bits);

		if (a->bits < 128 && (!net || a->bits > net->prefix.bits) &&
		    ip_in_prefix(&v->addr, &prefix) && !nl_link_get(k->nl, a->ifindex, &link) &&
		    link.has_mac && link.is_arp && !keeper_matches(&k->cfg.public_if, link.name)) {
			err_set(e, -EXDEV,
				"vip %s is on the subnet of %s, which is not a public interface",
				ip_text(&v->addr, ip), link.name);
			return true;
		}
	}
	return false;
}
