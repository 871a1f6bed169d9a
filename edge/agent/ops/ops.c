/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* From an operator's word to the answer: into the core, to the store, out to the mesh. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/ops/ops.h"
#include "edge/base/log.h"

static void answer(struct agent_op *op, int status)
{
	struct agent *a = op->agent;

	if (a) {
		TAILQ_REMOVE(&a->ops->pending, op, link);
		op->cb(status, op->text, op->arg);
	}
	free(op);
}

void agent_ops_stored(int status, void *arg)
{
	struct agent_op *op = arg;
	struct agent *a = op->agent;

	if (a && status) {
		agent_log("error", "not_durable", "error=\"%s\"", strerror(-status));
		snprintf(op->text, sizeof(op->text),
			 "accepted, not durable: this node could not save the change to disk: %s",
			 strerror(-status));
	}
	if (a)
		agent_pump(a);
	answer(op, 0);
}

void agent_ops_cancel(struct agent *a)
{
	struct agent_op *op;

	/* The store still holds them: agent_ops_stored() frees. */
	while ((op = TAILQ_FIRST(&a->ops->pending))) {
		TAILQ_REMOVE(&a->ops->pending, op, link);
		op->agent = NULL;
		op->cb(-ECANCELED,
		       "this edged is stopping; the change may or may not have been made", op->arg);
	}
}

void agent_ops_refuse(agent_cb cb, void *arg, int err, const char *fmt, ...)
{
	char text[AGENT_TEXT_MAX];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	cb(err, text, arg);
}

/* The event of a delete that waits for its record (tombstones can't be looked up). Another node's record may have the
 * same key. */
struct agent_op *agent_ops_claim(struct agent *a, const struct record *r)
{
	struct agent_op *op;

	if (!r->is_tombstone || !a->ops->unstored_count ||
	    (record_scope_of(r->kind) != RECORD_SHARED && node_id_cmp(&r->writer, &a->self)))
		return NULL;
	TAILQ_FOREACH_REVERSE(op, &a->ops->pending, agent_ops, link)
	if (op->is_unstored && op->kind == r->kind && strlen(op->key) == r->key_len &&
	    !memcmp(op->key, r->key, r->key_len)) {
		op->is_unstored = false;
		a->ops->unstored_count--;
		return op;
	}
	return NULL;
}

const char *agent_ops_del_error(int err)
{
	if (err == -ENOSPC)
		return "too many deletions have not yet been confirmed by every node; see edgectl "
		       "status";
	return agent_record_error(err);
}

void agent_ops_note(struct agent *a, const void *arg, const char *what, int err)
{
	struct agent_op *op;
	size_t len;

	TAILQ_FOREACH_REVERSE(op, &a->ops->pending, agent_ops, link)
	if (op->arg == arg)
		break;
	if (!op)
		return;
	len = strlen(op->text);
	snprintf(op->text + len, sizeof(op->text) - len, "; %s: %s", what,
		 agent_ops_del_error(err));
}

int agent_ops_commit(struct agent *a, uint8_t kind, const char *key, const uint8_t *value, int len,
		     const char *text, agent_cb cb, void *arg)
{
	struct agent_op *op = calloc(1, sizeof(*op));
	struct record r;
	int err;

	if (!op) {
		agent_ops_refuse(cb, arg, -ENOMEM, "out of memory");
		return -ENOMEM;
	}
	*op = (struct agent_op){.agent = a, .cb = cb, .arg = arg, .kind = kind};
	snprintf(op->text, sizeof(op->text), "%s", text);
	snprintf(op->key, sizeof(op->key), "%s", key);
	if (value)
		err = agent_record_put(a, kind, key, value, len, true);
	else
		err = agent_del(a, kind, key, true);
	if (err) {
		free(op);
		agent_ops_refuse(cb, arg, err, "%s can't be written: %s", key,
				 value ? agent_record_error(err) : agent_ops_del_error(err));
		return err;
	}
	TAILQ_INSERT_TAIL(&a->ops->pending, op, link);
	if (!value) {
		op->is_unstored = true;
		a->ops->unstored_count++;
		agent_pump(a);
		return 0;
	}
	err = agent_record_get(a, kind, key, &r)
		      ? store_write_record(a->store, &r, agent_ops_stored, op)
		      : -EIO;
	if (err)
		agent_ops_stored(err, op); /* in force, though not durable */
	return 0;
}

void agent_ops_refresh(struct agent *a)
{
	agent_pump(a); /* what was answered a moment ago counts */
	if (agent_is_invalid(a, AGENT_ROUTES))
		agent_compute(a);
}
