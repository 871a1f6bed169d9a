/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Verdicts and routes together: clients leave a failing backend in every layout. */
#include "tests/unit/edge/failover_scene.h"

static void play_fault(const struct scene *s, const char *layout, long seed)
{
	struct counts c;

	begin(s, layout, seed);
	if (s->other.per_s)
		(void)world_run(30, s->real, s->other);
	world_set_loss(s->loss);
	(void)world_run(10, s->real, s->other);
	if (s->loss == 1 && world.app->verdict.fault != FAULT_MUTE)
		fail_msg("%s in %s, seed %ld: fault %d", s->name, layout, seed,
			 world.app->verdict.fault);
	/* Each trial of an ejected backend costs about one flow. */
	c = world_run(20, s->real, s->other);
	if (25 * c.lost > c.asked)
		fail_msg("%s in %s, seed %ld: %u of %u flows are lost", s->name, layout, seed,
			 c.lost, c.asked);
	world_set_loss(0);
	(void)world_run(55, s->real, none);
	for (size_t i = 0; layout[i]; i++)
		if (world.app[i].verdict.fault || world.app[i].verdict.yield_pct)
			fail_msg("%s in %s, seed %ld: backend %zu has not returned", s->name,
				 layout, seed, i);
}

static void test_clients_leave_failing_backends_within_10_s_in_every_layout(void **state)
{
	static const char *const layouts[] = {"Nn", "Ns", "Nf", "NNf", "NNNn", "NSf", "NFg"};
	static const struct scene scenes[] = {
		{"one client", REAL(20, 1), .loss = 1},
		{"a crowd", REAL(20, CROWD), .loss = 1},
		{"old flows get replies", REAL(20, 5), .loss = 1, .has_chatter = true},
		{"mute from the start", REAL(20, 3), .loss = 1, .is_fresh = true},
		{"pinned clients", REAL(40, 30), .loss = 1, .is_pinned = true},
		{"80 % are lost", REAL(40, 3), .loss = 0.8},
		{"beside long polls",
		 REAL(20, 5),
		 {CLIENTS(10, 5), .bytes = BYTES, .delay_ms = 15000},
		 .loss = 1},
		{"beside junk", REAL(40, 5), {STRANGERS(10, 20), JUNK}, .loss = 1},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(scenes) * COUNT(layouts); i++)
		for (long seed = 0; seed < seeds(); seed++)
			play_fault(&scenes[i / COUNT(layouts)], layouts[i % COUNT(layouts)], seed);
}

static void test_clients_leave_a_backend_that_has_no_past(void **state)
{
	static const struct {
		struct scene scene;
		const char *layout;
	} rows[] = {
		{{"one pinned client", REAL(10, 1), .loss = 1, .is_pinned = true}, "Ns"},
		{{"one pinned client", REAL(10, 1), .loss = 1, .is_pinned = true}, "NSf"},
		{{"one pinned client", REAL(20, 1), .loss = 0.8, .is_pinned = true}, "NNf"},
		{{"80 % of a crowd are lost", REAL(30, CROWD), .loss = 0.8}, "NSf"},
		{{"half are lost", REAL(20, 8), .loss = 0.5}, "NSf"},
		{{"half of a crowd are lost", REAL(100, CROWD), .loss = 0.5}, "NFg"},
		{{"lossy from the start", REAL(30, CROWD), .loss = 0.8, .is_fresh = true}, "Nn"},
		{{"mute from the start", REAL(5, 3), .loss = 1, .is_fresh = true}, "Nl"},
		{{"mute from the start", REAL(5, 3), .loss = 1, .is_fresh = true}, "NNlf"},
		{{"half are lost", REAL(20, 8), .loss = 0.5}, "Nl"},
		{{"half is junk", REAL(12, 8), {STRANGERS(12, 20), JUNK}, .loss = 1}, "NSf"},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(rows); i++)
		for (long seed = 0; seed < seeds(); seed++)
			play_fault(&rows[i].scene, rows[i].layout, seed);
}

