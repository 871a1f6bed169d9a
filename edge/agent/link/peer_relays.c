/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* On a node without an endpoint: publishes its relay, and finds the peer that leads to each other such node. */

#include "edge/agent/link/peers.h"
#include "edge/base/log.h"
#include "edge/route/relays.h"

void agent_relay_choose(struct agent *a)
{
	struct model_node *self = &a->cfg.self;
	struct node_id was = self->relay;
	char name[MODEL_NAME_MAX];

	if (!route_has_no_endpoint(self))
		return;
	self->relay = route_relay_choose(&a->world->view, &was);
	if (!node_id_cmp(&self->relay, &was))
		return;
	if (agent_put_node(a, true)) {
		self->relay = was; /* the next decision tries again */
		return;
	}
	agent_log("info", "relay", "node=%s", agent_node_name(a, &self->relay, name));
	agent_pump(a);
}

const struct peer_setting *agent_relay_to(const struct agent *a, const struct peer_claim *to)
{
	const struct route_node *other =
		to->kind == PEER_NODE ? agent_world_node(a->world, &to->id) : NULL;
	const struct node_id *relay;
	const struct peer_holder *h;

	if (!other || !route_has_no_endpoint(&a->cfg.self))
		return NULL;
	const struct route_node self = {.id = a->self, .node = a->cfg.self};

	relay = route_relay_between(&self, other);
	if (!relay)
		return NULL;
	HASH_FIND(hh, a->link->peers->holders, relay, sizeof(*relay), h);
	return h && !h->is_dormant && h->held.port && peer_is_complete(&h->held) ? &h->held : NULL;
}

bool agent_relay_is_possible(const struct agent *a, const struct peer_claim *to)
{
	return to->kind == PEER_NODE && (route_has_no_endpoint(&a->cfg.self) || !to->wanted.port);
}
