/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Former owners and the list of workers: where an edge searches for a flow after several changes. */
#include "tests/unit/edge/plan_edge.h"

#define FLOWS 4096U

static const struct dp_row *row_of_flow(const struct edge *g, uint32_t flow)
{
	return &g->mem[DP_TABLE_OFFSET(g->svc.table) + dp_row_pick(flow * 0x9e3779b1U, g->rows)];
}

/* 1 + number of the backend that a new flow goes to. */
static uint32_t owner_of_flow(const struct edge *g, uint32_t flow)
{
	return g->owner[dp_row_pick(flow * 0x9e3779b1U, g->rows)];
}

/* Does the flow's row lead to that backend: as its owner, previous owner or a former one? */
static bool is_found(const struct edge *g, uint32_t flow, uint32_t backend)
{
	return owner_of_flow(g, flow) == backend ||
	       g->prev[dp_row_pick(flow * 0x9e3779b1U, g->rows)] == backend ||
	       dp_former_has(row_of_flow(g, flow)->formers,
			     plan_node_num(&g->node[g->backend[backend - 1].node_idx].id));
}

static uint32_t rows_with_formers(const struct edge *g)
{
	uint32_t n = 0;

	for (uint32_t i = 0; i < g->rows; i++)
		n += g->mem[DP_TABLE_OFFSET(g->svc.table) + i].formers != 0;
	return n;
}

/* Backend 0 stays as it is, so there is always a table. */
static void change_at_random(struct edge *g, unsigned int *rng)
{
	size_t i = 1 + (size_t)rand_r(rng) % 4;
	struct route_backend *b = &g->backend[i];

	switch (rand_r(rng) % 3) {
	case 0:
		g->has[i] = !g->has[i];
		break;
	case 1:
		b->backend.is_draining = !b->backend.is_draining;
		break;
	default:
		b->backend.weight = (uint16_t)(50 + rand_r(rng) % 100);
	}
}

static void test_diff_when_changes_follow_each_other_then_every_flow_is_found(void **state)
{
	static uint32_t home[FLOWS];
	static struct edge g;
	unsigned int resized = 0;

	(void)state;
	for (unsigned int run = 1; run <= 40; run++) {
		unsigned int rng = run;

		edge_init(&g, 2, 0);
		step(&g, 0);
		memset(home, 0, sizeof(home));
		for (uint32_t change = 0; change < 16; change++) {
			/* Some flows begin under each table. Those of a removed backend end. */
			for (uint32_t f = change; f < FLOWS; f += 16)
				home[f] = owner_of_flow(&g, f);
			change_at_random(&g, &rng);
			step(&g, 1000 + (uint64_t)rand_r(&rng) % 50000);
			resized += g.rows != g.rows_was;
			for (uint32_t f = 0; f < FLOWS; f++) {
				if (home[f] && !g.has[home[f] - 1])
					home[f] = 0;
				if (home[f] && !is_found(&g, f, home[f]))
					fail_msg("seed %u, change %u: flow %u is lost", run, change,
						 f);
			}
		}
		settle(&g);
		assert_int_equal(rows_with_formers(&g), 0);
		assert_true(plan_due_ms(g.s) == UINT64_MAX);
		plan_state_free(g.s);
	}
	assert_true(resized > 20);
}

static void test_diff_when_hash_is_source_then_formers_last_as_long_as_connections(void **state)
{
	static struct edge g;

	(void)state;
	edge_init(&g, 3, 0);
	g.service.hash = DP_HASH_SOURCE;
	g.service.port[0].l4_proto = IPPROTO_TCP;
	g.service.policy.tcp_idle_s = 7200;
	step(&g, 0);
	g.backend[2].backend.is_draining = true;
	step(&g, 1000);
	settle(&g);
	assert_in_range(rows_with_formers(&g), g.rows / 4, g.rows / 2);
	g.now_ms = plan_due_ms(g.s);
	assert_in_range(g.now_ms, 1000000 + 7200000, 1000000 + 7202000);
	step(&g, 0);
	assert_int_equal(rows_with_formers(&g), 0);
	plan_state_free(g.s);
}

