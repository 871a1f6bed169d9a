/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Asks the rows' earlier owners in other regions to list their flows. Until the rows forget such an owner, the first datagram of
 * each new flow visits it, and is lost if the way there fails.
 *
 * A round first asks for whole lists, with many backends in a query. Each further step splits the ranges of hashes that did not fit
 * into a reply. A backend's hashes are spread unevenly, because it has only those of its own rows.
 * A list that would take more than half of the free room is replaced by a list of the assured flows.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "bpf/abi/dp_hash.h"
#include "edge/agent/flows/internal.h"
#include "edge/base/array.h"

#define TIMEOUT_MS 5000
#define HASHES_IN_RANGE 64 /* on average, which leaves room for chance */
#define STEPS_MAX 8

struct distant_backend {
	struct node_id node;
	uint32_t token, svc_idx;
	enum flow_scope scope;
	bool is_near;
	bool is_arrival; /* as in struct plan_question */
};

/* What one query asks for. */
struct distant_request {
	const struct distant_backend *backend;
	size_t backend_count;
	uint32_t first_hash, last_hash;
	bool is_assured_only;
};

struct distant_step {
	struct distant_request *request;
	size_t count, room;
};

struct distant_round {
	struct agent *agent;
	uint64_t begun_ms;
	struct distant_step step, next;
	unsigned int steps;
	struct survey_query *query;    /* one for each request of `step` */
	struct mapset flows;	       /* the keys are struct agent_distant_flow */
	uint32_t unlisted[DP_SVC_MAX]; /* sets of nodes, by service index */
	size_t room;		       /* for further flows */
	size_t count;
	struct distant_backend backend[];
};

static uint32_t node_bits(const struct distant_backend *b)
{
	return dp_former_bits(plan_node_num(&b->node));
}

static void give_up(struct distant_round *r, const struct distant_backend *b)
{
	r->unlisted[b->svc_idx] |= node_bits(b);
}

static void take_hashes(struct distant_round *r, const struct distant_backend *b,
			const uint32_t *hash, size_t count)
{
	for (size_t i = 0; i < count; i++)
		if (mapset_add(&r->flows,
			       &(struct agent_distant_flow){{b->svc_idx, hash[i]}, node_bits(b)},
			       0))
			give_up(r, b);
}

static void finish(struct distant_round *r)
{
	struct agent *a = r->agent;

	if (!a->is_closing && a->maps->plan)
		agent_key_sets_distant(a, &r->flows, r->unlisted);
	a->flows->is_listing = false;
	mapset_clear(&r->flows);
	free(r->step.request);
	free(r->next.request);
	free(r->query);
	free(r);
}

static void request(struct distant_round *r, struct distant_request what)
{
	struct distant_step *s = &r->next;

	if (r->steps < STEPS_MAX && ARRAY_GROW(&s->request, s->count, &s->room)) {
		s->request[s->count++] = what;
		return;
	}
	for (size_t i = 0; i < what.backend_count; i++)
		give_up(r, &what.backend[i]);
}

static void split(struct distant_round *r, const struct distant_request *whole, uint32_t flows)
{
	uint64_t width = (uint64_t)whole->last_hash - whole->first_hash + 1;
	uint64_t parts = MIN((flows + HASHES_IN_RANGE - 1) / HASHES_IN_RANGE, width);
	struct distant_request part = *whole;

	for (uint64_t i = 0; i < parts; i++) {
		part.first_hash = whole->first_hash + (uint32_t)(i * width / parts);
		part.last_hash = whole->first_hash + (uint32_t)((i + 1) * width / parts - 1);
		request(r, part);
	}
}

static bool has_all_hashes(const struct flow_message *m)
{
	uint64_t total = 0;

	for (size_t i = 0; i < m->count_count; i++)
		total += m->count[i].udp;
	return total == m->hash_count;
}

static void take_reply(struct distant_round *r, const struct distant_request *asked,
		       const struct survey_query *q)
{
	const struct flow_message *m = &q->message;
	/* An older release replies with counts. */
	bool is_list = q->has_reply && m->is_list && m->count_count == asked->backend_count;
	bool is_whole = has_all_hashes(m);

	for (size_t i = 0, at = 0; i < asked->backend_count; at += m->count[i++].udp) {
		const struct distant_backend *b = &asked->backend[i];
		struct distant_request single = {b, 1, asked->first_hash, asked->last_hash,
						 asked->is_assured_only};
		bool has_foreign_sessions = m->count[i].tcp;
		uint32_t flows = m->count[i].udp;

		/* The rows keep such an owner. Its list serves the rows that never named it. */
		if (b->is_arrival && has_foreign_sessions)
			give_up(r, b);
		if (!is_list || !m->count[i].is_known ||
		    (single.is_assured_only && flows > r->room)) {
			give_up(r, b);
			continue;
		}
		if (!single.is_assured_only && flows > r->room / 2) {
			single.is_assured_only = true;
			request(r, single);
			continue;
		}
		r->room -= flows;
		if (is_whole)
			take_hashes(r, b, m->hash + at, flows);
		else
			split(r, &single, flows);
	}
}

