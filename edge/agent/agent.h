/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/agent/agent.h - the shell of edge/: gossip events and check results in; routes, map writes and own records out.
 *
 * It owns the typed view (nodes, services, backends, health, overrides), this node's backends with their checks and
 * tokens, the seed, the connection to edgefwd, and calls route -> plan -> mapw. Durable writes go through the store.
 *
 * Urgent    a backend that falls, a node that turns suspect or dead: one map word is written in the event's callback,
 *           and routes are computed in the next turn of the loop; other changes are coalesced (AGENT_COALESCE_MS)
 * Acks      an operator's write is put into the core and queued to the store; it is spread when the commit is done and
 *           answered then. Should the loop send something else in those milliseconds, the write may go with it. With a
 *           broken store it is spread all the same and the answer says "accepted, not durable"
 * Poison    a record that can't be read, or of which this process died (edge/agent/journal/apply_journal.h), leaves the former version in
 *           force and is shown among the problems
 * Adopting  maps that a former process filled are read back (plan_adopt()): the same names keep the same
 *           indexes, rows and tokens, so a restart writes nothing that packets could notice
 * Threads   the loop's thread
 */
#ifndef EDGE_AGENT_AGENT_H
#define EDGE_AGENT_AGENT_H

#include <uv.h>

#include "edge/maps/capture.h"
#include "edge/health/check.h"
#include "edge/health/host_addresses.h"
#include "edge/health/host_ports.h"
#include "edge/ipc/client.h"
#include "edge/maps/hist.h"
#include "edge/agent/base/event_log.h"
#include "edge/agent/changes.h"
#include "edge/model/problem.h"
#include "edge/plan/plan.h"
#include "edge/prober/prober.h"
#include "edge/route/route.h"
#include "edge/maps/stats.h"
#include "edge/model/region_summary.h"
#include "edge/model/segment.h"
#include "edge/os/subnets.h"
#include "edge/model/trouble.h"
#include "edge/route/announcers.h"
#include "gossip/transport/loop.h"
#include "store/store.h"

#define AGENT_PATTERNS_MAX 16
#define AGENT_COALESCE_MS 20
#define AGENT_FIRST_PEERS_MAX 16

/* A WireGuard peer that has no node record. */
struct agent_guest {
	uint8_t wg_pub[32];
	struct ip_addr addr, endpoint; /* endpoint zero: it speaks first */
	uint16_t endpoint_port;
};

struct agent_config {
	struct model_node self; /* what the node record says */
	char order[ROUTE_REGIONS_MAX][MODEL_NAME_MAX];
	size_t order_count;
	const char *fwd_socket; /* NULL = no forwarder on this node */
	char bridge[AGENT_PATTERNS_MAX]
		   [32]; /* interface patterns (fnmatch) of containers and VMs */
	size_t bridge_count;
	bool manage_wireguard; /* ask edgefwd to set peers that node records name */
	bool has_seeds; /* others are configured: wait longer before making a flow seed alone */
	const struct gossip_addr *seed; /* borrowed; this node's own address may be among them */
	size_t seed_count;
	const char *version;
	const char *control_socket; /* the socket of edgeproxy is beside it; NULL = none */
	struct check_pool_config checks;
	bool has_regions;	  /* of other regions there are summaries; the core has it too */
	bool has_containers;	  /* edgelabels reports labelled containers */
	bool has_kubernetes;	  /* edgekube reports Services */
	uint64_t last_generation; /* of the run before this one */
	bool has_lost_records;	  /* the store is new, the node is not; the core knows it too */
	bool is_restored;      /* it has also lost the file `machine`, which `mesh leave` keeps */
	const char *state_dir; /* where the quarantine outlives this process; NULL = it doesn't */
	/* host_addresses_read(); NULL = the machine has no addresses to protect from VIPs */
	int (*read_host)(const struct model_prefixes *vips, struct host_addresses *ret_list);
	/* host_ports_read(); NULL = no program listens */
	int (*read_ports)(const struct model_share *share, struct host_ports *ret_set);
	/* host_underlay_read() and its argument; NULL = the machine has no addresses to protect from peers */
	underlay_read_fn read_underlay;
	struct model_segment segment; /* the name, "" = none, and is_floating */
	bool is_routed;		      /* segment = none */
	bool announces_prefix;
	enum { AGENT_BGP_NONE, AGENT_BGP_AUTO, AGENT_BGP_NAMED } bgp; /* its socket */
	/* subnets_read() and its arguments, borrowed; NULL = the public interfaces have no subnets */
	int (*read_subnets)(const char (*pattern)[SUBNETS_PATTERN_MAX], size_t pattern_count,
			    struct subnets *ret_subnets);
	const char (*public_if)[SUBNETS_PATTERN_MAX];
	size_t public_count;
	const char *mesh_device;
	struct agent_guest first_peer[AGENT_FIRST_PEERS_MAX];  /* the `peer` lines */
	struct endpoint first_endpoint[AGENT_FIRST_PEERS_MAX]; /* theirs, with the names */
	size_t first_peer_count;
	const char *backup_dir; /* gets the lists of peers and outbound units; NULL = none */
	/* Seconds for the search for a record that crashes edged; 0 = the default. */
	struct agent_trial_limits {
		unsigned int cpu_s; /* of one child: an endless computation counts as a crash */
		unsigned int
			child_s;    /* of one child, by the clock: a slow machine proves nothing */
		unsigned int all_s; /* of all children; the unit's TimeoutStartSec rests on it */
	} trial_limits;
	const struct writers *writers; /* borrowed; NULL = every node may write */
	const uint8_t *writers_sum;    /* borrowed; gossip/crypto/writers.h; NULL = unknown */
	const char *conf_problem;      /* borrowed; a sentence for status, NULL or "" = none */
};

