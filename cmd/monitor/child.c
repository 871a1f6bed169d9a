/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/monitor/child.h"

#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "edge/base/log.h"
#include "edge/os/run.h"

#define PROGRAM "edgemon"
#define PATH_MAX_BYTES 512
#define LONG_LIFE_MS 60000 /* after so long an end is no sign that the next one comes soon */

struct monitor {
	uv_process_t process;
	uv_timer_t timer;
	char listen[64], program[PATH_MAX_BYTES + sizeof(PROGRAM)];
	monitor_connect_cb connect_cb;
	void *connect_arg;
	uint64_t begun_ms;
	uint32_t pause_ms;
	int status, signal; /* of its end, for the log */
	int last_error;	    /* of a start that failed, and was logged */
	unsigned int open_handles;
	bool is_running, is_stopping;
};

static void on_closed(uv_handle_t *h)
{
	struct monitor *m = h->data;

	if (--m->open_handles == 0)
		free(m);
}

static void start(struct monitor *m);

static void on_pause_over(uv_timer_t *t)
{
	struct monitor *m = t->data;

	/* Only now: what ended it may be ending edged too. */
	if (m->signal || m->status)
		edged_log("warn", "monitor_ended",
			  "status=%d signal=%d why=\"edgemon exited and is being restarted\"",
			  m->status, m->signal);
	start(m);
}

static void start_later(struct monitor *m)
{
	uint32_t pause_ms = m->pause_ms;

	m->pause_ms = 2 * pause_ms < MONITOR_PAUSE_MS_MAX ? 2 * pause_ms : MONITOR_PAUSE_MS_MAX;
	uv_timer_start(&m->timer, on_pause_over, pause_ms, 0);
}

static void on_process_closed(uv_handle_t *h)
{
	struct monitor *m = h->data;

	m->is_running = false;
	if (!m->is_stopping)
		start_later(m);
	on_closed(h);
}

static void on_exit_of_child(uv_process_t *p, int64_t status, int signum)
{
	struct monitor *m = p->data;

	m->status = (int)status;
	m->signal = signum;
	if (uv_now(p->loop) - m->begun_ms > LONG_LIFE_MS)
		m->pause_ms = MONITOR_PAUSE_MS;
	uv_close((uv_handle_t *)p, on_process_closed);
}

static void log_not_started(struct monitor *m, int err)
{
	if (err != m->last_error)
		edged_log("warn", "monitor_not_started", "program=%s why=\"%s\"", m->program,
			  uv_strerror(err));
	m->last_error = err;
}

static void start(struct monitor *m)
{
	int control_fd = m->connect_cb(m->connect_arg);
	uv_stdio_container_t io[3] = {{.flags = UV_INHERIT_FD, .data.fd = control_fd},
				      {.flags = UV_IGNORE},
				      {.flags = UV_INHERIT_FD, .data.fd = STDERR_FILENO}};
	char parent[16];
	char *args[] = {m->program, m->listen, "-", parent, NULL};
	uv_process_options_t o = {.file = m->program,
				  .args = args,
				  .exit_cb = on_exit_of_child,
				  .stdio = io,
				  .stdio_count = 3};
	int err;

	snprintf(parent, sizeof(parent), "%d", (int)getpid());
	m->status = m->signal = 0;
	if (control_fd < 0) {
		log_not_started(m, control_fd);
		start_later(m);
		return;
	}
	m->begun_ms = uv_now(m->timer.loop);
	m->process.data = m;
	err = uv_spawn(m->timer.loop, &m->process, &o);
	close(control_fd);
	m->open_handles++;
	m->is_running = true;
	if (!err) {
		m->last_error = 0;
		return;
	}
	log_not_started(m, err);
	uv_close((uv_handle_t *)&m->process, on_process_closed);
}

struct monitor *monitor_start(uv_loop_t *uv, const char *listen, monitor_connect_cb connect_cb,
			      void *arg)
{
	struct monitor *m = calloc(1, sizeof(*m));

	if (!m)
		return NULL;
	snprintf(m->listen, sizeof(m->listen), "%s", listen);
	m->connect_cb = connect_cb;
	m->connect_arg = arg;
	run_find_own(PROGRAM, m->program, sizeof(m->program));
	m->pause_ms = MONITOR_PAUSE_MS;
	uv_timer_init(uv, &m->timer);
	m->timer.data = m;
	m->open_handles = 1;
	start(m);
	return m;
}

void monitor_stop(struct monitor *m)
{
	if (!m || m->is_stopping)
		return;
	m->is_stopping = true;
	if (m->is_running && !uv_is_closing((uv_handle_t *)&m->process))
		(void)uv_process_kill(&m->process, SIGKILL); /* it may have ended already */
	uv_close((uv_handle_t *)&m->timer, on_closed);
}
