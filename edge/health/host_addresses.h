/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/health/host_addresses.h - the addresses that this machine's own connectivity depends on, read by rtnetlink.
 *
 * Primary   the address by which the machine is reached: the source (`src`) of a default route, and one address per family of each
 *           interface that has a default route or a gateway in the main table. An operator may have put VIPs on such an interface
 *           too; host_addresses.c tells them apart
 * Limits    a routing table is read up to its 2048th route, so that a full BGP table costs no more than milliseconds
 * Errors    0 | -ENOMEM | netlink's errno; -EINTR: the kernel's lists changed meanwhile, read again
 * Blocks    for five netlink dumps; needs no privilege
 */
#ifndef EDGE_HEALTH_HOST_ADDRESSES_H
#define EDGE_HEALTH_HOST_ADDRESSES_H

#include "edge/base/underlay.h"
#include "edge/model/model.h"

enum host_role {
	HOST_PRIMARY,
	HOST_GATEWAY, /* the next hop of a route */
	HOST_LOCAL,   /* on any interface; primary addresses are listed with this role too */
};
struct host_address {
	struct ip_addr addr;
	uint32_t role; /* enum host_role */
};
struct host_addresses { /* sorted by (role, address), each once; comparable as bytes */
	struct host_address *entry;
	size_t count;
	bool has_default[2]; /* a default route for IPv4, and for IPv6 */
};

/* vips: this node's vip_prefix. The caller frees ret_list->entry. */
int host_addresses_read(const struct model_prefixes *vips, struct host_addresses *ret_list);
/* The primary address that the default route uses, or else the first one. Returns false if the family has none. */
bool host_main_address(const struct host_addresses *list, bool is_v4, struct ip_addr *ret_addr);
/* An underlay_read_fn. The mesh device need not exist. */
int host_underlay_read(const char *mesh_device, struct underlay *ret_underlay);

#endif
