/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/maps/socket_probe.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

struct reply {
	struct nlmsghdr head;
	union {
		struct inet_diag_msg socket;
		int error;
		char room[1024];
	} body;
};

/* The kernel has queued its reply when send() returns. */
static int ask(int fd, uint16_t flags, const struct inet_diag_req_v2 *request,
	       struct reply *ret_reply)
{
	struct {
		struct nlmsghdr head;
		struct inet_diag_req_v2 body;
	} msg = {.head = {.nlmsg_len = sizeof(msg),
			  .nlmsg_type = SOCK_DIAG_BY_FAMILY,
			  .nlmsg_flags = NLM_F_REQUEST | flags},
		 .body = *request};

	memset(ret_reply, 0, sizeof(*ret_reply));
	if (send(fd, &msg, sizeof(msg), 0) < 0 ||
	    recv(fd, ret_reply, sizeof(*ret_reply), MSG_DONTWAIT) < 0)
		return -errno;
	return ret_reply->head.nlmsg_type == SOCK_DIAG_BY_FAMILY ? 0 : ret_reply->body.error;
}

int socket_probe_open(void)
{
	/* A kernel without tcp_diag answers every lookup with ENOENT, as for an absent socket. A dump of sockets in no state
	 * tells the two apart: it is empty, or fails. */
	const struct inet_diag_req_v2 none = {.sdiag_family = AF_INET,
					      .sdiag_protocol = IPPROTO_TCP};
	int fd = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG), rc;
	struct reply reply;

	if (fd < 0)
		return -errno;
	rc = ask(fd, NLM_F_DUMP, &none, &reply);
	if (!rc && reply.head.nlmsg_type == NLMSG_DONE)
		return fd;
	close(fd);
	return -EOPNOTSUPP;
}

enum socket_state socket_probe(int fd, const struct socket_name *name)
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
	struct reply reply;
	int rc;

	memcpy(request.id.idiag_src, name->local.b + skip, sizeof(name->local.b) - skip);
	memcpy(request.id.idiag_dst, name->remote.b + skip, sizeof(name->remote.b) - skip);
	rc = ask(fd, 0, &request, &reply);
	if (rc)
		return rc == -ENOENT ? SOCKET_ABSENT : SOCKET_UNKNOWN;
	switch (reply.body.socket.idiag_state) {
	case TCP_LISTEN: /* the lookup falls back to the listener */
		return SOCKET_ABSENT;
	case TCP_TIME_WAIT:
		return SOCKET_FINISHED;
	case TCP_FIN_WAIT2: /* after shutdown(2) the application still reads */
		return reply.body.socket.idiag_inode ? SOCKET_OPEN : SOCKET_FINISHED;
	default:
		return SOCKET_OPEN;
	}
}

bool socket_probe_may_nat(void)
{
	int fd = open("/proc/sys/net/netfilter/nf_conntrack_count", O_RDONLY | O_CLOEXEC);
	char first = 0;

	if (fd < 0)
		return errno != ENOENT;
	if (read(fd, &first, 1) != 1)
		first = 0;
	close(fd);
	return first != '0';
}
