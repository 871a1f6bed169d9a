/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Shares of tiers and backends: spill, panic, slow start, nodes that carry less, local=prefer. */
#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "bpf/abi/dp_abi.h"
#include "edge/route/contact.h"

#define PER_TIER 10
#define TIERS 3
#define ALL (PER_TIER * TIERS)

static const char *const regions[TIERS] = {"fra", "ams", "nyc"};

struct world {
	struct route_node node[ALL];
	struct model_service service;
	struct route_backend backend[ALL];
	struct route_view view;
};

/* Ten backends of weight 100 in each of three regions; of region k only usable[k] pass. */
static void build(struct world *w, uint8_t spill_pct, const size_t usable[TIERS])
{
	*w = (struct world){0};
	for (size_t i = 0; i < ALL; i++) {
		struct route_node *n = &w->node[i];
		struct route_backend *b = &w->backend[i];

		*n = (struct route_node){.id = {{(uint8_t)(i + 1), 9}},
					 .node = {.has_forwarder = true, .is_worker = true},
					 .state = GOSSIP_ALIVE};
		snprintf(n->node.region, sizeof(n->node.region), "%s", regions[i / PER_TIER]);
		*b = (struct route_backend){.node_idx = i,
					    .health = i % PER_TIER < usable[i / PER_TIER]
							      ? MODEL_HEALTH_PASSING
							      : MODEL_HEALTH_FAILING};
		snprintf(b->backend.service, sizeof(b->backend.service), "dns");
		assert_int_equal(ip_parse("10.0.0.1", &b->backend.addr), 0);
		b->backend.port = 53;
		b->backend.weight = 100;
		b->backend.is_checked = true;
	}
	snprintf(w->service.name, sizeof(w->service.name), "dns");
	assert_int_equal(ip_parse("192.0.2.53", &w->service.vip[0]), 0);
	w->service.vip_count = 1;
	w->service.port[0] = (struct model_port){IPPROTO_UDP, {53, 53}, 0};
	w->service.port_count = 1;
	w->service.policy.spill_pct = spill_pct;
	w->view = (struct route_view){.node = w->node,
				      .node_count = ALL,
				      .service = &w->service,
				      .service_count = 1,
				      .backend = w->backend,
				      .backend_count = ALL,
				      .region = "fra",
				      .order = {"ams", "nyc"},
				      .order_count = 2};
}

/* Rows of each tier, in percent of all, rounded. */
static void rows(const struct world *w, unsigned ret_pct[TIERS])
{
	size_t count[TIERS] = {0};
	struct route_plan *p;

	assert_int_equal(route_compute(&w->view, &p), 0);
	assert_int_equal(p->entry_count, 1);
	for (uint32_t r = 0; r < p->entry[0].row_count; r++)
		count[route_row(&p->entry[0], r) / PER_TIER]++;
	for (size_t k = 0; k < TIERS; k++)
		ret_pct[k] = p->entry[0].row_count
				     ? (unsigned)((100 * count[k] + p->entry[0].row_count / 2) /
						  p->entry[0].row_count)
				     : 0;
	route_free(p);
}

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

/* A tier that shares within itself by weight does so when it spills, too. */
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

static void expect_tiers(const struct world *w, const unsigned want[TIERS])
{
	unsigned pct[TIERS];

	rows(w, pct);
	for (size_t k = 0; k < TIERS; k++)
		if (pct[k] + 1 < want[k] || pct[k] > want[k] + 1)
			fail_msg("got %u %u %u, want %u %u %u", pct[0], pct[1], pct[2], want[0],
				 want[1], want[2]);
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

static void expect_use(const struct world *w, size_t backend_idx, const char *want)
{
	char text[ROUTE_USE_TEXT_MAX] = "";
	struct route_plan *p;

	assert_int_equal(route_compute(&w->view, &p), 0);
	for (size_t i = 0; i < p->entry->choice_count; i++)
		if (p->entry->choice[i].backend_idx == backend_idx)
			route_use_text(&w->view, p->entry, &p->entry->choice[i], text);
	route_free(p);
	assert_string_equal(text, want);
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
		cmocka_unit_test(
			test_yield_when_a_whole_tier_is_in_doubt_then_the_next_one_gets_flows),
		cmocka_unit_test(
			test_yield_when_a_sibling_is_far_lighter_then_it_gets_the_flows_asked_for),
		cmocka_unit_test(test_use_text_when_ejected_then_does_not_blame_the_check),
		cmocka_unit_test(test_fallback_when_most_of_the_table_is_cut_off_then_others_serve),
		cmocka_unit_test(test_fallback_when_a_tunnel_is_narrow_then_only_to_a_better_one),
		cmocka_unit_test(
			test_share_when_usable_weight_is_short_then_next_tiers_get_the_rest),
		cmocka_unit_test(test_share_when_a_summary_names_some_of_many_then_all_count),
		cmocka_unit_test(test_share_when_spilling_then_weights_hold_within_a_tier),
		cmocka_unit_test(
			test_panic_when_few_pass_then_those_that_fail_are_used_the_more_the_fewer),
		cmocka_unit_test(test_panic_when_some_pass_then_others_get_less),
		cmocka_unit_test(test_share_when_backend_or_node_counts_in_part_then_fewer_rows),
		cmocka_unit_test(test_local_when_preferred_then_own_backends_serve_alone),
		cmocka_unit_test(test_use_text_when_on_trial_then_names_the_trial),
		cmocka_unit_test(
			test_trial_when_a_pinned_client_waits_then_no_other_flow_follows_it),
		cmocka_unit_test(
			test_trial_when_clients_wait_at_all_backends_then_they_keep_their_rows),
		cmocka_unit_test(test_dial_when_set_then_the_region_keeps_that_share),
		cmocka_unit_test(test_dial_when_turned_then_few_other_rows_move),
		cmocka_unit_test(test_standby_when_no_ordinary_backend_is_usable_then_it_serves),
		cmocka_unit_test(
			test_standby_when_idle_or_failing_then_it_causes_no_spill_or_panic),
		cmocka_unit_test(test_terminating_when_no_other_backend_is_usable_then_it_serves),
		cmocka_unit_test(test_share_when_all_edges_decide_then_one_table),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
