/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/maps/socket_probe.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>

#include "gossip/os/file.h"

struct mnl_socket *socket_probe_open(void)
{
	/* A kernel without tcp_diag answers every lookup with ENOENT, as for an absent socket. A dump fails there. */
	struct mnl_socket *nl = netlink_open(NETLINK_SOCK_DIAG);

	if (!nl || !sockets_each_listener(nl, IPPROTO_TCP, 1, NULL, NULL))
		return nl;
	mnl_socket_close(nl);
	return NULL;
}

enum socket_state socket_probe(struct mnl_socket *nl, const struct socket_name *name)
{
	struct socket_entry s = {0};
	int rc = sockets_find_tcp(nl, name, &s);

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

bool socket_probe_may_nat(void)
{
	char text[2];
	ssize_t len =
		file_read("/proc/sys/net/netfilter/nf_conntrack_count", 0, text, sizeof(text));

	return len != -ENOENT && text[0] != '0';
}
