/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Replies to a client of the control socket, and closes its connection. */
#include "cmd/control/peer.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/base/log.h"
#include "gossip/base/hash.h"

void ctl_peer_free_reply(struct peer *p)
{
	if (p->is_secret && p->out.sb.data)
		explicit_bzero(p->out.sb.data, p->out.sb.alloc);
	p->is_secret = false;
	ctl_out_done(&p->out);
}

void ctl_peer_close(struct peer *p)
{
	if (p->is_closing)
		return;
	p->is_closing = true;
	if (p->ask)
		p->ask->peer = NULL;
	if (p->ask && p->ask->child)
		ctl_child_kill(p->ask->child);
	p->ask = NULL;
	agent_capture_stop(p->ctl->cfg.agent, p);
	if (p->is_counted)
		p->ctl->count--;
	p->is_counted = false;
	uv_close((uv_handle_t *)&p->pipe, p->closed_cb);
	uv_close((uv_handle_t *)&p->timer, p->closed_cb);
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
	p->sent_cb(p);
}

/* Send what stands in p->out. */
static void reply(struct peer *p)
{
	uv_buf_t buf;

	if (p->out.is_full) {
		ctl_peer_close(p); /* not even the error fits: out of memory */
		return;
	}
	if (p->read_job) {
		agent_read_answer(p->ctl->cfg.agent, p->read_job, p->out.sb.data, p->out.sb.size);
		ctl_peer_close(p);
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

void ctl_peer_refuse(struct peer *p, uint64_t id, int err, const char *text)
{
	ctl_out_error(&p->out, id, err, text);
	reply(p);
}

void ctl_peer_begin_reply(struct peer *p)
{
	ctl_peer_free_reply(p);
	ctl_out_init(&p->out);
}

void ctl_peer_turn_away(struct peer *p, int err, const char *text)
{
	p->is_last = true;
	ctl_peer_refuse(p, 0, err, text);
}

struct ctl_out *ctl_ask_begin(struct ctl_ask *ask)
{
	struct peer *p = ask->peer;

	if (!p)
		return NULL;
	ctl_peer_begin_reply(p);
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
	struct peer *p = ask->peer;

	/* Another node's read waits for its turn. A child's refusal is final, because its cause may last, as a capture does. */
	if (err == -EBUSY && p && p->read_job && !ask->tries) {
		agent_read_answer(p->ctl->cfg.agent, p->read_job, NULL, 0);
		ctl_peer_close(p);
	}
	if (ctl_ask_begin(ask))
		ctl_out_error(&ask->peer->out, ask->id, err, text);
	ctl_ask_end(ask);
}

static int compare_texts(const void *a, const void *b)
{
	return strcmp(a, b);
}

/* A retry may have another author, message, duration or order of policies. */
static uint32_t hash_command(const char *method, const struct ctl_args *a)
{
	struct ctl_args essential = *a;
	msgpack_sbuffer packed = {0};
	uint32_t hash;

	essential.has &= ~CTL_SETUP;
	if (!strcmp(method, "publish")) /* edgectl describes a backend differently once it exists */
		essential.has &= ~CTL_BIT(items);
	qsort(essential.policy.text, essential.policy.count, sizeof(essential.policy.text[0]),
	      compare_texts);
	ctl_args_pack(&essential, &packed);
	hash = hash32(method, strlen(method)) ^ hash32(packed.data, packed.size);
	msgpack_sbuffer_destroy(&packed);
	return hash;
}

struct agent_request ctl_ask_request(struct ctl_ask *ask, const struct ctl_args *a)
{
	struct agent_request q = {.receipt = &ask->receipt,
				  .guard_s = (uint32_t)a->guard,
				  .is_root = a->is_root,
				  .is_forced = a->force,
				  .is_if_needed = a->if_needed,
				  .may_move_ports = !strcmp(a->verb, "force")};

	if (a->guard)
		q.command_hash = hash_command(ask->method->name, a);
	if (a->confirm || a->confirmed)
		q.on_outage = a->confirmed ? AGENT_OUTAGE_ACCEPT : AGENT_OUTAGE_REFUSE;
	memcpy(q.author, a->author, sizeof(q.author));
	memcpy(q.message, a->message, sizeof(q.message));
	return q;
}

void ctl_key_change(struct ctl_out *o, const char *key, uint32_t id)
{
	char text[12];

	snprintf(text, sizeof(text), "%08x", id);
	if (id)
		ctl_key_text(o, key, text);
	else
		ctl_key_nil(o, key);
}

void ctl_put_receipt(struct ctl_out *o, const struct agent_receipt *r)
{
	ctl_key_bool(o, "changed", r->has_changed);
	if (r->change_id)
		ctl_key_change(o, "change", r->change_id);
	if (r->warning[0])
		ctl_key_text(o, "warning", r->warning);
}

void ctl_ask_text(struct ctl_ask *ask, const char *text)
{
	if (ctl_ask_begin(ask)) {
		ctl_key_text(&ask->peer->out, "text", text);
		if (ask->method->change)
			ctl_put_receipt(&ask->peer->out, &ask->receipt);
	}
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
	ctl_log("info", "write", "method=%s object=\"%s\" uid=%u status=%d", ask->method->name,
		ask->object, (unsigned int)ask->uid, status);
}
