/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/health/listener.h"

#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/inet_diag.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <string.h>

static int on_attr(const struct nlattr *attr, void *arg)
{
	const uint32_t *figure = mnl_attr_get_payload(attr);

	if (mnl_attr_get_type(attr) == INET_DIAG_SKMEMINFO &&
	    mnl_attr_get_payload_len(attr) > SK_MEMINFO_DROPS * sizeof(*figure))
		*(int64_t *)arg = figure[SK_MEMINFO_DROPS];
	return MNL_CB_OK;
}

static int on_socket(const struct nlmsghdr *nlh, void *arg)
{
	return mnl_attr_parse(nlh, sizeof(struct inet_diag_msg), on_attr, arg);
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
	struct mnl_socket *nl = mnl_socket_open2(NETLINK_SOCK_DIAG, SOCK_CLOEXEC | SOCK_NONBLOCK);
	char buf[8192] __attribute__((aligned(8)));
	struct nlmsghdr *nlh;
	int64_t drops = -1;
	ssize_t n;
	int err = 0;

	if (!nl)
		return -errno;
	nlh = mnl_nlmsg_put_header(buf);
	nlh->nlmsg_type = SOCK_DIAG_BY_FAMILY;
	nlh->nlmsg_flags = NLM_F_REQUEST;
	fill_request(mnl_nlmsg_put_extra_header(nlh, sizeof(struct inet_diag_req_v2)), l4_proto,
		     addr, port);
	/* The kernel has answered when the send returns. */
	n = mnl_socket_sendto(nl, nlh, nlh->nlmsg_len);
	if (n >= 0)
		n = mnl_socket_recvfrom(nl, buf, sizeof(buf));
	if (n < 0 || mnl_cb_run(buf, (size_t)n, 0, 0, on_socket, &drops) < 0)
		err = -errno;
	else if (drops < 0)
		err = -ENODATA;
	else
		*ret_drops = (uint32_t)drops;
	mnl_socket_close(nl);
	return err;
}
