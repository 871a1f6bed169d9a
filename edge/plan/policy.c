/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Policies of a service as the programs read them. */
#include <string.h>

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
	svc->prefix4 = p->prefix4;
	svc->prefix6 = p->prefix6;
	if (has_filter)
		svc->flags |= DP_SVC_FILTER;
	if (p->is_closed)
		svc->flags |= DP_SVC_CLOSED;
	if (has_filter || p->is_closed || p->pps || p->source_pps || p->syn_pps)
		svc->flags |= DP_SVC_GATE;
	if (p->is_quic)
		svc->flags |= DP_SVC_QUIC;
	if (p->is_direct)
		svc->flags |= DP_SVC_DIRECT;
	if (p->is_carried)
		svc->flags |= DP_SVC_CARRY;
	if (p->is_udp_stay)
		svc->flags |= DP_SVC_UDP_STAY;
	if (p->is_reset_on_failure)
		svc->flags |= DP_SVC_FAIL_RESET;
}
