/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/history/entry.h - one entry of the history of changes, and its records. Pure.
 *
 * Layout    docs/design/wire-format.md, "History". An entry is encoded as one body, which is cut into parts. Each part is a record.
 * Memory    a decoded part or entry points into the bytes that it came from
 */
#ifndef EDGE_HISTORY_ENTRY_H
#define EDGE_HISTORY_ENTRY_H

#include <msgpack.h>

#include "edge/model/object.h"

#define HISTORY_MESSAGE_MAX 201
#define HISTORY_PART_BYTES                                                                         \
	650 /* of the body; a part's other fields fit into the rest of a record */
#define HISTORY_PARTS_MAX 1024 /* of one entry: about 5,000 objects */
#define HISTORY_GUARD_S_MAX 3600

/* The numbers of these three enums are on the wire. */
enum history_type {
	HISTORY_COMMAND,
	HISTORY_FILES,	  /* edged has read services.d */
	HISTORY_UNDO,	  /* an operator has undone the entry `refers` */
	HISTORY_REVERT,	  /* a guard has undone it */
	HISTORY_SEQUEL,	  /* a node has carried out the undo `refers` for its own backends */
	HISTORY_MERGE,	  /* of concurrent changes */
	HISTORY_KEPT,	  /* the guard of the entry `refers` has ended without a revert */
	HISTORY_RESOLVED, /* an operator has accepted the conflicts of the entry `refers` */
};
/* Each topic has its own bound, so frequent bans or drains do not push out the changes of services. */
enum history_topic {
	HISTORY_SERVICES,
	HISTORY_BACKENDS,
	HISTORY_FILTERS,
	HISTORY_MINOR_FILTERS, /* they are leases, or deny one address */
	HISTORY_BANS,	       /* they are both, and have no message */
	HISTORY_TOPICS
};
enum history_role {
	HISTORY_WRITE,	  /* `version` replaced `base` */
	HISTORY_JOIN,	  /* `version` has also taken `base` into account */
	HISTORY_CONFLICT, /* the value of `field` in `was` has lost against that in `is` */
	HISTORY_REWRITE,  /* `version` repeats the value of `base`, after a refused change */
};

struct history_item {
	uint8_t role, kind;
	bool is_closed;	   /* a conflict that a later entry has settled; not encoded */
	uint32_t loser_id; /* of a conflict: the entry that had set the value */
	const char *key;
	const char *field; /* of a conflict, "" = a removal; of a node's removal, the node */
	struct model_bytes was, is; /* record values; empty if the object does not exist */
	/* Of a shared record: history_version(). The base of a new backend is the version of its service. */
	uint64_t base, version;
};

struct history_head { /* each part repeats it */
	uint32_t id;  /* random, and not 0 */
	uint8_t topic;
	uint16_t part_count;
	uint64_t order; /* above that of every entry that the writer knew, and otherwise unix_ms */
};

struct history_entry {
	struct history_head head;
	struct node_id writer; /* of its records */
	uint8_t type;
	bool is_forced;
	bool accepts_moves; /* its author was told that a backend's ports move or no longer fit */
	uint32_t refers, guard_s;
	uint32_t command_hash; /* of a guarded command, to recognize its repetition */
	uint32_t left_out;     /* items for which the entry had no room */
	uint64_t unix_ms;
	char node[MODEL_NAME_MAX], author[MODEL_NAME_MAX], message[HISTORY_MESSAGE_MAX];
	struct history_item *item;
	size_t count;
	/* These are set by the log, and not encoded. */
	bool is_trusted; /* its writer is in service_writers */
	bool has_conflicts;
	uint64_t heard_ms; /* 0: it came from the store */
};

struct history_part {
	struct history_head head;
	uint16_t index;
	struct model_bytes bytes;
};

/* Orders the versions of a shared record as gossip does. */
uint64_t history_version(uint64_t counter, const struct node_id *writer);

/* Appends the body. Adds the items that do not fit to e->left_out, and sets e->head.part_count. 0 | -ENOMEM */
int history_entry_encode(struct history_entry *e, msgpack_sbuffer *body);
/* Fills in the fields of the body. The caller frees e->item, also after a failure. 0 | -EBADMSG | -ENOMEM */
int history_entry_decode(struct model_bytes body, struct history_entry *e);
int history_part_encode(const struct history_part *p, uint8_t buf[RECORD_VALUE_MAX]); /* length */
int history_part_decode(struct model_bytes value, struct history_part *ret_part); /* 0 | -EBADMSG */

/* ---- item.c */
struct history_subject {
	char name[MODEL_DECLARED_NAME_MAX]; /* "service dns", "drain of node/ams-1" */
	char service[MODEL_NAME_MAX];	    /* "": it can affect every service */
};
struct history_subject history_subject_of(const struct history_item *item);
void history_item_diff(const struct history_item *item, struct model_diff *ret_diff);
bool history_item_sets(const struct history_item *item, const char *field);
/* The same, but the creation or removal of an object also decides the fields that have their default. */
bool history_item_decides(const struct history_item *item, const char *field);
bool history_is_ban(struct model_bytes filter); /* it denies one address, or one IPv6 /64 */
bool history_is_same_object(const struct history_item *a, const struct history_item *b);
const char *history_value_text(const char *value); /* of a field; an empty one is "(default)" */
const char *history_item_action(const struct history_item *item); /* added, changed or removed */
#define HISTORY_TEXT_MAX 320
/* "pps 150000 -> 1, hash (default) -> source", or a sentence about a conflict. */
const char *history_item_text(const struct history_item *item, char text[HISTORY_TEXT_MAX]);

#endif
