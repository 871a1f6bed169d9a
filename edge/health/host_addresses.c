/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/health/host_addresses.h"

#include <errno.h>
#include <net/if.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "edge/os/netlink_request.h"

#define ROUTES_MAX 2048 /* of one dump; a larger table repeats the same few gateways */
#define UPLINKS_MAX 64	/* pairs of interface and family */

/* Evidence that an address is its interface's primary one, weakest first. */
enum {
	RANK_EXISTS = 1,
	RANK_UNLIKE_VIP = 2, /* it has a subnet or a lease; VIPs are permanent /32s or /128s */
	RANK_NO_VIP_PREFIX = 4,
	RANK_GATEWAY_SUBNET = 8,
};

struct uplink {
	uint32_t ifindex;
	uint8_t family;
	struct ip_addr gateway; /* of its first route, zero = none */
	struct ip_addr primary;
	unsigned int rank; /* of primary, 0 = it has no address */
};

struct reading {
	const struct model_prefixes *vips;
	struct host_addresses list;
	size_t room;
	struct uplink uplink[UPLINKS_MAX];
	size_t uplink_count;
	size_t route_count;	   /* of the dump that is under way */
	bool has_source;	   /* a default route names its source address */
	bool is_short;		   /* memory ran out */
	struct underlay *underlay; /* NULL = not wanted */
	uint32_t mesh_ifindex;
};

/* bits: of the address's family; 0 = a single address. */
static void add_underlay(struct reading *r, const struct ip_addr *addr, unsigned int bits,
			 enum underlay_use use)
{
	if (!r->underlay || !ip_is_unicast(addr))
		return;
	bits = bits ? bits + (ip_is_v4(addr) ? 96u : 0u) : 128;
	if (underlay_add(r->underlay, addr, bits, use))
		r->is_short = true;
}

static void add(struct reading *r, const struct ip_addr *addr, enum host_role role)
{
	if (!ip_is_unicast(addr))
		return;
	if (r->list.count == r->room) {
		size_t room = r->room ? 2 * r->room : 32;
		struct host_address *entry = realloc(r->list.entry, room * sizeof(*entry));

		if (!entry) {
			r->is_short = true;
			return;
		}
		r->list.entry = entry;
		r->room = room;
	}
	r->list.entry[r->list.count++] = (struct host_address){*addr, role};
}

/* ---- routes */

static struct uplink *find_uplink(struct reading *r, uint32_t ifindex, uint8_t family)
{
	for (size_t i = 0; i < r->uplink_count; i++)
		if (r->uplink[i].ifindex == ifindex && r->uplink[i].family == family)
			return &r->uplink[i];
	return NULL;
}

static void add_next_hop(struct reading *r, const struct rtmsg *rtm, uint32_t ifindex,
			 const struct netlink_attrs *a)
{
	struct ip_addr gateway = netlink_gateway(a);
	struct ip_addr dst = netlink_ip(a->of[RTA_DST], 0);

	add(r, &gateway, HOST_GATEWAY);
	if (ifindex != r->mesh_ifindex) {
		add_underlay(r, &gateway, 0, UNDERLAY_GATEWAY);
		if (ip_is_zero(&gateway) && rtm->rtm_table == RT_TABLE_MAIN)
			add_underlay(r, &dst, rtm->rtm_dst_len, UNDERLAY_LAN);
	}
	if (rtm->rtm_table != RT_TABLE_MAIN || (rtm->rtm_dst_len && ip_is_zero(&gateway)))
		return;
	if (r->uplink_count < UPLINKS_MAX && !find_uplink(r, ifindex, rtm->rtm_family))
		r->uplink[r->uplink_count++] = (struct uplink){
			.ifindex = ifindex, .family = rtm->rtm_family, .gateway = gateway};
}

