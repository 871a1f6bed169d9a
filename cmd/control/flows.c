/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Flow counts in results.
 *
 * drain.progress  {is_drained, flows, tcp_flows, udp_flows, flows_text, edges: [{name, why}], unheard: [name]}
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/control/internal.h"

static void put_count(const struct flow_count *c, struct ctl_out *o)
{
	if (!c || !c->is_known) {
		ctl_key_nil(o, "flows");
		return;
	}
	ctl_key_uint(o, "flows", (uint64_t)c->tcp + c->udp);
	ctl_key_uint(o, "tcp_flows", c->tcp);
	ctl_key_uint(o, "udp_flows", c->udp);
}

/* ---- backends with their counts */

int ctl_flows_cmp(const void *x, const void *y)
{
	const struct agent_backend_flows *a = x, *b = y;
	int c = node_id_cmp(&a->node, &b->node);

	return c ? c : (a->token > b->token) - (a->token < b->token);
}

struct agent_backend_flows ctl_flows_key(const struct route_view *v, size_t backend_idx)
{
	const struct route_backend *b = &v->backend[backend_idx];

	return (struct agent_backend_flows){.node = v->node[b->node_idx].id,
					    .token = b->backend.token};
}

void ctl_put_flows(const struct ctl_look *l, size_t backend_idx, struct ctl_out *o)
{
	struct agent_backend_flows key = ctl_flows_key(l->v.view, backend_idx);
	const struct agent_backend_flows *found;

	if (!l->flows)
		return;
	found = bsearch(&key, l->flows->backend, l->flows->backend_count, sizeof(key),
			ctl_flows_cmp);
	put_count(found ? &found->count : NULL, o);
}

/* ---- drain.progress */

static void on_progress(const struct agent_drain_progress *p, void *arg)
{
	struct ctl_ask *ask = arg;
	struct ctl_out *o = ctl_ask_begin(ask);

	if (o) {
		ctl_key_bool(o, "is_drained", p->is_drained);
		put_count(&p->flows, o);
		ctl_key_text(o, "flows_text", p->flows_text);
		if (p->view)
			ctl_put_unheard(p->view, o);
		ctl_key_array(o, "edges");
		for (size_t i = 0; i < p->edge_count; i++) {
			ctl_map(o);
			ctl_key_text(o, "name", p->edge[i].name);
			ctl_key_text(o, "why", p->edge[i].why);
			ctl_end(o);
		}
		ctl_end(o);
	}
	ctl_ask_end(ask);
}

int ctl_drain_progress(const struct ctl_args *a, struct ctl_ask *ask, struct err *e)
{
	struct agent_drain_request request = {.spec = a->has & CTL_BIT(spec) ? a->spec : NULL,
					      .node = a->name,
					      .is_edge_only = a->edge_only,
					      .asks_edges = a->verb[0]};

	if (!request.spec == !(a->has & CTL_BIT(name)))
		return err_set(e, -EINVAL, "drain progress: want either spec or name");
	if (a->verb[0] && strcmp(a->verb, "edges") != 0)
		return err_set(e, -EINVAL, "drain progress: verb: got '%s', want edges", a->verb);
	return agent_drain_progress(ctl_ask_config(ask)->agent, &request, on_progress, ask, e);
}
