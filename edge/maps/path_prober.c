/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/maps/path_prober.h"

#include <errno.h>
#include <linux/filter.h>
#include <netinet/in.h>
#include <netinet/udp.h>
#include <sodium.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define PREFIX_BYTES_MAX 8
#define ARRIVAL_PORT_MS                                                                            \
	500u /* so a port returns after 64 s, when connection tracking has forgotten it */

/* One socket serves both families, so that the programs know one cookie.
 * No checksum: one that is left to the device would be applied to the unwrapped packet.
 * No fragments: the hook would not recognize them.
 * One hop: a datagram that meets no hook goes no further than the gateway. */
static int path_prober_open(struct path_prober *p)
{
	const int type = SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, off = 0, one = 1;
	const int whole = IP_PMTUDISC_PROBE;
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
	    setsockopt(p->fd, IPPROTO_IP, IP_MTU_DISCOVER, &whole, sizeof(whole)) ||
	    (p->family == AF_INET6 &&
	     (setsockopt(p->fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off)) ||
	      setsockopt(p->fd, IPPROTO_UDP, UDP_NO_CHECK6_TX, &one, sizeof(one)) ||
	      setsockopt(p->fd, IPPROTO_IPV6, IPV6_DONTFRAG, &one, sizeof(one)) ||
	      setsockopt(p->fd, IPPROTO_IPV6, IPV6_UNICAST_HOPS, &one, sizeof(one))))) {
		err = -errno;
		close(p->fd);
		return err;
	}
	p->is_open = true;
	return 0;
}

static int send_wrapped(struct path_prober *p, struct mapw *m, const struct ip_addr *via,
			struct iovec prefix, const uint8_t *packet, size_t bytes)
{
	struct sockaddr_storage to; /* Linux accepts AF_INET on a socket for both families */
	socklen_t len = ip_to_sockaddr(via, DP_PING_PORT, &to);
	uint8_t buf[PREFIX_BYTES_MAX + TRACE_PACKET_MAX];
	int err = p->is_open ? 0 : path_prober_open(p);

	if (err)
		return err;
	memcpy(buf, prefix.iov_base, prefix.iov_len);
	memcpy(buf + prefix.iov_len, packet, bytes);
	bytes += prefix.iov_len;
	mapw_set_probe_cookie(m, p->cookie);
	return sendto(p->fd, buf, bytes, 0, (struct sockaddr *)&to, len) < 0 ? -errno : 0;
}

static int send_probe(struct path_prober *p, struct mapw *m, const struct ip_addr *via,
		      uint32_t token, const struct trace_flow *probe)
{
	uint8_t packet[TRACE_PACKET_MAX];
	size_t bytes;
	int err = trace_build_ip(probe, packet, &bytes);

	return err ?: send_wrapped(p, m, via, (struct iovec){&token, sizeof(token)}, packet, bytes);
}

int path_prober_send(struct path_prober *p, struct mapw *m, const struct ip_addr *via,
		     uint32_t token, const struct trace_flow *packet)
{
	struct trace_flow probe = *packet;

	if (probe.l4_proto == IPPROTO_UDP)
		probe.sport &= (uint16_t)~DP_ARRIVAL_PORT_BIT;
	return send_probe(p, m, via, token, &probe);
}

int path_prober_look(struct path_prober *p, struct mapw *m, const struct ip_addr *via,
		     uint32_t token, const struct trace_flow *packet)
{
	return send_probe(p, m, via, DP_GRE_KEY(DP_GRE_F_ASK, token), packet);
}

int path_prober_resend(struct path_prober *p, struct mapw *m, const struct ip_addr *via,
		       const struct dp_copy *copy, const struct trace_flow *packet)
{
	uint32_t words[] = {DP_GRE_KEY(DP_GRE_F_SECOND | DP_GRE_F_FINAL, copy->token),
			    copy->edge_num};
	const struct iovec prefix = {words, sizeof(words)};
	struct trace_uncut u = {.packet = packet->data,
				.head_bytes = (size_t)copy->frag_head4 * 4,
				.bytes = packet->data_bytes};
	uint8_t whole[TRACE_PACKET_MAX], piece[TRACE_PACKET_MAX];
	int err;

	if (!u.head_bytes) {
		err = trace_build_ip(packet, whole, &u.bytes);
		if (err)
			return err;
		u.packet = whole;
		u.head_bytes = u.bytes - packet->data_bytes - sizeof(struct udphdr);
	}
	err = send_wrapped(p, m, via, prefix, u.packet, u.bytes);
	if (err != -EMSGSIZE)
		return err;
	u.id = randombytes_random();
	err = 0;
	for (size_t at = 0; !err && u.head_bytes + at < u.bytes; at += TRACE_PIECE_BYTES)
		err = send_wrapped(p, m, via, prefix, piece, trace_cut(&u, at, piece));
	return err;
}

