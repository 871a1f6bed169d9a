/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* When others may send packets to this node.
 *
 * A node may have to speak while its maps are empty: edgefwd is late, or its own records have to come from the others.
 * They still hold its records of the last life, so it is the card that says "no forwarder". Other regions' summaries are made of
 * records alone, so the node's record waits too. */

#include "edge/agent/maps/maps.h"

void agent_readiness_record(struct agent *a)
{
	if (a->cfg.self.has_forwarder ||
	    (a->maps->mapw && agent_awaits_own(a) && !mapw_is_filled(a->maps->mapw)))
		return;
	a->cfg.self.has_forwarder = true;
	agent_publish_node(a);
}

/* A new node's services come with the seed, and a new mesh gets that all at once: to wait would only move its first tables. */
static bool is_new(const struct agent *a)
{
	return !a->maps->has_empty_maps && !agent_awaits_own(a) && !agent_seed(a);
}

void agent_readiness_card(struct agent *a)
{
	bool is_empty;

	/* Said once, it stands: while an upgrade's new maps are empty, the old programs forward. */
	if (a->maps->has_tried_maps && !a->maps->has_empty_maps)
		return;
	a->maps->has_tried_maps = true;
	/* Maps that can't be looked at forward too: those of another ABI, and those pinned earlier in this boot. */
	is_empty = a->maps->mapw ? !mapw_is_filled(a->maps->mapw) && !is_new(a)
				 : !a->cfg.self.has_forwarder;
	if (is_empty == a->maps->has_empty_maps)
		return;
	a->maps->has_empty_maps = is_empty;
	gossip_core_set_forwarder(a->core, agent_now_ms(a), !is_empty);
	agent_pump(a);
}
