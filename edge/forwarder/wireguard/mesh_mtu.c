/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/forwarder/wireguard/mesh_device.h"

#include <net/if.h>
#include <sys/ioctl.h>

#include "edge/forwarder/forwarder.h"
#include "edge/os/interface_of.h"
#include "edge/os/netlink.h"

uint32_t mesh_mtu_of(const char *interface)
{
	struct ifreq r = {0};

	return interface_ioctl(interface, SIOCGIFMTU, &r) ? 0 : (uint32_t)r.ifr_mtu;
}

int mesh_mtu_set(const char *interface, uint32_t mtu)
{
	return interface_ioctl(interface, SIOCSIFMTU, &(struct ifreq){.ifr_mtu = (int)mtu});
}

static uint32_t smaller(uint32_t a, uint32_t b)
{
	return a && (!b || a < b) ? a : b;
}

/* The table's entry names the interface of a local address, and has no MTU that an ICMP error has lowered for a while. An entry
 * with several next hops names no interface. */
static uint32_t mtu_towards(const struct mesh_device *d, const struct ip_addr *addr)
{
	struct nl_route r = {0}, resolved;
	char name[IF_NAMESIZE];

	(void)nl_route_lookup(addr, RTM_F_FIB_MATCH, &r); /* no route, no interface */
	if (!r.oif && !nl_route_lookup(addr, 0, &resolved))
		r.oif = resolved.oif;
	if (r.oif == (int)if_nametoindex(d->name) || !if_indextoname((unsigned int)r.oif, name))
		return 0;
	return smaller(r.mtu, mesh_mtu_of(name));
}

uint32_t mesh_mtu_below(const struct mesh_device *d)
{
	bool has_endpoint = !ip_is_zero(&d->endpoint);
	uint32_t mtu = has_endpoint ? mtu_towards(d, &d->endpoint) : 0;

	for (size_t i = 0; i < 2; i++)
		if (!has_endpoint || ip_is_v4(&d->endpoint) == ip_is_v4(&ip_anywhere[i]))
			mtu = smaller(mtu, mtu_towards(d, &ip_anywhere[i]));
	for (size_t i = 0; i < d->peer_count; i++)
		if (!ip_is_zero(&d->peer[i].endpoint))
			mtu = smaller(mtu, mtu_towards(d, &d->peer[i].endpoint));
	return mtu;
}

/* Any peer may have an IPv6 endpoint, so the larger overhead counts. */
static uint32_t fitting(uint32_t below)
{
	if (below < MESH_MTU_MIN + MESH_MTU_OVERHEAD6)
		return MESH_MTU_MIN;
	return smaller(below - MESH_MTU_OVERHEAD6, MESH_MTU_USUAL);
}

int mesh_mtu_follow(const struct mesh_device *d, uint32_t *automatic)
{
	uint32_t below = mesh_mtu_below(d), present = mesh_mtu_of(d->name), wanted = fitting(below);
	int rc;

	if (!below || (present != wanted && present != *automatic))
		return 0;
	rc = present == wanted ? 0 : mesh_mtu_set(d->name, wanted);
	if (!rc)
		*automatic = wanted;
	return rc;
}
