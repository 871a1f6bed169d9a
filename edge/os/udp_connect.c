/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/os/udp_connect.h"

#include <errno.h>
#include <unistd.h>

#define DISCARD_PORT 9

int udp_connect(const struct ip_addr *from, const struct ip_addr *to, uint16_t port)
{
	struct sockaddr_storage local, remote;
	socklen_t local_len = ip_to_sockaddr(from ? from : to, 0, &local);
	socklen_t remote_len = ip_to_sockaddr(to, port, &remote);
	int fd = socket(remote.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0), rc;

	if (fd < 0)
		return -errno;
	if ((!from || !bind(fd, (struct sockaddr *)&local, local_len)) &&
	    !connect(fd, (struct sockaddr *)&remote, remote_len))
		return fd;
	rc = -errno;
	close(fd);
	return rc;
}

int udp_source_towards(const struct ip_addr *to, struct ip_addr *ret_addr)
{
	int fd = udp_connect(NULL, to, DISCARD_PORT), rc;
	struct sockaddr_storage local = {0};
	socklen_t len = sizeof(local);

	if (fd < 0)
		return fd;
	rc = getsockname(fd, (struct sockaddr *)&local, &len) ? -errno : 0;
	close(fd);
	if (rc)
		return rc;
	*ret_addr = ip_from_sockaddr((struct sockaddr *)&local);
	return 0;
}
