/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/route/route.h - which backends a region uses for each service, and the Maglev table over them. PURE.
 *
 * Input is mesh records and a region's name, nothing that one edge alone knows, so all edges of a region with the
 * same records compute the same owners byte for byte. Backends are named by (node id, service, address, port) and sorted
 * by that, never by local indexes; the order of the view does not matter.
 *
 * Tiers     own region first, then the regions in configured order, then the rest by name. The first tier with a
 *           usable backend is used (weights.h). With the policy local=prefer backends on `self` are a tier before these, and the
 *           table is that edge's own
 * Usable    health passing (or check none), not draining, not overridden, node alive or headless, family matches
 * Last      an entry without a usable backend keeps a table of those whose nodes fell silent last. Their choices have a
 *           weight, but stay ROUTE_NODE_DOWN. Such a table is that edge's own
 * Fallback  if most of a table is behind this node's broken, narrow or untried tunnels, the other usable backends
 *           share the table instead. Such a table is also that edge's own
 * Table     weighted Maglev (Eisenbud et al., NSDI 2016, section 3.4). A table whose size can change is refined from the smaller
 *           sizes, unless a node of the region runs a release that cannot do so
 * Class     by number and weights of all backends of the tier that needs most, used or not: who drains, fails, recovers
 *           or takes over from another tier changes no table's size, only who is added and removed can; and edges with
 *           the same records have the same size whatever they saw before. One row for a backend that is alone.
 *           A policy may name another number of rows
 * Parts     backends that state the same part of the ports have an entry of their own beside the one of the whole
 *           service, which has what nobody states a part of. Where parts overlap, ports go to the part that begins
 *           lower, then to the one that ends lower. A part whose backends are all down is not served by others
 * Clashes   (VIP, protocol, port) of two services goes to the lower (created, name); edge/route/port_claims.h
 * Cost      O(backends log backends + rows log rows); route_compute_from() O(rows) for tables that stay; route_update()
 *           O(nodes log nodes + services), and of the services named what route_compute() costs
 * Memory    route_compute allocates ret_plan, route_free frees; plans of route_update() share what has not changed, whichever
 *           is freed first. The view is borrowed during the call
 */
#ifndef EDGE_ROUTE_ROUTE_H
#define EDGE_ROUTE_ROUTE_H

#include "bpf/abi/dp_abi.h"
#include "edge/model/model.h"
#include "gossip/gossip.h"

#define ROUTE_REGIONS_MAX 64
/* One outage, or its end, is noticed for all nodes within this time. */
#define ROUTE_NOTICE_MS 10000

