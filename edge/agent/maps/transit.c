/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Reports packets that are lost on their way to or from a worker. edge/prober/transit.h judges the programs' marks. */
#include <sys/param.h>

#include "edge/agent/maps/maps.h"
#include "edge/maps/reason.h"
#include "edge/maps/stats.h"
#include "edge/route/contact.h"

#define CUT_OFF_MS 3000u /* by then, a relay has been found or the nodes have become suspect */
#define ALL_LANES UINT32_MAX
#define SMALL_SIZES (DP_LANE_OF_SIZE(1024) - 1)
#define TAKE_MASK(mask) __atomic_exchange_n(mask, 0, __ATOMIC_RELAXED)

static struct dp_lanes take(struct dp_lanes *marks)
{
	return (struct dp_lanes){.tried = TAKE_MASK(&marks->tried),
				 .passed = TAKE_MASK(&marks->passed)};
}

/* A handshake needs the tunnel to its edge. */
static void inform_handshakes(struct agent *a, uint32_t edge_idx, bool is_excused,
			      uint32_t delay_ms)
{
	const struct dp_transit *marks = mapw_transit(a->maps->mapw);
	struct agent_transit *t = &a->maps->transit;

	for (uint32_t i = 0; i < DP_MASKS; i++)
		for (uint32_t k = 0; t->handshake[i].waiting && k < DP_LANES; k++) {
			struct transit_facts *facts = &t->handshake_facts[i];

			if (marks->edge_idx[i * DP_LANES + k] != edge_idx)
				continue;
			facts->excused |= is_excused ? DP_BIT_OF(k) : 0;
			facts->delay_ms = MAX(facts->delay_ms, delay_ms);
		}
}

void agent_transit_peer(struct agent *a, struct probed *p, uint32_t node_idx)
{
	struct dp_transit_peer *marks = &mapw_transit(a->maps->mapw)->peer[node_idx];
	const struct path *path = &p->record.tunnel;
	struct transit_facts facts = {.delay_ms = path_timeout_ms(path), .has_sizes = true};

	if (p->facts.has_sent)
		p->sent_ms = agent_now_ms(a);
	p->facts.has_large =
		(marks->tunnel.tried | marks->heard) & DP_LANES_OF_SIZES & ~SMALL_SIZES;
	/* A lost ping takes the peer's marks with it. */
	if (path->is_silent || p->record.bypass.is_used || path->misses > PATH_RTTS ||
	    path_is_lossy(path, p->record.is_lossy))
		facts.excused = ALL_LANES;
	if (marks->tunnel.passed & DP_LANE_REPORT) {
		facts.marks = take(&marks->tunnel);
		p->record.lost_outside = 0;
	}
	transit_judge(&p->tunnel, &facts, agent_now_ms(a));
	inform_handshakes(a, node_idx, facts.excused || (p->tunnel.doubted & ~DP_LANES_OF_SIZES),
			  facts.delay_ms);
}

static uint32_t svc_idx_of(const struct agent *a, const struct route_entry *e)
{
	return plan_svc_idx(a->maps->plan, a->world->view.service[e->service_idx].name, e->family,
			    e->part);
}

/* Those of the lanes that have had new requests. A backend may keep sending to a client that has left the network. */
static uint32_t with_requests(struct agent *a, uint32_t mask_idx, uint32_t lanes)
{
	const struct route_plan *r = a->world->routes;
	uint64_t *last = &a->maps->transit.requests[(size_t)mask_idx * DP_LANES];
	uint64_t requests[DP_LANES] = {0};
	struct dp_service_stat stat;

	for (size_t i = 0; lanes && i < r->entry_count; i++) {
		uint32_t idx = svc_idx_of(a, &r->entry[i]);

		if (DP_MASK_OF(idx) == mask_idx && (lanes & DP_BIT_OF(idx)) &&
		    !stats_svc(&a->maps->fds, idx, &stat))
			requests[idx % DP_LANES] += stat.packets;
	}
	for (uint32_t i = 0; lanes && i < DP_LANES; i++) {
		if (requests[i] && requests[i] != last[i])
			last[i] = requests[i];
		else
			lanes &= ~DP_BIT_OF(i);
	}
	return lanes;
}

