/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/history/merge.h - finds the changes of one shared object that a concurrent write has replaced, and merges them. Pure.
 *
 * Gossip keeps one version of each record. The history says on which version each write was based, so the writes form a graph.
 * A write is lost if the current version does not descend from it. docs/design/changes.md has the rules.
 */
#ifndef EDGE_HISTORY_MERGE_H
#define EDGE_HISTORY_MERGE_H

#include "edge/history/entry.h"

#define HISTORY_STEPS_MAX 8192 /* of one object; a merge ignores older ones */

struct history_step { /* a write or a join */
	const struct history_entry *entry;
	const struct history_item *item;
	uint8_t marks; /* starts as 0 */
};

struct history_merge {
	struct history_step *step; /* of one object, by ascending version */
	size_t count;
	uint64_t version;	      /* of the current record or tombstone */
	struct model_declared *value; /* of that record, or NULL; the merge changes it */
	bool (*is_valid_cb)(const struct model_declared *service, void *arg);
	/* Gets each join and each conflict. The caller completes their `version` and `is`. */
	void (*item_cb)(const struct history_item *item, void *arg);
	void *arg;
	/* Results. */
	uint64_t known_from;  /* the history cannot tell whether older versions are included */
	uint64_t known_after; /* unless their entries have a higher order than this */
	bool is_doubtful;     /* the lost writes may have been replaced on purpose */
	bool is_changed;
};

/* The version from which a record descends. A release without a history keeps the revision when it rewrites a service. */
uint64_t history_lineage(const struct model_declared *value, uint64_t version);
void history_merge_begin(struct history_merge *m);
/* The newest lost write, or NULL. *ret_is_complete: no entry is missing between it and the current version. */
const struct history_step *history_merge_next(struct history_merge *m, bool *ret_is_complete);
/* Merges the result of the last history_merge_next(), with the lost writes before it. */
void history_merge_take(struct history_merge *m, const struct history_step *lost, bool is_complete);

#endif
