/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The sockets, ports and flows that TCP and UDP have in common. */
#include <errno.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <unistd.h>

#include "cmd/proxy/proxy.h"

#define RANGE_ATTEMPTS 3    /* a port scan or the end of a call causes fewer */
#define RANGE_DEAD_MS 20000 /* clients then test the target again */

struct proxy_loop proxy_loop;

int proxy_poll(struct proxy_socket *s, uint32_t events)
{
	/* A hangup cannot be masked. EPOLLET reports it only once. */
	struct epoll_event e = {.events = events ? events : EPOLLET, .data.ptr = s};

	if (e.events != s->events &&
	    epoll_ctl(proxy_loop.epoll_fd, s->events ? EPOLL_CTL_MOD : EPOLL_CTL_ADD, s->fd, &e))
		return -errno;
	s->events = e.events;
	return 0;
}

void proxy_close(struct proxy_socket *s)
{
	for (int i = 0; i < proxy_loop.event_count; i++)
		if (proxy_loop.event[i].data.ptr == s)
			proxy_loop.event[i].data.ptr = NULL;
	if (s->fd > 0)
		close(s->fd);
	free(s->unsent);
	*s = (struct proxy_socket){0};
}

void proxy_option(int fd, int level, int name, int value)
{
	(void)setsockopt(fd, level, name, &value, sizeof(value)); /* none of them needs resources */
}

int proxy_socket_error(int fd)
{
	int error = 0;

	return getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){sizeof(error)}) ? -errno
											 : -error;
}

int proxy_port_bind(const struct proxy_port *p, bool is_reused)
{
	const struct proxy_front *front = &p->route->rule.front;
	uint16_t port = (uint16_t)(front->ports.lo + (p - p->route->port));
	bool is_tcp = front->l4_proto == IPPROTO_TCP;
	struct sockaddr_storage at;
	socklen_t len = ip_to_sockaddr(&front->addr, port, &at);
	int fd = socket(at.ss_family, (is_tcp ? SOCK_STREAM : SOCK_DGRAM) | SOCK_NONBLOCK, 0);
	int err;

	if (fd < 0)
		return -errno;
	proxy_option(fd, SOL_SOCKET, SO_REUSEADDR, is_reused);
	proxy_option(fd, SOL_SOCKET, SO_PRIORITY, PROXY_PRIORITY);
	if (is_tcp) {
		proxy_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
		proxy_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
	} else {
		proxy_option(fd, SOL_SOCKET, SO_RCVBUF, 1 << 20);
	}
	if ((is_tcp || !proxy_guard_attach(p, fd)) && !bind(fd, (struct sockaddr *)&at, len))
		return fd;
	err = -errno;
	close(fd);
	return err;
}

/* A socket that is connected to itself matches no client. */
static int udp_refuse(int fd)
{
	struct sockaddr_storage self;
	socklen_t len = sizeof(self);

	return getsockname(fd, (struct sockaddr *)&self, &len) ||
	       connect(fd, (struct sockaddr *)&self, len);
}

/* A disconnected IPv6 socket still matches only its former peer, so a new socket replaces it. Both share the port briefly, so that the
 * port is never free. */
static int udp_admit(struct proxy_port *p)
{
	int fd;

	proxy_option(p->listener.fd, SOL_SOCKET, SO_REUSEADDR, 1);
	fd = proxy_port_bind(p, true);
	proxy_option(fd < 0 ? p->listener.fd : fd, SOL_SOCKET, SO_REUSEADDR, 0);
	if (fd < 0)
		return fd;
	close(p->listener.fd);
	p->listener.fd = fd;
	p->listener.events = 0;
	return 0;
}

void proxy_port_set(struct proxy_port *p, int error)
{
	uint32_t events = error ? 0 : EPOLLIN;
	int fd = p->listener.fd, rc;

	if (!error == !p->error) {
		p->error = error;
		return;
	}
	if (p->route->rule.front.l4_proto == IPPROTO_TCP) {
		/* Without this option, no other program can take the port meanwhile. */
		proxy_option(fd, SOL_SOCKET, SO_REUSEADDR, !error);
		proxy_option(p->sink.fd, SOL_SOCKET, SO_REUSEADDR, !error);
		rc = error ? shutdown(fd, SHUT_RD) || shutdown(p->sink.fd, SHUT_RD)
			   : proxy_guard_listen(p);
	} else {
		rc = error ? udp_refuse(fd) : udp_admit(p);
	}
	if (rc || proxy_poll(&p->listener, events) || (p->sink.fd && proxy_poll(&p->sink, events)))
		return; /* the next client or tick tries again */
	p->error = error;
	p->tried_ms = 0;
	proxy_loop.has_news = true;
}

