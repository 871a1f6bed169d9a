/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/os/netlink.c - rtnetlink by libmnl. */
#include "edge/os/netlink.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/fib_rules.h>
#include <linux/filter.h>
#include <linux/if_arp.h>
#include <linux/lwtunnel.h>
#include <linux/neighbour.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define EVENT_RCVBUF_BYTES (4 << 20) /* a burst of some ten thousand interface events */
#define DRAIN_READS_MAX 64 /* datagrams per call: other handles of the loop get their turn */
/* The kernel compares the programs of routes by their names, so the name ends with the id. */
#define PROG_NAME "edge:"
#define HOP_IS_DOWN (RTNH_F_DEAD | RTNH_F_LINKDOWN)

/* ---- parsing */

static void parse_link(const struct nlmsghdr *nlh, const struct nl_cbs *cbs)
{
	const struct ifinfomsg *ifi = mnl_nlmsg_get_payload(nlh);
	struct netlink_attrs a = netlink_attrs(nlh, sizeof(*ifi));
	const char *driver = netlink_text(netlink_nested(a.of[IFLA_LINKINFO]).of[IFLA_INFO_KIND]);
	struct nl_link l = {.ifindex = ifi->ifi_index};

	/* Bridges speak of their ports in AF_BRIDGE, deletion from the bridge included. */
	if (ifi->ifi_family != AF_UNSPEC || !cbs->link_cb)
		return;
	if (!a.of[IFLA_IFNAME])
		return;
	snprintf(l.name, sizeof(l.name), "%s", mnl_attr_get_str(a.of[IFLA_IFNAME]));
	l.mtu = netlink_u32(a.of[IFLA_MTU]);
	l.is_up = ifi->ifi_flags & IFF_UP;
	l.has_carrier = l.is_up && (ifi->ifi_flags & IFF_LOWER_UP);
	l.is_gone = nlh->nlmsg_type == RTM_DELLINK;
	l.master = (int)netlink_u32(a.of[IFLA_MASTER]);
	l.is_veth = !strcmp(driver, "veth");
	l.is_guest = l.is_veth || !strcmp(driver, "tun");
	l.is_bridge = !strcmp(driver, "bridge");
	l.is_macvlan = !strcmp(driver, "macvlan") || !strcmp(driver, "macvtap") ||
		       !strcmp(driver, "ipvlan") || !strcmp(driver, "ipvtap");
	l.peer_nsid = a.of[IFLA_LINK_NETNSID] ? (int32_t)netlink_u32(a.of[IFLA_LINK_NETNSID]) : -1;
	l.peer_ifindex = netlink_u32(a.of[IFLA_LINK]);
	l.kind = ifi->ifi_type;
	l.is_arp = !(ifi->ifi_flags & (IFF_NOARP | IFF_LOOPBACK));
	if (ifi->ifi_type == ARPHRD_ETHER && a.of[IFLA_ADDRESS] &&
	    mnl_attr_get_payload_len(a.of[IFLA_ADDRESS]) == 6) {
		memcpy(l.mac, mnl_attr_get_payload(a.of[IFLA_ADDRESS]), 6);
		l.has_mac = true;
	}
	cbs->link_cb(&l, cbs->arg);
}

static void parse_addr(const struct nlmsghdr *nlh, const struct nl_cbs *cbs)
{
	const struct ifaddrmsg *ifa = mnl_nlmsg_get_payload(nlh);
	struct netlink_attrs a = netlink_attrs(nlh, sizeof(*ifa));
	struct nl_addr out = {.ifindex = (int)ifa->ifa_index,
			      .peer = netlink_ip(a.of[IFA_ADDRESS], 0),
			      .metric = netlink_u32(a.of[IFA_RT_PRIORITY]),
			      .is_permanent = ifa->ifa_flags & IFA_F_PERMANENT,
			      .is_global = ifa->ifa_scope == RT_SCOPE_UNIVERSE};

	if (!cbs->addr_cb)
		return;
	out.addr = a.of[IFA_LOCAL] ? netlink_ip(a.of[IFA_LOCAL], 0) : out.peer;
	out.bits = (uint8_t)(ifa->ifa_prefixlen + (ifa->ifa_family == AF_INET ? 96 : 0));
	if (!ip_is_zero(&out.addr))
		cbs->addr_cb(&out, cbs->arg);
}

