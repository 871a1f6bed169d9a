/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/agent/backends/backends.h - this node's own backends. For edge/agent/ alone.
 *
 * tests/lib/layers.txt has the order in which the files of this folder may call each other.
 */
#ifndef EDGE_AGENT_BACKENDS_BACKENDS_H
#define EDGE_AGENT_BACKENDS_BACKENDS_H

#include "edge/agent/view/view.h"
#include "edge/health/containers.h"
#include "edge/health/guest.h"
#include "edge/health/process_watch.h"
#include "edge/ipc/client.h"
#include "edge/ipc/proxy.h"
#include "edge/maps/passive_signals.h"
#include "edge/maps/path_prober.h"
#include "edge/maps/writer.h"
#include "edge/model/container.h"
#include "edge/model/outcomes.h"
#include "edge/verdict/health.h"
#include "edge/verdict/load.h"

struct own_load {
	struct verdict_load estimate;
	uint64_t read_ms; /* of the following counters */
	struct dp_outcomes outcomes;
	struct dp_requests requests;
};

struct own_backend {
	struct model_backend model;
	char *file; /* that declares it; NULL: none, or not read since the start */
	struct model_health health;
	struct check *check;
	bool is_order_gone;	/* agent_backend_order_changed() */
	struct deliver_way way; /* if has_way */
	bool has_way;
	bool is_route_lost;	     /* the host has neither its address nor a route to it */
	uint64_t kept_until_ms;	     /* its connections stay until then despite that; or 0 */
	struct guest_state guest;    /* if way.ifindex */
	uint64_t guest_set_ms;	     /* agent_guest_set() */
	struct container container;  /* that has its address now; it may not be its own */
	uint64_t exhausted_until_ms; /* its outbound ports ran out */
	bool is_live;		     /* as last written to its slot of dp_local */
	bool is_watch_outside;	     /* it is known to watch no container's process */
	char *way_text;		     /* why there is no way to it; may be NULL */
	uint64_t detected_ns;	     /* when its health last changed: the signal's own time */
	uint64_t published_ns;	     /* when that was published */
	uint64_t changed_seq;	     /* of the record that did so */
	struct check_result checked; /* the check's latest report */
	struct watch *watch;
	struct node_port_tie *tie; /* node_ports.c; or NULL */
	struct own_pods *pods;	   /* pods.c; or NULL */
	bool are_ports_doubted;	   /* node_ports.c: kube-proxy may have given them away */
	uint64_t no_pods_ms;	   /* since when its Service has no pod here; or 0 */
	bool is_vacant;		   /* a count after that time has found no connection */
	bool is_process_gone;
	int proxy_error;     /* why edgeproxy lacks its ports; -ENOTCONN: it is not running */
	char watch_text[64]; /* why */
	/* These two are as the latest verdict saw them. */
	enum fault absence;
	enum model_container_health engine_health;
	struct own_port *port; /* ports.h; NULL until its slot is first written */
	size_t port_count;
	struct ip_addr check_addr; /* of the running check */
	uint16_t check_port;
	bool has_check_moved;  /* the service's ports now ask for another one */
	bool is_counting;      /* `seen` comes from the present maps */
	struct dp_pulse *seen; /* agent_own_seen(); NULL until its slot has had traffic */
	struct own_outcomes {
		struct model_outcomes all;	/* since edged started */
		struct model_outcomes reported; /* the part that other nodes were told */
	} * outcomes;				/* NULL until it has traffic */
	struct own_load *load;			/* NULL unless its service balances by load */
	uint64_t compared_ms;			/* when a sibling was last seen in doubt */
	uint32_t faulty_count;			/* of its siblings in this region */
	uint64_t slow_ms;			/* when its slow start began, 0 = it is over */
	uint64_t refusing_until_ms; /* its service has refused a client for lack of room */
	uint64_t unanswered_ms;	    /* its first request since the last reply; 0 = none */
	struct own_repliers {	    /* siblings.c: the siblings that have served flows */
		uint32_t count;
		uint32_t sibling_count; /* also of those that have served none */
		uint16_t ports;		/* a bit for each port on which any has */
		uint64_t departed_ms;	/* when their number last fell */
	} repliers;
	/* backends/history.c; enum model_health_was, MODEL_WAS_SAME = not known yet */
	struct own_past {
		uint8_t now, settled, was;
		uint64_t since_ms, until_ms;
	} past;
	uint8_t stop_count; /* the last container_entry.stop_count; 0 = none since the start */
	struct agent *agent;
	TAILQ_ENTRY(own_backend) link;
	/* dp_local may want other words, whatever a new plan says. */
	bool is_unwritten;
	bool is_on_trial;
	bool is_awake; /* agent_own_wake() */
	TAILQ_ENTRY(own_backend) awake;
	UT_hash_handle hh;	/* by key */
	UT_hash_handle by_addr; /* during a look at the ways */
	char key[];
};
TAILQ_HEAD(own_backends, own_backend);

