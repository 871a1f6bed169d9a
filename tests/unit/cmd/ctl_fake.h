/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/unit/cmd/ctl_fake.h - a control socket over a made-up mesh and its agent: real server, real routes. The loop has a thread of its
 * own, for clients block. */
#ifndef TESTS_UNIT_CMD_CTL_FAKE_H
#define TESTS_UNIT_CMD_CTL_FAKE_H

#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tests/unit/cmd/ctl_agent.h"

static void fake_on_closed(void *arg)
{
	(void)arg;
	fake_answer_pending(-ECANCELED, "stopping");
	uv_close((uv_handle_t *)&fake.wake, NULL);
	uv_close((uv_handle_t *)&fake.later, NULL);
}

static void fake_on_wake(uv_async_t *w)
{
	(void)w;
	if (!fake.is_stopping)
		return;
	fake.is_stopping = false;
	ctl_close(fake.ctl, fake_on_closed, NULL);
}

static void *fake_run(void *arg)
{
	(void)arg;
	uv_run(&fake.uv, UV_RUN_DEFAULT);
	return NULL;
}

static inline int fake_setup(void **state)
{
	(void)state;
	signal(SIGPIPE, SIG_IGN);
	memset(&fake, 0, sizeof(fake));
	fake.pid = getpid();
	fake.text = "done";
	snprintf(fake.dir, sizeof(fake.dir), "/tmp/edge-ctl-XXXXXX");
	if (!mkdtemp(fake.dir))
		return -1;
	snprintf(fake.path, sizeof(fake.path), "%s/edged.sock", fake.dir);
	uv_loop_init(&fake.uv);
	uv_async_init(&fake.uv, &fake.wake, fake_on_wake);
	uv_timer_init(&fake.uv, &fake.later);
	fake_mesh();
	fake.cfg = (struct ctl_config){.path = fake.path,
				       .group = "root",
				       .agent = (struct agent *)&fake,
				       .core = (struct gossip_core *)&fake,
				       .loop = (struct gossip_loop *)&fake,
				       .store = (struct store *)&fake,
				       .version = "0.1.0",
				       .cluster = "lab"};
	return 0;
}

static inline int fake_start(struct err *e)
{
	int rc = ctl_open(&fake.uv, &fake.cfg, &fake.ctl, e);

	return rc ? rc : pthread_create(&fake.thread, NULL, fake_run, NULL);
}

/* Close it from outside, and wait. */
static void fake_stop(void)
{
	fake.is_stopping = true;
	uv_async_send(&fake.wake);
	pthread_join(fake.thread, NULL);
	fake.ctl = NULL;
}

static inline int fake_teardown(void **state)
{
	(void)state;
	if (fake.ctl) {
		fake_stop();
	} else if (!uv_is_closing((uv_handle_t *)&fake.wake)) {
		uv_close((uv_handle_t *)&fake.wake, NULL);
		uv_close((uv_handle_t *)&fake.later, NULL);
		uv_run(&fake.uv, UV_RUN_DEFAULT);
	}
	route_free(fake.routes);
	unlink(fake.path);
	return rmdir(fake.dir) || uv_loop_close(&fake.uv) ? -1 : 0;
}

#endif