static void parse_hops(const struct nlattr *multipath, struct nl_route *r, const struct nl_cbs *cbs)
{
	const struct rtnexthop *nh = mnl_attr_get_payload(multipath);
	size_t left = mnl_attr_get_payload_len(multipath);

	while (left >= sizeof(*nh) && nh->rtnh_len >= sizeof(*nh) && nh->rtnh_len <= left) {
		struct netlink_attrs a = netlink_attrs_in(nh + 1, nh->rtnh_len - sizeof(*nh));

		r->oif = nh->rtnh_ifindex;
		r->gateway = netlink_gateway(&a);
		r->is_down = nh->rtnh_flags & HOP_IS_DOWN;
		cbs->route_cb(r, cbs->arg);
		left -= nh->rtnh_len;
		nh = (const void *)((const char *)nh + nh->rtnh_len);
	}
}

static uint32_t prog_id_of(const struct nlattr *encap)
{
	const struct nlattr *xmit = netlink_nested(encap).of[LWT_BPF_XMIT];
	const char *name = netlink_text(netlink_nested(xmit).of[LWT_BPF_PROG_NAME]);
	size_t len = strlen(PROG_NAME);

	return strncmp(name, PROG_NAME, len) ? 0 : (uint32_t)strtoul(name + len, NULL, 10);
}

static int read_route(const struct nlmsghdr *nlh, void *ret_route)
{
	const struct rtmsg *rtm = mnl_nlmsg_get_payload(nlh);
	struct netlink_attrs a = netlink_attrs(nlh, sizeof(*rtm));
	struct nl_route r = {.family = rtm->rtm_family,
			     .kind = rtm->rtm_type,
			     .protocol = rtm->rtm_protocol,
			     .table = a.of[RTA_TABLE] ? netlink_u32(a.of[RTA_TABLE])
						      : rtm->rtm_table,
			     .dst_bits = rtm->rtm_dst_len,
			     .is_down = rtm->rtm_flags & HOP_IS_DOWN,
			     .is_gone = nlh->nlmsg_type == RTM_DELROUTE};

	r.oif = (int)netlink_u32(a.of[RTA_OIF]);
	r.metric = netlink_u32(a.of[RTA_PRIORITY]);
	r.dst = netlink_ip(a.of[RTA_DST], 0); /* none: the default */
	r.src = netlink_ip(a.of[RTA_PREFSRC], 0);
	r.gateway = netlink_gateway(&a);
	r.mtu = netlink_u32(netlink_nested(a.of[RTA_METRICS]).of[RTAX_MTU]);
	r.is_multipath = a.of[RTA_MULTIPATH];
	r.is_special = a.of[RTA_METRICS] || a.of[RTA_ENCAP] || rtm->rtm_tos || rtm->rtm_src_len;
	r.prog_id = prog_id_of(a.of[RTA_ENCAP]);
	*(struct nl_route *)ret_route = r;
	return MNL_CB_OK;
}

static void parse_route(const struct nlmsghdr *nlh, const struct nl_cbs *cbs)
{
	const struct rtmsg *rtm = mnl_nlmsg_get_payload(nlh);
	struct nl_route r;

	read_route(nlh, &r);
	if (!cbs->route_cb || (rtm->rtm_flags & RTM_F_CLONED) ||
	    (r.family != AF_INET && r.family != AF_INET6))
		return;
	if (r.is_multipath)
		parse_hops(netlink_attrs(nlh, sizeof(*rtm)).of[RTA_MULTIPATH], &r, cbs);
	else
		cbs->route_cb(&r, cbs->arg);
}

