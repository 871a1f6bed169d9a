/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/forwarder/wanted/wanted.h"

#include <string.h>

#define TUNNEL_BYTES_MIN 28u /* IPv4 and GRE */

static struct ip_addr mesh_address(const struct keeper_facts *f, uint8_t family)
{
	const struct keeper_if *mesh = keeper_if_mesh(f);

	for (size_t i = 0; i < f->cfg->mesh_addr_count; i++)
		if (ip_is_v4(&f->cfg->mesh_addr[i]) == (family == AF_INET))
			return f->cfg->mesh_addr[i];
	return mesh && !f->cfg->mesh_addr_count ? keeper_address_of(f, mesh->ifindex, family)
						: (struct ip_addr){};
}

/* Can XDP pass frames between the two? Many drivers transmit such frames only while they have a native program themselves. */
static bool can_exchange(const struct keeper_if *link, const struct keeper_if *mesh)
{
	return link == mesh || (link->xdp == DP_XDP_NATIVE &&
				!((link->card.traits | mesh->card.traits) & CARD_NO_REDIRECT));
}

/* XDP handles tunnels only where every frame it sees is one packet with a finished checksum: natively. */
static uint32_t fabric_flags(const struct keeper_facts *f, const struct keeper_if *mesh)
{
	uint32_t flags = DP_HOST_FABRIC | DP_HOST_FABRIC_OUT | DP_HOST_FABRIC_REPLY;

	if (!f->cfg->is_fabric)
		mesh = keeper_if_site(f);
	if (!mesh || !mesh->is_up || mesh->xdp != DP_XDP_NATIVE)
		return 0;
	for (size_t i = 0; i < f->if_count; i++) {
		const struct keeper_if *link = &f->ifs[i];

		if (can_exchange(link, mesh))
			continue;
		if (link->roles & DP_ROLE_PUBLIC)
			flags &= ~DP_HOST_FABRIC_OUT;
		if ((link->roles & DP_ROLE_UPLINK) && !link->is_extra)
			flags &= ~DP_HOST_FABRIC_REPLY;
	}
	return flags | (mesh->card.traits & CARD_BOND ? DP_HOST_BOND : 0);
}

static const char *site_fault(const struct keeper_if *site, uint32_t mesh_mtu)
{
	if (!site)
		return "the interface does not exist, or its programs are not attached";
	if (!site->is_up || !site->has_carrier)
		return "the interface is down";
	if (site->mtu < mesh_mtu)
		return "its MTU is below the MTU of the mesh device";
	return NULL;
}

/* An edge cannot fragment a merged packet, or turn it into an ICMP error. Workers mark the replies that exceed their mesh MTU, so every
 * smaller reply must fit this node's uplink. With several uplinks, a route may have a smaller MTU than its interface. */
static bool may_merge(const struct dp_host *h)
{
	uint32_t mesh_mtu = h->mesh_mtu > MESH_MTU_USUAL ? h->mesh_mtu : MESH_MTU_USUAL;

	if (!(h->flags & DP_HOST_EDGE))
		return true;
	return !(h->flags & DP_HOST_UPLINKS) && h->uplink_mtu + TUNNEL_BYTES_MIN >= mesh_mtu;
}

/* This reason is no fault. */
static const char worker_only[] = "this node is not an edge";

static const char *vip_gate(const struct keeper_facts *f)
{
	const struct keeper_if *mesh = keeper_if_mesh(f);
	const char *blocked = NULL;
	bool has_public = false;

	for (size_t n = 0; n < f->if_count; n++) {
		const struct keeper_if *i = &f->ifs[n];

		has_public |= i->has_carrier && (i->roles & i->attached & DP_ROLE_PUBLIC);
		/* One of several is enough: the network sends clients by each. */
		if (i->is_up && i->is_blocked && (i->roles & (DP_ROLE_PUBLIC | DP_ROLE_MESH)))
			blocked = i->trouble;
	}
	if (!mesh)
		return "the mesh device is gone";
	if (!mesh->is_up)
		return "the mesh device is down";
	if (!(mesh->attached & DP_ROLE_MESH))
		return "the mesh device has no BPF programs attached";
	if (blocked)
		return blocked;
	if (!f->cfg->public_if.count)
		return worker_only;
	return has_public ? NULL : "no public interface is up with a carrier and BPF programs";
}

