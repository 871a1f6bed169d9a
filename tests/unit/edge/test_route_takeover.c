/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Which backends take the rows of one that fails, is in doubt, is on trial or is cut off. */
#include "tests/unit/edge/route_tiers.h"

static size_t rows_of(const struct world *w, size_t backend_idx)
{
	size_t count = 0;
	struct route_plan *p;

	assert_int_equal(route_compute(&w->view, &p), 0);
	assert_int_not_equal(p->entry->row_count, 0);
	for (uint32_t r = 0; r < p->entry->row_count; r++)
		count += route_row(p->entry, r) == backend_idx;
	route_free(p);
	return count;
}

static void begin_trial(struct route_backend *b, uint8_t pct)
{
	b->is_faulty = true;
	b->share_pct = pct;
	b->yield_pct = 100 - pct;
}

static void test_use_text_when_on_trial_then_names_the_trial(void **state)
{
	struct world w;

	(void)state;
	build(&w, 0, (const size_t[]){10, 10, 10});
	w.backend[0].share_pct = 2;
	w.backend[0].yield_pct = 98;
	expect_use(&w, 0, "used with 2 % of its weight: trial after a fault, or slow start");
}

static void test_trial_when_a_pinned_client_waits_then_no_other_flow_follows_it(void **state)
{
	static const struct {
		size_t usable[TIERS];
		uint8_t hash, pct;
		bool has_rows;
	} row[] = {
		{{2, 0, 0}, DP_HASH_SOURCE, 1, false}, /* beside a sibling */
		{{1, 1, 0}, DP_HASH_SOURCE, 1, false}, /* before another region */
		{{1, 0, 0}, DP_HASH_SOURCE, 1, true},  /* as the last backend */
		{{2, 0, 0}, DP_HASH_SOURCE, 2, true},  {{1, 1, 0}, DP_HASH_SOURCE, 2, true},
		{{2, 0, 0}, DP_HASH_5TUPLE, 1, true},  {{1, 1, 0}, DP_HASH_5TUPLE, 1, true},
	};
	struct world w;

	(void)state;
	for (size_t i = 0; i < sizeof(row) / sizeof(*row); i++) {
		build(&w, 0, row[i].usable);
		w.service.hash = row[i].hash;
		begin_trial(&w.backend[0], row[i].pct);
		assert_int_equal(rows_of(&w, 0) > 0, row[i].has_rows);
		if (!row[i].has_rows)
			expect_use(&w, 0, "on trial; gets no new flows while a client waits");
	}
}

static void test_trial_when_clients_wait_at_all_backends_then_they_keep_their_rows(void **state)
{
	struct world w;

	(void)state;
	build(&w, 0, (const size_t[]){2, 0, 0});
	w.service.hash = DP_HASH_SOURCE;
	begin_trial(&w.backend[0], 1);
	begin_trial(&w.backend[1], 1);
	assert_int_not_equal(rows_of(&w, 0), 0);
	assert_int_not_equal(rows_of(&w, 1), 0);
	expect_use(&w, 0, "used with 1 % of its weight: trial after a fault, or slow start");
}

static void test_standby_when_no_ordinary_backend_is_usable_then_it_serves(void **state)
{
	static const char idle[] = "standby: an ordinary backend is usable";
	static const char *const policy[] = {"hash=5tuple", "panic=90", "local=prefer", "spill=10"};
	enum { NONE, FAILING, DRAINING, OVERRIDDEN, SUSPECT, OTHER_FAMILY, CAUSES };
	struct world w;

	(void)state;
	for (size_t i = 0; i < sizeof(policy) / sizeof(policy[0]); i++) {
		for (int cause = NONE; cause < CAUSES; cause++) {
			build(&w, 0, (const size_t[]){cause == FAILING ? 1 : 2, 10, 10});
			assert_int_equal(model_policy_set(&w.service, policy[i], NULL), 0);
			w.view.self = w.node[0].id;
			w.backend[0].backend.intake.is_standby = true;
			w.backend[1].backend.is_draining = cause == DRAINING;
			w.backend[1].is_overridden = cause == OVERRIDDEN;
			w.node[1].state = cause == SUSPECT ? GOSSIP_SUSPECT : GOSSIP_ALIVE;
			if (cause == OTHER_FAMILY)
				assert_int_equal(ip_parse("fd00::1", &w.backend[1].backend.addr),
						 0);
			expect_use(&w, 0, cause ? "used as a standby" : idle);
			expect_tiers(&w, (const unsigned[]){100, 0, 0});
			if (cause)
				expect_use(&w, 2, "its check fails");
		}
	}
}

