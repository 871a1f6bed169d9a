/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Finds the services that a change set takes off the air. */
#include <errno.h>

#include "edge/agent/ops/ops.h"

void agent_check_outages(struct agent_changes *c)
{
	for (const struct agent_change_one *one = c->one; one < c->one + c->count; one++)
		if (one->kind == MODEL_KIND_SERVICE && !one->is && one->was &&
		    one->was->service.policy.is_protected && !c->request->is_forced)
			agent_changes_fault(
				c, SIZE_MAX, -EPERM,
				"service %s has protect=on, so its removal needs --force",
				one->key);
}