static void add_multipath(struct reading *r, const struct rtmsg *rtm, const struct nlattr *attr)
{
	const char *at = mnl_attr_get_payload(attr);
	size_t left = mnl_attr_get_payload_len(attr);
	struct rtnexthop hop;

	while (left >= sizeof(hop)) {
		struct netlink_attrs a;

		memcpy(&hop, at, sizeof(hop));
		if (hop.rtnh_len < sizeof(hop) || hop.rtnh_len > left)
			return;
		a = netlink_attrs_in(at + sizeof(hop), hop.rtnh_len - sizeof(hop));
		add_next_hop(r, rtm, (uint32_t)hop.rtnh_ifindex, &a);
		at += hop.rtnh_len;
		left -= hop.rtnh_len;
	}
}

static int route_cb(const struct nlmsghdr *nlh, void *arg)
{
	const struct rtmsg *rtm = mnl_nlmsg_get_payload(nlh);
	struct reading *r = arg;
	struct netlink_attrs a = netlink_attrs(nlh, sizeof(*rtm));

	if (mnl_nlmsg_get_payload_len(nlh) < sizeof(*rtm) ||
	    (rtm->rtm_family != AF_INET && rtm->rtm_family != AF_INET6))
		return MNL_CB_OK;
	if (a.of[RTA_MULTIPATH])
		add_multipath(r, rtm, a.of[RTA_MULTIPATH]);
	else if (a.of[RTA_OIF])
		add_next_hop(r, rtm, mnl_attr_get_u32(a.of[RTA_OIF]), &a);
	if (rtm->rtm_table == RT_TABLE_MAIN && !rtm->rtm_dst_len && a.of[RTA_PREFSRC]) {
		struct ip_addr source = netlink_ip(a.of[RTA_PREFSRC], 0);

		add(r, &source, HOST_PRIMARY);
		r->has_source = true;
	}
	return ++r->route_count < ROUTES_MAX ? MNL_CB_OK : MNL_CB_STOP;
}

/* ---- addresses */

static unsigned int rank_of(const struct reading *r, const struct uplink *u,
			    const struct ip_addr *addr, const struct ifaddrmsg *ifa)
{
	unsigned int bits = ifa->ifa_prefixlen + (ip_is_v4(addr) ? 96u : 0u), rank = RANK_EXISTS;
	struct ip_prefix subnet = {.addr = *addr, .bits = (uint8_t)bits};

	for (unsigned int bit = bits; bit < 128; bit++)
		subnet.addr.b[bit / 8] &= (uint8_t) ~(0x80u >> bit % 8);
	if (bits < 128 || !(ifa->ifa_flags & IFA_F_PERMANENT))
		rank |= RANK_UNLIKE_VIP;
	rank |= RANK_NO_VIP_PREFIX;
	for (size_t i = 0; r->vips && i < r->vips->count; i++)
		if (ip_in_prefix(addr, &r->vips->prefix[i]))
			rank &= ~(unsigned int)RANK_NO_VIP_PREFIX;
	if (ip_in_prefix(&u->gateway, &subnet))
		rank |= RANK_GATEWAY_SUBNET;
	return rank;
}

static int address_cb(const struct nlmsghdr *nlh, void *arg)
{
	const struct ifaddrmsg *ifa = mnl_nlmsg_get_payload(nlh);
	struct reading *r = arg;
	struct netlink_attrs a = netlink_attrs(nlh, sizeof(*ifa));
	struct ip_addr addr;
	struct uplink *u;
	unsigned int rank;

	if (mnl_nlmsg_get_payload_len(nlh) < sizeof(*ifa))
		return MNL_CB_OK;
	/* On a point-to-point device IFA_ADDRESS is the other end. */
	addr = netlink_ip(a.of[IFA_LOCAL] ? a.of[IFA_LOCAL] : a.of[IFA_ADDRESS], 0);
	add(r, &addr, HOST_LOCAL);
	add_underlay(r, &addr, 0, ifa->ifa_index == r->mesh_ifindex ? UNDERLAY_MESH : UNDERLAY_OWN);
	/* The subnet's route may lie beyond ROUTES_MAX. */
	if (ifa->ifa_index != r->mesh_ifindex && ifa->ifa_prefixlen < (ip_is_v4(&addr) ? 32 : 128))
		add_underlay(r, &addr, ifa->ifa_prefixlen, UNDERLAY_LAN);
	u = find_uplink(r, ifa->ifa_index, ifa->ifa_family);
	if (!u || ifa->ifa_scope != RT_SCOPE_UNIVERSE)
		return MNL_CB_OK;
	/* Among equals the oldest wins. The kernel lists IPv4 addresses oldest first, IPv6 addresses newest first. */
	rank = rank_of(r, u, &addr, ifa);
	if (rank > u->rank || (rank == u->rank && ifa->ifa_family == AF_INET6)) {
		u->primary = addr;
		u->rank = rank;
	}
	return MNL_CB_OK;
}

