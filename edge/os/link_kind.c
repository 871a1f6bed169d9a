/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/os/link_kind.h"

#include <errno.h>

#include "edge/os/snapshot.h"

int link_kind_of(uint32_t ifindex)
{
	enum link_kind kind = LINK_OTHER;
	struct snapshot ports = {};
	struct nl_link link;
	int err = nl_link_get(NULL, (int)ifindex, &link);

	if (!err && link.is_macvlan)
		return LINK_MACVLAN;
	if (!err && link.is_bridge) {
		kind = LINK_GUEST_BRIDGE;
		err = SNAPSHOT_READ(NULL, &ports, .links = true, .master = ifindex);
	}
	for (size_t i = 0; i < ports.link_count; i++)
		if (!ports.link[i].is_guest)
			kind = LINK_OPEN_BRIDGE;
	snapshot_done(&ports);
	return err && err != -ENODEV ? err : (int)kind;
}
