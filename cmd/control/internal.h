/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/control/internal.h - what the parts of the control socket share. For cmd/control/ and its tests. */
#ifndef CMD_CONTROL_INTERNAL_H
#define CMD_CONTROL_INTERNAL_H

#include <sys/un.h>

#include "cmd/control/server.h"
#include "cmd/rpc/method_table.h"
#include "cmd/rpc/wire.h"
#include "edge/agent/flows/flows.h"

/* ---- socket.c */
#define CTL_BACKLOG 16
struct ctl_socket { /* only this very file is removed */
	dev_t dev;
	ino_t ino;
	gid_t gid; /* of the group that may write, if has_group */
	bool has_group;
	char path[sizeof(((struct sockaddr_un *)0)->sun_path)];
};
int ctl_socket_open(const struct ctl_config *cfg, struct ctl_socket *ret_file, int *ret_fd,
		    struct err *e);
void ctl_socket_remove(const struct ctl_socket *file);

/* ---- snapshot.c */
struct ctl_use { /* what this region's routes make of a backend: the best over its families */
	const struct route_entry *entry; /* both NULL unless is_known */
	const struct route_choice *choice;
	bool is_known, is_usable;
	bool has_quic_id; /* ctl_look.quic_id is computed */
	bool is_left_out; /* by ctl_look_limit() */
};
struct ctl_look { /* everything that the looking methods read, gathered once a call */
	const struct ctl_config *cfg;
	struct agent_view v;
	uint64_t now_ms, unix_ms;
	struct ctl_use *use;			 /* by view backend index */
	size_t *by_service;			 /* view backend indexes in order of service name */
	const struct route_node **by_id;	 /* nodes of the view in order of id */
	uint32_t *quic_id;			 /* by view backend index, edge/route/quic_id.h */
	uid_t uid;				 /* who asks */
	const struct agent_flows_request *flows; /* counted for this call, or NULL */
	bool *ret_is_doubtful; /* set where the answer is wrong if the maps were written meanwhile */
};
int ctl_look_begin(const struct ctl_config *cfg, struct ctl_look *ret_look); /* -ENOMEM */
void ctl_look_end(struct ctl_look *l);
/* The backends of a service: l->by_service[*ret_first .. + count). */
size_t ctl_look_service(const struct ctl_look *l, const char *service, size_t *ret_first);
/* Leaves out all but `limit` backends (0 = no limit), and prefers those that are not healthy or not usable. With verb "region", it keeps what the
 * metrics need: the first backends of this region, and the first local ones that have had flows. */
void ctl_look_limit(const struct ctl_look *l, const struct ctl_args *a, uint64_t limit);
/* How many of the view's services a result lists. */
size_t ctl_look_service_limit(const struct ctl_look *l, const struct ctl_args *a);
/* "passing", "warning", "failing" or "unknown" */
const char *ctl_look_health(const struct ctl_look *l, size_t backend_idx);
void ctl_put_bgp(const struct ctl_look *l, size_t limit, struct ctl_out *o); /* of VIPs; 0 = all */
bool ctl_is_self(const struct ctl_look *l, const struct node_id *id);
const struct route_node *ctl_look_node(const struct ctl_look *l,
				       const struct node_id *id); /* or NULL */

void ctl_put_unheard(const struct route_view *v, struct ctl_out *o);

/* problem_output.c: "problems" and "problem_list", with the affected services. */
void ctl_put_problem_list(const struct ctl_look *l, const struct problem_list *p,
			  struct ctl_out *o);

/* outcomes.c: the key "outcomes" into the open map. */
void ctl_put_service_outcomes(const struct ctl_look *l, const char *service, struct ctl_out *o);
void ctl_put_backend_outcomes(const struct ctl_look *l, const struct route_backend *b,
			      struct ctl_out *o);

/* drains.c */
void ctl_put_drained(const struct route_node *n, struct ctl_out *o); /* n may be NULL */
void ctl_put_drains(const struct ctl_look *l, struct ctl_out *o);

/* regions.c: "regions": [...] into the open map. */
void ctl_put_regions(const struct ctl_look *l, struct ctl_out *o);

/* Parts that status and the lists share: "services": [...], "backends": [...] into the open map. */
void ctl_put_services(const struct ctl_look *l, size_t count, struct ctl_out *o);
/* Puts the nodes with this name, or all for NULL, and returns their number. */
size_t ctl_put_nodes(const struct ctl_look *l, const char *name, struct ctl_out *o);
void ctl_put_service(const struct ctl_look *l, size_t service_idx, struct ctl_out *o);
void ctl_put_backend(const struct ctl_look *l, size_t backend_idx, struct ctl_out *o);
const struct model_service *ctl_find_service(const struct route_view *v, const char *name,
					     size_t *ret_idx); /* or NULL */
