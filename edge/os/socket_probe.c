/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/os/socket_probe.h"

#include <errno.h>
#include <linux/netfilter/nfnetlink_conntrack.h>
#include <netinet/in.h>
#include <netinet/tcp.h>

#include "edge/os/netlink.h"
#include "gossip/os/file.h"

enum socket_state { SOCKET_UNKNOWN, SOCKET_OPEN, SOCKET_FINISHED, SOCKET_ABSENT };

static bool has_tracked_connections(void)
{
	char text[2];
	ssize_t len =
		file_read("/proc/sys/net/netfilter/nf_conntrack_count", 0, text, sizeof(text));

	return len != -ENOENT && text[0] != '0';
}

void socket_probe_open(struct socket_probe *p, bool follows_nat)
{
	*p = (struct socket_probe){.diag = netlink_open(NETLINK_SOCK_DIAG),
				   .may_nat = has_tracked_connections()};
	/* A kernel without tcp_diag answers every lookup with ENOENT, as for an absent socket. A dump fails there. */
	if (!p->diag || sockets_each_listener(p->diag, IPPROTO_TCP, 1, NULL, NULL))
		socket_probe_close(p);
	else if (p->may_nat && follows_nat)
		p->conntrack = netlink_open(NETLINK_NETFILTER);
}

void socket_probe_close(struct socket_probe *p)
{
	if (p->diag)
		mnl_socket_close(p->diag);
	if (p->conntrack)
		mnl_socket_close(p->conntrack);
	if (p->devices)
		if_freenameindex(p->devices);
	*p = (struct socket_probe){0};
}

static enum socket_state look_up(struct socket_probe *p, const struct socket_name *name)
{
	struct socket_entry s = {0};
	int rc = sockets_find_tcp(p->diag, name, &s);

	p->lookups++;
	if (rc)
		return rc == -ENOENT ? SOCKET_ABSENT : SOCKET_UNKNOWN;
	switch (s.state) {
	case TCP_LISTEN: /* the lookup falls back to the listener */
		return SOCKET_ABSENT;
	case TCP_TIME_WAIT:
		return SOCKET_FINISHED;
	case TCP_FIN_WAIT2: /* after shutdown(2) the application still reads */
		return s.is_orphan ? SOCKET_FINISHED : SOCKET_OPEN;
	default:
		return SOCKET_OPEN;
	}
}

static enum socket_state find_on(struct socket_probe *p, struct socket_name *names, size_t count,
				 uint32_t ifindex)
{
	enum socket_state state = SOCKET_ABSENT;

	for (size_t i = 0; state == SOCKET_ABSENT && i < count; i++) {
		names[i].ifindex = ifindex;
		state = look_up(p, &names[i]);
	}
	return state;
}

static enum socket_state find_on_any_device(struct socket_probe *p, struct socket_name *names,
					    size_t count)
{
	if (!p->devices)
		p->devices = if_nameindex();
	if (!p->devices)
		return SOCKET_UNKNOWN;
	for (const struct if_nameindex *device = p->devices; device->if_index; device++) {
		enum socket_state state = find_on(p, names, count, device->if_index);

		if (state != SOCKET_ABSENT) {
			p->last_ifindex = device->if_index;
			return state;
		}
	}
	return SOCKET_ABSENT;
}

static int reply_tuple_cb(const struct nlmsghdr *reply, void *ret_name)
{
	struct netlink_attrs entry = netlink_attrs(reply, sizeof(struct nfgenmsg));
	struct netlink_attrs tuple = netlink_nested(entry.of[CTA_TUPLE_REPLY]);
	struct netlink_attrs ip = netlink_nested(tuple.of[CTA_TUPLE_IP]);
	struct netlink_attrs ports = netlink_nested(tuple.of[CTA_TUPLE_PROTO]);
	const uint16_t *local_be = netlink_payload(ports.of[CTA_PROTO_SRC_PORT], sizeof(*local_be));
	const uint16_t *remote_be =
		netlink_payload(ports.of[CTA_PROTO_DST_PORT], sizeof(*remote_be));
	bool is_v4 = ip.of[CTA_IP_V4_SRC];

	if (local_be && remote_be)
		*(struct socket_name *)ret_name = (struct socket_name){
			.local = netlink_ip(ip.of[is_v4 ? CTA_IP_V4_SRC : CTA_IP_V6_SRC], 0),
			.remote = netlink_ip(ip.of[is_v4 ? CTA_IP_V4_DST : CTA_IP_V6_DST], 0),
			.local_port = ntohs(*local_be),
			.remote_port = ntohs(*remote_be)};
	return MNL_CB_OK;
}