struct route_node {
	struct node_id id; /* first, for node_id_first_cmp() */
	struct model_node node;
	enum gossip_state state;
	bool is_drained;      /* all its backends are */
	bool is_edge_drained; /* it attracts no clients, but forwards what arrives */
	uint8_t share_pct;    /* of its backends' weights, 0 = all of them */
	bool is_cut;	      /* this node can't reach it, whoever else can: see "Fallback" above */
	bool is_lossy;	      /* likewise, its tunnel from this node loses many packets */
	bool is_narrow;	      /* that tunnel loses all large packets, which implies is_lossy */
	bool is_untried;      /* it has just joined, which implies is_lossy too */
	bool is_summary;      /* all that is known of it is what its region's summary says */
	bool is_removed;      /* by `node rm` */
	uint64_t lost_ms;  /* monotonic time at which it stopped being reached; 0 = it is reached */
	uint64_t state_ms; /* monotonic time at which `state` last changed */
};
static inline bool route_state_is_up(enum gossip_state state)
{
	return state == GOSSIP_ALIVE || state == GOSSIP_HEADLESS;
}
static inline bool route_node_is_up(const struct route_node *n)
{
	return route_state_is_up(n->state);
}
static inline bool route_node_is_reached(const struct route_node *n)
{
	return route_node_is_up(n) && !n->is_cut;
}
/* An ephemeral node is expected to go away. A summary does not tell dead nodes from suspect ones. */
static inline bool route_node_has_vanished(const struct route_node *n)
{
	return n->node.ephemeral_s && n->state >= (n->is_summary ? GOSSIP_SUSPECT : GOSSIP_DEAD);
}
/* It belongs to the mesh, even if it is dead. */
static inline bool route_node_counts(const struct route_node *n)
{
	return n->state != GOSSIP_LEFT && !n->is_removed && !route_node_has_vanished(n);
}
/* Majorities leave ephemeral nodes out, because each side of a partition stops counting those of the other. */
static inline bool route_node_votes(const struct route_node *n)
{
	return route_node_counts(n) && !n->node.ephemeral_s;
}
/* Its flows are lost for certain. */
static inline bool route_node_is_gone(const struct route_node *n)
{
	return n->state == GOSSIP_LEFT || !n->node.has_forwarder;
}
static inline bool route_node_is_silent(const struct route_node *n)
{
	return !route_node_is_reached(n) && !route_node_is_gone(n);
}
/* Its release offers every shared service on every shared address. */
static inline bool route_node_ignores_edges(const struct route_node *n)
{
	return n->node.knows_shares && !n->node.knows_edges && n->state != GOSSIP_LEFT;
}
struct route_backend {
	size_t node_idx;      /* into view.node */
	const uint8_t *value; /* of its record; NULL if a summary names the backend */
	struct model_brief backend;
	enum model_health_state health;
	bool is_overridden; /* a drain override stands */
	bool is_gone;	/* fails, and not by a check's word: its process or its address is gone */
	bool is_faulty; /* its traffic shows a fault, whatever its check says */
	uint8_t share_pct; /* of its weight, while it starts slowly; 0 = all of it */
	uint8_t yield_pct; /* edge/route/yield.h */
	uint16_t value_len;
	struct model_load load;
};
/* Decodes the record, which takes about a microsecond. Without a record, the other fields than the brief's are defaults. */
struct model_backend route_backend_model(const struct route_backend *b);
const char *route_backend_key(const struct route_backend *b, char buf[MODEL_KEY_MAX]);
static inline bool route_backend_is_good(const struct route_backend *b)
{
	return model_health_is_good(b->backend.is_checked, b->health);
}
/* What a region that is known by its summary has of a service in all, named among the backends or not: sums of weights. */
struct route_capacity {
	char service[MODEL_NAME_MAX], region[MODEL_NAME_MAX];
	uint32_t usable, known;
};
int route_capacity_cmp(const void *a, const void *b); /* for qsort() and bsearch() */
/* What else a VIP's address is. A node leaves a VIP that is not free out of its maps. */
enum route_vip_use {
	ROUTE_VIP_FREE,
	/* Known from records: */
	ROUTE_VIP_SHARED,
	ROUTE_VIP_MESH,
	ROUTE_VIP_ENDPOINT,
	ROUTE_VIP_PRIMARY,
	/* Known to this node alone: */
	ROUTE_VIP_LOCAL_PRIMARY,
	ROUTE_VIP_GATEWAY,
	ROUTE_VIP_LOCAL, /* on an interface, and not listed */
};
struct route_vip {
	struct ip_addr addr; /* first, for route_vip_cmp() */
	enum route_vip_use use;
	size_t node_idx; /* into view.node, for uses that are known from records */
	bool is_listed;	 /* in the vip_prefix of some edge */
	bool is_unclaimed; /* only segments list it, and none has claimed it: another host may have it */
	struct node_id holder; /* in a segment; zero unless this node has outbound backends */
};
int route_vip_cmp(const void *a, const void *b);    /* for qsort() and bsearch() */
bool route_vip_is_local(const struct route_vip *v); /* only this node knows the use */
struct route_view {
	const struct route_node *node;
	size_t node_count;
	const struct model_service *service;
	size_t service_count;
	const bool *has_filter; /* by service: there are prefixes of its own; NULL = of none */
	const struct route_backend *backend;
	size_t backend_count;
	const struct route_capacity *capacity; /* by (service, region) */
	size_t capacity_count;
	char region[MODEL_NAME_MAX]; /* whose table */
	struct node_id self;	     /* for services with local=prefer; zero = no node's */
	char order[ROUTE_REGIONS_MAX][MODEL_NAME_MAX]; /* other regions, nearest first */
	size_t order_count;
	const struct route_vip *vip; /* by address; for the plan, routes do not depend on it */
	size_t vip_count;
	uint64_t back_ms; /* of struct route_trust; for the plan */
	bool is_sizing;	  /* only the entries and their full_rows are computed */
};
/* For qsort_r() of size_t indexes into the backends of the view `arg`: by service, node, address and port. */
int route_backend_cmp(const void *pa, const void *pb, void *arg);
/* Orders a backend of the view against the one with this node and token. */
int route_owner_cmp(const struct route_view *view, const struct route_backend *b,
		    const struct node_id *node, uint32_t token);
#define ROUTE_SPEC_MAX (MODEL_NAME_MAX + MODEL_KEY_MAX)
/* "NODE/SERVICE/ADDR:PORT" */
const char *route_backend_spec(const struct route_view *v, size_t backend_idx,
			       char buf[ROUTE_SPEC_MAX]);
/* NULL if there is none. O(services). */
const struct model_service *route_service_named(const struct route_view *view, const char *name);
/* A VIP that the view does not name is free and listed. */
struct route_vip route_vip_of(const struct route_view *view, const struct ip_addr *addr);

