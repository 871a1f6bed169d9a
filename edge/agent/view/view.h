/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/agent/view/view.h - from records and members to the state of the mesh and its routes. For edge/agent/ alone. */
#ifndef EDGE_AGENT_VIEW_VIEW_H
#define EDGE_AGENT_VIEW_VIEW_H

#include "edge/agent/journal/journal.h"
#include "edge/agent/view/host_ports.h"
#include "edge/model/ports.h"
#include "edge/route/outbound.h"
#include "edge/route/contact.h"
#include "edge/prober/transit.h"
#include "edge/os/resolve.h"
#include "gossip/base/rblob.h"
#include "gossip/base/sweep.h"
#include "edge/prober/resend.h"

#define OWN_ENDPOINT MODEL_SHARE_ADDRS_MAX /* its index, after the shared addresses */
struct own_addresses {
	struct ip_addr configured[OWN_ENDPOINT + 1];
	struct ip_addr followed[OWN_ENDPOINT + 1]; /* zero = it has never been a primary address */
	bool is_unsaved;
	uint16_t port; /* of the endpoint */
	struct resolver resolver;
};

/* A fact is a readable record that is in force. */
struct fact {
	UT_hash_handle hh;  /* by blob->id */
	struct rblob *blob; /* replaced by each new version */
	union {
		size_t at; /* of a backend: 1 + its index in the world, 0 = it is not in there */
		uint64_t
			end_ms; /* of a countdown, or a drain that has had one: by agent_now_ms() */
		uint64_t changed_unix_ms; /* of a health record */
		uint64_t due_ms;	  /* of a lease: when it is judged again */
		uint64_t zero_ms; /* of a clock: agent_now_ms() minus its time, modulo 2^64 */
	};
	uint64_t heard_ms; /* when that change arrived, by agent_now_ms() */
	bool is_prompt;	   /* it arrived as it happened */
	bool is_expired;   /* of a drain or a lease */
	bool is_behind;	   /* of a clock: its record is to be rewritten */
	union fact_value {
		struct model_node node;
		struct model_service service;
		struct model_override override;
		struct model_countdown countdown;
		struct model_weight_order weight_order;
		struct model_seed seed;
		struct model_filter filter;
		struct model_clock clock;
		struct sweep sweep;
	} u[]; /* only as large as its kind's member; absent for a backend and its health */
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
	bool *has_filter;		   /* by service index */
	struct agent_health_brief *health; /* by backend index */
	struct rblob **blob; /* likewise; references that keep route_backend.value valid */
	size_t *order;	     /* agent_backend_order(), if is_ordered */
	bool is_ordered;
	struct route_capacity *capacity;
	struct route_vip *vip;
	struct fact **fact; /* likewise; good until AGENT_WORLD is invalid; NULL: it is gone */
	size_t backend_room;
	bool has_overrides;
	bool has_outbound;	   /* this node has an outbound backend */
	bool needs_blocks;	   /* agent_blocks_tick() has not finished with this world */
	bool may_have_doubts;	   /* a backend with is_doubted */
	struct world_moves *moves; /* view/world_moves.c */
	struct route_plan *routes;
	struct touched touched_node, touched_backend,
		touched_service; /* since maps were last written */
};

/* Nodes and backends that no record describes: those of other regions' summaries. */
struct world_source {
	/* Adds how many it could put into a world. */
	void (*count)(const struct agent *a, size_t *nodes, size_t *backends);
	/* Adds to the `count` nodes that are there, and sorts all by id. Returns how many there are. */
	size_t (*add_nodes)(const struct agent *a, struct route_node *node, size_t count);
	int (*add_backends)(struct agent *a, struct world *w); /* also w->capacity; -ENOMEM */
};

