/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Tells the BPF programs where this node's checks of a headless node's backends go (bpf/worker/dp_probe.h). */
#include <arpa/inet.h>
#include <errno.h>
#include <string.h>

#include "edge/agent/maps/maps.h"

_Static_assert(PEER_PROBE_SLOTS == DP_PROBE_SLOTS, "the low byte of a probe's port is its slot");

int agent_peer_probe_write(struct agent *a, uint32_t slot, const struct peer_probe *probe)
{
	struct dp_probe entry = {0};

	if (!a->maps->mapw || !a->maps->plan)
		return -ENODEV;
	if (probe) {
		entry.node_idx = plan_node_idx(a->maps->plan, &probe->owner);
		if (!entry.node_idx)
			return -ENOENT;
		memcpy(entry.vip, probe->vip.b, sizeof(entry.vip));
		entry.token = probe->token;
		entry.vport_be = htons(probe->vport);
		entry.bport_be = htons(probe->port);
	}
	return mapw_set_probe(a->maps->mapw, slot, &entry);
}
