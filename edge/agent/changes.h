/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/agent/changes.h - how the configuration changes. docs/design/changes.md describes the design.
 *
 * Every command, file and label becomes a change set. agent_changes_check() judges the state that the set leads to, and
 * agent_changes_do() writes all of it or nothing, together with its entry in the history.
 */
#ifndef EDGE_AGENT_CHANGES_H
#define EDGE_AGENT_CHANGES_H

#include "edge/history/log.h"

struct agent;

/* Gets 0 or a negative errno, and a sentence. */
typedef void (*agent_cb)(int status, const char *text, void *arg);

struct agent_receipt {
	uint32_t change_id; /* 0: the history has no entry */
	bool has_changed;
	char warning[sizeof(struct err)];
};

/* What happens if a change takes a service without protect=on off the air. The refusal is -ENETDOWN. */
enum agent_on_outage { AGENT_OUTAGE_WARN, AGENT_OUTAGE_REFUSE, AGENT_OUTAGE_ACCEPT };

/* Each function that takes a request answers it once: at once if it refuses, and otherwise when the change is on disk. */
struct agent_request {
	agent_cb cb; /* NULL: nobody waits, so the store may delay the write */
	void *arg;
	struct agent_receipt *receipt; /* optional; it is filled in before cb runs */
	char author[MODEL_NAME_MAX], message[HISTORY_MESSAGE_MAX];
	uint32_t guard_s, command_hash;
	enum agent_on_outage on_outage;
	bool is_root;	     /* only root may direct the relay */
	bool is_forced;	     /* overrides the policy protect */
	bool may_move_ports; /* otherwise a command that moves a backend's port gets -EXDEV */
	bool is_if_needed; /* a result that is already there is a success, and no object is replaced */
	bool is_automatic; /* no operator asks, so neither the history nor protect applies */
};

/* ---- commands */

void agent_service_add(struct agent *a, const struct model_service *s,
		       const struct agent_request *q);
void agent_service_rm(struct agent *a, const char *name, const struct agent_request *q);
struct agent_service_edit {
	const char *name;
	int (*edit_cb)(const void *arg, struct model_service *s, struct err *e);
	const void *arg;
};
void agent_service_edit(struct agent *a, const struct agent_service_edit *edit,
			const struct agent_request *q);

/* A spec is "SERVICE/ADDR:PORT" of this node, or "NODE/SERVICE/ADDR:PORT". */
void agent_backend_add(struct agent *a, const struct model_backend *b,
		       const struct agent_request *q);
void agent_backend_rm(struct agent *a, const char *spec, const struct agent_request *q);
struct agent_backend_edit {
	const char *spec;
	uint16_t weight; /* 0 = unchanged; only the weight can be set from another node */
	int (*edit_cb)(const void *arg, struct model_backend *b, struct err *e); /* or NULL */
	const void *arg;
};
void agent_backend_edit(struct agent *a, const struct agent_backend_edit *edit,
			const struct agent_request *q);

#define AGENT_PUBLISHED_MAX 2 /* backends: one for each address family */
struct agent_publication {    /* each object is added if it is new, and otherwise edited */
	struct model_service service;
	struct agent_service_edit service_edit;
	struct model_backend backend[AGENT_PUBLISHED_MAX];
	struct agent_backend_edit backend_edit[AGENT_PUBLISHED_MAX];
	size_t backend_count;
	bool is_dry_run;
};
void agent_publish(struct agent *a, const struct agent_publication *p,
		   const struct agent_request *q);

/* Replaces the filter with the same key. Of f->lease, only the owner and the duration are read. */
void agent_filter_add(struct agent *a, const struct model_filter *f, const struct agent_request *q);
struct agent_filter_choice {
	const char *service;		/* "" = the list of every service, NULL = all lists */
	const struct ip_prefix *prefix; /* NULL = all prefixes */
	/* NULL = the filters without an owner or, if there is none, all others. */
	const char *owner;
	const char *node; /* of the owner; NULL = this node */
};
/* Without an owner, service and prefix are required. With one, it is no error if nothing matches. */
void agent_filter_rm(struct agent *a, const struct agent_filter_choice *c,
		     const struct agent_request *q);

struct agent_order {
	const char *author, *reason; /* may be NULL */
	uint64_t seconds;	     /* 0 = until it is taken back */
	enum model_drain_part part;
};
void agent_backend_drain(struct agent *a, const char *spec, bool is_drained,
			 const struct agent_order *order, const struct agent_request *q);
