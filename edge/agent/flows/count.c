/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Flow counts of a list of backends: one query for every FLOW_QUERY_TOKENS_MAX backends of a node. */
#include <errno.h>
#include <stdlib.h>

#include "edge/agent/flows/internal.h"

struct counting {
	struct agent_flows_request request;
	void (*cb)(void *arg);
	void *arg;
	struct survey_query query[];
};

/* How many backends, from `first` on, go into one query. */
static size_t query_size(const struct agent_flows_request *r, size_t first)
{
	size_t n = 1;

	while (n < FLOW_QUERY_TOKENS_MAX && first + n < r->backend_count &&
	       !node_id_cmp(&r->backend[first + n].node, &r->backend[first].node))
		n++;
	return n;
}

static void on_survey(void *arg)
{
	struct counting *c = arg;
	const struct survey_query *q = c->query;

	for (size_t first = 0, n; first < c->request.backend_count; first += n, q++) {
		n = query_size(&c->request, first);
		for (size_t i = 0; i < n; i++)
			c->request.backend[first + i].count =
				q->has_reply && q->message.count_count == n
					? q->message.count[i]
					: (struct flow_count){.is_known = false};
	}
	c->cb(c->arg);
	free(c);
}

int agent_flows_count(struct agent *a, const struct agent_flows_request *request,
		      void (*cb)(void *arg), void *arg)
{
	struct survey_config cfg = {.max_age_ms = request->max_age_ms,
				    .timeout_ms = request->timeout_ms,
				    .cb = on_survey};
	struct survey_query *q;
	struct counting *c;

	for (size_t first = 0; first < request->backend_count; first += query_size(request, first))
		cfg.query_count++;
	c = calloc(1, sizeof(*c) + cfg.query_count * sizeof(*c->query));
	if (!c)
		return -ENOMEM;
	*c = (struct counting){.request = *request, .cb = cb, .arg = arg};
	q = c->query;
	for (size_t first = 0; first < request->backend_count; first += q++->message.token_count) {
		q->node = request->backend[first].node;
		q->message.token_count = query_size(request, first);
		for (size_t i = 0; i < q->message.token_count; i++)
			q->message.token[i] = request->backend[first + i].token;
	}
	cfg.query = c->query;
	cfg.arg = c;
	if (!agent_survey_start(a, &cfg))
		return 0;
	free(c);
	return -ENOMEM;
}
