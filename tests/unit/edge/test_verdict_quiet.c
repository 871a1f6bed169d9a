/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Ports that get less than one new flow a second. */
#include "tests/unit/edge/failover_scene.h"

static const char *const layouts[] = {"Ns", "Nn", "Nf"};

/* Returns how many flows a hang costs until its fault is found, or more than `most`. */
static unsigned hang(const struct scene *s, unsigned most)
{
	unsigned lost = 0;

	world_set_loss(1);
	while (!world.app->verdict.fault && lost <= most)
		lost += world_run(1, s->real, s->other).lost;
	return lost;
}

static unsigned seconds_for(const struct scene *s, unsigned flows)
{
	return (unsigned)(flows / s->real.per_s);
}

static void begin_with_a_past(const struct scene *s, long seed)
{
	world_begin(layouts[seed % 3], false, seed);
	(void)world_run(seconds_for(s, 40), s->real, s->other);
}

static void test_a_hang_costs_few_flows_however_rare_they_are(void **state)
{
	static const struct scene scenes[] = {{REAL(0.3, 3)}, {REAL(0.1, 3)}, {REAL(0.02, 3)}};

	(void)state;
	for (const struct scene *s = scenes; s < scenes + COUNT(scenes); s++)
		for (long seed = 0; seed < 3 * seeds(); seed++) {
			begin_with_a_past(s, seed);
			assert_in_range(hang(s, 8), 3, 8);
		}
}

static void test_trials_cost_rare_clients_a_small_part_of_their_flows(void **state)
{
	const struct scene s = {REAL(0.05, 3)};
	unsigned asked = 0, lost = 0;

	(void)state;
	for (long seed = 0; seed < 3 * seeds(); seed++) {
		struct counts c;

		begin_with_a_past(&s, seed);
		(void)hang(&s, 8);
		c = world_run(seconds_for(&s, 60), s.real, none);
		asked += c.asked;
		lost += c.lost;
	}
	assert_in_range(lost, 1, asked / 4);
}

static void test_a_repaired_backend_with_rare_clients_returns(void **state)
{
	const struct scene s = {REAL(0.05, 3)};

	(void)state;
	for (long seed = 0; seed < 3 * seeds(); seed++) {
		begin_with_a_past(&s, seed);
		(void)hang(&s, 8);
		(void)world_run(seconds_for(&s, 90), s.real, none);
		world_set_loss(0);
		(void)world_run(seconds_for(&s, 30), s.real, none);
		assert_int_equal(world.app->verdict.fault, FAULT_NONE);
	}
}

/* A lossy backend serves a flow only now and then, but that is the effect of its ejection. */
static void test_a_long_partial_loss_does_not_make_a_port_count_as_quiet(void **state)
{
	const struct scene s = {REAL(5, 3)};

	(void)state;
	for (long seed = 0; seed < seeds(); seed++) {
		begin_with_a_past(&s, seed);
		world_set_loss(0.6);
		(void)world_run(3000, s.real, none);
		assert_int_equal(verdict_history_paced_ms(&world.app->history, 1000), 1000);
	}
}

/* The replies to earlier polls hide the start of the hang, so its first flows can become part of the port's past. */
static void test_rare_clients_with_long_polls_hide_no_hang_for_good(void **state)
{
	const struct scene s = {REAL(0.5, 3),
				{CLIENTS(0.25, 3), .bytes = BYTES, .delay_ms = 15000}};

	(void)state;
	for (long seed = 0; seed < 30 * seeds(); seed++) {
		begin_with_a_past(&s, seed);
		assert_in_range(hang(&s, 50), 0, 50);
	}
}

/* So few requests get a prompt reply that only the end of the late replies proves the hang. */
static void test_a_hang_is_found_although_most_flows_are_long_polls(void **state)
{
	const struct scene s = {REAL(0.2, 3), {CLIENTS(0.8, 3), .bytes = BYTES, .delay_ms = 15000}};

	(void)state;
	for (long seed = 0; seed < 3 * seeds(); seed++) {
		begin_with_a_past(&s, seed);
		assert_in_range(hang(&s, 60), 0, 60);
	}
}

static void test_slow_junk_after_the_last_client_is_no_fault(void **state)
{
	const struct scene s = {REAL(0.2, CROWD), {STRANGERS(0.02, 999), JUNK}};

	(void)state;
	for (long seed = 0; seed < 6 * seeds(); seed++) {
		world_begin(layouts[seed % 3], false, seed);
		(void)world_run(seconds_for(&s, 150), s.real, s.other);
		assert_int_equal(world_run(1500, none, s.other).faults, 0);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_hang_costs_few_flows_however_rare_they_are),
		cmocka_unit_test(test_trials_cost_rare_clients_a_small_part_of_their_flows),
		cmocka_unit_test(test_a_repaired_backend_with_rare_clients_returns),
		cmocka_unit_test(test_a_long_partial_loss_does_not_make_a_port_count_as_quiet),
		cmocka_unit_test(test_rare_clients_with_long_polls_hide_no_hang_for_good),
		cmocka_unit_test(test_a_hang_is_found_although_most_flows_are_long_polls),
		cmocka_unit_test(test_slow_junk_after_the_last_client_is_no_fault),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
