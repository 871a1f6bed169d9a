/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/uplinks.c - which uplinks work, and what the programs need to route replies.
 *
 * With several uplinks the programs ask the kernel for each reply's route (bpf/lib/dp_uplink.h).
 * dp_uplink tells them which answers they may use.
 */
#include "edge/base/log.h"
#include "edge/forwarder/internal.h"

#include <errno.h>
#include <string.h>

#define ACCEPT_RA_AS_HOST 1
#define ACCEPT_RA_ALWAYS 2

bool keeper_is_uplink(const struct keeper_if *i)
{
	return i && i->is_up && !i->is_extra && (i->roles & DP_ROLE_UPLINK);
}

static bool is_working(const struct keeper_if *i)
{
	return keeper_is_uplink(i) && i->has_carrier;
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

static void consider(const struct keeper *k, struct candidate *best, struct candidate c)
{
	if (!keeper_is_uplink(c.uplink))
		return;
	if (c.uplink->has_carrier)
		c.rank |= RANK_HAS_CARRIER;
	if (!(c.rank & RANK_HAS_DEFAULT) && c.uplink->ifindex == (int)k->host.uplink_ifindex)
		c.rank |= RANK_IS_CURRENT;
	if (!best->uplink || c.rank > best->rank ||
	    (c.rank == best->rank && c.metric < best->metric))
		*best = c;
}

const struct keeper_if *keeper_uplink_main(struct keeper *k)
{
	struct candidate best = {};

	for (size_t i = 0; i < k->default_count; i++) {
		const struct nl_route *d = &k->defaults[i];
		struct candidate c = {keeper_if_find(k, d->oif), RANK_HAS_DEFAULT, d->metric};

		if (d->family == AF_INET)
			c.rank |= RANK_HAS_DEFAULT4;
		if (!keeper_gw_is_silent(k, d))
			c.rank |= RANK_GATEWAY_RESPONDS;
		if (!nl_route_is_own(d))
			consider(k, &best, c);
	}
	for (size_t i = 0; i < k->if_count; i++)
		consider(k, &best, (struct candidate){&k->ifs[i], 0, (uint32_t)k->ifs[i].ifindex});
	return best.uplink;
}

/* ---- lookups by the programs */

/* When IPv6 forwarding is enabled on any interface, the kernel deletes the routes that it has
 * learned from router advertisements. It spares those of interfaces with accept_ra = 2. */
static int enable_lookups6(void)
{
	struct if_nameindex *ifs = if_nameindex();
	int rc = 0;

	if (!ifs)
		return -errno;
	for (struct if_nameindex *i = ifs; i->if_name; i++) {
		int set_rc = -ENOENT;

		if (keeper_sysctl_get("ipv6/conf", i->if_name, "accept_ra") == ACCEPT_RA_AS_HOST)
			set_rc = keeper_sysctl_set("ipv6/conf", i->if_name, "accept_ra",
						   ACCEPT_RA_ALWAYS);
		if (set_rc < 0)
			i->if_index = 0; /* it needs no restoring */
		if (set_rc < 0 && set_rc != -ENOENT)
			rc = set_rc;
	}
	if (rc == 0)
		rc = keeper_sysctl_set("ipv6/conf", "lo", "forwarding", 1);
	for (const struct if_nameindex *i = ifs; i->if_name; i++)
		if (i->if_index) /* fails only if the interface has gone */
			(void)keeper_sysctl_set("ipv6/conf", i->if_name, "accept_ra",
						ACCEPT_RA_AS_HOST);
	if_freenameindex(ifs);
	return rc;
}

/* Forwarding on lo forwards nothing, because every packet there already has its route. Setting
 * ip_forward resets it, so it is looked at again on every tick. */
static int enable_lookups(void)
{
	int rc4 = 0, rc6 = 0;

	if (keeper_sysctl_get("ipv4/conf", "lo", "forwarding") == 0)
		rc4 = keeper_sysctl_set("ipv4/conf", "lo", "forwarding", 1);
	if (keeper_sysctl_get("ipv6/conf", "lo", "forwarding") == 0)
		rc6 = enable_lookups6();
	return rc4 < 0 ? rc4 : rc6;
}

static int put_uplink(struct keeper *k, const struct keeper_if *i)
{
	struct dp_uplink up = {};
	size_t silent = 0;

	for (size_t n = 0; n < k->gw_count && silent < sizeof(up.silent) / sizeof(up.silent[0]);
	     n++)
		if (k->gw[n].ifindex == i->ifindex && k->gw[n].is_silent)
			memcpy(up.silent[silent++], k->gw[n].addr.b, sizeof(up.silent[0]));
	return dp_set_uplink(k->dp, (uint32_t)i->ifindex, &up);
}

static int write_map(struct keeper *k, bool is_several)
{
	uint32_t ifindex[DP_UPLINKS_MAX];
	size_t count = dp_list_uplinks(k->dp, ifindex);
	int rc = 0;

	for (size_t n = 0; n < count && rc == 0; n++)
		if (!is_several || !is_working(keeper_if_find(k, (int)ifindex[n])))
			rc = dp_set_uplink(k->dp, ifindex[n], NULL);
	for (size_t n = 0; is_several && n < k->if_count && rc == 0; n++)
		if (is_working(&k->ifs[n]))
			rc = put_uplink(k, &k->ifs[n]);
	return rc;
}

void keeper_uplinks_update(struct keeper *k, struct dp_host *h)
{
	size_t uplinks = 0, working = 0;

	for (size_t n = 0; n < k->if_count; n++) {
		const struct keeper_if *i = &k->ifs[n];

		uplinks += keeper_is_uplink(i);
		working += is_working(i);
		if (i->is_extra)
			h->flags |= DP_HOST_EXTRA_IFS;
		if (is_working(i) && i->mtu < h->uplink_mtu)
			h->uplink_mtu = i->mtu;
	}
	if (uplinks > 1 && working != k->working_uplinks)
		keeper_log("info", "egress", "uplinks=%zu", working);
	k->working_uplinks = working;
	if (uplinks > 1)
		h->flags |= DP_HOST_UPLINKS;
	int map_rc = write_map(k, uplinks > 1), rc = uplinks > 1 ? enable_lookups() : 0;

	if (rc == 0)
		rc = map_rc;
	if (rc < 0 && rc != k->uplinks_err)
		keeper_log("error", rc == -E2BIG ? "egress_full" : "egress_failed",
			   "text=\"replies cannot be routed over several uplinks: %s\"",
			   strerror(-rc));
	k->uplinks_err = rc;
}
