/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/os/conntrack.h"

#include <errno.h>
#include <linux/netfilter/nfnetlink_conntrack.h>
#include <netinet/in.h>

#include "gossip/os/file.h"

bool conntrack_is_used(void)
{
	char text[2];
	ssize_t len =
		file_read("/proc/sys/net/netfilter/nf_conntrack_count", 0, text, sizeof(text));

	return len != -ENOENT && text[0] != '0';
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

static int ask(struct mnl_socket *nl, const struct socket_name *name, struct socket_name *ret_name)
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
	return netlink_ask(nl, request, reply_tuple_cb, ret_name);
}

bool conntrack_translate(struct conntrack *c, const struct socket_name *name,
			 struct socket_name *ret_name)
{
	int rc;

	*ret_name = (struct socket_name){0};
	if (c->is_unavailable || (!c->nl && !conntrack_is_used()))
		return false;
	if (!c->nl)
		c->nl = netlink_open(NETLINK_NETFILTER);
	rc = c->nl ? ask(c->nl, name, ret_name) : -errno;
	if (rc && rc != -ENOENT)
		conntrack_close(c);
	/* Each further request would make the kernel try to load the missing module. */
	c->is_unavailable = rc == -EINVAL || rc == -EPROTONOSUPPORT;
	return !rc && ret_name->local_port;
}

void conntrack_close(struct conntrack *c)
{
	if (c->nl)
		mnl_socket_close(c->nl);
	c->nl = NULL;
}
