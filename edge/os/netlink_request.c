/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/os/netlink_request.h"

#include <errno.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/time.h>

#define REPLY_BYTES 32768 /* the most that the kernel puts into one part of a dump */
#define DUMP_TRIES 8
#define TIMEOUT_S 5 /* the kernel replies at once, unless it is broken */

struct nlmsghdr *netlink_begin(void *buf, uint16_t type, int flags, const void *head, size_t bytes)
{
	struct nlmsghdr *nlh = mnl_nlmsg_put_header(buf);

	nlh->nlmsg_type = type;
	nlh->nlmsg_flags = (uint16_t)(NLM_F_REQUEST | flags);
	if ((flags & NLM_F_DUMP) != NLM_F_DUMP)
		nlh->nlmsg_flags |= NLM_F_ACK;
	memcpy(mnl_nlmsg_put_extra_header(nlh, bytes), head, bytes);
	return nlh;
}

struct mnl_socket *netlink_open(int bus)
{
	struct mnl_socket *nl = mnl_socket_open2(bus, SOCK_CLOEXEC);
	struct timeval limit = {.tv_sec = TIMEOUT_S};
	int one = 1;

	if (nl &&
	    (mnl_socket_setsockopt(nl, NETLINK_GET_STRICT_CHK, &one, sizeof(one)) ||
	     setsockopt(mnl_socket_get_fd(nl), SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit)))) {
		mnl_socket_close(nl);
		return NULL;
	}
	return nl;
}

/* 0 | 1: a change interrupted the dump | negative errno */
static int exchange(struct mnl_socket *nl, struct nlmsghdr *request, mnl_cb_t cb, void *arg)
{
	static atomic_uint last_seq;
	struct nlmsghdr buf[REPLY_BYTES / sizeof(struct nlmsghdr)];
	int rc = MNL_CB_OK, is_interrupted = 0, dump_rc = 0;

	request->nlmsg_seq = ++last_seq;
	if (mnl_socket_sendto(nl, request, request->nlmsg_len) < 0)
		return -errno;
	while (rc == MNL_CB_OK) {
		ssize_t n = mnl_socket_recvfrom(nl, buf, sizeof(buf));
		int left = (int)n;

		if (n < 0 && errno != EINTR)
			return -errno;
		/* Another number belongs to a request that its caller gave up on. */
		if (!mnl_nlmsg_ok(buf, left) || buf->nlmsg_seq != request->nlmsg_seq)
			continue;
		/* libmnl would end the dump at this flag and leave the rest in the socket. */
		for (struct nlmsghdr *m = buf; mnl_nlmsg_ok(m, left);
		     m = mnl_nlmsg_next(m, &left)) {
			is_interrupted |= (m->nlmsg_flags & NLM_F_DUMP_INTR) != 0;
			m->nlmsg_flags &= (uint16_t)~NLM_F_DUMP_INTR;
			/* It would also take a dump that ends with an error for complete. */
			if (m->nlmsg_type == NLMSG_DONE &&
			    mnl_nlmsg_get_payload_len(m) >= sizeof(int))
				dump_rc = *(const int *)mnl_nlmsg_get_payload(m);
		}
		rc = mnl_cb_run(buf, (size_t)n, 0, 0, cb, arg);
	}
	if (rc < 0)
		return -errno;
	return dump_rc < 0 ? dump_rc : is_interrupted;
}

int netlink_ask(struct mnl_socket *nl, struct nlmsghdr *request, mnl_cb_t cb, void *arg)
{
	int rc = 1;

	/* If every try is interrupted, cb has the entries of all of them. */
	for (int i = 0; i < DUMP_TRIES && rc > 0; i++) {
		struct mnl_socket *s = nl ? nl : netlink_open(NETLINK_ROUTE);

		if (!s)
			return -errno;
		rc = exchange(s, request, cb, arg);
		if (!nl)
			mnl_socket_close(s);
	}
	return rc < 0 ? rc : 0;
}

static int attr_cb(const struct nlattr *attr, void *arg)
{
	struct netlink_attrs *a = arg;

	if (mnl_attr_get_type(attr) < sizeof(a->of) / sizeof(a->of[0]))
		a->of[mnl_attr_get_type(attr)] = attr;
	return MNL_CB_OK;
}

struct netlink_attrs netlink_attrs_in(const void *start, size_t bytes)
{
	struct netlink_attrs a = {0};

	(void)mnl_attr_parse_payload(start, bytes, attr_cb, &a); /* attr_cb() does not fail */
	return a;
}

struct netlink_attrs netlink_attrs(const struct nlmsghdr *reply, size_t head_bytes)
{
	size_t bytes = mnl_nlmsg_get_payload_len(reply), skip = NLMSG_ALIGN(head_bytes);

	return netlink_attrs_in(mnl_nlmsg_get_payload_offset(reply, head_bytes),
				bytes > skip ? bytes - skip : 0);
}

struct netlink_attrs netlink_nested(const struct nlattr *attr)
{
	return netlink_attrs_in(netlink_payload(attr, 0),
				attr ? mnl_attr_get_payload_len(attr) : 0);
}

const void *netlink_payload(const struct nlattr *attr, size_t min_bytes)
{
	return attr && mnl_attr_get_payload_len(attr) >= min_bytes ? mnl_attr_get_payload(attr)
								   : NULL;
}

uint32_t netlink_u32(const struct nlattr *attr)
{
	return netlink_payload(attr, sizeof(uint32_t)) ? mnl_attr_get_u32(attr) : 0;
}

const char *netlink_text(const struct nlattr *attr)
{
	return attr && mnl_attr_validate(attr, MNL_TYPE_NUL_STRING) >= 0 ? mnl_attr_get_str(attr)
									 : "";
}

struct ip_addr netlink_ip(const struct nlattr *attr, size_t skip)
{
	size_t len = netlink_payload(attr, skip) ? mnl_attr_get_payload_len(attr) - skip : 0;

	if (len != 4 && len != 16)
		return (struct ip_addr){0};
	return ip_from_bytes(len == 4 ? AF_INET : AF_INET6,
			     (const char *)mnl_attr_get_payload(attr) + skip);
}

struct ip_addr netlink_gateway(const struct netlink_attrs *a)
{
	return a->of[RTA_VIA] ? netlink_ip(a->of[RTA_VIA], sizeof(struct rtvia))
			      : netlink_ip(a->of[RTA_GATEWAY], 0);
}

void netlink_put_ip(struct nlmsghdr *request, uint16_t type, const struct ip_addr *addr)
{
	size_t skip = ip_is_v4(addr) ? 12 : 0;

	mnl_attr_put(request, type, sizeof(addr->b) - skip, addr->b + skip);
}
