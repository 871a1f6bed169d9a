/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/bpf/guest_sockets.h - real sockets that the programs take for those of a container. */
#ifndef GUEST_SOCKETS_H
#define GUEST_SOCKETS_H

#include <netinet/in.h>
#include <sched.h>
#include <stdlib.h>
#include <unistd.h>

#include "tests/lib/bpf_fixture.h"

/* Moves this process to a new network namespace in which all addresses are local, and makes that the backend's namespace. */
static inline void guest_enter(struct bf *b, uint32_t slot)
{
	struct dp_local l = bf_local(slot);

	assert_int_equal(unshare(CLONE_NEWNET), 0);
	assert_int_equal(system("unshare -m sh -ec 'mount -t tmpfs none /run; ip netns attach own "
				"$$; ip netns set own 0; "
				"ip link set lo up; for v in 4 6; do ip -$v route add local "
				"default dev lo; done'"),
			 0);
	l.netns = 1;
	bf_set_local(b, slot, &l);
}

static inline int guest_socket(int type, const char *addr, uint16_t port)
{
	struct sockaddr_in6 name = {.sin6_family = AF_INET6, .sin6_port = htons(port)};
	int fd = socket(AF_INET6, type | SOCK_CLOEXEC, 0);

	bf_addr(addr, name.sin6_addr.s6_addr);
	assert_int_equal(setsockopt(fd, IPPROTO_IP, IP_FREEBIND, &(int){1}, sizeof(int)), 0);
	assert_int_equal(bind(fd, (struct sockaddr *)&name, sizeof(name)), 0);
	return fd;
}

#endif
