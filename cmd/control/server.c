/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/control/server.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/control/peer.h"
#include "edge/base/log.h"

#define LONG_TRIES 5

/* One request, which may be answered later. It outlives its client, and the server. */
struct ctl_ask {
	struct peer *peer; /* NULL: nobody waits for the answer any more */
	uint64_t id;
	char method[CTL_METHOD_MAX];
	char object[CTL_OBJECT_TEXT];
	uid_t uid;
	struct ctl_child *child; /* that works on it, or NULL */
	uint64_t map_writes;	 /* when it began */
	unsigned int tries;
};

/* ---- answering */

void ctl_peer_free_reply(struct peer *p)
{
	if (p->is_secret && p->out.sb.data)
		explicit_bzero(p->out.sb.data, p->out.sb.alloc);
	p->is_secret = false;
	ctl_out_done(&p->out);
}

void ctl_peer_abandon(struct peer *p)
{
	if (p->ask)
		p->ask->peer = NULL;
	if (p->ask && p->ask->child)
		ctl_child_kill(p->ask->child);
	p->ask = NULL;
	ctl_see_gone(&p->ctl->cfg, p);
}

static void on_written(uv_write_t *w, int status)
{
	struct peer *p = w->data;

	if (p->is_closing)
		return;
	if (status || p->is_last) {
		ctl_peer_close(p);
		return;
	}
	p->is_busy = false;
	ctl_peer_serve(p);
}

/* Send what stands in p->out. */
static void reply(struct peer *p)
{
	uv_buf_t buf;

	if (p->out.is_full) {
		ctl_peer_close(p); /* not even the error fits: out of memory */
		return;
	}
	p->is_busy = true;
	buf = uv_buf_init(p->out.sb.data, (unsigned)p->out.sb.size);
	p->write.data = p;
	p->unsent_bytes = SIZE_MAX;
	uv_timer_again(&p->timer);
	if (uv_write(&p->write, (uv_stream_t *)&p->pipe, &buf, 1, on_written))
		ctl_peer_close(p);
}

static void reply_error(struct peer *p, uint64_t id, int err, const char *text)
{
	ctl_out_error(&p->out, id, err, text);
	reply(p);
}

static void begin_reply(struct peer *p)
{
	ctl_peer_free_reply(p);
	ctl_out_init(&p->out);
}

void ctl_peer_turn_away(struct peer *p, int err, const char *text)
{
	p->is_last = true;
	reply_error(p, 0, err, text);
}

struct ctl_out *ctl_ask_begin(struct ctl_ask *ask)
{
	struct peer *p = ask->peer;

	if (!p)
		return NULL;
	begin_reply(p);
	ctl_out_result(&p->out, ask->id);
	ctl_map(&p->out);
	return &p->out;
}

void ctl_ask_end(struct ctl_ask *ask)
{
	struct peer *p = ask->peer;

	if (p) {
		p->ask = NULL;
		if (p->out.depth) /* an error or the result of a child is complete */
			ctl_end(&p->out);
		if (p->out.is_full)
			ctl_out_error(&p->out, ask->id, -EMSGSIZE,
				      "the reply is larger than the limit of 64 MiB");
		reply(p);
	}
	free(ask);
}

void ctl_ask_refuse(struct ctl_ask *ask, int err, const char *text)
{
	if (ctl_ask_begin(ask))
		ctl_out_error(&ask->peer->out, ask->id, err, text);
	ctl_ask_end(ask);
}

void ctl_ask_text(struct ctl_ask *ask, const char *text)
{
	if (ctl_ask_begin(ask))
		ctl_key_text(&ask->peer->out, "text", text);
	ctl_ask_end(ask);
}

const struct ctl_config *ctl_ask_config(const struct ctl_ask *ask)
{
	return ask->peer ? &ask->peer->ctl->cfg : NULL;
}

const void *ctl_ask_client(const struct ctl_ask *ask)
{
	return ask->peer;
}

