/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/paths/site.c - tells the BPF programs and edged whether the site interface is usable. */
#include <string.h>

#include "edge/base/log.h"
#include "edge/forwarder/paths/paths.h"

static const char *find_fault(const struct keeper_if *site, uint32_t mesh_mtu)
{
	if (!site)
		return "the interface does not exist, or its programs are not attached";
	if (!site->is_up || !site->has_carrier)
		return "the interface is down";
	if (site->mtu < mesh_mtu)
		return "its MTU is below the MTU of the mesh device";
	return NULL;
}

void keeper_site_update(struct keeper *k, struct dp_host *h)
{
	const struct keeper_if *site = keeper_if_site(&k->facts);
	const char *name = k->cfg.site_device, *why = name ? find_fault(site, h->mesh_mtu) : NULL;
	struct dp_site want = {.ifindex = site ? (uint32_t)site->ifindex : 0};

	if (site)
		memcpy(want.mac, site->mac, sizeof(want.mac));
	/* This is written even without a site, because an interface may still have the programs of an earlier run. */
	if (!dp_set_site(k->dp, &want) && site && !why)
		h->flags |= DP_HOST_SITE;
	if (why && why != k->paths->site_fault)
		keeper_log("warn", "site_unusable", "if=%s text=\"%s; traffic takes WireGuard\"",
			   name, why);
	else if (!why && k->paths->site_fault)
		keeper_log("info", "site_usable", "if=%s", name);
	k->paths->site_fault = why;
}
