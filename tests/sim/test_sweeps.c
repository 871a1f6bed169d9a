/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Slots and sweeps, with and without region summaries. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "gossip/base/sweep.h"
#include "gossip/core/regions/region.h"
#include "tests/sim/sim_cluster.h"

#define NODES 9
#define SLOTS 300
#define LIMIT_MS 90000

/* Node i writes a slot of node 0. */
static void put(struct sim *s, size_t i, uint64_t slot, uint64_t value)
{
	char key[RECORD_KEY_MAX];

	assert_int_equal(sim_put(s, i, RECORD_KIND_SLOT, sweep_slot_key(&s->node[0].id, slot, key),
				 value, true),
			 0);
}

struct want {
	uint64_t first, last;
	int64_t value;
};

static bool all_hold(struct sim *s, void *arg)
{
	const struct want *w = arg;
	char key[RECORD_KEY_MAX];

	for (size_t i = 0; i < NODES; i++)
		for (uint64_t k = w->first; s->node[i].life == SIM_UP && k <= w->last; k++)
			if (sim_get(s, i, 0, RECORD_KIND_SLOT,
				    sweep_slot_key(&s->node[0].id, k, key)) != w->value)
				return false;
	return true;
}

static void expect(struct sim *s, struct want w)
{
	assert_true(sim_run_until(s, all_hold, &w, LIMIT_MS) >= 0);
}

static void converge(struct sim *s)
{
	assert_true(sim_run_until(s, s->cfg.has_regions ? sim_regions_are_one : sim_is_converged,
				  NULL, LIMIT_MS) >= 0);
}

static struct sim *start(bool has_regions)
{
	struct sim *s = sim_new(&(struct sim_config){.nodes = NODES,
						     .seed = sim_seed(1),
						     .has_regions = has_regions,
						     .regions = has_regions ? 3 : 0,
						     .loss_pct = 2,
						     .dup_pct = 1});

	sim_start_all(s, 500);
	converge(s);
	return s;
}

static void sweep_with_a_node_off(bool has_regions)
{
	struct sim *s = start(has_regions);
	struct sweep sweep = {.node = s->node[0].id, .range = {{1, SLOTS}}, .count = 1};
	struct gossip_core *c = s->node[0].core;
	uint8_t buf[RECORD_VALUE_MAX];
	char key[RECORD_KEY_MAX];
	uint64_t marks;

	for (uint64_t k = 0; k <= SLOTS; k++)
		put(s, 0, k, 1);
	expect(s, (struct want){0, SLOTS, 1});
	sim_off(s, 4);
	marks = c->records->shared_marks;
	assert_int_equal(gossip_core_put(c, sim_clock(s, &s->node[0]), RECORD_KIND_SWEEP,
					 sweep_key(&sweep.node, key), buf,
					 (size_t)sweep_encode(&sweep, buf, sizeof(buf)), true),
			 0);
	sim_pump(s, 0);
	expect(s, (struct want){1, SLOTS, -1});
	assert_true(c->records->shared_marks > marks); /* or new summaries would be ignored */
	sim_start(s, 4);
	put(s, 4, 1, 2);
	expect(s, (struct want){1, SLOTS, -1});
	converge(s);
	assert_true(all_hold(s, &(struct want){1, SLOTS, -1}));
	assert_true(all_hold(s, &(struct want){0, 0, 1}));
	sim_free(s);
}

static void test_sweep_when_a_node_is_off_then_slots_go_and_never_return(void **state)
{
	(void)state;
	sweep_with_a_node_off(false);
	sweep_with_a_node_off(true);
}

static void test_slot_when_written_concurrently_then_its_node_wins(void **state)
{
	struct sim *s = start(false);

	(void)state;
	for (size_t i = 0; i < NODES; i++)
		put(s, i, 1, i);
	expect(s, (struct want){1, 1, 0});
	put(s, 5, 1, 5);
	expect(s, (struct want){1, 1, 5});
	sim_free(s);
}

static void test_sweep_when_full_then_it_fits_and_when_malformed_then_refused(void **state)
{
	struct sweep s = {.count = SWEEP_RANGES_MAX}, got;
	uint8_t buf[RECORD_VALUE_MAX];
	size_t len;

	(void)state;
	for (uint64_t i = 0; i < s.count; i++)
		s.range[i] = (struct sweep_range){(i + 1) << 50, (i + 1) << 50};
	len = (size_t)sweep_encode(&s, buf, sizeof(buf));
	assert_in_range(len, 1, sizeof(buf));
	assert_int_equal(sweep_decode(buf, len, &got), 0);
	assert_memory_equal(got.range, s.range, sizeof(s.range));
	for (size_t cut = 0; cut < len; cut++)
		assert_int_not_equal(sweep_decode(buf, cut, &got), 0);
	s.range[1] = s.range[0];
	assert_int_equal(sweep_encode(&s, buf, sizeof(buf)), len);
	assert_int_not_equal(sweep_decode(buf, len, &got), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_sweep_when_a_node_is_off_then_slots_go_and_never_return),
		cmocka_unit_test(test_slot_when_written_concurrently_then_its_node_wins),
		cmocka_unit_test(test_sweep_when_full_then_it_fits_and_when_malformed_then_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