struct probed {
	struct prober_peer record; /* first, so that the prober's callbacks find the rest */
	bool shares_slot;	   /* of dp_transit.node_by_tag, with another node */
	bool shares_prefix;	   /* so WireGuard cannot prove the sender of a translated packet */
	bool is_translated;	   /* the latest offers of both nodes agreed */
	bool is_prefix_due;	   /* link/wg_peers.c is to restore the peer's allowed IPs */
	bool is_region_unheard;	   /* only pings can tell whether its region still forwards */
	bool is_headless;	   /* it forwards without its edged */
	struct prober_facts facts;
	struct transit tunnel;
	struct resend_queue sought; /* the datagrams that searches have sent to it */
	struct ip_addr addr;
	struct node_id id;
	uint32_t node_idx; /* in the maps, 0 = none */
	uint32_t named_relay_idx;
	struct node_id relay_id; /* if there is a relay_name */
	/* The same node, until flows/direct.c searches for another and gets a reply through it. */
	struct node_id query_relay_id;
	bool is_query_relay_sought;
	char region[MODEL_NAME_MAX], relay_name[MODEL_NAME_MAX];
	uint64_t lost_due_ms; /* when a broken tunnel is logged as lost, 0 = never */
	uint64_t sent_ms;     /* when it was last sent traffic */
	uint32_t secret;      /* a reply must return it */
	uint64_t pass;	      /* the last one that found the node in the view, 0 = none has */
	UT_hash_handle hh;
};

struct view_state {
	struct fact *backend_facts; /* backends and their health, which are decoded when needed */
	struct fact *facts;	    /* all other kinds */
	uint64_t filter_changes;
	uint64_t clock_id;     /* of the timed leases that this run adds; 0 = none yet */
	struct probed *probed; /* by mesh address; written by maps/probing.c */
	uint64_t narrowed_ms;  /* when the path MTU of one of those last fell */
	const struct world_source *summaries; /* NULL: each node knows all records */
	struct judging *judging;	      /* peer_checks.c */
	uint64_t tiers_ms;		      /* when the order of regions was last checked */
	uint64_t gray_ms;		      /* when gray nodes were */
	struct host_ports_state host_ports;
	struct own_addresses own;
	/* cut_off.c */
	enum route_contact contact;
	struct route_trust trust;
	uint64_t in_touch_ms; /* when this node was last in touch */
	bool is_stale;	      /* cut off for so long that its routes may be out of date */
	/* vip_guard.c */
	struct host_addresses host;
	int host_err;		  /* of the last reading */
	struct underlay underlay; /* empty unless WireGuard is managed */
};

/* ---- facts.c */
enum agent_change {
	AGENT_SAME,
	AGENT_CHANGED,
	AGENT_HEALTH, /* a backend's state is another one */
	AGENT_URGENT, /* likewise, and it fails */
};
/* What a record did, for the handler of its kind. */
struct applied {
	const struct record *record; /* a tombstone if the record is gone */
	char key[MODEL_KEY_MAX];
	enum agent_change change; /* of its fact */
	uint64_t heard_us;	  /* when it arrived (uv_hrtime) */
};
typedef void (*agent_record_handler)(struct agent *a, const struct applied *done);
/* Updates the record's fact, if its kind has facts, and calls the handler, which may be NULL. The crash journal names the
 * record meanwhile. */
enum agent_change agent_record_apply(struct agent *a, const struct record *r,
				     agent_record_handler handler);
struct fact *agent_fact_get(const struct agent *a, const struct node_id *writer, uint8_t kind,
			    const char *key);
const char *agent_fact_kind_name(uint8_t kind); /* NULL: records of this kind are no facts */
struct model_backend agent_fact_backend(const struct fact *f);
/* All zero if there is no such record. */
struct model_health agent_health_find(const struct agent *a, const struct node_id *writer,
				      const char *key);
struct fact **agent_fact_table(const struct agent *a, uint8_t kind);
void agent_facts_free(struct agent *a);
/* writer NULL for shared kinds. */
const union fact_value *agent_fact_find(const struct agent *a, const struct node_id *writer,
					uint8_t kind, const char *key);
const struct model_service *agent_service_find(const struct agent *a,
					       const char *name); /* or NULL */
const struct model_seed *agent_seed(const struct agent *a);

/* ---- rewrite.c: shared records and this node's own. A negative `len` is an encoder's error, and is returned. */
/* The record that gossip holds, even if it is in quarantine. */
bool agent_record_get(const struct agent *a, uint8_t kind, const char *key,
		      struct record *ret_record);
/* The value that agent_record_put() would write; returns its length, or an error of model_merge(). */
int agent_record_merge(const struct agent *a, uint8_t kind, const char *key, const uint8_t *value,
		       int len, uint8_t ret_value[RECORD_VALUE_MAX]);