void proxy_target_failed(struct proxy_port *p, int error)
{
	struct proxy_route *r = p->route;

	if (error != -ECONNREFUSED && error != -EHOSTUNREACH && error != -ENETUNREACH &&
	    error != -ETIMEDOUT && error != -EACCES && error != -EINVAL)
		return;
	p->since_ms = r->port_count == 1 ? proxy_loop.now_ms : 0;
	if (!p->down_ms)
		p->down_ms = p->since_ms;
	if (r->port_count == 1)
		proxy_port_set(p, error);
	else if (error != -ECONNREFUSED || (p == r->served && r->attempts >= RANGE_ATTEMPTS))
		r->dead_until_ms = proxy_loop.now_ms + RANGE_DEAD_MS;
}

void proxy_target_answered(struct proxy_port *p)
{
	p->since_ms = p->down_ms = p->route->attempts = p->route->dead_until_ms = 0;
	p->route->served = p;
	proxy_port_set(p, 0);
}

void proxy_count_refusal(const struct proxy_port *p, int error)
{
	struct proxy_refusals *refused = &proxy_loop.trailer.refused;
	bool is_files = error == -EMFILE || error == -ENFILE;

	/* A port that refuses clients has only probes. For lack of ports, UDP fails with EAGAIN. */
	if (p->error || (!is_files && error != -EADDRNOTAVAIL && error != -EAGAIN))
		return;
	refused->files += is_files;
	refused->ports += !is_files;
	refused->token = p->route->rule.front.token;
	refused->error = is_files ? -EMFILE : -EADDRNOTAVAIL;
	proxy_loop.refused_ms = proxy_loop.now_ms;
}

struct proxy_flow *proxy_flow_new(struct proxy_port *p,
				  void (*ready)(struct proxy_socket *s, uint32_t events))
{
	struct proxy_route *r = p->route;
	struct sockaddr_storage to;
	socklen_t len = ip_to_sockaddr(&r->rule.target,
				       (uint16_t)(r->rule.target_port + (p - r->port)), &to);
	struct proxy_flow *f =
		r->rule.target_port && r->flow_count < r->flows_max ? malloc(sizeof(*f)) : NULL;
	bool is_tcp = r->rule.front.l4_proto == IPPROTO_TCP;
	int fd;

	if (r->flow_count >= r->flows_max)
		proxy_count_refusal(p, -EMFILE);
	if (!f)
		return NULL;
	fd = socket(to.ss_family, (is_tcp ? SOCK_STREAM : SOCK_DGRAM) | SOCK_NONBLOCK, 0);
	*f = (struct proxy_flow){.target = {.fd = fd, .ready = ready, .owner = f},
				 .port = p,
				 .used_ms = proxy_loop.now_ms};
	TAILQ_INSERT_TAIL(&r->flows[PROXY_RANK_PLAIN], f, link);
	r->flow_count++;
	r->attempts += p == r->served;
	/* Otherwise UDP does not report an unreachable host. */
	if (fd >= 0 && !is_tcp && to.ss_family == AF_INET)
		proxy_option(fd, IPPROTO_IP, IP_RECVERR, 1);
	else if (fd >= 0 && !is_tcp)
		proxy_option(fd, IPPROTO_IPV6, IPV6_RECVERR, 1);
	if (fd < 0 || (connect(fd, (struct sockaddr *)&to, len) && errno != EINPROGRESS)) {
		proxy_count_refusal(p, -errno);
		proxy_target_failed(p, -errno);
	} else if (!proxy_poll(&f->target, is_tcp ? EPOLLOUT : EPOLLIN)) {
		return f;
	}
	proxy_flow_free(f);
	return NULL;
}

void proxy_flow_free(struct proxy_flow *f)
{
	if (!f)
		return;
	if (f == f->port->probe)
		f->port->probe = NULL;
	if (f->hh.tbl)
		HASH_DEL(f->port->by_peer, f);
	TAILQ_REMOVE(&f->port->route->flows[f->rank], f, link);
	f->port->route->awaited_count -= f->rank == PROXY_RANK_AWAITED;
	f->port->route->flow_count--;
	proxy_close(&f->client);
	proxy_close(&f->target);
	free(f);
}