struct token_slot {
	uint16_t use_count;	 /* of the last token given out */
	uint16_t sign_bytes;	 /* of its dp_pulse that are in use */
	uint32_t pulse_hash;	 /* at the latest tick */
	struct own_backend *own; /* NULL: it is free */
	uint64_t free_at_ms;
};

struct backends_state {
	struct own_backends own, own_awake;
	struct own_backend *own_by_key;
	size_t own_count;
	struct node_ports *node_ports; /* NULL until the first such backend or report */
	bool has_default_checks; /* the backends have followed the latest change of a service */
	struct token_slot slot[DP_LOCAL_MAX];
	uint32_t next_slot;
	uint32_t slot_end;	 /* all slots from here on are free */
	uint32_t turn_slot;	 /* the last one that was woken in turn */
	struct mapw *mapw;	 /* borrowed from maps/; NULL = no maps */
	struct signals *signals; /* NULL = no maps */
	struct path_prober prober;
	uint32_t idle_slot;    /* where agent_idle_look() goes on */
	uint64_t idle_next_ms; /* when its next round may begin */
	uint32_t health_ticks;
	uint32_t exam_count;		       /* ports under examination */
	uint32_t awake_count;		       /* of own_awake, at the latest tick */
	uint32_t inspections_left, looks_left; /* in this tick */
	uint32_t proxy_waited_ms;	       /* by agent_proxy_open_ports(), in this second */
	uint64_t sockets_next_ms;	       /* when agent_host_containers_look() is due */
	int proxy_fd;			       /* 0: not connected to edgeproxy */
	uint32_t proxy_tag;		       /* of the packets that edgeproxy admits */
	struct proxy_trailer proxy_said;       /* in its latest answer */
	bool is_proxy_exposed;		       /* by that answer, its ports admit everyone */
	size_t proxy_answer_count;	       /* of its rules */
	uint64_t proxy_answer_ms;
	bool knows_proxy_ports; /* it has answered, is absent, or was told to close all */
	bool is_proxy_due, is_proxy_empty; /* the rules may have changed; none were sent last */
	struct agent_nat {		   /* nat.c; link/ sets it for each connection to edgefwd */
		struct fwd *fwd;
		uint32_t unanswered_count;
	} nat;
	/* recall.c */
	bool is_recalling;	 /* own records are lost, other nodes have not shown them yet */
	uint64_t recalled_count; /* records since such a start */
	uint64_t poured_ms;	 /* when the last thousand was full */
	struct agent_ways {	 /* ways.c */
		int watch_fd;	 /* changes of routes and links */
		uv_poll_t watch;
		bool is_watching, is_look_due;
		uint64_t next_ms;
		uint64_t guests_next_ms; /* UINT64_MAX while guests.c looks */
		struct deliver_cache bridges;
	} ways;
	struct agent_ties { /* ties.c */
		struct containers *containers;
		bool is_needed; /* a backend has been behind a bridge, or has had UDP pods */
		uint64_t read_ms[CONTAINERS_DEPTHS];
		bool is_save_due; /* a backend's record may lack its container */
		bool is_map_due;
		int map_err;
	} ties;
};

/* A token's slot stays free for so long: no edge keeps a stale word for the old token longer. */
#define AGENT_TOKEN_REUSE_MS (10u * 60 * 1000)

