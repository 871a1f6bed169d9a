/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/agent/link/link.h - the connection to edgefwd: VIP routes, WireGuard peers, traces. For edge/agent/ alone. */
#ifndef EDGE_AGENT_LINK_LINK_H
#define EDGE_AGENT_LINK_LINK_H

#include "edge/agent/maps/maps.h"
#include "edge/model/removal.h"
#include "edge/route/damping.h"

/* What is known of the flows of a service that has no usable backend. */
enum linger_state {
	LINGER_UNCOUNTED, /* its VIPs stay announced if they are */
	LINGER_FLOWS,
	LINGER_OVER,
};

struct service_linger {
	uint8_t state;	  /* enum linger_state */
	uint8_t unknowns; /* counts without a result, while it is LINGER_UNCOUNTED */
};

struct agent_forwarder {
	struct service_linger linger[DP_SVC_MAX]; /* by service index */
	bool has_counted; /* a count has ended since the maps were first written */
	bool is_vip_begun; /* the first VIP list of this connection is being sent (after SYNC_BEGIN) */
	bool is_vip_synced; /* it was sent completely */
	bool is_refused;    /* edgefwd refused a request: all are sent again at retry_ms */
	uint64_t retry_ms;  /* 0 = nothing to send again */
	uint64_t asked_ms;  /* when edgefwd was last asked for its problems */
};

struct agent_bgp {
	struct bgp_daemon daemon;
	bool is_used;	     /* as in struct model_bgp */
	struct bgp_vip *vip; /* those in this edge's prefixes, sorted */
	size_t count, next;  /* the round has reached vip[next] */
	uint32_t ticks;
	uint32_t asking;  /* the connection that has an unanswered request, or 0 */
	uint64_t down_ms; /* since when a session is down, or 0 */
};

#define AGENT_TRACES_MAX 8 /* under way at a time */
struct pending_trace {
	agent_trace_cb cb; /* NULL: this entry is free */
	void *arg;
	uint32_t seq; /* of the request to edgefwd */
	uint64_t until_ms;
};

struct agent_diagnostics {
	struct dp_ctl *ctl; /* mapped; NULL = no maps */
	struct capture *capture;
	const void *capture_owner;
	uint64_t capture_ms; /* when it began */
	struct pending_trace trace[AGENT_TRACES_MAX];
	uint32_t last_trace;
};

/* A region is deserted if it has a drained edge, and no edge that attracts clients. */
struct agent_edge_drain {
	enum route_offer limit;		/* agent_drain_limit() at the last computation */
	enum route_offer delayed_limit; /* applies instead, until delayed_until_ms */
	uint64_t delayed_until_ms;
	uint32_t edges;	    /* a checksum of all edges, when `deserters` was computed */
	uint32_t deserters; /* a checksum of the drained edges of all deserted regions */
	bool is_deserted;   /* this node's region is */
};

struct agent_ephemeral {
	bool is_due;	      /* a member's state has changed */
	uint64_t met_ms;      /* when another member was first heard; 0 = not yet */
	uint64_t cut_off_ms;  /* when this node was last cut off from all others */
	uint64_t searched_ms; /* agent.record_ms at the last search for records without a member */
	uint64_t return_ms;   /* of the next attempt to return; 0 = none is needed */
	struct problem_list failure; /* of the last attempt, while another one is needed */
};

struct link_state {
	struct agent_ephemeral ephemeral;
	struct fwd *fwd;
	bool is_fwd_up;
	uint32_t connections; /* made so far */
	/* Gets the replies to FWD_HOLD. */
	void (*hold_reply_cb)(struct agent *a, const struct fwd_msg *request,
			      const struct fwd_msg *reply);
	/* Of the edgefwd that connected last. */
	char fwd_text[AGENT_TEXT_MAX];	  /* the state of the connection */
	struct ip_addr refused_vip;	  /* the subject of vip_text; zero for a WireGuard peer */
	struct problem_list fwd_problems; /* the last complete report of edgefwd */
	struct problem_list fwd_arriving; /* its next report */
	char vip_text[AGENT_TEXT_MAX];	  /* the last refusal of a VIP or peer */
	uint32_t map_id[DP_FD_COUNT];	  /* of the maps that edgefwd has passed */
	bool has_meta;			  /* XDP programs can leave metadata for TC programs */
	struct agent_vip *vip;		  /* announced, sorted */
	size_t vip_count;
	struct agent_vip *candidate; /* all that this edge could announce, sorted */
	size_t candidate_count;
	struct agent_forwarder forwarder;
	struct agent_diagnostics diagnostics;
	struct agent_peers *peers;
	struct agent_bgp bgp;
	struct agent_edge_drain drain;
};