static void parse_neigh(const struct nlmsghdr *nlh, const struct nl_cbs *cbs)
{
	const struct ndmsg *ndm = mnl_nlmsg_get_payload(nlh);
	struct netlink_attrs a = netlink_attrs(nlh, sizeof(*ndm));
	const struct nda_cacheinfo *age = netlink_payload(a.of[NDA_CACHEINFO], sizeof(*age));
	struct nl_neigh n = {.ifindex = ndm->ndm_ifindex,
			     .state = ndm->ndm_state,
			     .is_gone = nlh->nlmsg_type == RTM_DELNEIGH};

	if (!cbs->neigh_cb || (ndm->ndm_family != AF_INET && ndm->ndm_family != AF_INET6))
		return;
	n.addr = netlink_ip(a.of[NDA_DST], 0);
	if (ip_is_zero(&n.addr))
		return;
	if (a.of[NDA_LLADDR] && mnl_attr_get_payload_len(a.of[NDA_LLADDR]) == 6) {
		memcpy(n.mac, mnl_attr_get_payload(a.of[NDA_LLADDR]), 6);
		n.has_mac = true;
	}
	n.confirmed_ago_ms =
		age ? age->ndm_confirmed * 1000ull / (uint64_t)sysconf(_SC_CLK_TCK) : UINT32_MAX;
	cbs->neigh_cb(&n, cbs->arg);
}

int nl_parse(const struct nlmsghdr *nlh, void *cbs)
{
	static const struct {
		uint16_t add, del;
		size_t bytes;
		void (*parse)(const struct nlmsghdr *nlh, const struct nl_cbs *cbs);
	} row[] = {
		{RTM_NEWLINK, RTM_DELLINK, sizeof(struct ifinfomsg), parse_link},
		{RTM_NEWADDR, RTM_DELADDR, sizeof(struct ifaddrmsg), parse_addr},
		{RTM_NEWROUTE, RTM_DELROUTE, sizeof(struct rtmsg), parse_route},
		{RTM_NEWNEIGH, RTM_DELNEIGH, sizeof(struct ndmsg), parse_neigh},
		{RTM_NEWRULE, RTM_DELRULE, sizeof(struct fib_rule_hdr), nl_parse_rule},
	};

	for (size_t i = 0; i < sizeof(row) / sizeof(row[0]); i++)
		if ((nlh->nlmsg_type == row[i].add || nlh->nlmsg_type == row[i].del) &&
		    mnl_nlmsg_get_payload_len(nlh) >= row[i].bytes)
			row[i].parse(nlh, cbs);
	return MNL_CB_OK;
}

/* ---- sockets */

/* In front of the event socket, in the kernel. Routes: only defaults, and those of ours that go. Neighbours: only those that have just failed.
 * Loads are big-endian, netlink is the machine's order. */
static int filter_events(int fd)
{
	const uint32_t new_route = htons(RTM_NEWROUTE), del_route = htons(RTM_DELROUTE);
	const uint32_t new_neigh = htons(RTM_NEWNEIGH), del_neigh = htons(RTM_DELNEIGH);
	const uint32_t failed = htons(NUD_FAILED);
	struct sock_filter code[] = {
		BPF_STMT(BPF_LD | BPF_H | BPF_ABS, 4), /* nlmsg_type */
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, new_route, 7, 0),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, del_route, 3, 0),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, new_neigh, 7, 0),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, del_neigh, 9, 0),
		BPF_STMT(BPF_RET | BPF_K, 0xffffffff),
		BPF_STMT(BPF_LD | BPF_B | BPF_ABS, 21), /* rtm_protocol */
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, NL_PROTO_ANNOUNCE, 5, 0),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, NL_PROTO_INTERNAL, 4, 0),
		BPF_STMT(BPF_LD | BPF_B | BPF_ABS, 17), /* rtm_dst_len */
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, 0, 2, 3),
		BPF_STMT(BPF_LD | BPF_H | BPF_ABS, 24), /* ndm_state */
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, failed, 0, 1),
		BPF_STMT(BPF_RET | BPF_K, 0xffffffff),
		BPF_STMT(BPF_RET | BPF_K, 0),
	};
	struct sock_fprog prog = {.len = sizeof(code) / sizeof(code[0]), .filter = code};

	return setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &prog, sizeof(prog)) < 0 ? -errno : 0;
}

