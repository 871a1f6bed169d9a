/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/forwarder/loader/clients.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <stdlib.h>

#include "bpf/abi/dp_client_abi.h"

static void spread(const struct dp_client_set *from, struct dp_client_set *all, uint32_t sets)
{
	for (uint32_t i = 0; i < DP_YOUNG_WAYS; i++) {
		struct dp_client_set *to = &all[dp_row_pick(from->tag[i], sets)];

		if (!from->tag[i] || to->hand == DP_YOUNG_WAYS)
			continue;
		to->tag[to->hand] = from->tag[i];
		to->way[to->hand++] = from->way[i];
	}
}

int dp_clients_copy(int from_fd, int to_fd, uint32_t sets)
{
	struct dp_client_set from, *all = calloc(sets, sizeof(*all));
	int rc = all ? 0 : -ENOMEM;

	for (uint32_t at = 0; !rc; at++) {
		rc = bpf_map_lookup_elem_flags(from_fd, &at, &from, BPF_F_LOCK);
		if (!rc)
			spread(&from, all, sets);
	}
	if (rc == -ENOENT) /* the end of the map */
		rc = 0;
	for (uint32_t at = 0; !rc && at < sets; at++)
		rc = bpf_map_update_elem(to_fd, &at, &all[at], BPF_ANY);
	free(all);
	return rc;
}
