/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/wanted/uplinks.c - which uplinks work, and what the programs need to route replies.
 *
 * With several uplinks the programs ask the kernel for each reply's route (bpf/lib/dp_uplink.h).
 * dp_uplink tells them which answers they may use.
 */
#include "edge/forwarder/wanted/wanted.h"

#include <string.h>

#define NEEDS_LOOKUPS (DP_HOST_UPLINKS | DP_HOST_REVERSE_PATH)

static bool is_working(const struct keeper_if *i)
{
	return keeper_is_uplink(i) && i->has_carrier;
}

static bool is_silent(const struct keeper_facts *f, const struct nl_route *r)
{
	size_t i = keeper_gw_index(f, r->oif, &r->gateway);

	return i < f->gw_count && f->gw[i].is_silent;
}

/* ---- the main uplink */

/* Reasons to prefer an uplink, weakest first. */
enum {
	RANK_IS_CURRENT = 1,
	RANK_HAS_DEFAULT = 2,
	RANK_HAS_DEFAULT4 = 4,
	RANK_GATEWAY_RESPONDS = 8,
	RANK_HAS_CARRIER = 16,
};

struct candidate {
	const struct keeper_if *uplink;
	unsigned int rank;
	uint32_t metric;
};

static void consider(const struct keeper_facts *f, struct candidate *best, struct candidate c)
{
	if (!keeper_is_uplink(c.uplink))
		return;
	if (c.uplink->has_carrier)
		c.rank |= RANK_HAS_CARRIER;
	if (!(c.rank & RANK_HAS_DEFAULT) && c.uplink->ifindex == (int)f->written.uplink_ifindex)
		c.rank |= RANK_IS_CURRENT;
	if (!best->uplink || c.rank > best->rank ||
	    (c.rank == best->rank && c.metric < best->metric))
		*best = c;
}

/* For deliveries to host sockets, and for replies that have no route of their own. NULL = none. */
static const struct keeper_if *main_uplink(const struct keeper_facts *f)
{
	struct candidate best = {};

	for (size_t i = 0; i < f->default_count; i++) {
		const struct nl_route *d = &f->defaults[i];
		struct candidate c = {keeper_if_find(f, d->oif), RANK_HAS_DEFAULT, d->metric};

		if (d->family == AF_INET)
			c.rank |= RANK_HAS_DEFAULT4;
		if (!is_silent(f, d))
			c.rank |= RANK_GATEWAY_RESPONDS;
		consider(f, &best, c);
	}
	for (size_t i = 0; i < f->if_count; i++)
		consider(f, &best, (struct candidate){&f->ifs[i], 0, (uint32_t)f->ifs[i].ifindex});
	return best.uplink;
}

/* ---- lookups by the programs */

/* The interface's best IPv6 default route whose gateway responds, or NULL. */
static const struct nl_route *default6_of(const struct keeper_facts *f, int ifindex)
{
	const struct nl_route *best = NULL;

	for (size_t i = 0; i < f->default_count; i++) {
		const struct nl_route *d = &f->defaults[i];

		if (d->family == AF_INET6 && d->oif == ifindex && !is_silent(f, d) &&
		    (!best || d->metric < best->metric))
			best = d;
	}
	return best;
}

/* Does the kernel prefer another interface's IPv6 default route to that of the only uplink? */
static bool is_default6_elsewhere(const struct keeper_facts *f, const struct dp_host *h)
{
	const struct nl_route *own = default6_of(f, (int)h->uplink_ifindex);

	for (size_t i = 0; own && i < f->default_count; i++)
		if (f->defaults[i].family == AF_INET6 && f->defaults[i].oif != own->oif &&
		    f->defaults[i].metric < own->metric)
			return true;
	return false;
}

static struct dp_uplink_entry entry_of(const struct keeper_facts *f, const struct keeper_if *i)
{
	const struct nl_route *default6 = default6_of(f, i->ifindex);
	struct dp_uplink up = {.is_extra = !keeper_is_uplink(i)};
	size_t silent = 0;

	if (default6)
		memcpy(up.gateway6, default6->gateway.b, sizeof(up.gateway6));
	memcpy(up.mac, i->mac, sizeof(up.mac));
	for (size_t n = 0; n < f->gw_count && silent < sizeof(up.silent) / sizeof(up.silent[0]);
	     n++)
		if (f->gw[n].ifindex == i->ifindex && f->gw[n].is_silent)
			memcpy(up.silent[silent++], f->gw[n].addr.b, sizeof(up.silent[0]));
	return (struct dp_uplink_entry){(uint32_t)i->ifindex, up};
}

/* May the route to a client lead to this interface, although it is no uplink? */
static bool is_other_way(const struct keeper_facts *f, const struct keeper_if *i)
{
	return i->is_extra || (i->roles == DP_ROLE_BRIDGE && keeper_is_routed(f, i->ifindex));
}

static bool is_listed(const struct keeper_facts *f, const struct keeper_if *i, uint32_t flags)
{
	if (is_other_way(f, i))
		return flags & DP_HOST_REVERSE_PATH;
	return is_working(i) && (flags & NEEDS_LOOKUPS);
}

void keeper_want_uplinks(const struct keeper_facts *f, struct keeper_wanted *w)
{
	const struct keeper_if *up = main_uplink(f);
	struct dp_host *h = &w->host;
	bool has_strict = false, has_other_way = f->has_dead_end;

	h->uplink_ifindex = up ? (uint32_t)up->ifindex : 0;
	h->uplink_mtu = up ? up->mtu : 0;
	if (up && up->has_mac)
		memcpy(h->uplink_mac, up->mac, sizeof(h->uplink_mac));
	for (size_t n = 0; n < f->if_count; n++) {
		const struct keeper_if *i = &f->ifs[n];

		w->uplinks += keeper_is_uplink(i);
		w->working_uplinks += is_working(i);
		has_strict |= i->is_strict;
		has_other_way |= is_other_way(f, i);
		if (i->is_extra)
			h->flags |= DP_HOST_EXTRA_IFS;
		if (is_working(i) && i->mtu < h->uplink_mtu)
			h->uplink_mtu = i->mtu;
	}
	if (w->uplinks > 1 || is_default6_elsewhere(f, h))
		h->flags |= DP_HOST_UPLINKS;
	/* The filter would drop some requests on the main uplink, or on the interface that they arrive on. */
	if (has_strict && (w->uplinks > 1 || has_other_way))
		h->flags |= DP_HOST_REVERSE_PATH;
	w->lo_forwarding[0] = h->flags & NEEDS_LOOKUPS;
	w->lo_forwarding[1] = h->flags & DP_HOST_UPLINKS;
	if (f->lookups_err)
		h->flags &= ~DP_HOST_REVERSE_PATH;
	bool is_expected_on_mesh = up && up->is_strict && w->mesh_default[0];

	if (!(h->flags & DP_HOST_REVERSE_PATH) && !is_expected_on_mesh)
		h->deliver_ifindex4 = h->uplink_ifindex;
	h->deliver_ifindex6 = h->uplink_ifindex;
	/* Extra interfaces may take half of the map. */
	for (size_t n = 0, extras = 0; n < f->if_count && w->entry_count <= DP_UPLINKS_MAX; n++)
		if (is_listed(f, &f->ifs[n], h->flags) &&
		    (keeper_is_uplink(&f->ifs[n]) || extras++ < DP_UPLINKS_MAX / 2))
			w->entry[w->entry_count++] = entry_of(f, &f->ifs[n]);
}
