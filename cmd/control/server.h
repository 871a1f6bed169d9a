/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/control/server.h - edged's end of the control socket. Messages: cmd/rpc/wire.h.
 *
 * Server    Unix stream socket, mode 0660, group from the configuration; at most CTL_CLIENTS_MAX at a time, requests of
 *           at most CTL_REQUEST_MAX bytes, one outstanding per client, CTL_IDLE_MS idle, and as long for a request to arrive. When
 *           all slots are taken, the user that holds the most loses one to a new client (cmd/control/access.c). A malformed request gets an error
 *           reply (id 0 where it has none), then the connection is closed. Nothing a client sends can stop the daemon.
 * Params    one map; what each method takes stands in one table (cmd/rpc/method_table.h). Unknown and doubled ones are refused.
 * Error     nil, or a map {code: positive errno, text: sentence}
 * Results   maps; their fields are listed at the top of cmd/control/status.c, lists.c, stats.c and in docs/reference/json.md
 * Methods   all of docs/reference/json.md, *Control socket*
 */
#ifndef CMD_CONTROL_SERVER_H
#define CMD_CONTROL_SERVER_H

#include <msgpack.h>
#include <uv.h>

#include "edge/agent/agent.h"
#include "gossip/crypto/keyring.h"

#define CTL_CLIENTS_MAX 32
#define CTL_IDLE_MS 30000

struct ctl;
struct invites;
struct ctl_config {
	const char *path;
	const char *group;	/* NULL or unknown group: socket stays 0600 and the log says so */
	const char *read_group; /* its members may call only methods that read; NULL = none */
	struct agent *agent;
	struct gossip_core *core;
	struct gossip_loop *loop;
	struct store *store;
	struct keyring *keyring; /* NULL = none */
	struct invites *invites; /* cmd/mesh/invites.h; NULL = none */
	const char *version;
	const char *conf_path, *fwd_socket; /* for the method doctor; may be NULL */
	const char *cluster;		    /* shown in status; may be NULL */
	uint32_t idle_ms;		    /* 0 = CTL_IDLE_MS */
};
/* A socket that nobody listens on any more is replaced; -EADDRINUSE when somebody answers there, -EEXIST when the path is
 * something else. SIGPIPE must be ignored by the process. */
int ctl_open(uv_loop_t *uv, const struct ctl_config *cfg, struct ctl **ret_ctl, struct err *e);
/* Returns the client's end of a new read-only connection, or a negative errno. The connection takes no client slot and never
 * times out. */
int ctl_open_reader(struct ctl *c);
/* Asynchronous. Operations that the agent has not answered yet are cut off from their clients; their answers may still
 * come afterwards and are dropped. */
void ctl_close(struct ctl *c, void (*cb)(void *arg), void *arg);

#endif