/* The key "share": the choice's part of the new flows, and the causes. */
void ctl_put_share(const struct route_view *v, const struct route_entry *en,
		   const struct route_choice *ch, struct ctl_out *o);
void ctl_put_backends(const struct ctl_look *l, const char *service, struct ctl_out *o);
/* The index of "[NODE/]SERVICE/ADDR:PORT" in the view, or SIZE_MAX. */
size_t ctl_find_backend(const struct ctl_look *l, const char *spec);
/* Appends the port to "[NODE/]SERVICE/ADDR" if exactly one backend fits. */
void ctl_complete_spec(struct agent *agent, char spec[CTL_SPEC_MAX]);
void ctl_put_gossip_counters(const struct ctl_look *l, struct ctl_out *o);

/* ---- peer.c: a request, which may be answered later and outlives its client. The handler that takes it ends it once, by
 * ctl_ask_end() or ctl_ask_refuse(). */
struct ctl_ask;
/* The open map of the result; NULL: nobody waits any more, end it all the same. */
struct ctl_out *ctl_ask_begin(struct ctl_ask *ask);
void ctl_ask_end(struct ctl_ask *ask);
void ctl_ask_text(struct ctl_ask *ask, const char *text); /* ends it with the result {text} */
/* The request for the agent, without its callback. Its receipt belongs to `ask`. */
struct agent_request ctl_ask_request(struct ctl_ask *ask, const struct ctl_args *a);
void ctl_put_receipt(struct ctl_out *o, const struct agent_receipt *r);
void ctl_key_change(struct ctl_out *o, const char *key, uint32_t id); /* nil for 0 */
void ctl_ask_refuse(struct ctl_ask *ask, int err, const char *text);
const struct ctl_config *ctl_ask_config(const struct ctl_ask *ask); /* NULL: nobody waits */
/* An operator has changed something, or could not. */
void ctl_ask_log(const struct ctl_ask *ask, int status);
/* Identifies the client as the owner of a capture, which ends with the connection. */
const void *ctl_ask_client(const struct ctl_ask *ask);

/* ---- child.c. fn runs in a child process, which has a copy of everything: it packs one value, or fails with e set.
 * end_cb is called once, in the loop. -EBUSY: enough are at work. */
#define CTL_CHILD_S 25 /* less than a client waits */
struct ctl_child;
struct ctl_child_end {
	int code; /* 0, or negative errno */
	const char *text, *value;
	size_t bytes;
	bool is_doubtful;
};
typedef int (*ctl_child_fn)(struct ctl_out *o, bool *ret_is_doubtful, void *arg, struct err *e);
typedef void (*ctl_child_cb)(const struct ctl_child_end *end, void *arg);
int ctl_child_start(uv_loop_t *uv, ctl_child_fn fn, void *fn_arg, ctl_child_cb end_cb, void *arg,
		    struct ctl_child **ret_child, struct err *e);
/* Nobody waits for it any more. end_cb is called all the same, soon. */
void ctl_child_kill(struct ctl_child *c);

/* ---- the handlers of cmd/rpc/method_table.h */
/* Fills the open map of the result. Returns 0, or a negative errno with e set. */
typedef int ctl_look_fn(const struct ctl_look *l, const struct ctl_args *a, struct ctl_out *o,
			struct err *e);
typedef ctl_look_fn ctl_counted_fn, ctl_forked_fn;
/* Returns 0 if it has taken the request. Otherwise the caller refuses the request with e. */
typedef int ctl_async_fn(const struct ctl_args *a, struct ctl_ask *ask, struct err *e);
/* Returns 0 if q->cb has been called, or will be called once. Otherwise it sets e. *q is valid only during the call. */
typedef int ctl_change_fn(struct agent *agent, const struct ctl_args *a,
			  const struct agent_request *q, struct err *e);
#define CTL_DECLARE(name, access, kind, handler, needs, optional) ctl_##kind##_fn handler;
CTL_METHODS(CTL_DECLARE)
#undef CTL_DECLARE

/* ---- flows.c */
struct agent_backend_flows ctl_flows_key(const struct route_view *v, size_t backend_idx);
int ctl_flows_cmp(const void *x, const void *y); /* the order of the keys in ctl_look.flows */
/* The counts of a backend into the open map, if the call asked for counts. */
void ctl_put_flows(const struct ctl_look *l, size_t backend_idx, struct ctl_out *o);

/* ---- counted.c: takes the request as a ctl_async_fn does, and calls put when the flows are counted. */
int ctl_flows_look(ctl_counted_fn *put, const struct ctl_args *a, struct ctl_ask *ask,
		   struct err *e);

#endif
