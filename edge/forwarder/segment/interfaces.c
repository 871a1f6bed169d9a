/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Which interface a VIP belongs to, and whether that interface and its gateway work. */
#include "edge/forwarder/segment/segment.h"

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

void segment_read_subnets(struct keeper *k)
{
	struct subnets *known = &k->segment->subnets, now;

	if (subnets_read(k->cfg.public_if.text, k->cfg.public_if.count, &now))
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

bool segment_is_elsewhere(struct keeper *k, const struct segment_vip *v, struct nl_link *link)
{
	const struct subnet *net = subnets_find(&k->segment->subnets, &v->addr);

	/* A public interface without an address may be on any subnet. */
	if (!keeper_is_routed(&k->facts, (int)v->entry.ifindex))
		return false;
	for (size_t n = 0; n < k->facts.seen.addr_count; n++) {
		const struct nl_addr *a = &k->facts.seen.addr[n];
		struct ip_prefix prefix = ip_prefix_of(&a->peer, a->bits);

		if (a->bits < 128 && (!net || a->bits > net->prefix.bits) &&
		    ip_in_prefix(&v->addr, &prefix) && !nl_link_get(k->nl, a->ifindex, link) &&
		    link->has_mac && link->is_arp && !keeper_matches(&k->cfg.public_if, link->name))
			return true;
	}
	return false;
}
