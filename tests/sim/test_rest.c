/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Gossip rests while nothing happens, and follows what the prober reports about paths. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "tests/sim/sim_cluster.h"

static struct sim *resting(size_t nodes)
{
	struct sim *s = sim_new(
		&(struct sim_config){.nodes = nodes, .seed = sim_seed(1), .can_rest = true});

	sim_start_all(s, 200);
	assert_true(sim_run_until(s, sim_is_converged, NULL, 30000) >= 0);
	sim_run(s, 120000);
	return s;
}

static uint64_t probes_in(struct sim *s, uint64_t ms)
{
	struct gossip_counters before, after;

	gossip_core_counters(s->node[0].core, &before);
	sim_run(s, ms);
	gossip_core_counters(s->node[0].core, &after);
	return after.probes_sent - before.probes_sent;
}

static bool is_suspected(struct sim *s, void *arg)
{
	(void)arg;
	return sim_state_of(s, 0, 1) >= GOSSIP_SUSPECT;
}

static bool is_not_alive(struct sim *s, void *arg)
{
	(void)arg;
	return sim_state_of(s, 0, 1) != GOSSIP_ALIVE;
}

static void test_rest_when_no_path_is_busy_then_few_probes(void **state)
{
	struct sim *s = resting(2);

	(void)state;
	assert_int_equal(probes_in(s, 27000), 10);
	sim_set_path(s, 0, 1, (struct gossip_path){.is_busy = true});
	assert_int_equal(probes_in(s, 27000), 120);
	sim_free(s);
}

static void test_rest_when_news_is_lost_then_it_is_repaired(void **state)
{
	struct sim *s = resting(20);

	(void)state;
	s->cfg.loss_pct = 100;
	assert_int_equal(sim_put(s, 3, SIM_KIND, "key", 1, true), 0);
	s->cfg.loss_pct = 0;
	assert_in_range(sim_run_until(s, sim_is_equal, NULL, 10000), 10, 2500);
	sim_free(s);
}

static void test_rest_when_a_node_fails_then_it_is_found(void **state)
{
	struct sim *s = resting(20);

	(void)state;
	sim_off(s, 1);
	assert_in_range(sim_run_until(s, is_suspected, NULL, 10000), 200, 3100);
	sim_free(s);
}

static void test_path_when_late_then_the_member_is_probed_at_once(void **state)
{
	struct sim *s = resting(20);

	(void)state;
	sim_off(s, 1);
	for (size_t i = 0; i < 20; i++)
		if (i != 1)
			sim_set_path(s, i, 1,
				     (struct gossip_path){.timeout_ms = 45, .is_late = !i});
	assert_in_range(sim_run_until(s, is_suspected, NULL, 10000), 150, 200);
	sim_free(s);
}

static void test_path_when_it_returns_then_a_dead_member_is_probed_at_once(void **state)
{
	struct sim *s = resting(20);

	(void)state;
	sim_partition(s, 0, 1);
	for (size_t i = 1; i < 20; i++)
		sim_set_path(s, 0, i, (struct gossip_path){.is_silent = true});
	sim_run(s, 60000);
	for (size_t i = 1; i < 20; i++)
		assert_int_equal(sim_state_of(s, 0, i), GOSSIP_DEAD);
	sim_heal(s);
	for (size_t i = 1; i < 20; i++)
		sim_set_path(s, 0, i, (struct gossip_path){0});
	sim_run(s, 50);
	for (size_t i = 1; i < 20; i++)
		assert_in_range(sim_state_of(s, 0, i), GOSSIP_ALIVE, GOSSIP_HEADLESS);
	sim_free(s);
}

static void test_path_when_slow_then_the_member_stays_alive(void **state)
{
	(void)state;
	for (uint32_t timeout_ms = 0; timeout_ms <= 3000; timeout_ms += 3000) {
		struct sim *s = resting(2);

		s->cfg.latency_min_ms = s->cfg.latency_max_ms = 1200;
		for (size_t i = 0; i < 2; i++)
			sim_set_path(s, i, 1 - i, (struct gossip_path){.timeout_ms = timeout_ms});
		assert_int_equal(sim_run_until(s, is_not_alive, NULL, 60000) < 0, timeout_ms > 0);
		sim_free(s);
	}
}

static void count_suspicion(struct sim *s, struct sim_node *n, const struct gossip_event *ev,
			    void *arg)
{
	unsigned int *count = arg;

	(void)s;
	(void)n;
	*count += ev->kind == GOSSIP_EV_MEMBER && ev->member.state == GOSSIP_SUSPECT;
}

/* Either one node of three returns in a mesh without pings, or two of five return while pings pass. */
static void part_and_return(uint64_t seed)
{
	size_t away = 1 + seed % 2, nodes = 2 * away + 1;
	struct sim *s = sim_new(&(struct sim_config){
		.nodes = nodes, .seed = seed, .can_rest = true, .no_forwarder = away == 1});
	unsigned int suspicions = 0;

	sim_start_all(s, 200);
	assert_true(sim_run_until(s, sim_is_converged, NULL, 30000) >= 0);
	for (size_t i = 0; i < away; i++)
		sim_partition(s, i, 1);
	sim_run(s, 60000);
	for (size_t i = 0; away > 1 && i < nodes; i++)
		for (size_t k = 0; k < nodes; k++)
			sim_set_path(s, i, k, (struct gossip_path){.timeout_ms = 45});
	s->event_cb = count_suspicion;
	s->arg = &suspicions;
	sim_heal(s);
	assert_true(sim_run_until(s, sim_is_converged, NULL, 30000) >= 0);
	assert_int_equal(suspicions, 0);
	sim_free(s);
}

static void test_votes_when_nodes_return_then_their_old_view_accuses_no_member(void **state)
{
	(void)state;
	sim_seeds(40, part_and_return);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_rest_when_no_path_is_busy_then_few_probes),
		cmocka_unit_test(test_rest_when_news_is_lost_then_it_is_repaired),
		cmocka_unit_test(test_rest_when_a_node_fails_then_it_is_found),
		cmocka_unit_test(test_path_when_late_then_the_member_is_probed_at_once),
		cmocka_unit_test(test_path_when_it_returns_then_a_dead_member_is_probed_at_once),
		cmocka_unit_test(test_path_when_slow_then_the_member_stays_alive),
		cmocka_unit_test(
			test_votes_when_nodes_return_then_their_old_view_accuses_no_member),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