int nl_open(struct nl **ret_nl, struct err *e)
{
	const int group[] = {RTNLGRP_LINK,	 RTNLGRP_IPV4_IFADDR, RTNLGRP_IPV6_IFADDR,
			     RTNLGRP_IPV4_ROUTE, RTNLGRP_IPV6_ROUTE,  RTNLGRP_NEIGH,
			     RTNLGRP_IPV4_RULE,	 RTNLGRP_IPV6_RULE};
	struct nl *nl = calloc(1, sizeof(*nl));
	int size = EVENT_RCVBUF_BYTES, rc = -ENOMEM;

	if (!nl)
		return err_set(e, -ENOMEM, "out of memory");
	nl->events = mnl_socket_open2(NETLINK_ROUTE, SOCK_CLOEXEC | SOCK_NONBLOCK);
	nl->requests = netlink_open(NETLINK_ROUTE);
	if (!nl->events || !nl->requests ||
	    mnl_socket_bind(nl->events, 0, MNL_SOCKET_AUTOPID) < 0) {
		rc = -errno;
		goto fail;
	}
	int fd = mnl_socket_get_fd(nl->events);

	/* Needs CAP_NET_ADMIN, which we have; without it the default is what there is. */
	(void)setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &size, sizeof(size));
	rc = filter_events(fd);
	for (size_t i = 0; rc == 0 && i < sizeof(group) / sizeof(group[0]); i++)
		if (mnl_socket_setsockopt(nl->events, NETLINK_ADD_MEMBERSHIP, (void *)&group[i],
					  sizeof(group[i])) < 0)
			rc = -errno;
	if (rc == 0) {
		*ret_nl = nl;
		return 0;
	}
fail:
	nl_close(nl);
	return err_set(e, rc, "netlink: cannot open: %s", strerror(-rc));
}

void nl_close(struct nl *nl)
{
	if (!nl)
		return;
	if (nl->events)
		mnl_socket_close(nl->events);
	if (nl->requests)
		mnl_socket_close(nl->requests);
	free(nl);
}

int nl_event_fd(const struct nl *nl)
{
	return mnl_socket_get_fd(nl->events);
}

int nl_drain(struct nl *nl, const struct nl_cbs *cbs)
{
	for (int i = 0; i < DRAIN_READS_MAX; i++) {
		/* A buffer of its own: callbacks make requests. */
		char buf[8192];
		ssize_t n = mnl_socket_recvfrom(nl->events, buf, sizeof(buf));

		if (n < 0)
			return errno == EAGAIN || errno == EINTR ? 0 : -errno;
		(void)mnl_cb_run(buf, (size_t)n, 0, 0, nl_parse, (void *)cbs);
	}
	return 1;
}

/* ---- requests */

/* Send, and read until the kernel's ack, error or end of dump. */
static int transact(struct nl *nl, struct nlmsghdr *nlh, const struct nl_cbs *cbs)
{
	return netlink_ask(nl ? nl->requests : NULL, nlh, cbs ? nl_parse : NULL, (void *)cbs);
}

int nl_dump_links(struct nl *nl, const char *driver, uint32_t master, const struct nl_cbs *cbs)
{
	struct nlmsghdr *nlh = NETLINK_REQUEST(RTM_GETLINK, NLM_F_DUMP, &(struct ifinfomsg){0});

	if (driver) {
		struct nlattr *info = mnl_attr_nest_start(nlh, IFLA_LINKINFO);

		mnl_attr_put_strz(nlh, IFLA_INFO_KIND, driver);
		mnl_attr_nest_end(nlh, info);
	}
	mnl_attr_put_u32(nlh, IFLA_MASTER, master);
	mnl_attr_put_u32(nlh, IFLA_EXT_MASK, RTEXT_FILTER_SKIP_STATS);
	return transact(nl, nlh, cbs);
}

int nl_dump_addrs(struct nl *nl, int ifindex, const struct nl_cbs *cbs)
{
	struct ifaddrmsg ifa = {.ifa_index = (uint32_t)ifindex};

	return transact(nl, NETLINK_REQUEST(RTM_GETADDR, NLM_F_DUMP, &ifa), cbs);
}

