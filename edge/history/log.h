/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/history/log.h - the history of changes that a node has received. Pure.
 *
 * Bound     An entry expires when its topic has HISTORY_KEPT_ENTRIES newer entries, or newer entries with HISTORY_KEPT_PARTS parts.
 *           Readers see no expired entry. Its writer reuses or deletes its records.
 * Memory    A zeroed struct is empty. Entries are valid until the next history_take().
 */
#ifndef EDGE_HISTORY_LOG_H
#define EDGE_HISTORY_LOG_H

#include "edge/history/entry.h"

#define HISTORY_KEPT_ENTRIES 1000
#define HISTORY_KEPT_PARTS (2 * HISTORY_PARTS_MAX)
#define HISTORY_KEY_BYTES 17 /* the key of a part: 16 random hex digits */

struct history {
	struct log_entry *kept, *expired; /* lists; `kept` begins with the newest */
	struct log_entry *by_id;
	struct log_part *by_key;
	struct history_use {
		struct log_entry *kept; /* of this topic, in the same order */
		size_t entries, parts;
	} used[HISTORY_TOPICS];
	size_t expired_parts;
	uint64_t last_order;
	bool has_had_conflicts; /* otherwise no search for them is needed */
};

/* Takes a record of a part, or its tombstone. Returns the entry that the part completes, or NULL. */
const struct history_entry *history_take(struct history *h, const struct record *r, bool is_trusted,
					 uint64_t heard_ms);
void history_free(struct history *h);

/* The newest entry if `e` is NULL, and otherwise the next older one. NULL at the end. */
const struct history_entry *history_next(const struct history *h, const struct history_entry *e);
#define HISTORY_EACH(e, h)                                                                         \
	for (const struct history_entry *(e) = history_next(h, NULL); (e); (e) = history_next(h, e))
const struct history_entry *history_find(const struct history *h, uint32_t id);
bool history_has_id(const struct history *h, uint32_t id); /* even if incomplete or expired */

/* Calls cb for the records of expired entries, until it returns false. */
void history_each_expired(const struct history *h,
			  bool (*cb)(const char *key, const struct node_id *writer, void *arg),
			  void *arg);

/* ---- relations.c. Each function takes O(entries). */
bool history_is_undo(const struct history_entry *e);
/* The newest entry of this type that refers to `e`, and whose writer may do so. */
const struct history_entry *history_note_on(const struct history *h, const struct history_entry *e,
					    enum history_type type);
/* The entry that has undone `e`, unless that entry was undone in turn. */
const struct history_entry *history_undone_by(const struct history *h,
					      const struct history_entry *e);
/* The entry with the backends that `e` has changed: `e`, its sequel, or NULL. Only its writer can restore them. */
const struct history_entry *history_backends_of(const struct history *h,
						const struct history_entry *e);
/* If `e` is an undo that another node has yet to complete, returns the entry with that node's backends. */
const struct history_entry *history_awaited(const struct history *h, const struct history_entry *e);
/* A later command, not undone, that has set a field of `e` or removed its object. This also takes O(items of e). */
const struct history_entry *history_overwritten_by(const struct history *h,
						   const struct history_entry *e);
/* A later command, not undone, that has given a field of this item of `e` the value that it has `now`. With a NULL field, one that
 * has created or removed the object, or stated it whole. */
const struct history_entry *history_set_again_by(const struct history *h,
						 const struct history_entry *e,
						 const struct history_item *item, const char *field,
						 const struct model_declared *now);
/* The newest command, not undone, that has added this backend, and the service as that command knew it. NULL: one is unknown. */
const struct history_entry *history_backend_origin(const struct history *h,
						   const struct node_id *owner, const char *key,
						   struct model_bytes *ret_service);
/* The newest write of the object of `like`, and of this field unless it is NULL. `owner` matters only for a backend. */
const struct history_item *history_last_write(const struct history *h,
					      const struct history_item *like, const char *field,
					      const struct node_id *owner,
					      const struct history_entry **ret_entry);
/* The same, among the entries that are older than *at. It moves *at to the result. */
const struct history_item *history_write_before(const struct history *h,
						const struct history_entry **at,
						const struct history_item *like, const char *field,
						const struct node_id *owner);

#endif