static void choose_return_ways(struct agent *a, uint32_t mask_idx)
{
	struct dp_transit *map = mapw_transit(a->maps->mapw);
	struct dp_return_marks *marks = &map->return_marks[mask_idx];
	struct agent_transit *t = &a->maps->transit;
	const struct return_path_facts facts = {
		.marks = {.sent_direct = TAKE_MASK(&marks->sent_direct),
			  .passed_direct = TAKE_MASK(&marks->passed_direct),
			  .passed_by_edge = TAKE_MASK(&marks->passed_by_edge)},
		.stopped = t->handshake[mask_idx].stopped,
		.replies_by_edge = map->return_ways[mask_idx].replies_by_edge};

	map->return_ways[mask_idx] =
		return_path_step(&t->return_path[mask_idx], &facts, agent_now_ms(a));
}

void agent_transit_self(struct agent *a)
{
	struct dp_transit *marks = mapw_transit(a->maps->mapw);
	struct agent_transit *t = &a->maps->transit;
	uint64_t now_ms = agent_now_ms(a);

	for (uint32_t i = 0; i < DP_MASKS; i++) {
		struct transit_facts uplink = {.marks = take(&marks->uplink[i])};
		struct transit_facts program = {.marks = take(&marks->program[i])};

		uplink.marks.tried = with_requests(a, i, uplink.marks.tried & ~uplink.marks.passed);
		transit_judge(&t->uplink[i], &uplink, now_ms);
		program.marks.passed |= uplink.marks.passed;
		transit_judge(&t->program[i], &program, now_ms);
		t->handshake_facts[i].marks = take(&marks->handshake[i]);
		transit_judge(&t->handshake[i], &t->handshake_facts[i], now_ms);
		t->handshake_facts[i] = (struct transit_facts){0};
		choose_return_ways(a, i);
	}
}

/* ---- problems */

/* Does the entry have a backend on that node in one of these lanes? */
static bool has_lane(const struct route_view *v, const struct route_entry *e,
		     const struct node_id *node, uint32_t lanes)
{
	for (const struct route_choice *c = e->choice; c < e->choice + e->choice_count; c++)
		if ((lanes & DP_LANE_OF_TOKEN(v->backend[c->backend_idx].backend.token)) &&
		    !node_id_cmp(&route_node_of(v, c)->id, node))
			return true;
	return false;
}

static void report_tunnel(const struct agent *a, struct problem_list *l, const struct probed *p)
{
	uint32_t lanes = p->tunnel.stopped & ~DP_LANES_OF_SIZES;
	uint32_t sizes = p->tunnel.stopped & DP_LANES_OF_SIZES;
	const struct route_view *v = &a->world->view;
	const struct route_plan *r = a->world->routes;
	char name[MODEL_NAME_MAX];

	agent_node_name(a, &p->id, name);
	if (p->record.is_lossy && a->cfg.self.is_edge)
		problem_add(l, PROBLEM_TUNNEL_LOSSY, PROBLEM_OF(.peer = name),
			    "the tunnel to %s loses many packets", name);
	else if (bypass_avoids_narrow(&p->record.bypass) && a->cfg.self.is_edge)
		problem_add(l, PROBLEM_TUNNEL_LOSSY, PROBLEM_OF(.peer = name),
			    "the tunnel to %s loses large packets, so traffic goes through %s",
			    name, p->relay_name);
	else if (p->record.is_narrow && a->cfg.self.is_edge)
		problem_add(l, PROBLEM_TUNNEL_LOSSY, PROBLEM_OF(.peer = name),
			    "the tunnel to %s loses packets above %u bytes", name,
			    p->record.mtu.bytes);
	/* A service with only large packets also stops the lane of its backend. */
	if (sizes && (!lanes || !(sizes & SMALL_SIZES)))
		problem_add(l, PROBLEM_TUNNEL_DROPS, PROBLEM_OF(.peer = name),
			    "large packets are lost in the tunnel to %s, although small ones pass",
			    name);
	for (const struct route_entry *e = r->entry; lanes && e < r->entry + r->entry_count; e++)
		if (has_lane(v, e, &p->id, lanes) || has_lane(v, e, &a->self, lanes))
			problem_add(
				l, PROBLEM_TUNNEL_DROPS,
				PROBLEM_OF(.family = e->family,
					   .service = v->service[e->service_idx].name,
					   .peer = name),
				"IPv%u packets are lost in the tunnel to %s, although pings pass",
				e->family, name);
}

