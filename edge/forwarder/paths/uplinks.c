/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/paths/uplinks.c - which uplinks work, and what the programs need to route replies.
 *
 * With several uplinks the programs ask the kernel for each reply's route (bpf/lib/dp_uplink.h).
 * dp_uplink tells them which answers they may use.
 */
#include "edge/base/log.h"
#include "edge/forwarder/paths/paths.h"

#include <errno.h>
#include <string.h>

#define NEEDS_LOOKUPS (DP_HOST_UPLINKS | DP_HOST_REVERSE_PATH)
#define ACCEPT_RA_AS_HOST 1
#define ACCEPT_RA_ALWAYS 2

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

static void consider(const struct keeper *k, struct candidate *best, struct candidate c)
{
	if (!keeper_is_uplink(c.uplink))
		return;
	if (c.uplink->has_carrier)
		c.rank |= RANK_HAS_CARRIER;
	if (!(c.rank & RANK_HAS_DEFAULT) &&
	    c.uplink->ifindex == (int)k->facts.written.uplink_ifindex)
		c.rank |= RANK_IS_CURRENT;
	if (!best->uplink || c.rank > best->rank ||
	    (c.rank == best->rank && c.metric < best->metric))
		*best = c;
}

const struct keeper_if *keeper_uplink_main(struct keeper *k)
{
	struct candidate best = {};

	for (size_t i = 0; i < k->facts.default_count; i++) {
		const struct nl_route *d = &k->facts.defaults[i];
		struct candidate c = {keeper_if_find(&k->facts, d->oif), RANK_HAS_DEFAULT,
				      d->metric};

		if (d->family == AF_INET)
			c.rank |= RANK_HAS_DEFAULT4;
		if (!is_silent(&k->facts, d))
			c.rank |= RANK_GATEWAY_RESPONDS;
		if (!nl_route_is_own(d))
			consider(k, &best, c);
	}
	for (size_t i = 0; i < k->facts.if_count; i++)
		consider(
			k, &best,
			(struct candidate){&k->facts.ifs[i], 0, (uint32_t)k->facts.ifs[i].ifindex});
	return best.uplink;
}

/* ---- strict reverse path filtering, which only IPv4 has */

static bool is_strict(const struct keeper_if *i)
{
	int all = keeper_sysctl_get("ipv4/conf", "all", "rp_filter");
	int own = keeper_sysctl_get("ipv4/conf", i->name, "rp_filter");

	return (all > own ? all : own) == 1;
}

static void hop_cb(const struct nl_route *r, void *arg)
{
	int *ifindex = arg;

	if (r->oif == *ifindex)
		*ifindex = 0;
}

/* Do packets from the interface's own address take it to any destination, as on a cloud's second NIC? */
static bool has_own_default(struct keeper *k, int ifindex)
{
	struct ip_addr addr = keeper_address_of(&k->facts, ifindex, AF_INET);
	struct nl_cbs hops = {.route_cb = hop_cb, .arg = &ifindex};

	return !ip_is_zero(&addr) &&
	       nl_route_match(k->nl, 0, &addr, &k->host->far_address[0], &hops) == 0 && !ifindex;
}

/* Would the filter drop some requests on the main uplink, or on the interface that they arrive on? */
static bool needs_reverse_path(struct keeper *k, bool is_several)
{
	bool has_strict = false;

	for (size_t n = 0; n < k->facts.if_count && !has_strict; n++)
		has_strict = keeper_is_uplink(&k->facts.ifs[n]) && is_strict(&k->facts.ifs[n]);
	for (size_t n = 0; n < k->facts.if_count && has_strict; n++)
		if (is_several ||
		    (k->facts.ifs[n].is_extra && has_own_default(k, k->facts.ifs[n].ifindex)))
			return true;
	return false;
}

static bool is_expected_on_mesh(struct keeper *k, const struct dp_host *h)
{
	const struct keeper_if *up = keeper_if_find(&k->facts, (int)h->uplink_ifindex);
	const struct nl_route *d = keeper_default(&k->facts, AF_INET);

	return up && d && nl_route_is_own(d) && is_strict(up);
}

/* ---- lookups by the programs */

/* When IPv6 forwarding is enabled on any interface, the kernel deletes the routes that it has
 * learned from router advertisements. It spares those of interfaces with accept_ra = 2. */
static int enable_lookups6(void)
{
	struct snapshot s = {};
	int rc = SNAPSHOT_READ(NULL, &s, .links = true);
	size_t raised = 0;

	for (size_t i = 0; i < s.link_count; i++) {
		const char *name = s.link[i].name;

		if (keeper_sysctl_get("ipv6/conf", name, "accept_ra") != ACCEPT_RA_AS_HOST)
			continue;
		int set_rc = keeper_sysctl_set("ipv6/conf", name, "accept_ra", ACCEPT_RA_ALWAYS);

		if (set_rc == 0)
			s.link[raised++] = s.link[i];
		else if (set_rc != -ENOENT)
			rc = set_rc;
	}
	if (rc == 0)
		rc = keeper_sysctl_set("ipv6/conf", "lo", "forwarding", 1);
	for (size_t i = 0; i < raised; i++) /* fails only if the interface has gone */
		(void)keeper_sysctl_set("ipv6/conf", s.link[i].name, "accept_ra",
					ACCEPT_RA_AS_HOST);
	snapshot_done(&s);
	return rc;
}