/* The socket is connected to the probes' source port, because netfilter's NAT hook cancels the assignment of a packet to a socket
 * with any other remote port. */
static int take_arrival_port(struct path_prober *p, int fd, uint32_t number)
{
	uint16_t port = (uint16_t)(DP_PATH_PROBE_PORT_LO + number % DP_PATH_PROBE_PORTS) |
			DP_ARRIVAL_PORT_BIT;
	const struct sockaddr_in sa = {.sin_family = AF_INET,
				       .sin_port = htons(port),
				       .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};

	if (connect(fd, (const struct sockaddr *)&sa, sizeof(sa)))
		return -errno;
	p->arrival_sport = port;
	return 0;
}

/* The socket's filter admits only datagrams that begin with the secret. */
static int open_arrivals(struct path_prober *p)
{
	const uint32_t secret = randombytes_random();
	struct sock_filter code[] = {BPF_STMT(BPF_LD | BPF_W | BPF_ABS, sizeof(struct udphdr)),
				     BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, secret, 0, 1),
				     BPF_STMT(BPF_RET | BPF_K, UINT16_MAX),
				     BPF_STMT(BPF_RET | BPF_K, 0)};
	const struct sock_fprog filter = {sizeof(code) / sizeof(code[0]), code};
	struct sockaddr_in sa = {0};
	const int off = 0, one = 1, bytes = 4 << 20; /* the kernel lowers it to rmem_max */
	int fd = socket(p->family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	socklen_t len = sizeof(sa); /* both families have the port in the same place */

	if (fd < 0)
		return -errno;
	if (setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof(filter)) ||
	    setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &bytes, sizeof(bytes)) ||
	    setsockopt(fd, IPPROTO_UDP, UDP_NO_CHECK6_RX, &one, sizeof(one)) ||
	    (p->family == AF_INET6 &&
	     setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off))) ||
	    take_arrival_port(p, fd, randombytes_random()) ||
	    getsockname(fd, (struct sockaddr *)&sa, &len)) {
		int err = -errno;

		close(fd);
		return err;
	}
	p->arrival_fd = fd;
	p->arrival = (struct dp_arrival){.secret_be = htonl(secret), .socket_port_be = sa.sin_port};
	return 0;
}

static uint32_t arrived_bytes(const struct path_prober *p)
{
	uint32_t bytes = 0; /* SK_MEMINFO_RMEM_ALLOC is the first figure */
	socklen_t len = sizeof(bytes);

	return getsockopt(p->arrival_fd, SOL_SOCKET, SO_MEMINFO, &bytes, &len) ? 0 : bytes;
}

int path_prober_send_arrival(struct path_prober *p, struct mapw *m, const struct ip_addr *via,
			     uint32_t token, const struct trace_flow *packet)
{
	struct trace_flow probe = *packet;
	int err = p->is_open ? 0 : path_prober_open(p);
	uint32_t before;

	if (!err && !p->arrival.socket_port_be)
		err = open_arrivals(p);
	if (err)
		return err;
	p->arrival.token = token;
	p->arrival.port = packet->dport;
	probe.sport = p->arrival_sport;
	p->is_sport_used = true;
	probe.data = (const uint8_t *)&p->arrival;
	probe.data_bytes = sizeof(p->arrival);
	probe.is_undeliverable = true;
	before = arrived_bytes(p);
	err = send_probe(p, m, via, token, &probe);
	if (err || !packet->sport || arrived_bytes(p) > before)
		return err;
	/* The kernel silently drops an assigned packet that it should forward. An unassigned one causes the ICMP error. */
	probe.sport = packet->sport;
	probe.data_bytes = 0;
	return path_prober_send(p, m, via, token, &probe);
}

bool path_prober_next_arrival(struct path_prober *p, uint32_t *ret_token, uint16_t *ret_port)
{
	struct dp_arrival a;

	if (!p->arrival.socket_port_be || recv(p->arrival_fd, &a, sizeof(a), 0) != sizeof(a))
		return false;
	*ret_token = a.token;
	*ret_port = a.port;
	return true;
}

void path_prober_tick(struct path_prober *p, uint64_t now_ms)
{
	if (!p->is_sport_used || now_ms < p->next_sport_ms)
		return;
	/* After an error, the probes keep their port. */
	(void)take_arrival_port(p, p->arrival_fd, p->arrival_sport + 2u);
	p->is_sport_used = false;
	p->next_sport_ms = now_ms + ARRIVAL_PORT_MS;
}

void path_prober_close(struct path_prober *p)
{
	if (p->is_open)
		close(p->fd);
	if (p->arrival.socket_port_be)
		close(p->arrival_fd);
	*p = (struct path_prober){0};
}
