/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/control/peer.h - one connection to the control socket. listener.c accepts connections, server.c dispatches their
 * requests, access.c decides what a client may do, and peer.c sends the replies. */
#ifndef CMD_CONTROL_PEER_H
#define CMD_CONTROL_PEER_H

#include <sys/queue.h>

#include "cmd/control/internal.h"

enum ctl_access { CTL_ACCESS_READ, CTL_ACCESS_PREVIEW, CTL_ACCESS_WRITE, CTL_ACCESS_SECRET };
/* A row of cmd/rpc/method_table.h. Exactly one handler is set. */
struct ctl_method {
	const char *name;
	enum ctl_access access;
	ctl_look_fn *look, *counted, *forked;
	ctl_async_fn *async;
	ctl_change_fn *change;
};

/* One request, which may be answered later. It outlives its client, and the server. */
struct ctl_ask {
	struct peer *peer; /* NULL: nobody waits for the answer any more */
	uint64_t id;
	const struct ctl_method *method;
	char object[CTL_OBJECT_TEXT];
	uid_t uid;
	struct ctl_child *child; /* that works on it, or NULL */
	uint64_t map_writes;	 /* when it began */
	unsigned int tries;	 /* children that were started for it */
	struct agent_receipt receipt;
};

struct peer {
	uv_pipe_t pipe;
	uv_timer_t timer;
	struct ctl *ctl;
	TAILQ_ENTRY(peer) link;
	uint8_t *buf; /* CTL_REQUEST_MAX; NULL in a client that is turned away */
	size_t len;
	struct ctl_scan scan;
	struct ctl_ask *ask;
	struct ctl_out out;
	uv_write_t write;
	size_t unsent_bytes; /* at the last look of the timer */
	uid_t uid;	     /* SO_PEERCRED */
	bool is_secret;	     /* what stands in `out` */
	bool is_read_only;
	/* Another node's read has a peer without a connection. */
	uint64_t read_job;   /* 0 = a client of the socket */
	bool is_from_writer; /* of a read */
	bool is_counted;     /* holds one of the CTL_CLIENTS_MAX slots */
	bool is_busy, is_last, is_closing;
	unsigned open_handles;
	void (*sent_cb)(struct peer *p); /* a reply is sent, and the connection stays open */
	uv_close_cb closed_cb;		 /* of the pipe and of the timer */
};
TAILQ_HEAD(peers, peer);

struct ctl {
	struct ctl_config cfg;
	uv_pipe_t pipe;
	struct peers peers; /* oldest first */
	size_t count;
	struct ctl_socket file;
	bool is_closing, is_pipe_open, is_accept_due;
	void (*close_cb)(void *arg);
	void *close_arg;
};

/* ---- peer.c */
void ctl_peer_close(struct peer *p);
void ctl_peer_begin_reply(struct peer *p);
void ctl_peer_free_reply(struct peer *p);
void ctl_peer_refuse(struct peer *p, uint64_t id, int err, const char *text);
/* Sends an error that is about the connection, and then closes the connection. */
void ctl_peer_turn_away(struct peer *p, int err, const char *text);

/* ---- server.c */
/* Handles the next complete request, or continues reading. */
void ctl_peer_serve(struct peer *p);

/* ---- access.c */
/* A method that other nodes may call. */
struct ctl_remote_method {
	const char *name;
	enum ctl_access access;
	bool is_for_writers; /* it reveals what gossip does not, so only `service_writers` may ask */
	uint32_t timeout_s;
};
/* NULL, with e set, if the method is not among them. */
const struct ctl_remote_method *ctl_access_remote_method(const char *name, struct err *e);
/* 0, or an error if the peer is another node that may not call the method. */
int ctl_access_check_remote(const struct peer *p, const char *method, struct err *e);
/* Sets p->uid and p->is_read_only from the credentials of the connection. */
void ctl_access_identify(struct peer *p);
/* 0, or -EACCES with the reason in e. */
int ctl_access_check(const struct peer *p, enum ctl_access access, const struct ctl_args *a,
		     struct err *e);
/* All slots are taken: returns the client that must give its slot to a new client of this user, or NULL. */
struct peer *ctl_access_victim(struct ctl *c, uid_t uid);

#endif
