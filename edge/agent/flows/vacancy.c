/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Asks the rows' earlier owners in other regions whether they still have flows. Until the rows forget such an owner, the first
 * datagram of each new flow visits it, and is lost if the way there fails. */
#include <stdlib.h>

#include "bpf/abi/dp_hash.h"
#include "edge/agent/flows/internal.h"

#define TIMEOUT_MS 2000

struct vacancy_round {
	struct agent *agent;
	/* By service index. */
	bool may_regain_clients[DP_SVC_MAX];
	uint32_t occupied[DP_SVC_MAX];
	size_t count;
	struct agent_backend_flows backend[]; /* the tag is the service's index */
};

/* A client that returns to this edge has a flow that last entered in another region. */
static bool is_vacant(enum flow_vacancy vacancy, bool may_regain_clients)
{
	return vacancy == FLOW_VACANT || (vacancy == FLOW_VACANT_FOR_ASKER && !may_regain_clients);
}

static void on_counted(void *arg)
{
	struct vacancy_round *r = arg;
	struct agent *a = r->agent;

	for (const struct agent_backend_flows *b = r->backend; b < r->backend + r->count; b++)
		if (!is_vacant(b->count.vacancy, r->may_regain_clients[b->tag]))
			r->occupied[b->tag] |= dp_former_bits(plan_node_num(&b->node));
	if (!a->is_closing && a->maps->plan) {
		plan_vacancy_answer(a->maps->plan, r->occupied);
		agent_invalidate(a, AGENT_ROUTES, AGENT_SOON);
	}
	a->flows->is_asking_vacancy = false;
	free(r);
}

static void list_backends(struct agent *a, const struct route_entry *en, struct vacancy_round *r)
{
	const struct route_view *v = &a->world->view;
	uint32_t svc_idx,
		sought = plan_vacancy_ask(a->maps->plan, v, en, agent_now_ms(a), &svc_idx);

	if (!sought)
		return;
	r->may_regain_clients[svc_idx] =
		agent_fwd_may_regain_clients(a, &v->service[en->service_idx]);
	for (const struct route_choice *c = en->choice; c < en->choice + en->choice_count; c++)
		if (plan_is_sought_far(v, c, sought))
			r->backend[r->count++] = (struct agent_backend_flows){
				.node = route_node_of(v, c)->id,
				.token = v->backend[c->backend_idx].backend.token,
				.tag = svc_idx};
}

static int by_node(const void *x, const void *y)
{
	const struct agent_backend_flows *a = x, *b = y;

	return node_id_cmp(&a->node, &b->node);
}

void agent_vacancy_tick(struct agent *a)
{
	struct agent_flows_request request = {.timeout_ms = TIMEOUT_MS};
	const struct route_plan *routes;
	struct vacancy_round *r;
	size_t most = 0;

	if (a->flows->is_asking_vacancy || !a->maps->plan || agent_is_invalid(a, AGENT_PLAN) ||
	    !plan_vacancy_is_due(a->maps->plan, agent_now_ms(a)))
		return;
	routes = a->world->routes;
	for (size_t i = 0; i < routes->entry_count; i++)
		most += routes->entry[i].choice_count;
	r = calloc(1, sizeof(*r) + most * sizeof(*r->backend));
	if (!r)
		return; /* the next tick tries again */
	r->agent = a;
	for (size_t i = 0; i < routes->entry_count; i++)
		list_backends(a, &routes->entry[i], r);
	qsort(r->backend, r->count, sizeof(*r->backend), by_node);
	request.backend = r->backend;
	request.backend_count = r->count;
	a->flows->is_asking_vacancy = true;
	if (agent_flows_count(a, &request, on_counted, r))
		on_counted(r); /* out of memory: every backend counts as occupied */
}