/* A setting in the store: has_lost_records, until they are back. */
#define AGENT_LOST_RECORDS "lost_records"

struct agent;

/* Before gossip_core_join(): loads records and members from the store into the core and the view, restates own records,
 * starts checks with their remembered health. Blocks on the store (start-up only). */
int agent_open(uv_loop_t *uv, const struct agent_config *cfg, struct gossip_core *core,
	       struct store *store, struct agent **ret_agent, struct err *e);
/* WireGuard peers besides those that node records name: who was invited, and has not joined. Copied. */
#define AGENT_GUESTS_MAX 96
void agent_set_guests(struct agent *a, const struct agent_guest *guest, size_t count);
/* For `edged --check`: -EEXIST if the state directory says that another node holds self's WireGuard key or a mesh address. */
int agent_peers_check(const char *state_dir, const struct model_node *self, struct err *e);

/* Has this configured address been a primary one, so that edged replaces it when it is gone? */
bool agent_address_is_followed(const char *state_dir, const struct ip_addr *addr);
/* Until edged stops, tries this endpoint whenever the node does not respond. */
int agent_endpoint_set(struct agent *a, const struct route_node *n, const struct endpoint *to,
		       struct err *e);

/* This node says its new WireGuard key, edge/agent/link/wg_peers.c. The device takes it up when *ret_switch_ms are over; the same
 * again tells how long that is. */
int agent_key_tell(struct agent *a, const uint8_t wg_pub[32], uint32_t *ret_switch_ms);

const struct model_node *agent_self(const struct agent *a); /* this node's current record */

/* The loop exists only after the agent: hand it over before the first event. */
void agent_set_loop(struct agent *a, struct gossip_loop *loop);
/* From the start until the first computation with edgefwd's maps, or until edgefwd has failed to answer (3 s at most). */
bool agent_awaits_maps(const struct agent *a);
void agent_event(const struct gossip_event *ev, void *arg /* struct agent * */);
/* For ping_cb and ping_reply_cb of the gossip loop. */
void agent_ping(struct agent *a, const struct gossip_addr *to);
bool agent_ping_reply(struct agent *a, const struct gossip_addr *from, const uint8_t *buf,
		      size_t len);
uint64_t agent_data_heard_ms(const struct agent *a,
			     const struct ip_addr *mesh_addr); /* 0 = never */
enum prober_site agent_site_state(const struct agent *a, const struct ip_addr *mesh_addr);
/* "translated" or "gre", as negotiated during the latest traffic with that node. "" before any traffic. */
const char *agent_tunnel_format(const struct agent *a, const struct ip_addr *mesh_addr);
/* The name of the node through which traffic goes around a broken tunnel, or "". */
const char *agent_bypass_relay(const struct agent *a, const struct ip_addr *mesh_addr);
uint32_t agent_path_mtu(const struct agent *a, const struct ip_addr *mesh_addr); /* 0 = unknown */
/* Does the peer answer on the site path, but not through the tunnel? */
bool agent_is_site_only(const struct agent *a, const uint8_t mesh_addr[16]);
void agent_close(struct agent *a, void (*cb)(void *arg), void *arg);

