/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/agent/base/context.h - what every part of the agent uses. For edge/agent/ alone.
 *
 * Each folder keeps its state in a struct of its own header. A folder includes and calls only the folders below it:
 *   *.c          life cycle, gossip events, records by kind, status
 *   problems/    the problems of the mesh, and their events
 *   quarantine/  finds, lists and releases records that crash edged
 *   guard/       keeps or reverts guarded changes
 *   flows/       flow counts and the progress of drains
 *   ops/         what operators ask for
 *   compute/     one computation, from the view to the announced VIPs
 *   segment/     which edge holds a VIP in layer 2 mode, or a floating address
 *   link/        the connection to edgefwd: VIP routes, WireGuard peers, traces
 *   regions/     summaries of other regions, and of this one
 *   maps/        the BPF maps
 *   backends/    this node's own backends
 *   view/        the state of the mesh, from records and members
 *   journal/     the record that is being applied, in case edged crashes
 *   base/        clock, names, invalidation, events for operators
 */
#ifndef EDGE_AGENT_BASE_CONTEXT_H
#define EDGE_AGENT_BASE_CONTEXT_H

#include <sys/queue.h>
#include <uthash.h>

#include "edge/agent/agent.h"

#define AGENT_TEXT_MAX 240

struct agent {
	struct agent_config cfg;
	uv_loop_t *uv;
	struct gossip_core *core;
	struct gossip_loop *loop; /* NULL until agent_set_loop() */
	struct store *store;
	struct check_pool *checks;
	struct reports *reports;
	struct node_id self;
	uint64_t opened_ms;
	uint64_t met_ms;    /* when a node with seeds first heard another node; 0 = not yet */
	uint64_t record_ms; /* when a record of another node was last stored */
	bool is_writing;    /* a change set is half written, so agent_pump() does nothing */
	bool is_ready;	    /* the maps were written once */
	const struct route_view *known; /* of the current world, for names; NULL = none yet */

	/* The parts. Only the folder's own header defines each struct. */
	struct poison *poison;
	struct view_state *view;
	struct world *world; /* the result of the view's last computation */
	struct backends_state *backends;
	struct maps_state *maps;
	struct agent_regions *regions; /* NULL with [regions] mode = flat */
	struct link_state *link;
	struct segment_state *segment;
	struct compute_state *compute;
	struct ops_state *ops;
	struct flows_state *flows;
	struct agent_guards *guards;
	struct shell_state *shell;

	struct agent_schedule {	      /* written by invalidate.c alone */
		unsigned int invalid; /* enum agent_result */
		uv_timer_t timer;
		void (*compute_cb)(struct agent *a);
		uint64_t due_ms, computed_ms;
		uint32_t compute_us, compute_us_max; /* the last computation, and the longest */
	} schedule;

	size_t open_handles;
	bool is_closing;
	void (*closed_cb)(struct agent *a); /* all handles are closed */
};

/* ---- invalidate.c */
/* What the agent derives from its inputs, and keeps until it is invalidated. */
enum agent_result {
	AGENT_ROUTES = 1 << 0,	 /* a computation is needed */
	AGENT_WORLD = 1 << 1,	 /* more than states has changed, so the world is built anew */
	AGENT_MEMBERS = 1 << 2,	 /* the states of the nodes in the world */
	AGENT_VERDICTS = 1 << 3, /* the health of headless nodes' backends */
	AGENT_PLAN = 1 << 4,	 /* the touched entries are not enough to update the plan */
	AGENT_FILTERS = 1 << 5,	 /* dp_filter */
	AGENT_QUIC_IDS = 1 << 6, /* dp_quic */
	AGENT_OWNERS = 1 << 7,	 /* the maps were empty: previous owners come from health records */
	AGENT_PEERS = 1 << 8,	 /* the decision on WireGuard peers */
	AGENT_ROUTE_PROBLEMS = 1 << 9,	 /* the problems of services and backends */
	AGENT_FILTER_PROBLEMS = 1 << 10, /* the services that admit no client */
	AGENT_LANS = 1 << 11,		 /* this machine's subnets in dp_ctl */
};
/* When the next computation runs. All but AGENT_LAZY invalidate AGENT_ROUTES too. */
enum agent_when {
	AGENT_LAZY,	 /* when something else asks for one */
	AGENT_NEXT_TICK, /* within a second; for retries */
	AGENT_SOON,	 /* within AGENT_COALESCE_MS */
	AGENT_NOW,	 /* in the next turn of the loop */
};
/* `results` is a set of enum agent_result. */
void agent_invalidate(struct agent *a, unsigned int results, enum agent_when when);
bool agent_is_invalid(const struct agent *a, unsigned int results); /* any of them */
/* The caller has brought these up to date. AGENT_ROUTES cancels the scheduled computation. */
void agent_validate(struct agent *a, unsigned int results);
bool agent_is_scheduled(const struct agent *a);
void agent_computed(struct agent *a, uint64_t start_ns); /* uv_hrtime() */

/* ---- context.c */
uint64_t agent_now_ms(const struct agent *a);
uint64_t agent_unix_ms(void);
#define AGENT_ID_TEXT (2 * NODE_ID_BYTES + 1)
void agent_id_text(const struct node_id *id, char text[AGENT_ID_TEXT]);
bool agent_is_removed(const struct agent *a, const struct node_id *id); /* by `node rm` */
/* The record's key as a string. False: it was too long for a key of edge/model, and is cut off. */
bool agent_record_key(const struct record *r, char key[MODEL_KEY_MAX]);
uint64_t agent_thread_cpu_ms(void);

/* Writes a record into the gossip core. A negative `len` is an encoder's error, and is returned. */
int agent_put(struct agent *a, uint8_t kind, const char *key, const uint8_t *value, int len,
	      bool is_urgent);
int agent_del(struct agent *a, uint8_t kind, const char *key, bool is_urgent);
/* Send what direct calls into the core queued, hear what happened. Harmless inside an event. */
void agent_pump(struct agent *a);
int agent_put_node(struct agent *a, bool is_urgent);
void agent_publish_node(struct agent *a); /* puts and sends it; a failure is logged */

/* An event for `edgectl events`. who NULL: nobody in particular. kind is a static text. Returns the event, so that more can be
 * filled in, and never NULL. Before the loop runs, the event is discarded, because stored state is no news. */
__attribute__((format(printf, 5, 6))) struct report_event *
agent_say(struct agent *a, const char *kind, const struct node_id *who, const char *what,
	  const char *fmt, ...);

/* Replaces DIR/NAME by renaming, without waiting for the disk. 0 or a negative errno. */
int agent_file_replace(const char *dir, const char *name, const uint8_t *buf, size_t len);
/* Returns the length or a negative errno. *ret_data starts as NULL; the caller frees it, also after a failure. */
ssize_t agent_file_read(const char *dir, const char *name, size_t max, uint8_t **ret_data);

/* One of a->open_handles is closed. With the last one the agent ends. */
void agent_handle_closed(void *agent);
/* A timer that counts in a->open_handles, with the agent as its data. Closing one that was never opened does nothing. */
void agent_timer_open(struct agent *a, uv_timer_t *t);
void agent_timer_close(uv_timer_t *t);

#endif
