/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Outcomes in results, and the method `history`. docs/reference/json.md describes the keys. */
#include "cmd/control/internal.h"

static void put_figures(struct agent_figures f, struct ctl_out *o)
{
	if (!f.flows && !f.p50_us) {
		msgpack_pack_nil(ctl_value(o));
		return;
	}
	ctl_map(o);
	ctl_key_uint(o, "flows", f.flows);
	ctl_key_uint(o, "answered", f.answered);
	ctl_key_uint(o, "refused", f.refused);
	ctl_key_uint(o, "dropped", f.dropped);
	ctl_key_uint_or_nil(o, "p50_us", f.p50_us > 0, f.p50_us);
	ctl_key_uint_or_nil(o, "p99_us", f.p99_us > 0, f.p99_us);
	ctl_end(o);
}

void ctl_put_service_outcomes(const struct ctl_look *l, const char *service, struct ctl_out *o)
{
	ctl_text(o, "outcomes");
	put_figures(agent_recent(l->cfg->agent, service, NULL, 0), o);
}

/* {bound in seconds: replies up to it}. Every second bound is enough, and halves the series of the metrics. */
static void put_replies(const struct model_outcomes *own, struct ctl_out *o)
{
	uint64_t count = 0;
	char bound[32];

	ctl_map(o);
	for (size_t i = 0; i < DP_REPLY_BUCKETS; i++) {
		count += own->replies[i];
		if (i % 2)
			continue;
		snprintf(bound, sizeof(bound), "%.9g", model_reply_bucket_us(i) / 1e6);
		ctl_key_uint(o, bound, count);
	}
	ctl_key_uint(o, "+Inf", count);
	ctl_end(o);
}

void ctl_put_backend_outcomes(const struct ctl_look *l, const struct route_backend *b,
			      struct ctl_out *o)
{
	const struct node_id *node = &l->v.view->node[b->node_idx].id;
	const struct model_outcomes *own =
		agent_own_outcomes(l->cfg->agent, node, b->backend.token);
	bool has_limit = b->backend.intake.max_conns || b->backend.intake.max_client_conns;

	ctl_text(o, "outcomes");
	put_figures(agent_recent(l->cfg->agent, b->backend.service, node, b->backend.token), o);
	if (!l->flows || !own || (!own->flows && !has_limit))
		return;
	ctl_key_map(o, "totals");
	ctl_key_uint(o, "flows", own->flows);
	ctl_key_uint(o, "answered", own->answered_peak);
	ctl_key_uint(o, "refused", own->refused);
	if (has_limit) {
		struct dp_limit_stat limit = agent_own_limit(l->cfg->agent, b->backend.token);

		ctl_key_uint(o, "places", limit.open);
		ctl_key_uint(o, "full", limit.full);
		ctl_key_uint(o, "client_limited", limit.client_refused);
	}
	ctl_text(o, "replies");
	put_replies(own, o);
	ctl_end(o);
}

int ctl_history(const struct ctl_look *l, const struct ctl_args *a, struct ctl_out *o,
		struct err *e)
{
	(void)e;
	for (size_t i = 0; i < l->v.view->service_count && ctl_count(o) < a->count; i++) {
		const char *name = l->v.view->service[i].name;
		struct agent_figures minute[AGENT_HISTORY_MINUTES];

		if (!agent_history(l->cfg->agent, name, minute))
			continue;
		ctl_key_array(o, name);
		for (size_t k = 0; k < AGENT_HISTORY_MINUTES; k++)
			put_figures(minute[k], o);
		ctl_end(o);
	}
	return 0;
}