static void test_a_backend_that_loses_half_of_its_flows_is_found_and_stays_out(void **state)
{
	static const char *const layouts[] = {"Nn", "Ns", "Nnnf"};
	const struct scene s = {REAL(40, 8)};

	(void)state;
	for (long i = 0; i < 3 * seeds(); i++) {
		begin(&s, layouts[i % 3], i);
		world_set_loss(0.5);
		(void)world_run(10, s.real, none);
		for (int second = 10; second < 120; second++) {
			if (!world.app->verdict.fault)
				fail_msg("%s, seed %ld: no fault at %d s", layouts[i % 3], i,
					 second);
			(void)world_run(1, s.real, none);
		}
	}
}

static void test_a_busy_region_that_loses_a_quarter_is_mostly_found_in_10_s(void **state)
{
	const struct scene s = {REAL(100, 8)};
	long found = 0;

	(void)state;
	for (long seed = 0; seed < 4 * seeds(); seed++) {
		begin(&s, "NNf", seed);
		world_set_loss(0.25);
		found += world_run(10, s.real, none).ejections != 0;
	}
	assert_in_range(found, 3 * seeds(), 4 * seeds());
}

static void test_late_error_pages_take_no_clients_back_from_a_prompt_peer(void **state)
{
	const struct scene s = {REAL(10, 8)};
	struct counts c;

	(void)state;
	for (long seed = 0; seed < seeds(); seed++) {
		begin(&s, "Nf", seed);
		world.app[0].delay_ms = 8000;
		assert_int_equal(world_run(7, s.real, none).ejections, 1);
		c = world_run(40, s.real, none);
		assert_in_range(c.flows - c.to_spares, 0, c.flows / 25);
	}
}

static void test_a_moderate_loss_at_all_backends_is_reported(void **state)
{
	const struct scene s = {REAL(40, 8)};

	(void)state;
	for (long seed = 0; seed < 2 * seeds(); seed++) {
		begin(&s, "NN", seed);
		world_set_loss(0.5);
		if (!world_run(10, s.real, none).faults)
			fail_msg("seed %ld: no backend has a fault", seed);
	}
}

static void test_a_pinned_client_that_moves_to_a_hung_backend_returns(void **state)
{
	const struct stream real = {CLIENTS(6, 1), .bytes = BYTES};

	(void)state;
	for (long seed = 0; seed < seeds(); seed++) {
		world_begin("Nn", true, seed);
		world.backend[0].backend.is_draining = true;
		world_route();
		(void)world_run(10, real, none);
		world.backend[0].backend.is_draining = false;
		world.backend[1].backend.weight = 1;
		world_route();
		world_set_loss(1);
		assert_int_equal(world_run(8, real, none).ejections, 1);
	}
}

static void test_the_only_backend_is_reported_and_stays_in_use(void **state)
{
	const struct scene s = {REAL(20, 3)};

	(void)state;
	for (long seed = 0; seed < 2 * seeds(); seed++) {
		begin(&s, "N", seed);
		world_set_loss(seed % 2 ? 0.8 : 0.5);
		assert_int_equal(world_run(10, s.real, none).ejections, 0);
		assert_int_equal(world.app->verdict.fault, FAULT_PARTIAL);
		world_set_loss(0);
		(void)world_run(4, s.real, none);
		assert_int_equal(world.app->verdict.fault, FAULT_NONE);
	}
}

static void test_the_only_backend_is_not_taken_to_have_yielded_flows(void **state)
{
	const struct scene s = {REAL(6, 1)};

	(void)state;
	for (long seed = 0; seed < 40; seed++) {
		world_begin("N", false, seed);
		(void)world_run(4, s.real, none);
		world_set_loss(0.8);
		if (!world_run(9, s.real, none).faults)
			fail_msg("seed %ld: no fault", seed);
	}
}

static void test_replies_to_earlier_long_polls_end_no_fault(void **state)
{
	const struct scene s = {REAL(20, 3), {CLIENTS(10, 3), .bytes = BYTES, .delay_ms = 15000}};

	(void)state;
	world_begin("N", false, 1);
	(void)world_run(5, s.real, s.other);
	world_set_loss(1);
	(void)world_run(7, s.real, s.other);
	for (int second = 0; second < 15; second++) {
		assert_int_equal(world.app->verdict.fault, FAULT_MUTE);
		(void)world_run(1, s.real, s.other);
	}
}

