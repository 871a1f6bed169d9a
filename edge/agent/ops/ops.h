/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/agent/ops/ops.h - operators' verbs: what they share. The verbs are in changes.h. For edge/agent/ alone. */
#ifndef EDGE_AGENT_OPS_OPS_H
#define EDGE_AGENT_OPS_OPS_H

#include "edge/agent/compute/compute.h"
#include "edge/agent/ops/engines.h"
#include "edge/agent/regions/regions.h"

#define AGENT_ANSWER_MAX (2 * AGENT_TEXT_MAX)
/* In the set of an undo, a backend that another node will restore. It is checked, but not written. No record has this kind. */
#define AGENT_KIND_REMOTE_BACKEND 255
TAILQ_HEAD(agent_ops, agent_op);

#define KEPT_WEIGHTS_MAX 64
struct kept_weight { /* that an operator gave a container which has stopped since */
	char container[MODEL_CONTAINER_NAME_MAX], service[MODEL_NAME_MAX];
	uint16_t weight, label_weight;
	bool is_v4;
};

struct ops_state {
	struct kept_weight kept_weight[KEPT_WEIGHTS_MAX]; /* a ring */
	size_t kept_weight_count;
	struct agent_ops pending;    /* writes that wait for the store */
	struct ip_addr main_addr[2]; /* of this machine, for IPv4 and IPv6; kept until it is lost */
	uint64_t follow_after_ms;    /* agent_backends_follow_host() rests until then */
	bool has_order_gone;	     /* of a backend of ours: own_backend.is_order_gone */
	uint64_t sweep_ms;	     /* when the next sweep is due; 0 before the first tick */
	bool has_removed_node; /* whose slots are swept at once, so that `node restore` revives no lease */
	bool are_weights_obeyed;	 /* no weight order has arrived since they were read */
	char files_text[AGENT_TEXT_MAX]; /* what is wrong with files that declare backends */
	struct agent_engine engine[AGENT_ENGINES_MAX];
	bool has_no_containers; /* discovery is off, and its backends are removed */
	struct history history;
	uint32_t written_id;	  /* of the last entry that this edged has written */
	bool may_owe_sequel;	  /* an undo may be waiting for this node's backends */
	bool has_new_guard;	  /* a guarded change has arrived */
	uint64_t losses_until_ms; /* until then, a recent entry may reveal a lost backend change */
	uv_timer_t merge_timer;
	uint64_t searched_ms;	 /* by the loop's clock */
	uint64_t lost_since_ms;	 /* 0: no lost change is waiting for its merge */
	uint32_t merge_delay_ms; /* random, so that few nodes merge at the same time */
};

/* ---- ops.c */
void agent_ops_cancel(struct agent *a);
/* Between these calls, the records that are passed to agent_op_store() join one transaction. The first sets a->is_writing, and can
 * fail with -ENOMEM. The last answers the request when that transaction is done. */
int agent_op_begin(struct agent *a, const struct agent_request *q);
void agent_op_store(struct agent *a, uint8_t kind, const char *key);
void agent_op_end(struct agent *a, int status, const char *text);
/* Why a deletion failed. */
const char *agent_ops_del_error(int err);
/* Answers without a change. */
__attribute__((format(printf, 3, 4))) void agent_ops_refuse(const struct agent_request *q, int err,
							    const char *fmt, ...);
/* The status with which a removal answers if its object does not exist. */
int agent_ops_absent(const struct agent_request *q);
__attribute__((format(printf, 2, 3))) void agent_answer_add(char text[AGENT_ANSWER_MAX],
							    const char *fmt, ...);
/* Checks are made against what is known now, not against what the last computation saw. */
void agent_ops_refresh(struct agent *a);

/* ---- change_set.c. A set starts with only its agent and its request. */
/* A shared object or a backend of this node. Returns `room`, or NULL. */
struct model_declared *agent_object_find(const struct agent *a, uint8_t kind, const char *key,
					 struct model_declared *room);
bool agent_object_is_same(const struct model_declared *is, const struct model_declared *was);
/* Copies `is`, or removes the object if that is NULL. The result is valid until the next call. A lack of memory becomes a fault. */
struct agent_change_one *agent_change(struct agent_changes *c, uint8_t kind, const char *key,
				      const struct model_declared *is);
