/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/os/link_kind.h"

#include <errno.h>

#include "edge/os/netlink.h"

static void on_port(const struct nl_link *port, void *arg)
{
	if (!port->is_guest)
		*(enum link_kind *)arg = LINK_OPEN_BRIDGE;
}

int link_kind_of(uint32_t ifindex)
{
	enum link_kind kind = LINK_OTHER;
	struct nl_cbs ports = {.link_cb = on_port, .arg = &kind};
	struct nl_link link;
	int err = nl_link_get(NULL, (int)ifindex, &link);

	if (!err && link.is_macvlan)
		return LINK_MACVLAN;
	if (!err && link.is_bridge) {
		kind = LINK_GUEST_BRIDGE;
		err = nl_dump_links(NULL, NULL, ifindex, &ports);
	}
	return err && err != -ENODEV ? err : (int)kind;
}