static void test_a_failed_trial_costs_any_pinned_client_few_flows(void **state)
{
	(void)state;
	for (unsigned client = 1; client <= 251; client++) {
		const struct stream one = {
			.per_s = 10, .first_client = client, .clients = 1, .bytes = BYTES};

		world_begin(client % 2 ? "Nn" : "Ns", true, 1);
		if (world_pinned_owner(client))
			continue;
		(void)world_run(5, one, none);
		world_set_loss(1);
		(void)world_run(7, one, none);
		for (int second = 0; second < 20; second++)
			assert_in_range(world_run(1, one, none).lost, 0, 2);
	}
}

static void test_replies_to_earlier_long_polls_hide_no_partial_loss(void **state)
{
	const struct scene s = {REAL(20, 3), {CLIENTS(10, 3), .bytes = BYTES, .delay_ms = 15000}};

	(void)state;
	for (long seed = 0; seed < seeds(); seed++) {
		world_begin("N", false, seed);
		(void)world_run(30, s.real, s.other);
		world_set_loss(0.8);
		(void)world_run(10, s.real, s.other);
		assert_int_equal(world.app->verdict.fault, FAULT_PARTIAL);
	}
}

static void test_the_heir_of_a_vanished_backend_has_a_fault_only_if_it_hangs(void **state)
{
	static const char *const layouts[] = {"nS", "nSf", "ns", "nsf"};
	const struct scene s = {REAL(6, 1), {CLIENTS(3, 1), .bytes = BYTES, .delay_ms = 15000}};

	(void)state;
	for (long i = 0; i < 8 * seeds(); i++) {
		const struct app *heir = &world.app[1];

		world_begin(layouts[i % 4], true, i);
		(void)world_run(15, s.real, heir->is_victim ? none : s.other);
		world_set_loss(1);
		world.app[0].port.is_unused = true;
		(void)world_run(8, s.real, heir->is_victim ? none : s.other);
		if (heir->verdict.fault != (heir->is_victim ? FAULT_MUTE : FAULT_NONE))
			fail_msg("%s, seed %ld: fault %d", layouts[i % 4], i, heir->verdict.fault);
	}
}

static void test_a_repaired_standby_takes_over_from_a_primary_that_still_fails(void **state)
{
	const struct scene s = {REAL(20, 3)};
	struct counts c;

	(void)state;
	begin(&s, "NS", 1);
	world_set_loss(1);
	(void)world_run(12, s.real, none);
	world.app[1].loss = 0;
	(void)world_run(10, s.real, none);
	c = world_run(10, s.real, none);
	assert_in_range(c.lost, 0, c.asked / 10);
}

static void test_a_standby_that_still_hangs_delays_no_second_failover(void **state)
{
	const struct scene s = {REAL(5, 12)};
	struct counts c;

	(void)state;
	for (unsigned calm_s = 25; calm_s <= 45; calm_s += 4) {
		begin(&s, "NSf", calm_s);
		world_set_loss(1);
		(void)world_run(10, s.real, none);
		world.app[0].loss = 0;
		(void)world_run(calm_s, s.real, none);
		world.app[0].loss = 1;
		(void)world_run(10, s.real, none);
		c = world_run(10, s.real, none);
		if (10 * c.lost > c.asked)
			fail_msg("after %u s: %u of %u flows are lost", calm_s, c.lost, c.asked);
	}
}

static void test_clients_with_long_polls_leave_a_lossy_heir(void **state)
{
	const struct scene s = {REAL(20, 8), {CLIENTS(10, 8), .bytes = BYTES, .delay_ms = 15000}};
	struct counts c;

	(void)state;
	for (long seed = 0; seed < 2 * seeds(); seed++) {
		world_begin(seed % 2 ? "NSf" : "NFg", false, seed);
		(void)world_run(10, s.real, s.other);
		world_set_loss(0.8);
		(void)world_run(10, s.real, s.other);
		c = world_run(10, s.real, s.other);
		if (10 * c.lost > c.asked)
			fail_msg("seed %ld: %u of %u flows are lost", seed, c.lost, c.asked);
	}
}

