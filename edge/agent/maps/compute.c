/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* From what is known to what is written: view, routes, maps. */
#include <errno.h>
#include <string.h>

#include "edge/agent/maps/maps.h"
#include "edge/base/log.h"

int agent_world_renew(struct agent *a)
{
	struct world *w;
	int err;

	a->needs_rebuild = true; /* until this one stands: facts point into it */
	a->is_plan_current = false;
	err = agent_world_build(a, &w);
	if (err)
		return err;
	agent_world_free(a->world);
	a->world = w;
	a->needs_rebuild = a->has_member_changed = a->has_verdict_changed = false;
	return 0;
}

void agent_compute(struct agent *a)
{
	uint64_t start_ns = uv_hrtime();
	int err;

	a->is_compute_armed = false;
	a->is_dirty = false;
	uv_timer_stop(&a->compute_timer);
	poison_batch_begin(a->poison);
	err = agent_world_update(a);
	if (err == -EAGAIN)
		err = agent_world_renew(a);
	if (err) {
		poison_batch_end(a->poison, false);
		/* Out of memory: the former world stays in force; the tick tries again. */
		a->is_dirty = true;
		agent_log("error", "compute_failed", "error=\"%s\"", strerror(-err));
		if (a->is_fwd_up)
			agent_readiness_card(a);
		return;
	}
	agent_maps_write(a);
	poison_batch_end(a->poison, true);
	if (a->is_fwd_up || a->mapw)
		agent_readiness_card(a);
	a->computed_ms = agent_now_ms(a);
	a->compute_us = (uint32_t)((uv_hrtime() - start_ns) / 1000);
	if (a->compute_us > a->compute_us_max)
		a->compute_us_max = a->compute_us;
}