/* The problem of the broken path is only a warning, because most such faults cost no client. */
static void report_cut_off(const struct agent *a, struct problem_list *l, const struct probed *p)
{
	const struct route_node *n = agent_world_node(a->world, &p->id);
	const struct route_view *v = &a->world->view;
	const struct route_plan *r = a->world->routes;
	uint64_t now_ms = agent_now_ms(a);

	if (!n || !route_node_is_up(n) || now_ms > p->sent_ms + CUT_OFF_MS)
		return;
	for (const struct route_entry *e = r->entry; e < r->entry + r->entry_count; e++) {
		const char *service = v->service[e->service_idx].name;
		uint64_t lost_ms = e->is_fallback ? 0 : route_entry_lost_ms(v, e);

		if (lost_ms && now_ms >= lost_ms + CUT_OFF_MS && has_lane(v, e, &p->id, ALL_LANES))
			problem_add(l, PROBLEM_BACKENDS_CUT_OFF,
				    PROBLEM_OF(.family = e->family, .service = service,
					       .node = a->cfg.self.name, .peer = n->node.name),
				    "IPv%u clients of service %s are lost, because the edge cannot "
				    "reach %s or another backend's node",
				    e->family, service, n->node.name);
	}
}

static bool is_stopped(const struct transit *masks, uint32_t lane)
{
	return masks[DP_MASK_OF(lane)].stopped & DP_BIT_OF(lane);
}

static enum problem_hop hop_of(const struct agent *a, struct dp_transit_drop drop)
{
	if (drop.is_reply)
		return PROBLEM_HOP_WAY_BACK;
	if (a->cfg.self.is_edge &&
	    (drop.reason == DP_R_ENCAP_FAILED || drop.reason == DP_R_NODE_NO_ADDR))
		return PROBLEM_HOP_EDGE;
	return PROBLEM_HOP_WORKER;
}

static void report_service(const struct agent *a, struct problem_list *l,
			   const struct route_entry *e)
{
	const struct dp_transit *marks = mapw_transit(a->maps->mapw);
	const struct agent_transit *t = &a->maps->transit;
	const struct route_view *v = &a->world->view;
	const char *service = v->service[e->service_idx].name;
	uint32_t idx = svc_idx_of(a, e);
	struct dp_transit_drop drop = marks->drop[idx % DP_OWN_LANES];

	if (is_stopped(t->program, idx))
		problem_add(
			l, PROBLEM_PACKETS_DROPPED,
			PROBLEM_OF(.family = e->family, .service = service, .hop = hop_of(a, drop)),
			"the BPF programs drop IPv%u packets with the reason %s", e->family,
			reason_name(drop.reason));
	if (is_stopped(t->uplink, idx))
		problem_add(l, PROBLEM_REPLIES_NOT_SENT,
			    PROBLEM_OF(.family = e->family, .service = service),
			    "replies to IPv%u clients do not leave through an uplink", e->family);
	if (!has_lane(v, e, &a->self, ALL_LANES))
		return;
	for (const struct route_node *n = v->node; n < v->node + v->node_count; n++) {
		uint32_t edge_idx = n->node.is_edge ? plan_node_idx(a->maps->plan, &n->id) : 0;
		uint32_t lane = DP_HANDSHAKE_LANE(idx, edge_idx);

		if (is_stopped(t->handshake, lane) && marks->edge_idx[lane] == edge_idx)
			problem_add(l, PROBLEM_REPLIES_LOST,
				    PROBLEM_OF(.family = e->family, .service = service,
					       .peer = n->node.name),
				    "IPv%u clients of the edge %s do not acknowledge the replies "
				    "to their new connections",
				    e->family, n->node.name);
		if (edge_idx && v->service[e->service_idx].policy.is_direct &&
		    (marks->return_ways[DP_MASK_OF(lane)].replies_by_edge & DP_BIT_OF(lane)))
			problem_add(l, PROBLEM_DIRECT_REPLIES_LOST,
				    PROBLEM_OF(.family = e->family, .service = service,
					       .peer = n->node.name),
				    "direct replies to IPv%u clients are lost, so they go through "
				    "the edge %s",
				    e->family, n->node.name);
	}
}

void agent_transit_problems(const struct agent *a, struct problem_list *l)
{
	const struct agent_transit *t = &a->maps->transit;
	uint32_t stopped = 0;

	if (!a->maps->plan)
		return;
	for (uint32_t i = 0; i < DP_MASKS; i++)
		stopped |= t->uplink[i].stopped | t->program[i].stopped | t->handshake[i].stopped |
			   t->return_path[i].suspected;
	for (size_t i = 0; stopped && i < a->world->routes->entry_count; i++)
		report_service(a, l, &a->world->routes->entry[i]);
	for (const struct probed *p = a->view->probed; p; p = p->hh.next) {
		if (p->record.is_lossy || p->record.is_narrow || p->record.bypass.is_for_size ||
		    p->tunnel.stopped)
			report_tunnel(a, l, p);
		if (p->record.is_cut && a->cfg.self.is_edge)
			report_cut_off(a, l, p);
	}
}
