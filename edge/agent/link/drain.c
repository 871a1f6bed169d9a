/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Decides how drains limit this edge's routes. The drain of a region's last edge shifts its clients to other regions, and the undrain
 * shifts them back. The edges that gain clients must first fetch the lists of their flows, so the routes change a little later. */
#include <string.h>

#include "bpf/abi/dp_hash.h"
#include "edge/agent/link/link.h"

#define SHIFT_DELAY_MS 1500 /* for gossip, and for several round trips between continents */

/* If a router announces the prefix, clients keep coming to a drained region, and the router needs a route for them. */
enum route_offer agent_drain_limit(struct agent *a)
{
	if (agent_edge_is_drained(a, AGENT_DRAIN_NODE, a->cfg.self.name))
		return OFFER_NONE;
	if (!agent_edge_is_drained(a, AGENT_DRAIN_REGION, a->cfg.self.region))
		return OFFER_NORMAL;
	return a->cfg.announces_prefix || a->cfg.segment.name[0] ? OFFER_NONE : OFFER_LAST_RESORT;
}

static bool attracts_clients(const struct route_node *n)
{
	return n->node.is_edge && !n->is_edge_drained && route_node_is_up(n);
}

/* The nodes of a region as a set of dp_former_bits(), or 0 if one of them attracts clients. */
static uint32_t deserted_nodes(const struct route_view *v, const char *region)
{
	uint32_t nodes = 0;

	for (const struct route_node *n = v->node; n < v->node + v->node_count; n++) {
		if (strcmp(n->node.region, region) != 0)
			continue;
		if (attracts_clients(n))
			return 0;
		nodes |= dp_former_bits(plan_node_num(&n->id));
	}
	return nodes;
}

static bool has_distant_edge(const struct agent *a)
{
	const struct route_view *v = &a->world->view;

	for (const struct route_node *n = v->node; n < v->node + v->node_count; n++)
		if (attracts_clients(n) && strcmp(n->node.region, a->cfg.self.region) != 0)
			return true;
	return false;
}

/* A checksum of everything that decides which regions are deserted. */
static uint32_t edges_checksum(const struct route_view *v)
{
	uint32_t sum = 0;

	for (const struct route_node *n = v->node; n < v->node + v->node_count; n++)
		if (n->node.is_edge)
			sum += plan_node_num(&n->id) *
			       (n->is_edge_drained ? 3 : attracts_clients(n));
	return sum;
}

/* An edge that starts during a drain gains the deserted region's clients too. */
static void expect_clients(struct agent *a, bool is_returning)
{
	const struct route_view *v = &a->world->view;
	uint32_t nodes = 0, deserters = 0, edges = edges_checksum(v);

	if (!is_returning && edges == a->link->drain.edges)
		return;
	a->link->drain.edges = edges;
	for (const struct route_node *n = v->node; n < v->node + v->node_count; n++) {
		uint32_t more = n->node.is_edge && n->is_edge_drained
					? deserted_nodes(v, n->node.region)
					: 0;

		nodes |= more;
		deserters += more ? plan_node_num(&n->id) : 0;
	}
	if (is_returning || (nodes && deserters != a->link->drain.deserters))
		plan_distant_expect(a->maps->plan, is_returning ? UINT32_MAX : nodes,
				    agent_now_ms(a));
	a->link->drain.deserters = deserters;
}

void agent_drain_follow(struct agent *a)
{
	struct agent_edge_drain *d = &a->link->drain;
	enum route_offer limit = agent_drain_limit(a);
	bool is_deserted =
		limit != OFFER_NORMAL && deserted_nodes(&a->world->view, a->cfg.self.region);
	bool is_leaving = is_deserted && d->limit == OFFER_NORMAL && a->link->vip_count;
	bool is_returning = d->is_deserted && limit == OFFER_NORMAL;

	if (limit != d->limit)
		d->delayed_until_ms = 0;
	d->limit = limit;
	d->is_deserted = is_deserted;
	if (!a->cfg.self.is_edge || !a->is_ready || !a->maps->plan)
		return;
	if (limit == OFFER_NORMAL)
		expect_clients(a, is_returning);
	/* On an Ethernet segment, an election moves the VIPs. */
	if ((is_leaving || is_returning) && !a->cfg.segment.name[0] && has_distant_edge(a) &&
	    plan_uses_lists(&a->world->view)) {
		d->delayed_limit = is_leaving ? OFFER_NORMAL : OFFER_LAST_RESORT;
		d->delayed_until_ms = agent_now_ms(a) + SHIFT_DELAY_MS;
	}
}
