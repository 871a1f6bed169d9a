/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Keeps the times at which nodes were lost, and at which this node was cut off. edge/route/contact.h decides. */
#include "edge/agent/view/view.h"
#include "edge/base/log.h"

#define FROZEN_MS 3000 /* three ticks */
#define STALE_MS 30000 /* an edge that is cut off for this long announces the worse metric */

struct probed *agent_probed(const struct agent *a, const uint8_t mesh_addr[16])
{
	struct probed *p;

	HASH_FIND(hh, a->view->probed, mesh_addr, sizeof(p->addr), p);
	return p;
}

/* The nodes that an edge finds at its start may have flows, and avoiding those nodes would move them. */
static bool has_settled(const struct agent *a)
{
	const struct probed *oldest = a->view->probed;

	return oldest && oldest->record.is_tried && a->world->view.backend_count;
}

/* The rows of a new node have flows on other nodes, and it could not pass their packets on yet. */
static bool is_untried(const struct agent *a, const struct route_node *was, const struct probed *p)
{
	if (!a->cfg.self.is_edge || (p && p->record.is_tried))
		return false;
	return was ? was->is_untried : a->world && has_settled(a);
}

void agent_note_reach(struct agent *a, const struct route_node *was, struct route_node *n)
{
	const struct probed *p = agent_probed(a, n->node.mesh_addr.b);

	n->is_cut = p && p->record.is_cut && route_node_is_up(n);
	n->is_narrow = p && p->record.is_narrow;
	n->is_untried = is_untried(a, was, p);
	n->is_lossy = n->is_narrow || n->is_untried || (p && p->record.is_lossy);
	n->state_ms = was && was->state == n->state ? was->state_ms : agent_now_ms(a);
	if (!route_node_is_reached(n))
		n->lost_ms = was && was->lost_ms ? was->lost_ms : agent_now_ms(a);
}

static void log_alone(struct agent *a, bool is_alone)
{
	agent_log(is_alone ? "warn" : "info", "all_tunnels", "state=%s", is_alone ? "cut" : "open");
	agent_say(a, "tunnel", &a->self, "the mesh",
		  is_alone ? "is unreachable from this node" : "is reachable again")
		->tone = is_alone ? REPORT_BAD : REPORT_GOOD;
}

bool agent_cut_off_update(struct agent *a, struct route_view *view)
{
	struct view_state *s = a->view;
	uint64_t now_ms = agent_now_ms(a);
	struct route_census census = route_census_of(view, now_ms);
	enum route_contact was = s->contact;
	bool was_stale = s->is_stale;

	/* A frozen node has missed the edges' tables, although it has never lost a peer. */
	if (s->trust.reached > 1 && now_ms >= s->trust.updated_ms + FROZEN_MS) {
		s->trust.back_ms = now_ms;
		agent_invalidate(a, AGENT_PLAN, AGENT_NOW);
	}
	route_trust_update(&s->trust, &census, now_ms);
	view->back_ms = s->trust.back_ms;
	s->contact = route_contact_of(&census);
	if (was == ROUTE_IN_TOUCH || !route_is_stale(&census))
		s->in_touch_ms = now_ms;
	s->is_stale = now_ms >= s->in_touch_ms + STALE_MS;
	if ((s->contact == ROUTE_ALONE) != (was == ROUTE_ALONE))
		log_alone(a, s->contact == ROUTE_ALONE);
	if (s->is_stale != was_stale)
		agent_log(s->is_stale ? "warn" : "info", s->is_stale ? "stale" : "current",
			  "known=%zu heard=%zu outside_known=%zu outside_heard=%zu",
			  census.inside.known, census.inside.reached, census.outside.known,
			  census.outside.reached);
	return s->contact != was || s->is_stale != was_stale;
}