/* ---- connection.c */
int agent_link_open(struct agent *a, struct err *e);
void agent_link_close(struct agent *a);

/* ---- ephemeral.c */
void agent_ephemeral_update(struct agent *a); /* if it is due; not inside an event */
void agent_ephemeral_tick(struct agent *a);

/* ---- forwarder.c */
int agent_fwd_ask(struct agent *a, struct fwd_msg *msg); /* -EAGAIN and others: not sent */
void agent_fwd_reply(const struct fwd_msg *request, const struct fwd_msg *reply, void *arg);
void agent_fwd_tick(struct agent *a);
void agent_fwd_grow(struct agent *a); /* asks for larger maps if they are due */

/* ---- drain.c */
enum route_offer agent_drain_limit(struct agent *a); /* the best offer that drains allow */
void agent_drain_follow(struct agent *a);	     /* after each change of the view */

/* ---- announce.c */
void agent_fwd_announce(struct agent *a);
bool agent_fwd_announces(const struct agent *a, const struct ip_addr *vip);
bool agent_fwd_has_route(const struct agent *a, struct ip_prefix to);
/* The route by which clients reach a VIP: the longest prefix that is announced as a whole, or else the VIP's own. */
struct ip_prefix agent_fwd_route_for(const struct agent *a, const struct ip_addr *vip);
/* Since when does this edge announce all of the service's VIPs that it may? 0: it may announce none. UINT64_MAX: not yet. */
uint64_t agent_fwd_announced_ms(const struct agent *a, const struct model_service *s);
bool agent_fwd_is_leaving(struct agent *a); /* it is drained, and its routes have yet to follow */
/* The VIPs of a service without a usable backend linger, with the worse metric, while it has flows.
 * Returns the service's index if its flows are to be counted, else 0. */
uint32_t agent_linger_svc(const struct agent *a, const struct route_entry *en);
/* May this unused backend have flows that this edge can reach? */
bool agent_linger_may_hold(const struct route_view *v, const struct route_choice *c);
/* is_known: every backend's count is. */
void agent_linger_counted(struct agent *a, uint32_t svc_idx, bool has_flows, bool is_known);
/* A new connection: all VIPs are told again. */
void agent_fwd_forget(struct agent *a);
/* VIPs again, if edgefwd refused some, or had no room. */
void agent_fwd_retry(struct agent *a);

/* ---- WireGuard peers, where it is managed: peers.h names the files */
int agent_peers_open(struct agent *a);
void agent_peers_write(struct agent *a);
void agent_peers_answered(struct agent *a, const struct fwd_msg *request, bool is_refused);
void agent_peers_tick(struct agent *a);
void agent_peers_again(
	struct agent *a); /* a new connection: all are told again, also who has gone meanwhile */
void agent_peers_close(struct agent *a);
bool agent_peers_are_missed(const struct agent *a); /* known only from the file, or lost with it */
void agent_peers_removals_changed(struct agent *a);
/* What the removal record of this node should name, so that its machine stays out. */
struct model_removal agent_peers_removal(const struct agent *a, const struct node_id *id);
/* Adds the refused claims. is_local: those that conflict with this node's own networks, else the others. */
void agent_peer_conflicts(const struct agent *a, bool is_local, struct problem_list *l);

/* ---- bgp.c */
/* May the BGP daemon still export a route that edgefwd makes for a VIP? A covering route does not count. */
bool agent_bgp_may_export(const struct agent *a);
void agent_bgp_tick(struct agent *a);
void agent_bgp_reply(struct agent *a, const struct fwd_msg *reply);

/* ---- diagnostics.c */
void agent_diagnostics_maps(struct agent *a); /* there are new maps */
void agent_diagnostics_no_maps(struct agent *a);
void agent_trace_reply(struct agent *a, const struct fwd_msg *request, const struct fwd_msg *reply);
void agent_traces_fail(struct agent *a, uint64_t now_ms, const char *text);
void agent_diagnostics_close(struct agent *a);

#endif