/* Gets the connection's name after NAT. Returns false if netfilter does not know the connection. */
static bool translate(struct socket_probe *p, const struct socket_name *name,
		      struct socket_name *ret_name)
{
	bool is_v4 = ip_is_v4(&name->local);
	struct nfgenmsg head = {.nfgen_family = is_v4 ? AF_INET : AF_INET6};
	struct nlmsghdr *request =
		NETLINK_REQUEST(NFNL_SUBSYS_CTNETLINK << 8 | IPCTNL_MSG_CT_GET, 0, &head);
	struct nlattr *tuple = mnl_attr_nest_start(request, CTA_TUPLE_ORIG);
	struct nlattr *part = mnl_attr_nest_start(request, CTA_TUPLE_IP);

	netlink_put_ip(request, is_v4 ? CTA_IP_V4_SRC : CTA_IP_V6_SRC, &name->remote);
	netlink_put_ip(request, is_v4 ? CTA_IP_V4_DST : CTA_IP_V6_DST, &name->local);
	mnl_attr_nest_end(request, part);
	part = mnl_attr_nest_start(request, CTA_TUPLE_PROTO);
	mnl_attr_put_u8(request, CTA_PROTO_NUM, IPPROTO_TCP);
	mnl_attr_put_u16(request, CTA_PROTO_SRC_PORT, htons(name->remote_port));
	mnl_attr_put_u16(request, CTA_PROTO_DST_PORT, htons(name->local_port));
	mnl_attr_nest_end(request, part);
	mnl_attr_nest_end(request, tuple);
	*ret_name = (struct socket_name){0};
	int rc = netlink_ask(p->conntrack, request, reply_tuple_cb, ret_name);

	/* Each further request would make the kernel try to load a missing module. */
	if (rc && rc != -ENOENT) {
		mnl_socket_close(p->conntrack);
		p->conntrack = NULL;
	}
	return !rc && ret_name->local_port;
}

static bool is_local(const struct ip_addr *addr)
{
	struct nl_route route = {0};

	return !nl_route_lookup(addr, 0, &route) && route.kind == RTN_LOCAL;
}

static enum socket_state find_behind_nat(struct socket_probe *p, const struct socket_name *names,
					 size_t count)
{
	struct socket_name real;

	for (size_t i = 0; p->conntrack && i < count; i++)
		if (translate(p, &names[i], &real))
			return is_local(&real.local) ? find_on_any_device(p, &real, 1)
						     : SOCKET_UNKNOWN;
	return SOCKET_UNKNOWN;
}

bool socket_probe_is_over(struct socket_probe *p, const struct socket_query *q)
{
	enum { COUNT = 1 + SOCKET_ALIASES };
	struct socket_name names[COUNT] = {q->name};
	enum socket_state state;

	if (!p->diag)
		return false;
	for (size_t i = 1; i < COUNT; i++) {
		names[i] = q->name;
		names[i].remote = ip_from_bytes(AF_INET6, q->alias[i - 1]);
	}
	state = find_on(p, names, COUNT, p->last_ifindex ? p->last_ifindex : q->name.ifindex);
	if (state == SOCKET_ABSENT && !q->was_found)
		state = p->may_nat ? find_behind_nat(p, names, COUNT)
				   : find_on_any_device(p, names, COUNT);
	return state == SOCKET_FINISHED || state == SOCKET_ABSENT;
}
