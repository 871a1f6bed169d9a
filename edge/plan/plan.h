/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/plan/plan.h - from what the maps hold to what they should hold: an ordered list of map operations. PURE.
 *
 * struct plan_state mirrors the contents of the maps in user space: indexes given out, rows, ports. plan_diff()
 * compares it with a wanted state and appends operations in the order that keeps every packet served:
 *   1 words of removed backends, dead nodes     2 what rested a second since nothing refers to it: zeroed, free again
 *   3 new nodes, then backends that are new, changed or back     4 rows of rebuilt tables, into free ranges
 *   5 service words (the flips), then words of failing backends and of nodes that left
 *   6 port pages, directories, VIPs, VIP slots     7 VIPs that are gone, services left without a table
 * A list may be cut anywhere (the process dies): what was applied so far serves, and plan_adopt() goes on from there.
 *
 * Indexes   0 is none. A node, backend or service keeps its index as long as it exists; a node whose mesh address
 *           changes gets a new one (16 bytes can't be exchanged under readers). Freed ones rest PLAN_REST_MS.
 * Words     a backend's word is DEAD when its health is not good or its record is gone; a draining one stays UP until
 *           no table has it. A node is DOWN when without a forwarder, and when it left, once no table has it.
 * VIPs      one index each; a directory per protocol, 0 = no service there. dp_vipslot names the only VIP of a slot, or
 *           says that several share it
 * Previous  a row whose owner changes remembers the owner that its flows live on, PLAN_PREV_MS long: a worker passes
 *           packets of flows that it does not know on to that one. That is the owner until now if it had the row for
 *           PLAN_SETTLE_MS, else the one that was remembered; if one of the two can't be, the other. Not remembered: the
 *           row's new owner, a backend whose check fails or whose record is gone, one on a dead node. One that drains, or
 *           whose node is suspect or left, is. A table of another size class inherits by position, as hashes do.
 *           A row whose owner's node is cut remembers its substitute, until PLAN_PREV_MS after the tunnel has opened.
 * Formers   the nodes of the row's other former owners, which a UDP flow or a client of hash=source may be on. They are kept until
 *           the row has not changed for PLAN_PREV_MS, or for the service's idle time if that is longer. An owner that fails or is
 *           removed may have relayed older flows: then the row names all its earlier owners in this region again.
 * Distant   a new flow must not depend on another region. The caller asks the previous and former owners in other regions to list
 *           their flows, and writes those to dp_distant. The rows then forget these owners. A list is renewed until it is empty,
 *           or for as long as the rows would have kept its node. If rows move to other regions, this region's former owners
 *           list their flows too, so that the edge finds those without the detour.
 * Cost      O(nodes + backends + services + rows) per diff; plan_update() for what changed alone
 * Memory    heap; sorted arrays. Threads: the caller's
 */
#ifndef EDGE_PLAN_PLAN_H
#define EDGE_PLAN_PLAN_H

#include "bpf/abi/dp_abi.h"
#include "edge/model/declared.h"
#include "edge/route/contact.h"

enum plan_op_kind {
	PLAN_NODE, /* dp_node[idx] = node, then dp_known[node.addr] and dp_num[node.node_num] = idx */
	PLAN_NODE_GONE, /* dp_known without node.addr, dp_num without node.node_num (zero: left alone), then dp_node[idx] zero */
	PLAN_NODE_STATE, /* dp_node[idx].state = arg.node.state, one word */
	PLAN_BACKEND,	 /* dp_backend[idx] = word; 0 = gone */
	PLAN_ROWS,	 /* dp_rows[idx .. +count] = rows */
	PLAN_SVC,	 /* dp_svc[idx] = svc, table word last; all zero = gone */
	PLAN_PORTPAGE,	 /* dp_portpage[idx * 256 ..] = 256 service indexes */
	PLAN_PORTDIR,	 /* dp_portdir[idx * 256 ..] = 256 page indexes */
	PLAN_VIP,	 /* dp_vip[idx] = vip, then dp_vipmap[vip.addr] = idx */
	PLAN_VIP_SLOT,	 /* dp_vipslot[idx] = slot */
	PLAN_VIP_GONE, /* dp_vipmap without vip.addr; the entry stays for those who read its index just now */
	PLAN_VIP_FREE, /* dp_vip[idx] zero */
};
const char *plan_op_text(enum plan_op_kind kind);

struct plan_op {
	enum plan_op_kind kind;
	uint32_t
		idx; /* node, backend, service, page, directory, VIP, VIP slot; first row for PLAN_ROWS */
	uint32_t count; /* PLAN_ROWS */
	union plan_arg {
		struct dp_node node;
		uint64_t word;
		struct dp_svc svc;
		struct dp_vip vip;
		uint32_t slot;		   /* what dp_vipslot says */
		const struct dp_row *rows; /* valid until plan_list_clear() */
		const uint32_t *words;	   /* 256 of them, likewise */
	} arg;
};

struct plan_sizes { /* of the maps, from the kernel: entries; portpage and portdir divided by 256 */
	uint32_t svcs, backends, nodes, rows, pages, dirs, vips;
};

struct plan_block;
struct plan_list { /* growable list; zero-initialised is empty */
	struct plan_op *op;
	size_t op_count, op_cap;
	struct plan_block *blocks; /* row and word blocks it holds on to */
};
void plan_list_clear(struct plan_list *l); /* frees everything; may be used again */

struct plan_state; /* indexes, ranges and the mirror */
int plan_state_new(const struct plan_sizes *sizes, struct plan_state **ret_state);
void plan_state_free(struct plan_state *s);
/* The maps are larger now and have the same contents. 0 | -ENOMEM */
int plan_state_grow(struct plan_state *s, const struct plan_sizes *sizes);

/* Bring the mirror to (view, routes) and append what changes to `l`. Freed ranges and indexes rest until
 * now_ms + PLAN_REST_MS. self: this node's id. 0 | -ENOMEM: nothing was appended, the mirror is
 * unchanged. What finds no room is left out, and e says it beside 0: ports without a page or directory, a VIP, a service;
 * nodes and backends, whose rows go to others; a table without rows is written over the old one or is smaller.
 * One backend and a small table for every service come before more of either for any service. */
#define PLAN_REST_MS 1000
int plan_diff(struct plan_state *s, const struct route_view *view, const struct route_plan *routes,
	      const struct node_id *self, uint64_t now_ms, struct plan_list *l, struct err *e);

/* The same for an edge that comes new: rows remember not what this edge saw, but the owner that they have in `before`, routes of the
 * same view with backends as they were before their last change. Other entries than in `routes`, or NULL: plan_diff(). */
int plan_replay(struct plan_state *s, const struct route_view *view,
		const struct route_plan *routes, const struct route_plan *before,
		const struct node_id *self, uint64_t now_ms, struct plan_list *l, struct err *e);

struct plan_backend_key {
	struct node_id node;
	char service[MODEL_NAME_MAX];
	struct ip_addr addr;
	uint16_t port;
};
void plan_backend_key_of(const struct route_view *view, size_t backend_idx,
			 struct plan_backend_key *ret_key);

/* The same, where the view and the routes have what those of the last plan_diff() had at the same indexes, and only the state of
 * nodes and backends has changed since: of those named, view indexes, a node's backends and their services among them; and where
 * backends have come, gone or moved. Nothing else is looked at: O(nodes + services + rows of those named). -EAGAIN: it takes a
 * plan_diff(), nothing has changed. */
struct plan_touched {
	const size_t *node, *backend, *service;
	size_t node_count, backend_count, service_count;
	const size_t *
		come; /* view indexes at which another backend stood, or none; named in `backend` too */
	size_t come_count;
	const struct plan_backend_key *gone; /* of no view any more */
	size_t gone_count;
};
int plan_update(struct plan_state *s, const struct route_view *view,
		const struct route_plan *routes, const struct node_id *self, uint64_t now_ms,
		const struct plan_touched *touched, struct plan_list *l);

/* Longer than most flows last; every packet of such a row carries a word more, and is not merged by GRO meanwhile. */
#define PLAN_PREV_MS (15 * 60 * 1000)
/* Shorter than the steps of a rolling restart, so that the first of its moves is what is remembered. */
#define PLAN_SETTLE_MS 30000

/* When something will have rested, or been remembered, long enough: call plan_diff() then, even if nothing else has changed.
 * UINT64_MAX = nothing is. */
uint64_t plan_due_ms(const struct plan_state *s);

/* Clients are about to move to this edge. All tables ask these nodes for their flows, although no row names them. A table without
 * a backend on any of them asks all of its nodes in other regions. `nodes` is a set of dp_former_bits(). */
void plan_distant_expect(struct plan_state *s, uint32_t nodes, uint64_t now_ms);
/* Is it time to ask the earlier owners of any table for their flows? O(services) */
bool plan_distant_is_due(const struct plan_state *s, uint64_t now_ms);
struct plan_question {
	uint32_t nodes; /* to ask; 0 = none */
	/* Clients may return to this edge with flows that last entered in another region. */
	bool is_about_all_regions;
	/* Clients are just moving here, with flows that no list can have yet. An owner stays if it has
	 * assured flows from other regions, because such a flow would break if it moved. */
	bool is_arrival;
};
/* Marks the entry's table as asked if it is due. `announced_ms` says since when this edge announces the service: 0 if it
 * never will, and UINT64_MAX if it does not yet. */
struct plan_question plan_distant_ask(struct plan_state *s, const struct route_view *view,
				      const struct route_entry *e, uint64_t now_ms,
				      uint64_t announced_ms);
/* Is this backend on one of these nodes, and does a search for its flows leave this region? */
bool plan_is_distant(const struct route_view *view, const struct route_entry *e,
		     const struct route_choice *c, uint32_t nodes);
/* False: the flows of all services are found without lists, as TCP connections are. */
bool plan_uses_lists(const struct route_view *view);
/* The arrays below are by service index, and hold sets of dp_former_bits(). */
/* Sets the nodes whose entries in dp_distant stay, when all but the `unlisted` nodes have sent new lists. */
void plan_distant_kept(const struct plan_state *s, const uint32_t unlisted[DP_SVC_MAX],
		       uint32_t ret_kept[DP_SVC_MAX]);
/* Gives the nodes that now have entries in dp_distant, and those whose flows are unknown. Each table that was asked forgets all but
 * the latter, unless its rows have changed since the question. True: that takes a plan_diff(). */
bool plan_distant_answer(struct plan_state *s, const uint32_t listed[DP_SVC_MAX],
			 const uint32_t unlisted[DP_SVC_MAX]);

/* What the maps hold after a restart (mapw_image()). Borrowed during the call. */
struct plan_image {
	struct plan_sizes sizes;
	const struct dp_node *node;
	const uint64_t *backend;
	const struct dp_svc *svc;
	const struct dp_row *row;
	const uint32_t *portdir, *portpage; /* 256 per directory, page */
	const struct dp_vip *vip;
	const uint32_t *vipslot; /* DP_VIP_SLOTS */
};
/* Into a fresh state, before the first plan_diff(): nodes are recognised by number and address, backends by node and
 * token, services by svc_id, a hash of their name; they keep their indexes and tables, so the first diff disturbs no
 * flow. What `view` does not know, or makes no sense, rests and goes. 0 | -ENOMEM | -EINVAL (other sizes): the state is
 * as before. */
int plan_adopt(struct plan_state *s, const struct plan_image *image, const struct route_view *view,
	       uint64_t now_ms);

/* Urgent: before routes are computed again, one word for a backend (node) that died. The mirror is brought up to date,
 * so the next diff does not repeat it. false: unknown, or already so. A failing backend may still serve, so its word also
 * waits for the next table if too few substitutes remain. */
bool plan_backend_down(struct plan_state *s, const struct node_id *node, const char *backend_key,
		       struct plan_op *ret_op);
bool plan_node_down(struct plan_state *s, const struct node_id *id, struct plan_op *ret_op);

/* Lookups for status, stats and urgent writes; 0 = unknown. O(log n). */
uint32_t plan_node_idx(const struct plan_state *s, const struct node_id *id);
uint32_t plan_backend_idx(const struct plan_state *s, const struct node_id *node,
			  const char *backend_key);
/* `part` as in struct route_entry. */
uint32_t plan_svc_idx(const struct plan_state *s, const char *service, uint8_t family,
		      struct ip_port_range part);

/* What dp_workers should hold for one entry of the routes. */
void plan_workers(const struct plan_state *s, const struct route_view *view,
		  const struct route_entry *e, const struct route_trust *trust,
		  struct dp_workers *ret_workers);

/* The entries that each table needs. VIPs and pages are counted by the last plan_diff(), and are 0 if `s` is NULL. */
void plan_need(const struct plan_state *s, const struct route_view *view,
	       const struct route_plan *routes, uint32_t ret_need[DP_TABLES]);
/* The pages of the blocks that outbound backends have yet to get. */
uint32_t plan_pending_pages(const struct route_view *view);
struct plan_change {
	const struct model_declared
		*to; /* a service or a backend, which replaces the one of its name */
	bool is_removed;
};
/* Updates `need` for these changes. Their backends are on the view's node `node_idx`. 0 | -ENOMEM */
int plan_need_after(const struct route_view *view, size_t node_idx,
		    const struct plan_change *change, size_t count, uint32_t need[DP_TABLES]);

/* The previous owners of a service's rows, in terms of (node id, backend key): equal on all edges that saw the same
 * changes. 0 | -ENOENT no such service in the maps | -ENOMEM. */
struct plan_prev {
	uint8_t digest[16];
	uint32_t row_count; /* rows that remember one */
};
int plan_prev_digest(const struct plan_state *s, const char *service, uint8_t family,
		     struct ip_port_range part, struct plan_prev *ret_prev);
/* ---- edge/plan/verify.c: are the maps what the mirror says, and is the mirror what routes ask for? A sentence for each
 * thing that differs; indexes at rest are nobody's business. 0 | -ENOMEM */
enum plan_verify_hash { PLAN_HASH_KNOWN, PLAN_HASH_NUM, PLAN_HASH_VIP };
struct plan_verify_ops {
	void *arg;
	void (*differs_cb)(const char *text, void *arg);
	/* In dp_known, dp_num, dp_vipmap; -ENOENT. NULL: they are not looked at. */
	int (*lookup)(enum plan_verify_hash which, const void *key, uint32_t *ret_idx, void *arg);
};
struct plan_verified { /* looked at */
	size_t nodes, backends, services, rows, vips, differences;
};
int plan_verify(const struct plan_state *s, const struct plan_image *image,
		const struct route_view *view, const struct route_plan *routes,
		const struct plan_verify_ops *ops, struct plan_verified *ret_verified);

/* Sums over the columns of all tables, by service, in terms of (node id, backend): equal on all edges of a region with the
 * same records (owners), and that saw the same changes (previous owners). */
#define PLAN_SUMS 64
struct plan_sums {
	uint32_t owners[PLAN_SUMS], prevs[PLAN_SUMS];
};
unsigned int plan_sums_bucket(const char *service);
int plan_sums(const struct plan_state *s, struct plan_sums *ret_sums); /* 0 | -ENOMEM */
/* The same in three steps, of which the middle one, the long one, may run in another thread, whatever happens to `s`. */
struct plan_summing;
struct plan_summing *plan_summing_new(const struct plan_state *s); /* NULL: no memory */
void plan_summing_run(struct plan_summing *x);
void plan_summing_free(struct plan_summing *x, struct plan_sums *ret_sums);

/* A port of it leads to a table as of the last plan_diff(): with less, it must not be announced. */
bool plan_vip_is_served(const struct plan_state *s, const struct ip_addr *vip);
size_t plan_vip_count(const struct plan_state *s);
size_t plan_svc_count(const struct plan_state *s); /* families and parts, each */

/* The number that stands for a node in maps and on the wire: the first 4 bytes of its id, big-endian. */
uint32_t plan_node_num(const struct node_id *id);

/* dp_svc.svc_id: a hash of the service's name, never 0, so that a restarted process knows whose slot it is. */
uint32_t plan_svc_id(const char *name);

#endif
