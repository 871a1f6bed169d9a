/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Answers a request when the store has all its records. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/ops/ops.h"
#include "edge/base/log.h"

struct agent_op {
	struct agent *agent; /* NULL: it was cancelled, and only waits to be freed */
	agent_cb cb;
	void *arg;
	size_t waits; /* for the store, and for agent_op_end() */
	int status, store_err;
	char text[AGENT_ANSWER_MAX];
	TAILQ_ENTRY(agent_op) link;
};

static void end_wait(int store_err, void *arg)
{
	struct agent_op *op = arg;
	struct agent *a = op->agent;

	op->store_err = op->store_err ?: store_err;
	if (--op->waits)
		return;
	if (a && op->store_err && !op->status) {
		agent_log("error", "not_durable", "error=\"%s\"", strerror(-op->store_err));
		snprintf(op->text, sizeof(op->text),
			 "accepted, not durable: this node could not save the change to disk: %s",
			 strerror(-op->store_err));
	}
	if (a) {
		TAILQ_REMOVE(&a->ops->pending, op, link);
		agent_pump(a);
		if (op->cb)
			op->cb(op->status, op->text, op->arg);
	}
	free(op);
}

int agent_op_begin(struct agent *a, const struct agent_request *q)
{
	struct agent_op *op = malloc(sizeof(*op));

	if (!op)
		return -ENOMEM;
	*op = (struct agent_op){.agent = a, .cb = q->cb, .arg = q->arg, .waits = 1};
	TAILQ_INSERT_TAIL(&a->ops->pending, op, link);
	store_group_begin(a->store);
	a->is_writing = true;
	return 0;
}

/* The records are in one transaction, so the answer waits for only one of them. An entry of the history is stored at
 * once even if nobody waits, because a crash would leave a gap in the history. */
void agent_op_store(struct agent *a, uint8_t kind, const char *key)
{
	struct agent_op *op = TAILQ_LAST(&a->ops->pending, agent_ops);
	bool is_awaited = (op->cb || kind == MODEL_KIND_HISTORY) && op->waits == 1;
	struct record r;
	int err = gossip_core_get_latest(a->core, kind, key, &r)
			  ? store_write_record(a->store, &r, is_awaited ? end_wait : NULL, op)
			  : -EIO;

	op->waits += is_awaited && !err;
	op->store_err = op->store_err ?: err;
}

void agent_op_end(struct agent *a, int status, const char *text)
{
	struct agent_op *op = TAILQ_LAST(&a->ops->pending, agent_ops);

	op->status = status;
	snprintf(op->text, sizeof(op->text), "%s", text);
	store_group_end(a->store);
	end_wait(0, op);
}

void agent_ops_cancel(struct agent *a)
{
	struct agent_op *op;

	/* The store still holds them, and end_wait() frees them. */
	while ((op = TAILQ_FIRST(&a->ops->pending))) {
		TAILQ_REMOVE(&a->ops->pending, op, link);
		op->agent = NULL;
		if (op->cb)
			op->cb(-ECANCELED,
			       "this edged is stopping; the change may or may not have been made",
			       op->arg);
	}
}

void agent_ops_refuse(const struct agent_request *q, int err, const char *fmt, ...)
{
	char text[AGENT_ANSWER_MAX];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	if (q->cb)
		q->cb(err, text, q->arg);
}

int agent_ops_absent(const struct agent_request *q)
{
	return q->is_if_needed ? 0 : -ENOENT;
}

void agent_answer_add(char text[AGENT_ANSWER_MAX], const char *fmt, ...)
{
	size_t len = strlen(text);
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text + len, AGENT_ANSWER_MAX - len, fmt, ap);
	va_end(ap);
}

const char *agent_ops_del_error(int err)
{
	if (err == -ENOSPC)
		return "too many deletions have not yet been confirmed by every node; see edgectl "
		       "status";
	return agent_record_error(err);
}

static void ignore_answer(int status, const char *text, void *arg)
{
	(void)status;
	(void)text;
	(void)arg;
}

int agent_shared_write(struct agent *a, uint8_t kind, const char *key, struct model_bytes value,
		       struct err *e)
{
	/* The store delays a write for which no request waits. */
	int err = agent_op_begin(a, &(struct agent_request){.cb = ignore_answer});

	if (err)
		return err_set(e, err, "out of memory");
	err = value.len ? agent_put(a, kind, key, value.data, (int)value.len, true)
			: agent_del(a, kind, key, true);
	if (!err)
		agent_op_store(a, kind, key);
	a->is_writing = false;
	agent_op_end(a, err, "");
	agent_pump(a);
	return err ? err_set(e, err, "the change cannot be written: %s",
			     value.len ? agent_record_error(err) : agent_ops_del_error(err))
		   : 0;
}

void agent_ops_refresh(struct agent *a)
{
	agent_pump(a); /* what was answered a moment ago counts */
	if (agent_is_invalid(a, AGENT_ROUTES))
		agent_compute(a);
}
