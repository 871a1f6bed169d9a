/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Relays UDP. Each client has a socket that is connected to the target. */
#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "cmd/proxy/proxy.h"
#include "edge/health/listener.h"
#include "edge/os/udp_connect.h"

#define BATCH 16
#define RESTING_PORTS                                                                              \
	2048 /* in each of two sets, which is a seventh of the kernel's usual range in all */
#define PORT_TRIES 8  /* then a resting port is used, because the range may be small */
#define EARLY_SHARE 8 /* a flood's first flows can keep one in so many places of a route */
/* After so long, clients test a failed target again. Testing an unreachable one costs them the 3 s of address resolution. */
#define RESTART_MS 400	/* at first */
#define REFUSED_MS 5000 /* at most */
#define UNREACHABLE_MS 20000
#define SEEN_MS 300000 /* its socket will show its return, unless a NAT rule replaces it */
#define TAKEN_MS 1000  /* a target that does not refuse a datagram within this time has taken it */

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

static void touch(struct proxy_flow *f, enum proxy_rank rank)
{
	struct proxy_route *r = f->port->route;

	TAILQ_REMOVE(&r->flows[f->rank], f, link);
	r->awaited_count -= f->rank == PROXY_RANK_AWAITED;
	r->awaited_count += rank == PROXY_RANK_AWAITED;
	f->rank = rank;
	f->used_ms = proxy_loop.now_ms;
	TAILQ_INSERT_TAIL(&r->flows[rank], f, link);
}

/* Returns the client's place among the known ones, and the value that stands for the client there. */
static uint16_t *known_place(const struct proxy_flow *f, uint16_t *ret_tag)
{
	struct sockaddr_in6 client = f->peer;
	unsigned hash;

	client.sin6_port = 0;
	HASH_VALUE(&client, sizeof(client), hash);
	*ret_tag = (uint16_t)(hash >> 16 | 1);
	return &f->port->route->known[hash % PROXY_KNOWN_CLIENTS];
}

static void note_first_reply(struct proxy_flow *f)
{
	uint16_t tag, *place = known_place(f, &tag);

	*place = tag;
	f->is_answered = true;
	touch(f, PROXY_RANK_PLAIN);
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
	proxy_target_answered(f->port);
	if (f->is_answered)
		touch(f, f->rank);
	else
		note_first_reply(f);
	for (int i = 0; i < count; i++) /* a full queue drops the datagram */
		(void)sendto(f->port->listener.fd, data[i], message[i].msg_len, 0,
			     (struct sockaddr *)&f->peer, sizeof(f->peer));
}

/* Awaited flows keep at most half of a full route, so that new clients always find room. */
static struct proxy_flow *least_valuable(const struct proxy_route *r)
{
	size_t rank = 2 * r->awaited_count > r->flows_max ? PROXY_RANK_AWAITED : PROXY_RANK_PLAIN;

	while (TAILQ_EMPTY(&r->flows[rank]))
		rank++;
	return TAILQ_FIRST(&r->flows[rank]);
}

static void let_port_rest(struct proxy_route *r, uint16_t port)
{
	struct proxy_resting *s = r->resting ?: calloc(1, sizeof(*s));

	if (!s)
		return;
	r->resting = s;
	setbit(s->newer, port);
	if (++s->newer_count < RESTING_PORTS)
		return;
	memcpy(s->older, s->newer, sizeof(s->older));
	memset(s->newer, 0, sizeof(s->newer));
	s->newer_count = 0;
}

static void make_room(struct proxy_route *r)
{
	while (r->flow_count && r->flow_count >= r->flows_max) {
		struct proxy_flow *f = least_valuable(r);

		if (!f->is_answered || f->rank == PROXY_RANK_CONVERSATION)
			let_port_rest(r, f->source_port);
		proxy_flow_free(f);
	}
}

/* The kernel chooses each source port at random. */
static struct proxy_flow *open_on_rested_port(struct proxy_port *p)
{
	const struct proxy_resting *s = p->route->resting;

	for (int tries = 1;; tries++) {
		struct proxy_flow *f = proxy_flow_new(p, on_reply);
		struct sockaddr_in6 source = {
			0}; /* both families have the port in the same place */

		if (!f || getsockname(f->target.fd, (struct sockaddr *)&source,
				      &(socklen_t){sizeof(source)}))
			return f;
		f->source_port = ntohs(source.sin6_port);
		if (!s || tries == PORT_TRIES ||
		    (isclr(s->newer, f->source_port) && isclr(s->older, f->source_port)))
			return f;
		proxy_flow_free(f);
	}
}

static struct proxy_flow *dial(struct proxy_port *p, const struct sockaddr_in6 *client)
{
	struct proxy_route *r = p->route;
	struct proxy_flow *f;
	uint16_t tag, *place;

	make_room(r);
	f = open_on_rested_port(p);
	if (!f)
		return NULL;
	f->peer = *client;
	HASH_ADD(hh, p->by_peer, peer, sizeof(f->peer), f);
	place = known_place(f, &tag);
	/* Unknown clients get the rank while few flows wait, so a flood cannot end a request that came before it. */
	if (*place == tag || r->awaited_count * EARLY_SHARE < r->flows_max)
		touch(f, PROXY_RANK_AWAITED);
	return f;
}

static void forward(struct proxy_flow *f, const char *bytes, size_t len)
{
	touch(f, f->is_answered ? PROXY_RANK_CONVERSATION : f->rank);
	if (!f->port->tried_ms)
		f->port->tried_ms = proxy_loop.now_ms;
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
		if (!f)
			f = dial(p, &sender[i]);
		if (f)
			forward(f, data[i], message[i].msg_len);
	}
}

/* Does the target have a socket on this host? A NAT rule can serve a port without one. */
static bool find_socket(struct proxy_route *r)
{
	struct listener_query q = {
		.l4_proto = IPPROTO_UDP, .addr = r->rule.target, .port = r->rule.target_port};
	struct ip_addr source;
	struct listener l;

	if (!ip_is_loopback(&q.addr) &&
	    (udp_source_towards(&q.addr, &source) || !ip_equal(&source, &q.addr)))
		return false;
	if (listener_inspect(&q, &l) || !l.is_found)
		return false;
	r->is_seen = true;
	return true;
}

/* How long the port refuses clients before they test the target again. A short outage gets a short pause. */
static uint64_t pause_ms(const struct proxy_port *p)
{
	if (p->error != -ECONNREFUSED)
		return UNREACHABLE_MS;
	if (p->route->is_seen)
		return SEEN_MS;
	return MIN(MAX(2 * (p->since_ms - p->down_ms), RESTART_MS), REFUSED_MS);
}

/* The relay sends no probe, because even an empty datagram can hang an application. */
void proxy_udp_tick(struct proxy_port *p)
{
	uint64_t taken_ms = !p->error && p->tried_ms ? proxy_loop.now_ms - p->tried_ms : 0;
	struct proxy_route *r = p->route;

	if (r->port_count > 1 || !r->rule.target_port)
		return;
	if (taken_ms >= TAKEN_MS && !r->served) {
		r->served = p;
		proxy_loop.has_news = true;
	}
	if (taken_ms >= REFUSED_MS)
		p->down_ms = 0;
	if (p->error && (find_socket(r) || proxy_loop.now_ms >= p->since_ms + pause_ms(p))) {
		proxy_port_set(p, 0);
	} else if (!r->is_seen && r->looks < (r->served ? 2 : 1)) {
		r->looks++;
		(void)find_socket(r);
	}
}