static void link_found_cb(const struct nl_link *l, void *arg)
{
	*(struct nl_link *)arg = *l;
}

int nl_link_get(struct nl *nl, int ifindex, struct nl_link *ret_link)
{
	struct nl_cbs cbs = {.link_cb = link_found_cb, .arg = ret_link};
	struct ifinfomsg ifi = {.ifi_index = ifindex};
	struct nlmsghdr *nlh = NETLINK_REQUEST(RTM_GETLINK, 0, &ifi);

	mnl_attr_put_u32(nlh, IFLA_EXT_MASK, RTEXT_FILTER_SKIP_STATS);
	*ret_link = (struct nl_link){0};
	int rc = transact(nl, nlh, &cbs);

	return rc == 0 && !ret_link->ifindex ? -ENODEV : rc;
}

struct bounded_dump {
	const struct nl_cbs *cbs;
	size_t count;
};

static int bounded_cb(const struct nlmsghdr *nlh, void *arg)
{
	struct bounded_dump *d = arg;

	errno = E2BIG;
	return ++d->count > NL_ROUTES_MAX ? MNL_CB_ERROR : nl_parse(nlh, (void *)d->cbs);
}

int nl_dump_own(struct nl *nl, uint32_t table, uint8_t protocol, const struct nl_cbs *cbs)
{
	const uint8_t family[] = {AF_INET, AF_INET6};

	for (size_t i = 0; i < 2; i++) {
		struct rtmsg rtm = {.rtm_family = family[i], .rtm_protocol = protocol};
		struct nlmsghdr *nlh = NETLINK_REQUEST(RTM_GETROUTE, NLM_F_DUMP, &rtm);
		struct bounded_dump dump = {.cbs = cbs};

		mnl_attr_put_u32(nlh, RTA_TABLE, table == NL_TABLE_ALL ? 0 : table);
		int rc = protocol ? transact(nl, nlh, cbs)
				  : netlink_ask(NULL, nlh, bounded_cb, &dump);

		/* No such family, or no table yet: nothing to list. */
		if (rc < 0 && rc != -ENOENT && rc != -EOPNOTSUPP && rc != -EAFNOSUPPORT)
			return rc;
	}
	return 0;
}

int nl_dump_rules(struct nl *nl, const struct nl_cbs *cbs)
{
	const uint8_t family[] = {AF_INET, AF_INET6};

	for (size_t i = 0; i < 2; i++) {
		struct fib_rule_hdr h = {.family = family[i]};
		int rc = transact(nl, NETLINK_REQUEST(RTM_GETRULE, NLM_F_DUMP, &h), cbs);

		if (rc < 0 && rc != -EOPNOTSUPP && rc != -EAFNOSUPPORT)
			return rc;
	}
	return 0;
}

int nl_dump_neighs(struct nl *nl, int ifindex, const struct nl_cbs *cbs)
{
	struct nlmsghdr *nlh = NETLINK_REQUEST(RTM_GETNEIGH, NLM_F_DUMP, &(struct ndmsg){0});

	mnl_attr_put_u32(nlh, NDA_IFINDEX, (uint32_t)ifindex);
	return transact(nl, nlh, cbs);
}

static void put_gateway(struct nlmsghdr *nlh, const struct nl_route *r)
{
	struct {
		uint16_t family;
		uint8_t addr[16];
	} via = {.family = AF_INET6};

	if (r->family == AF_INET6 || ip_is_v4(&r->gateway)) {
		netlink_put_ip(nlh, RTA_GATEWAY, &r->gateway);
		return;
	}
	memcpy(via.addr, r->gateway.b, sizeof(via.addr));
	mnl_attr_put(nlh, RTA_VIA, sizeof(via), &via);
}