/* The new owners relay the drained backend's flows long after the rows have forgotten it. */
static void test_diff_when_relaying_owner_fails_then_earlier_owners_are_named_again(void **state)
{
	static uint32_t home[FLOWS];
	static struct edge g;

	(void)state;
	edge_init(&g, 3, 0);
	step(&g, 0);
	for (uint32_t f = 0; f < FLOWS; f++)
		home[f] = owner_of_flow(&g, f);
	g.backend[2].backend.is_draining = true;
	step(&g, 1000);
	settle(&g);
	g.backend[1].health = MODEL_HEALTH_FAILING;
	step(&g, 1000);
	for (uint32_t f = 0; f < FLOWS; f++) {
		uint32_t at = dp_row_pick(f * 0x9e3779b1U, g.rows);

		if (g.owner_was[at] == 2)
			assert_int_equal(is_found(&g, f, home[f]), home[f] != 2);
	}
	plan_state_free(g.s);
}

/* Backends 3 and 4 share a node. The flows of backend 3 must not depend on its sibling's health,
 * whether the sibling owns their row or is the row's previous owner. */
static void test_diff_when_sibling_on_the_node_fails_then_the_node_is_still_named(void **state)
{
	static uint32_t home[FLOWS];
	static struct edge g;

	(void)state;
	for (int is_sibling_drained = 0; is_sibling_drained < 2; is_sibling_drained++) {
		edge_init(&g, 5, 0);
		g.backend[4].node_idx = 3;
		g.backend[4].backend.port++;
		g.backend[3].backend.is_draining = true;
		step(&g, 0);
		g.backend[3].backend.is_draining = false;
		step(&g, 60000);
		for (uint32_t f = 0; f < FLOWS; f++)
			home[f] = owner_of_flow(&g, f);
		g.backend[3].backend.is_draining = true;
		step(&g, 1000);
		g.backend[4].backend.is_draining = is_sibling_drained;
		step(&g, 1000);
		g.backend[4].health = MODEL_HEALTH_FAILING;
		step(&g, 1000);
		for (uint32_t f = 0; f < FLOWS; f++)
			assert_true(home[f] == 5 || is_found(&g, f, home[f]));
		plan_state_free(g.s);
	}
}

static void test_workers_when_backends_fail_or_drain_then_their_nodes_are_listed(void **state)
{
	struct route_backend backend[N];
	struct dp_workers got, want = {.flags = DP_WORKERS_DRAINED};
	struct route_plan *routes;
	struct route_view view;
	static struct edge g;

	(void)state;
	edge_init(&g, 4, 0);
	g.backend[1].health = MODEL_HEALTH_FAILING;
	g.backend[2].backend.is_draining = true;
	snprintf(g.node[3].node.region, sizeof(g.node[3].node.region), "nyc");
	step(&g, 0);
	see(&g, backend, &view);
	assert_int_equal(route_compute(&view, &routes), 0);
	view.self = g.node[0].id;
	plan_workers(g.s, &view, &routes->entry[0], &(struct route_trust){0}, &got);
	for (size_t i = 1; i < 4; i++) {
		uint32_t idx = plan_node_idx(g.s, &g.node[i].id);

		want.bit[i == 3 ? DP_NODE_MAX / 64 : 0] |= 1ULL << idx;
		want.node_end = idx >= want.node_end ? idx + 1 : want.node_end;
	}
	assert_memory_equal(&got, &want, sizeof(want));
	route_free(routes);
	plan_state_free(g.s);
}

/* Backend 0 is near, and backend 1 is in nyc. */
static struct route_plan *two_regions(struct edge *g, uint8_t yield_pct, struct route_view *view)
{
	static struct route_backend backend[N];
	struct route_plan *routes;