/* Each row gives the share of runs that must have a fault after 10 s. The second backend leaves if it is a victim. */
static void test_long_polls_and_the_flows_of_a_drained_sibling_hide_no_partial_loss(void **state)
{
	static const struct {
		const char *layout;
		double per_s, polls_per_s;
		unsigned warm_s, found_pct;
	} rows[] = {
		{"Nn", 6, 3, 30, 96},
		{"NN", 20, 0, 15, 96},
		{"NNs", 6, 3, 10, 90},
		{"NN", 20, 10, 10, 96},
	};
	const long runs = 50;

	(void)state;
	for (size_t i = 0; i < COUNT(rows); i++) {
		const struct scene s = {
			REAL(rows[i].per_s, 8),
			{CLIENTS(rows[i].polls_per_s, 8), .bytes = BYTES, .delay_ms = 15000}};
		long found = 0;

		for (long seed = 0; seed < runs; seed++) {
			world_begin(rows[i].layout, false, seed);
			(void)world_run(rows[i].warm_s, s.real, s.other);
			world.app[0].loss = 0.8;
			world.app[1].port.is_unused = world.app[1].is_victim;
			(void)world_run(10, s.real, s.other);
			found += world.app->port.fault != FAULT_NONE;
		}
		if (100 * found < rows[i].found_pct * runs)
			fail_msg("row %zu: a fault in %ld of %ld runs", i, found, runs);
	}
}

static void test_the_clients_of_a_drained_sibling_show_a_hang_but_a_flood_does_not(void **state)
{
	const struct stream rare = {CLIENTS(2, CROWD), .bytes = BYTES},
			    junk = {STRANGERS(40, CROWD), JUNK};
	long found[2] = {0};
	const long runs = 50;

	(void)state;
	for (long i = 0; i < 2 * runs; i++) {
		bool is_hung = i % 2;

		world_begin("Nn", false, i / 2);
		(void)world_run(10, rare, none);
		world_set_loss(is_hung);
		world.app[1].port.is_unused = true;
		found[is_hung] +=
			world_run(9, is_hung ? rare : none, is_hung ? none : junk).faults > 1;
	}
	assert_int_equal(found[false], 0);
	assert_in_range(found[true], runs * 9 / 10, runs);
}

static void test_pinned_clients_with_long_polls_leave_a_lossy_heir(void **state)
{
	(void)state;
	for (long seed = 0; seed < 2 * seeds(); seed++) {
		const unsigned clients = seed % 2 ? 1 : CROWD;
		const struct scene s = {REAL(20, clients),
					{CLIENTS(10, clients), .bytes = BYTES, .delay_ms = 15000}};

		world_begin("NSf", true, seed);
		(void)world_run(10, s.real, s.other);
		world_set_loss(0.8);
		world.app[0].port.is_unused = seed % 2;
		(void)world_run(10, s.real, s.other);
		if (!world.app[1].port.fault)
			fail_msg("seed %ld: the heir has no fault", seed);
	}
}

static void test_one_reply_in_five_does_not_end_the_report_of_the_only_backend(void **state)
{
	const struct scene s = {.real = {CLIENTS(1, 1), .bytes = BYTES, .delay_ms = TICK_MS}};

	(void)state;
	begin(&s, "N", 1);
	for (int second = 1; second < 60; second++) {
		world_set_loss(second % 5 != 0);
		open_flow(&s.real);
		(void)world_run(1, none, none);
		if (second >= 10 && !world.app->verdict.fault)
			fail_msg("no fault at %d s", second);
	}
	world_set_loss(0);
	(void)world_run(15, s.real, none);
	assert_int_equal(world.app->verdict.fault, FAULT_NONE);
}

static void test_a_hang_that_looks_like_junk_is_proved_again_ever_less_often(void **state)
{
	const struct scene s = {REAL(2, 8), {STRANGERS(20, 8), .bytes = BYTES}};
	struct counts c;

	(void)state;
	for (long seed = 0; seed < seeds(); seed++) {
		begin(&s, "Ns", seed);
		world_set_loss(1);
		c = world_run(600, none, s.other);
		assert_in_range(c.faults, 1, 3);
		assert_in_range(c.lost, 0, c.asked / 20);
	}
}

