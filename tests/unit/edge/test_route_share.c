/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Shares of tiers and backends: spill, panic, slow start, nodes that carry less, local=prefer. */
#include "tests/unit/edge/route_tiers.h"

static void test_share_when_usable_weight_is_short_then_next_tiers_get_the_rest(void **state)
{
	static const struct {
		uint8_t spill;
		size_t usable[TIERS];
		unsigned want[TIERS];
	} row[] = {
		{0, {10, 10, 10}, {100, 0, 0}},
		{0, {1, 10, 10}, {100, 0, 0}},
		{0, {0, 10, 10}, {0, 100, 0}},
		{70, {10, 10, 10}, {100, 0, 0}},
		{70, {7, 10, 10}, {100, 0, 0}},
		{70, {6, 10, 10}, {86, 14, 0}},
		{70, {1, 10, 10}, {14, 86, 0}},
		{70, {0, 10, 10}, {0, 100, 0}},
		{100, {9, 10, 10}, {90, 10, 0}},
		{100, {5, 5, 10}, {50, 25, 25}},
		/* Short everywhere: what nobody could take is shared as the rest is. */
		{100, {5, 5, 0}, {67, 33, 0}},
		{100, {0, 0, 0}, {0, 0, 0}},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(row) / sizeof(row[0]); i++) {
		struct world w;
		unsigned pct[TIERS];

		build(&w, row[i].spill, row[i].usable);
		rows(&w, pct);
		for (size_t k = 0; k < TIERS; k++)
			if (pct[k] + 1 < row[i].want[k] || pct[k] > row[i].want[k] + 1)
				fail_msg("row %zu: got %u %u %u, want %u %u %u", i, pct[0], pct[1],
					 pct[2], row[i].want[0], row[i].want[1], row[i].want[2]);
	}
}

static void test_terminating_when_no_other_backend_is_usable_then_it_serves(void **state)
{
	static const struct {
		size_t usable[TIERS];
		bool is_terminating; /* the first backend, which is drained */
		unsigned want[TIERS];
	} row[] = {
		{{1, 0, 1}, true, {0, 0, 100}},
		{{1, 0, 0}, true, {100, 0, 0}},
		{{1, 0, 0}, false, {0, 0, 0}},
		{{0, 0, 0}, true, {0, 0, 0}},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(row) / sizeof(row[0]); i++) {
		struct world w;
		unsigned pct[TIERS];

		build(&w, 0, row[i].usable);
		w.backend[0].backend.is_draining = true;
		w.backend[0].backend.intake.is_terminating = row[i].is_terminating;
		rows(&w, pct);
		if (memcmp(pct, row[i].want, sizeof(pct)) != 0)
			fail_msg("row %zu: got %u %u %u", i, pct[0], pct[1], pct[2]);
	}
}

/* What of the rows the k-th region has, in percent. */
static unsigned int pct_of(const struct world *w, const struct route_plan *p, size_t k)
{
	size_t n = 0;

	for (uint32_t i = 0; i < p->entry[0].row_count; i++)
		n += w->backend[route_row(&p->entry[0], i)].node_idx / PER_TIER == k;
	return (unsigned int)((100 * n + p->entry[0].row_count / 2) / p->entry[0].row_count);
}

static void test_share_when_a_summary_names_some_of_many_then_all_count(void **state)
{
	static const struct route_capacity half = {"dns", "fra", 5000, 10000};
	const size_t usable[TIERS] = {PER_TIER, PER_TIER, PER_TIER};
	struct route_plan *p;
	struct world w;

	(void)state;
	build(&w, 100, usable);
	snprintf(w.view.region, sizeof(w.view.region), "sin");
	snprintf(w.view.order[0], sizeof(w.view.order[0]), "fra");
	w.view.order_count = 1;
	w.view.capacity = &half;
	w.view.capacity_count = 1;
	assert_int_equal(route_compute(&w.view, &p), 0);
	assert_int_equal(pct_of(&w, p, 0), 100); /* its own records say what it has */
	route_free(p);
	for (size_t i = 0; i < PER_TIER; i++)
		w.node[i].is_summary = true;
	assert_int_equal(route_compute(&w.view, &p), 0);
	assert_in_range(pct_of(&w, p, 0), 48, 52);
	route_free(p);
	/* Of those that are named, half are on nodes that are down: known to be missing. */
	for (size_t i = 0; i < PER_TIER / 2; i++)
		w.node[i].state = GOSSIP_SUSPECT;
	assert_int_equal(route_compute(&w.view, &p), 0);
	assert_in_range(pct_of(&w, p, 0), 43, 47);
	route_free(p);
}

