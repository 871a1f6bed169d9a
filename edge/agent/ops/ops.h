/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/agent/ops/ops.h - operators' verbs: what they share. The verbs are in agent.h. For edge/agent/ alone. */
#ifndef EDGE_AGENT_OPS_OPS_H
#define EDGE_AGENT_OPS_OPS_H

#include "edge/agent/compute/compute.h"
#include "edge/agent/ops/engines.h"
#include "edge/agent/regions/regions.h"

struct agent_op {	     /* one operator's write: answered when the store has it */
	struct agent *agent; /* NULL: answered and cancelled, only to be freed */
	agent_cb cb;
	void *arg;
	char text[2 * AGENT_TEXT_MAX]; /* warning, or what was done */
	char key[MODEL_KEY_MAX];
	uint8_t kind;
	bool is_unstored; /* waits for the event that brings its record */
	TAILQ_ENTRY(agent_op) link;
};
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
	size_t unstored_count;	     /* of these, is_unstored: mostly none, or the last */
	struct ip_addr main_addr[2]; /* of this machine, for IPv4 and IPv6; kept until it is lost */
	uint64_t follow_after_ms;    /* agent_backends_follow_host() rests until then */
	bool has_order_gone;	     /* of a backend of ours: own_backend.is_order_gone */
	uint64_t sweep_ms;	     /* when the next sweep is due; 0 before the first tick */
	bool has_removed_node; /* whose slots are swept at once, so that `node restore` revives no lease */
	bool are_weights_obeyed;	 /* no weight order has arrived since they were read */
	char files_text[AGENT_TEXT_MAX]; /* what is wrong with files that declare backends */
	struct agent_engine engine[AGENT_ENGINES_MAX];
	bool has_no_containers; /* discovery is off, and its backends are removed */
};

/* ---- ops.c */
void agent_ops_cancel(struct agent *a);
/* The write that waits for this record's event, or NULL; agent_ops_stored(status, op) must follow. */
struct agent_op *agent_ops_claim(struct agent *a, const struct record *r);
void agent_ops_stored(int status, void *op);
/* Put (value) or delete (NULL): into the core, to the store, then out; then the operator hears `text`.
 * On failure nothing has changed, and the operator has heard that. */
int agent_ops_commit(struct agent *a, uint8_t kind, const char *key, const uint8_t *value, int len,
		     const char *text, agent_cb cb, void *arg);
/* Why a deletion failed. */
const char *agent_ops_del_error(int err);
/* A deletion that follows a successful agent_ops_commit() has failed: the pending answer for `arg` says `what` and why. */
void agent_ops_note(struct agent *a, const void *arg, const char *what, int err);
__attribute__((format(printf, 4, 5))) void agent_ops_refuse(agent_cb cb, void *arg, int err,
							    const char *fmt, ...);
/* Checks are made against what is known now, not against what the last computation saw. */
void agent_ops_refresh(struct agent *a);

/* ---- service.c */
/* By itself, not beside others. */
/* shared_ports.c; part of the next one */
int agent_shared_ports_check(const struct agent *a, const struct model_service *s, struct err *e);
int agent_service_check(const struct agent *a, const struct model_service *s, struct err *e);
/* A new one, beside all that there are. */
int agent_service_check_new(const struct agent *a, const struct model_service *s, struct err *e);
/* -EEXIST: both have a VIP with one port. */
int agent_service_clash(const struct model_service *s, const struct model_service *other,
			struct err *e);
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
uint64_t agent_slot_choose(struct agent *a); /* for a new lease of this node */
void agent_slots_tick(struct agent *a);

/* ---- edit.c */
/* These two compute and check the result of an edit, and change nothing. The first returns 1 if the service would differ. */
int agent_service_try_edit(struct agent *a, const struct agent_service_edit *edit,
			   struct model_declared *d, struct err *e);
int agent_backend_try_edit(const struct own_backend *o, const struct agent_backend_edit *edit,
			   const struct model_service *s, struct model_backend *b, struct err *e);
/* Applies the weights that other nodes have ordered for this node's backends. */
void agent_weight_orders(struct agent *a);

/* ---- backend.c */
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
int agent_backend_commit(struct own_backend *o, const char *text, agent_cb cb, void *arg);
/* Checks a new one beside those that there are, and completes its name and watch. s may be NULL. */
int agent_backend_check_new(struct agent *a, struct model_backend *b, const struct model_service *s,
			    struct err *e);
/* Has the service a VIP and ports for it? */
int agent_backend_fits(const struct model_backend *b, const struct model_service *s, struct err *e);
/* By itself, not beside others. service NULL: there is none. */
int agent_backend_check(struct agent *a, const struct model_backend *b,
			const struct model_service *s, struct err *e);
/* It names a part of the ports or a QUIC id: only two such can clash. */
bool agent_backend_has_claim(const struct model_backend *b);
/* -EINVAL, -EEXIST: it is in the way of another backend of its service, on the node of that name. */
int agent_backend_clash(const struct agent *a, const struct model_backend *b,
			const struct model_backend *has, const char *node, struct err *e);
int agent_backend_clash_in_mesh(const struct agent *a, const struct model_backend *b,
				struct err *e);
/* A checked one gets its token and its place, and its check begins; its record is still to be written. */
int agent_backend_begin(struct agent *a, const struct model_backend *b,
			struct own_backend **ret_own, struct err *e);

/* It is removed: its health goes with it, and an order to drain. An error: the order stays. */
int agent_backend_forget(struct agent *a, const char *key);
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

/* ---- drain.c: writes a timed drain's countdown, and encodes the override for the caller to write. Returns its length. */
int agent_drain_begin(struct agent *a, const char *key, const struct agent_order *order,
		      uint8_t buf[RECORD_VALUE_MAX]);

/* ---- apply.c: its record's value; the length, or negative. */
int agent_declared_encode(const struct model_declared *d, uint8_t buf[RECORD_VALUE_MAX]);
const char *agent_declared_key(const struct model_declared *d, char key[MODEL_KEY_MAX]);

/* ---- filters.c: service NULL: on all lists, "": on that of every service; verb 0: either. */
size_t agent_filters_count(const struct agent *a, const char *service, uint8_t verb);

/* ---- policy.c. -ENOENT: the region of a new or changed dial has no node. A mistyped name would drain nothing. */
int agent_dials_check(const struct agent *a, const struct model_service *s, struct err *e);

/* ---- node.c: finds another node that is down or already removed, by its name or id */
int agent_find_removable(const struct agent *a, const char *name, struct gossip_member *m,
			 struct err *e);

#endif