static void test_a_loss_of_80_percent_is_mostly_found_within_15_rare_flows(void **state)
{
	const struct scene s = {REAL(1, 8)};
	unsigned found = 0;

	(void)state;
	for (long seed = 0; seed < 100; seed++) {
		begin(&s, seed % 2 ? "Ns" : "Nf", seed);
		world_set_loss(0.8);
		found += world_run(15, s.real, none).faults != 0;
	}
	assert_in_range(found, 80, 100);
}

static void test_a_run_of_junk_at_the_heir_sends_no_clients_back(void **state)
{
	const struct scene s = {REAL(2, 8), {STRANGERS(1, 8), JUNK}};
	struct counts c;

	(void)state;
	for (long seed = 0; seed < 2 * seeds(); seed++) {
		begin(&s, "Nf", seed);
		world_set_loss(0.8);
		(void)world_run(20, s.real, none);
		c = world_run(200, s.real, s.other);
		if (8 * c.lost > c.asked)
			fail_msg("seed %ld: %u of %u flows are lost", seed, c.lost, c.asked);
	}
}

static void test_a_partial_loss_that_looks_like_a_lull_is_found_within_10_s(void **state)
{
	const struct stream real = {CLIENTS(40, 8), .bytes = BYTES},
			    polls = {CLIENTS(20, 8), .bytes = BYTES, .delay_ms = 15000};
	const struct scene fewer = {REAL(16, 8),
				    {CLIENTS(8, 8), .bytes = BYTES, .delay_ms = 15000}};

	(void)state;
	for (long seed = 0; seed < seeds(); seed++) {
		world_begin("Nf", false, seed);
		(void)world_run(20, real, polls);
		world_set_loss(0.8);
		assert_int_equal(world_run(10, fewer.real, fewer.other).ejections, 1);
	}
}

static void test_a_tunnel_that_has_become_narrow_explains_only_missing_requests(void **state)
{
	const struct scene s = {REAL(20, 8), {CLIENTS(10, 8), .bytes = BYTES, .delay_ms = 15000}};

	(void)state;
	for (int is_hung = 0; is_hung < 2; is_hung++) {
		world_begin("N", false, 1);
		(void)world_run(10, s.real, s.other);
		world.has_narrow_path = !is_hung;
		world_set_loss(is_hung);
		(void)world_run(2, s.real, s.other);
		world.narrowed_ms = world.now_ms;
		(void)world_run(10, s.real, s.other);
		assert_int_equal(world.app->verdict.fault,
				 is_hung ? FAULT_MUTE : FAULT_NARROW_TUNNEL);
	}
}

/* Four clients hold the places of a mute backend for 2.5 s each, and its siblings get the other flows. */
static void test_the_bursts_that_a_limit_admits_are_no_lull(void **state)
{
	const uint64_t begin_ms = 100000, period_ms = 2500;

	(void)state;
	for (uint64_t fall_ms = begin_ms + 4000; fall_ms < begin_ms + 8000; fall_ms += 100) {
		struct verdict_history h = {0};
		uint64_t now_ms = begin_ms;
		struct verdict_share s;

		for (; now_ms < fall_ms + 8700; now_ms += 100) {
			bool is_served = now_ms < fall_ms;
			struct verdict_flows f = {.counts = {.asked = 1, .served = is_served},
						  .witnesses = 1,
						  .is_usual = true,
						  .clients = {1, is_served, is_served}};

			if (is_served || (now_ms - fall_ms) % period_ms < 400)
				verdict_history_add(&h, &f, now_ms);
		}
		s = verdict_history_judge(&h, 0, 1, now_ms);
		if (!verdict_share_is_proven(&s, false))
			fail_msg("a fall after %lu ms is not proven", fall_ms - begin_ms);
	}
}

static void test_junk_does_not_prolong_the_trial_of_a_mute_backend(void **state)
{
	const struct scene s = {"half is junk", REAL(12, 8), {STRANGERS(12, 20), JUNK}, .loss = 1};

	(void)state;
	play_fault(&s, "NSf", 4);
	play_fault(&s, "NSf", 19);
}

