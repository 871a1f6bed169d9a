/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/maps/stats.h"

#include <string.h>

#include "edge/maps/reason.h"
#include "edge/os/percpu.h"

#define BACKEND_COUNTERS (sizeof(struct dp_stat) / sizeof(uint64_t))
#define SERVICE_COUNTERS (sizeof(struct dp_service_stat) / sizeof(uint64_t))

int stats_reasons(const struct dp_fds *fds, struct stats_reason ret_reason[DP_REASON_COUNT])
{
	struct stats_reason reason[DP_REASON_COUNT];
	int rc = 0;

	for (uint32_t i = 0; !rc && i < DP_REASON_COUNT; i++) {
		reason[i] = (struct stats_reason){.name = reason_name(i),
						  .meaning = reason_meaning(i),
						  .is_drop = reason_is_drop(i)};
		rc = percpu_sum(fds->reason, i, 1, &reason[i].packets);
	}
	if (!rc)
		memcpy(ret_reason, reason, sizeof(reason));
	return rc;
}

static int sum_stat(int fd, uint32_t idx, size_t count, void *ret_stat)
{
	uint64_t sum[SERVICE_COUNTERS];
	int rc = percpu_sum(fd, idx, count, sum);

	if (!rc)
		memcpy(ret_stat, sum, count * sizeof(*sum));
	return rc;
}

int stats_svc(const struct dp_fds *fds, uint32_t svc_idx, struct dp_service_stat *ret_stat)
{
	return sum_stat(fds->svc_stat, svc_idx, SERVICE_COUNTERS, ret_stat);
}

int stats_backend(const struct dp_fds *fds, uint32_t backend_idx, struct dp_stat *ret_stat)
{
	return sum_stat(fds->be_stat, backend_idx, BACKEND_COUNTERS, ret_stat);
}

/* A failure to clear affects only the statistics. */
void stats_clear_svc(const struct dp_fds *fds, uint32_t svc_idx)
{
	(void)percpu_clear(fds->svc_stat, svc_idx, SERVICE_COUNTERS);
}

void stats_clear_backend(const struct dp_fds *fds, uint32_t backend_idx)
{
	(void)percpu_clear(fds->be_stat, backend_idx, BACKEND_COUNTERS);
}
