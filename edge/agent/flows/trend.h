/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/agent/flows/trend.h - each service's latest traffic by region, so that a guarded change need not wait for a baseline. */
#ifndef EDGE_AGENT_FLOWS_TREND_H
#define EDGE_AGENT_FLOWS_TREND_H

#include "edge/agent/base/context.h"
#include "edge/model/outcome_report.h"
#include "edge/verdict/guard.h"

struct trend {
	char service[MODEL_NAME_MAX];
	uint64_t reported_ms;
	struct trend_region {
		char name[MODEL_NAME_MAX];  /* of the reporting nodes' region */
		struct guard_counts total;  /* without seconds */
		struct guard_counts fading; /* older counts weigh less; as of reported_ms */
		uint64_t reported_ms;
	} * region; /* new ones are appended */
	size_t region_count;
	UT_hash_handle hh;
};

/* The pause between a node's reports while no change is guarded. */
uint64_t agent_report_round_ms(const struct agent *a);
void agent_trend_add(struct agent *a, const struct node_id *sender,
		     const struct outcome_report *report);
/* NULL: the service has had no traffic. No trend expires while a change is guarded. */
struct trend *agent_trend(const struct agent *a, const char *service);
struct guard_counts agent_trend_baseline(const struct agent *a, const struct trend_region *r);
void agent_trend_expire(struct agent *a); /* frees everything if the agent is closing */

#endif