static void test_a_mute_backend_yields_no_rare_flow_that_the_proof_needs(void **state)
{
	const struct scene s = {REAL(1, 8)};

	(void)state;
	for (long seed = 0; seed < 4 * seeds(); seed++) {
		begin(&s, "Ns", seed);
		world_set_loss(1);
		for (unsigned lost = 0; lost < 3; lost += world.counts.lost)
			assert_int_equal(world_run(1, s.real, none).to_spares, 0);
	}
}

static void test_a_burst_at_the_start_of_a_hang_does_not_delay_its_report(void **state)
{
	const struct scene s = {.real = {CLIENTS(1, 1), .bytes = BYTES, .delay_ms = TICK_MS}};

	(void)state;
	for (int burst = 4; burst <= 64; burst *= 2) {
		world_begin("N", false, burst);
		for (int second = -10; second < 6; second++) {
			open_flow(&s.real);
			world_set_loss(second >= 0);
			for (int i = 0; second == 0 && i < burst; i++)
				open_flow(&s.real);
			(void)world_run(1, none, none);
		}
		if (!world.app->verdict.fault)
			fail_msg("no fault after a burst of %d flows", burst);
	}
}

/* When its siblings are ejected, a standby gets the repeated SYNs of several seconds at once. */
static void test_the_long_polls_of_a_first_burst_stay_in_the_past(void **state)
{
	const uint64_t begin_ms = 100000;

	(void)state;
	for (int burst = 60; burst <= 480; burst *= 2) {
		struct verdict_history h = {0};

		for (uint64_t ms = 0; ms < 10000; ms += 250) {
			float flows = ms ? 10 : (float)burst;
			struct verdict_flows f = {
				.counts = {.asked = flows, .served = 0.7f * flows},
				.witnesses = flows,
				.is_usual = true,
				.clients = {1, 1, 1}};

			verdict_history_add(&h, &f, begin_ms + ms);
			if (verdict_history_judge(&h, 0, 1, begin_ms + ms).has_fallen)
				fail_msg("a fall at %lu ms after a burst of %d flows", ms, burst);
		}
	}
}

static void test_a_backend_that_stalls_repeatedly_stays_out_until_it_is_repaired(void **state)
{
	static const char *const layouts[] = {"Nn", "Ns", "Nf"};
	const struct scene s = {REAL(10, 20)};

	(void)state;
	for (long i = 0; i < 6 * seeds(); i++) {
		unsigned asked = 0, lost = 0;

		begin(&s, layouts[i % 3], i);
		world.app->hides_queue = i % 2;
		for (int stall = 0; stall < 12; stall++) {
			struct counts c;

			world.app->thaw_ms = world.now_ms + 6000;
			c = world_run(7, s.real, none);
			asked += stall >= 2 ? c.asked : 0;
			lost += stall >= 2 ? c.lost : 0;
		}
		if (12 * lost > asked)
			fail_msg("%s, seed %ld: %u of %u flows are lost", layouts[i % 3], i, lost,
				 asked);
		(void)world_run(55, s.real, none);
		assert_int_equal(world.app->verdict.fault, FAULT_NONE);
	}
}

static void test_the_only_backend_stays_reported_between_its_stalls(void **state)
{
	const struct scene s = {REAL(20, 20)};

	(void)state;
	begin(&s, "N", 1);
	for (int stall = 0; stall < 6; stall++) {
		world.app->thaw_ms = world.now_ms + 6000;
		(void)world_run(8, s.real, none);
		assert_int_equal(world.app->verdict.fault, stall ? FAULT_STALLED : FAULT_NONE);
	}
	(void)world_run(15, s.real, none);
	assert_int_equal(world.app->verdict.fault, FAULT_NONE);
}

static void test_a_backend_returns_at_once_after_each_of_its_rare_stalls(void **state)
{
	const struct scene s = {REAL(10, 20)};

	(void)state;
	begin(&s, "Nn", 1);
	for (int stall = 0; stall < 3; stall++) {
		world.app->thaw_ms = world.now_ms + 6000;
		assert_int_equal(world_run(8, s.real, none).ejections, 1);
		assert_int_equal(world.app->verdict.fault, FAULT_NONE);
		(void)world_run(15, s.real, none);
	}
}

