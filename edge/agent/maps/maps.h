/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/agent/maps/maps.h - the state of the mesh into the BPF maps. For edge/agent/ alone. */
#ifndef EDGE_AGENT_MAPS_MAPS_H
#define EDGE_AGENT_MAPS_MAPS_H

#include "edge/agent/backends/backends.h"
#include "edge/maps/flow_census.h"
#include "edge/prober/return_path.h"

struct agent_key_sets {
	struct mapset filters, quic, distant; /* what the maps hold, if is_read */
	uint32_t filter_room, quic_room, distant_room;
	bool is_read;
	/* Why a map is not written, "" = it is. */
	char filter_text[AGENT_TEXT_MAX], quic_text[AGENT_TEXT_MAX];
};

struct agent_flow_dir {
	uint32_t row[DP_MEET_ROWS];   /* dp_meet as written */
	uint64_t digest;	      /* of the keepers in these rows, 0 = not written yet */
	uint64_t workers[DP_SVC_MAX]; /* digests of dp_workers as written, 0 = not written yet */
	bool is_workers_failing; /* the last write failed, so all services are looked at again */
};

#define REPORT_HEARD_MAX 32 /* changes of health that are not told yet */
struct report_heard {	    /* a change of health, ours or another's */
	uint32_t origin, generation;
	uint64_t seq, heard_us, written_us; /* written 0: not yet */
};

struct agent_propagation {
	struct report_heard heard[REPORT_HEARD_MAX];
	uint32_t heard_count; /* ever */
	uint64_t tell_due_ms; /* 0 = nothing to tell */
	uint64_t told_ms;
	bool is_tell_urgent;
};

struct agent_probing {
	struct prober prober;
	bool may_translate; /* the configuration and the kernel allow translated packets */
	uint64_t pass;	    /* counts the calls of agent_probing_update() */
	bool has_choice;
	bool has_warned;    /* that pings seem to be filtered */
	bool has_told_core; /* since the tick began, so gossip may have something to send */
};

struct agent_resending {
	struct ring_buffer *ring; /* dp_copies; NULL = no maps */
	struct resender resender;
	uint8_t hash_key[16];
	uint64_t read_ms, log_due_ms;
	uint32_t taken;	       /* datagrams in this tick */
	uint32_t sent, failed; /* since the last log line */
};

struct agent_transit {
	struct transit uplink[DP_MASKS], program[DP_MASKS], handshake[DP_MASKS];
	struct transit_facts handshake_facts[DP_MASKS]; /* what the peers add during a tick */
	struct return_path return_path[DP_MASKS];
	uint64_t requests[DP_OWN_LANES]; /* of each lane's services, when they were last read */
};

struct agent_room {
	uint32_t limit[DP_GROWING]; /* dp_host.limit */
	uint32_t want[DP_GROWING];  /* the sizes to grow to */
	struct flow_fill flows;	    /* this and the next line are from agent_room_sample() */
	struct map_fill places, clients, sources, local_clients, fragments;
	bool wants_more;
	bool is_outgrown; /* a table is too small until it has grown */
	enum {
		ROOM_IDLE,
		ROOM_LOADING,
		ROOM_SWITCHING
	} step;		   /* no table is written while switching */
	uint64_t retry_ms; /* after a failure */
	int err;	   /* of the last attempt */
};

struct maps_state {
	struct mapw *mapw; /* NULL = no maps */
	struct dp_fds fds; /* if there is a mapw */
	struct plan_state *plan;
	struct plan_state *found; /* the maps as they were found, while own records are awaited */
	uint64_t found_ms;
	struct dp_self self_written;
	bool is_map_part; /* most of the maps were written; map_text says what was not */
	char map_text[AGENT_TEXT_MAX]; /* why maps can't be written, "" = they can */
	uint32_t ops_written;	       /* since the last event about them */
	uint64_t map_writes;	       /* ever */
	bool has_empty_maps;	       /* as this node's card says */
	bool has_tried_maps;	       /* agent_awaits_maps() is over */
	struct agent_room room;
	bool has_no_senders; /* dp_sender is known to have no backend */
	int senders_err, units_err;
	struct agent_probing probing;
	struct agent_resending resending;
	struct agent_transit transit;
	struct agent_key_sets key_sets;
	struct agent_flow_dir flow_dir;
	struct agent_propagation propagation;
};

/* ---- maps.c */
/* Takes over the writer and its descriptors. There must be no maps yet. */
void agent_maps_take(struct agent *a, struct mapw *mapw, const struct dp_fds *fds);
void agent_maps_drop(struct agent *a);
void agent_maps_failed(struct agent *a, const char *why); /* for status, the log and the events */
/* True: the maps follow the current world, so its VIPs may be announced. */
bool agent_maps_write(struct agent *a);
/* One word at once, before routes are computed again. True: it is in the map. */
bool agent_maps_backend_down(struct agent *a, const struct node_id *node, const char *backend_key);
void agent_maps_node_down(struct agent *a, const struct node_id *id);
void agent_maps_tick(struct agent *a);
/* edged stops. If a new mesh has no flow seed yet, this fills the maps for the worker's role, which needs none: the other nodes
 * will send packets to this node's backends. */