/* Drains all backends of a labelled container of this node, or undrains them if `order` is NULL. */
void agent_container_drain(struct agent *a, const char *name, const struct agent_order *order,
			   const struct agent_request *q);
/* Drains the backends of a node or region, its edges, or both. A drained edge forwards what still arrives. */
enum agent_drain_scope { AGENT_DRAIN_NODE, AGENT_DRAIN_REGION };
void agent_drain(struct agent *a, enum agent_drain_scope scope, const char *name, bool is_drained,
		 const struct agent_order *order, const struct agent_request *q);

/* Removes a node that is dead or has left, by its name or hex id. Its own records do not count until it is restored. */
void agent_node_rm(struct agent *a, const char *name, const struct agent_order *order,
		   const struct agent_request *q);
/* Takes over the backends of the other node that has this node's name, and removes it. -EAGAIN: records are still arriving. */
void agent_node_replace(struct agent *a, bool is_forced, const struct agent_request *q);
void agent_node_restore(struct agent *a, const char *name, const struct agent_request *q);

/* Writes a shared record that is no part of the configuration, and so has no history. An empty value deletes it. */
int agent_shared_write(struct agent *a, uint8_t kind, const char *key, struct model_bytes value,
		       struct err *e);

/* ---- the history */

/* It is valid until the loop runs on. */
const struct history *agent_change_log(struct agent *a);
/* id 0: the newest command that is not undone. `type` is HISTORY_UNDO or HISTORY_REVERT. -EBUSY: a later change conflicts.
 * A revert leaves out such fields instead, and names one in the receipt's warning. */
void agent_undo(struct agent *a, uint32_t id, enum history_type type,
		const struct agent_request *q);
/* Accepts the values in effect for all open conflicts. */
void agent_resolve(struct agent *a, const struct agent_request *q);

/* ---- change sets. A set is built, checked and done in one turn of the loop. */

struct agent_change_one {
	uint8_t kind;
	char key[MODEL_KEY_MAX];
	struct model_declared *was, *is; /* NULL: the object does not exist */
	size_t want;			 /* the caller's index, for fault_cb */
	/* -EXDEV: a backend's port moves; -ENOENT: a dial's region is unknown; -EADDRINUSE, -EEXIST: a relay is in the way */
	struct err warning;
	bool is_rebound; /* the check has found that a service gets other VIPs or ports */
	/* The next three are optional and borrowed. */
	const char *name;      /* of a backend's file, or of a removed node */
	const char *if_failed; /* the set is valid without this write, and the answer says this */
	struct model_bytes original; /* has the fields of the record that `is` lacks */
};

struct agent_changes {
	struct agent *agent;
	const struct agent_request *request;
	struct agent_change_one *one, **by_key;
	size_t count, room;
	size_t fault_count;   /* a set with a fault cannot be done */
	struct err fault;     /* the first one */
	struct err outage;    /* the set takes a service off the air, and may do so */
	bool is_former_state; /* an undo may restore backends and filters that fit no service */
	/* Optional. `want` is SIZE_MAX for a fault of the whole set. */
	void (*fault_cb)(size_t want, const char *text, void *arg);
	void *fault_arg;
	/* For the history. */
	enum history_type type;
	uint32_t refers;
	struct history_item *note; /* joins and conflicts */
	size_t note_count, note_room;
	bool is_ban; /* a tool manages these filters, so they are recorded only with a message or a guard */
};

#define AGENT_FILE_MAX 160
struct agent_apply {
	struct model_declared *want; /* portless backends get their names here */
	size_t count;
	bool is_pruning; /* removes the services, filters and own backends that are not wanted */
	/* By index: the files of services.d, which declare and prune only their own backends. NULL: an operator's files. */
	const char *const *file;
	const bool *is_settled; /* optional, by index: the object stays as it is now */
	void (*fault_cb)(size_t i, const char *text, void *arg);
	void *arg;
};
/* Builds and checks the set that leads to the wanted objects. The caller frees it. */
void agent_changes_look(struct agent *a, const struct agent_apply *apply,
			const struct agent_request *q, struct agent_changes *ret_changes);
/* Writes a set without faults, and answers with `text`, or with the number of changes if that is NULL. 0 or a negative errno. */
int agent_changes_do(struct agent_changes *c, const char *text);
void agent_changes_free(struct agent_changes *c);
/* What is wrong with the files of services.d, for status; "": nothing. */
void agent_files_trouble(struct agent *a, const char *text);

#endif
