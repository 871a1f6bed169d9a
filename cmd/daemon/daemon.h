/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/daemon/daemon.h - edged: wires store, keys, core, agent, loop and control socket together. Wiring only.
 *
 * Start  configuration, then privileges are dropped for good, then: store (lock), keys, generation (durable), core,
 *        agent, loop, control socket, join. The first packet leaves after the generation is on disk, or else behind the clock.
 * Reload SIGHUP: files of services.d are read again. The configuration is read at start alone.
 * Stop   SIGTERM, SIGINT: tell everyone that this node leaves. SIGUSR1: stop and stay a member (a restart: the
 *        forwarder goes on, the node is headless meanwhile). Then everything is closed, newest first.
 */
#ifndef CMD_DAEMON_DAEMON_H
#define CMD_DAEMON_DAEMON_H

#include "cmd/config/conf.h"
#include "cmd/control/server.h"
#include "cmd/daemon/keys.h"
#include "cmd/mesh/invites.h"
#include "cmd/monitor/child.h"
#include "cmd/daemon/services_d.h"
#include "cmd/daemon/watchdog.h"
#include "edge/base/log.h"
#include "gossip/blackbox/blackbox.h"
#include "gossip/crypto/writers.h"

struct state_files {
	uv_timer_t timer;
	uv_work_t machine_work; /* data: set while it runs */
	int machine_result;	/* the pool thread's while it runs */
	int machine_err;
	uint64_t machine_due_ms, box_due_ms;
};

struct daemon {
	uv_loop_t uv;
	struct watchdog *dog;
	struct conf conf;
	const char *conf_path;
	struct err conf_problem; /* a line of conf that is ignored */
	struct node_key *key;
	struct seal *seal;
	struct store *store;
	uint64_t last_generation; /* 0 = the stored records may not be those of the last run */
	bool has_lost_records;	  /* of its own: the store is new, the node is not */
	struct blackbox *box;
	struct gossip_core *core;
	struct agent *agent;
	struct gossip_loop *loop;
	struct writers writers;
	uint8_t writers_sum[WRITERS_SUM_BYTES];
	struct keys *keys;
	struct invites *invites;
	struct ctl *ctl;
	uv_signal_t sig[4];
	struct services_d *files;
	struct monitor *monitor;
	uv_timer_t leave_timer;
	struct state_files state_files;
	bool is_stopping;
	int status;
};

/* ---- process.c */
int daemon_restrict_keys(const struct conf *c); /* returns the exit code of --restrict-keys */
/* Raises the limit of open files, drops privileges, and checks that the state directory belongs to the new user. */
int daemon_prepare_process(const struct conf *c, struct err *e);

/* ---- start.c: opens all parts. After a failure, those that are open must be closed. */
int daemon_start(struct daemon *d, struct err *e);

/* ---- state_files.c: after the start. The timer must be initialized. */
void daemon_state_files_start(struct daemon *d);

/* ---- run.c: from the start until a signal stops the daemon. Returns the exit code. */
int daemon_run(struct daemon *d);

#endif
