/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Policies of a service as the programs read them. */

#include "edge/plan/internal.h"

void plan_policy_fill(const struct route_view *view, size_t service_idx, struct dp_svc *svc)
{
	const struct model_policy *p = &view->service[service_idx].policy;
	bool has_filter = view->has_filter && view->has_filter[service_idx];

	svc->pps = p->pps;
	svc->source_pps = p->source_pps;
	svc->syn_pps = p->syn_pps;
	svc->hop_pps = p->hop_pps;
	svc->udp_idle_s = p->udp_idle_s;
	svc->tcp_idle_s = p->tcp_idle_s;
	svc->prefix4 = (uint8_t)p->prefix4;
	svc->prefix6 = (uint8_t)p->prefix6;
	svc->flags |= model_policy_flags(p);
	if (has_filter)
		svc->flags |= DP_SVC_FILTER | DP_SVC_GATE;
}
