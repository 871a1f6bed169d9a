/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Outcomes in results, and the method `history`. docs/reference/json.md describes the keys. */
#include "cmd/control/internal.h"

static void put_time(struct ctl_out *o, struct ctl_block *m, const char *key, uint32_t us)
{
	if (us)
		ctl_key_uint(o, m, key, us);
	else
		ctl_key_nil(o, m, key);
}

static void put_figures(struct agent_figures f, struct ctl_out *o)
{
	struct ctl_block m;

	if (!f.flows && !f.p50_us) {
		msgpack_pack_nil(&o->pk);
		return;
	}
	ctl_map(o, &m);
	ctl_key_uint(o, &m, "flows", f.flows);
	ctl_key_uint(o, &m, "answered", f.answered);
	ctl_key_uint(o, &m, "refused", f.refused);
	put_time(o, &m, "p50_us", f.p50_us);
	put_time(o, &m, "p99_us", f.p99_us);
	ctl_end(o, &m);
}

void ctl_put_service_outcomes(const struct ctl_look *l, const char *service, struct ctl_out *o,
			      struct ctl_block *m)
{
	ctl_key(o, m, "outcomes");
	put_figures(agent_recent(l->cfg->agent, service, NULL, 0), o);
}

/* {bound in seconds: replies up to it}. Every second bound is enough, and halves the series of the metrics. */
static void put_replies(const struct model_outcomes *own, struct ctl_out *o)
{
	struct ctl_block m;
	uint64_t count = 0;
	char bound[32];

	ctl_map(o, &m);
	for (size_t i = 0; i < DP_REPLY_BUCKETS; i++) {
		count += own->replies[i];
		if (i % 2)
			continue;
		snprintf(bound, sizeof(bound), "%.9g", model_reply_bucket_us(i) / 1e6);
		ctl_key_uint(o, &m, bound, count);
	}
	ctl_key_uint(o, &m, "+Inf", count);
	ctl_end(o, &m);
}

void ctl_put_backend_outcomes(const struct ctl_look *l, const struct route_backend *b,
			      struct ctl_out *o, struct ctl_block *m)
{
	const struct node_id *node = &l->v.view->node[b->node_idx].id;
	const struct model_outcomes *own =
		agent_own_outcomes(l->cfg->agent, node, b->backend.token);
	struct ctl_block totals;

	ctl_key(o, m, "outcomes");
	put_figures(agent_recent(l->cfg->agent, b->backend.service, node, b->backend.token), o);
	if (!l->flows || !own || !own->flows)
		return;
	ctl_key(o, m, "totals");
	ctl_map(o, &totals);
	ctl_key_uint(o, &totals, "flows", own->flows);
	ctl_key_uint(o, &totals, "answered", own->answered);
	ctl_key_uint(o, &totals, "refused", own->refused);
	ctl_key(o, &totals, "replies");
	put_replies(own, o);
	ctl_end(o, &totals);
}

int ctl_history(const struct ctl_look *l, const struct ctl_args *a, struct ctl_out *o,
		struct err *e)
{
	struct ctl_block m;

	(void)e;
	ctl_map(o, &m);
	for (size_t i = 0; i < l->v.view->service_count && m.count < a->count; i++) {
		const char *name = l->v.view->service[i].name;
		struct agent_figures minute[AGENT_HISTORY_MINUTES];

		if (!agent_history(l->cfg->agent, name, minute))
			continue;
		ctl_key(o, &m, name);
		msgpack_pack_array(&o->pk, AGENT_HISTORY_MINUTES);
		for (size_t k = 0; k < AGENT_HISTORY_MINUTES; k++)
			put_figures(minute[k], o);
	}
	ctl_end(o, &m);
	return 0;
}
