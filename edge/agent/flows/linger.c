/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Counts the flows of services that have no usable backend. A withdrawal of their VIPs would cut the
 * connections on backends that fail or drain, so an edge withdraws them only when none is left. */
#include <stdlib.h>

#include "edge/agent/flows/internal.h"

#define COUNT_EVERY_MS 2000 /* each count walks the flow table of a worker */
#define COUNT_TIMEOUT_MS 1000

struct linger_count {
	struct agent *agent;
	struct agent_backend_flows *backend;
	struct linger_backend {
		uint32_t svc_idx;
		bool keeps_udp; /* a failing backend does not */
	} * of;
	size_t count;
};

static void count_free(struct linger_count *c)
{
	free(c->backend);
	free(c->of);
	free(c);
}

/* The backends of one service are adjacent. A count that is not known changes nothing. */
static void on_counted(void *arg)
{
	struct linger_count *c = arg;
	struct agent *a = c->agent;

	for (size_t first = 0, i; first < c->count; first = i) {
		bool has_flows = false, is_known = true;

		for (i = first; i < c->count && c->of[i].svc_idx == c->of[first].svc_idx; i++) {
			const struct flow_count *n = &c->backend[i].count;

			has_flows |= n->tcp || (n->udp && c->of[i].keeps_udp);
			is_known &= n->is_known;
		}
		agent_linger_counted(a, c->of[first].svc_idx, has_flows, is_known);
	}
	a->flows->linger_due_ms = agent_now_ms(a) + COUNT_EVERY_MS;
	count_free(c);
	if (!a->is_closing)
		agent_fwd_announce(a);
}

/* Returns how many backends are to be counted, and lists them in `c` unless that is NULL. */
static size_t list_backends(const struct agent *a, struct linger_count *c)
{
	const struct route_view *v = &a->world->view;
	size_t count = 0;

	for (size_t i = 0; i < a->world->routes->entry_count; i++) {
		const struct route_entry *en = &a->world->routes->entry[i];
		uint32_t svc_idx = agent_linger_svc(a, en);

		for (size_t k = 0; svc_idx && k < en->choice_count; k++) {
			const struct route_backend *b = &v->backend[en->choice[k].backend_idx];

			if (!agent_linger_may_hold(v, &en->choice[k]))
				continue;
			if (c) {
				c->backend[count].node = v->node[b->node_idx].id;
				c->backend[count].token = b->backend.token;
				c->of[count].svc_idx = svc_idx;
				c->of[count].keeps_udp = route_backend_is_good(b);
			}
			count++;
		}
	}
	return count;
}

void agent_linger_tick(struct agent *a)
{
	struct agent_flows_request request = {.timeout_ms = COUNT_TIMEOUT_MS};
	struct linger_count *c;

	if (!a->cfg.self.is_edge || !a->world || agent_now_ms(a) < a->flows->linger_due_ms)
		return;
	request.backend_count = list_backends(a, NULL);
	c = request.backend_count ? calloc(1, sizeof(*c)) : NULL;
	if (!c)
		return;
	c->agent = a;
	c->backend = calloc(request.backend_count, sizeof(*c->backend));
	c->of = calloc(request.backend_count, sizeof(*c->of));
	if (c->backend && c->of)
		c->count = list_backends(a, c);
	request.backend = c->backend;
	if (c->count && !agent_flows_count(a, &request, on_counted, c))
		a->flows->linger_due_ms = UINT64_MAX;
	else
		count_free(c); /* out of memory: the next tick tries again */
}