	edge_init(g, 2, 0);
	snprintf(g->node[1].node.region, sizeof(g->node[1].node.region), "nyc");
	g->backend[0].yield_pct = yield_pct;
	step(g, 0);
	see(g, backend, view);
	assert_int_equal(route_compute(view, &routes), 0);
	return routes;
}

/* When the near backend fails, the edge marks it dead some milliseconds before it replaces the table. */
static void test_workers_when_a_usable_backend_has_no_rows_then_udp_flows_are_sought(void **state)
{
	static struct edge g;
	struct route_view view;
	struct route_plan *routes = two_regions(&g, 0, &view);
	struct dp_workers got;

	(void)state;
	plan_workers(g.s, &view, routes->entry, &(struct route_trust){0}, &got);
	assert_int_equal(got.flags, DP_WORKERS_DRAINED);
	route_free(routes);
	plan_state_free(g.s);
}

static void test_lists_when_a_comparison_moves_rows_abroad_then_near_flows_are_listed(void **state)
{
	static struct edge g;
	struct route_view view;

	(void)state;
	for (uint8_t yield_pct = 0; yield_pct <= 20; yield_pct += 20) {
		struct route_plan *routes = two_regions(&g, yield_pct, &view);
		const struct route_entry *e = routes->entry;

		assert_int_equal(e->used_count, yield_pct ? 2 : 1);
		assert_int_equal(plan_is_distant(&view, e, &e->choice[0], UINT32_MAX),
				 yield_pct > 0);
		route_free(routes);
		plan_state_free(g.s);
	}
}

static void test_diff_when_back_in_touch_then_own_rows_name_the_other_workers(void **state)
{
	static struct edge g;

	(void)state;
	for (int was_cut_off = 0; was_cut_off < 2; was_cut_off++) {
		uint32_t found = 0;

		edge_init(&g, 2, 0);
		g.node[1].state = GOSSIP_DEAD;
		step(&g, 0);
		g.node[1].state = GOSSIP_ALIVE;
		g.back_ms = was_cut_off ? g.now_ms + 60000 : 0;
		step(&g, 60000);
		step(&g, 60000);
		for (uint32_t f = 0; f < FLOWS; f++)
			found += is_found(&g, f, 2);
		assert_int_equal(found == FLOWS, was_cut_off);
		step(&g, PLAN_PREV_MS);
		assert_int_equal(rows_with_formers(&g), 0);
		plan_state_free(g.s);
	}
}

static void test_diff_when_a_removed_service_is_restored_then_every_flow_is_found(void **state)
{
	static uint32_t home[FLOWS];
	static struct edge g;

	(void)state;
	edge_init(&g, 3, 0);
	g.is_removed = true;
	step(&g, 0);
	g.is_removed = false;
	g.backend[2].backend.weight = 10;
	step(&g, 1000);
	assert_int_equal(rows_with_formers(&g),
			 0); /* it is new, although its backends came first */
	for (uint32_t f = 0; f < FLOWS; f++)
		home[f] = owner_of_flow(&g, f);
	g.backend[2].backend.weight = 100;
	step(&g, 1000);
	g.is_removed = true;
	step(&g, 1000);
	g.is_removed = false;
	step(&g, 2000);
	for (uint32_t f = 0; f < FLOWS; f++)
		assert_true(is_found(&g, f, home[f]));
	settle(&g);
	assert_int_equal(rows_with_formers(&g), 0);
	plan_state_free(g.s);
}