/* ---- backends.c */
void agent_backends_open(struct agent *a);
/* A token that is free; agent_own_add() takes it. -ENOSPC. */
int agent_token_new(struct agent *a, uint32_t *ret_token);
/* Of one that is_from_file. */
const char *agent_own_file(const struct own_backend *o);
/* Could so many be added? */
bool agent_tokens_suffice(const struct agent *a, size_t count);
struct own_backend *agent_own_find(const struct agent *a, const char *key);
struct own_backend *agent_own_at(const struct agent *a, uint32_t slot); /* of a token; or NULL */
/* Ticks visit only backends that are awake. Call this when periodic work may have become necessary. */
void agent_own_wake(struct own_backend *o);
bool agent_own_is_host_container(const struct own_backend *o); /* labelled, on the host's network */
void agent_tokens_adopt(struct agent *a);
void agent_local_write(struct own_backend *o, const struct plan_state *plan);
void agent_local_stop(struct own_backend *o);	 /* ends the delivery at once */
void agent_own_unwritten(struct own_backend *o); /* its slot, for agent_locals_write() */
/* is_whole: of all of them, whatever has changed. */
void agent_locals_write(struct agent *a, const struct plan_state *plan, bool is_whole);
/* Writes its record anew from o->model. */
int agent_own_save(const struct own_backend *o);
/* The same, with the unknown fields of the record `from`. */
int agent_own_put(struct agent *a, const struct own_backend *own, const struct record *from,
		  bool is_urgent);

/* ---- ports.c */
const struct dp_pulse *agent_own_seen(const struct own_backend *o); /* at the latest reading */

/* ---- node_ports.c: watches the Kubernetes Service of a backend, in place of a process */
int agent_node_ports_tie(struct own_backend *o, watch_cb cb);
void agent_node_ports_untie(struct own_backend *o);
void agent_node_ports_reported(struct agent *a, bool is_listed);
void agent_node_ports_tick(struct agent *a); /* every SIGNAL_TICK_MS */
void agent_node_ports_close(struct agent *a);

/* ---- pods.c: call this with each report of edgekube */
void agent_pods_set(struct own_backend *o, const struct container_pods *list);

/* ---- nat.c */
void agent_nat_reply(struct agent *a, const struct fwd_msg *request, const struct fwd_msg *reply);

/* ---- lifecycle.c */
/* Takes the token, finds the way, starts the check. -EEXIST: its token's slot is taken. */
int agent_own_add(struct agent *a, const struct model_backend *b, const struct model_health *h,
		  struct own_backend **ret_own);
void agent_own_remove(struct agent *a, struct own_backend *o);
/* Another weight, part, check or watch, in place: its token, health and flows stay. */
void agent_own_change(struct own_backend *o, const struct model_backend *b);
void agent_backends_close(struct agent *a);
void agent_health_tick(struct agent *a); /* every SIGNAL_TICK_MS */

/* ---- ways.c */
void agent_way_find(struct own_backend *o);
int agent_ways_watch(struct agent *a);
void agent_ways_look(struct agent *a); /* at all of them, if routes have changed */
/* Without is_whole, retries the missing ways: the kernel finds no address of its own while it makes its first rule. */
void agent_ways_find(struct agent *a, bool is_whole);
void agent_ways_close(struct agent *a);

/* ---- guests.c: begins a look at the containers and VMs that have backends, if one is due. */
void agent_guests_look(struct agent *a);

/* ---- ties.c */
/* Replaces what is known of its guest. A look that is under way does not overwrite it. */
void agent_guest_set(struct own_backend *o, struct guest_state state);
/* Updates o->container, and ties the backend to it if it has none yet. -EHOSTUNREACH: its own container is not at the address. */
int agent_tie_check(struct own_backend *o, const struct deliver_way *way, struct err *e);
/* For a backend that is about to be added behind this interface. -EHOSTUNREACH: its container's replies would not reach the host,
 * or it watches another container's process. */
int agent_tie_admit(struct agent *a, const struct model_backend *b, uint32_t ifindex,
		    struct err *e);
void agent_ties_read(struct agent *a, enum containers_depth depth);
void agent_ties_tick(struct agent *a);
void agent_ties_write(struct agent *a, bool is_whole); /* dp_multihomed */