struct agent_change_one *agent_change_put(struct agent_changes *c, const struct model_declared *is);
void agent_change_note(struct agent_changes *c, const struct history_item *note);
__attribute__((format(printf, 4, 5))) void agent_changes_fault(struct agent_changes *c, size_t want,
							       int err, const char *fmt, ...);
bool agent_changes_index(struct agent_changes *c); /* the next two need it; false: no memory */
struct agent_change_one *agent_change_find(const struct agent_changes *c, uint8_t kind,
					   const char *key);
/* The node whose backends an undo restores, or NULL. This takes O(entries). */
const struct route_node *agent_changes_remote(const struct agent_changes *c);
struct agent_change_one *agent_change_find_backend(const struct agent_changes *c,
						   const struct route_node *owner, const char *key);
const struct model_service *agent_service_after(const struct agent_changes *c, const char *name);

/* ---- check.c. Both return the code of the first fault. The second also refuses most warnings. */
int agent_changes_check(struct agent_changes *c);
int agent_command_check(struct agent_changes *c);
/* Their parts, in check_service.c, check_backend.c, outage.c and shared_ports.c. */
void agent_check_services(struct agent_changes *c);
void agent_check_backends(struct agent_changes *c);
void agent_check_outages(struct agent_changes *c);
/* If the set turns protect on, names a node that does not obey it. */
void agent_protect_note(const struct agent_changes *c, char text[AGENT_ANSWER_MAX]);
int agent_shared_ports_check(const struct agent *a, const struct model_service *s, struct err *e);
bool agent_backend_needs_root(const struct model_backend *was, const struct model_backend *b);

/* ---- commit.c */
/* Checks, writes, answers and frees the set. c->fault keeps an error. */
int agent_commit(struct agent_changes *c, const char *text);
/* Returns the length of the record's new value, or a negative errno. */
int agent_change_encode(const struct agent_changes *c, const struct agent_change_one *one,
			uint8_t ret_value[RECORD_VALUE_MAX]);

/* ---- history.c, merge.c, conflicts.c and undo.c */
bool agent_kind_merges(uint8_t kind); /* several nodes may write such a record at the same time */
uint64_t agent_history_base(const struct agent *a, const struct agent_change_one *one);
/* -E2BIG: some items were left out, or nothing was written because the change is guarded. */
int agent_history_write(const struct agent_changes *c, struct history_item *item, size_t count);
/* Writes an entry without items. */
int agent_history_note(struct agent *a, enum history_type type, uint32_t refers,
		       const struct agent_request *q);
void agent_history_record(struct agent *a, const struct applied *done);
void agent_history_tick(struct agent *a);
void agent_merge_soon(struct agent *a); /* a record or an entry has arrived */
void agent_conflict_problems(const struct agent *a, struct problem_list *l);
void agent_sequels_tick(struct agent *a);

/* ---- losses.c */
/* The id of the last change in which a backend's own node has set its weight, or 0. */
uint32_t agent_weight_setter(const struct agent *a, const struct node_id *owner, const char *key);
/* Records a conflict if the order has replaced a weight that the ordering node had not seen. */
void agent_report_unseen_weight(struct agent *a, const char *key, const struct model_backend *was,
				const struct model_weight_order *order);
void agent_losses_note(struct agent *a, const struct history_entry *e); /* has arrived */
void agent_losses_tick(struct agent *a);

/* ---- service.c */
/* Its first VIP that this edge won't announce, or NULL. */
const struct ip_addr *agent_service_outside(const struct agent *a, const struct model_service *s);
/* What the next one's `created` is. */
uint64_t agent_service_created(const struct agent *a);

/* ---- ports.c */
/* Gives a portless backend the port of its name: that of the backend which it replaces, or else its lowest. s may be NULL. */
void agent_backend_name(const struct agent *a, struct model_backend *b,
			const struct model_service *s);
struct agent_binding {
	const struct model_backend *backend;
	const struct model_service *service;
};
/* -EXDEV: the change moves a port of this backend of `node`, or adds a mapping that the backend ignores. */
int agent_ports_check(const char *node, struct agent_binding was, struct agent_binding is,
		      struct err *e);
/* The same for a change set. An undo or a merge may give a backend the ports that it was added with. */
int agent_move_check(const struct agent_changes *c, const struct route_node *owner,
		     struct agent_binding was, struct agent_binding is, struct err *e);