static void put_prog(struct nlmsghdr *nlh, const struct nl_route *r)
{
	struct nlattr *encap = mnl_attr_nest_start(nlh, RTA_ENCAP);
	struct nlattr *xmit = mnl_attr_nest_start(nlh, LWT_BPF_XMIT);
	char name[sizeof(PROG_NAME "4294967295")];

	snprintf(name, sizeof(name), PROG_NAME "%u", r->prog_id);
	mnl_attr_put_u32(nlh, LWT_BPF_PROG_FD, (uint32_t)r->prog_fd);
	mnl_attr_put_strz(nlh, LWT_BPF_PROG_NAME, name);
	mnl_attr_nest_end(nlh, xmit);
	mnl_attr_nest_end(nlh, encap);
	mnl_attr_put_u16(nlh, RTA_ENCAP_TYPE, LWTUNNEL_ENCAP_BPF);
}

static int change_route(struct nl *nl, uint16_t kind, int flags, const struct nl_route *r)
{
	bool has_gateway = !ip_is_zero(&r->gateway),
	     is_link = r->family == AF_INET && r->oif && !has_gateway;
	struct rtmsg rtm = {.rtm_family = r->family,
			    .rtm_dst_len = r->dst_bits,
			    .rtm_protocol = r->protocol,
			    .rtm_type = r->kind,
			    .rtm_scope = is_link ? RT_SCOPE_LINK : RT_SCOPE_UNIVERSE,
			    /* The gateway was found there by another route. */
			    .rtm_flags = has_gateway ? RTNH_F_ONLINK : 0};

	if (kind == RTM_DELROUTE)
		rtm.rtm_scope = RT_SCOPE_NOWHERE; /* matches any */
	struct nlmsghdr *nlh = NETLINK_REQUEST(kind, flags, &rtm);

	if (r->dst_bits)
		netlink_put_ip(nlh, RTA_DST, &r->dst);
	if (has_gateway)
		put_gateway(nlh, r);
	if (!ip_is_zero(&r->src))
		netlink_put_ip(nlh, RTA_PREFSRC, &r->src);
	if (r->oif)
		mnl_attr_put_u32(nlh, RTA_OIF, (uint32_t)r->oif);
	if (r->prog_id && kind == RTM_NEWROUTE)
		put_prog(nlh, r);
	mnl_attr_put_u32(nlh, RTA_TABLE, r->table ? r->table : RT_TABLE_MAIN);
	mnl_attr_put_u32(nlh, RTA_PRIORITY, r->metric);
	return transact(nl, nlh, NULL);
}

int nl_route_match(struct nl *nl, int ifindex, const struct ip_addr *src,
		   const struct ip_addr *addr, const struct nl_cbs *cbs)
{
	uint8_t bits = ip_is_v4(addr) ? 32 : 128;
	/* FIB_MATCH: as it stands in the table, not as resolved for a packet. */
	struct rtmsg rtm = {.rtm_family = ip_is_v4(addr) ? AF_INET : AF_INET6,
			    .rtm_dst_len = bits,
			    .rtm_src_len = src ? bits : 0,
			    .rtm_flags = RTM_F_FIB_MATCH};
	struct nlmsghdr *nlh = NETLINK_REQUEST(RTM_GETROUTE, 0, &rtm);

	netlink_put_ip(nlh, RTA_DST, addr);
	if (src)
		netlink_put_ip(nlh, RTA_SRC, src);
	mnl_attr_put_u32(nlh, RTA_OIF, (uint32_t)ifindex);
	return transact(nl, nlh, cbs);
}

struct found_route {
	struct nl_route route;
	int ifindex; /* wanted, 0 = any */
	bool is_found;
};

static void found_route_cb(const struct nl_route *r, void *arg)
{
	struct found_route *f = arg;

	if ((f->ifindex && r->oif != f->ifindex) || (f->is_found && !f->route.is_down))
		return;
	f->route = *r;
	f->is_found = true;
}

int nl_route_get(struct nl *nl, int ifindex, const struct ip_addr *addr, struct nl_route *ret_route)
{
	struct found_route found = {.ifindex = ifindex};
	struct nl_cbs cbs = {.route_cb = found_route_cb, .arg = &found};
	int rc = nl_route_match(nl, ifindex, NULL, addr, &cbs);

	if (rc < 0)
		return rc;
	if (!found.is_found)
		return -ENOENT;
	*ret_route = found.route;
	return 0;
}

