/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What only this node sees: a tunnel that carries nothing, though others hear the node behind it. Its word in this node's maps says
 * "suspect" then: new flows go to others, connections that it has go round by them, replies leave by another edge. Once it is lost, the
 * word says "no way": connections that can't go round end. The tables' owners, which are the region's, stay as they are. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/maps/maps.h"
#include "edge/base/log.h"
#include "edge/route/relays.h"

#define ASKED_MIN 4
/* The pings' verdict takes 600 ms, and gossip's first probe may leave 225 ms after the fault. */
#define UNANSWERED_MS 300

static bool is_unanswered(void *arg)
{
	const struct agent *a = arg;

	return gossip_core_unanswered_ms(a->core, agent_now_ms(a)) >= UNANSWERED_MS;
}

static void on_change(const struct node_id *id, bool is_cut, void *arg)
{
	const char *level = is_cut ? "warn" : "info", *state = is_cut ? "cut" : "open";
	char name[MODEL_NAME_MAX];
	struct agent *a = arg;

	if (a->is_closing)
		return;
	agent_invalidate(a, AGENT_MEMBERS, AGENT_NOW);
	if (!id)
		return;
	agent_log(level, "tunnel", "node=%s state=%s", agent_node_name(a, id, name), state);
	agent_say(a, "tunnel", &a->self, name,
		  is_cut ? "is unreachable from this node" : "is reachable again");
	if (is_cut)
		agent_maps_node_down(a, id, true);
}

static bool can_answer(const struct agent *a, const struct route_node *n)
{
	return route_node_is_up(n) && n->node.has_forwarder && !ip_is_zero(&n->node.mesh_addr) &&
	       node_id_cmp(&n->id, &a->self) != 0;
}

/* Those of its own region, and those whose backends are in its tables. Where these are few, others are asked too: that somebody
 * answers is what tells a cut tunnel from a node that is cut off itself. */
static size_t needed(const struct agent *a, struct tunnel_node *ret_node)
{
	const struct route_view *v = &a->world->view;
	const struct route_plan *r = a->world->routes;
	bool *is_asked = calloc(v->node_count + 1, sizeof(*is_asked));
	size_t n = 0, self = 0;

	for (size_t i = 0; is_asked && i < r->entry_count; i++)
		for (size_t k = 0; k < r->entry[i].used_count; k++)
			is_asked[r->entry[i].used_node[k]] = true;
	for (size_t i = 0; is_asked && i < v->node_count; i++) {
		const struct route_node *node = &v->node[i];

		if (!node_id_cmp(&node->id, &a->self))
			self = i;
		is_asked[i] |= strcmp(node->node.region, v->region) == 0;
		/* Only its own packets tell the others where a node without an endpoint is. */
		is_asked[i] |= node->node.wg_port && route_has_no_endpoint(&a->cfg.self);
		if (is_asked[i] && can_answer(a, node))
			ret_node[n++] =
				(struct tunnel_node){.id = node->id, .addr = node->node.mesh_addr};
	}
	/* From this node on, so that not all ask the same ones. */
	for (size_t i = 1; is_asked && i < v->node_count && n < ASKED_MIN; i++) {
		size_t at = (self + i) % v->node_count;

		if (!is_asked[at] && can_answer(a, &v->node[at]))
			ret_node[n++] = (struct tunnel_node){.id = v->node[at].id,
							     .addr = v->node[at].node.mesh_addr};
	}
	free(is_asked);
	return n;
}

static void open_tunnels(struct agent *a)
{
	struct tunnels_config cfg = {.from = a->cfg.self.mesh_addr,
				     .port = DP_PING_PORT,
				     .self = a->self,
				     .is_unanswered_cb = is_unanswered,
				     .change_cb = on_change,
				     .arg = a};
	struct err e;

	if (tunnels_open(a->uv, &cfg, &a->view->tunnels, &e)) {
		if (!a->maps->is_tunnel_told)
			agent_log("warn", "tunnels_unwatched", "why=\"%s\"", e.text);
		a->maps->is_tunnel_told = true; /* tried again at the next computation */
		return;
	}
	a->maps->is_tunnel_told = false;
	a->open_handles++;
}

/* Who is asked no more isn't known to be cut off any more. */
static void look_at_nodes(struct agent *a)
{
	const struct route_view *v = &a->world->view;

	for (size_t i = 0; i < v->node_count; i++)
		if (v->node[i].is_cut != tunnels_is_cut(a->view->tunnels, &v->node[i].id)) {
			agent_invalidate(a, AGENT_MEMBERS, AGENT_SOON);
			return;
		}
}

void agent_tunnels_write(struct agent *a)
{
	struct tunnel_node *node = calloc(a->world->view.node_count + 1, sizeof(*node));
	size_t count = node ? needed(a, node) : 0;

	if (count && !a->view->tunnels)
		open_tunnels(a);
	if (node && a->view->tunnels)
		(void)tunnels_set(a->view->tunnels, node, count); /* no memory: those of before */
	free(node);
	look_at_nodes(a);
}

void agent_tunnels_close(struct agent *a)
{
	if (a->view->tunnels)
		tunnels_close(a->view->tunnels, agent_handle_closed, a);
	a->view->tunnels = NULL;
}
