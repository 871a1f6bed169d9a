/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What every part of the agent uses, and what uses none of them. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sodium.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "edge/agent/base/context.h"
#include "edge/base/clock.h"
#include "edge/base/log.h"
#include "gossip/os/file.h"

uint64_t agent_now_ms(const struct agent *a)
{
	return gossip_loop_now_ms(a->loop);
}

uint64_t agent_unix_ms(void)
{
	return clock_ms(CLOCK_REALTIME);
}

uint64_t agent_thread_cpu_ms(void)
{
	return clock_ms(CLOCK_THREAD_CPUTIME_ID);
}

const char *agent_node_name(const struct agent *a, const struct node_id *id,
			    char buf[MODEL_NAME_MAX])
{
	const struct route_node *n, probe = {.id = *id};
	struct gossip_member m;

	if (gossip_core_member_get(a->core, id, &m) && m.name[0])
		snprintf(buf, MODEL_NAME_MAX, "%s", m.name);
	else if (a->known && (n = bsearch(&probe, a->known->node, a->known->node_count,
					  sizeof(probe), node_id_first_cmp)))
		snprintf(buf, MODEL_NAME_MAX, "%s", n->node.name);
	else
		snprintf(buf, MODEL_NAME_MAX, "%02x%02x%02x%02x", id->b[0], id->b[1], id->b[2],
			 id->b[3]);
	return buf;
}

void agent_id_text(const struct node_id *id, char text[AGENT_ID_TEXT])
{
	sodium_bin2hex(text, AGENT_ID_TEXT, id->b, sizeof(id->b));
}

/* ---- records */

bool agent_is_removed(const struct agent *a, const struct node_id *id)
{
	char key[AGENT_ID_TEXT];
	struct record r;

	agent_id_text(id, key);
	return gossip_core_get_record(a->core, NULL, RECORD_KIND_REMOVAL, key, &r);
}

bool agent_record_key(const struct record *r, char key[MODEL_KEY_MAX])
{
	snprintf(key, MODEL_KEY_MAX, "%.*s", (int)r->key_len, (const char *)r->key);
	return r->key_len < MODEL_KEY_MAX;
}

void agent_pump(struct agent *a)
{
	/* None yet: what the core queues leaves with the loop's first turn. */
	if (a->loop && !a->is_writing)
		gossip_loop_pump(a->loop);
}

int agent_put(struct agent *a, uint8_t kind, const char *key, const uint8_t *value, int len,
	      bool is_urgent)
{
	return len < 0 ? len
		       : gossip_core_put(a->core, agent_now_ms(a), kind, key, value, (size_t)len,
					 is_urgent);
}

int agent_del(struct agent *a, uint8_t kind, const char *key, bool is_urgent)
{
	return gossip_core_del(a->core, agent_now_ms(a), kind, key, is_urgent);
}

int agent_put_node(struct agent *a, bool is_urgent)
{
	struct model_node self = a->cfg.self;
	uint8_t buf[RECORD_VALUE_MAX];

	/* With all of its lists full, the record has no room for the setup or the endpoint's name. */
	if (model_node_encode(&self, buf, sizeof(buf)) < 0)
		self.setup[0] = 0;
	if (model_node_encode(&self, buf, sizeof(buf)) < 0)
		self.wg_name[0] = 0;
	return agent_put(a, MODEL_KIND_NODE, "node", buf,
			 model_node_encode(&self, buf, sizeof(buf)), is_urgent);
}

const struct model_node *agent_self(const struct agent *a)
{
	return &a->cfg.self;
}

void agent_publish_node(struct agent *a)
{
	int err = agent_put_node(a, false);

	if (err)
		agent_log("error", "node_not_published", "error=\"%s\"", strerror(-err));
	agent_pump(a);
}

/* ---- events */

struct report_event *agent_say(struct agent *a, const char *kind, const struct node_id *who,
			       const char *what, const char *fmt, ...)
{
	struct report_event *e;
	char name[MODEL_NAME_MAX];
	va_list ap;

	if (!a->loop)
		return &a->reports->discarded;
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

/* ---- files and handles */

int agent_file_replace(const char *dir, const char *name, const uint8_t *buf, size_t len)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	return file_create(path, buf, len,
			   (struct file_options){.flags = FILE_REPLACE | FILE_CACHE});
}

ssize_t agent_file_read(const char *dir, const char *name, size_t max, uint8_t **ret_data)
{
	char path[PATH_MAX];
	uint8_t *buf = NULL;
	struct stat st;
	bool is_read;
	int fd;

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
	if (fd < 0)
		return -errno;
	if (!fstat(fd, &st) && (size_t)st.st_size <= max)
		buf = malloc((size_t)st.st_size + 1);
	is_read = buf && read(fd, buf, (size_t)st.st_size) == st.st_size;
	close(fd);
	*ret_data = buf;
	return is_read ? st.st_size : -EBADMSG;
}

void agent_handle_closed(void *agent)
{
	struct agent *a = agent;

	if (!--a->open_handles)
		a->closed_cb(a);
}

void agent_timer_open(struct agent *a, uv_timer_t *t)
{
	uv_timer_init(a->uv, t);
	t->data = a;
	a->open_handles++;
}

static void on_timer_closed(uv_handle_t *h)
{
	agent_handle_closed(h->data);
}

void agent_timer_close(uv_timer_t *t)
{
	if (t->data)
		uv_close((uv_handle_t *)t, on_timer_closed);
}
