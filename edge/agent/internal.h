/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/agent/internal.h - the state that the parts of the agent share. For edge/agent/ alone.
 *
 * Calls run down this list, never up (tests/lib/check_layers.sh):
 *   *.c        the shell: life cycle, events, start, what status shows       shell.h
 *   flows/     flow counts and the progress of drains, on any node          flows/internal.h
 *   ops/       what operators ask for                                        ops/ops.h
 *   maps/      the state of the mesh into the BPF maps; edgefwd              maps/maps.h
 *   backends/  this node's own backends                                      backends/backends.h
 *   view/      from records and members to the state of the mesh             view/view.h
 *   context.c  clock, names, "compute soon", events for operators            context.h
 */
#ifndef EDGE_AGENT_INTERNAL_H
#define EDGE_AGENT_INTERNAL_H

#include <sys/queue.h>
#include <uthash.h>

#include "edge/agent/agent.h"
#include "edge/health/check.h"
#include "edge/health/guest.h"
#include "edge/health/tunnels.h"
#include "edge/maps/writer.h"
#include "edge/agent/view/apply_journal.h"
#include "edge/agent/event_log.h"
#include "edge/maps/passive_signals.h"
#include "edge/maps/path_prober.h"
#include "edge/health/process_watch.h"

/* A kind for the journal and the quarantine alone: a region's summary is no record. */
#define AGENT_KIND_SUMMARY 191
#define AGENT_TEXT_MAX 240

/* ---- facts: one decoded record in force each */

struct fact_id {	       /* hash key, compared as bytes: zeroed before it is filled */
	struct node_id writer; /* zero for shared kinds */
	char key[MODEL_KEY_MAX];
	uint8_t kind;
};
struct fact {
	struct fact_id id;
	union fact_value {
		struct model_node node;
		struct model_service service;
		struct model_backend backend;
		struct model_health health;
		struct model_override override;
		struct model_seed seed;
		struct model_filter filter;
	} u;
	uint8_t *value; /* as it came */
	size_t value_len;
	size_t at; /* of a backend: 1 + its index in the world, 0 = it is not in there */
	UT_hash_handle hh;
};

struct touched { /* indexes, each once */
	size_t *idx;
	bool *is_in;
	size_t count;
};

/* What one computation saw and decided; replaced as a whole, but for states (view/world_update.c). */
struct world {
	struct route_view view;
	struct route_node *node;
	struct model_service *service;
	struct route_backend *backend;
	bool *has_filter;	     /* by service index */
	struct model_health *health; /* by backend index */
	struct route_capacity *capacity;
	struct route_vip *vip;
	struct fact **fact; /* likewise; good until a->needs_rebuild; NULL: it is gone */
	size_t backend_room;
	bool has_overrides;
	bool may_have_silent;	   /* a backend with MODEL_CAUSE_SILENT */
	struct world_moves *moves; /* view/world_moves.c */
	struct route_plan *routes;
	struct touched touched_node, touched_backend,
		touched_service; /* since maps were last written */
};

/* ---- this node's backends */