/* A tier that shares within itself by weight does so when it spills, too. */
static void test_share_when_spilling_then_weights_hold_within_a_tier(void **state)
{
	static const size_t usable[TIERS] = {4, 10, 10};
	size_t heavy = 0, light = 0;
	struct route_plan *p;
	struct world w;

	(void)state;
	build(&w, 100, usable);
	w.backend[0].backend.weight = 400;
	assert_int_equal(route_compute(&w.view, &p), 0);
	for (uint32_t r = 0; r < p->entry[0].row_count; r++) {
		heavy += route_row(&p->entry[0], r) == 0;
		light += route_row(&p->entry[0], r) == 1;
	}
	if (heavy < 39 * light / 10 || heavy > 41 * light / 10)
		fail_msg("weight 400 got %zu rows, 100 got %zu", heavy, light);
	route_free(p);
}

/* Fifty edges decide at once from the same records, whatever order those came in: one table, and the next round changes
 * nothing, for nothing that is decided is an input. */
static void test_share_when_all_edges_decide_then_one_table(void **state)
{
	static const size_t usable[TIERS] = {5, 9, 10};
	uint8_t first[16], other[16];
	struct world w, v;
	struct route_plan *p;

	(void)state;
	build(&w, 90, usable);
	assert_int_equal(route_compute(&w.view, &p), 0);
	route_digest(&w.view, &p->entry[0], first);
	route_free(p);
	for (unsigned edge = 0; edge < 50; edge++) {
		v = w;
		v.view.backend = v.backend;
		v.view.node = v.node;
		v.view.service = &v.service;
		for (size_t i = 0; i < ALL; i++)
			v.backend[i] = w.backend[(i * 7 + edge) % ALL];
		assert_int_equal(route_compute(&v.view, &p), 0);
		route_digest(&v.view, &p->entry[0], other);
		assert_memory_equal(first, other, sizeof(first));
		route_free(p);
	}
}

/* Rows of backends a and b, one to the other, in percent. */
static unsigned ratio(const struct world *w, size_t a, size_t b)
{
	size_t count[ALL] = {0};
	struct route_plan *p;

	assert_int_equal(route_compute(&w->view, &p), 0);
	for (uint32_t r = 0; r < p->entry[0].row_count; r++)
		count[route_row(&p->entry[0], r)]++;
	route_free(p);
	assert_true(count[b] > 0);
	return (unsigned)(100 * count[a] / count[b]);
}