static void test_rare_clients_that_never_return_show_a_hang(void **state)
{
	static const char *const layouts[] = {"N", "Ns", "Nf", "NNf"};
	const struct stream rare = {CLIENTS(0.5, CROWD), .bytes = BYTES};
	const long runs = 20;

	(void)state;
	for (size_t i = 0; i < COUNT(layouts); i++) {
		long found = 0;

		for (long seed = 0; seed < runs; seed++) {
			world_begin(layouts[i], false, seed);
			assert_int_equal(world_run(75, rare, none).faults, 0);
			world_set_loss(1);
			found += world_run(35, rare, none).faults != 0;
		}
		assert_in_range(found, runs * 9 / 10, runs);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_a_backend_that_stalls_repeatedly_stays_out_until_it_is_repaired),
		cmocka_unit_test(test_the_only_backend_stays_reported_between_its_stalls),
		cmocka_unit_test(test_a_backend_returns_at_once_after_each_of_its_rare_stalls),
		cmocka_unit_test(test_rare_clients_that_never_return_show_a_hang),
		cmocka_unit_test(test_the_long_polls_of_a_first_burst_stay_in_the_past),
		cmocka_unit_test(test_a_burst_at_the_start_of_a_hang_does_not_delay_its_report),
		cmocka_unit_test(test_clients_leave_failing_backends_within_10_s_in_every_layout),
		cmocka_unit_test(test_clients_leave_a_backend_that_has_no_past),
		cmocka_unit_test(
			test_a_backend_that_loses_half_of_its_flows_is_found_and_stays_out),
		cmocka_unit_test(test_a_busy_region_that_loses_a_quarter_is_mostly_found_in_10_s),
		cmocka_unit_test(test_late_error_pages_take_no_clients_back_from_a_prompt_peer),
		cmocka_unit_test(test_a_moderate_loss_at_all_backends_is_reported),
		cmocka_unit_test(test_a_pinned_client_that_moves_to_a_hung_backend_returns),
		cmocka_unit_test(test_the_only_backend_is_reported_and_stays_in_use),
		cmocka_unit_test(test_the_only_backend_is_not_taken_to_have_yielded_flows),
		cmocka_unit_test(test_replies_to_earlier_long_polls_end_no_fault),
		cmocka_unit_test(test_a_failed_trial_costs_any_pinned_client_few_flows),
		cmocka_unit_test(test_replies_to_earlier_long_polls_hide_no_partial_loss),
		cmocka_unit_test(test_the_heir_of_a_vanished_backend_has_a_fault_only_if_it_hangs),
		cmocka_unit_test(
			test_a_repaired_standby_takes_over_from_a_primary_that_still_fails),
		cmocka_unit_test(test_a_standby_that_still_hangs_delays_no_second_failover),
		cmocka_unit_test(test_clients_with_long_polls_leave_a_lossy_heir),
		cmocka_unit_test(
			test_long_polls_and_the_flows_of_a_drained_sibling_hide_no_partial_loss),
		cmocka_unit_test(
			test_the_clients_of_a_drained_sibling_show_a_hang_but_a_flood_does_not),
		cmocka_unit_test(test_pinned_clients_with_long_polls_leave_a_lossy_heir),
		cmocka_unit_test(
			test_one_reply_in_five_does_not_end_the_report_of_the_only_backend),
		cmocka_unit_test(test_a_hang_that_looks_like_junk_is_proved_again_ever_less_often),
		cmocka_unit_test(test_a_loss_of_80_percent_is_mostly_found_within_15_rare_flows),
		cmocka_unit_test(test_a_run_of_junk_at_the_heir_sends_no_clients_back),
		cmocka_unit_test(test_a_partial_loss_that_looks_like_a_lull_is_found_within_10_s),
		cmocka_unit_test(
			test_a_tunnel_that_has_become_narrow_explains_only_missing_requests),
		cmocka_unit_test(test_the_bursts_that_a_limit_admits_are_no_lull),
		cmocka_unit_test(test_junk_does_not_prolong_the_trial_of_a_mute_backend),
		cmocka_unit_test(test_a_mute_backend_yields_no_rare_flow_that_the_proof_needs),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