/* ---- health.c */
/* Takes the first facts from a stored health record. */
void agent_health_restore(struct own_backend *o, const struct model_health *h);
/* Decides anew, because a fact may have changed at detected_ns (uv_hrtime). Only a change is published. */
void agent_health_update(struct own_backend *o, uint64_t detected_ns);
/* These two also start and stop the watch on its process. */
void agent_check_start(struct own_backend *o);
void agent_check_stop(struct own_backend *o);
/* A container on the host's network counts as gone while another program has one of its ports. */
void agent_host_containers_look(struct agent *a);
/* The check runs at once, and one failure counts. */
void agent_check_hurry(struct own_backend *o);

/* ---- traffic.c */
void agent_health_maps(struct agent *a, struct mapw *mapw, const struct dp_fds *fds); /* new maps */
void agent_health_no_maps(struct agent *a);
void agent_traffic_signal(const struct dp_signal *s, void *arg); /* arg: the agent */
void agent_traffic_tick(struct agent *a);
void agent_idle_look(struct agent *a); /* every second: at the sockets of ports without clients */

/* ---- load.c */
void agent_load_tick(struct agent *a); /* every second */
void agent_load_forget(struct own_backend *o);
/* Brings a copy of the published load up to date. Returns whether a queue explains a failing health check. */
bool agent_load_report(struct own_backend *o, struct model_load *load);

/* ---- proxy.c */
/* -EADDRINUSE: another program has a port that edgeproxy would need for this backend and service. */
int agent_proxy_check_ports(const struct agent *a, const struct model_backend *b,
			    const struct model_service *s, struct err *e);
/* Gives edgeproxy the rules of a new backend, and blocks briefly until it has answered. Call this before the backend is published,
 * because edges use a backend without a check at once. */
void agent_proxy_open_ports(struct own_backend *o);
void agent_proxy_tick(struct agent *a, bool is_second);
void agent_proxy_problems(const struct own_backend *o, struct problem_list *l);
void agent_proxy_close(struct agent *a); /* edgeproxy keeps its rules */

/* ---- siblings.c */
/* Counts the siblings, and tells each port of the backend what they serve. */
struct verdict_siblings agent_siblings_compare(struct own_backend *o);
/* Notices that a sibling which has replied is gone. It must be called while that sibling still exists too. */
void agent_siblings_watch_departures(struct own_backend *o);
/* The `prompt_ports` that the backend publishes although no sibling has asked. */
uint16_t agent_siblings_lasting_ports(const struct own_backend *o);
/* Marks this node's backends that have a doubted sibling. */
void agent_siblings_find_doubts(struct agent *a);
/* Fills in what such a sibling needs to know. */
void agent_siblings_inform(const struct own_backend *o, struct model_comparison *c);
bool agent_siblings_have_asked(const struct own_backend *o); /* one of them is in doubt */

/* ---- history.c: whether backends served before, for edges that start with empty maps: they rebuild previous owners. */
uint8_t agent_previous_use(struct own_backend *o);
void agent_past_restore(struct own_backend *o); /* from its stored health */
void agent_past_is_new(struct own_backend *o);	/* it was not there before */
/* May rows that an edge announces be made? It has heard the mesh out, or waited long enough. */
bool agent_is_synced(struct agent *a);
/* The routes before the last changes, NULL: there were none, or memory failed. route_free() frees. */
struct route_plan *agent_past_routes(const struct agent *a);

/* ---- recall.c */
/* A record of this node's in force becomes a backend that is served; `health`: its own record, may be NULL. What can't is logged:
 * -ENOMEM and such alone are errors. */
int agent_own_adopt(struct agent *a, const struct record *r, const struct record *health);
/* A record that was held at the start is free: it is served again, unless another one has its place. */
void agent_own_return(struct agent *a, const struct record *r);
/* The store was lost, and other nodes have not shown this one's backends yet, or still show much else: the maps stay as they are, for some seconds. */
bool agent_awaits_own(const struct agent *a);
/* It came into force: one of those, maybe. */
void agent_recall_record(struct agent *a, const struct record *r);
void agent_recall_tick(struct agent *a);

/* ---- slow_start.c: of its weight, in percent, 0 = all of it; `is_other`: its state has just changed. */
uint8_t agent_slow_share(struct own_backend *o, bool is_other);

/* ---- examine.c */
/* An address whose route leads through an egress hook: the VIP, or a gateway if the VIP is on an interface of this machine. */
const struct ip_addr *agent_path_carrier(const struct agent *a, const struct ip_addr *vip);

#endif
