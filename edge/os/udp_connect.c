/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/os/udp_connect.h"

#include <errno.h>
#include <netinet/in.h>
#include <string.h>
#include <unistd.h>

#define DISCARD_PORT 9

union address {
	struct sockaddr any;
	struct sockaddr_in v4;
	struct sockaddr_in6 v6;
};

static union address address_of(const struct ip_addr *addr, uint16_t port)
{
	union address a = {.v6 = {.sin6_family = AF_INET6, .sin6_port = htons(port)}};

	if (ip_is_v4(addr)) {
		a.v4.sin_family = AF_INET;
		memcpy(&a.v4.sin_addr, addr->b + 12, sizeof(a.v4.sin_addr));
	} else {
		memcpy(&a.v6.sin6_addr, addr->b, sizeof(a.v6.sin6_addr));
	}
	return a;
}

int udp_connect(const struct ip_addr *from, const struct ip_addr *to, uint16_t port)
{
	union address local = address_of(from ? from : to, 0), remote = address_of(to, port);
	int fd = socket(remote.any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0), rc;

	if (fd < 0)
		return -errno;
	if ((!from || !bind(fd, &local.any, sizeof(local))) &&
	    !connect(fd, &remote.any, sizeof(remote)))
		return fd;
	rc = -errno;
	close(fd);
	return rc;
}

int udp_source_towards(const struct ip_addr *to, struct ip_addr *ret_addr)
{
	int fd = udp_connect(NULL, to, DISCARD_PORT), rc;
	union address local = {0};
	socklen_t len = sizeof(local);

	if (fd < 0)
		return fd;
	rc = getsockname(fd, &local.any, &len) ? -errno : 0;
	close(fd);
	if (rc)
		return rc;
	*ret_addr = *to;
	if (ip_is_v4(to))
		memcpy(ret_addr->b + 12, &local.v4.sin_addr, sizeof(local.v4.sin_addr));
	else
		memcpy(ret_addr->b, &local.v6.sin6_addr, sizeof(ret_addr->b));
	return 0;
}