/* ---- the quarantine: records that are not applied */
#define AGENT_KEY_TEXT (RECORD_KEY_MAX + 10) /* made printable */
struct agent_quarantined {
	char spec[256]; /* KIND/KEY, KIND/NODE/KEY of own kinds: what names it */
	const char *kind;
	char key[AGENT_KEY_TEXT], writer[MODEL_NAME_MAX];
	uint64_t generation, seq, unix_s; /* since */
	bool has_former;		  /* the version before stays in force */
	bool is_death;			  /* else it can't be read */
	int signal;			  /* that ended the process, 0 = not known */
};
bool agent_quarantine_at(const struct agent *a, size_t i, struct agent_quarantined *ret_q);
/* It is applied again, at once. -ENOENT: there is none. */
int agent_quarantine_release(struct agent *a, const char *spec, struct err *e);

/* ---- table_digests.c: do all have the same tables, and are they written? */
#define AGENT_KIND_TABLES 131 /* volatile; what a node says of its own */
struct agent_tables {
	uint8_t digest[16]; /* of all stored records */
	bool is_written;    /* what they ask for stands in the maps, or there are none */
	bool has_sums;
	uint32_t times; /* said so */
	struct plan_sums sums;
};
void agent_tables_self(const struct agent *a, struct agent_tables *ret_tables); /* no sums */
/* With sums, if there are tables: a walk through all rows. */
void agent_tables_self_sums(const struct agent *a, struct agent_tables *ret_tables);
/* As it said last, since its start; false: nothing. */
bool agent_tables_of(const struct agent *a, const struct node_id *id,
		     struct agent_tables *ret_tables);
int agent_tables_encode(const struct agent_tables *t, uint8_t *buf,
			size_t cap); /* length, or negative */
int agent_tables_decode(const uint8_t *buf, size_t len, struct agent_tables *ret_tables);
typedef void (*plan_differs_cb)(const char *text, void *arg);
/* Routes, memory and maps of this node: a sentence for each thing that differs. -ENOTCONN: no maps. Looks at every row, so
 * not in the loop: a child process may, and asks agent_map_writes() afterwards whether the maps stood still. */
int agent_verify(struct agent *a, plan_differs_cb cb, void *arg, struct plan_verified *ret_verified,
		 struct err *e);
uint64_t agent_map_writes(const struct agent *a);

/* ---- looking at the data path. -ENOTCONN: no maps, or no edgefwd */
/* Answers once, maybe at once: status 0 with what edgefwd's run of dp_trace on the frame found, or a negative errno and a
 * sentence. */
typedef void (*agent_trace_cb)(int status, const char *text, const struct dp_trace *trace,
			       void *arg);
void agent_trace(struct agent *a, const uint8_t *frame, size_t bytes, agent_trace_cb cb, void *arg);
/* Time one packet in `every` (0 = off). What stands there is cleared when it is switched on. */
int agent_hist_set(struct agent *a, uint32_t every, struct err *e);
int agent_hist_get(struct agent *a, uint32_t *ret_every, struct hist ret_hist[DP_HOOK_COUNT],
		   struct err *e);
/* Path probes on request, for `edgectl doctor`. An answer also clears a backend that was silent. */
struct agent_port_probe {
	const char *key; /* SERVICE/ADDR:PORT */
	struct ip_addr addr;
	uint8_t l4_proto;
	uint16_t port;
	bool is_guest; /* the backend is behind a bridge */
	pid_t pid;     /* a process in the guest's network namespace, 0 = none is known */
	struct ip_port_range range; /* that has the port; a port of a longer range may be unused */
	bool is_answer_due;	    /* TCP, or UDP with the request of the backend's check */
	uint32_t sent, answered;    /* counters of this backend and protocol, before these probes */
};
typedef void (*agent_port_probe_cb)(const struct agent_port_probe *p, void *arg);

/* Calls cb for the first port of each port range of each backend. If is_sending, each port gets probes from a port in the range
 * of DP_PATH_PROBE_PORT_LO: a SYN and a reset, the check's request, or an undeliverable datagram that holds the port.
 * Without maps there are no ports. */
void agent_probe_ports(struct agent *a, bool is_sending, agent_port_probe_cb cb, void *arg);
/* One capture at a time, for whoever `owner` points out. -EBUSY: there is one. Reading: see capture_read(). */
int agent_capture_start(struct agent *a, const void *owner, const struct capture_config *cfg,
			struct err *e);