struct own_backend {
	struct model_backend model;
	char key[MODEL_KEY_MAX];
	char file[AGENT_FILE_MAX]; /* that declares it; "": none, or not read since the start */
	struct model_health health;
	struct check *check;
	bool is_order_gone;	/* agent_backend_order_changed() */
	struct deliver_way way; /* if has_way */
	bool has_way;
	struct guest_state guest;      /* if way.ifindex */
	char way_text[AGENT_TEXT_MAX]; /* why there is no way to it */
	struct dp_local written;       /* last dp_local written for its slot */
	uint64_t detected_ns;	       /* when its health last changed: the signal's own time */
	uint64_t published_ns;	       /* when that was published */
	struct silence silence;
	struct path_check *path[DP_REQUEST_KINDS]; /* backends/path_check.c; NULL = no requests */
	bool is_doubted;    /* a probe that a passive signal asked for is under way */
	char gone_text[64]; /* why its address, way or process is gone, "" = nothing is */
	struct watch *watch;
	char watch_text[64]; /* why its process is gone, "" = it runs, or is not watched */
	/* Passive signals that a probe disproved are ignored for a time, which doubles with each. */
	uint32_t distrust_ms;
	uint64_t distrust_until_ms;
	/* Without a check a failed backend returns after a time, which doubles if it fails again soon. */
	uint32_t backoff_ms;
	uint64_t return_ms;
	uint64_t refused_ms; /* when an ignored signal was last logged */
	uint64_t slow_ms;    /* when its slow start began, 0 = it is over */
	/* backends/history.c; enum model_health_was, MODEL_WAS_SAME = not known yet */
	struct own_past {
		uint8_t now, settled, was;
		uint64_t since_ms, until_ms;
	} past;
	uint32_t signals_held, signals_lost;
	struct agent *agent;
	TAILQ_ENTRY(own_backend) link;
	/* dp_local may want other words, whatever a new plan says. */
	bool is_unwritten;
	TAILQ_ENTRY(own_backend) unwritten;
	UT_hash_handle hh;	/* by key */
	UT_hash_handle by_addr; /* during a look at the ways */
};
TAILQ_HEAD(own_backends, own_backend);

struct agent_op {	     /* one operator's write: answered when the store has it */
	struct agent *agent; /* NULL: answered and cancelled, only to be freed */
	agent_cb cb;
	void *arg;
	char text[AGENT_TEXT_MAX]; /* warning, or what was done */
	char key[MODEL_KEY_MAX];
	uint8_t kind;
	bool is_unstored; /* waits for the event that brings its record */
	TAILQ_ENTRY(agent_op) link;
};
TAILQ_HEAD(agent_ops, agent_op);

/* What several files use. What one file alone needs is in a struct of that file, which lives as long as the agent. */
struct agent {
	struct agent_config cfg;
	uv_loop_t *uv;
	struct gossip_core *core;
	struct gossip_loop *loop; /* NULL until agent_set_loop() */
	struct store *store;
	struct node_id self;
	uint64_t opened_ms;
	uint64_t joined_ms; /* another live member was seen first, 0 = never */
	bool is_recalling;  /* own records are lost, other nodes have not shown them yet */
	uint64_t recalled_count,
		poured_ms; /* records since such a start; when the last thousand was full */

	/* view: the state of the mesh */
	struct fact *facts;
	struct poison *poison;
	uint64_t trial_until_s; /* of uv_hrtime() */
	struct world *world;
	bool is_dirty;	     /* something has changed since the last computation */
	bool needs_rebuild;  /* more than states has changed: the world has to be built anew */
	bool has_empty_maps; /* as its card says */
	bool has_tried_maps; /* agent_awaits_maps() is over */
	bool has_member_changed, has_verdict_changed;
	bool has_order_gone;	       /* of a backend of ours: own_backend.is_order_gone */
	uint64_t next_expiry_s;	       /* of an override, 0 = none */
	struct tunnels *tunnels;       /* maps/tunnels.c; NULL: nobody is asked */
	bool is_tunnel_told;	       /* why nobody is */
	struct agent_regions *regions; /* view/regions.c; NULL: no summaries, each node knows all */
	struct judging *judging;       /* view/peer_checks.c */
	uint64_t tiers_ms;	       /* when the order of regions was last checked */
	uint64_t gray_ms;	       /* when gray nodes were */
	/* Too few nodes are heard since then, 0 = enough are. */
	uint64_t isolated_since_ms;
	bool is_stale; /* isolated for so long that routes may be out of date */

	/* view/vip_guard.c */
	struct host_addresses host;
	int host_err;		   /* of the last reading */
	struct underlay underlay;  /* empty unless WireGuard is managed */
	bool has_underlay_changed; /* since the peers were decided */