/* gossip_core_put() that keeps what this version does not know of the current record. */
int agent_record_put(struct agent *a, uint8_t kind, const char *key, const uint8_t *value, int len,
		     bool is_urgent);
const char *agent_record_error(int err);

/* ---- world.c */
int agent_world_build(struct agent *a, struct world **ret_world);
/* Replaces a->world by one built from all that is known. On failure the former one stands. */
int agent_world_renew(struct agent *a);
/* NULL: it is not in there, or w is NULL. */
struct route_node *agent_world_node(const struct world *w, const struct node_id *id);
void agent_world_free(struct world *w);
/* The fact has a new blob with the meaning of `old`, so the world lets go of `old` too. w may be NULL. */
void agent_world_reshare(struct world *w, const struct fact *f, const struct rblob *old);
/* For world_update.c. */
void agent_fill_node(const struct agent *a, const struct gossip_member *m, struct route_node *n);
void agent_fill_backend(struct agent *a, struct world *w, size_t backend_idx);
size_t agent_service_at(const struct world *w, const char *name); /* SIZE_MAX: there is none */
/* The next place is that of a backend on this node; there must be room. */
void agent_place_backend(struct agent *a, struct world *w, struct fact *f,
			 const struct route_node *n);

/* ---- world_update.c: the world in place, after changes of state, and of a few backends.
 * -EAGAIN: it is to be built | -ENOMEM: the routes are the former ones */
int agent_world_update(struct agent *a);

/* ---- world_moves.c: backends that come and go */
int agent_moves_new(struct world *w);
/* A backend's fact came, changed, or goes. false: the world is to be built anew. */
bool agent_moves_note(struct agent *a, struct fact *f, bool is_gone);
/* In the world; routes are told by ret_moves. -EAGAIN: build it. */
int agent_moves_do(struct agent *a, struct route_moves *ret_moves);
/* For the maps; told: they know. */
void agent_moves_of(const struct world *w, struct plan_touched *t);
void agent_moves_told(struct world *w);

/* ---- vip_guard.c: addresses that no VIP may have */
/* Reads this machine's addresses, and has the world rebuilt if a VIP is concerned. On failure the last reading stays in force. */
int agent_host_read(struct agent *a);
/* Is the address on an interface of this machine? */
bool agent_host_has(const struct agent *a, const struct ip_addr *addr);
/* Fills w->view.vip from the world's services and nodes. -ENOMEM */
int agent_vips_judge(const struct agent *a, struct world *w);
struct model_claim agent_claim_of(const struct agent *a, const struct node_id *id,
				  const struct ip_addr *vip);
/* For a backend of this node. The result points into the current world. */
struct route_exit agent_outbound_exit(const struct agent *a, const struct model_backend *b,
				      uint8_t family);
/* For commands. -EINVAL: the address is in use, and e says how. */
int agent_vip_check(const struct agent *a, const struct ip_addr *addr, struct err *e);
#define AGENT_VIP_USE_MAX 96
/* "a gateway of node fra-1", for a VIP of a->world that is not free. */
const char *agent_vip_use_text(const struct agent *a, const struct route_vip *v,
			       char buf[AGENT_VIP_USE_MAX]);

/* ---- touched.c */
int agent_touched_new(struct touched *t, size_t room);
void agent_touched_free(struct touched *t);
void agent_touch(struct touched *t, size_t idx);
void agent_untouch(struct agent *a);
void agent_fact_changed(struct agent *a, struct fact *f, bool is_gone);
void agent_filters_changed(struct agent *a);
void agent_node_changed(struct agent *a, const struct node_id *id);

/* ---- overrides.c */
void agent_drain_changed(struct agent *a, struct fact *f); /* f is a drain or a countdown */
void agent_drains_tick(struct agent *a);
uint64_t agent_drain_left_ms(const struct agent *a, const struct fact *drain);
bool agent_override_stands(struct agent *a, const char *key);
bool agent_node_is_drained(struct agent *a, const struct model_node *n);
bool agent_edge_is_drained(struct agent *a, enum agent_drain_scope scope, const char *name);
/* By an operator's word on this backend alone; its node may be drained besides. */
bool agent_backend_is_drained(struct agent *a, const struct model_node *n, const char *backend_key);
const char *agent_drain_key(enum agent_drain_scope scope, const char *name,
			    char buf[MODEL_KEY_MAX]);

