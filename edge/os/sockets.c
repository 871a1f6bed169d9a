/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/os/sockets.h"

#include <linux/inet_diag.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>

static int read_socket(const struct nlmsghdr *nlh, void *ret_socket)
{
	const struct inet_diag_msg *m = mnl_nlmsg_get_payload(nlh);
	struct netlink_attrs a = netlink_attrs(nlh, sizeof(*m));
	const uint8_t *v6_only = netlink_payload(a.of[INET_DIAG_SKV6ONLY], 1);
	const uint32_t *memory = netlink_payload(a.of[INET_DIAG_SKMEMINFO],
						 (SK_MEMINFO_DROPS + 1) * sizeof(*memory));
	const struct nlattr *group = a.of[INET_DIAG_CGROUP_ID];

	*(struct socket_entry *)ret_socket = (struct socket_entry){
		.name.local = ip_from_bytes(m->idiag_family, m->id.idiag_src),
		.name.remote = ip_from_bytes(m->idiag_family, m->id.idiag_dst),
		.name.local_port = ntohs(m->id.idiag_sport),
		.name.remote_port = ntohs(m->id.idiag_dport),
		.state = m->idiag_state,
		.is_v6_only = v6_only && *v6_only,
		.is_orphan = !m->idiag_inode,
		.queued = m->idiag_rqueue,
		.drops = memory ? memory[SK_MEMINFO_DROPS] : 0,
		.cgroup_id = netlink_payload(group, sizeof(uint64_t)) ? mnl_attr_get_u64(group) : 0,
		.uid = m->idiag_uid};
	return MNL_CB_OK;
}

struct listing {
	socket_cb cb;
	void *arg;
};

static int on_listener(const struct nlmsghdr *nlh, void *arg)
{
	const struct listing *l = arg;
	struct socket_entry s;

	read_socket(nlh, &s);
	if (l->cb && s.name.local_port)
		l->cb(&s, l->arg);
	return MNL_CB_OK;
}

int sockets_each_listener(struct mnl_socket *nl, uint8_t l4_proto, uint16_t port, socket_cb cb,
			  void *arg)
{
	struct inet_diag_req_v2 request = {
		.sdiag_protocol = l4_proto,
		.idiag_ext = 1 << (INET_DIAG_SKMEMINFO - 1),
		.idiag_states = 1u << (l4_proto == IPPROTO_TCP ? TCP_LISTEN : TCP_CLOSE),
		.id.idiag_sport = htons(port)};
	int err = 0;

	for (int i = 0; i < 2 && !err; i++) {
		request.sdiag_family = i ? AF_INET6 : AF_INET;
		err = netlink_ask(nl, NETLINK_REQUEST(SOCK_DIAG_BY_FAMILY, NLM_F_DUMP, &request),
				  on_listener, &(struct listing){cb, arg});
	}
	return err;
}

int sockets_find_tcp(struct mnl_socket *nl, const struct socket_name *name,
		     struct socket_entry *ret_socket)
{
	size_t skip = ip_is_v4(&name->local) ? 12 : 0;
	struct inet_diag_req_v2 request = {
		.sdiag_family = skip ? AF_INET : AF_INET6,
		.sdiag_protocol = IPPROTO_TCP,
		.id = {.idiag_sport = htons(name->local_port),
		       .idiag_dport = htons(name->remote_port),
		       .idiag_if = name->ifindex,
		       .idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}}};

	memcpy(request.id.idiag_src, name->local.b + skip, sizeof(name->local.b) - skip);
	memcpy(request.id.idiag_dst, name->remote.b + skip, sizeof(name->remote.b) - skip);
	return netlink_ask(nl, NETLINK_REQUEST(SOCK_DIAG_BY_FAMILY, 0, &request), read_socket,
			   ret_socket);
}

bool socket_accepts(const struct socket_entry *s, const struct ip_addr *addr)
{
	const struct ip_addr *bound = &s->name.local;

	if (!ip_is_zero(bound))
		return ip_equal(bound, addr);
	return ip_is_v4(bound) ? ip_is_v4(addr) : !ip_is_v4(addr) || !s->is_v6_only;
}