enum route_why { /* why a backend is or is not used; route_why_text() */
		 ROUTE_USED,
		 ROUTE_FARTHER_TIER, /* usable, but other tiers take all flows */
		 ROUTE_STANDBY,	     /* usable, but so is an ordinary backend of its region */
		 ROUTE_CUT,	     /* usable, but left out of a fallback table */
		 ROUTE_UNHEALTHY,
		 ROUTE_UNCHECKED, /* health not known yet */
		 ROUTE_DRAINING,
		 ROUTE_OVERRIDDEN,
		 ROUTE_NODE_DOWN, /* suspect, dead or left */
		 ROUTE_NO_FORWARDER,
		 ROUTE_OTHER_FAMILY,
		 ROUTE_NO_SHARES, /* the service has only shared addresses, which its node does not know */
		 ROUTE_PORT_OVERFLOW, /* the service's ports, shifted to the backend's, go beyond 65535 */
};
const char *route_why_text(enum route_why w);
static inline bool route_why_is_usable(enum route_why w)
{
	return w == ROUTE_USED || w == ROUTE_FARTHER_TIER || w == ROUTE_STANDBY || w == ROUTE_CUT;
}

/* What can reduce a backend's share of new flows. */
enum route_factor {
	/* These reduce the share of its region: */
	ROUTE_BY_DIAL,
	ROUTE_BY_OVERFLOW,
	ROUTE_BY_SPILL,
	/* These reduce its weight: */
	ROUTE_BY_PANIC,
	ROUTE_BY_SLOW_START,
	ROUTE_BY_NODE,
	ROUTE_BY_REPORT,
	ROUTE_BY_LOAD,
	ROUTE_FACTORS,
	ROUTE_REGION_FACTORS = ROUTE_BY_PANIC
};
const char *route_factor_name(enum route_factor f); /* stable: a key in JSON */

struct route_choice {
	size_t backend_idx; /* into view.backend */
	uint32_t tier;	    /* 0 = own region; with local=prefer 0 = own node, 1 = own region */
	uint32_t weight;    /* in the table, of those used */
	enum route_why why;
	bool is_panic;			       /* used although it fails: edge/route/panic.h */
	uint8_t cut_pct[ROUTE_REGION_FACTORS]; /* of its region's flows, passed on for each cause */
	uint8_t load_pct;		       /* of its weight, 0 = all of it: edge/route/load.h */
	uint8_t overflow_pct; /* what its tier passes on of the flows that reach it */
	uint8_t yield_pct;    /* of its flows go to the next candidate */
	bool is_paused;	      /* its trial gets no new flows while a client waits */
	uint32_t kept;	      /* route_yield() sums up its weight here */
};
/* One service in one family: the ports that no backend takes a part of, or one part. */
struct route_entry {
	size_t service_idx;	   /* into view.service */
	uint8_t family;		   /* 4, 6 */
	struct ip_port_range part; /* as its backends state it; zero = the others */
	struct ip_port_range
		served;	  /* what of the part no lower one has; lo > hi = nothing is left */
	uint16_t port_lo; /* a backend's port stands for it: the part's, or the service's, lowest */
	bool is_shadowed; /* some (VIP, protocol, port) of it belongs to a lower (created, name) */
	struct route_choice *
		choice; /* every backend of the service, sorted by (tier, node id, address, port) */
	size_t choice_count;
	uint32_t row_count; /* 0 = no table */
	void *row;	    /* indexes into `used`; see route_row() */
	uint8_t size_class;
	bool is_refined;     /* the rows come from maglev_refine(), not from maglev_fill() */
	uint32_t full_rows;  /* row_count whenever a backend is usable; 0 without backends */
	bool is_last_resort; /* no backend is usable, so any table has only nodes that are down */
	bool is_fallback;
	bool uses_terminating; /* no backend but a terminating one is usable */
	bool has_rest;	       /* no region took some of the flows that were passed on */
	uint8_t panic_pct;     /* of the weight of choices with is_panic */
	uint32_t first_tier;   /* the nearest one with a usable backend */
	uint64_t lost_ms;      /* route_entry_lost_ms() of the table that a fallback replaces */
	uint64_t weight_sum;   /* of the choices */
	/* What went into the table, in order: view.backend indexes, hashes of names, weights. */
	size_t used_count, near_count; /* all, and those in this region */
	uint32_t *used;
	uint64_t *name;
	uint32_t *weight;
	uint32_t *used_node;	   /* view.node indexes: a walk through these misses no cache */
	struct route_piece *piece; /* all of this entry's memory; counted */
};
static inline size_t route_row_bytes(const struct route_entry *e)
{
	return e->used_count <= UINT8_MAX + 1 ? sizeof(uint8_t) : sizeof(uint32_t);
}
static inline uint32_t route_row(const struct route_entry *e, size_t i) /* into view.backend */
{
	return e->used[route_row_bytes(e) == 1 ? ((uint8_t *)e->row)[i] : ((uint32_t *)e->row)[i]];
}
static inline uint32_t route_usable_rows(const struct route_entry *e)
{
	return e->is_last_resort ? 0 : e->row_count;
}
static inline const struct route_node *route_node_of(const struct route_view *view,
						     const struct route_choice *c)
{
	return &view->node[view->backend[c->backend_idx].node_idx];
}
bool route_is_near(const struct route_view *view, const struct route_node *n); /* in this region */
static inline bool route_is_standby(const struct route_view *view, const struct route_choice *c)
{
	return view->backend[c->backend_idx].backend.intake.is_standby;
}
struct route_factors {
	uint8_t pct[ROUTE_FACTORS]; /* that each factor leaves */
};
struct route_factors route_factors(const struct route_view *view, const struct route_entry *e,
				   const struct route_choice *c);
