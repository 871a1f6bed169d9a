/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* An edge without a segment. Neighbours ask by ARP for a VIP on its subnet, so something else has to answer.
 *
 * An operator may keep the address on one edge's interface, for example with keepalived. That edge publishes a claim, so that the
 * other edges report no problem.
 */
#include "edge/agent/segment/segment.h"

static const struct subnet *subnet_of(const struct agent *a, const struct route_vip *vip)
{
	return agent_vip_is_within(vip, &a->cfg.self)
		       ? subnets_find(&a->segment->subnets, &vip->addr)
		       : NULL;
}

void agent_on_link_tick(struct agent *a)
{
	const struct route_view *view = &a->world->view;
	struct segment_state *s = a->segment;
	size_t claims = 0;

	if (!a->cfg.read_subnets || (!view->vip_count && !s->on_link_claims))
		return;
	/* After a failure, the last reading stays in force. */
	(void)a->cfg.read_subnets(a->cfg.public_if, a->cfg.public_count, &s->subnets);
	for (const struct route_vip *vip = view->vip; vip < view->vip + view->vip_count; vip++) {
		bool is_here = subnet_of(a, vip) && agent_host_has(a, &vip->addr);
		struct model_claim claim = agent_claim_of(a, &a->self, &vip->addr);

		claims += is_here;
		if (is_here ? !claim.is_held : claim.term != 0)
			agent_claim_put(a, &vip->addr, (struct model_claim){is_here, is_here});
	}
	s->is_swept &= claims >= s->on_link_claims;
	s->on_link_claims = claims;
	agent_pump(a);
}

const struct subnet *agent_on_link_unanswered(const struct agent *a, const struct route_vip *vip)
{
	const struct route_view *view = &a->world->view;
	const struct subnet *net = a->cfg.is_routed ? NULL : subnet_of(a, vip);

	if (!net || agent_host_has(a, &vip->addr))
		return NULL;
	for (const struct route_node *n = view->node; n < view->node + view->node_count; n++)
		if (n->node.is_edge && n->state != GOSSIP_DEAD && n->state != GOSSIP_LEFT &&
		    agent_claim_of(a, &n->id, &vip->addr).is_held)
			return NULL;
	return net;
}