/* A permanent /32 or /128 may be a VIP in a family in which the machine has no address. It counts only if the machine has no other
 * primary address, as at some cloud providers. */
static void add_primaries(struct reading *r)
{
	bool has_other = r->has_source;

	for (size_t i = 0; i < r->uplink_count; i++)
		has_other |= (r->uplink[i].rank & RANK_UNLIKE_VIP) != 0;
	for (size_t i = 0; i < r->uplink_count; i++)
		if (!has_other || (r->uplink[i].rank & RANK_UNLIKE_VIP))
			add(r, &r->uplink[i].primary, HOST_PRIMARY);
}

/* ---- dumps */

static int dump_routes(struct reading *r, uint8_t family, uint8_t table)
{
	struct rtmsg rtm = {.rtm_family = family, .rtm_table = table, .rtm_type = RTN_UNICAST};
	int rc;

	r->route_count = 0;
	rc = netlink_ask(NULL, NETLINK_REQUEST(RTM_GETROUTE, NLM_F_DUMP, &rtm), route_cb, r);
	/* The kernel lacks the family or the table. */
	return rc == -ENOENT || rc == -EOPNOTSUPP || rc == -EAFNOSUPPORT ? 0 : rc;
}

static int entry_cmp(const void *x, const void *y)
{
	const struct host_address *a = x, *b = y;

	if (a->role != b->role)
		return a->role < b->role ? -1 : 1;
	return memcmp(&a->addr, &b->addr, sizeof(a->addr));
}

static void sort_unique(struct host_addresses *l)
{
	size_t kept = 0;

	if (!l->count)
		return;
	qsort(l->entry, l->count, sizeof(*l->entry), entry_cmp);
	for (size_t i = 0; i < l->count; i++)
		if (!kept || entry_cmp(&l->entry[kept - 1], &l->entry[i]) != 0)
			l->entry[kept++] = l->entry[i];
	l->count = kept;
}

static int read_all(struct reading *r)
{
	/* The main table has a dump of its own, so that other tables cannot use up its limit. */
	static const uint8_t tables[] = {RT_TABLE_MAIN, RT_TABLE_UNSPEC};
	const struct ifaddrmsg all = {0};
	int rc = 0;

	for (size_t i = 0; i < sizeof(tables) && !rc; i++) {
		rc = dump_routes(r, AF_INET, tables[i]);
		if (!rc)
			rc = dump_routes(r, AF_INET6, tables[i]);
	}
	return rc ? rc
		  : netlink_ask(NULL, NETLINK_REQUEST(RTM_GETADDR, NLM_F_DUMP, &all), address_cb,
				r);
}

int host_underlay_read(const char *mesh_device, struct underlay *ret_underlay)
{
	struct underlay u = {0};
	struct reading r = {.underlay = &u, .mesh_ifindex = if_nametoindex(mesh_device)};
	int rc = read_all(&r);

	free(r.list.entry);
	/* The routes of a device that was made meanwhile would pass for local subnets. */
	if (!rc && r.mesh_ifindex != if_nametoindex(mesh_device))
		rc = -EINTR;
	if (rc || r.is_short) {
		underlay_done(&u);
		return rc ? rc : -ENOMEM;
	}
	underlay_finish(&u);
	*ret_underlay = u;
	return 0;
}

int host_addresses_read(const struct model_prefixes *vips, struct host_addresses *ret_list)
{
	struct reading r = {.vips = vips};
	int rc = read_all(&r);

	add_primaries(&r);
	if (rc || r.is_short) {
		free(r.list.entry);
		return rc ? rc : -ENOMEM;
	}
	sort_unique(&r.list);
	*ret_list = r.list;
	return 0;
}
