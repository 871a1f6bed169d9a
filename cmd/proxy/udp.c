/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Relays UDP. Each client has a socket that is connected to the target. */
#include <errno.h>

#include "cmd/proxy/proxy.h"

#define BATCH 16
/* A target counts as repaired when probes cause no error for so long. Another host sends one ICMP error a second, and address
 * resolution fails after 3 s. */
#define REFUSED_MS 1500
#define UNREACHABLE_MS 4000

static struct mmsghdr message[BATCH];
static struct sockaddr_in6 sender[BATCH];
static char data[BATCH][UINT16_MAX];

static int receive(int fd)
{
	static struct iovec part[BATCH];

	memset(sender, 0, sizeof(sender));
	for (size_t i = 0; i < BATCH; i++) {
		part[i] = (struct iovec){data[i], sizeof(data[i])};
		message[i].msg_hdr = (struct msghdr){.msg_name = &sender[i],
						     .msg_namelen = sizeof(sender[i]),
						     .msg_iov = &part[i],
						     .msg_iovlen = 1};
	}
	return recvmmsg(fd, message, BATCH, 0, NULL);
}

static void touch(struct proxy_flow *f, bool is_assured)
{
	TAILQ_REMOVE(&f->port->route->flows[f->is_assured], f, link);
	f->is_assured = is_assured;
	f->used_ms = proxy_loop.now_ms;
	TAILQ_INSERT_TAIL(&f->port->route->flows[f->is_assured], f, link);
}

static void on_reply(struct proxy_socket *s, uint32_t events)
{
	struct proxy_flow *f = s->owner;
	int count = receive(s->fd);

	if (count < 0)
		proxy_target_failed(f->port, -errno);
	if (events & EPOLLERR)
		(void)recv(s->fd, NULL, 0, MSG_ERRQUEUE); /* discards the error's details */
	if (count <= 0)
		return;
	proxy_port_set(f->port, 0);
	f->is_answered = true;
	touch(f, f->is_assured);
	for (int i = 0; i < count && f != f->port->probe; i++) /* a full queue drops the datagram */
		(void)sendto(f->port->listener.fd, data[i], message[i].msg_len, 0,
			     (struct sockaddr *)&f->peer, sizeof(f->peer));
}

/* A full route ends its oldest flow, and spares conversations while it has other flows. */
static struct proxy_flow *dial(struct proxy_port *p)
{
	struct proxy_route *r = p->route;

	while (r->flow_count && r->flow_count >= r->flows_max)
		proxy_flow_free(TAILQ_FIRST(&r->flows[TAILQ_EMPTY(&r->flows[0])]));
	return proxy_flow_new(p, on_reply);
}

static void forward(struct proxy_flow *f, const char *bytes, size_t len)
{
	touch(f, f->is_answered);
	if (send(f->target.fd, bytes, len, 0) < 0)
		proxy_target_failed(f->port, -errno);
}

void proxy_udp_request(struct proxy_socket *s, uint32_t events)
{
	struct proxy_port *p = s->owner;
	int count = receive(s->fd);
	struct proxy_flow *f;

	(void)events;
	for (int i = 0; i < count; i++) {
		HASH_FIND(hh, p->by_peer, &sender[i], sizeof(sender[i]), f);
		if (!f && (f = dial(p))) {
			f->peer = sender[i];
			HASH_ADD(hh, p->by_peer, peer, sizeof(f->peer), f);
		}
		if (f)
			forward(f, data[i], message[i].msg_len);
	}
}

void proxy_udp_tick(struct proxy_port *p)
{
	uint64_t quiet_ms = p->error == -ECONNREFUSED ? REFUSED_MS : UNREACHABLE_MS;

	if (ip_is_loopback(&p->route->rule.target))
		quiet_ms = PROXY_TICK_MS / 2;
	if (p->probe && p->probe->used_ms > p->since_ms + quiet_ms)
		proxy_port_set(p, 0);
	if (p->error && !p->probe)
		p->probe = dial(p);
	if (p->error && p->probe)
		forward(p->probe, "", 0);
	else
		proxy_flow_free(p->probe);
}
