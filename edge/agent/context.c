/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What every part of the agent uses, and what uses none of them. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "edge/agent/context.h"

uint64_t agent_now_ms(const struct agent *a)
{
	return gossip_loop_now_ms(a->loop);
}

uint64_t agent_unix_ms(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_REALTIME, &ts);
	return (uint64_t)ts.tv_sec * 1000 + (uint64_t)ts.tv_nsec / 1000000;
}

int agent_node_cmp(const void *x, const void *y)
{
	const struct route_node *a = x, *b = y;

	return node_id_cmp(&a->id, &b->id);
}

struct route_node *agent_world_node(const struct world *w, const struct node_id *id)
{
	struct route_node probe = {.id = *id};

	return w ? bsearch(&probe, w->node, w->view.node_count, sizeof(probe), agent_node_cmp)
		 : NULL;
}

const char *agent_node_name(const struct agent *a, const struct node_id *id,
			    char buf[MODEL_NAME_MAX])
{
	const struct route_node *n;
	struct gossip_member m;

	if (gossip_core_member_get(a->core, id, &m) && m.name[0])
		snprintf(buf, MODEL_NAME_MAX, "%s", m.name);
	else if ((n = agent_world_node(a->world, id)))
		snprintf(buf, MODEL_NAME_MAX, "%s", n->node.name);
	else
		snprintf(buf, MODEL_NAME_MAX, "%02x%02x%02x%02x", id->b[0], id->b[1], id->b[2],
			 id->b[3]);
	return buf;
}

void agent_id_text(const struct node_id *id, char text[AGENT_ID_TEXT])
{
	static const char digit[] = "0123456789abcdef";

	for (size_t i = 0; i < NODE_ID_BYTES; i++) {
		text[2 * i] = digit[id->b[i] >> 4];
		text[2 * i + 1] = digit[id->b[i] & 15];
	}
	text[2 * NODE_ID_BYTES] = 0;
}

/* ---- computing and sending */

static void on_compute_timer(uv_timer_t *t)
{
	struct agent *a = t->data;

	a->compute_cb(a);
}

void agent_kick(struct agent *a, bool is_urgent)
{
	uint64_t now = uv_now(a->uv), rest_ms = a->compute_us / 1000;
	uint64_t since_ms = agent_now_ms(a) - a->computed_ms;
	/* Changes of one burst fall together, urgent ones too: never more than half of the time goes into computing. */
	uint64_t delay = since_ms < rest_ms ? rest_ms - since_ms : 0;

	if (!is_urgent && delay < AGENT_COALESCE_MS)
		delay = AGENT_COALESCE_MS;
	a->is_dirty = true;
	if (a->is_closing || (a->is_compute_armed && a->compute_due_ms <= now + delay))
		return;
	a->is_compute_armed = true;
	a->compute_due_ms = now + delay;
	uv_timer_start(&a->compute_timer, on_compute_timer, delay, 0);
}

void agent_pump(struct agent *a)
{
	/* None yet: what the core queues leaves with the loop's first turn. */
	if (a->loop)
		gossip_loop_pump(a->loop);
}

int agent_put_node(struct agent *a, bool is_urgent)
{
	uint8_t buf[RECORD_VALUE_MAX];
	int len = model_node_encode(&a->cfg.self, buf, sizeof(buf));

	if (len < 0)
		return len;
	return gossip_core_put(a->core, agent_now_ms(a), MODEL_KIND_NODE, "node", buf, (size_t)len,
			       is_urgent);
}

/* ---- events */

struct report_event *agent_say(struct agent *a, const char *kind, const struct node_id *who,
			       const char *what, const char *fmt, ...)
{
	struct report_event *e;
	char name[MODEL_NAME_MAX];
	va_list ap;

	if (!a->loop)
		return NULL;
	e = report_event_new(a->reports);
	e->kind = kind;
	e->unix_ms = agent_unix_ms();
	if (who)
		snprintf(e->who, sizeof(e->who), "%s", agent_node_name(a, who, name));
	snprintf(e->what, sizeof(e->what), "%s", what);
	va_start(ap, fmt);
	vsnprintf(e->text, sizeof(e->text), fmt, ap);
	va_end(ap);
	return e;
}

const struct reports *agent_events(const struct agent *a)
{
	return a->reports;
}

/* ---- closing */

int agent_file_replace(const char *dir, const char *name, const uint8_t *buf, size_t len)
{
	char path[PATH_MAX], fresh[PATH_MAX];
	ssize_t n;
	int fd, err;

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	snprintf(fresh, sizeof(fresh), "%s/%s.new", dir, name);
	fd = open(fresh, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);
	if (fd < 0)
		return -errno;
	n = write(fd, buf, len);
	if (!close(fd) && n == (ssize_t)len && !rename(fresh, path))
		return 0;
	err = n >= 0 && n != (ssize_t)len ? -ENOSPC : -errno;
	unlink(fresh);
	return err;
}

void agent_handle_closed(struct agent *a)
{
	void (*cb)(void *arg) = a->close_cb;
	void *arg = a->close_arg;

	if (--a->open_handles)
		return;
	a->free_cb(a);
	if (cb)
		cb(arg);
}
