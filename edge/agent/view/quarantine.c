/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Records that are not applied: which, and how they are shown. */
#include <errno.h>
#include <string.h>

#include "edge/agent/view/view.h"
#include "edge/base/log.h"
#include "gossip/base/hash.h"

static const char *kind_text(uint8_t kind)
{
	switch (kind) {
	case MODEL_KIND_NODE:
		return "node";
	case MODEL_KIND_BACKEND:
		return "backend";
	case MODEL_KIND_HEALTH:
		return "health";
	case MODEL_KIND_SERVICE:
		return "service";
	case MODEL_KIND_OVERRIDE:
		return "override";
	case MODEL_KIND_SEED:
		return "seed";
	case MODEL_KIND_FILTER:
		return "filter";
	case AGENT_KIND_SUMMARY:
		return "summary";
	}
	return "unknown";
}

/* As it came, but what could upset a terminal is replaced; then a hash tells it from others that look alike. */
static void key_text(const uint8_t *key, size_t len, char buf[AGENT_KEY_TEXT])
{
	bool is_plain = true;

	len = len < RECORD_KEY_MAX ? len : RECORD_KEY_MAX;
	for (size_t i = 0; i < len; i++) {
		bool is_printable = key[i] >= 0x20 && key[i] < 0x7f;

		is_plain &= is_printable;
		buf[i] = is_printable ? (char)key[i] : '?';
	}
	buf[len] = 0;
	if (!is_plain)
		snprintf(buf + len, AGENT_KEY_TEXT - len, "#%08x", hash32(key, len));
}

const char *agent_poison_text(const struct agent *a, size_t i, char buf[AGENT_TEXT_MAX])
{
	const struct poison_entry *e = poison_at(a->poison, i);
	char name[MODEL_NAME_MAX], key[AGENT_KEY_TEXT];

	key_text(e->key, e->key_len, key);
	if (e->kind == AGENT_KIND_SUMMARY)
		snprintf(buf, AGENT_TEXT_MAX,
			 "the summary of region %s %s; the previous summary, if any, stays in "
			 "effect",
			 key,
			 e->cause == POISON_DEATH ? "crashed edged and is not applied"
						  : "can't be read");
	else
		snprintf(buf, AGENT_TEXT_MAX, "a %s record written by %s %s, %s: \"%.100s\"",
			 kind_text(e->kind), agent_node_name(a, &e->writer, name),
			 e->cause == POISON_DEATH ? "crashed edged and is not applied"
						  : "can't be read",
			 e->has_former ? "so its previous version stays in effect"
				       : "so it is ignored",
			 key);
	return buf;
}

void agent_quarantine_log(const struct agent *a, const struct record *r, const char *why)
{
	char name[MODEL_NAME_MAX], key[AGENT_KEY_TEXT];

	key_text(r->key, r->key_len, key);
	agent_log("warn", "record_quarantined", "node=%s kind=%u key=\"%s\" seq=%llu why=\"%s\"",
		  agent_node_name(a, &r->writer, name), r->kind, key, (unsigned long long)r->seq,
		  why);
}

void agent_quarantine(struct agent *a, const struct record *r, const uint8_t *former,
		      size_t former_len)
{
	const struct poison_entry *e = poison_find(a->poison, r);
	uint8_t kept[RECORD_VALUE_MAX];

	agent_quarantine_log(a, r, "it can't be read");
	if (!former && e && e->has_former) {
		former_len = e->former_len;
		memcpy(kept, e->former, former_len);
		former = kept;
	}
	poison_hold(a->poison, r, POISON_UNREADABLE, former, former_len);
}

bool agent_poison_core_record(const struct agent *a, const struct poison_entry *e,
			      struct record *ret_record)
{
	char key[RECORD_KEY_MAX + 1];

	snprintf(key, sizeof(key), "%.*s", (int)e->key_len, (const char *)e->key);
	return gossip_core_get_record(a->core,
				      record_scope_of(e->kind) == RECORD_SHARED ? NULL : &e->writer,
				      e->kind, key, ret_record);
}

struct record agent_poison_record(const struct poison_entry *e)
{
	return (struct record){.kind = e->kind,
			       .writer = e->writer,
			       .generation = e->generation,
			       .seq = e->seq,
			       .key = e->key,
			       .key_len = e->key_len,
			       .value = e->value,
			       .value_len = e->value_len};
}

bool agent_quarantine_at(const struct agent *a, size_t i, struct agent_quarantined *ret_q)
{
	const struct poison_entry *e;
	struct agent_quarantined q = {0};
	char name[MODEL_NAME_MAX];

	if (i >= poison_count(a->poison))
		return false;
	e = poison_at(a->poison, i);
	q.kind = kind_text(e->kind);
	key_text(e->key, e->key_len, q.key);
	snprintf(q.writer, sizeof(q.writer), "%s", agent_node_name(a, &e->writer, name));
	/* Own kinds are one per writer. */
	if (record_scope_of(e->kind) == RECORD_SHARED || e->kind == AGENT_KIND_SUMMARY)
		snprintf(q.spec, sizeof(q.spec), "%s/%s", q.kind, q.key);
	else
		snprintf(q.spec, sizeof(q.spec), "%s/%s/%s", q.kind, name, q.key);
	q.generation = e->generation;
	q.seq = e->seq;
	q.unix_s = e->unix_s;
	q.has_former = e->has_former;
	q.is_death = e->cause == POISON_DEATH;
	q.signal = e->signal;
	*ret_q = q;
	return true;
}