static void fill_query(const struct distant_request *what, struct survey_query *q)
{
	q->node = what->backend->node;
	q->message.scope = (uint8_t)what->backend->scope;
	q->message.is_assured_only = what->is_assured_only;
	q->message.has_plain_tcp = what->backend->is_near;
	q->message.first_hash = what->first_hash;
	q->message.last_hash = what->last_hash;
	q->message.token_count = what->backend_count;
	for (size_t i = 0; i < what->backend_count; i++)
		q->message.token[i] = what->backend[i].token;
}

/* Takes the replies of one step, and sends the queries of the next. */
static void advance(void *arg)
{
	struct distant_round *r = arg;
	struct survey_config cfg = {.max_age_ms = (uint32_t)(agent_now_ms(r->agent) - r->begun_ms),
				    .timeout_ms = TIMEOUT_MS,
				    .cb = advance,
				    .arg = r};

	r->room = DP_DISTANT_MAX - r->flows.count;
	for (size_t i = 0; i < r->step.count; i++)
		take_reply(r, &r->step.request[i], &r->query[i]);
	if (!r->next.count || r->agent->is_closing) {
		finish(r);
		return;
	}
	free(r->step.request);
	free(r->query);
	r->step = r->next;
	r->next = (struct distant_step){0};
	r->steps++;
	cfg.query_count = r->step.count;
	cfg.query = r->query = calloc(r->step.count, sizeof(*r->query));
	for (size_t i = 0; r->query && i < r->step.count; i++)
		fill_query(&r->step.request[i], &r->query[i]);
	if (r->query && !agent_survey_start(r->agent, &cfg))
		return;
	memset(r->unlisted, 0xff, sizeof(r->unlisted)); /* out of memory */
	finish(r);
}

static int by_node_and_scope(const void *x, const void *y)
{
	const struct distant_backend *a = x, *b = y;

	return node_id_cmp(&a->node, &b->node) ?: (int)a->scope - (int)b->scope;
}

static void request_whole_lists(struct distant_round *r)
{
	qsort(r->backend, r->count, sizeof(*r->backend), by_node_and_scope);
	for (size_t first = 0, n; first < r->count; first += n) {
		const struct distant_backend *b = &r->backend[first];

		n = 1;
		while (n < FLOW_QUERY_TOKENS_MAX && first + n < r->count &&
		       !by_node_and_scope(b + n, b))
			n++;
		request(r, (struct distant_request){b, n, 0, UINT32_MAX, false});
	}
}

static void add_backends(struct distant_round *r, const struct route_entry *en)
{
	struct agent *a = r->agent;
	const struct route_view *v = &a->world->view;
	const struct model_service *s = &v->service[en->service_idx];
	struct plan_question q =
		plan_distant_ask(a->maps->plan, v, en, r->begun_ms, agent_fwd_announced_ms(a, s));

	for (const struct route_choice *c = en->choice;
	     q.nodes && c < en->choice + en->choice_count; c++)
		if (plan_is_distant(v, en, c, q.nodes))
			r->backend[r->count++] = (struct distant_backend){
				.node = route_node_of(v, c)->id,
				.token = v->backend[c->backend_idx].backend.token,
				.svc_idx =
					plan_svc_idx(a->maps->plan, s->name, en->family, en->part),
				.is_near = route_is_near(v, route_node_of(v, c)),
				.is_arrival = q.is_arrival,
				.scope = q.is_about_all_regions ? FLOW_OF_ALL_REGIONS
								: FLOW_OF_ASKERS_REGION};
}

void agent_distant_tick(struct agent *a)
{
	const struct route_plan *routes;
	struct distant_round *r;
	size_t most = 0;

	if (a->flows->is_listing || !a->maps->plan || agent_is_invalid(a, AGENT_PLAN) ||
	    !plan_distant_is_due(a->maps->plan, agent_now_ms(a)))
		return;
	routes = a->world->routes;
	for (size_t i = 0; i < routes->entry_count; i++)
		most += routes->entry[i].choice_count;
	r = calloc(1, sizeof(*r) + most * sizeof(*r->backend));
	if (!r)
		return; /* the next tick tries again */
	r->agent = a;
	r->begun_ms = agent_now_ms(a);
	r->flows.key_bytes = sizeof(struct agent_distant_flow);
	for (size_t i = 0; i < routes->entry_count; i++)
		add_backends(r, &routes->entry[i]);
	a->flows->is_listing = true;
	request_whole_lists(r);
	advance(r);
}
