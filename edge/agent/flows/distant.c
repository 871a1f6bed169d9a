/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Asks the rows' earlier owners in other regions to list their flows. Until the rows forget such an owner, the first datagram of
 * each new flow visits it, and is lost if the way there fails.
 *
 * A round first asks for whole lists, with many backends in a query. It then fetches the lists that did not fit, by ranges of hashes.
 */
#include <stdlib.h>
#include <string.h>

#include "bpf/abi/dp_hash.h"
#include "edge/agent/flows/internal.h"

#define TIMEOUT_MS 5000
#define HASHES_IN_RANGE 72 /* on average; about one range in 200,000 then exceeds a reply */

struct distant_backend {
	struct node_id node;
	uint32_t token, svc_idx;
	enum flow_scope scope;
	bool must_be_empty;
	uint32_t ranges; /* in which its list is still to be fetched */
};

struct distant_round {
	struct agent *agent;
	uint64_t begun_ms;
	struct survey_query *query;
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
	free(r->query);
	free(r);
}

/* Sends r->query. If that is impossible, no list counts. */
static void survey(struct distant_round *r, size_t count, void (*cb)(void *arg))
{
	const struct survey_config cfg = {.query = r->query,
					  .query_count = count,
					  .max_age_ms =
						  (uint32_t)(agent_now_ms(r->agent) - r->begun_ms),
					  .timeout_ms = TIMEOUT_MS,
					  .cb = cb,
					  .arg = r};

	if (r->query && !r->agent->is_closing && !agent_survey_start(r->agent, &cfg))
		return;
	memset(r->unlisted, 0xff, sizeof(r->unlisted));
	finish(r);
}

/* Does the query have a list of so many backends as its reply? An older release replies with counts. */
static bool is_list_of(const struct survey_query *q, size_t backends)
{
	return q->has_reply && q->message.is_list && q->message.count_count == backends;
}

static bool has_all_hashes(const struct flow_message *m)
{
	uint64_t total = 0;

	for (size_t i = 0; i < m->count_count; i++)
		total += m->count[i].udp;
	return total == m->hash_count;
}

/* ---- the second step: ranges */

static void on_ranges(void *arg)
{
	struct distant_round *r = arg;
	const struct survey_query *q = r->query;

	for (const struct distant_backend *b = r->backend; b < r->backend + r->count; b++) {
		for (uint32_t i = 0; i < b->ranges; i++, q++) {
			if (is_list_of(q, 1) && q->message.count[0].is_known &&
			    has_all_hashes(&q->message))
				take_hashes(r, b, q->message.hash, q->message.hash_count);
			else
				give_up(r, b);
		}
	}
	finish(r);
}

static void ask_for_ranges(struct distant_round *r, size_t count)
{
	struct survey_query *q;

	free(r->query);
	q = r->query = calloc(count, sizeof(*q));
	for (const struct distant_backend *b = r->backend; q && b < r->backend + r->count; b++) {
		for (uint64_t i = 0; i < b->ranges; i++, q++) {
			q->node = b->node;
			q->message.token[q->message.token_count++] = b->token;
			q->message.scope = (uint8_t)b->scope;
			q->message.first_hash = (uint32_t)((i << 32) / b->ranges);
			q->message.last_hash = (uint32_t)(((i + 1) << 32) / b->ranges - 1);
		}
	}
	survey(r, count, on_ranges);
}

/* ---- the first step: whole lists */

static int by_node_and_scope(const void *x, const void *y)
{
	const struct distant_backend *a = x, *b = y;

	return node_id_cmp(&a->node, &b->node) ?: (int)a->scope - (int)b->scope;
}

/* How many backends, from `first` on, go into one query. */
static size_t query_size(const struct distant_round *r, size_t first)
{
	size_t n = 1;

	while (n < FLOW_QUERY_TOKENS_MAX && first + n < r->count &&
	       !by_node_and_scope(&r->backend[first + n], &r->backend[first]))
		n++;
	return n;
}

/* Takes the reply for the n backends at b. Returns the number of ranges that they need. */
static size_t take_lists(struct distant_round *r, const struct survey_query *q,
			 struct distant_backend *b, size_t n)
{
	const struct flow_message *m = &q->message;
	bool is_whole = has_all_hashes(m);
	size_t at = 0, ranges = 0;

	for (size_t i = 0; i < n; at += m->count[i++].udp) {
		uint32_t flows = m->count[i].udp;

		if (!is_list_of(q, n) || !m->count[i].is_known ||
		    flows > (b[i].must_be_empty ? 0 : r->room)) {
			give_up(r, &b[i]);
			continue;
		}
		r->room -= flows;
		if (is_whole)
			take_hashes(r, &b[i], m->hash + at, flows);
		else
			b[i].ranges = (flows + HASHES_IN_RANGE - 1) / HASHES_IN_RANGE;
		ranges += b[i].ranges;
	}
	return ranges;
}

static void on_lists(void *arg)
{
	struct distant_round *r = arg;
	const struct survey_query *q = r->query;
	size_t ranges = 0;

	for (size_t first = 0, n; first < r->count; first += n, q++) {
		n = query_size(r, first);
		ranges += take_lists(r, q, &r->backend[first], n);
	}
	if (ranges)
		ask_for_ranges(r, ranges);
	else
		finish(r);
}

static void ask_for_lists(struct distant_round *r)
{
	struct survey_query *q;
	size_t count = 0;

	qsort(r->backend, r->count, sizeof(*r->backend), by_node_and_scope);
	for (size_t first = 0; first < r->count; first += query_size(r, first))
		count++;
	q = r->query = calloc(count + 1, sizeof(*q));
	for (size_t first = 0; q && first < r->count; first += q++->message.token_count) {
		q->node = r->backend[first].node;
		q->message.scope = (uint8_t)r->backend[first].scope;
		q->message.last_hash = UINT32_MAX;
		q->message.token_count = query_size(r, first);
		for (size_t i = 0; i < q->message.token_count; i++)
			q->message.token[i] = r->backend[first + i].token;
	}
	survey(r, count, on_lists);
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
		if (plan_is_distant(v, c, q.nodes))
			r->backend[r->count++] = (struct distant_backend){
				.node = route_node_of(v, c)->id,
				.token = v->backend[c->backend_idx].backend.token,
				.svc_idx =
					plan_svc_idx(a->maps->plan, s->name, en->family, en->part),
				.must_be_empty = q.is_early,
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
	r->room = DP_DISTANT_MAX;
	r->flows.key_bytes = sizeof(struct agent_distant_flow);
	for (size_t i = 0; i < routes->entry_count; i++)
		add_backends(r, &routes->entry[i]);
	a->flows->is_listing = true;
	ask_for_lists(r);
}
