/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The event loop of edged, its signals, and the order in which it stops. */
#include <signal.h>
#include <sodium.h>
#include <string.h>
#include <sys/stat.h>

#include "cmd/daemon/daemon.h"
#include "edge/base/version.h"

#define LEAVE_MS 300 /* for the word that we leave to get out, and again with the next probes */
#define COUNT(a) (sizeof(a) / sizeof((a)[0]))

/* ---- stop: newest first, each when the one before it is closed */

static void on_store_closed(void *arg)
{
	struct daemon *d = arg;

	d->store = NULL;
	for (size_t i = 0; i < COUNT(d->sig); i++)
		uv_close((uv_handle_t *)&d->sig[i], NULL);
	keys_stop(d->keys);
	uv_close((uv_handle_t *)&d->leave_timer, NULL);
	uv_close((uv_handle_t *)&d->state_files.timer, NULL);
}

static void on_loop_closed(void *arg)
{
	struct daemon *d = arg;

	d->loop = NULL;
	if (d->store)
		store_close(d->store, on_store_closed, d);
	else
		on_store_closed(d);
}

static void on_agent_closed(void *arg)
{
	struct daemon *d = arg;

	d->agent = NULL;
	keys_stop(d->keys); /* its timer sends through the loop */
	invites_close(d->invites);
	if (d->loop)
		gossip_loop_close(d->loop, on_loop_closed, d);
	else
		on_loop_closed(d);
}

static void on_ctl_closed(void *arg)
{
	struct daemon *d = arg;

	d->ctl = NULL;
	services_d_close(d->files);
	d->files = NULL;
	if (d->agent)
		agent_close(d->agent, on_agent_closed, d);
	else
		on_agent_closed(d);
}

static void close_all(struct daemon *d)
{
	monitor_stop(d->monitor);
	d->monitor = NULL;
	if (d->ctl)
		ctl_close(d->ctl, on_ctl_closed, d);
	else
		on_ctl_closed(d);
}

static void on_leave_timer(uv_timer_t *t)
{
	close_all(t->data);
}

static void on_signal(uv_signal_t *s, int signum)
{
	struct daemon *d = s->data;
	bool is_leaving = signum != SIGUSR1;

	if (d->is_stopping)
		return;
	if (signum == SIGHUP) {
		services_d_reload(d->files);
		return;
	}
	d->is_stopping = true;
	edged_log("info", "stopping", "signal=%d leave=%d", signum, is_leaving);
	if (!is_leaving) {
		close_all(d);
		return;
	}
	watchdog_stopping(d->dog);
	gossip_core_leave(d->core, gossip_loop_now_ms(d->loop));
	gossip_loop_pump(d->loop);
	uv_timer_start(&d->leave_timer, on_leave_timer, LEAVE_MS, 0);
}

static int open_signals(struct daemon *d, struct err *e)
{
	static const int signum[COUNT(d->sig)] = {SIGTERM, SIGINT, SIGUSR1, SIGHUP};
	int err = 0;

	for (size_t i = 0; i < COUNT(signum) && !err; i++)
		err = uv_signal_start(&d->sig[i], on_signal, signum[i]);
	return err ? err_set(e, err, "signals: %s", uv_strerror(err)) : 0;
}

/* ---- the loop */

static int connect_monitor(void *arg)
{
	struct daemon *d = arg;

	return ctl_open_reader(d->ctl);
}

/* A node without one is a node all the same. */
static void open_monitor(struct daemon *d)
{
	char listen[IP_TEXT_MAX];

	if (d->conf.monitor_port)
		d->monitor = monitor_start(
			&d->uv, ip_port_text(&d->conf.monitor_addr, d->conf.monitor_port, listen),
			connect_monitor, d);
}

int daemon_run(struct daemon *d)
{
	struct err e = {0};
	int err;

	signal(SIGPIPE, SIG_IGN);
	signal(SIGXFSZ, SIG_IGN); /* a limit on file sizes then acts like a full disk */
	umask(077);
	if (sodium_init() < 0 || uv_loop_init(&d->uv)) {
		edged_log("error", "failed", "why=\"libsodium or libuv can't start\"");
		return 1;
	}
	for (size_t i = 0; i < COUNT(d->sig); i++) {
		uv_signal_init(&d->uv, &d->sig[i]);
		d->sig[i].data = d;
	}
	uv_timer_init(&d->uv, &d->leave_timer);
	uv_timer_init(&d->uv, &d->state_files.timer);
	d->leave_timer.data = d->state_files.timer.data = d;
	if (daemon_start(d, &e) || open_signals(d, &e)) {
		edged_log("error", "failed", "why=\"%s\"", e.text);
		watchdog_failed(e.text);
		d->status = 1;
		d->is_stopping = true;
		close_all(d);
	} else {
		/* Without a thread to look, it runs all the same. */
		if (watchdog_start(&d->uv, "edged", WATCHDOG_LIMIT_MS, &d->dog, &e))
			edged_log("warn", "unwatched", "why=\"%s\"", e.text);
		watchdog_ready(d->dog);
		edged_log("info", "started", "node=%s region=%s version=%s", d->conf.name,
			  d->conf.region, edge_version);
		open_monitor(d);
		daemon_state_files_start(d);
	}
	uv_run(&d->uv, UV_RUN_DEFAULT);
	watchdog_stop(d->dog);
	uv_run(&d->uv, UV_RUN_DEFAULT);
	err = uv_loop_close(&d->uv);
	if (err) {
		edged_log("error", "unclean", "why=\"a handle is still open: %s\"",
			  uv_strerror(err));
		d->status = 1;
	}
	keys_free(d->keys);
	invites_free(d->invites);
	if (d->core)
		gossip_core_free(d->core);
	blackbox_close(d->box);
	if (d->seal)
		seal_free(d->seal);
	if (d->key)
		node_key_free(d->key);
	if (!d->status)
		edged_log("info", "stopped", "node=%s", d->conf.name);
	return d->status;
}