void ctl_ask_log(const struct ctl_ask *ask, int status)
{
	ctl_log("info", "write", "method=%s object=\"%s\" uid=%u status=%d", ask->method,
		ask->object, (unsigned int)ask->uid, status);
}

static void on_agent(int status, const char *text, void *arg)
{
	struct ctl_ask *ask = arg;

	ctl_ask_log(ask, status);
	if (status)
		ctl_ask_refuse(ask, status, text ? text : strerror(-status));
	else
		ctl_ask_text(ask, text ? text : "");
}

static struct ctl_ask *ask_new(struct peer *p, const struct ctl_request *q,
			       const struct ctl_args *a)
{
	struct ctl_ask *ask = calloc(1, sizeof(*ask));

	if (!ask) {
		reply_error(p, q->id, -ENOMEM, "out of memory");
		return NULL;
	}
	ask->peer = p;
	ask->id = q->id;
	ask->uid = p->uid;
	ctl_args_object(a, ask->object);
	snprintf(ask->method, sizeof(ask->method), "%s", q->method);
	p->ask = ask;
	p->is_busy = true;
	return ask;
}

static const struct look_method {
	const char *name;
	ctl_look_fn *fn;
	enum look_kind {
		LOOK_ONLY,
		LOOK_WRITES, /* goes into the log */
		LOOK_SECRET, /* likewise, without the answer; that is wiped */
		LOOK_LONG,   /* in a process of its own */
	} kind;
} look_methods[] = {
	{"status", ctl_status, LOOK_ONLY},
	{"node.list", ctl_node_list, LOOK_ONLY},
	{"node.show", ctl_node_show, LOOK_ONLY},
	{"service.list", ctl_service_list, LOOK_ONLY},
	{"service.show", ctl_service_show, LOOK_ONLY},
	{"export", ctl_export, LOOK_ONLY},
	{"backend.list", ctl_backend_list, LOOK_ONLY},
	{"backend.show", ctl_backend_show, LOOK_ONLY},
	{"filter.list", ctl_filter_list, LOOK_ONLY},
	{"route.show", ctl_route_show, LOOK_ONLY},
	{"stats", ctl_stats, LOOK_ONLY},
	{"history", ctl_history, LOOK_ONLY},
	{"reach", ctl_reach, LOOK_ONLY},
	{"events", ctl_events, LOOK_ONLY},
	{"verify", ctl_verify, LOOK_LONG},
	{"plan", ctl_plan, LOOK_LONG},
	{"converged", ctl_converged, LOOK_ONLY},
	{"quarantine.list", ctl_quarantine_list, LOOK_ONLY},
	{"keys.list", ctl_keys_list, LOOK_ONLY},
	{"keys.export", ctl_keys_export, LOOK_SECRET},
	{"keys.add", ctl_keys_add, LOOK_WRITES},
	{"keys.use", ctl_keys_use, LOOK_WRITES},
	{"keys.rm", ctl_keys_rm, LOOK_WRITES},
	{"mesh.invite", ctl_mesh_invite, LOOK_SECRET},
	{"mesh.tokens", ctl_mesh_tokens, LOOK_ONLY},
	{"mesh.revoke", ctl_mesh_revoke, LOOK_WRITES},
	{"mesh.endpoint", ctl_mesh_endpoint, LOOK_WRITES},
	{"mesh.key", ctl_mesh_key, LOOK_WRITES},
};

static const struct look_method *find_look(const char *name)
{
	for (size_t i = 0; i < sizeof(look_methods) / sizeof(look_methods[0]); i++)
		if (strcmp(look_methods[i].name, name) == 0)
			return &look_methods[i];
	return NULL;
}

/* ---- in a process of its own */

struct long_look { /* as the child sees it */
	struct ctl_look look;
	const struct look_method *method;
	const struct ctl_args *args;
};

