/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/paths/host.c - applies the wanted sysctls and map entries. */
#include "edge/base/log.h"
#include "edge/forwarder/paths/paths.h"

#include <errno.h>
#include <string.h>

#define ACCEPT_RA_AS_HOST 1
#define ACCEPT_RA_ALWAYS 2

/* When IPv6 forwarding is enabled on any interface, the kernel deletes the routes that it has
 * learned from router advertisements. It spares those of interfaces with accept_ra = 2. */
static int enable_lookups6(const struct keeper *k)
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
		rc = keeper_sysctl_raise(k, "ipv6/conf", "lo", "forwarding", 1);
	for (size_t i = 0; i < raised; i++) /* fails only if the interface has gone */
		(void)keeper_sysctl_set("ipv6/conf", s.link[i].name, "accept_ra",
					ACCEPT_RA_AS_HOST);
	snapshot_done(&s);
	return rc;
}

/* Forwarding on lo forwards nothing, because every packet there already has its route. Setting
 * ip_forward resets it, so it is looked at again on every tick. */
void keeper_lookups_apply(struct keeper *k)
{
	int rc4 = 0, rc6 = 0, was = k->facts.lookups_err;

	if (k->want.lo_forwarding[0])
		rc4 = keeper_sysctl_raise(k, "ipv4/conf", "lo", "forwarding", 1);
	if (k->want.lo_forwarding[1] && keeper_sysctl_get("ipv6/conf", "lo", "forwarding") == 0)
		rc6 = enable_lookups6(k);
	k->facts.lookups_err = rc4 < 0 ? rc4 : rc6;
	if (k->facts.lookups_err != was)
		keeper_want(&k->facts, &k->want);
}

int keeper_lookups_remove(struct keeper *k)
{
	int rc = keeper_sysctl_restore(k, "ipv4/conf", "lo", "forwarding", 1);

	return rc ? rc : keeper_sysctl_restore(k, "ipv6/conf", "lo", "forwarding", 1);
}

void keeper_uplinks_apply(struct keeper *k)
{
	const struct keeper_wanted *w = &k->want;
	int rc = dp_set_uplinks(k->dp, w->entry, w->entry_count);

	if (w->uplinks > 1 && w->working_uplinks != k->paths->working_uplinks)
		keeper_log("info", "egress", "uplinks=%zu", w->working_uplinks);
	k->paths->working_uplinks = w->working_uplinks;
	if (k->facts.lookups_err)
		rc = k->facts.lookups_err;
	if (rc < 0 && rc != k->paths->uplinks_err)
		keeper_log("error", rc == -E2BIG ? "egress_full" : "egress_failed",
			   "text=\"replies cannot be routed over several uplinks: %s\"",
			   strerror(-rc));
	k->paths->uplinks_err = rc;
}

void keeper_site_apply(struct keeper *k)
{
	const char *name = k->cfg.site_device, *why = k->want.site_fault;

	/* This is written even without a site, because an interface may still have the programs of an earlier run. */
	if (dp_array_set(k->dp, "dp_site", 0, &k->want.site))
		k->want.host.flags &= ~DP_HOST_SITE;
	if (why && why != k->paths->site_fault)
		keeper_log("warn", "site_unusable", "if=%s text=\"%s; traffic takes WireGuard\"",
			   name, why);
	else if (!why && k->paths->site_fault)
		keeper_log("info", "site_usable", "if=%s", name);
	k->paths->site_fault = why;
}

/* For the log: who takes tunnels off and puts them on. */
static const char *fabric_text(const struct keeper *k, uint32_t flags)
{
	if (!k->cfg.is_fabric && !k->cfg.site_device)
		return "no";
	if (!(flags & DP_HOST_FABRIC))
		return "tc";
	return flags & DP_HOST_FABRIC_OUT ? "xdp" : "xdp-in";
}

void keeper_host_apply(struct keeper *k)
{
	struct dp_host h = k->want.host;

	memcpy(h.limit, dp_limits(k->dp), sizeof(h.limit));
	if (memcmp(&h, &k->facts.written, sizeof(h)) == 0)
		return;
	int rc = dp_array_set(k->dp, "dp_host", 0, &h);

	if (rc < 0) {
		keeper_log("error", "host_failed", "text=\"%s\"", strerror(-rc));
		return;
	}
	k->facts.written = h;
	keeper_log("info", "host",
		   "mesh_ifindex=%u mesh_mtu=%u uplink_ifindex=%u deliver4=%u deliver6=%u "
		   "fabric=%s uplinks=%s uplink_mtu=%u",
		   h.mesh_ifindex, h.mesh_mtu, h.uplink_ifindex, h.deliver_ifindex4,
		   h.deliver_ifindex6, fabric_text(k, h.flags),
		   h.flags & DP_HOST_UPLINKS ? "several" : "one", h.uplink_mtu);
}
