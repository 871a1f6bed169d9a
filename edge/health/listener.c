/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/health/listener.h"

#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <string.h>

#include "edge/os/netlink_request.h"

static int on_socket(const struct nlmsghdr *nlh, void *arg)
{
	struct netlink_attrs a = netlink_attrs(nlh, sizeof(struct inet_diag_msg));
	const uint32_t *figure = netlink_payload(a.of[INET_DIAG_SKMEMINFO],
						 (SK_MEMINFO_DROPS + 1) * sizeof(*figure));

	if (figure)
		*(int64_t *)arg = figure[SK_MEMINFO_DROPS];
	return MNL_CB_OK;
}

static void fill_request(struct inet_diag_req_v2 *req, uint8_t l4_proto, const struct ip_addr *addr,
			 uint16_t port)
{
	size_t skip = ip_is_v4(addr) ? 12 : 0;

	req->sdiag_family = skip ? AF_INET : AF_INET6;
	req->sdiag_protocol = l4_proto;
	req->idiag_ext = 1 << (INET_DIAG_SKMEMINFO - 1);
	req->id.idiag_cookie[0] = req->id.idiag_cookie[1] = INET_DIAG_NOCOOKIE;
	/* The local end is the source for TCP, and the destination for UDP. */
	if (l4_proto == IPPROTO_TCP) {
		memcpy(req->id.idiag_src, addr->b + skip, sizeof(addr->b) - skip);
		req->id.idiag_sport = htons(port);
	} else {
		memcpy(req->id.idiag_dst, addr->b + skip, sizeof(addr->b) - skip);
		req->id.idiag_dport = htons(port);
	}
}

int listener_drops(uint8_t l4_proto, const struct ip_addr *addr, uint16_t port, uint32_t *ret_drops)
{
	struct mnl_socket *nl = netlink_open(NETLINK_SOCK_DIAG);
	struct inet_diag_req_v2 req = {0};
	int64_t drops = -1;
	int err;

	if (!nl)
		return -errno;
	fill_request(&req, l4_proto, addr, port);
	err = netlink_ask(nl, NETLINK_REQUEST(SOCK_DIAG_BY_FAMILY, 0, &req), on_socket, &drops);
	mnl_socket_close(nl);
	if (err || drops < 0)
		return err ? err : -ENODATA;
	*ret_drops = (uint32_t)drops;
	return 0;
}