static void test_standby_when_idle_or_failing_then_it_causes_no_spill_or_panic(void **state)
{
	struct world w;

	(void)state;
	build(&w, 100, (const size_t[]){5, 10, 10});
	w.service.policy.panic_pct = 90;
	w.backend[PER_TIER].health = MODEL_HEALTH_FAILING;
	for (size_t i = 2; i < PER_TIER; i++)
		w.backend[i].backend.intake.is_standby = true;
	expect_use(&w, 0, "used");
	w.backend[1].health = MODEL_HEALTH_FAILING;
	expect_use(&w, 1, "its check fails");
	expect_tiers(&w, (const unsigned[]){50, 45, 5});
}

static void test_yield_when_a_whole_tier_is_in_doubt_then_the_next_one_gets_flows(void **state)
{
	static const struct {
		const char *policy;
		size_t usable[TIERS];
		uint8_t yield_pct[TIERS]; /* of each tier's first backend */
		unsigned want[TIERS];
	} row[] = {
		{"hash=5tuple", {1, 1, 1}, {20, 0, 0}, {80, 20, 0}},
		{"hash=5tuple", {2, 1, 1}, {20, 0, 0}, {100, 0, 0}},
		{"hash=5tuple", {1, 0, 0}, {90, 0, 0}, {100, 0, 0}},
		{"hash=5tuple", {1, 1, 1}, {0, 50, 0}, {100, 0, 0}},
		{"hash=5tuple", {1, 1, 1}, {40, 50, 50}, {60, 20, 20}},
		{"dial=fra:50", {1, 1, 1}, {90, 0, 0}, {5, 95, 0}},
		{"dial=ams:0", {1, 1, 1}, {20, 0, 0}, {80, 0, 20}},
	};
	struct world w;

	(void)state;
	for (size_t i = 0; i < sizeof(row) / sizeof(row[0]); i++) {
		build(&w, 0, row[i].usable);
		assert_int_equal(model_policy_set(&w.service, row[i].policy, NULL), 0);
		for (size_t k = 0; k < TIERS; k++)
			w.backend[k * PER_TIER].yield_pct = row[i].yield_pct[k];
		expect_tiers(&w, row[i].want);
	}
	expect_use(&w, 0, "used; passes on 20 % while in doubt");
}

static void test_yield_when_a_sibling_is_far_lighter_then_it_gets_the_flows_asked_for(void **state)
{
	static const struct {
		uint16_t weight; /* of the backend that asks; its sibling has 10 */
		uint8_t share_pct, yield_pct;
		unsigned want_pct; /* for the sibling */
	} row[] = {
		{10, 0, 50, 50}, {30, 0, 50, 25}, {40, 0, 50, 50},   {1000, 0, 50, 50},
		{1000, 0, 2, 1}, {10, 2, 98, 98}, {1000, 2, 98, 98}, {1000, 1, 99, 99},
	};
	struct route_plan *p;
	struct world w;

	(void)state;
	for (size_t i = 0; i < sizeof(row) / sizeof(row[0]); i++) {
		const struct route_entry *e;
		unsigned sibling = 0;

		build(&w, 0, (const size_t[]){2, 1, 1});
		w.backend[0].backend.weight = row[i].weight;
		w.backend[0].share_pct = row[i].share_pct;
		w.backend[0].yield_pct = row[i].yield_pct;
		w.backend[1].backend.weight = 10;
		assert_int_equal(route_compute(&w.view, &p), 0);
		e = p->entry;
		for (size_t k = 0; k < e->choice_count; k++)
			sibling += e->choice[k].backend_idx == 1 ? e->choice[k].weight : 0;
		assert_int_equal(e->used_count, 2);
		assert_in_range(1000ull * sibling / e->weight_sum, 10 * row[i].want_pct - 9,
				10 * row[i].want_pct + 9);
		route_free(p);
	}
}

static void test_exporting_when_a_region_keeps_only_a_part_of_its_flows(void **state)
{
	static const struct {
		size_t usable[TIERS];
		uint8_t yield_pct;
		bool is_exporting;
	} row[] = {{{1, 1, 1}, 0, false}, {{1, 1, 1}, 20, true}, {{0, 1, 1}, 0, false}};
	struct route_plan *p;
	struct world w;

	(void)state;
	for (size_t i = 0; i < sizeof(row) / sizeof(*row); i++) {
		build(&w, 0, row[i].usable);
		w.backend[0].yield_pct = row[i].yield_pct;
		assert_int_equal(route_compute(&w.view, &p), 0);
		assert_int_equal(route_is_exporting(p, &w.view, "dns"), row[i].is_exporting);
		assert_false(route_is_exporting(p, &w.view, "another"));
		route_free(p);
	}
}

