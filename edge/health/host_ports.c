/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/health/host_ports.h"

#include <errno.h>
#include <netinet/in.h>
#include <string.h>

#include "edge/os/sockets.h"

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

static void on_socket(const struct socket_entry *s, void *arg)
{
	const struct reading *r = arg;
	struct model_host_port port = {r->l4_proto, s->name.local_port};

	for (size_t i = 0; i < r->share->addr_count; i++)
		if (socket_accepts(s, &r->share->addr[i]))
			host_ports_add(r->set, port);
}

int host_ports_read(const struct model_share *share, struct host_ports *ret_set)
{
	struct mnl_socket *nl = netlink_open(NETLINK_SOCK_DIAG);
	int err = 0;

	memset(ret_set, 0, sizeof(*ret_set));
	if (!nl)
		return -errno;
	for (int i = 0; i < 2; i++) {
		struct reading r = {share, ret_set, i ? IPPROTO_UDP : IPPROTO_TCP};
		int rc = sockets_each_listener(nl, r.l4_proto, 0, on_socket, &r);

		err = err ? err : rc;
	}
	mnl_socket_close(nl);
	return err;
}
