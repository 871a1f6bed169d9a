/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Out of quarantine, by an operator. */
#include <errno.h>
#include <string.h>

#include "edge/agent/ops/ops.h"
#include "edge/base/log.h"

int agent_quarantine_release(struct agent *a, const char *spec, struct err *e)
{
	struct agent_quarantined q;
	struct poison_entry held;
	struct record r;

	for (size_t i = 0; agent_quarantine_at(a, i, &q); i++) {
		if (strcmp(q.spec, spec) != 0)
			continue;
		held = *poison_at(a->poison, i);
		r = agent_poison_record(&held);
		poison_drop(a->poison, &r);
		agent_log("info", "record_released", "record=\"%s\"", q.spec);
		if (held.kind == AGENT_KIND_SUMMARY)
			agent_regions_again(a);
		agent_own_return(a, &r);
		agent_pump(a);
		if (agent_poison_core_record(a, &held, &r) && agent_fact_apply(a, &r) != AGENT_SAME)
			agent_kick(a, true);
		return 0;
	}
	return err_set(e, -ENOENT, "%.130s is not in quarantine; see edgectl quarantine list",
		       spec);
}
