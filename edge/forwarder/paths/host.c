/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/paths/host.c - default routes, the uplink, and what struct dp_host says about them. */
#include "edge/base/log.h"
#include "edge/forwarder/paths/paths.h"
#include "edge/forwarder/loader/kernel.h"
#include "edge/forwarder/vip/vip.h"

#include <errno.h>
#include <linux/rtnetlink.h>
#include <string.h>
#include <sys/random.h>

/* ---- default routes */

/* With no default of its own a family gets one through the mesh device, for sendto() needs a route. */
static void keep_mesh_default(struct keeper *k, uint8_t family, const struct keeper_if *mesh)
{
	/* On a fabric the kernel would ask for the client's MAC there and never come to send. */
	const struct nl_route *best = keeper_default(&k->facts, family);
	bool is_wanted =
		mesh && mesh->is_up && !k->cfg.is_fabric && (!best || nl_route_is_own(best));
	int *logged = &k->paths->mesh_default_err[family == AF_INET6];
	bool is_there = false;

	for (size_t i = 0; i < k->facts.default_count; i++) {
		const struct nl_route *r = &k->facts.defaults[i];

		if (r->family != family || !nl_route_is_own(r))
			continue;
		if (is_wanted && r->oif == mesh->ifindex && r->metric == KEEPER_METRIC_MESH) {
			is_there = true;
			continue;
		}
		int rc = nl_route_del(k->nl, r);
		const char *name = family == AF_INET ? "ipv4" : "ipv6";

		if (rc < 0)
			keeper_log("warn", "mesh_default_removed", "family=%s text=\"%s\"", name,
				   strerror(-rc));
		else
			keeper_log("info", "mesh_default_removed", "family=%s", name);
	}
	if (!is_wanted || is_there)
		return;
	struct nl_route r = {.family = family,
			     .kind = RTN_UNICAST,
			     .protocol = NL_PROTO_INTERNAL,
			     .oif = mesh->ifindex,
			     .metric = KEEPER_METRIC_MESH};
	int rc = nl_route_add(k->nl, &r);

	if (rc == 0 && k->facts.default_count < KEEPER_DEFAULTS_MAX)
		k->facts.defaults[k->facts.default_count++] = r; /* its event comes later */
	if (rc == 0)
		keeper_log("info", "mesh_default_added", "family=%s if=%s",
			   family == AF_INET ? "ipv4" : "ipv6", mesh->name);
	else if (rc != *logged && (family == AF_INET || rc != -EOPNOTSUPP)) /* no IPv6 at all */
		keeper_log("warn", "mesh_default_failed", "family=%s if=%s text=\"%s\"",
			   family == AF_INET ? "ipv4" : "ipv6", mesh->name, strerror(-rc));
	*logged = rc;
}

/* ---- facts */

static struct ip_addr mesh_address(const struct keeper_facts *f, uint8_t family)
{
	const struct keeper_if *mesh = keeper_if_mesh(f);

	for (size_t i = 0; i < f->cfg->mesh_addr_count; i++)
		if (ip_is_v4(&f->cfg->mesh_addr[i]) == (family == AF_INET))
			return f->cfg->mesh_addr[i];
	return mesh && !f->cfg->mesh_addr_count ? keeper_address_of(f, mesh->ifindex, family)
						: (struct ip_addr){};
}

/* XDP handles tunnels only where every frame it sees is one packet with a finished checksum: natively. */
static uint32_t fabric_flags(struct keeper *k, const struct keeper_if *mesh)
{
	uint32_t flags = DP_HOST_FABRIC | DP_HOST_FABRIC_OUT | DP_HOST_FABRIC_REPLY;

	if (!k->cfg.is_fabric)
		mesh = keeper_if_site(&k->facts);
	if (!mesh || !mesh->is_up || mesh->xdp != DP_XDP_NATIVE)
		return 0;
	for (size_t i = 0; i < k->facts.if_count; i++) {
		const struct keeper_if *f = &k->facts.ifs[i];

		if ((f->roles & DP_ROLE_PUBLIC) && f->xdp != DP_XDP_NATIVE)
			flags &= ~DP_HOST_FABRIC_OUT;
		/* A driver sends frames of XDP for sure where it has a program of XDP itself. */
		if ((f->roles & DP_ROLE_UPLINK) && !f->is_extra && f->xdp != DP_XDP_NATIVE)
			flags &= ~DP_HOST_FABRIC_REPLY;
	}
	return flags;
}