	/* contact.c */
	bool has_met,
		is_alone; /* another node was heard since the start; the log says that none was */
	size_t strangers; /* that the log has named */

	/* backends of this node */
	struct own_backends own, own_unwritten;
	struct own_backend *own_by_key;
	size_t own_count;
	struct check_pool *checks;
	struct signals *signals; /* NULL = no maps */
	struct path_prober prober;
	uint32_t health_ticks;
	struct agent_backends *backends;
	struct agent_ways {   /* backends/ways.c */
		int watch_fd; /* changes of routes and links */
		uv_poll_t watch;
		bool is_watching, is_look_due;
		uint64_t next_ms;
		uint64_t guests_next_ms; /* UINT64_MAX while guests.c looks */
	} ways;

	/* maps */
	struct dp_fds fds;
	bool has_fds;
	bool has_meta; /* XDP programs can leave metadata for TC programs */
	uint32_t map_id[DP_FD_COUNT];
	struct mapw *mapw; /* NULL = no maps */
	struct plan_state *plan;
	struct plan_state *found; /* the maps as they were found, while own records are awaited */
	uint64_t found_ms;
	struct dp_self self_written;
	/* The BPF maps were empty at start. Before VIPs are announced, previous owners are rebuilt from other nodes' health
	 * records. */
	bool needs_owner_replay;
	bool is_plan_current; /* the plan has seen this world, but for what was touched since */
	bool is_filter_dirty; /* a prefix list has changed since dp_filter was written */
	bool is_quic_dirty;   /* a backend of a service with quic=on has, since dp_quic was */
	bool is_ready;	      /* the maps were written once */
	bool is_map_part;     /* most of the maps were written; map_text says what was not */
	char map_text[AGENT_TEXT_MAX]; /* why maps can't be written, "" = they can */
	uint32_t ops_written;	       /* since the last event about them */
	uint64_t map_writes;	       /* ever */
	struct agent_key_sets *key_sets;
	struct agent_flow_dir *flow_dir;
	struct agent_diagnostics *diagnostics;

	/* edgefwd */
	struct fwd *fwd;
	bool is_fwd_up;
	char fwd_text[AGENT_TEXT_MAX];	  /* the state of the connection */
	char fwd_trouble[AGENT_TEXT_MAX]; /* the problem that edgefwd reports, "" = none */
	char vip_text[AGENT_TEXT_MAX];	  /* the last refusal of a VIP or peer */
	struct agent_vip *vip;		  /* announced, sorted */
	size_t vip_count;
	struct agent_forwarder *forwarder;
	struct agent_peers *peers;

	/* events and status */
	struct reports *reports;
	struct agent_propagation *propagation;
	struct agent_status *status;
	struct agent_table_digests *table_digests;
	struct agent_census *census;
	struct agent_surveys *surveys;
	uint64_t linger_due_ms; /* flows/linger.c: the next count; UINT64_MAX = one is under way */
	uint64_t record_ms;	/* when a record of another node was last stored */
	char files_text[AGENT_TEXT_MAX]; /* what is wrong with files that declare backends */
	char conflict_text[AGENT_TEXT_MAX];
	uint64_t conflict_ms;

	/* writes that wait for the store */
	struct agent_ops ops;  /* of operators */
	size_t unstored_count; /* of these, is_unstored: mostly none, or the last */
	LIST_HEAD(generation_writes, generation_write) generations; /* of this node's generation */

	/* loop */
	void (*compute_cb)(struct agent *a); /* the shell's: compute_timer fired */
	void (*free_cb)(struct agent *a);    /* the shell's: all handles are closed */
	uv_timer_t compute_timer, tick_timer, health_timer;
	bool is_compute_armed;
	uint64_t compute_due_ms, computed_ms;
	uint32_t compute_us, compute_us_max; /* how long computations took: the last, the longest */
	size_t open_handles;
	bool is_closing;
	void (*close_cb)(void *arg);
	void *close_arg;
};

#endif
