/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The way of one record through the crash journal. */
#include <string.h>

#include "edge/agent/journal/journal.h"
#include "edge/base/log.h"
#include "gossip/base/hash.h"

/* As it came, but what could upset a terminal is replaced; then a hash tells it from others that look alike. */
void agent_key_text(const uint8_t *key, size_t len, char buf[AGENT_KEY_TEXT])
{
	bool is_plain = true;

	len = len < RECORD_KEY_MAX ? len : RECORD_KEY_MAX;
	for (size_t i = 0; i < len; i++) {
		bool is_printable = key[i] >= 0x20 && key[i] < 0x7f;

		is_plain &= is_printable;
		buf[i] = (char)(is_printable ? key[i] : '?');
	}
	buf[len] = 0;
	if (!is_plain)
		snprintf(buf + len, AGENT_KEY_TEXT - len, "#%08x", hash32(key, len));
}

void agent_quarantine_log(const struct agent *a, const struct record *r, const char *why)
{
	char name[MODEL_NAME_MAX], key[AGENT_KEY_TEXT];

	agent_key_text(r->key, r->key_len, key);
	agent_log("warn", "record_quarantined", "node=%s kind=%u key=\"%s\" seq=%llu why=\"%s\"",
		  agent_node_name(a, &r->writer, name), r->kind, key, (unsigned long long)r->seq,
		  why);
}

bool agent_journal_enter(struct agent *a, const struct record *r, const uint8_t *former,
			 size_t former_len)
{
	if (r->is_tombstone) {
		poison_outdated(a->poison, r);
		return false;
	}
	if (poison_is_held(a->poison, r)) {
		poison_again(a->poison, r, former, former_len);
		return false;
	}
	poison_begin(a->poison, r, former, former_len);
	return true;
}

void agent_journal_unreadable(struct agent *a, const struct record *r, const uint8_t *former,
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

void agent_journal_leave(struct agent *a, const struct record *r, bool is_applied, bool has_changed)
{
	if (is_applied)
		poison_outdated(a->poison, r);
	poison_end(a->poison, is_applied && has_changed);
}
