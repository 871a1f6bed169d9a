/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/agent/flows/internal.h - what the parts of edge/agent/flows share, and what the agent's shell calls. */
#ifndef EDGE_AGENT_FLOWS_INTERNAL_H
#define EDGE_AGENT_FLOWS_INTERNAL_H

#include "edge/agent/flows/flows.h"
#include "edge/agent/flows/trend.h"
#include "edge/agent/ops/ops.h"
#include "edge/model/traffic_report.h"

struct agent_census {
	struct census_work *running, *last; /* either may be NULL */
	uint64_t next_ms;		    /* no walk begins earlier */
	uint64_t list_until_ms;		    /* walks list the flows until then */
	uint64_t tcp_until_ms;		    /* and all connections until then */
	uint64_t uses_until_ms;		    /* walks count the flows by target until then */
};

struct agent_surveys {
	LIST_HEAD(, survey) open;
	struct silent_node *silent; /* at most GOSSIP_MEMBERS_MAX */
	uv_timer_t timer;
};

struct agent_recent {
	struct recent_series *series;
	struct edge_counts *dropped; /* by this edge and not yet reported, oldest first */
	uint32_t dropped_due;	     /* how many of these belong to the current round */
	uint64_t expired_slice, round_ms;
	uint32_t next_slot; /* of the backend to report next; DP_LOCAL_MAX between rounds */
	uint32_t datagrams; /* sent, less the allowance of each tick since */
};

struct agent_traffic {
	struct traffic_series *series;
	struct traffic_sender *senders;
	/* This node's walk through the counters of the backends. */
	struct traffic_counter *counters;
	struct traffic_due *due; /* its reports, which are sent when the walk has ended */
	bool is_walking;
	uint64_t walk;	   /* how many have begun */
	size_t next_entry; /* of the routes */
	/* Packets of this walk: those that entered here for local backends, all orphans, and those of services with a local backend. */
	uint64_t entered, orphans, own_orphans;
	struct traffic_exits {
		uint64_t from_here, passed_on;
	} exits; /* sums of exit reasons, as last read */
	uint64_t ended_ms;
	uint32_t span_ms; /* between the ends of the last two walks */
};

struct agent_drops {
	struct service_drops *services;
	uint64_t tick; /* counts from when the maps were opened */
};

#define READ_JOBS_MAX 32
struct agent_reads {
	agent_read_server *server; /* or NULL */
	void *server_arg;
	struct read_job {
		uint64_t number; /* 0 = the slot is free */
		struct node_id asker;
		uint64_t query_id, asked_ms;
		bool is_answered, is_sent; /* the latter: up to its last piece */
		uint16_t error;
		uint8_t *packed; /* the compressed reply */
		size_t packed_bytes, whole_bytes;
	} job[READ_JOBS_MAX];
	uint64_t last_number;
	size_t asking, asking_readers, asking_bytes; /* of this node's own open reads */
};

struct flows_state {
	struct agent_reads reads;
	struct agent_drops drops;
	struct agent_recent recent;
	struct agent_traffic traffic;
	struct trend *trends;
	bool is_guarded; /* some node is judging a change, so a round begins in every tick */
	struct agent_census census;
	struct agent_surveys surveys;
	uint64_t linger_due_ms; /* linger.c: the next count; UINT64_MAX = one is under way */
	bool is_listing;	/* distant.c: a round of queries is under way */
};

/* ---- reply.c: this node's side of a query */
#define HEARD_PREFIX "heard/" /* with a node id, in place of a drain: is that node up? */
void agent_census_close(struct agent *a);
void agent_census_tick(struct agent *a);	/* frees a list that nobody asks for */
void agent_census_find_vacant(struct agent *a); /* among the backends without pods */
/* Replies at once. If the last walk through the flow table is too old, it starts one and the reply is "pending". */
void agent_flows_reply(struct agent *a, const struct node_id *asker,
		       const struct flow_message *query, struct flow_message *ret_reply);
/* Does this node's view have the drain with this override key? */
bool agent_drain_is_in_view(struct agent *a, const char *drain);

/* ---- read_jobs.c: this node's side of a read */
void agent_read_piece(struct agent *a, const struct node_id *asker,
		      const struct flow_message *query, struct flow_message *ret_reply);
