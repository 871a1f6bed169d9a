/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/maps/socket_probe.h"

#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>

#include "gossip/os/file.h"

static int socket_cb(const struct nlmsghdr *nlh, void *arg)
{
	*(struct inet_diag_msg *)arg = *(const struct inet_diag_msg *)mnl_nlmsg_get_payload(nlh);
	return MNL_CB_OK;
}

struct mnl_socket *socket_probe_open(void)
{
	/* A kernel without tcp_diag answers every lookup with ENOENT, as for an absent socket. A dump of sockets in no state
	 * tells the two apart: it is empty, or fails. */
	const struct inet_diag_req_v2 none = {.sdiag_family = AF_INET,
					      .sdiag_protocol = IPPROTO_TCP};
	struct mnl_socket *nl = netlink_open(NETLINK_SOCK_DIAG);

	if (!nl ||
	    !netlink_ask(nl, NETLINK_REQUEST(SOCK_DIAG_BY_FAMILY, NLM_F_DUMP, &none), NULL, NULL))
		return nl;
	mnl_socket_close(nl);
	return NULL;
}

enum socket_state socket_probe(struct mnl_socket *nl, const struct socket_name *name)
{
	bool is_v4 = ip_is_v4(&name->local);
	struct inet_diag_req_v2 request = {
		.sdiag_family = is_v4 ? AF_INET : AF_INET6,
		.sdiag_protocol = IPPROTO_TCP,
		.id = {.idiag_sport = name->local_port_be,
		       .idiag_dport = name->remote_port_be,
		       .idiag_if = name->ifindex,
		       .idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}}};
	size_t skip = is_v4 ? 12 : 0;
	struct inet_diag_msg reply = {0};
	int rc;

	memcpy(request.id.idiag_src, name->local.b + skip, sizeof(name->local.b) - skip);
	memcpy(request.id.idiag_dst, name->remote.b + skip, sizeof(name->remote.b) - skip);
	rc = netlink_ask(nl, NETLINK_REQUEST(SOCK_DIAG_BY_FAMILY, 0, &request), socket_cb, &reply);
	if (rc)
		return rc == -ENOENT ? SOCKET_ABSENT : SOCKET_UNKNOWN;
	switch (reply.idiag_state) {
	case TCP_LISTEN: /* the lookup falls back to the listener */
		return SOCKET_ABSENT;
	case TCP_TIME_WAIT:
		return SOCKET_FINISHED;
	case TCP_FIN_WAIT2: /* after shutdown(2) the application still reads */
		return reply.idiag_inode ? SOCKET_OPEN : SOCKET_FINISHED;
	default:
		return SOCKET_OPEN;
	}
}

bool socket_probe_may_nat(void)
{
	char text[2];
	ssize_t len =
		file_read("/proc/sys/net/netfilter/nf_conntrack_count", 0, text, sizeof(text));

	return len != -ENOENT && text[0] != '0';
}
