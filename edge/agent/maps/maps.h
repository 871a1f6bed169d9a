/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/agent/maps/maps.h - the state of the mesh into the BPF maps; the connection to edgefwd. For edge/agent/ alone. */
#ifndef EDGE_AGENT_MAPS_MAPS_H
#define EDGE_AGENT_MAPS_MAPS_H

#include "edge/agent/backends/backends.h"
#include "edge/model/removal.h"

/* ---- compute.c */
/* View, routes, maps, now. */
void agent_compute(struct agent *a);
/* The world anew, from all that is known. On failure the former one stands. */
int agent_world_renew(struct agent *a);

/* ---- maps.c */
int agent_maps_open(struct agent *a, struct err *e);
void agent_maps_write(struct agent *a);
/* One word at once, before routes are computed again. True: it is in the map. */
bool agent_maps_backend_down(struct agent *a, const struct node_id *node, const char *backend_key);
void agent_maps_node_down(struct agent *a, const struct node_id *id, bool is_suspect);
void agent_maps_tick(struct agent *a);
/* edged stops. If a new mesh has no flow seed yet, this fills the maps for the worker's role, which needs none: the other nodes
 * will send packets to this node's backends. */
void agent_maps_hand_over(struct agent *a);
void agent_maps_close(struct agent *a);

/* ---- readiness.c */
/* edgefwd has answered: the node's record says so, unless its maps have to stay empty for now. */
void agent_readiness_record(struct agent *a);
/* The maps were written, or could not be: the node's card says whether they forward, and agent_awaits_maps() is over. */
void agent_readiness_card(struct agent *a);

/* ---- key_sets.c. What fails holds nothing else back: filter_text and quic_text say why, and the tick tries again.
 * Filters before the plan, so that no service looks into a list that is not there yet; server ids behind it, when
 * backends have their indexes. */
int agent_key_sets_open(struct agent *a);
void agent_key_sets_filters(struct agent *a);
/* is_whole: backends may have other indexes; else only what could not be written is tried again. */
void agent_key_sets_quic(struct agent *a, bool is_whole);
const char *agent_key_sets_text(const struct agent *a); /* what is wrong, "" if nothing is */
/* Other maps, or other contents. */
void agent_key_sets_forget(struct agent *a);

/* ---- flow_directory.c */
int agent_flow_dir_open(struct agent *a);
/* Writes dp_workers of the services that were touched, or of all. */
void agent_flow_dir_workers(struct agent *a, bool is_whole);
void agent_flow_dir_no_maps(struct agent *a);
/* has_other_nodes: keepers may have changed. */
int agent_flow_dir_write(struct agent *a, bool has_other_nodes, struct err *e);

/* ---- peer_probes.c: a peer_probe_cb. -ENODEV: no maps | -ENOENT: they lack the owner | the kernel's errno */
int agent_peer_probe_write(struct agent *a, uint32_t slot, const struct peer_probe *probe);

/* ---- forwarder.c */
int agent_fwd_open(struct agent *a);
void agent_fwd_announce(struct agent *a);
int agent_fwd_ask(struct agent *a, struct fwd_msg *msg); /* -EAGAIN and others: not sent */
void agent_fwd_reply(const struct fwd_msg *request, const struct fwd_msg *reply, void *arg);
/* The VIPs of a service without a usable backend linger, with the worse metric, while it has flows.
 * Returns the service's index if its flows are to be counted, else 0. */
uint32_t agent_linger_svc(const struct agent *a, const struct route_entry *en);
/* May this unused backend have flows that this edge can reach? */
bool agent_linger_may_hold(const struct route_view *v, const struct route_choice *c);
/* is_known: every backend's count is. */
void agent_linger_counted(struct agent *a, uint32_t svc_idx, bool has_flows, bool is_known);
/* A new connection: all VIPs are told again. */
void agent_fwd_forget(struct agent *a);
void agent_fwd_tick(struct agent *a);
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
void agent_peers_removals_changed(struct agent *a);
/* What the removal record of this node should name, so that its machine stays out. */
struct model_removal agent_peers_removal(const struct agent *a, const struct node_id *id);
#define AGENT_PEER_CONFLICTS_MAX 4 /* that status describes; it counts the others */
/* Describes the first refused claims, and returns the number of all. */
size_t agent_peer_conflicts(const struct agent *a,
			    char text[AGENT_PEER_CONFLICTS_MAX][AGENT_TEXT_MAX]);

/* ---- tunnels.c: whom this node can't reach. After each computation: whom it has to reach now. */
void agent_tunnels_write(struct agent *a);
void agent_tunnels_close(struct agent *a);

/* ---- diagnostics.c */
#define AGENT_TRACES_MAX 8 /* under way at a time */
int agent_diagnostics_open(struct agent *a);
void agent_diagnostics_maps(struct agent *a); /* new maps are in a->fds */
void agent_diagnostics_no_maps(struct agent *a);
void agent_trace_reply(struct agent *a, const struct fwd_msg *request, const struct fwd_msg *reply);
void agent_traces_fail(struct agent *a, uint64_t now_ms, const char *text);
void agent_diagnostics_close(struct agent *a);

/* ---- propagation.c */
int agent_propagation_open(struct agent *a);
/* A record changed something; health is told of by agent_propagation_health(). */
void agent_propagation_fact(struct agent *a, const struct record *r);
/* It changed the state of a backend. heard_us: when it came (uv_hrtime). */
void agent_propagation_health(struct agent *a, const struct record *r, uint64_t heard_us);
void agent_propagation_word(struct agent *a, const struct record *r); /* its word is in the map */
void agent_propagation_written(struct agent *a); /* all that has been heard is */
void agent_propagation_record(struct agent *a, const struct record *r); /* REPORT_KIND */
void agent_propagation_tick(struct agent *a);

#endif
