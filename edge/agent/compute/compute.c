/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* From what is known to what is written: view, routes, maps. */
#include <errno.h>
#include <string.h>

#include "edge/agent/compute/compute.h"
#include "edge/base/log.h"

void agent_compute(struct agent *a)
{
	uint64_t start_ns = uv_hrtime();
	int err;

	if (agent_is_invalid(a, AGENT_WORLD))
		agent_host_ports_scan(a);
	agent_validate(a, AGENT_ROUTES);
	poison_batch_begin(a->poison);
	err = agent_world_update(a);
	if (err == -EAGAIN)
		err = agent_world_renew(a);
	if (err) {
		poison_batch_end(a->poison, false);
		/* Out of memory: the former world stays in force; the tick tries again. */
		agent_invalidate(a, AGENT_ROUTES, AGENT_NEXT_TICK);
		agent_log("error", "compute_failed", "error=\"%s\"", strerror(-err));
		if (a->link->is_fwd_up)
			agent_readiness_card(a);
		return;
	}
	agent_invalidate(a, AGENT_ROUTE_PROBLEMS, AGENT_LAZY);
	agent_peers_write(a); /* whatever state the maps are in: nodes must reach each other */
	bool is_written = agent_maps_write(a);

	agent_drain_follow(a);
	if (is_written)
		agent_fwd_announce(a);
	agent_fwd_grow(a);
	agent_probing_update(a, agent_segment_partner(a));
	poison_batch_end(a->poison, true);
	if (a->link->is_fwd_up || a->maps->mapw)
		agent_readiness_card(a);
	agent_segment_update(a);
	agent_computed(a, start_ns);
}