void agent_maps_hand_over(struct agent *a);

/* ---- room.c */
void agent_room_measure(struct agent *a); /* sets want, wants_more and is_outgrown */
void agent_room_sample(struct agent *a);  /* reads the fill of the tables that the programs write */
void agent_room_publish(struct agent *a);
void agent_room_fill(const struct agent *a, struct agent_fill ret_fill[AGENT_FILLS]);
void agent_room_problems(const struct agent *a, struct problem_list *l);
/* -ENOSPC: the changes need more of a table than some node can hold. Their backends are on the node `owner`. */
int agent_room_check(const struct agent *a, const struct node_id *owner,
		     const struct plan_change *change, size_t count, struct err *e);

/* ---- readiness.c */
/* edgefwd has answered: the node's record says so, unless its maps have to stay empty for now. */
void agent_readiness_record(struct agent *a);
/* The maps were written, or could not be: the node's card says whether they forward, and agent_awaits_maps() is over. */
void agent_readiness_card(struct agent *a);

/* ---- key_sets.c. What fails holds nothing else back: filter_text and quic_text say why, and the tick tries again.
 * Filters before the plan, so that no service looks into a list that is not there yet; server ids behind it, when
 * backends have their indexes. */
void agent_key_sets_filters(struct agent *a);
/* is_whole: backends may have other indexes; else only what could not be written is tried again. */
void agent_key_sets_quic(struct agent *a, bool is_whole);
const char *agent_key_sets_text(const struct agent *a); /* what is wrong, "" if nothing is */
struct agent_distant_flow {
	struct dp_distant_key key;
	uint32_t nodes;
};
/* Writes the result of plan_distant_ask() to dp_distant, and tells the plan. `flows` has such keys, and is changed. `unlisted` has
 * the nodes that gave no complete list, by service index. */
void agent_key_sets_distant(struct agent *a, struct mapset *flows,
			    const uint32_t unlisted[DP_SVC_MAX]);
/* Other maps, or other contents. */
void agent_key_sets_forget(struct agent *a);

/* ---- flow_directory.c */
/* Writes dp_workers of the services that were touched, or of all. */
void agent_flow_dir_workers(struct agent *a, bool is_whole);
void agent_flow_dir_tick(struct agent *a); /* gives up the nodes whose time has run out */
void agent_flow_dir_no_maps(struct agent *a);
/* has_other_nodes: keepers may have changed. */
int agent_flow_dir_write(struct agent *a, bool has_other_nodes, struct err *e);

/* ---- outbound.c */
void agent_outbound_write(struct agent *a);
void agent_outbound_problems(const struct own_backend *o, struct problem_list *l);

/* ---- peer_probes.c: a peer_probe_cb. -ENODEV: no maps | -ENOENT: they lack the owner | the kernel's errno */
int agent_peer_probe_write(struct agent *a, uint32_t slot, const struct peer_probe *probe);

/* ---- probing.c */
void agent_probing_open(struct agent *a);
/* After each computation. partner, which may be NULL, is pinged quickly even without traffic. */
void agent_probing_update(struct agent *a, const struct route_node *partner);
void agent_probing_tick(struct agent *a, bool is_fwd_up); /* every SIGNAL_TICK_MS */
void agent_probing_close(struct agent *a);

/* ---- bypass.c */
#define AGENT_RELAYS_MAX 8
enum relay_use {
	RELAY_FOR_TRAFFIC,
	RELAY_FOR_QUERIES, /* its edged runs, and it is neither of the peer's present relays */
};
/* Draws one reachable node of each region, or of some random regions if there are too many. Returns their number. */
size_t agent_bypass_candidates(const struct agent *a, const struct probed *to, enum relay_use use,
			       const struct probed *ret_relay[AGENT_RELAYS_MAX]);
void agent_bypass_adopt(const struct agent *a, struct probed *p); /* from an earlier edged */
void agent_bypass_write(struct agent *a, struct probed *p);

/* ---- resending.c. It is open while there are maps. */
void agent_resending_open(struct agent *a);
void agent_resending_read(struct agent *a); /* before the prober's steps */
void agent_resending_step(struct agent *a,
			  struct probed *p); /* when the maps have the step's results */
void agent_resending_close(struct agent *a);

/* ---- transit.c */
/* Each tick of the prober judges the marks of each peer that is in the maps, and those of this node. */
void agent_transit_peer(struct agent *a, struct probed *p, uint32_t node_idx);
void agent_transit_self(struct agent *a);
void agent_transit_problems(const struct agent *a, struct problem_list *l);

/* ---- propagation.c */
/* A record changed something; health is told of by agent_propagation_health(). */
void agent_propagation_fact(struct agent *a, const struct applied *done);
/* A health record has changed. Only a new state is an event. */
void agent_propagation_health(struct agent *a, const struct applied *done);
void agent_propagation_word(struct agent *a, const struct record *r); /* its word is in the map */
void agent_propagation_written(struct agent *a); /* all that has been heard is */
void agent_propagation_record(struct agent *a, const struct record *r); /* REPORT_KIND */
void agent_propagation_tick(struct agent *a);

#endif
