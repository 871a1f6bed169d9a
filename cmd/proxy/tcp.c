/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Relays TCP. A connection has a buffer only while one side is too slow. */
#include <errno.h>
#include <netinet/tcp.h>
#include <unistd.h>

#include "cmd/proxy/proxy.h"

#define SILENT_MS 2500 /* no attempt to connect has succeeded, although each has repeated its SYN */

static void reset_on_close(int fd)
{
	const struct linger now = {.l_onoff = 1};

	if (fd > 0)
		(void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &now, sizeof(now));
}

static void reset(struct proxy_flow *f)
{
	reset_on_close(f->client.fd);
	reset_on_close(f->target.fd);
	proxy_flow_free(f);
}

/* Keeps what the other side cannot take yet. Returns -1 if the connection is broken. */
static int pass_on(struct proxy_socket *from, struct proxy_socket *to, const char *data, size_t len)
{
	ssize_t sent = send(to->fd, data, len, MSG_NOSIGNAL);

	if (sent < 0 && errno != EAGAIN)
		return -1;
	from->unsent_bytes = sent < 0 ? len : len - (size_t)sent;
	if (!from->unsent_bytes) {
		free(from->unsent);
		from->unsent = NULL;
		return 0;
	}
	if (!from->unsent && !(from->unsent = malloc(from->unsent_bytes)))
		return -1;
	memmove(from->unsent, data + len - from->unsent_bytes, from->unsent_bytes);
	return 0;
}

static int move(struct proxy_socket *from, struct proxy_socket *to)
{
	static char data[128 * 1024];
	ssize_t len;

	if (from->unsent)
		return pass_on(from, to, from->unsent, from->unsent_bytes);
	len = recv(from->fd, data, sizeof(data), 0);
	if (len < 0)
		return errno == EAGAIN ? 0 : -1;
	if (len)
		return pass_on(from, to, data, (size_t)len);
	from->is_finished = true;
	return to->is_finished ? 0 : shutdown(to->fd, SHUT_WR);
}

static int poll_side(struct proxy_socket *s, const struct proxy_socket *other)
{
	return proxy_poll(s, (s->unsent || s->is_finished ? 0u : EPOLLIN) |
				     (other->unsent ? EPOLLOUT : 0u));
}

static void on_data(struct proxy_socket *s, uint32_t events)
{
	struct proxy_flow *f = s->owner;
	struct proxy_socket *other = s == &f->client ? &f->target : &f->client;
	bool is_broken = ((events & EPOLLIN) && move(s, other) < 0) || (events & EPOLLERR) ||
			 ((events & EPOLLOUT) && other->unsent && move(other, s) < 0);

	if (!is_broken && s->is_finished && other->is_finished)
		proxy_flow_free(f);
	else if (is_broken || poll_side(s, other) || poll_side(other, s))
		reset(f);
}

/* Version 2 of the PROXY protocol. */
static bool send_header(const struct proxy_flow *f)
{
	const struct proxy_route *r = f->port->route;
	struct ip_addr client = ip_from_sockaddr((const struct sockaddr *)&f->peer);
	uint16_t ports_be[] = {f->peer.sin6_port,
			       htons((uint16_t)(r->rule.vip_port + (f->port - r->port)))};
	uint8_t header[52] = "\r\n\r\n\0\r\nQUIT\n\x20", *end = header + 16;
	size_t len = ip_is_v4(&client) ? 4 : 16;

	if (f != f->port->probe) {
		header[12] |= 1; /* the command PROXY instead of LOCAL */
		header[13] = ip_is_v4(&client) ? 0x11 : 0x21;
		header[15] = (uint8_t)(2 * len + sizeof(ports_be));
		end = mempcpy(end, client.b + 16 - len, len);
		end = mempcpy(end, r->rule.vip.b + 16 - len, len);
		end = mempcpy(end, ports_be, sizeof(ports_be));
	}
	return send(f->target.fd, header, (size_t)(end - header), MSG_NOSIGNAL) == end - header;
}

static void on_connected(struct proxy_socket *s, uint32_t events)
{
	struct proxy_flow *f = s->owner;
	struct proxy_port *p = f->port;
	int error = events & EPOLLERR ? proxy_socket_error(s->fd) : 0;

	/* A target may accept a connection, and reset it before this function runs. */
	if (!error || error == -ECONNRESET || error == -EPIPE) {
		proxy_target_answered(p);
	} else if (error != -ETIMEDOUT) { /* later attempts may have succeeded */
		proxy_target_failed(p, error);
	}
	if (error || (p->route->rule.vip_port && !send_header(f))) {
		reset(f);
	} else if (f == p->probe) {
		proxy_flow_free(f);
	} else {
		proxy_option(s->fd, IPPROTO_TCP, TCP_NODELAY, 1);
		s->ready = on_data;
		on_data(s, 0);
	}
}

static struct proxy_flow *dial(struct proxy_port *p)
{
	struct proxy_flow *f = proxy_flow_new(p, on_connected);

	if (f && !p->since_ms)
		p->since_ms = proxy_loop.now_ms;
	return f;
}

void proxy_tcp_accept(struct proxy_socket *s, uint32_t events)
{
	struct sockaddr_in6 peer = {0};
	int fd =
		accept4(s->fd, (struct sockaddr *)&peer, &(socklen_t){sizeof(peer)}, SOCK_NONBLOCK);
	struct proxy_port *p = s->owner;
	struct proxy_flow *f = fd < 0 || s == &p->sink ? NULL : dial(p);

	(void)events;
	if (f) {
		proxy_option(fd, SOL_SOCKET, SO_PRIORITY, 0); /* instead of the listener's mark */
		f->peer = peer;
		f->client = (struct proxy_socket){.fd = fd, .ready = on_data, .owner = f};
	} else if (fd >= 0) {
		reset_on_close(fd);
		close(fd);
	} else if (errno == EMFILE || errno == ENFILE) {
		proxy_count_refusal(p, -errno);
		proxy_port_set(p, -errno);
	}
}

void proxy_tcp_probe(struct proxy_port *p)
{
	proxy_flow_free(p->probe);
	p->probe = dial(p);
}

void proxy_tcp_tick(struct proxy_port *p)
{
	if (p->since_ms && proxy_loop.now_ms > p->since_ms + SILENT_MS)
		proxy_target_failed(p, -ETIMEDOUT);
	if (p->error && (!p->probe || proxy_loop.now_ms > p->probe->used_ms + SILENT_MS))
		proxy_tcp_probe(p);
}