/* Refuses the moves that these checks have found in protected services. */
void agent_check_moves(struct agent_changes *c);
/* -EADDRINUSE if a single port of a direct backend belongs to another service's relay, which would drop its clients. */
int agent_relay_port_check(const struct agent *a, struct agent_binding is, struct err *e);
/* Backends outlive their service. -EEXIST, with a warning, if this new service would publish the target of one on any node. */
int agent_old_relays_check(const struct agent *a, const struct model_service *s, struct err *e);
/* Appends the backend's ports to the text if they may surprise the operator. */
void agent_ports_note(struct agent_binding is, char text[AGENT_TEXT_MAX]);

/* ---- blocks.c */
/* Refuses an outbound backend whose packets cannot be recognised, or whose replies cannot come back. s may be NULL. */
int agent_block_admit(const struct agent *a, const struct model_backend *b,
		      const struct model_service *s, bool is_guest, struct err *e);
void agent_blocks_tick(struct agent *a);
void agent_block_problems(const struct own_backend *o, struct problem_list *l);

/* ---- slots.c */
uint64_t agent_slot_choose(struct agent *a, uint64_t above); /* for a new lease of this node */
void agent_slots_tick(struct agent *a);

/* ---- edit.c */
/* Computes the result of an edit, and changes nothing. */
int agent_backend_try_edit(const struct own_backend *o, const struct agent_backend_edit *edit,
			   struct model_backend *b, struct err *e);
struct agent_named;
/* The backend with the weight of an order that it has yet to obey. */
struct model_backend agent_named_model(const struct agent *a, const struct agent_named *n);
void agent_change_weight(struct agent_changes *c, const struct agent_named *n, uint16_t weight);
/* Applies the weights that other nodes have ordered for this node's backends. */
void agent_weight_orders(struct agent *a);

/* ---- backend.c */
#define AGENT_ORDER_PREFIX "backend/"
#define AGENT_ORDER_KEY_MAX (MODEL_KEY_MAX + MODEL_NAME_MAX + 16)
void agent_order_key(const char *node, const char *key, char buf[AGENT_ORDER_KEY_MAX]);
/* A backend that an operator named. */
struct agent_named {
	struct own_backend *own;
	const struct route_backend *other; /* instead, if it is another node's */
	char node[MODEL_NAME_MAX];
	char key[MODEL_KEY_MAX];
};
/* -ENOENT: there is none, but *ret_named has its name. */
int agent_backend_find(struct agent *a, const char *spec, struct agent_named *ret_named,
		       struct err *e);
/* Gives a backend that a command adds its name and its defaults. s may be NULL. */
void agent_backend_complete(const struct agent *a, struct model_backend *b,
			    const struct model_service *s);
/* A checked one gets its token and its place, and its check begins; its record is still to be written. */
int agent_backend_begin(struct agent *a, const struct model_backend *b,
			struct own_backend **ret_own);
/* Writes the node's name and the key of "[NODE/]SERVICE/ADDR:PORT". -EINVAL. */
int agent_backend_spec(const struct agent *a, const char *spec, char ret_node[MODEL_NAME_MAX],
		       char ret_key[MODEL_KEY_MAX], struct err *e);
/* If a drain was taken back or given an expiry, perhaps on another node, then agent_backend_orders() clears the backend's own
 * is_draining, which cannot expire. */
void agent_backend_order_changed(struct agent *a, const char *override);
void agent_backend_orders(struct agent *a);
void agent_weight_set(struct model_backend *b, uint16_t weight); /* on an operator's order */
/* Moves the backends with follows_host whose address this machine has lost. Call it at each health tick. */
void agent_backends_follow_host(struct agent *a);

/* ---- drain.c: adds a drain to the set, with its countdown if it is timed. */
struct agent_change_one *agent_change_drain(struct agent_changes *c, const char *key,
					    const struct agent_order *order);

/* ---- filters.c: service NULL: on all lists, "": on that of every service; verb 0: either. */
size_t agent_filters_count(const struct agent *a, const char *service, uint8_t verb);
/* The filter in force that `m` would replace, or NULL. */
const struct fact *agent_filter_find(const struct agent *a, const struct model_filter *m);

/* ---- node.c: finds another node that is down or already removed, by its name or id */
int agent_find_removable(const struct agent *a, const char *name, struct gossip_member *m,
			 struct err *e);

#endif