static void
test_workers_when_only_a_drained_backend_is_reached_then_it_is_searched_first(void **state)
{
	const struct route_trust trust = {.trusted_ms = 60000, .updated_ms = 60000};
	struct route_backend backend[N];
	static struct edge g;

	(void)state;
	for (int is_drained = 0; is_drained < 2; is_drained++) {
		struct route_plan *routes;
		struct route_view view;
		struct dp_workers got;

		edge_init(&g, 2, 0);
		g.backend[0].backend.is_draining = is_drained;
		g.node[1].state = GOSSIP_DEAD;
		g.node[1].lost_ms = 1;
		step(&g, 0);
		see(&g, backend, &view);
		assert_int_equal(route_compute(&view, &routes), 0);
		plan_workers(g.s, &view, routes->entry, &trust, &got);
		assert_int_equal(!!(got.flags & DP_WORKERS_SEARCH_FIRST), is_drained);
		assert_int_equal(got.bit[0] >> plan_node_idx(g.s, &g.node[1].id) & 1, is_drained);
		route_free(routes);
		plan_state_free(g.s);
	}
}

static void test_workers_when_a_summary_omits_a_dead_worker_then_it_is_given_up_too(void **state)
{
	const struct route_capacity capacity = {
		.service = "dns", .region = "nyc", .usable = 200, .known = 200};
	struct route_backend backend[N];
	struct route_plan *routes;
	struct route_view view;
	struct dp_workers got;
	static struct edge g;

	(void)state;
	edge_init(&g, 2, 0);
	for (size_t i = 1; i < 3; i++) {
		snprintf(g.node[i].node.region, sizeof(g.node[i].node.region), "nyc");
		g.node[i].is_summary = g.node[i].node.is_worker = true;
	}
	g.node[2].state = GOSSIP_DEAD;
	step(&g, 0);
	see(&g, backend, &view);
	view.capacity = &capacity;
	view.capacity_count = 1;
	assert_int_equal(route_compute(&view, &routes), 0);
	for (uint64_t ms = 9999; ms <= 10000; ms++) {
		const struct route_trust trust = {.trusted_ms = ms, .updated_ms = ms};

		plan_workers(g.s, &view, routes->entry, &trust, &got);
		assert_int_equal(got.bit[DP_NODE_MAX / 64] >> plan_node_idx(g.s, &g.node[2].id) & 1,
				 ms < 10000);
	}
	route_free(routes);
	plan_state_free(g.s);
}

static void test_siblings_when_standby_on_trial_or_at_dial_0_then_they_get_no_flow(void **state)
{
	static const struct {
		bool is_standby;
		const char *policy;
		unsigned near, far;
		uint8_t yield_pct;
	} row[] = {
		{false, "dial=nyc:1", 1, 1, 0},
		{true, "dial=off", 0, 1, 0},
		{false, "dial=nyc:0", 1, 0, 0},
		{false, "dial=fra:0,nyc:0", 1, 1, 0}, /* these dials are ignored */
		{false, "dial=off", 1, 1, 50},	      /* a comparison */
		{false, "dial=off", 0, 1, 98},	      /* a trial */
	};
	struct route_backend backend[N];
	static struct edge g;

	(void)state;
	for (size_t i = 0; i < sizeof(row) / sizeof(row[0]); i++) {
		struct route_plan *routes;
		struct route_view view;
		struct dp_workers got;

		edge_init(&g, 3, 0);
		g.backend[0].backend.intake.max_conns = 5;
		g.backend[1].backend.intake.is_standby = row[i].is_standby;
		g.backend[1].yield_pct = row[i].yield_pct;
		snprintf(g.node[2].node.region, sizeof(g.node[2].node.region), "nyc");
		assert_int_equal(model_policy_set(&g.service, row[i].policy, NULL), 0);
		step(&g, 0);
		see(&g, backend, &view);
		view.self = g.node[0].id;
		assert_int_equal(route_compute(&view, &routes), 0);
		plan_workers(g.s, &view, routes->entry, &(struct route_trust){0}, &got);
		assert_int_equal(got.siblings.near_count, row[i].near);
		assert_int_equal(got.siblings.node_count, row[i].near + row[i].far);
		route_free(routes);
		plan_state_free(g.s);
	}
}

static uint32_t bits_of(const struct edge *g, size_t node)
{
	return dp_former_bits(plan_node_num(&g->node[node].id));
}

