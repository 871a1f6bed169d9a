/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/agent/flows/flows.h - open flows of any node's backends, and the progress of drains (docs/design/wire-format.md, "Flow counts").
 *
 * Counts are not gossiped. The node that an operator asks sends a query to the backend's node, which walks its flow table.
 * Callbacks run once, from the event loop and never inside the call that takes them. When the agent closes, they run with
 * what is known by then.
 */
#ifndef EDGE_AGENT_FLOWS_FLOWS_H
#define EDGE_AGENT_FLOWS_FLOWS_H

#include "edge/agent/agent.h"
#include "edge/model/flow_query.h"
#include "edge/model/outcomes.h"

/* A direct message from another node: a query, the reply to one, or outcome reports. */
void agent_flows_recv(struct agent *a, const struct node_id *sender, const struct gossip_addr *from,
		      const uint8_t *payload, size_t len);

struct agent_backend_flows {
	struct node_id node;
	uint32_t token;
	struct flow_count count;
};
struct agent_flows_request {
	struct agent_backend_flows *backend; /* borrowed until the callback; ordered by node */
	size_t backend_count;
	uint32_t max_age_ms; /* 0: count now */
	uint32_t timeout_ms; /* counts that have not arrived by then stay unknown */
};
/* Fills in the counts, then calls cb. -ENOMEM: cb is not called. */
int agent_flows_count(struct agent *a, const struct agent_flows_request *request,
		      void (*cb)(void *arg), void *arg);

/* What the end of a drain waits for. */
struct agent_drain_progress {
	bool is_drained;	 /* false: it was undrained or removed, or the drain expired */
	struct flow_count flows; /* of the drained backends together */
	const char *flows_text;	 /* why they are unknown, or were not counted; else "" */
	const struct agent_drain_edge {
		char name[MODEL_NAME_MAX];
		const char *why; /* "is headless" */
	} * edge;		 /* that may still send new flows */
	size_t edge_count;
	const struct route_view *view;
};
struct agent_drain_request {
	const char *spec; /* of a backend, [NODE/]SERVICE/ADDR:PORT; NULL: a node */
	const char *node;
	bool asks_edges;
	bool is_edge_only; /* only the node's announcements matter */
};
/* `progress` is valid during the call. */
typedef void (*agent_drain_cb)(const struct agent_drain_progress *progress, void *arg);
/* -EINVAL, -ENOMEM: cb is not called. */
int agent_drain_progress(struct agent *a, const struct agent_drain_request *request,
			 agent_drain_cb cb, void *arg, struct err *e);

/* agent_node_rm(), unless this node may be cut off or another node still hears that node. The order needs an author and a
 * reason. cb may run inside the call, and does not run if the call fails. */
int agent_node_rm_checked(struct agent *a, const char *name, const struct agent_order *order,
			  const struct agent_request *q, struct err *e);

/* ---- read.c: sends one request of the control socket to other nodes, and collects their replies */
#define AGENT_READ_BYTES_MAX (48u << 20) /* of all replies together */
struct agent_read_reply {
	struct node_id id;
	char name[MODEL_NAME_MAX], region[MODEL_NAME_MAX];
	/* 0, or one of the errors that cmd/control/remote.c explains */
	int status;
	uint8_t *data;
	size_t bytes;
};
struct agent_read_request {
	const char *node; /* NULL = all; this node then comes first */
	const void *data;
	size_t bytes;
	enum flow_rights rights;
	uint32_t timeout_ms;
};
/* The replies are valid during the call. */
typedef void agent_read_cb(const struct agent_read_reply *reply, size_t count, void *arg);
/* -ENOENT, -EBUSY, -EMSGSIZE, -ENOMEM: cb is not called. */
int agent_read(struct agent *a, const struct agent_read_request *request, agent_read_cb *cb,
	       void *arg, struct err *e);

/* ---- read_jobs.c: the other node's side */
struct agent_read_job {
	uint64_t number;
	const uint8_t *data;
	size_t bytes;
	enum flow_rights rights;
	bool is_from_writer; /* `service_writers` includes the node that asks */
};
/* It calls agent_read_answer() once, during the call or later. With NULL data, the asker repeats its request later. */
typedef void agent_read_server(const struct agent_read_job *job, void *arg);
void agent_read_set_server(struct agent *a, agent_read_server *server, void *arg); /* or NULL */
void agent_read_answer(struct agent *a, uint64_t number, const void *data, size_t bytes);

/* ---- recent.c: the outcomes that workers have reported */
#define AGENT_HISTORY_MINUTES 60
struct agent_figures {
	uint64_t flows, answered, refused;
	uint64_t dropped;	 /* by edges; `flows` includes them */
	uint32_t p50_us, p99_us; /* of the reply time; 0 = no sample */
};
/* The last 40 to 60 s of a backend. With node NULL and token 0, those of the whole service. */
struct agent_figures agent_recent(const struct agent *a, const char *service,
				  const struct node_id *node, uint32_t token);
/* The current minute comes last. False: the service had no traffic. */
bool agent_history(const struct agent *a, const char *service,
		   struct agent_figures ret_minute[AGENT_HISTORY_MINUTES]);
/* The totals of a backend, or NULL if it is on another node. */
const struct model_outcomes *agent_own_outcomes(const struct agent *a, const struct node_id *node,
						uint32_t token);
/* For a backend that has such outcomes. */
struct dp_limit_stat agent_own_limit(const struct agent *a, uint32_t token);

#endif