/* Where unassured flows are: for our programs, and for those of a start before this one. */
static uint32_t flow_flags(const struct keeper *k)
{
	if (dp_has_older(k->dp) && k->host->older_ticks < KEEPER_OLDER_RUNS_S)
		return 0;
	return DP_HOST_YOUNG | (k->host->older_ticks < KEEPER_OLDER_LIFE_S ? 0 : DP_HOST_NOT_OLDER);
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

void keeper_host_adopt(struct keeper *k)
{
	/* What an earlier run found out holds until we know better. */
	if (dp_get_host(k->dp, &k->facts.written) < 0)
		memset(&k->facts.written, 0, sizeof(k->facts.written));
	k->facts.written.abi = DP_ABI_VERSION;
	/* Without the flag an older edgefwd has written this, or one that had not done with it. */
	if (k->facts.written.flags & DP_HOST_YOUNG)
		k->host->older_ticks = KEEPER_OLDER_RUNS_S;
	if (dp_old_abi(k->dp) || dp_has_older(k->dp))
		k->facts.written.flags &= ~DP_HOST_ALL_PORTS;
	else if (k->host->is_fresh)
		k->facts.written.flags |= DP_HOST_ALL_PORTS;
	if (!k->facts.written
		     .gre_mark) /* what one program marks, another one lets out, whichever is replaced first */
		k->facts.written.gre_mark = dp_old_gre_mark(k->dp);
	while (!k->facts.written.gre_mark)
		if (getrandom(&k->facts.written.gre_mark, sizeof(k->facts.written.gre_mark), 0) < 0)
			k->facts.written.gre_mark = (uint32_t)uv_hrtime() | 1;
	(void)dp_set_host(k->dp, &k->facts.written); /* keeper_host_update tells */
	k->due.update = k->due.routes = k->due.addrs = true;
}

void keeper_host_update(struct keeper *k)
{
	bool is_due = k->due.routes;
	struct dp_host h = k->facts.written;

	keeper_defaults_read(k);
	keeper_extra_update(k);
	k->due.routes = false;
	const struct keeper_if *mesh = keeper_if_mesh(&k->facts);

	keep_mesh_default(k, AF_INET, mesh);
	keep_mesh_default(k, AF_INET6, mesh);
	keeper_own_routes(k, is_due);
	keeper_own_addrs(k);
	keeper_gw_retarget(k);
	const struct keeper_if *up = keeper_uplink_main(k);

	h.mesh_ifindex = mesh ? (uint32_t)mesh->ifindex : 0;
	h.mesh_mtu = mesh ? (uint16_t)(mesh->mtu < UINT16_MAX ? mesh->mtu : UINT16_MAX) : 0;
	memcpy(h.mesh_addr4, mesh_address(&k->facts, AF_INET).b, 16);
	memcpy(h.mesh_addr6, mesh_address(&k->facts, AF_INET6).b, 16);
	h.uplink_ifindex = up ? (uint32_t)up->ifindex : 0;
	h.uplink_mtu = up ? (uint32_t)up->mtu : 0;
	memset(h.uplink_mac, 0, sizeof(h.uplink_mac));
	if (up && up->has_mac)
		memcpy(h.uplink_mac, up->mac, 6);
	h.deliver_ifindex4 = h.deliver_ifindex6 = h.uplink_ifindex;
	h.flags = fabric_flags(k, mesh) | flow_flags(k) | dp_clock_hz() << DP_HOST_HZ_SHIFT;
	h.flags |= k->facts.written.flags & DP_HOST_ALL_PORTS;
	keeper_uplinks_update(k, &h);
	for (size_t i = 0; i < k->facts.if_count; i++)
		if (k->facts.ifs[i].roles & DP_ROLE_PUBLIC)
			h.flags |= DP_HOST_EDGE;
	keeper_site_update(k, &h);
	if (!dp_kernel_of(k->dp)->has_meta)
		h.flags |= DP_HOST_NO_META;
	k->due.update = false;
	if (memcmp(&h, &k->facts.written, sizeof(h)) == 0)
		return;
	int rc = dp_set_host(k->dp, &h);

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