static uint32_t flows_leading_to(const struct edge *g, uint32_t backend)
{
	uint32_t n = 0;

	for (uint32_t f = 0; f < FLOWS; f++)
		n += is_found(g, f, backend);
	return n;
}

/* The rows pass from backends 1 and 2 in nyc to backend 3, and a minute later partly to backend 4. */
static void fail_back(struct edge *g, uint8_t l4_proto)
{
	edge_init(g, 2, 0);
	g->service.port[0].l4_proto = l4_proto;
	for (size_t i = 0; i < 2; i++)
		memcpy(g->node[i].node.region, "nyc", sizeof("nyc"));
	step(g, 0);
	for (size_t i = 2; i < 4; i++) {
		g->has[i] = true;
		step(g, 60000);
	}
}

static uint32_t ask(struct edge *g)
{
	struct route_backend backend[N];
	struct route_plan *routes;
	struct route_view view;
	uint32_t sought;

	see(g, backend, &view);
	assert_int_equal(route_compute(&view, &routes), 0);
	g->now_ms += 60000;
	sought = plan_distant_ask(g->s, &view, routes->entry, g->now_ms, 0).nodes;
	route_free(routes);
	return sought;
}

static void answer(struct edge *g, uint32_t listed_nodes, uint32_t unlisted_nodes)
{
	static uint32_t listed[DP_SVC_MAX], unlisted[DP_SVC_MAX];
	uint32_t idx = plan_svc_idx(g->s, "dns", 4, (struct ip_port_range){0});

	listed[idx] = listed_nodes;
	unlisted[idx] = unlisted_nodes;
	plan_distant_answer(g->s, listed, unlisted);
	step(g, 0);
}

static void test_distant_when_a_list_has_flows_then_it_is_renewed_for_a_while(void **state)
{
	static struct edge g;
	uint64_t changed_ms;

	(void)state;
	fail_back(&g, IPPROTO_UDP);
	assert_int_not_equal(ask(&g), 0);
	answer(&g, bits_of(&g, 1), 0);
	changed_ms = g.now_ms;
	assert_int_equal(flows_leading_to(&g, 1) + flows_leading_to(&g, 2), 0);
	while (g.now_ms < changed_ms + PLAN_PREV_MS - 400000) {
		g.now_ms += 240000;
		assert_int_equal(ask(&g) & bits_of(&g, 1), bits_of(&g, 1));
		answer(&g, bits_of(&g, 1), 0);
	}
	g.now_ms += PLAN_PREV_MS;
	assert_int_equal(ask(&g), 0);
	answer(&g, 0, 0);
	assert_false(plan_distant_is_due(g.s, UINT64_MAX));
	plan_state_free(g.s);
}

static void test_distant_when_an_owner_is_reached_again_then_it_is_asked_at_once(void **state)
{
	static struct edge g;

	(void)state;
	fail_back(&g, IPPROTO_UDP);
	g.node[0].is_cut = g.node[1].is_cut = true;
	step(&g, 0);
	assert_int_not_equal(ask(&g), 0);
	answer(&g, 0, UINT32_MAX);
	assert_false(plan_distant_is_due(g.s, g.now_ms + 1000));
	g.node[0].is_cut = g.node[1].is_cut = false;
	step(&g, 0);
	assert_true(plan_distant_is_due(g.s, g.now_ms + 1000));
	plan_state_free(g.s);
}

static void test_distant_when_the_region_has_no_owner_then_nobody_is_asked(void **state)
{
	static struct edge g;

	(void)state;
	fail_back(&g, IPPROTO_UDP);
	g.has[2] = g.has[3] = false;
	step(&g, 60000);
	g.has[0] = false;
	step(&g, 60000);
	g.has[0] = true;
	step(&g, 60000);
	assert_int_equal(ask(&g), 0);
	plan_state_free(g.s);
}