/* Forwarding on lo forwards nothing, because every packet there already has its route. Setting
 * ip_forward resets it, so it is looked at again on every tick. */
static int enable_lookups(uint32_t flags)
{
	int rc4 = 0, rc6 = 0;

	if (keeper_sysctl_get("ipv4/conf", "lo", "forwarding") == 0)
		rc4 = keeper_sysctl_set("ipv4/conf", "lo", "forwarding", 1);
	if ((flags & DP_HOST_UPLINKS) && keeper_sysctl_get("ipv6/conf", "lo", "forwarding") == 0)
		rc6 = enable_lookups6();
	return rc4 < 0 ? rc4 : rc6;
}

/* The interface's best IPv6 default route whose gateway responds, or NULL. */
static const struct nl_route *default6_of(const struct keeper *k, int ifindex)
{
	const struct nl_route *best = NULL;

	for (size_t i = 0; i < k->facts.default_count; i++) {
		const struct nl_route *d = &k->facts.defaults[i];

		if (d->family == AF_INET6 && d->oif == ifindex && !is_silent(&k->facts, d) &&
		    (!best || d->metric < best->metric))
			best = d;
	}
	return best;
}

/* Does the kernel prefer another interface's IPv6 default route to that of the only uplink? */
static bool is_default6_elsewhere(struct keeper *k, const struct dp_host *h)
{
	const struct nl_route *own = default6_of(k, (int)h->uplink_ifindex);

	for (size_t i = 0; own && i < k->facts.default_count; i++)
		if (k->facts.defaults[i].family == AF_INET6 &&
		    k->facts.defaults[i].oif != own->oif &&
		    k->facts.defaults[i].metric < own->metric)
			return true;
	return false;
}

static int put_uplink(struct keeper *k, const struct keeper_if *i)
{
	const struct nl_route *default6 = default6_of(k, i->ifindex);
	struct dp_uplink up = {.is_extra = i->is_extra};
	size_t silent = 0;

	if (default6)
		memcpy(up.gateway6, default6->gateway.b, sizeof(up.gateway6));
	memcpy(up.mac, i->mac, sizeof(up.mac));
	for (size_t n = 0;
	     n < k->facts.gw_count && silent < sizeof(up.silent) / sizeof(up.silent[0]); n++)
		if (k->facts.gw[n].ifindex == i->ifindex && k->facts.gw[n].is_silent)
			memcpy(up.silent[silent++], k->facts.gw[n].addr.b, sizeof(up.silent[0]));
	return dp_set_uplink(k->dp, (uint32_t)i->ifindex, &up);
}

static bool is_listed(const struct keeper_if *i, uint32_t flags)
{
	if (i && i->is_extra)
		return i->has_carrier && (flags & DP_HOST_REVERSE_PATH);
	return is_working(i) && (flags & NEEDS_LOOKUPS);
}

static int write_map(struct keeper *k, uint32_t flags)
{
	uint32_t ifindex[DP_UPLINKS_MAX];
	size_t count = dp_list_uplinks(k->dp, ifindex);
	int rc = 0;

	for (size_t n = 0; n < count && rc == 0; n++)
		if (!is_listed(keeper_if_find(&k->facts, (int)ifindex[n]), flags))
			rc = dp_set_uplink(k->dp, ifindex[n], NULL);
	/* Extra interfaces may take half of the map. */
	for (size_t n = 0, extras = 0; n < k->facts.if_count && rc == 0; n++)
		if (is_listed(&k->facts.ifs[n], flags) &&
		    (!k->facts.ifs[n].is_extra || extras++ < DP_UPLINKS_MAX / 2))
			rc = put_uplink(k, &k->facts.ifs[n]);
	return rc;
}

void keeper_uplinks_update(struct keeper *k, struct dp_host *h)
{
	size_t uplinks = 0, working = 0;

	for (size_t n = 0; n < k->facts.if_count; n++) {
		const struct keeper_if *i = &k->facts.ifs[n];

		uplinks += keeper_is_uplink(i);
		working += is_working(i);
		if (i->is_extra)
			h->flags |= DP_HOST_EXTRA_IFS;
		if (is_working(i) && i->mtu < h->uplink_mtu)
			h->uplink_mtu = i->mtu;
	}
	if (uplinks > 1 && working != k->paths->working_uplinks)
		keeper_log("info", "egress", "uplinks=%zu", working);
	k->paths->working_uplinks = working;
	if (uplinks > 1 || is_default6_elsewhere(k, h))
		h->flags |= DP_HOST_UPLINKS;
	if (needs_reverse_path(k, uplinks > 1))
		h->flags |= DP_HOST_REVERSE_PATH;
	int rc = h->flags & NEEDS_LOOKUPS ? enable_lookups(h->flags) : 0;

	if (rc < 0)
		h->flags &= ~DP_HOST_REVERSE_PATH;
	if ((h->flags & DP_HOST_REVERSE_PATH) || is_expected_on_mesh(k, h))
		h->deliver_ifindex4 = 0;
	int map_rc = write_map(k, h->flags);

	if (rc == 0)
		rc = map_rc;
	if (rc < 0 && rc != k->paths->uplinks_err)
		keeper_log("error", rc == -E2BIG ? "egress_full" : "egress_failed",
			   "text=\"replies cannot be routed over several uplinks: %s\"",
			   strerror(-rc));
	k->paths->uplinks_err = rc;
}
