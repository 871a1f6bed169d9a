/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/os/link_kind.h - whether containers and VMs can be behind an interface. edged and edgefwd must agree on that.
 *
 * Blocks    for one netlink request, and for a dump of a bridge's ports; needs no privilege
 */
#ifndef EDGE_OS_LINK_KIND_H
#define EDGE_OS_LINK_KIND_H

#include <stdint.h>

enum link_kind {
	LINK_OTHER,	   /* also: there is no such interface */
	LINK_GUEST_BRIDGE, /* a Linux bridge whose ports, if it has any, are all veth or tap devices */
	LINK_OPEN_BRIDGE, /* a Linux bridge with another port, so it also leads to other machines */
	LINK_MACVLAN,	  /* macvlan, ipvlan or their tap variants */
};

/* Returns an enum link_kind, or netlink's negative errno. */
int link_kind_of(uint32_t ifindex);

#endif
