/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/ipc/server.h - edgefwd's end of the socket that edged connects to (edge/ipc/protocol.h).
 *
 * Peers    SO_PEERCRED uid must be root or the configured one; others get FWD_REFUSED and a line in the log. The newest
 *          peer that said HELLO is the one that is served, an older one is closed.
 * Limits   KEEPER_SOCK_PEERS_MAX connections; a peer that doesn't read its answers, or sends what is no fwd_msg, is
 *          closed
 * Socket   mode 0660, group cfg.gid; a dead one in its place is replaced, one that somebody listens on is -EADDRINUSE
 * Threads  the loop's thread
 */
#ifndef EDGE_IPC_SERVER_H
#define EDGE_IPC_SERVER_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>
#include <uv.h>

#include "edge/ipc/map_fds.h"
#include "edge/ipc/protocol.h"
#include "gossip/base/err.h"

#define KEEPER_SOCK_PEERS_MAX 8

struct keeper_sock;
struct keeper_sock_config {
	const char *path;
	uid_t uid;
	gid_t gid;
	const char *build;
	struct dp_fds fds; /* stay the caller's */
	/* 0 or negative errno: answered at once. Positive: keeper_sock_answer() will be called. */
	int (*request_cb)(const struct fwd_msg *msg, uint64_t peer, struct err *e, void *arg);
	/* FWD_TRACE, FWD_TROUBLE, FWD_NAT: 0 with the answer in reply, or negative errno. NULL = such requests are unknown. */
	int (*look_cb)(const struct fwd_msg *msg, struct fwd_msg *reply, struct err *e, void *arg);
	/* FWD_DOCTOR: 0 if another process now has a copy of the connection, or negative errno. May be NULL. */
	int (*doctor_cb)(int fd, struct err *e, void *arg);
	void (*hello_cb)(void *arg); /* a peer of this ABI is about to get the maps; may be NULL */
	void (*gone_cb)(void *arg);  /* the peer that was served is gone */
	void *arg;
};
int keeper_sock_open(uv_loop_t *uv, const struct keeper_sock_config *cfg,
		     struct keeper_sock **ret_sock, struct err *e);
/* Nothing happens when the peer is gone. */
void keeper_sock_answer(struct keeper_sock *s, uint64_t peer, uint32_t seq, int status,
			const char *text);
void keeper_sock_answer_data(struct keeper_sock *s, uint64_t peer, uint32_t seq, const void *data,
			     uint16_t bytes);
void keeper_sock_set_fds(struct keeper_sock *s, const struct dp_fds *fds); /* sends FWD_MAPS */
/* The peer that is served: it comes back, and says all again. */
void keeper_sock_drop(struct keeper_sock *s);
void keeper_sock_close(struct keeper_sock *s, void (*cb)(void *arg), void *arg);

#endif
