/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The world after a change of health or of who is alive, or of a few backends: the same nodes and services, some in another state.
 * What has changed is gathered as events come, and looked at alone. Whatever else happens builds the world anew. */
#include <errno.h>
#include <string.h>

#include "edge/agent/view/view.h"

static int look_at_members(struct agent *a)
{
	struct world *w = a->world;

	for (size_t i = 0; i < w->view.node_count; i++) {
		struct gossip_member m;
		struct route_node is, *n;

		gossip_core_member_at(a->core, i, &m);
		agent_fill_node(a, &m, &is);
		n = agent_world_node(w, &is.id);
		if (!n)
			return -EAGAIN;
		agent_note_reach(a, n, &is);
		/* Routes make no difference between an alive and a headless node. */
		if ((n->state != is.state && !(route_node_is_up(n) && route_node_is_up(&is))) ||
		    n->is_cut != is.is_cut)
			agent_touch(&w->touched_node, (size_t)(n - w->node));
		n->state = is.state;
		n->is_cut = is.is_cut;
		n->lost_ms = is.lost_ms;
		n->state_ms = is.state_ms;
		/* What its record says has not changed, or it would be built anew; what membership says may have. */
		if (memcmp(&n->node.mesh_addr, &is.node.mesh_addr, sizeof(is.node.mesh_addr)) ||
		    strcmp(n->node.name, is.node.name) != 0 ||
		    strcmp(n->node.region, is.node.region) != 0 ||
		    n->node.has_forwarder != is.node.has_forwarder)
			return -EAGAIN;
	}
	return 0;
}

/* Others' verdicts, and who is alive to give one, count for the backends of headless nodes. */
static void look_at_headless(struct agent *a, struct world *w)
{
	for (size_t i = 0; i < w->view.backend_count; i++) {
		const struct route_backend *b = &w->backend[i], was = *b;
		bool was_headless = w->health[i].cause >= MODEL_CAUSE_OTHERS;

		if (was_headless || w->node[b->node_idx].state == GOSSIP_HEADLESS)
			agent_fill_backend(a, w, i);
		if (b->health != was.health || b->share_pct != was.share_pct)
			agent_touch(&w->touched_backend, i);
	}
}

static void look_at_backends(struct agent *a)
{
	struct world *w = a->world;

	for (size_t i = 0; w->touched_node.count && i < w->view.backend_count; i++)
		if (w->touched_node.is_in[w->backend[i].node_idx])
			agent_touch(&w->touched_backend, i);
	for (size_t k = 0; k < w->touched_backend.count; k++) {
		size_t i = w->touched_backend.idx[k];
		size_t service;

		agent_fill_backend(a, w, i);
		service = agent_service_at(w, w->backend[i].backend.service);
		if (service < w->view.service_count)
			agent_touch(&w->touched_service, service);
	}
}

int agent_world_update(struct agent *a)
{
	struct world *w = a->world;
	struct route_moves moves;
	struct route_view now;
	struct route_plan *routes;
	int err;

	/* Summaries of other regions come with nodes and backends of their own, which have no facts. */
	if (agent_is_invalid(a, AGENT_WORLD) || !w || a->view->summaries ||
	    gossip_core_member_count(a->core) != w->view.node_count ||
	    agent_region_order_changed(a, &now))
		return -EAGAIN;
	if (agent_is_invalid(a, AGENT_MEMBERS) && look_at_members(a))
		return -EAGAIN;
	(void)agent_cut_off_update(a, &w->view);
	err = agent_moves_do(a, &moves);
	if (err)
		return err;
	if (agent_is_invalid(a, AGENT_MEMBERS | AGENT_VERDICTS))
		look_at_headless(a, w);
	look_at_backends(a);
	if (w->touched_service.count) {
		err = route_update(&w->view, w->routes, &moves, w->touched_service.idx,
				   w->touched_service.count, &routes);
		if (err) {
			agent_invalidate(
				a, AGENT_WORLD,
				AGENT_LAZY); /* the view has moved on, the routes have not */
			return err;
		}
		route_free(w->routes);
		w->routes = routes;
	}
	agent_validate(a, AGENT_MEMBERS | AGENT_VERDICTS);
	return 0;
}