/* route_why_text(), and every cause other than its weight that decides the choice's share. */
#define ROUTE_USE_TEXT_MAX 512
const char *route_use_text(const struct route_view *view, const struct route_entry *e,
			   const struct route_choice *c, char buf[ROUTE_USE_TEXT_MAX]);
struct route_plan {
	struct route_entry *
		entry; /* sorted by (service name, family, part); only families the service has a VIP of */
	size_t entry_count;
};
/* 0 | -ENOMEM | -EINVAL (a backend whose node_idx is none). The order of what the view holds does not matter. */
int route_compute(const struct route_view *view, struct route_plan **ret_plan);
/* The same result; tables that are those of `old` (NULL = none; of any view) are copied from it. */
int route_compute_from(const struct route_view *view, const struct route_plan *old,
		       struct route_plan **ret_plan);
/* Where backends stand that came, went or were moved since a plan was computed. */
struct route_moves {
	const size_t *left; /* places in that plan's view that have another backend now, or none */
	size_t left_count;
	const size_t *come; /* places in this view that had another one, or none */
	size_t come_count;
};
/* The same result, where the view has the nodes, services and, but for `moves` (NULL = none), backends of `old`'s view at the same
 * indexes: `service` names those services (view.service) of which a backend has changed, come, gone or moved, or its node has
 * changed. -EAGAIN: more has changed; compute it all. */
int route_update(const struct route_view *view, const struct route_plan *old,
		 const struct route_moves *moves, const size_t *service, size_t count,
		 struct route_plan **ret_plan);
void route_free(struct route_plan *p);

/* The backends of one service, each once, without a look at the others:
 *   for (route_walk_begin(&w, p, view, name); (b = route_walk_next(&w));) */
struct route_walk {
	const struct route_view *view;
	const struct route_entry *entry, *end;
	size_t choice;
};
void route_walk_begin(struct route_walk *w, const struct route_plan *p,
		      const struct route_view *view, const char *service);
const struct route_backend *route_walk_next(struct route_walk *w);
/* Does a table of the service have owners both in this region and in others? */
bool route_is_exporting(const struct route_plan *p, const struct route_view *view,
			const char *service);

/* 16-byte digest of one entry's owner column in terms of (node id, key): equal on all edges of a region. */
void route_digest(const struct route_view *view, const struct route_entry *e,
		  uint8_t ret_digest[16]);

/* edge/route/maglev.c. owners: weights w[0..n-1] >= 1 and stable names (64-bit hashes) h; fills row[0..size-1] with indexes
 * below n. size: a prime. 0 | -ENOMEM | -EINVAL (n is 0, a weight is 0). */
int maglev_fill(const uint64_t *h, const uint32_t *w, size_t n, uint32_t *row, uint32_t size);
/* Like maglev_fill(), but a flow hash has nearly the same owner in every size class. */
int maglev_refine(const uint64_t *h, const uint32_t *w, size_t n, uint32_t *row,
		  uint8_t size_class);
#define MAGLEV_CLASS_ALONE (DP_SIZE_CLASSES - 1) /* one row, for one backend */
/* Smallest other class with size >= 100 * n (Maglev: M > 100 N) in which the lightest backend is due 10 rows, the largest
 * if none. */
uint8_t maglev_class(const uint32_t *w, size_t n);
uint32_t maglev_size(uint8_t size_class); /* rows; 0 for no class */
const char *route_state_text(enum gossip_state s);
const char *route_health_text(enum model_health_state s);
/* Returns NULL unless the summary of the node's region omits some backends of the entry's service. */
const struct route_capacity *route_capacity_of(const struct route_view *view,
					       const struct route_entry *e,
					       const struct route_node *n);

#endif