static void test_use_text_when_ejected_then_does_not_blame_the_check(void **state)
{
	struct world w;

	(void)state;
	build(&w, 0, (const size_t[]){1, 1, 1});
	expect_use(&w, 1, "its check fails");
	w.backend[1].is_faulty = true;
	expect_use(&w, 1, "ejected");
}

static void test_fallback_when_most_of_the_table_is_cut_off_then_others_serve(void **state)
{
	static const struct {
		const char *policy;
		size_t usable[TIERS];
		bool has_standby, is_lost;
		unsigned want[TIERS];
		const char *use; /* of the backend behind the cut tunnel, if it keeps rows */
	} row[] = {
		{"dial=off", {2, 10, 0}, true, true, {100, 0, 0}, NULL},
		{"dial=off", {1, 10, 0}, false, true, {0, 100, 0}, NULL},
		{"dial=ams:0", {1, 10, 0}, false, true, {0, 100, 0}, NULL},
		{"dial=fra:95", {1, 10, 0}, false, false, {0, 100, 0}, NULL},
		{"dial=off", {2, 10, 0}, false, false, {100, 0, 0}, "used"},
		{"dial=off", {1, 0, 0}, false, true, {100, 0, 0}, "used"},
	};
	const struct route_trust trust = {.trusted_ms = 60000, .updated_ms = 60000};
	struct route_plan *p;
	struct world w;

	(void)state;
	for (size_t i = 0; i < sizeof(row) / sizeof(row[0]); i++) {
		build(&w, 0, row[i].usable);
		assert_int_equal(model_policy_set(&w.service, row[i].policy, NULL), 0);
		w.backend[1].backend.intake.is_standby = row[i].has_standby;
		w.node[0].is_cut = true;
		w.node[0].lost_ms = 7;
		expect_use(&w, 0, row[i].use ?: "this node's tunnel to it is broken");
		expect_tiers(&w, row[i].want);
		assert_int_equal(route_compute(&w.view, &p), 0);
		assert_int_equal(route_entry_lost_ms(&w.view, p->entry), row[i].is_lost ? 7 : 0);
		assert_int_equal(route_gives_up(&w.view, p->entry, w.node, &trust),
				 row[i].usable[1] > 0);
		route_free(p);
	}
}

static void test_fallback_when_a_tunnel_is_narrow_then_only_to_a_better_one(void **state)
{
	struct route_plan *p;
	struct world w;

	(void)state;
	build(&w, 0, (size_t[TIERS]){1, 10, 0});
	w.node[0].is_narrow = true;
	expect_use(&w, 0, "this node's tunnel to it loses large packets");
	expect_tiers(&w, (unsigned[TIERS]){0, 100, 0});
	assert_int_equal(route_compute(&w.view, &p), 0);
	assert_int_equal(route_entry_lost_ms(&w.view, p->entry), 0);
	route_free(p);

	for (size_t i = 0; i < w.view.node_count; i++)
		w.node[i].is_narrow = true;
	expect_tiers(&w, (unsigned[TIERS]){100, 0, 0});
	w.node[0].is_cut = true;
	expect_tiers(&w, (unsigned[TIERS]){0, 100, 0});
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_exporting_when_a_region_keeps_only_a_part_of_its_flows),
		cmocka_unit_test(test_use_text_when_on_trial_then_names_the_trial),
		cmocka_unit_test(
			test_trial_when_a_pinned_client_waits_then_no_other_flow_follows_it),
		cmocka_unit_test(
			test_trial_when_clients_wait_at_all_backends_then_they_keep_their_rows),
		cmocka_unit_test(test_standby_when_no_ordinary_backend_is_usable_then_it_serves),
		cmocka_unit_test(
			test_standby_when_idle_or_failing_then_it_causes_no_spill_or_panic),
		cmocka_unit_test(
			test_yield_when_a_whole_tier_is_in_doubt_then_the_next_one_gets_flows),
		cmocka_unit_test(
			test_yield_when_a_sibling_is_far_lighter_then_it_gets_the_flows_asked_for),
		cmocka_unit_test(test_use_text_when_ejected_then_does_not_blame_the_check),
		cmocka_unit_test(test_fallback_when_most_of_the_table_is_cut_off_then_others_serve),
		cmocka_unit_test(test_fallback_when_a_tunnel_is_narrow_then_only_to_a_better_one),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
