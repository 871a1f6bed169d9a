/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/health/local_route.h"

#include <errno.h>
#include <fnmatch.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "edge/os/link_kind.h"
#include "edge/os/netlink.h"

#define REFUSED "%s is not on this node: its route is a blackhole or rejects packets"

static const struct ip_addr *next_hop(const struct nl_route *r)
{
	return ip_is_zero(&r->gateway) ? &r->dst : &r->gateway;
}

static bool is_multicast(const struct ip_addr *a)
{
	return ip_is_v4(a) ? a->b[12] >= 224 : a->b[0] == 0xff;
}

bool deliver_is_link_local(const struct ip_addr *a)
{
	return ip_is_v4(a) ? a->b[12] == 169 && a->b[13] == 254
			   : a->b[0] == 0xfe && (a->b[1] & 0xc0) == 0x80;
}

/* Asks for the route to a reserved address that only a default route covers: 240.0.0.1 or 3fff::1. Nothing is sent to it. */
static int ask_default(bool is_v4, struct nl_route *ret_ans)
{
	static const struct ip_addr far4 = {.b = {[10] = 0xff, 0xff, 240, 0, 0, 1}};
	static const struct ip_addr far6 = {.b = {0x3f, 0xff, [15] = 1}};

	return nl_route_lookup(is_v4 ? &far4 : &far6, 0, ret_ans);
}

/* Does the route lead to the rest of the network? A route through any other gateway may lead to a guest that is a router. */
static bool is_upstream(const struct ip_addr *addr, const struct nl_route *ans)
{
	struct nl_route other = {0};

	if (!nl_route_lookup(addr, RTM_F_FIB_MATCH, &other) && other.dst_bits == 0)
		return true;
	return !ask_default(ip_is_v4(addr), &other) && other.oif == ans->oif &&
	       ip_equal(next_hop(&other), next_hop(ans));
}

static bool has_default_route(int ifindex)
{
	struct nl_route v4 = {0}, v6 = {0};

	return (!ask_default(true, &v4) && v4.oif == ifindex) ||
	       (!ask_default(false, &v6) && v6.oif == ifindex);
}

/* May guests be behind this interface? `addr` is for the message. */
static int check_interface(const char *addr, const struct deliver_interface *i,
			   const char (*bridge)[32], size_t bridge_count, struct err *e)
{
	int kind = link_kind_of(i->ifindex);

	if (kind < 0)
		return err_set(e, kind, "%s: cannot look up its interface %s: %s", addr, i->name,
			       strerror(-kind));
	if (kind == LINK_MACVLAN)
		return err_set(e, -EHOSTUNREACH,
			       "%s is on a macvlan or ipvlan network (%s), whose replies bypass "
			       "this host; move the container to a bridge network",
			       addr, i->name);
	if (kind == LINK_GUEST_BRIDGE && !i->has_default_route)
		return 0;
	for (size_t n = 0; n < bridge_count; n++)
		if (fnmatch(bridge[n], i->name, 0) == 0)
			return 0;
	if (kind == LINK_OTHER && i->has_default_route)
		return err_set(e, -EHOSTUNREACH,
			       "%s is not on this node, but on the network of %s: if this "
			       "machine's address has changed, use the new one; for another host "
			       "or a macvlan container, use publish --proxy",
			       addr, i->name);
	return err_set(e, -EHOSTUNREACH,
		       "%s is not on this node: its route uses %s, which is not listed as [worker] "
		       "bridge in edge.conf; for another host or a macvlan container, use publish "
		       "--proxy",
		       addr, i->name);
}

static const struct deliver_interface *cached(const struct deliver_cache *cache, uint32_t ifindex)
{
	for (size_t i = 0; i < cache->count; i++)
		if (cache->interface[i].ifindex == ifindex)
			return &cache->interface[i];
	return NULL;
}

static int find_bridge(const struct ip_addr *addr, const struct nl_route *ans,
		       const char (*bridge)[32], size_t bridge_count, struct deliver_cache *cache,
		       struct deliver_way *ret_way, struct err *e)
{
	const struct deliver_interface *known = cached(cache, (uint32_t)ans->oif);
	struct deliver_interface i = {.ifindex = (uint32_t)ans->oif};
	char text[IP_TEXT_MAX];
	int err;

	ip_text(addr, text);
	if (known)
		i = *known;
	else if (if_indextoname(i.ifindex, i.name))
		i.has_default_route = has_default_route(ans->oif);
	else
		return err_set(e, -EHOSTUNREACH, "%s: its interface (index %u) no longer exists",
			       text, i.ifindex);
	if ((i.has_default_route || !ip_equal(addr, next_hop(ans))) && is_upstream(addr, ans))
		return err_set(
			e, -EHOSTUNREACH,
			"%s is not on this node: its route leads to the default gateway on "
			"%s; add the backend on the node that runs it, or use publish --proxy",
			text, i.name);
	err = known ? 0 : check_interface(text, &i, bridge, bridge_count, e);
	if (err)
		return err;
	if (!known && cache->count < sizeof(cache->interface) / sizeof(cache->interface[0]))
		cache->interface[cache->count++] = i;
	*ret_way = (struct deliver_way){.ifindex = i.ifindex, .next_hop = *next_hop(ans)};
	memcpy(ret_way->ifname, i.name, sizeof(i.name));
	return 0;
}

int deliver_find(const struct ip_addr *addr, const char (*bridge)[32], size_t bridge_count,
		 struct deliver_way *ret_way, struct err *e)
{
	return deliver_find_cached(addr, bridge, bridge_count, &(struct deliver_cache){0}, ret_way,
				   e);
}

