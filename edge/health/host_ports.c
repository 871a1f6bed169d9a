/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/health/host_ports.h"

#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>

#include "edge/os/netlink_request.h"

#define PORTS 65536u

static uint32_t bit_of(struct model_host_port port)
{
	return (port.l4_proto == IPPROTO_UDP ? PORTS : 0) + port.port;
}

bool host_ports_have(const struct host_ports *set, struct model_host_port port)
{
	return set->word[bit_of(port) / 64] >> bit_of(port) % 64 & 1;
}

void host_ports_add(struct host_ports *set, struct model_host_port port)
{
	set->word[bit_of(port) / 64] |= 1ull << bit_of(port) % 64;
}

bool host_ports_next(const struct host_ports *set, struct model_host_port *port)
{
	for (uint32_t bit = bit_of(*port) + 1; bit < 2 * PORTS; bit = (bit | 63) + 1) {
		uint64_t rest = set->word[bit / 64] >> bit % 64;

		if (!rest)
			continue;
		bit += (uint32_t)__builtin_ctzll(rest);
		*port = (struct model_host_port){bit < PORTS ? IPPROTO_TCP : IPPROTO_UDP,
						 (uint16_t)bit};
		return true;
	}
	return false;
}

struct reading {
	const struct model_share *share;
	struct host_ports *set;
	uint8_t l4_proto;
};

static bool accepts(const struct ip_addr *bound, bool is_v6_only, const struct ip_addr *addr)
{
	if (!ip_is_zero(bound))
		return ip_equal(bound, addr);
	return ip_is_v4(bound) ? ip_is_v4(addr) : !ip_is_v4(addr) || !is_v6_only;
}

static int on_socket(const struct nlmsghdr *nlh, void *arg)
{
	const struct inet_diag_msg *m = mnl_nlmsg_get_payload(nlh);
	struct netlink_attrs a = netlink_attrs(nlh, sizeof(*m));
	const uint8_t *v6_only = netlink_payload(a.of[INET_DIAG_SKV6ONLY], 1);
	struct ip_addr bound = {.b = {[10] = 0xff, [11] = 0xff}};
	const struct reading *r = arg;

	if (mnl_nlmsg_get_payload_len(nlh) < sizeof(*m) || !m->id.idiag_sport)
		return MNL_CB_OK;
	if (m->idiag_family == AF_INET)
		memcpy(bound.b + 12, m->id.idiag_src, 4);
	else
		memcpy(bound.b, m->id.idiag_src, sizeof(bound.b));
	for (size_t i = 0; i < r->share->addr_count; i++)
		if (accepts(&bound, v6_only && *v6_only, &r->share->addr[i]))
			host_ports_add(r->set, (struct model_host_port){r->l4_proto,
									ntohs(m->id.idiag_sport)});
	return MNL_CB_OK;
}

int host_ports_read(const struct model_share *share, struct host_ports *ret_set)
{
	struct mnl_socket *nl = netlink_open(NETLINK_SOCK_DIAG);
	int err = 0;

	memset(ret_set, 0, sizeof(*ret_set));
	if (!nl)
		return -errno;
	for (unsigned int i = 0; i < 4; i++) {
		bool is_tcp = i < 2;
		struct reading r = {share, ret_set, is_tcp ? IPPROTO_TCP : IPPROTO_UDP};
		const struct inet_diag_req_v2 req = {
			.sdiag_family = i % 2 ? AF_INET6 : AF_INET,
			.sdiag_protocol = r.l4_proto,
			.idiag_states = 1u << (is_tcp ? TCP_LISTEN : TCP_CLOSE)};
		int rc = netlink_ask(nl, NETLINK_REQUEST(SOCK_DIAG_BY_FAMILY, NLM_F_DUMP, &req),
				     on_socket, &r);

		err = err ? err : rc;
	}
	mnl_socket_close(nl);
	return err;
}