int nl_route_lookup(const struct ip_addr *addr, uint32_t flags, struct nl_route *ret_route)
{
	struct rtmsg rtm = {.rtm_family = ip_is_v4(addr) ? AF_INET : AF_INET6,
			    .rtm_dst_len = ip_is_v4(addr) ? 32 : 128,
			    .rtm_flags = flags};
	struct nlmsghdr *nlh = NETLINK_REQUEST(RTM_GETROUTE, 0, &rtm);

	netlink_put_ip(nlh, RTA_DST, addr);
	return netlink_ask(NULL, nlh, read_route, ret_route);
}

int nl_route_add(struct nl *nl, const struct nl_route *r)
{
	int rc = change_route(nl, RTM_NEWROUTE, NLM_F_CREATE | NLM_F_EXCL, r);

	return rc == -EEXIST ? 0 : rc;
}

int nl_route_put(struct nl *nl, const struct nl_route *r)
{
	return change_route(nl, RTM_NEWROUTE, NLM_F_CREATE | NLM_F_REPLACE, r);
}

int nl_route_del(struct nl *nl, const struct nl_route *r)
{
	int rc = change_route(nl, RTM_DELROUTE, 0, r);

	return rc == -ESRCH ? 0 : rc;
}

/* ---- neighbours */

/* ndm: without its family. mac may be NULL. */
static int ask_neigh(struct nl *nl, uint16_t kind, struct ndmsg ndm, const struct ip_addr *addr,
		     const uint8_t *mac, const struct nl_cbs *cbs)
{
	struct nlmsghdr *nlh;

	ndm.ndm_family = ip_is_v4(addr) ? AF_INET : AF_INET6;
	nlh = NETLINK_REQUEST(kind, kind == RTM_NEWNEIGH ? NLM_F_CREATE : 0, &ndm);
	netlink_put_ip(nlh, NDA_DST, addr);
	if (mac)
		mnl_attr_put(nlh, NDA_LLADDR, 6, mac);
	return transact(nl, nlh, cbs);
}

static void neigh_found_cb(const struct nl_neigh *n, void *arg)
{
	*(struct nl_neigh *)arg = *n;
}

int nl_neigh_get(struct nl *nl, int ifindex, const struct ip_addr *addr, struct nl_neigh *ret_neigh)
{
	struct nl_neigh found = {0};
	struct nl_cbs cbs = {.neigh_cb = neigh_found_cb, .arg = &found};
	int rc = ask_neigh(nl, RTM_GETNEIGH, (struct ndmsg){.ndm_ifindex = ifindex}, addr, NULL,
			   &cbs);

	if (rc < 0)
		return rc;
	if (!found.ifindex)
		return -ENOENT;
	*ret_neigh = found;
	return 0;
}

int nl_neigh_probe(struct nl *nl, int ifindex, const struct ip_addr *addr)
{
	struct ndmsg ndm = {.ndm_ifindex = ifindex, .ndm_flags = NTF_USE};

	return ask_neigh(nl, RTM_NEWNEIGH, ndm, addr, NULL, NULL);
}

int nl_neigh_confirm(struct nl *nl, int ifindex, const struct ip_addr *addr)
{
	struct ndmsg ndm = {.ndm_ifindex = ifindex, .ndm_state = NUD_PROBE};

	return ask_neigh(nl, RTM_NEWNEIGH, ndm, addr, NULL, NULL);
}

int nl_neigh_set_stale(struct nl *nl, int ifindex, const struct ip_addr *addr, const uint8_t mac[6])
{
	struct ndmsg ndm = {.ndm_ifindex = ifindex, .ndm_state = NUD_STALE};

	/* Without NLM_F_REPLACE the kernel keeps the MAC of an entry that is valid: an answer that came in
	 * between wins. */
	return ask_neigh(nl, RTM_NEWNEIGH, ndm, addr, mac, NULL);
}

int nl_neigh_del(struct nl *nl, int ifindex, const struct ip_addr *addr)
{
	int rc = ask_neigh(nl, RTM_DELNEIGH, (struct ndmsg){.ndm_ifindex = ifindex}, addr, NULL,
			   NULL);

	return rc == -ENOENT ? 0 : rc;
}
