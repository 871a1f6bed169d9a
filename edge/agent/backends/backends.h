/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/agent/backends/backends.h - this node's own backends. For edge/agent/ alone. */
#ifndef EDGE_AGENT_BACKENDS_BACKENDS_H
#define EDGE_AGENT_BACKENDS_BACKENDS_H

#include "edge/agent/view/view.h"
#include "edge/health/containers.h"
#include "edge/health/guest.h"
#include "edge/health/process_watch.h"
#include "edge/maps/passive_signals.h"
#include "edge/maps/path_prober.h"
#include "edge/maps/writer.h"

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
	uint64_t guest_set_ms;	       /* agent_guest_set() */
	struct container container;    /* that has its address now; it may not be its own */
	uint32_t written_veth;	       /* last entry of dp_veth written for its slot */
	bool is_watch_outside;	       /* it is known to watch no container's process */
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
	uint8_t stop_count; /* the last container_entry.stop_count; 0 = none since the start */
	struct agent *agent;
	TAILQ_ENTRY(own_backend) link;
	/* dp_local may want other words, whatever a new plan says. */
	bool is_unwritten;
	TAILQ_ENTRY(own_backend) unwritten;
	UT_hash_handle hh;	/* by key */
	UT_hash_handle by_addr; /* during a look at the ways */
};
TAILQ_HEAD(own_backends, own_backend);

struct token_slot {
	uint16_t use_count;	 /* of the last token given out */
	struct own_backend *own; /* NULL: it is free */
	uint64_t free_at_ms;
};

