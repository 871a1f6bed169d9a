/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/route/contact.h"

#include <string.h>

/* A node that stays dead for this long is gone, even if no operator removes it. */
#define GONE_MS 300000
/* A client's packet vouches for this node's line for so long, which spans TCP's first retransmissions. */
#define CLIENTS_MS 6500
#define POLL_MS 1000 /* between calls of route_trust_clients() */
/* A node that is still up after its tunnel has been cut for so long is reached by other nodes. */
#define VERDICT_MS 2000

static bool is_half(const struct route_count *c)
{
	return c->known && 2 * c->reached >= c->known;
}

struct route_census route_census_of(const struct route_view *view, uint64_t now_ms)
{
	struct route_census census = {.inside = {.known = 1, .reached = 1},
				      .edges = {.known = 1, .reached = 1}};
	size_t gone = 0;

	for (const struct route_node *n = view->node; n < view->node + view->node_count; n++) {
		bool is_inside = route_is_near(view, n);
		struct route_count *c = is_inside ? &census.inside : &census.outside;

		if (!route_node_counts(n) || !node_id_cmp(&n->id, &view->self))
			continue;
		c->known++;
		c->reached += route_node_is_reached(n);
		census.has_other_edge |= n->node.is_edge;
		census.edges.known += is_inside && n->node.is_edge;
		census.edges.reached += is_inside && n->node.is_edge && route_node_is_reached(n);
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

bool route_is_stale(const struct route_census *census)
{
	enum route_contact contact = route_contact_of(census);

	if (contact == ROUTE_ALONE)
		return census->has_other_edge;
	return contact == ROUTE_CUT_OFF && !is_half(&census->outside) &&
	       2 * census->edges.reached <= census->edges.known;
}

uint64_t route_entry_lost_ms(const struct route_view *view, const struct route_entry *e)
{
	uint64_t latest_ms = 0;

	if (e->is_fallback)
		return e->lost_ms;
	for (size_t i = 0; i < e->used_count; i++) {
		const struct route_node *n = &view->node[e->used_node[i]];

		if (route_node_is_reached(n))
			return 0;
		if (n->lost_ms > latest_ms)
			latest_ms = n->lost_ms;
	}
	return latest_ms;
}

bool route_entry_has_node(const struct route_view *view, const struct route_entry *e,
			  bool (*is_wanted)(const struct route_node *n))
{
	for (const struct route_choice *c = e->choice; c < e->choice + e->choice_count; c++)
		if (c->why != ROUTE_OTHER_FAMILY && is_wanted(route_node_of(view, c)))
			return true;
	return false;
}

void route_trust_update(struct route_trust *t, const struct route_census *census, uint64_t now_ms)
{
	const struct route_count *in = &census->inside, *out = &census->outside;
	size_t reached = in->reached + out->reached;
	bool is_in_doubt = route_contact_of(census) != ROUTE_IN_TOUCH ||
			   (out->known ? !is_half(out) : 2 * in->reached == in->known);

	if (!t->is_in_doubt || now_ms <= t->clients_until_ms)
		t->trusted_ms += now_ms - t->updated_ms;
	if (t->is_in_doubt && reached > t->reached)
		t->back_ms = now_ms;
	if (is_in_doubt != t->is_in_doubt || (is_in_doubt && reached != t->reached)) {
		t->since_ms = now_ms;
		t->trusted_ms = t->clients_until_ms = 0;
	}
	t->is_in_doubt = is_in_doubt;
	t->reached = reached;
	t->updated_ms = now_ms;
}

void route_trust_clients(struct route_trust *t, bool has_clients, uint64_t now_ms)
{
	/* The first report may be of packets that arrived before the line failed. */
	if (has_clients && t->polled_ms >= t->since_ms) {
		if (t->is_in_doubt && !t->clients_until_ms)
			t->trusted_ms = POLL_MS;
		t->clients_until_ms = now_ms + CLIENTS_MS;
	}
	t->polled_ms = now_ms;
}

bool route_gives_up(const struct route_view *view, const struct route_entry *e,
		    const struct route_node *n, const struct route_trust *t)
{
	uint32_t after_s = view->service[e->service_idx].policy.reset_after_s;
	uint64_t after_ms = 1000ull * (after_s ? after_s : MODEL_RESET_AFTER_S);
	bool was_away = t->back_ms == t->since_ms ||
			t->updated_ms - t->since_ms > t->trusted_ms + CLIENTS_MS;

	if (route_node_is_reached(n) || !route_usable_rows(e) ||
	    (!e->is_fallback && route_entry_lost_ms(view, e)))
		return false;
	/* However short the policy is, a node that returns needs time to hear its peers. */
	if (was_away && t->trusted_ms < ROUTE_NOTICE_MS)
		return false;
	return t->trusted_ms >= after_ms && t->updated_ms >= n->lost_ms + after_ms;
}

bool route_has_better_edge(const struct route_view *view, const struct route_entry *e,
			   const struct ip_addr *vip, const struct route_trust *t)
{
	uint64_t lost_ms = route_entry_lost_ms(view, e);
	bool is_up_elsewhere = route_usable_rows(e) && t->updated_ms >= lost_ms + VERDICT_MS;

	/* A node that returns is up shortly before its tunnels count as open. */
	for (const struct route_choice *c = e->choice; c < e->choice + e->choice_count; c++)
		if (c->weight || c->why == ROUTE_CUT)
			is_up_elsewhere &=
				t->updated_ms >= route_node_of(view, c)->state_ms + VERDICT_MS;
	for (const struct route_node *n = view->node; n < view->node + view->node_count; n++) {
		if (!n->node.is_edge || n->is_edge_drained || route_node_is_gone(n) ||
		    !node_id_cmp(&n->id, &view->self) ||
		    (n->node.vips.is_told && !model_prefixes_have(&n->node.vips, vip)))
			continue;
		if (is_up_elsewhere && route_node_is_up(n))
			return true;
		/* That edge may be on the backends' side of a partition, unless it was lost long before them. */
		if (t->is_in_doubt && n->lost_ms && n->lost_ms + ROUTE_NOTICE_MS >= lost_ms)
			return true;
	}
	return false;
}
