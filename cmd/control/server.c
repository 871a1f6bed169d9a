/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/control/server.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/control/peer.h"
#include "edge/agent/guard/guard.h"

#define LONG_TRIES 5

#define METHOD(method, who, kind, handler, needs, optional)                                        \
	{.name = (method), .access = CTL_ACCESS_##who, .kind = (handler)},
/* In the order of ctl_signatures. */
static const struct ctl_method methods[] = {CTL_METHODS(METHOD)};

static void on_agent(int status, const char *text, void *arg)
{
	struct ctl_ask *ask = arg;

	ctl_ask_log(ask, status);
	if (status)
		ctl_ask_refuse(ask, status, text ? text : strerror(-status));
	else
		ctl_ask_text(ask, text ? text : "");
}

static struct ctl_ask *ask_new(struct peer *p, uint64_t id, const struct ctl_method *m,
			       const struct ctl_args *a)
{
	struct ctl_ask *ask = calloc(1, sizeof(*ask));

	if (!ask) {
		ctl_peer_refuse(p, id, -ENOMEM, "out of memory");
		return NULL;
	}
	ask->peer = p;
	ask->id = id;
	ask->uid = p->uid;
	ctl_args_object(a, ask->object);
	ask->method = m;
	p->ask = ask;
	p->is_busy = true;
	return ask;
}

/* ---- in a process of its own */

struct long_look { /* as the child sees it */
	struct ctl_look look;
	ctl_forked_fn *fn;
	const struct ctl_args *args;
};

static int look_long(struct ctl_out *o, bool *ret_is_doubtful, void *arg, struct err *e)
{
	struct long_look *x = arg;

	x->look.ret_is_doubtful = ret_is_doubtful;
	ctl_map(o);
	if (x->fn(&x->look, x->args, o, e))
		return e->code;
	ctl_end(o);
	return 0;
}

static void on_long(const struct ctl_child_end *end, void *arg);

static int start_long(struct ctl_ask *ask, const struct ctl_args *a, struct err *e)
{
	struct ctl *c = ask->peer->ctl;
	struct long_look x = {.fn = ask->method->forked, .args = a};
	int rc;

	/* A look writes pending routes to the BPF maps. A child would overwrite them from its outdated copy of the state. */
	if (ctl_look_begin(&c->cfg, &x.look))
		return err_set(e, -ENOMEM, "out of memory");
	ask->map_writes = agent_map_writes(c->cfg.agent);
	rc = ctl_child_start(c->pipe.loop, look_long, &x, on_long, ask, &ask->child, e);
	ask->tries += !rc;
	ctl_look_end(&x.look);
	return rc;
}

static void on_long(const struct ctl_child_end *end, void *arg)
{
	struct ctl_ask *ask = arg;
	struct err e = {0};

	ask->child = NULL;
	if (ask->peer && end->is_doubtful &&
	    agent_map_writes(ask->peer->ctl->cfg.agent) != ask->map_writes) {
		static const struct ctl_args none;

		if (ask->tries == LONG_TRIES)
			ctl_ask_refuse(
				ask, -EAGAIN,
				"the BPF maps kept changing while they were read; try again");
		else if (start_long(ask, &none, &e))
			ctl_ask_refuse(ask, e.code, e.text);
		return;
	}
	if (end->code) {
		ctl_ask_refuse(ask, end->code, end->text);
		return;
	}
	if (ask->peer) {
		ctl_peer_begin_reply(ask->peer);
		ctl_out_result(&ask->peer->out, ask->id);
		ctl_packed(&ask->peer->out, end->value, end->bytes);
	}
	ctl_ask_end(ask);
}

/* Read-only clients share one child process, so that they cannot take all of them from an operator. */
static bool has_reader_child(const struct ctl *c)
{
	const struct peer *p;

	TAILQ_FOREACH(p, &c->peers, link)
	if (p->is_read_only && p->ask && p->ask->child)
		return true;
	return false;
}

/* A machine runs only one capture for `clients`, and one `doctor` as root. */
static bool has_child_for(const struct ctl *c, const struct ctl_method *m)
{
	const struct peer *p;

	TAILQ_FOREACH(p, &c->peers, link)
	if (p->ask && p->ask->child && p->ask->method == m)
		return true;
	return false;
}

static int look(struct ctl_ask *ask, ctl_look_fn *fn, const struct ctl_args *a, struct err *e)
{
	struct ctl_out *o = ctl_ask_begin(ask);
	struct ctl_look l;
	int status;

	if (ctl_look_begin(ctl_ask_config(ask), &l))
		return err_set(e, -ENOMEM, "out of memory");
	l.uid = ask->uid;
	ask->peer->is_secret = ask->method->access == CTL_ACCESS_SECRET;
	status = fn(&l, a, o, e);
	ctl_look_end(&l);
	if (ask->method->access != CTL_ACCESS_READ)
		ctl_ask_log(ask, status);
	if (!status)
		ctl_ask_end(ask);
	return status;
}

/* Returns 0 if the request has been answered, or will be. Otherwise the caller refuses it with e. */
static int start(struct ctl_ask *ask, const struct ctl_args *a, struct err *e)
{
	const struct ctl_method *m = ask->method;
	struct agent_request q = ctl_ask_request(ask, a);

	q.cb = on_agent;
	q.arg = ask;
	if (q.guard_s && agent_guard_admit(ctl_ask_config(ask)->agent, q.command_hash, e))
		return e->code;
	/* A repeated command gets the id of its first run. apply and publish still run, because their items may be new to this node. */
	if (q.guard_s)
		ask->receipt.change_id =
			agent_guard_of_command(ctl_ask_config(ask)->agent, q.command_hash);
	if (ask->receipt.change_id && !(a->has & CTL_BIT(items))) {
		on_agent(0, "an earlier run of this command has made the change", ask);
		return 0;
	}
	if (m->async)
		return m->async(a, ask, e);
	if (m->change)
		return m->change(ctl_ask_config(ask)->agent, a, &q, e);
	if (m->look)
		return look(ask, m->look, a, e);
	if (m->counted)
		return a->has & CTL_BIT(count) ? ctl_flows_look(m->counted, a, ask, e)
					       : look(ask, m->counted, a, e);
	if (ask->peer->read_job && has_child_for(ask->peer->ctl, m))
		return err_set(e, -EBUSY, "%s is already running", m->name);
	if (ask->peer->is_read_only && has_reader_child(ask->peer->ctl))
		return err_set(e, -EBUSY,
			       "edged is already running plan, verify or doctor for another "
			       "read-only client; try again later");
	return start_long(ask, a, e);
}

static void dispatch(struct peer *p, const uint8_t *buf, size_t len)
{
	const struct ctl_signature *s;
	const struct ctl_method *m;
	struct ctl_ask *ask;
	struct ctl_request q;
	struct ctl_args a;
	struct err e = {0};

	ctl_peer_begin_reply(p);
	if (ctl_request_read(buf, len, &q)) {
		p->is_last = true;
		ctl_peer_refuse(p, q.id, -EBADMSG,
				"malformed request: expected [0, id, method, params]");
		return;
	}
	s = ctl_signature_find(q.method);
	if (!s) {
		ctl_peer_refuse(
			p, q.id, -ENOSYS,
			"this edged has no method of that name; it may be older than the client");
		return;
	}
	m = &methods[s - ctl_signatures];
	if (ctl_access_check_remote(p, q.method, &e) ||
	    ctl_args_read(q.params, q.params_len, s, &a, &e) ||
	    ctl_access_check(p, m->access, &a, &e)) {
		ctl_peer_refuse(p, q.id, e.code, e.text);
		return;
	}
	/* What the client says of itself is a help at most. */
	ctl_args_author(&a, s, p->uid);
	a.is_root = p->uid == 0;
	ctl_complete_spec(p->ctl->cfg.agent, a.spec);
	ask = ask_new(p, q.id, m, &a);
	if (ask && start(ask, &a, &e))
		ctl_ask_refuse(ask, e.code, e.text);
}

/* ---- reading */

static void on_alloc(uv_handle_t *h, size_t wanted, uv_buf_t *ret_buf)
{
	struct peer *p = h->data;

	(void)wanted;
	*ret_buf = uv_buf_init((char *)p->buf + p->len, (unsigned)(CTL_REQUEST_MAX - p->len));
}

static void on_read(uv_stream_t *s, ssize_t n, const uv_buf_t *buf)
{
	struct peer *p = s->data;

	(void)buf;
	if (n < 0) {
		ctl_peer_close(p);
		return;
	}
	p->len += (size_t)n;
	if (p->ask) { /* read only to notice that it goes */
		if (p->len == CTL_REQUEST_MAX)
			uv_read_stop(s);
		return;
	}
	/* Only the first bytes restart the timer, so the whole request must arrive before it expires. */
	if (p->len == (size_t)n)
		uv_timer_again(&p->timer);
	ctl_peer_serve(p);
}

void ctl_peer_serve(struct peer *p)
{
	int rc = ctl_scan(&p->scan, p->buf, p->len, CTL_REQUEST_MAX);
	size_t used = p->scan.at;

	if (rc == 0) {
		/* Starting what runs already is refused, harmlessly. */
		rc = uv_read_start((uv_stream_t *)&p->pipe, on_alloc, on_read);
		if (rc && rc != UV_EALREADY)
			ctl_peer_close(p);
		return;
	}
	uv_read_stop((uv_stream_t *)&p->pipe);
	if (rc < 0) {
		struct ctl_request q;

		ctl_peer_begin_reply(p);
		p->is_last = true;
		(void)ctl_request_read(p->buf, p->len, &q); /* for the id alone */
		ctl_peer_refuse(p, q.id, rc,
				rc == -EMSGSIZE ? "the request is larger than the limit of 16 MiB"
						: "malformed request");
		return;
	}
	dispatch(p, p->buf, used);
	if (p->is_closing)
		return;
	memmove(p->buf, p->buf + used, p->len - used);
	p->len -= used;
	p->scan.is_begun = false;
	/* Without: its process goes on until its limit, for nobody. */
	if (p->ask && p->ask->child && p->len < CTL_REQUEST_MAX)
		(void)uv_read_start((uv_stream_t *)&p->pipe, on_alloc, on_read);
}
