/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/maps/path_prober.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/udp.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* One socket serves both families, so that the programs know one cookie.
 * No checksum: one that is left to the device would be applied to the unwrapped packet.
 * One hop: a datagram that meets no hook goes no further than the gateway. */
static int path_prober_open(struct path_prober *p)
{
	const int type = SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, off = 0, one = 1;
	socklen_t len = sizeof(p->cookie);
	int err;

	p->family = AF_INET6;
	p->fd = socket(p->family, type, 0);
	if (p->fd < 0 && errno == EAFNOSUPPORT) {
		p->family = AF_INET;
		p->fd = socket(p->family, type, 0);
	}
	if (p->fd < 0)
		return -errno;
	if (getsockopt(p->fd, SOL_SOCKET, SO_COOKIE, &p->cookie, &len) ||
	    setsockopt(p->fd, SOL_SOCKET, SO_NO_CHECK, &one, sizeof(one)) ||
	    setsockopt(p->fd, IPPROTO_IP, IP_TTL, &one, sizeof(one)) ||
	    (p->family == AF_INET6 &&
	     (setsockopt(p->fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off)) ||
	      setsockopt(p->fd, IPPROTO_UDP, UDP_NO_CHECK6_TX, &one, sizeof(one)) ||
	      setsockopt(p->fd, IPPROTO_IPV6, IPV6_UNICAST_HOPS, &one, sizeof(one))))) {
		err = -errno;
		close(p->fd);
		return err;
	}
	p->is_open = true;
	return 0;
}

int path_prober_send(struct path_prober *p, struct mapw *m, const struct ip_addr *via,
		     uint32_t token, const struct trace_flow *packet)
{
	struct sockaddr_storage to; /* Linux accepts AF_INET on a socket for both families */
	socklen_t len = ip_to_sockaddr(via, DP_PING_PORT, &to);
	uint8_t buf[sizeof(token) + TRACE_PACKET_MAX];
	size_t bytes = 0;
	int err = p->is_open ? 0 : path_prober_open(p);

	if (!err)
		err = trace_build_ip(packet, buf + sizeof(token), &bytes);
	if (err)
		return err;
	memcpy(buf, &token, sizeof(token));
	bytes += sizeof(token);
	mapw_set_probe_cookie(m, p->cookie);
	return sendto(p->fd, buf, bytes, 0, (struct sockaddr *)&to, len) < 0 ? -errno : 0;
}

void path_prober_close(struct path_prober *p)
{
	if (p->is_open)
		close(p->fd);
	p->is_open = false;
}
