/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* A copy of a node speaks from the node's own mesh address, and is switched off again. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "tests/sim/sim_cluster.h"

#define NODES 8
#define ORIGINAL 3
#define REPAIR_MS 20000

/* The original's process is set aside meanwhile: the copy has its tunnels, so it hears nothing. */
static void run_copy(struct sim *s, bool does_leave)
{
	struct sim_node *n = &s->node[ORIGINAL];
	struct gossip_core *original = n->core;
	uint64_t boot = n->boot, clock_ms = n->clock_ms;

	n->core = NULL;
	n->life = SIM_CRASHED;
	sim_start(s, ORIGINAL);
	assert_int_equal(sim_put(s, ORIGINAL, SIM_KIND, "changed", 2, true), 0);
	assert_int_equal(sim_put(s, ORIGINAL, SIM_KIND, "added", 2, true), 0);
	assert_int_equal(sim_del(s, ORIGINAL, SIM_KIND, "deleted", true), 0);
	sim_run(s, 10000);
	assert_int_equal(sim_get(s, 0, ORIGINAL, SIM_KIND, "changed"), 2);
	if (does_leave)
		sim_leave(s, ORIGINAL);
	sim_off(s, ORIGINAL);
	n->core = original;
	n->boot = boot;
	n->clock_ms = clock_ms;
	n->life = SIM_UP;
	n->timer_at_ms = 0;
	gossip_core_tick(original, sim_clock(s, n));
	sim_pump(s, ORIGINAL);
}

static void run(uint64_t seed)
{
	struct sim *s = sim_new(&(struct sim_config){.nodes = NODES, .seed = seed, .loss_pct = 2});

	sim_start_all(s, 500);
	assert_int_equal(sim_put(s, ORIGINAL, SIM_KIND, "changed", 1, true), 0);
	assert_int_equal(sim_put(s, ORIGINAL, SIM_KIND, "deleted", 1, true), 0);
	assert_true(sim_run_until(s, sim_is_converged, NULL, 30000) >= 0);
	sim_run(s, 3000);
	run_copy(s, seed % 2);
	assert_true(sim_run_until(s, sim_is_converged, NULL, REPAIR_MS) >= 0);
	for (size_t i = 0; i < NODES; i++) {
		assert_int_equal(sim_get(s, i, ORIGINAL, SIM_KIND, "changed"), 1);
		assert_int_equal(sim_get(s, i, ORIGINAL, SIM_KIND, "deleted"), 1);
		assert_int_equal(sim_get(s, i, ORIGINAL, SIM_KIND, "added"), -1);
	}
	sim_free(s);
}

static void test_copy_when_it_is_off_then_the_original_repairs_its_records(void **state)
{
	(void)state;
	sim_seeds(10, run);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_copy_when_it_is_off_then_the_original_repairs_its_records),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