int agent_capture_read(struct agent *a, const void *owner, capture_cb cb, void *arg, struct err *e);
void agent_capture_stop(struct agent *a, const void *owner); /* harmless if it has none */

/* ---- looking: the view is valid until the loop runs on */
#define AGENT_FILLS (DP_TABLES + 7)
struct agent_fill {
	const char *name;
	uint32_t used, limit; /* used includes the entries that found no room; limit 0 = unknown */
};
/* The fields of a backend's health that stay decoded. agent_health() returns all of them. */
struct agent_health_brief {
	uint8_t state, cause, fault, was;
	bool is_warning;
	struct model_comparison comparison;
};
static inline struct agent_health_brief agent_health_brief_of(const struct model_health *h)
{
	return (struct agent_health_brief){h->state, h->cause,	    h->fault,
					   h->was,   h->is_warning, h->comparison};
}

struct agent_view {
	const struct route_view *view;
	const struct route_plan *routes; /* NULL before the first computation */
	const struct plan_state *plan;
	const struct dp_fds *fds; /* NULL = never had any */
	bool is_fwd_up;
	const char *fwd_text; /* "connected", or why not */
	/* NULL unless edgefwd is connected. */
	const char *fwd_version;
	bool has_meta; /* XDP can leave metadata on this kernel; false also before there were maps */
	bool is_ready;	  /* maps are filled */
	bool is_stale;	  /* this edge may be cut off: VIPs are depreferred */
	bool is_unmet;	  /* others are configured as seeds, and nobody was heard since the start */
	size_t vip_count; /* announced */
	uint64_t routes_at_ms;
	uint32_t compute_us,
		compute_us_max; /* view, routes, plan and map writes: the last time, and the worst */
	const char *self_name;
	const struct agent_health_brief *health; /* by backend */
	struct agent_fill fill[AGENT_FILLS];
	uint64_t flows_refused;				   /* packets whose flow found no room */
	uint64_t proxy_refused_files, proxy_refused_ports; /* flows for which edgeproxy had none */
};
void agent_look(struct agent *a, struct agent_view *ret_view);
/* All current problems, worst first. Call agent_look() first. The list is valid as long as its view. */
const struct problem_list *agent_problems(struct agent *a);
/* A VIP that the edges of a segment elect a holder for. */
struct agent_holder {
	const struct route_vip *vip;
	const char *segment;
	const char *holder,
		*winner; /* the node that has it, and the one that should; NULL = none */
	bool is_floating;
	bool has_edge; /* some edge that may take it is up and not drained */
};
typedef void (*agent_holder_cb)(const struct agent_holder *h, void *arg);
void agent_holders(const struct agent *a, agent_holder_cb cb, void *arg); /* by segment and VIP */
/* The view's edges by name, or none if no edge reports on BGP. The caller frees `edge`. */
struct route_announcers agent_announcers(const struct agent *a);
/* The problems that a member reports of itself. The caller clears the list. */
void agent_trouble_of(const struct agent *a, const struct gossip_member *m,
		      struct problem_list *ret_list);
/* The view's backend indexes in the order of route_backend_cmp(). They are valid as long as the view. */
const size_t *agent_backend_order(struct agent *a);
/* Health details of a backend of the view, for lists. */
bool agent_health(struct agent *a, size_t backend_idx, struct model_health *ret_health);
/* What its check did last; false: it is another node's, or has none. */
bool agent_check_look(const struct agent *a, size_t backend_idx, struct check_look *ret_look);
/* What of another region's summary (gossip_core_region_at()) is in force here; false: nothing. */
struct agent_region_view {
	struct gossip_version version;
	size_t nodes, services, ways;
	size_t backends; /* that it has, whether or not they are ways in */
	struct summary_keys keys;
};
bool agent_region_look(const struct agent *a, const char *name, struct agent_region_view *ret_view);
/* What changed lately. */
const struct reports *agent_events(const struct agent *a);
/* All filters, in an array that the caller frees. NULL: no memory. */
const struct model_filter **agent_filters(const struct agent *a, size_t *ret_count);
/* UINT64_MAX: it does not expire. */
uint64_t agent_lease_left_ms(const struct agent *a, const struct model_lease *l);
const char *agent_node_name(const struct agent *a, const struct node_id *id,
			    char buf[MODEL_NAME_MAX]);
/* The drains, one after another, in no order; *cursor starts as NULL; key: "node/NAME" and so on. */
const struct model_override *agent_override_next(const struct agent *a, const void **cursor,
						 const char **ret_key, uint64_t *ret_left_ms);

#endif
