/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* A change of backends moves few flows, also if it changes the size of the lookup table. */
#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "bpf/abi/dp_hash.h"
#include "edge/route/route.h"

#define BACKENDS_MAX 164
#define WEIGHT 100
#define FLOWS 20000
#define SAMPLES 32 /* sets of backend names */

enum { WORKER, OTHER, NODES };

struct world {
	struct route_node node[NODES];
	struct model_service service;
	struct route_backend backend[BACKENDS_MAX];
	struct route_view view;
};

/* One service with `count` equal backends, whose names depend on `port`. */
static void begin(struct world *w, size_t count, uint16_t port)
{
	*w = (struct world){
		.service = {.name = "web",
			    .vip_count = 1,
			    .port = {{IPPROTO_TCP, {80, 80}}},
			    .port_count = 1},
		.view = {.node = w->node,
			 .node_count = NODES,
			 .service = &w->service,
			 .service_count = 1,
			 .backend = w->backend,
			 .backend_count = count,
			 .region = "fra"},
	};
	assert_int_equal(ip_parse("198.51.100.1", &w->service.vip[0]), 0);
	for (size_t i = 0; i < NODES; i++)
		w->node[i] = (struct route_node){
			.id = {{(uint8_t)(i + 1)}},
			.node = {.region = "fra", .has_forwarder = true},
			.state = GOSSIP_ALIVE,
		};
	for (size_t i = 0; i < BACKENDS_MAX; i++) {
		struct route_backend *b = &w->backend[i];

		*b = (struct route_backend){
			.node_idx = WORKER,
			.backend = {.service = "web", .port = port, .weight = WEIGHT},
			.health = MODEL_HEALTH_PASSING,
		};
		assert_int_equal(ip_parse("10.0.0.0", &b->backend.addr), 0);
		b->backend.addr.b[15] = (uint8_t)(i + 1);
	}
}

static struct route_plan *compute(const struct world *w, const struct route_plan *old)
{
	struct route_plan *plan;

	assert_int_equal(route_compute_from(&w->view, old, &plan), 0);
	return plan;
}

static uint32_t owner_of(const struct route_plan *plan, uint32_t flow)
{
	return route_row(plan->entry, dp_row_pick(flow * 0x9e3779b1u, plan->entry->row_count));
}

/* The percentage of flows that move between two backends other than `changed`. It is the same in both directions. */
static double needless_pct(const struct route_plan *a, const struct route_plan *b, size_t changed)
{
	uint32_t moved = 0;

	for (uint32_t flow = 0; flow < FLOWS; flow++) {
		uint32_t from = owner_of(a, flow), to = owner_of(b, flow);

		moved += from != to && from != changed && to != changed;
	}
	return 100.0 * moved / FLOWS;
}

static void test_compute_when_a_change_resizes_the_table_then_few_other_flows_move(void **state)
{
	static const struct {
		size_t count;
		uint16_t weight; /* of the last backend after the change; 0 removes it */
		uint32_t rows_before, rows_after;
	} row[] = {
		{3, 0, 1021, 251},	{11, 0, 4099, 1021},  {41, 0, 16381, 4099},
		{164, 0, 65537, 16381}, {3, 1, 1021, 4099},   {10, 1, 1021, 16381},
		{11, 1, 4099, 16381},	{40, 1, 4099, 65537}, {41, 1, 16381, 65537},
	};
	static struct world w;

	(void)state;
	for (size_t i = 0; i < sizeof(row) / sizeof(row[0]); i++) {
		size_t last = row[i].count - 1;
		double mean_pct = 0;

		for (uint16_t port = 1; port <= SAMPLES; port++) {
			struct route_plan *before, *after;
			double pct;

			begin(&w, row[i].count, port);
			before = compute(&w, NULL);
			w.backend[last].backend.weight = row[i].weight;
			w.view.backend_count -= !row[i].weight;
			after = compute(&w, NULL);
			assert_int_equal(before->entry->row_count, row[i].rows_before);
			assert_int_equal(after->entry->row_count, row[i].rows_after);
			pct = needless_pct(before, after, last);
			route_free(before);
			route_free(after);
			assert_in_range((uintmax_t)pct, 0, 9);
			mean_pct += pct / SAMPLES;
		}
		print_message(
			"# %3zu backends, weight %u, %5u to %5u rows: %.1f %% move needlessly\n",
			row[i].count, row[i].weight, row[i].rows_before, row[i].rows_after,
			mean_pct);
		assert_true(mean_pct < 5);
	}
}

/* Earlier releases compute this table. */
static bool is_plain_maglev(const struct route_entry *e)
{
	uint32_t row[1021];

	assert_int_equal(e->row_count, 1021);
	assert_int_equal(maglev_fill(e->name, e->weight, e->used_count, row, e->row_count), 0);
	for (uint32_t i = 0; i < e->row_count; i++)
		if (route_row(e, i) != e->used[row[i]])
			return false;
	return true;
}

static void test_compute_when_the_region_has_an_old_node_then_the_table_is_plain(void **state)
{
	static const struct {
		const char *name;
		struct model_node node;
		enum gossip_state state;
		uint32_t rows;
		bool is_plain;
	} row[] = {
		{"old", {.region = "fra", .version = "0.1.0"}, GOSSIP_ALIVE, .is_plain = true},
		{"upgraded",
		 {.region = "fra", .version = "0.2.0", .knows_refining = true},
		 .state = GOSSIP_ALIVE},
		{"old and dead",
		 {.region = "fra", .version = "0.1.0"},
		 GOSSIP_DEAD,
		 .is_plain = true},
		{"old and far", {.region = "nyc", .version = "0.1.0"}, .state = GOSSIP_ALIVE},
		{"fixed size", {.region = "fra"}, GOSSIP_ALIVE, .rows = 1021, .is_plain = true},
		{"no record", {.region = "fra"}, .state = GOSSIP_ALIVE},
	};
	static const size_t service_idx = 0;
	static struct world w;
	struct route_plan *old = NULL;

	(void)state;
	begin(&w, 5, 80);
	for (size_t i = 0; i < sizeof(row) / sizeof(row[0]); i++) {
		struct route_plan *plan;

		w.node[OTHER].node = row[i].node;
		w.node[OTHER].state = row[i].state;
		w.service.policy.rows = row[i].rows;
		plan = compute(&w, old); /* must not copy a table of the other kind */
		route_free(old);
		assert_int_equal(route_update(&w.view, plan, NULL, &service_idx, 1, &old), 0);
		if (is_plain_maglev(plan->entry) != row[i].is_plain ||
		    is_plain_maglev(old->entry) != row[i].is_plain)
			fail_msg("%s: the wrong kind of table", row[i].name);
		route_free(plan);
	}
	route_free(old);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_compute_when_a_change_resizes_the_table_then_few_other_flows_move),
		cmocka_unit_test(
			test_compute_when_the_region_has_an_old_node_then_the_table_is_plain),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