static void test_distant_when_an_owner_has_sent_its_list_then_only_it_is_forgotten(void **state)
{
	static struct edge g;
	uint32_t second, third;

	(void)state;
	fail_back(&g, IPPROTO_UDP);
	assert_true(flows_leading_to(&g, 1) > 0 && rows_with_formers(&g) > 0);
	second = flows_leading_to(&g, 2);
	third = flows_leading_to(&g, 3);
	assert_int_equal(ask(&g), bits_of(&g, 0) | bits_of(&g, 1) | bits_of(&g, 2));
	answer(&g, 0, bits_of(&g, 1));
	assert_int_equal(flows_leading_to(&g, 1), 0);
	assert_int_equal(flows_leading_to(&g, 2), second);
	assert_int_not_equal(ask(&g), 0);
	answer(&g, 0, 0);
	assert_int_equal(flows_leading_to(&g, 2), 0);
	assert_int_equal(flows_leading_to(&g, 3), third);
	assert_false(plan_distant_is_due(g.s, UINT64_MAX));
	plan_state_free(g.s);
}

/* Flows may have begun on the far backends after the question. */
static void test_distant_when_rows_change_before_the_answer_then_it_is_ignored(void **state)
{
	static struct edge g;

	(void)state;
	fail_back(&g, IPPROTO_UDP);
	assert_int_not_equal(ask(&g), 0);
	g.has[2] = g.has[3] = false;
	step(&g, 10);
	g.has[2] = true;
	step(&g, 10);
	answer(&g, 0, 0);
	assert_int_equal(flows_leading_to(&g, 1) + flows_leading_to(&g, 2), FLOWS);
	plan_state_free(g.s);
}

static void test_distant_when_new_flows_start_no_search_then_nobody_is_asked(void **state)
{
	static struct edge g;

	(void)state;
	fail_back(&g, IPPROTO_TCP);
	assert_int_equal(ask(&g), 0);
	g.service.hash = DP_HASH_SOURCE;
	step(&g, 0);
	assert_int_not_equal(ask(&g), 0);
	plan_state_free(g.s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_diff_when_a_removed_service_is_restored_then_every_flow_is_found),
		cmocka_unit_test(
			test_workers_when_a_usable_backend_has_no_rows_then_udp_flows_are_sought),
		cmocka_unit_test(
			test_lists_when_a_comparison_moves_rows_abroad_then_near_flows_are_listed),
		cmocka_unit_test(
			test_siblings_when_standby_on_trial_or_at_dial_0_then_they_get_no_flow),
		cmocka_unit_test(test_diff_when_changes_follow_each_other_then_every_flow_is_found),
		cmocka_unit_test(
			test_diff_when_hash_is_source_then_formers_last_as_long_as_connections),
		cmocka_unit_test(
			test_diff_when_relaying_owner_fails_then_earlier_owners_are_named_again),
		cmocka_unit_test(
			test_diff_when_sibling_on_the_node_fails_then_the_node_is_still_named),
		cmocka_unit_test(
			test_workers_when_backends_fail_or_drain_then_their_nodes_are_listed),
		cmocka_unit_test(
			test_distant_when_an_owner_has_sent_its_list_then_only_it_is_forgotten),
		cmocka_unit_test(
			test_distant_when_rows_change_before_the_answer_then_it_is_ignored),
		cmocka_unit_test(test_distant_when_a_list_has_flows_then_it_is_renewed_for_a_while),
		cmocka_unit_test(test_distant_when_the_region_has_no_owner_then_nobody_is_asked),
		cmocka_unit_test(
			test_distant_when_an_owner_is_reached_again_then_it_is_asked_at_once),
		cmocka_unit_test(test_distant_when_new_flows_start_no_search_then_nobody_is_asked),
		cmocka_unit_test(test_diff_when_back_in_touch_then_own_rows_name_the_other_workers),
		cmocka_unit_test(
			test_workers_when_only_a_drained_backend_is_reached_then_it_is_searched_first),
		cmocka_unit_test(
			test_workers_when_a_summary_omits_a_dead_worker_then_it_is_given_up_too),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
