/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Accepts, times out and closes the connections of the control socket. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "cmd/control/peer.h"

/* ---- closing */

static void maybe_closed(struct ctl *c)
{
	void (*cb)(void *arg) = c->close_cb;
	void *arg = c->close_arg;

	if (!c->is_closing || c->is_pipe_open || !TAILQ_EMPTY(&c->peers))
		return;
	free(c);
	if (cb)
		cb(arg);
}

static void on_connection(uv_stream_t *s, int status);

static void on_peer_handle_closed(uv_handle_t *h)
{
	struct peer *p = h->data;
	struct ctl *c = p->ctl;

	if (--p->open_handles)
		return;
	TAILQ_REMOVE(&c->peers, p, link);
	ctl_peer_free_reply(p);
	free(p->buf);
	free(p);
	if (c->is_accept_due)
		on_connection((uv_stream_t *)&c->pipe, 0);
	maybe_closed(c);
}

/* ---- clients */

static uint32_t idle_ms(const struct ctl *c)
{
	return c->cfg.idle_ms ? c->cfg.idle_ms : CTL_IDLE_MS;
}

/* Idle, or a client that doesn't read: a reply that goes on moving may take its time. */
static void on_timer(uv_timer_t *t)
{
	struct peer *p = t->data;
	size_t unsent = uv_stream_get_write_queue_size((uv_stream_t *)&p->pipe);

	if (p->ask) /* the agent's turn, not the client's */
		return;
	if (p->is_busy && unsent < p->unsent_bytes) {
		p->unsent_bytes = unsent;
		return;
	}
	ctl_peer_close(p);
}

static struct peer *peer_new(struct ctl *c)
{
	struct peer *p = calloc(1, sizeof(*p));

	if (!p)
		return NULL;
	p->ctl = c;
	p->sent_cb = ctl_peer_serve;
	p->closed_cb = on_peer_handle_closed;
	p->pipe.data = p->timer.data = p;
	p->open_handles = 2;
	ctl_out_init(&p->out);
	uv_pipe_init(c->pipe.loop, &p->pipe, 0);
	uv_timer_init(c->pipe.loop, &p->timer);
	TAILQ_INSERT_TAIL(&c->peers, p, link);
	return p;
}

static void peer_start(struct peer *p)
{
	p->buf = malloc(CTL_REQUEST_MAX);
	if (!p->buf)
		ctl_peer_close(p);
	else
		ctl_peer_serve(p);
}

static bool take_slot(struct peer *p)
{
	struct ctl *c = p->ctl;

	if (c->count == CTL_CLIENTS_MAX) {
		struct peer *victim = ctl_access_victim(c, p->uid);

		if (!victim)
			return false;
		ctl_peer_close(victim);
	}
	c->count++;
	p->is_counted = true;
	return true;
}

static void on_connection(uv_stream_t *s, int status)
{
	struct ctl *c = s->data;
	struct peer *p;

	if (status || c->is_closing)
		return;
	p = peer_new(c);
	/* libuv waits until this connection is accepted, so try again when another client has gone. */
	c->is_accept_due = !p;
	if (!p)
		return;
	if (uv_accept(s, (uv_stream_t *)&p->pipe)) {
		ctl_peer_close(p);
		return;
	}
	uv_timer_start(&p->timer, on_timer, idle_ms(c), idle_ms(c));
	ctl_access_identify(p);
	if (take_slot(p))
		peer_start(p);
	else
		ctl_peer_turn_away(p, -EBUSY,
				   "too many clients are connected to edged (the limit is 32); try "
				   "again later");
}

int ctl_open_reader(struct ctl *c)
{
	struct peer *p;
	int fd[2], rc;

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fd))
		return -errno;
	p = peer_new(c);
	rc = p ? uv_pipe_open(&p->pipe, fd[0]) : -ENOMEM;
	if (rc) {
		close(fd[0]);
		close(fd[1]);
		if (p)
			ctl_peer_close(p);
		return rc;
	}
	p->uid = (uid_t)-1;
	p->is_read_only = true;
	peer_start(p);
	return fd[1];
}

/* The other node says who its user is. Only a node that may write services is believed. */
static void serve_read(const struct agent_read_job *job, void *arg)
{
	struct peer *p = peer_new(arg);

	if (!p)
		return;
	p->read_job = job->number;
	p->is_from_writer = job->is_from_writer;
	p->is_read_only = !job->is_from_writer || job->rights == FLOW_READER;
	p->uid = job->is_from_writer && job->rights == FLOW_ROOT ? 0 : (uid_t)-1;
	p->buf = malloc(job->bytes);
	p->len = job->bytes;
	if (!p->buf || mp_check(job->data, job->bytes)) {
		ctl_peer_turn_away(p, -EBADMSG, "malformed request");
		return;
	}
	memcpy(p->buf, job->data, job->bytes);
	ctl_peer_serve(p);
}

/* ---- open and close */

static void on_pipe_closed(uv_handle_t *h)
{
	struct ctl *c = h->data;

	c->is_pipe_open = false;
	maybe_closed(c);
}

void ctl_close(struct ctl *c, void (*cb)(void *arg), void *arg)
{
	struct peer *p;

	c->is_closing = true;
	c->close_cb = cb;
	c->close_arg = arg;
	agent_read_set_server(c->cfg.agent, NULL, NULL);
	ctl_socket_remove(&c->file);
	TAILQ_FOREACH(p, &c->peers, link)
	ctl_peer_close(p);
	uv_close((uv_handle_t *)&c->pipe, on_pipe_closed);
}

int ctl_open(uv_loop_t *uv, const struct ctl_config *cfg, struct ctl **ret_ctl, struct err *e)
{
	struct ctl *c = calloc(1, sizeof(*c));
	int fd, rc;

	if (!c)
		return err_set(e, -ENOMEM, "control socket: out of memory");
	c->cfg = *cfg;
	TAILQ_INIT(&c->peers);
	rc = ctl_socket_open(cfg, &c->file, &fd, e);
	if (rc) {
		free(c);
		return rc;
	}
	uv_pipe_init(uv, &c->pipe, 0);
	c->pipe.data = c;
	c->is_pipe_open = true;
	rc = uv_pipe_open(&c->pipe, fd);
	if (rc)
		close(fd);
	else
		rc = uv_listen((uv_stream_t *)&c->pipe, CTL_BACKLOG, on_connection);
	if (rc) {
		ctl_close(c, NULL, NULL);
		return err_set(e, rc, "control socket %s: %s", cfg->path, uv_strerror(rc));
	}
	agent_read_set_server(cfg->agent, serve_read, c);
	*ret_ctl = c;
	return 0;
}