static int look_long(struct ctl_out *o, bool *ret_is_doubtful, void *arg, struct err *e)
{
	struct long_look *x = arg;

	x->look.ret_is_doubtful = ret_is_doubtful;
	ctl_map(o);
	if (x->method->fn(&x->look, x->args, o, e))
		return e->code;
	ctl_end(o);
	return 0;
}

static void on_long(const struct ctl_child_end *end, void *arg);

static int start_long(struct ctl_ask *ask, const struct ctl_args *a, struct err *e)
{
	struct ctl *c = ask->peer->ctl;
	struct long_look x = {.method = find_look(ask->method), .args = a};
	int rc;

	/* A look writes pending routes to the BPF maps. A child would overwrite them from its outdated copy of the state. */
	if (ctl_look_begin(&c->cfg, &x.look))
		return err_set(e, -ENOMEM, "out of memory");
	ask->tries++;
	ask->map_writes = agent_map_writes(c->cfg.agent);
	rc = ctl_child_start(c->pipe.loop, look_long, &x, on_long, ask, &ask->child, e);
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
		begin_reply(ask->peer);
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

static int look(struct ctl_ask *ask, const struct look_method *m, const struct ctl_args *a,
		struct err *e)
{
	struct ctl_out *o = ctl_ask_begin(ask);
	struct ctl_look l;
	int status;

	if (ctl_look_begin(ctl_ask_config(ask), &l))
		return err_set(e, -ENOMEM, "out of memory");
	l.uid = ask->uid;
	ask->peer->is_secret = m->kind == LOOK_SECRET;
	status = m->fn(&l, a, o, e);
	ctl_look_end(&l);
	if (m->kind != LOOK_ONLY)
		ctl_ask_log(ask, status);
	if (!status)
		ctl_ask_end(ask);
	return status;
}

/* Returns 0 if the request has been answered, or will be. Otherwise the caller refuses it with e. */
static int start(struct ctl_ask *ask, const struct ctl_args *a, struct err *e)
{
	const struct look_method *m = find_look(ask->method);
	ctl_see_fn see = ctl_see_find(ask->method);

	if (see)
		return see(a, ask, e);
	if (ctl_wants_flows(ask->method, a))
		return ctl_flows_look(ask->method, a, ask, e);
	if (!m)
		return ctl_verb(ctl_ask_config(ask)->agent, ask->method, a, on_agent, ask, e);
	if (m->kind != LOOK_LONG)
		return look(ask, m, a, e);
	if (ask->peer->is_read_only && has_reader_child(ask->peer->ctl))
		return err_set(e, -EBUSY,
			       "edged is already running plan or verify for another read-only "
			       "client; try again later");
	return start_long(ask, a, e);
}

static void dispatch(struct peer *p, const uint8_t *buf, size_t len)
{
	const struct ctl_signature *s;
	struct ctl_ask *ask;
	struct ctl_request q;
	struct ctl_args a;
	struct err e = {0};

	begin_reply(p);
	if (ctl_request_read(buf, len, &q)) {
		p->is_last = true;
		reply_error(p, q.id, -EBADMSG,
			    "malformed request: expected [0, id, method, params]");
		return;
	}
	s = ctl_signature_find(q.method);
	if (!s) {
		reply_error(
			p, q.id, -ENOSYS,
			"this edged has no method of that name; it may be older than the client");
		return;
	}
	if (ctl_args_read(q.params, q.params_len, s, &a, &e) ||
	    ctl_access_check(p, q.method, &a, &e)) {
		reply_error(p, q.id, e.code, e.text);
		return;
	}
	/* What the client says of itself is a help at most. */
	ctl_args_author(&a, s, p->uid);
	a.is_root = p->uid == 0;
	ctl_complete_spec(p->ctl->cfg.agent, a.spec);
	ask = ask_new(p, &q, &a);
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

		begin_reply(p);
		p->is_last = true;
		(void)ctl_request_read(p->buf, p->len, &q); /* for the id alone */
		reply_error(p, q.id, rc,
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
