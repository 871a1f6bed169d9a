/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/proxy/proxy.h - the parts of edgeproxy, which relays the flows of proxied backends to their targets. One thread.
 *
 * A port mirrors its target. While the target fails, the port stays bound but the kernel refuses its clients, so outcomes, path probes
 * and other nodes' checks see an ordinary dead application. The ports of a range do not, because applications open them on demand.
 */
#ifndef CMD_PROXY_PROXY_H
#define CMD_PROXY_PROXY_H

#include <netinet/in.h>
#include <sys/epoll.h>
#include <sys/queue.h>
#include <uthash.h>

#include "edge/ipc/proxy.h"

#define PROXY_TICK_MS 100

struct proxy_socket {
	int fd;		 /* 0: none */
	uint32_t events; /* 0: it is not polled yet */
	void (*ready)(struct proxy_socket *s, uint32_t events);
	void *owner;
	char *unsent; /* TCP: its data that waits for the other side */
	size_t unsent_bytes;
	bool is_finished; /* its FIN has been relayed */
};

/* A full route ends the UDP flows of a low rank first. All TCP connections have the lowest. */
enum proxy_rank {
	PROXY_RANK_PLAIN,
	PROXY_RANK_AWAITED,	 /* a known or early client waits for the first reply */
	PROXY_RANK_CONVERSATION, /* the client has continued after a reply */
	PROXY_RANKS
};
#define PROXY_KNOWN_CLIENTS 1024

struct proxy_flow {
	struct proxy_socket client, target; /* only TCP has the first */
	struct proxy_port *port;
	struct sockaddr_in6 peer; /* the client, in either family; zero for a probe */
	uint64_t used_ms;
	bool is_answered;     /* UDP: the target has replied */
	uint16_t source_port; /* UDP: towards the target */
	enum proxy_rank rank;
	TAILQ_ENTRY(proxy_flow) link;
	UT_hash_handle hh;
};

struct proxy_port {
	struct proxy_socket listener, sink; /* only TCP has the second; see guard.c */
	struct proxy_route *route;
	struct proxy_flow *by_peer, *probe;
	int error;	   /* why it refuses clients, or 0 */
	uint64_t since_ms; /* TCP: of the first unanswered attempt, or 0. UDP: of the last error */
	uint64_t tried_ms; /* UDP: of the first datagram since the port last opened, or 0 */
	uint64_t down_ms;  /* UDP: of the first error since the target last worked, or 0 */
};

/* The source ports of UDP flows that a full route has ended. The target may still reply to them, so no other client should get them. */
struct proxy_resting {
	uint8_t newer[(UINT16_MAX + 1) / 8], older[(UINT16_MAX + 1) / 8]; /* a bit for each port */
	size_t newer_count;
};

struct proxy_route {
	struct proxy_rule rule;
	TAILQ_HEAD(, proxy_flow) flows[PROXY_RANKS]; /* the least recently used is first */
	uint16_t known
		[PROXY_KNOWN_CLIENTS]; /* UDP: hashes of answered clients; a later one replaces an earlier one */
	struct proxy_resting *resting; /* NULL until it is needed */
	size_t awaited_count;
	size_t flow_count, flows_max, port_count;
	const struct proxy_port *served; /* the port on which the target last worked, or NULL */
	uint64_t attempts;		 /* new flows to that port since then */
	uint64_t dead_until_ms;		 /* a range reports a dead target until then */
	bool is_wanted;
	bool is_seen;  /* UDP: the target has had a socket on this host */
	uint8_t looks; /* for that socket: one at the start, and one when the target has worked */
	UT_hash_handle hh;
	struct proxy_port port[];
};

extern struct proxy_loop {
	int epoll_fd, event_count;
	struct epoll_event event[64];
	uint64_t now_ms;
	bool has_news;		      /* for edged */
	struct proxy_trailer trailer; /* the tag that is in force, and the refusals */
	uint64_t refused_ms;
} proxy_loop;

/* ---- guard.c: both functions return 0 or a negative errno. */
/* fd is the port's UDP socket, or its listening sink. */
int proxy_guard_attach(const struct proxy_port *p, int fd);
int proxy_guard_listen(const struct proxy_port *p);

/* ---- flow.c */
int proxy_poll(struct proxy_socket *s, uint32_t events);
void proxy_close(struct proxy_socket *s);
void proxy_option(int fd, int level, int name, int value);
int proxy_socket_error(int fd);
/* Returns a new socket that is bound to the port, or a negative errno. is_reused sets SO_REUSEADDR. */
int proxy_port_bind(const struct proxy_port *p, bool is_reused);
/* Makes the port refuse clients, or with 0 accept them. */
void proxy_port_set(struct proxy_port *p, int error);
/* The port refuses clients if the error is the target's. */
void proxy_target_failed(struct proxy_port *p, int error);
void proxy_target_answered(struct proxy_port *p);
/* Counts the flow if the error is a lack of descriptors or ports. */
void proxy_count_refusal(const struct proxy_port *p, int error);
/* Begins to connect to the target. NULL: that failed, or the route is full. */
struct proxy_flow *proxy_flow_new(struct proxy_port *p,
				  void (*ready)(struct proxy_socket *s, uint32_t events));
void proxy_flow_free(struct proxy_flow *f); /* NULL is allowed */

/* ---- tcp.c, udp.c */
void proxy_tcp_accept(struct proxy_socket *s, uint32_t events);
void proxy_tcp_probe(struct proxy_port *p);
void proxy_tcp_tick(struct proxy_port *p);
void proxy_udp_request(struct proxy_socket *s, uint32_t events);
void proxy_udp_tick(struct proxy_port *p);

#endif
