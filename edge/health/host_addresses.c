/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/health/host_addresses.h"

#include <errno.h>
#include <net/if.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "edge/base/array.h"
#include "edge/os/snapshot.h"
#include "edge/os/udp_connect.h"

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
	int ifindex;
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
	int mesh_ifindex, join_ifindex;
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
	if (!ARRAY_GROW(&r->list.entry, r->list.count, &r->room)) {
		r->is_short = true;
		return;
	}
	r->list.entry[r->list.count++] = (struct host_address){*addr, role};
}

/* ---- routes */

static struct uplink *find_uplink(struct reading *r, int ifindex, uint8_t family)
{
	for (size_t i = 0; i < r->uplink_count; i++)
		if (r->uplink[i].ifindex == ifindex && r->uplink[i].family == family)
			return &r->uplink[i];
	return NULL;
}

static void next_hop_cb(const struct nl_route *hop, void *arg)
{
	bool is_main = hop->table == RT_TABLE_MAIN, is_on_link = ip_is_zero(&hop->gateway);
	struct reading *r = arg;

	if (is_main && !hop->dst_bits && !ip_is_zero(&hop->src)) {
		add(r, &hop->src, HOST_PRIMARY);
		r->has_source = true;
	}
	if (!hop->oif)
		return;
	r->list.has_default[hop->family == AF_INET6] |= !hop->dst_bits && !nl_route_is_own(hop);
	add(r, &hop->gateway, HOST_GATEWAY);
	if (hop->oif != r->mesh_ifindex && hop->oif != r->join_ifindex) {
		add_underlay(r, &hop->gateway, 0, UNDERLAY_GATEWAY);
		if (is_on_link && is_main && !hop->is_multipath)
			add_underlay(r, &hop->dst, hop->dst_bits, UNDERLAY_LAN);
	}
	if (!is_main || (hop->dst_bits && is_on_link))
		return;
	if (r->uplink_count < UPLINKS_MAX && !find_uplink(r, hop->oif, hop->family))
		r->uplink[r->uplink_count++] = (struct uplink){
			.ifindex = hop->oif, .family = hop->family, .gateway = hop->gateway};
}

static int route_cb(const struct nlmsghdr *nlh, void *arg)
{
	struct reading *r = arg;

	nl_parse(nlh, &(struct nl_cbs){.route_cb = next_hop_cb, .arg = r});
	return ++r->route_count < ROUTES_MAX ? MNL_CB_OK : MNL_CB_STOP;
}

/* ---- addresses */

static unsigned int rank_of(const struct reading *r, const struct uplink *u,
			    const struct nl_addr *a)
{
	struct ip_prefix subnet = ip_prefix_of(&a->addr, a->bits);
	unsigned int rank = RANK_EXISTS;

	if (a->bits < 128 || !a->is_permanent)
		rank |= RANK_UNLIKE_VIP;
	rank |= RANK_NO_VIP_PREFIX;
	for (size_t i = 0; r->vips && i < r->vips->count; i++)
		if (ip_in_prefix(&a->addr, &r->vips->prefix[i]))
			rank &= ~(unsigned int)RANK_NO_VIP_PREFIX;
	if (ip_in_prefix(&u->gateway, &subnet))
		rank |= RANK_GATEWAY_SUBNET;
	return rank;
}

static void add_address(struct reading *r, const struct nl_addr *a)
{
	bool is_v4 = ip_is_v4(&a->addr);
	struct uplink *u = find_uplink(r, a->ifindex, is_v4 ? AF_INET : AF_INET6);
	unsigned int rank;

	add(r, &a->addr, HOST_LOCAL);
	add_underlay(r, &a->addr, 0, a->ifindex == r->mesh_ifindex ? UNDERLAY_MESH : UNDERLAY_OWN);
	/* The subnet's route may lie beyond ROUTES_MAX. */
	if (a->ifindex != r->mesh_ifindex && a->bits < 128)
		add_underlay(r, &a->addr, a->bits - (is_v4 ? 96u : 0u), UNDERLAY_LAN);
	if (!u || !a->is_global)
		return;
	/* Among equals the oldest wins. The kernel lists IPv4 addresses oldest first, IPv6 addresses newest first. */
	rank = rank_of(r, u, a);
	if (rank > u->rank || (rank == u->rank && !is_v4)) {
		u->primary = a->addr;
		u->rank = rank;
	}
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
	struct snapshot s = {};
	int rc = 0;

	for (size_t i = 0; i < sizeof(tables) && !rc; i++) {
		rc = dump_routes(r, AF_INET, tables[i]);
		if (!rc)
			rc = dump_routes(r, AF_INET6, tables[i]);
	}
	if (!rc)
		rc = SNAPSHOT_READ(NULL, &s, .addrs = true);
	for (size_t i = 0; i < s.addr_count; i++)
		add_address(r, &s.addr[i]);
	snapshot_done(&s);
	return rc;
}

int host_underlay_read(const char *mesh_device, struct underlay *ret_underlay)
{
	struct underlay u = {0};
	struct reading r = {.underlay = &u,
			    .mesh_ifindex = (int)if_nametoindex(mesh_device),
			    .join_ifindex = (int)if_nametoindex(UNDERLAY_JOIN_DEVICE)};
	int rc = read_all(&r);

	free(r.list.entry);
	/* The routes of a device that was made meanwhile would pass for local subnets. */
	if (!rc && (r.mesh_ifindex != (int)if_nametoindex(mesh_device) ||
		    r.join_ifindex != (int)if_nametoindex(UNDERLAY_JOIN_DEVICE)))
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

bool host_main_address(const struct host_addresses *list, bool is_v4, struct ip_addr *ret_addr)
{
	struct ip_addr source = {0};
	bool is_found = false;

	(void)udp_source_towards(&ip_anywhere[!is_v4], &source); /* zero without a route */
	for (size_t i = 0; i < list->count; i++) {
		const struct host_address *h = &list->entry[i];

		if (h->role != HOST_PRIMARY || ip_is_v4(&h->addr) != is_v4 ||
		    (is_found && !ip_equal(&h->addr, &source)))
			continue;
		*ret_addr = h->addr;
		is_found = true;
	}
	return is_found;
}