static void test_panic_when_few_pass_then_those_that_fail_are_used_the_more_the_fewer(void **state)
{
	static const struct {
		uint8_t panic, spill;
		bool is_gone;
		size_t usable[TIERS];
		unsigned want[TIERS];
	} row[] = {
		{0, 0, false, {0, 0, 10}, {0, 0, 100}},
		{0, 0, false, {0, 0, 0}, {0, 0, 0}},
		{50, 0, false, {0, 0, 0}, {100, 0, 0}},
		{50, 0, false, {10, 5, 0}, {100, 0, 0}},
		{50, 0, false, {0, 10, 5}, {0, 100, 0}},
		/* A third passes, far away: a third of the rest's weight is tried on the way there. */
		{50, 0, false, {0, 0, 10}, {33, 22, 45}},
		{50, 0, true, {0, 0, 10}, {0, 0, 100}},
		{50, 0, true, {0, 0, 0}, {0, 0, 0}},
		/* Those that fail don't count as usable for spill. */
		{50, 30, false, {0, 0, 10}, {33, 22, 45}},
		{50, 30, false, {1, 0, 10}, {34, 18, 48}},
		{50, 30, false, {3, 0, 10}, {100, 0, 0}},
		{50, 30, false, {0, 0, 0}, {100, 0, 0}},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(row) / sizeof(row[0]); i++) {
		struct world w;

		build(&w, row[i].spill, row[i].usable);
		w.service.policy.panic_pct = row[i].panic;
		for (size_t k = 0; k < ALL; k++)
			w.backend[k].is_gone =
				row[i].is_gone && w.backend[k].health == MODEL_HEALTH_FAILING;
		expect_tiers(&w, row[i].want);
	}
}

static void test_panic_when_some_pass_then_others_get_less(void **state)
{
	struct world w;

	(void)state;
	build(&w, 0, (const size_t[]){5, 0, 0});
	w.service.policy.panic_pct = 50;
	assert_in_range(ratio(&w, 9, 0), 62, 70); /* (50 - 16.7) / 50 */
	w.backend[9].is_overridden = true;
	w.node[8].state = GOSSIP_SUSPECT;
	assert_int_equal(ratio(&w, 9, 0), 0);
	assert_int_equal(ratio(&w, 8, 0), 0);
}

static void test_share_when_backend_or_node_counts_in_part_then_fewer_rows(void **state)
{
	struct world w;

	(void)state;
	build(&w, 0, (const size_t[]){10, 10, 10});
	w.backend[3].share_pct = 25;
	w.node[4].share_pct = 50;
	w.backend[5].share_pct = 50;
	w.node[5].share_pct = 50;
	assert_in_range(ratio(&w, 3, 0), 22, 28);
	assert_in_range(ratio(&w, 4, 0), 46, 54);
	assert_in_range(ratio(&w, 5, 0), 22, 28);
	assert_in_range(ratio(&w, 1, 0), 95, 105);
	/* Its tier is short of it. */
	w.service.policy.spill_pct = 100;
	expect_tiers(&w, (const unsigned[]){80, 20, 0});
}

static void test_local_when_preferred_then_own_backends_serve_alone(void **state)
{
	struct route_choice *c;
	struct route_plan *p;
	struct world w;

	(void)state;
	build(&w, 0, (const size_t[]){10, 10, 10});
	w.service.policy.is_local = 1;
	w.view.self = w.node[12].id; /* in another region than the view's, even */
	assert_int_equal(route_compute(&w.view, &p), 0);
	assert_int_equal(p->entry[0].used_count, 1);
	c = &p->entry[0].choice[0];
	assert_int_equal(c->backend_idx, 12);
	assert_int_equal(c->tier, 0);
	assert_int_equal(c[1].tier, 1);
	route_free(p);
	w.backend[12].health = MODEL_HEALTH_FAILING;
	expect_tiers(&w, (const unsigned[]){100, 0, 0});
	w.backend[12].health = MODEL_HEALTH_PASSING;
	w.service.policy.is_local = 0;
	expect_tiers(&w, (const unsigned[]){100, 0, 0});
}

