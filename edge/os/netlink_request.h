/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/os/netlink_request.h - sends a netlink request and reads the attributes of its reply.
 *
 * Errors    the kernel's negative errno
 * Threads   any; a socket belongs to one thread
 */
#ifndef EDGE_OS_NETLINK_REQUEST_H
#define EDGE_OS_NETLINK_REQUEST_H

#include <libmnl/libmnl.h>
#include <linux/rtnetlink.h>

#include "edge/base/ip.h"

/* Starts a request that lives until the end of the caller's block. head points to its fixed part, such as a struct rtmsg. */
#define NETLINK_REQUEST(type, flags, head)                                                         \
	netlink_begin((struct nlmsghdr[32]){0}, type, flags, head, sizeof(*(head)))
struct nlmsghdr *netlink_begin(void *buf, uint16_t type, int flags, const void *head, size_t bytes);

/* A socket for many requests, or NULL and errno. bus: NETLINK_ROUTE, for example. */
struct mnl_socket *netlink_open(int bus);

/* Sends the request and passes each reply to cb, which may be NULL. Without nl, the request has a NETLINK_ROUTE socket of its own.
 * cb may end a dump with MNL_CB_STOP only in that case. A dump that a change interrupted is repeated, so cb may see an entry again. */
int netlink_ask(struct mnl_socket *nl, struct nlmsghdr *request, mnl_cb_t cb, void *arg);

/* Attributes by type. Each function below accepts NULL for a missing attribute. */
struct netlink_attrs {
	const struct nlattr *of[64];
};

struct netlink_attrs netlink_attrs_in(const void *start, size_t bytes);
struct netlink_attrs netlink_attrs(const struct nlmsghdr *reply, size_t head_bytes);
struct netlink_attrs netlink_nested(const struct nlattr *attr);
/* The payload, or NULL if it is shorter than min_bytes. */
const void *netlink_payload(const struct nlattr *attr, size_t min_bytes);
uint32_t netlink_u32(const struct nlattr *attr);     /* or 0 */
const char *netlink_text(const struct nlattr *attr); /* or "" */
/* The address after skip bytes of the payload, or zero. */
struct ip_addr netlink_ip(const struct nlattr *attr, size_t skip);
/* A route's or a next hop's gateway, which may be of the other family (RFC 8950), or zero. */
struct ip_addr netlink_gateway(const struct netlink_attrs *a);
void netlink_put_ip(struct nlmsghdr *request, uint16_t type, const struct ip_addr *addr);

#endif
