/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/health/listener.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/param.h>

#include "edge/health/netns.h"
#include "edge/os/netlink.h"

struct search {
	const struct listener_query *query;
	struct listener result;
};

static void on_socket(const struct socket_entry *s, void *arg)
{
	struct search *search = arg;
	const struct listener_query *q = search->query;
	struct listener *l = &search->result;

	if (s->name.local_port != q->port)
		return;
	l->has_half_open |= s->state == TCP_SYN_RECV && s->name.remote_port == q->probe_port &&
			    ip_equal(&s->name.remote, &q->probe_source);
	if (s->state != (q->l4_proto == IPPROTO_TCP ? TCP_LISTEN : TCP_CLOSE))
		return;
	if (socket_accepts(s, &q->addr)) {
		l->is_found = true;
		l->elsewhere = (struct ip_addr){0};
		l->queued += s->queued;
		l->queues.waiting |= (uint64_t)(s->queued != 0) << l->queues.socket_count++ % 64;
		l->queues.longest = MAX(l->queues.longest, s->queued);
		l->queues.has_idle |= !s->queued;
		l->drops += s->drops;
		l->is_specific |= ip_equal(&s->name.local, &q->addr);
		l->uid = s->uid;
		l->cgroup_id = s->cgroup_id;
	} else if (!l->is_found && !ip_is_zero(&s->name.local) &&
		   (ip_is_zero(&l->elsewhere) || ip_is_v4(&s->name.local) == ip_is_v4(&q->addr))) {
		l->elsewhere = s->name.local;
	}
}

static bool wants_half_open(const struct search *s)
{
	return s->query->l4_proto == IPPROTO_TCP && s->query->probe_port && s->result.is_found &&
	       !s->result.has_half_open;
}

static bool search_host(struct search *s)
{
	const struct listener_query *q = s->query;
	struct socket_name probe = {q->addr, q->probe_source, q->port, q->probe_port, 0};
	struct mnl_socket *nl = netlink_open(NETLINK_SOCK_DIAG);
	struct socket_entry found = {0};
	int err;

	if (!nl)
		return false;
	err = sockets_each_listener(nl, q->l4_proto, q->port, on_socket, s);
	if (wants_half_open(s) && !sockets_find_tcp(nl, &probe, &found))
		s->result.has_half_open = found.state == TCP_SYN_RECV;
	mnl_socket_close(nl);
	return !err || s->result.is_found;
}

static bool on_listed(const struct socket_entry *s, void *arg)
{
	struct search *search = arg;

	on_socket(s, search);
	return search->query->l4_proto != IPPROTO_TCP || s->state == TCP_LISTEN ||
	       wants_half_open(search);
}

static bool search_proc(struct search *s)
{
	const struct listener_query *q = s->query;
	bool is_v4 = ip_is_v4(&q->addr);
	bool is_whole = netns_each_socket(q->pid, q->l4_proto, is_v4, on_listed, s);

	if (!s->result.is_found)
		is_whole &= netns_each_socket(q->pid, q->l4_proto, !is_v4, on_listed, s);
	return is_whole || s->result.is_found;
}

static bool read_counters(const struct listener_query *q, struct listener *l)
{
	bool is_v4 = ip_is_v4(&q->addr);
	const struct netns_counter list[] = {
		{is_v4 ? "UdpInDatagrams" : "Udp6InDatagrams", &l->udp_received},
		{is_v4 ? "UdpRcvbufErrors" : "Udp6RcvbufErrors", &l->udp_received},
		{is_v4 ? "UdpInCsumErrors" : "Udp6InCsumErrors", &l->udp_corrupt},
		{is_v4 ? "UdpOutDatagrams" : "Udp6OutDatagrams", &l->udp_sent},
		{is_v4 ? "IpOutDiscards" : "Ip6OutDiscards", &l->send_errors},
		{is_v4 ? "IpOutNoRoutes" : "Ip6OutNoRoutes", &l->send_errors},
		{is_v4 ? "IpInReceives" : "Ip6InReceives", &l->ip_received},
		{is_v4 ? "IpInDelivers" : "Ip6InDelivers", &l->ip_delivered},
		/* Reassembly takes the fragments, and yields one more packet to deliver. */
		{is_v4 ? "IpReasmReqds" : "Ip6ReasmReqds", &l->ip_delivered},
		{is_v4 ? "IpReasmOKs" : "Ip6ReasmOKs", &l->ip_received},
		/* A bridge floods the multicasts of neighbours, which no socket wants. */
		{is_v4 ? "IpExtInMcastPkts" : "Ip6InMcastPkts", &l->ip_delivered},
		{"TcpExtIPReversePathFilter", &l->rp_drops},
		{"TcpExtTCPReqQFullDrop", &l->flood_drops},
		{"TcpExtListenOverflows", &l->flood_drops},
		{"TcpExtListenDrops", &l->listen_drops},
		{0}};

	return netns_add_counters(q->pid, is_v4 ? "snmp" : "snmp6", list) &&
	       netns_add_counters(q->pid, "netstat", list);
}