void agent_read_expire(struct agent *a); /* frees everything if the agent is closing */

/* ---- cut.c */
struct census_use;
/* Has the service lost an address or a port? */
bool agent_service_shrinks(const struct model_service *was, const struct model_service *is);
/* The services that a change adds, followed by an empty one. The caller frees them. NULL: no memory. */
struct model_service *agent_added_services(const struct history_entry *e);
/* The first added service on an address and port of `was`, or else the empty one. */
const struct model_service *agent_service_heir(const struct model_service *added,
					       const struct model_service *was);
struct flow_cut agent_cut_count(const struct agent *a, const struct history_entry *e,
				const struct census_use *uses);

/* ---- recent.c */
void agent_recent_tick(struct agent *a); /* every second */
void agent_recent_recv(struct agent *a, const struct node_id *sender, const uint8_t *payload,
		       size_t len);
void agent_recent_expire(struct agent *a); /* frees everything if the agent is closing */
/* This edge has dropped so many new flows. The next round reports them. */
void agent_recent_dropped(struct agent *a, const char *service, uint32_t flows);
void agent_recent_packets(struct agent *a, const char *service,
			  const struct outcome_packets *added);

/* ---- traffic_count.c: this node's traffic reports */
void agent_traffic_count(struct agent *a, bool is_new_round); /* every second */
/* Appends as many finished reports as fit. Returns their length. */
size_t agent_traffic_fill(struct agent *a, uint8_t *buf, size_t cap);
void agent_traffic_count_close(struct agent *a);

/* ---- traffic.c: the traffic reports of all nodes */
void agent_traffic_recv(struct agent *a, const struct node_id *sender, struct mp_reader *r);
void agent_traffic_expire(struct agent *a); /* frees everything if the agent is closing */

/* ---- drops.c */
void agent_drops_tick(struct agent *a);	  /* every second */
void agent_drops_expire(struct agent *a); /* frees everything if the agent is closing */
void agent_drops_problems(const struct agent *a, struct problem_list *l);

/* ---- linger.c: counts the flows of services without a usable backend, for their VIPs */
void agent_linger_tick(struct agent *a);

/* ---- distant.c: asks the rows' earlier owners in other regions to list their flows */
void agent_distant_tick(struct agent *a);

/* ---- direct.c: the way of queries and replies */
/* False: no edged of that node can be reached. */
bool agent_direct_addr(const struct agent *a, const struct node_id *id,
		       struct gossip_addr *ret_addr);
#define DIRECT_ENVELOPE_BYTES (2 + NODE_ID_BYTES)
/* Through the relay, if the tunnel is bypassed. The payload must then leave room for the envelope. */
void agent_direct_send(struct agent *a, const struct node_id *id, const struct gossip_addr *addr,
		       const uint8_t *payload, size_t len);
/* The query also searches for another relay, if the present one has stopped or a reply is overdue. */
void agent_direct_ask(struct agent *a, const struct node_id *id, const struct gossip_addr *addr,
		      const struct flow_message *query, bool is_overdue);

/* ---- survey.c: queries to many nodes, repeated until each has replied or its time is up */
struct survey_query {
	struct node_id node;
	struct flow_message message; /* the query; the reply once has_reply is set */
	bool has_reply;
	/* The survey's own. */
	bool is_over, is_pending;
	uint8_t tries; /* since the node last replied */
	uint64_t due_ms;
};
enum survey_step { SURVEY_WAIT, SURVEY_ASK_AGAIN, SURVEY_DONE };
struct survey_config {
	struct survey_query *query; /* borrowed until the callback; zero but for node and message */
	size_t query_count;
	uint32_t max_age_ms, timeout_ms;
	bool is_patient;      /* a silent node is asked until the timeout */
	bool awaits_recovery; /* a node that is not alive is asked when it is alive again */
	/* For replies in pieces, or NULL. It gets each reply to query i, and updates that query's message. */
	enum survey_step (*take)(size_t i, const struct flow_message *reply, void *arg);
	void (*cb)(void *arg);
	void *arg;
};
void agent_survey_reply(struct agent *a, const struct node_id *sender,
			const struct flow_message *reply);
void agent_surveys_close(struct agent *a);
int agent_survey_start(struct agent *a, const struct survey_config *cfg); /* -ENOMEM */

#endif
