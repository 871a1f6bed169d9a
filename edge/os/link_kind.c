/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/os/link_kind.h"

#include <errno.h>
#include <string.h>

#include "edge/os/netlink_request.h"

static const char *driver_of(const struct nlmsghdr *nlh)
{
	struct netlink_attrs a = netlink_attrs(nlh, sizeof(struct ifinfomsg));

	return netlink_text(netlink_nested(a.of[IFLA_LINKINFO]).of[IFLA_INFO_KIND]);
}

static int on_link(const struct nlmsghdr *nlh, void *arg)
{
	const char *driver = driver_of(nlh);
	enum link_kind *kind = arg;

	if (!strcmp(driver, "bridge"))
		*kind = LINK_GUEST_BRIDGE;
	else if (!strcmp(driver, "macvlan") || !strcmp(driver, "macvtap") ||
		 !strcmp(driver, "ipvlan") || !strcmp(driver, "ipvtap"))
		*kind = LINK_MACVLAN;
	return MNL_CB_OK;
}

static int on_port(const struct nlmsghdr *nlh, void *arg)
{
	const char *driver = driver_of(nlh);
	enum link_kind *kind = arg;

	if (strcmp(driver, "veth") != 0 && strcmp(driver, "tun") != 0)
		*kind = LINK_OPEN_BRIDGE;
	return MNL_CB_OK;
}

int link_kind_of(uint32_t ifindex)
{
	struct ifinfomsg one = {.ifi_index = (int)ifindex}, all = {0};
	struct nlmsghdr *ports = NETLINK_REQUEST(RTM_GETLINK, NLM_F_DUMP, &all);
	enum link_kind kind = LINK_OTHER;
	int err = netlink_ask(NULL, NETLINK_REQUEST(RTM_GETLINK, 0, &one), on_link, &kind);

	mnl_attr_put_u32(ports, IFLA_MASTER, ifindex);
	mnl_attr_put_u32(ports, IFLA_EXT_MASK, RTEXT_FILTER_SKIP_STATS);
	if (!err && kind == LINK_GUEST_BRIDGE)
		err = netlink_ask(NULL, ports, on_port, &kind);
	return err && err != -ENODEV ? err : (int)kind;
}