int listener_inspect(const struct listener_query *q, struct listener *ret_listener)
{
	struct search s = {.query = q};
	/* /proc also serves a host whose kernel lacks sock_diag for the protocol. */
	bool is_known = (!q->pid && search_host(&s)) || search_proc(&s);

	if (!is_known || !read_counters(q, &s.result))
		return -ENODATA;
	*ret_listener = s.result;
	return 0;
}

/* ---- the way back */

static int on_route(const struct nlmsghdr *nlh, void *ret_route)
{
	struct netlink_attrs a = netlink_attrs(nlh, sizeof(struct rtmsg));

	*(struct nl_route *)ret_route = (struct nl_route){.oif = (int)netlink_u32(a.of[RTA_OIF]),
							  .gateway = netlink_gateway(&a),
							  .is_special = a.of[RTA_ENCAP]};
	return MNL_CB_OK;
}

static int host_route(const struct listener_query *q, const struct ip_addr *client,
		      struct nl_route *ret_route)
{
	uint8_t bits = ip_is_v4(client) ? 32 : 128;
	struct rtmsg rtm = {.rtm_family = ip_is_v4(client) ? AF_INET : AF_INET6,
			    .rtm_dst_len = bits,
			    .rtm_src_len = bits};
	struct nlmsghdr *nlh = NETLINK_REQUEST(RTM_GETROUTE, 0, &rtm);
	struct search s = {.query = q};
	int err;

	(void)search_host(&s); /* without a socket, the rules for root apply */
	netlink_put_ip(nlh, RTA_DST, client);
	netlink_put_ip(nlh, RTA_SRC, &q->addr);
	mnl_attr_put_u8(nlh, RTA_IP_PROTO, q->l4_proto);
	mnl_attr_put_u16(nlh, RTA_SPORT, htons(q->port));
	mnl_attr_put_u32(nlh, RTA_UID, s.result.uid);
	err = netlink_ask(NULL, nlh, on_route, ret_route);
	/* These are the errors of the route types unreachable, blackhole and prohibit. */
	return err == -EHOSTUNREACH || err == -EINVAL || err == -EACCES ? -ENETUNREACH : err;
}

static int container_route(pid_t pid, const struct ip_addr *client)
{
	struct netns_routes routes;

	if (!netns_read_routes(pid, ip_prefix_of(client, 128), &routes))
		return -ENODATA;
	return routes.device[0] ? 0 : -ENETUNREACH;
}

int listener_reply_route(const struct listener_query *q, const struct ip_addr *client,
			 uint32_t *ret_ifindex)
{
	struct nl_route r = {0};
	struct nl_neigh n;
	int err;

	if (ip_is_v4(client) != ip_is_v4(&q->addr))
		return -EAFNOSUPPORT;
	err = q->pid ? container_route(q->pid, client) : host_route(q, client, &r);
	if (err)
		return err;
	/* A detour of edgefwd needs no neighbour. */
	if (r.oif && !r.is_special &&
	    !nl_neigh_get(NULL, r.oif, ip_is_zero(&r.gateway) ? client : &r.gateway, &n) &&
	    (n.state & (NUD_FAILED | NUD_INCOMPLETE)))
		return -EHOSTUNREACH;
	*ret_ifindex = (uint32_t)r.oif;
	return 0;
}