static void test_dial_when_set_then_the_region_keeps_that_share(void **state)
{
	static const struct {
		const char *policy[2];
		size_t usable[TIERS];
		unsigned want[TIERS];
		const char *use; /* of fra's first backend */
	} row[] = {
		{{"dial=fra:30"}, {10, 10, 10}, {30, 70, 0}, "used; its region keeps 30 % (dial)"},
		{{"dial=fra:0"},
		 {10, 10, 10},
		 {0, 100, 0},
		 "not used; its region keeps 0 % (dial)"},
		{{"dial=ams:10"}, {10, 10, 10}, {100, 0, 0}, "used"},
		{{"dial=ams:10"}, {0, 10, 10}, {0, 10, 90}, "its check fails"},
		{{"dial=fra:50,ams:0"}, {10, 10, 10}, {50, 0, 50}, NULL},
		{{"dial=fra:30"}, {10, 0, 0}, {100, 0, 0}, NULL},
		{{"dial=fra:0"},
		 {10, 0, 0},
		 {100, 0, 0},
		 "used; also gets flows that no region takes"},
		{{"dial=fra:0,ams:0,nyc:0"}, {10, 10, 10}, {100, 0, 0}, NULL},
		{{"dial=fra:0", "panic=90"}, {10, 0, 0}, {100, 0, 0}, NULL},
		{{"dial=fra:30", "panic=90"}, {10, 0, 0}, {100, 0, 0}, NULL},
		{{"dial=fra:30", "local=prefer"}, {10, 10, 10}, {30, 70, 0}, NULL},
		{{"dial=fra:50", "spill=80"},
		 {4, 10, 10},
		 {25, 75, 0},
		 "used; its region keeps 50 % (dial); its region keeps 50 % (spill, too few are "
		 "usable)"},
	};
	struct world w;

	(void)state;
	for (size_t i = 0; i < sizeof(row) / sizeof(row[0]); i++) {
		build(&w, 0, row[i].usable);
		w.view.self = w.node[0].id;
		for (size_t k = 0; k < 2 && row[i].policy[k]; k++)
			assert_int_equal(model_policy_set(&w.service, row[i].policy[k], NULL), 0);
		expect_tiers(&w, row[i].want);
		if (row[i].use)
			expect_use(&w, 0, row[i].use);
	}
	expect_use(&w, PER_TIER, "used; takes flows from nearer backends");
	build(&w, 0, row[0].usable);
	w.backend[0].backend.intake.max_conns = 50;
	expect_use(&w, 0, "used; passes flows on while 50 are open");
	assert_int_equal(model_policy_set(&w.service, "dial=ams:0", NULL), 0);
	expect_use(&w, PER_TIER, "not used; its region keeps 0 % (dial)");
}

static void test_dial_when_turned_then_few_other_rows_move(void **state)
{
	struct route_plan *before, *after;
	uint32_t moved = 0;
	struct world w;

	(void)state;
	build(&w, 0, (const size_t[]){10, 10, 10});
	assert_int_equal(route_compute(&w.view, &before), 0);
	assert_int_equal(model_policy_set(&w.service, "dial=fra:90", NULL), 0);
	assert_int_equal(route_compute(&w.view, &after), 0);
	assert_int_equal(after->entry->row_count, before->entry->row_count);
	for (uint32_t r = 0; r < after->entry->row_count; r++)
		moved += route_row(before->entry, r) != route_row(after->entry, r);
	assert_in_range(100 * moved, 9 * after->entry->row_count, 15 * after->entry->row_count);
	route_free(before);
	route_free(after);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_share_when_usable_weight_is_short_then_next_tiers_get_the_rest),
		cmocka_unit_test(test_share_when_a_summary_names_some_of_many_then_all_count),
		cmocka_unit_test(test_share_when_spilling_then_weights_hold_within_a_tier),
		cmocka_unit_test(
			test_panic_when_few_pass_then_those_that_fail_are_used_the_more_the_fewer),
		cmocka_unit_test(test_panic_when_some_pass_then_others_get_less),
		cmocka_unit_test(test_share_when_backend_or_node_counts_in_part_then_fewer_rows),
		cmocka_unit_test(test_local_when_preferred_then_own_backends_serve_alone),
		cmocka_unit_test(test_dial_when_set_then_the_region_keeps_that_share),
		cmocka_unit_test(test_dial_when_turned_then_few_other_rows_move),
		cmocka_unit_test(test_terminating_when_no_other_backend_is_usable_then_it_serves),
		cmocka_unit_test(test_share_when_all_edges_decide_then_one_table),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
