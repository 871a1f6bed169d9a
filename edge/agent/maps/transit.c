/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Reports packets that are lost on their way to or from a worker. */
#include "edge/agent/maps/maps.h"

void agent_transit_problems(const struct agent *a, struct problem_list *l)
{
	char name[MODEL_NAME_MAX];

	for (const struct probed *p = a->view->probed; p; p = p->hh.next)
		if (p->record.is_lossy && a->cfg.self.is_edge)
			problem_add(l, PROBLEM_TUNNEL_LOSSY,
				    PROBLEM_OF(.peer = agent_node_name(a, &p->id, name)),
				    "the tunnel to %s loses many packets", name);
}