static void add_inner(const struct keeper_if *i, struct keeper_wanted *w)
{
	if (w->inner_count < KEEPER_INNER_MAX)
		w->inner[w->inner_count++] = i->ifindex;
	else
		w->inner_over++;
}

static void want_inner(const struct keeper_facts *f, struct keeper_wanted *w)
{
	/* A bridge's own ports have its role, and no packet of theirs is routed by them. Where an uplink is a bridge, what comes
	 * in by it may be anybody's. */
	for (size_t i = 0; i < f->if_count; i++)
		if (f->ifs[i].roles == DP_ROLE_BRIDGE && keeper_roles_of(f->cfg, f->ifs[i].name))
			add_inner(&f->ifs[i], w);
	for (size_t i = 0; i < f->if_count; i++)
		if (f->ifs[i].is_guest_bridge)
			add_inner(&f->ifs[i], w);
	for (size_t i = 0; i < f->if_count; i++)
		if (f->ifs[i].is_extra && !(f->ifs[i].roles & DP_ROLE_SITE) &&
		    !keeper_has_default(f, f->ifs[i].ifindex))
			add_inner(&f->ifs[i], w);
}

/* sendto() needs a route. On a fabric, the kernel would wait for the client's MAC address instead of sending. */
static bool needs_mesh_default(const struct keeper_facts *f, uint8_t family)
{
	return !f->cfg->is_fabric && !keeper_default(f, family);
}

static void list_attached(const struct keeper_facts *f, uint32_t roles, uint32_t *list, size_t max)
{
	for (size_t i = 0, n = 0; i < f->if_count && n < max; i++)
		if (f->ifs[i].attached & roles)
			list[n++] = (uint32_t)f->ifs[i].ifindex;
}

void keeper_want(const struct keeper_facts *f, struct keeper_wanted *w)
{
	const struct keeper_if *mesh = keeper_if_mesh(f), *site = keeper_if_site(f);
	struct dp_host *h = &w->host;

	*w = (struct keeper_wanted){.host.abi = f->written.abi,
				    .host.gre_mark = f->written.gre_mark};
	h->flags = f->loader_flags | (f->written.flags & DP_HOST_ALL_PORTS) | fabric_flags(f, mesh);
	for (size_t i = 0; i < f->if_count; i++) {
		if (f->ifs[i].roles & DP_ROLE_PUBLIC)
			h->flags |= DP_HOST_EDGE;
		if (f->ifs[i].xdp == DP_XDP_NATIVE && (f->ifs[i].card.traits & CARD_LOSES_META))
			h->flags |= DP_HOST_NO_META;
	}
	if (mesh) {
		h->mesh_ifindex = (uint32_t)mesh->ifindex;
		h->mesh_mtu = (uint16_t)(mesh->mtu < UINT16_MAX ? mesh->mtu : UINT16_MAX);
		w->mesh_default[0] = mesh->is_up && needs_mesh_default(f, AF_INET);
		w->mesh_default[1] = mesh->is_up && needs_mesh_default(f, AF_INET6);
	}
	memcpy(h->mesh_addr4, mesh_address(f, AF_INET).b, sizeof(h->mesh_addr4));
	memcpy(h->mesh_addr6, mesh_address(f, AF_INET6).b, sizeof(h->mesh_addr6));
	w->site_fault = f->cfg->site_device ? site_fault(site, h->mesh_mtu) : NULL;
	if (site) {
		w->site.ifindex = (uint32_t)site->ifindex;
		memcpy(w->site.mac, site->mac, sizeof(w->site.mac));
		h->flags |= w->site_fault ? 0 : DP_HOST_SITE;
	}
	keeper_want_uplinks(f, w);
	w->udp_gro = may_merge(h);
	h->flags |= w->udp_gro ? 0 : DP_HOST_UNMERGED;
	w->vip_gate = vip_gate(f);
	w->is_gate_fault = w->vip_gate && w->vip_gate != worker_only;
	want_inner(f, w);
	w->exits.lacks_default6 = w->mesh_default[1];
	list_attached(f, DP_ROLE_UPLINK | DP_ROLE_MESH | DP_ROLE_TUNNEL, w->exits.ifindex,
		      DP_EXITS_MAX);
	list_attached(f, DP_ROLE_BRIDGE, w->exits.guest_port, DP_GUEST_PORTS_MAX);
}