/* ---- leases.c */
bool agent_fact_is_filter(const struct fact *f); /* a filter, or a lease that has not ended */
/* Completes a lease of this node that has its owner and duration. The errors are those of agent_put(). */
int agent_lease_begin(struct agent *a, struct model_lease *l);
bool agent_may_lease(const struct agent *a, const struct node_id *id); /* or lift */
/* The node's sweep, which is empty if there is no record. */
const struct sweep *agent_sweep_of(const struct agent *a, const struct node_id *node);
bool agent_members_know_sweeps(const struct agent *a);
/* These decide whether one lease, or each, is in force. They write no record. */
void agent_lease_judge(struct agent *a, struct fact *f);
void agent_leases_judge(struct agent *a);
void agent_clock_changed(struct agent *a, struct fact *clock);
void agent_leases_tick(struct agent *a);

/* ---- cut_off.c */
struct probed *agent_probed(const struct agent *a, const uint8_t mesh_addr[16]); /* or NULL */
/* Sets what the prober knows in a node that has just been filled. `was` is that node in the last computation, or NULL. */
void agent_note_reach(struct agent *a, const struct route_node *was, struct route_node *n);
/* Updates `trust` and view->back_ms. Returns true if `contact` or `is_stale` has changed. */
bool agent_cut_off_update(struct agent *a, struct route_view *view);

/* ---- peer_checks.c */
int agent_peer_checks_open(struct agent *a);
#define PEER_PROBE_SLOTS 256u /* backends that one node checks for others */
/* This node's packets to vip:vport are to reach `port` of the owner's backend with this token. */
struct peer_probe {
	struct node_id owner;
	struct ip_addr vip;
	uint32_t token;
	uint16_t vport, port;
};
/* Puts a probe into the data path; NULL frees the slot. 0 or a negative errno. */
typedef int (*peer_probe_cb)(struct agent *a, uint32_t slot, const struct peer_probe *probe);
void agent_peer_checks_tick(struct agent *a, peer_probe_cb write_cb);
/* Another node's state has changed. Verdicts are not stored, so they are repeated for a live node. */
void agent_peer_checks_member(struct agent *a, const struct gossip_member *m);
/* Should the tick run early? An application that exits before its first probe goes unnoticed. */
bool agent_peer_checks_are_due(const struct agent *a);
/* A record of kind REPORT_KIND came or went: true if a verdict changed by it. */
bool agent_peer_checks_record(struct agent *a, const struct record *r);
/* What is thought of a backend (key) of this node, where health is its own word: others' verdicts, if it is headless. */
void agent_peer_checks_apply(const struct agent *a, const struct route_node *node,
			     size_t node_count, const struct route_node *owner, const char *key,
			     struct model_health *health);
void agent_peer_checks_close(struct agent *a);

/* ---- region_order.c: the order of other regions, into the view; a tick that looks whether it has changed. */
void agent_region_order(const struct agent *a, struct route_view *v);
bool agent_region_order_changed(const struct agent *a, struct route_view *ret_now);
void agent_region_order_tick(struct agent *a, uint64_t now_ms);

/* ---- gray_nodes.c: the weight of nodes that half work, into the world; a tick that looks whether it has changed. */
void agent_gray(const struct agent *a, struct world *w);
/* Logs the nodes that became degraded or recovered. `before` may be NULL. */
void agent_gray_log(const struct world *before, const struct world *w);
void agent_gray_tick(struct agent *a, uint64_t now_ms);

/* ---- own_address.c */
/* Returns true if the shared addresses are those of the stored record, or their successors. */
bool agent_own_addresses_open(struct agent *a, const struct model_node *stored);
bool agent_own_addresses_follow(struct agent *a); /* true: this node's record has changed */
void agent_own_addresses_tick(struct agent *a);
/* This machine's primary address of the same family, or zero. */
struct ip_addr agent_primary_like(const struct agent *a, const struct ip_addr *like);

#endif