int deliver_find_cached(const struct ip_addr *addr, const char (*bridge)[32], size_t bridge_count,
			struct deliver_cache *cache, struct deliver_way *ret_way, struct err *e)
{
	char text[IP_TEXT_MAX];
	struct nl_route ans = {0};
	int err;

	ip_text(addr, text);
	if (ip_is_zero(addr))
		return err_set(e, -EINVAL,
			       "%s is a wildcard address; use one of this node's own addresses",
			       text);
	if (ip_is_loopback(addr))
		return err_set(e, -EINVAL,
			       "%s is a loopback address, which packets from the mesh cannot "
			       "reach; use another address of this node",
			       text);
	if (is_multicast(addr) || deliver_is_link_local(addr))
		return err_set(e, -EINVAL, "%s is a %s address, which a backend cannot use", text,
			       is_multicast(addr) ? "multicast" : "link-local");
	err = nl_route_lookup(addr, 0, &ans);
	if (err == -ENETUNREACH || err == -EHOSTUNREACH)
		return err_set(e, -EHOSTUNREACH, "%s is not on this node: there is no route to it",
			       text);
	/* Routes of kind blackhole and prohibit answer with these. */
	if (err == -EINVAL || err == -EACCES)
		return err_set(e, -EHOSTUNREACH, REFUSED, text);
	if (err)
		return err_set(e, err, "%s: cannot look up its route: %s", text, strerror(-err));
	if (ans.kind == RTN_LOCAL) {
		*ret_way = (struct deliver_way){0};
		return 0;
	}
	if (ans.kind != RTN_UNICAST || !ans.oif)
		return err_set(e, -EHOSTUNREACH, REFUSED, text);
	return find_bridge(addr, &ans, bridge, bridge_count, cache, ret_way, e);
}

int deliver_watch_open(void)
{
	struct sockaddr_nl sa = {
		.nl_family = AF_NETLINK,
		.nl_groups = RTMGRP_LINK | RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR |
			     RTMGRP_IPV4_ROUTE | RTMGRP_IPV6_ROUTE | RTMGRP_IPV4_RULE |
			     1u << (RTNLGRP_IPV6_RULE - 1),
	};
	int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_ROUTE);

	if (fd < 0)
		return -errno;
	if (bind(fd, (struct sockaddr *)&sa, sizeof(sa))) {
		int err = -errno;

		close(fd);
		return err;
	}
	return fd;
}

/* A container's veth device brings link-local addresses and routes, and no route to a backend unless it is a backend's way. */
static bool may_move_routes(const struct nlmsghdr *nlh, const struct deliver_cache *cache)
{
	const struct ifinfomsg *ifi = mnl_nlmsg_get_payload(nlh);
	struct netlink_attrs a;
	struct ip_addr addr;

	switch (nlh->nlmsg_type) {
	case RTM_NEWLINK:
	case RTM_DELLINK:
		if (ifi->ifi_family == AF_BRIDGE) /* of a port, which is reported as a link too */
			return false;
		a = netlink_nested(netlink_attrs(nlh, sizeof(*ifi)).of[IFLA_LINKINFO]);
		return strcmp(netlink_text(a.of[IFLA_INFO_KIND]), "veth") != 0 ||
		       cached(cache, (uint32_t)ifi->ifi_index) ||
		       cache->count == sizeof(cache->interface) / sizeof(cache->interface[0]);
	case RTM_NEWADDR:
	case RTM_DELADDR:
		addr = netlink_ip(netlink_attrs(nlh, sizeof(struct ifaddrmsg)).of[IFA_ADDRESS], 0);
		break;
	case RTM_NEWROUTE:
	case RTM_DELROUTE:
		addr = netlink_ip(netlink_attrs(nlh, sizeof(struct rtmsg)).of[RTA_DST], 0);
		break;
	default:
		return true;
	}
	return ip_is_v4(&addr) || !(deliver_is_link_local(&addr) || is_multicast(&addr));
}

static void read_events(const struct nlmsghdr *nlh, int bytes, struct deliver_cache *cache,
			void (*cb)(uint32_t ifindex, void *arg), void *arg)
{
	for (; mnl_nlmsg_ok(nlh, bytes); nlh = mnl_nlmsg_next(nlh, &bytes)) {
		const struct ifinfomsg *ifi = mnl_nlmsg_get_payload(nlh);

		cache->is_stale |= may_move_routes(nlh, cache);
		/* In the family AF_BRIDGE, this message says that a port has left its bridge. */
		if (cb && nlh->nlmsg_type == RTM_DELLINK &&
		    mnl_nlmsg_get_payload_len(nlh) >= sizeof(*ifi) && ifi->ifi_family == AF_UNSPEC)
			cb((uint32_t)ifi->ifi_index, arg);
	}
}

bool deliver_watch_drain(int fd, struct deliver_cache *cache,
			 void (*cb)(uint32_t ifindex, void *arg), void *arg)
{
	struct nlmsghdr buf[16384 / sizeof(struct nlmsghdr)];
	bool is_changed = false;

	for (int i = 0; i < 256; i++) {
		ssize_t n = recv(fd, buf, sizeof(buf), MSG_DONTWAIT);

		/* ENOBUFS: the kernel dropped some; that too means change. */
		if (n < 0 && errno != ENOBUFS && errno != EINTR)
			break;
		is_changed = true;
		cache->is_stale |= n < 0;
		read_events(buf, (int)n, cache, cb, arg);
	}
	return is_changed;
}
