/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/route/contact.h"

#include <string.h>

/* A node that stays dead for this long is gone, even if no operator removes it. */
#define GONE_MS 300000

static bool is_half(const struct route_count *c)
{
	return c->known && 2 * c->reached >= c->known;
}

struct route_census route_census_of(const struct route_view *view, uint64_t now_ms)
{
	struct route_census census = {.inside = {.known = 1, .reached = 1}};
	size_t gone = 0;

	for (const struct route_node *n = view->node; n < view->node + view->node_count; n++) {
		bool is_inside = !strcmp(n->node.region, view->region);
		struct route_count *c = is_inside ? &census.inside : &census.outside;

		if (n->state == GOSSIP_LEFT || !node_id_cmp(&n->id, &view->self))
			continue;
		c->known++;
		c->reached += route_node_is_reached(n);
		gone += is_inside && n->state == GOSSIP_DEAD && now_ms >= n->lost_ms + GONE_MS;
	}
	/* The other regions confirm that the silence is not this node's own fault. */
	if (is_half(&census.outside))
		census.inside.known -= gone;
	return census;
}

enum route_contact route_contact_of(const struct route_census *census)
{
	const struct route_count *in = &census->inside, *out = &census->outside;
	bool is_tie = in->known == 1 || 2 * in->reached == in->known;

	if (in->reached + out->reached == 1)
		return in->known + out->known == 1 ? ROUTE_IN_TOUCH : ROUTE_ALONE;
	return is_half(is_tie && out->known ? out : in) ? ROUTE_IN_TOUCH : ROUTE_CUT_OFF;
}

uint64_t route_entry_lost_ms(const struct route_view *view, const struct route_entry *e)
{
	uint64_t latest_ms = 0;

	for (size_t i = 0; i < e->used_count; i++) {
		const struct route_node *n = &view->node[e->used_node[i]];

		if (route_node_is_reached(n))
			return 0;
		if (n->lost_ms > latest_ms)
			latest_ms = n->lost_ms;
	}
	return latest_ms;
}