struct backends_state {
	struct own_backends own, own_unwritten;
	struct own_backend *own_by_key;
	size_t own_count;
	struct token_slot slot[DP_LOCAL_MAX];
	uint32_t next_slot;
	struct mapw *mapw;	 /* borrowed from maps/; NULL = no maps */
	struct signals *signals; /* NULL = no maps */
	struct path_prober prober;
	uint32_t health_ticks;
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
	struct agent_ties {		       /* ties.c */
		struct containers *containers; /* NULL until a backend is behind a bridge */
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
/* Takes the token, finds the way, starts the check. -EEXIST: its token's slot is taken. */
int agent_own_add(struct agent *a, const struct model_backend *b, const struct model_health *h,
		  struct own_backend **ret_own);
void agent_own_remove(struct agent *a, struct own_backend *o);
/* Another weight, part, check or watch, in place: its token, health and flows stay. */
void agent_own_change(struct own_backend *o, const struct model_backend *b);
/* Of one that is_from_file. */
const char *agent_own_file(const struct own_backend *o);
/* Could so many be added? */
bool agent_tokens_suffice(const struct agent *a, size_t count);
struct own_backend *agent_own_find(const struct agent *a, const char *key);
struct own_backend *agent_own_at(const struct agent *a, uint32_t slot); /* of a token; or NULL */
void agent_tokens_adopt(struct agent *a);
void agent_local_write(struct own_backend *o, const struct plan_state *plan);
void agent_own_unwritten(struct own_backend *o,
			 bool is_unwritten); /* its slot, for agent_locals_write() */
/* is_whole: of all of them, whatever has changed. */
void agent_locals_write(struct agent *a, const struct plan_state *plan, bool is_whole);
void agent_backends_close(struct agent *a);

/* The reason in the health record of a backend without has_way. */
#define NO_WAY "its address or the way to it is gone"

/* ---- ways.c */
void agent_way_find(struct own_backend *o);
int agent_ways_watch(struct agent *a);
void agent_ways_look(struct agent *a);	/* at all of them, if routes have changed */
void agent_ways_retry(struct agent *a); /* every second: those that there is no way to */
void agent_ways_close(struct agent *a);

/* ---- guests.c: begins a look at the containers and VMs that have backends, if one is due. */
void agent_guests_look(struct agent *a);
/* Replaces what is known of its guest. A look that is under way does not overwrite it. */
void agent_guest_set(struct own_backend *o, struct guest_state state);

/* ---- ties.c */
/* Updates o->container, and ties the backend to it if it has none yet. -EHOSTUNREACH: its own container is not at the address. */
int agent_tie_check(struct own_backend *o, const struct deliver_way *way, struct err *e);
/* For a backend that is about to be added behind this interface. -EHOSTUNREACH: its container's replies would not reach the host,
 * or it watches another container's process. */
int agent_tie_admit(struct agent *a, const struct model_backend *b, uint32_t ifindex,
		    struct err *e);
/* Does it watch a process by id, and has its container started again since the tie? */
bool agent_tie_has_restarted(const struct own_backend *o);
void agent_ties_read(struct agent *a, enum containers_depth depth);
void agent_ties_link_deleted(uint32_t ifindex, void *arg); /* arg: the agent */
void agent_ties_tick(struct agent *a);
void agent_ties_write(struct agent *a, bool is_whole); /* dp_multihomed */

/* ---- health.c */
void agent_check_start(struct own_backend *o);
/* A packet told `what` about it at detected_ns (uv_hrtime). */
void agent_health_signal(struct own_backend *o, const char *what, uint64_t detected_ns);
/* Its way, or what it stands on, may have changed: what is gone for certain takes it out. */
void agent_health_presence(struct own_backend *o);
/* It is a new backend of a container, or the container's engine has changed its verdict. */
void agent_health_container(struct own_backend *o);
void agent_process_unwatch(struct own_backend *o);
/* Fills in which port's refusals are its own. */
void agent_local_watched_port(const struct own_backend *o, struct dp_local *l);
void agent_health_maps(struct agent *a, struct mapw *mapw, const struct dp_fds *fds); /* new maps */
void agent_health_no_maps(struct agent *a);
void agent_health_tick(struct agent *a); /* every SIGNAL_TICK_MS */

/* ---- path_check.c */
void agent_path_restore(struct own_backend *o); /* the verdict of its stored health record */
void agent_path_tick(struct own_backend *o, const struct dp_pulse *pulse);
/* Why it is named in status, or NULL if it answers clients. */
const char *agent_path_silence(const struct own_backend *o);
/* Should a silent backend get no new flows? */
bool agent_path_is_out(const struct own_backend *o);
struct model_client agent_path_served(const struct own_backend *o); /* its latest client */
void agent_path_no_maps(struct own_backend *o);
void agent_path_free(struct own_backend *o);

/* ---- siblings.c */
bool agent_is_same_part(const struct model_backend *x, const struct model_backend *y);
/* Is a sibling usable, and not silent? */
bool agent_sibling_serves(const struct own_backend *o);
/* A client that a random sibling has served; zero if none says so. */
struct model_client agent_sibling_client(const struct own_backend *o);
/* The silent backends of the mesh. The list is valid until the view changes. */
#define AGENT_SILENT_MAX 256
size_t agent_silent_backends(struct agent *a,
			     const struct route_backend *ret_list[AGENT_SILENT_MAX]);
bool agent_has_sibling_in(const struct own_backend *o, const struct route_backend *const *list,
			  size_t count);

/* ---- history.c: whether backends served before, for edges that start with empty maps: they rebuild previous owners. */
uint8_t agent_previous_use(struct own_backend *o);
void agent_past_is_new(struct own_backend *o); /* it was not there before */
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
/* Writes its record anew from o->model. */
int agent_own_save(const struct own_backend *o);
/* The store was lost, and other nodes have not shown this one's backends yet, or still show much else: the maps stay as they are, for some seconds. */
bool agent_awaits_own(const struct agent *a);
/* It came into force: one of those, maybe. */
void agent_recall_record(struct agent *a, const struct record *r);
void agent_recall_tick(struct agent *a);

/* ---- slow_start.c: of its weight, in percent, 0 = all of it; `is_other`: its state has just changed. */
uint8_t agent_slow_share(struct own_backend *o, bool is_other);

#endif
