/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/agent/journal/journal.h - what the main path knows of crash quarantine. For edge/agent/ alone. */
#ifndef EDGE_AGENT_JOURNAL_JOURNAL_H
#define EDGE_AGENT_JOURNAL_JOURNAL_H

#include "edge/agent/base/context.h"
#include "edge/agent/journal/apply_journal.h"

/* A kind for the journal and the quarantine alone: a region's summary is no record. */
#define AGENT_KIND_SUMMARY 191

/* True: decode and apply the record, then call agent_journal_leave(). False: it is a tombstone, or is in quarantine.
 * `former` is the value in force, NULL = none. */
bool agent_journal_enter(struct agent *a, const struct record *r, const uint8_t *former,
			 size_t former_len);
/* Quarantines a record that cannot be decoded. */
void agent_journal_unreadable(struct agent *a, const struct record *r, const uint8_t *former,
			      size_t former_len);
void agent_journal_leave(struct agent *a, const struct record *r, bool is_applied,
			 bool has_changed);
void agent_quarantine_log(const struct agent *a, const struct record *r, const char *why);
void agent_key_text(const uint8_t *key, size_t len, char buf[AGENT_KEY_TEXT]);

#endif
