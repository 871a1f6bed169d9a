/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The policies balance=load and overflow, in the world of load_world.h. SEED, or SEEDS from 1 on, choose the seeds.
 * T is a pattern for the names of the tests. */
#include "tests/sim/load_world.h"

static struct world *ten_to_one(enum method method, double scale)
{
	struct world *w = world_new(method, 0);

	add_servers(w, 1, (struct server){.workers = 10, .service_s = 0.05 / scale});
	add_servers(w, 1, (struct server){.workers = 1, .service_s = 0.05 / scale});
	w->rate[0] = 154 * scale;
	return w;
}

static struct world *four_equal(enum method method, double rate)
{
	struct world *w = world_new(method, 0);

	add_servers(w, 4, (struct server){.workers = 4, .service_s = 0.05});
	w->rate[0] = rate;
	return w;
}

/* Each has a capacity of 160 flows a second. */
static struct world *regions(enum method method, unsigned count, double first_rate)
{
	struct world *w = world_new(method, 80);

	for (unsigned r = 0; r < count; r++)
		add_servers(w, 2, (struct server){.region = r, .workers = 4, .service_s = 0.05});
	w->rate[0] = first_rate;
	return w;
}

static void test_unequal_capacities(void **state)
{
	(void)state;
	for (enum method m = 0; m < METHODS; m++) {
		struct world *w = ten_to_one(m, 1);
		struct result r = run_after(w, 15, 600);

		EXPECT(m != WEIGHTS ? r.served_pct >= 99 && r.changes <= 40 : r.served_pct < 99);
	}
}

static void test_unequal_capacities_at_a_low_rate(void **state)
{
	(void)state;
	EXPECT(run_after(ten_to_one(SHARES, 0.1), 40, 600).served_pct >= 97);
}

static void test_a_backend_slows_down_and_recovers(void **state)
{
	(void)state;
	for (enum method m = 0; m < METHODS; m++) {
		struct world *w = four_equal(m, 160);

		run(w, 20);
		w->server[0].service_s *= 5;
		EXPECT((run_after(w, 10, 60).p99_ms < 600) == (m != WEIGHTS));
		w->server[0].service_s /= 5;
		EXPECT(run_after(w, 120, 60).first_pct > 23);
	}
}

/* The row "slow" of tests/bench/load.sh. */
static unsigned p99_with_a_slow_backend_ms(enum method method)
{
	struct world *w = world_new(method, 0);

	add_servers(w, 4, (struct server){.workers = 4, .service_s = 0.1});
	w->rate[0] = 80;
	run(w, 10);
	w->server[0].service_s *= 5;
	return run_after(w, 10, 60).p99_ms;
}

static void test_a_slow_backend_delays_few_requests(void **state)
{
	(void)state;
	EXPECT(p99_with_a_slow_backend_ms(SHARES) <= 1.2 * p99_with_a_slow_backend_ms(LEAST_BUSY));
}

static void test_a_slow_backend_without_a_queue(void **state)
{
	struct world *w = four_equal(SHARES, 100);

	(void)state;
	w->server[0].workers = WORKERS_MAX;
	w->server[0].service_s *= 5;
	EXPECT(run_after(w, 10, 300).first_pct < 12);
}

static void test_steady_load_changes_nothing(void **state)
{
	static const double rates[] = {0.5, 4, 30, 200};

	(void)state;
	for (size_t i = 0; i < 8; i++) {
		struct world *w = four_equal(SHARES, rates[i / 2]);

		w->has_long_tail = i % 2;
		EXPECT(run_after(w, 0, 600).changes <= 2);
	}
}

static void test_slow_replies_are_no_queue(void **state)
{
	struct world *w = world_new(SHARES, 0);

	(void)state;
	add_servers(w, 4, (struct server){.workers = WORKERS_MAX, .service_s = 1.2});
	w->rate[0] = 60;
	EXPECT(run_after(w, 0, 600).changes <= 2);
}

static void test_very_slow_replies_at_a_rising_rate(void **state)
{
	struct world *w = world_new(SHARES, 0);

	(void)state;
	add_servers(w, 4, (struct server){.workers = WORKERS_MAX, .service_s = 4});
	w->rate[0] = 8;
	run(w, 60);
	w->rate[0] = 20;
	EXPECT(run_after(w, 0, 300).changes <= 2);
}

static void test_ignored_requests_become_normal(void **state)
{
	struct world *w = four_equal(SHARES, 160);

	(void)state;
	for (size_t i = 0; i < 4; i++)
		w->server[i].ignored = 0.4;
	EXPECT(run_after(w, 300, 600).changes <= 2);
}

static void test_silence_after_ignored_requests_is_no_queue(void **state)
{
	struct world *w = four_equal(SHARES, 100);

	(void)state;
	run(w, 20);
	w->rate[0] = 0;
	run(w, 5);
	sample_at(&w->server[0], 25)->requests += 50;
	run(w, 20);
	EXPECT(w->server[0].load.published.state == MODEL_LOAD_NONE);
}

static const struct polls poll_lengths[] = {
	{.min_s = 0.3, .max_s = 0.3}, {.min_s = 1, .max_s = 1},
	{.min_s = 5, .max_s = 5},     {.min_s = 15, .max_s = 15},
	{.min_s = 60, .max_s = 60},   {.min_s = 0, .max_s = 3},
	{.min_s = 0, .max_s = 30},    {.min_s = NEVER_S, .max_s = NEVER_S},
};
enum { POLL_LENGTHS = sizeof(poll_lengths) / sizeof(*poll_lengths) };

static void begin_polls(struct world *w, unsigned length_idx, double rate)
{
	w->polls = poll_lengths[length_idx];
	w->polls.rate = rate;
	print_message("%.0f polls of %.1f to %.1f s beside %.0f requests: ", rate, w->polls.min_s,
		      w->polls.max_s, w->rate[0]);
}

/* The polls are there from the start, or begin suddenly. They are 20 to 100 % of the requests. */
static void test_long_polls_are_no_load(void **state)
{
	static const struct {
		double requests, polls;
	} rates[] = {{80, 20}, {40, 40}, {2, 6}, {40, 360}, {4, 200}, {0, 40}};

	(void)state;
	for (size_t r = 0; r < sizeof(rates) / sizeof(*rates); r++) {
		for (unsigned i = 0; i < 2 * POLL_LENGTHS; i++) {
			struct world *w = regions(SHARES, 2, rates[r].requests);

			run(w, i % 2 * 20);
			begin_polls(w, i / 2, rates[r].polls);
			run_after(w, 0, 180);
			EXPECT(w->tally.most_away == 0);
		}
	}
}

static void test_long_polls_outlast_the_other_requests(void **state)
{
	(void)state;
	for (unsigned i = 0; i < POLL_LENGTHS; i++) {
		struct world *w = regions(SHARES, 2, 40);

		begin_polls(w, i, 40);
		run(w, 90);
		w->rate[0] = 0;
		run_after(w, 0, 120);
		EXPECT(w->tally.most_away == 0);
	}
}

static void test_overload_beside_long_polls(void **state)
{
	(void)state;
	for (unsigned i = 0; i < POLL_LENGTHS; i++) {
		struct world *w = regions(SHARES, 2, 80);

		begin_polls(w, i, 80);
		run(w, 90);
		w->rate[0] = 240;
		EXPECT(run_after(w, 20, 200).served_pct >= 99);
		w->rate[0] = 60;
		EXPECT(run_after(w, 30, 60).away_pct == 0);
	}
}

static void test_ignored_requests_fill_no_measured_region(void **state)
{
	struct world *w = regions(SHARES, 2, 240);

	(void)state;
	run(w, 30);
	w->rate[0] = 60;
	run(w, 10);
	begin_polls(w, POLL_LENGTHS - 1, 400);
	EXPECT(run_after(w, 0, 60).away_pct == 0);
}

/* The ignored requests have ended shortly before, or go on. Then they hold most stopwatches, so the queue is found later. */
static void test_overload_after_many_ignored_requests(void **state)
{
	(void)state;
	for (unsigned i = 0; i < 2; i++) {
		struct world *w = regions(SHARES, 2, 80);
		struct result r;

		begin_polls(w, POLL_LENGTHS - 1, 400);
		run(w, 90);
		w->polls.rate *= i;
		run(w, 15);
		w->rate[0] = 240;
		r = run_after(w, i ? 45 : 20, 40);
		EXPECT(r.served_pct >= 99 && r.away_pct < 50);
	}
}

static void test_ignored_requests_beside_slow_replies(void **state)
{
	struct world *w = world_new(SHARES, 80);

	(void)state;
	for (unsigned r = 0; r < 2; r++)
		add_servers(w, 2,
			    (struct server){.region = r, .workers = WORKERS_MAX, .service_s = 0.5});
	w->rate[0] = 80;
	run(w, 20);
	begin_polls(w, POLL_LENGTHS - 1, 400);
	EXPECT(run_after(w, 0, 90).away_pct == 0);
}

/* The queue soon holds all stopwatches, so only a few late replies are ever timed. */
static void test_overload_from_the_start_is_found_soon(void **state)
{
	(void)state;
	for (unsigned rate = 120; rate < 200; rate++) {
		struct world *w = ten_to_one(SHARES, 1);

		srand48(1000 * seed +
			rate); /* the first few flows decide, so each run gets others */
		w->rate[0] = rate;
		run(w, 12);
		EXPECT(w->server[1].load.published.state >= MODEL_LOAD_MEASURED);
	}
}

static void test_overload_that_is_older_than_the_policy(void **state)
{
	struct world *w = regions(SHARES, 2, 240);

	(void)state;
	w->server[0].is_headless = w->server[1].is_headless = true;
	run(w, 30);
	w->server[0].is_headless = w->server[1].is_headless = false;
	EXPECT(run_after(w, 45, 60).served_pct >= 99);
}

/* A socket's buffer holds 5 ms of the queries of a fast DNS server. */
static void test_overload_with_a_short_queue(void **state)
{
	struct world *w = world_new(SHARES, 80);

	(void)state;
	for (unsigned r = 0; r < 2; r++)
		add_servers(w, 1, (struct server){.region = r, .workers = 1, .service_s = 40e-6});
	w->queue_max_s = 0.005;
	w->rate[0] = 1000;
	run(w, 10);
	w->rate[0] = 36000;
	EXPECT(run_after(w, 10, 5).served_pct >= 99);
}

static void test_quick_failures_attract_nothing(void **state)
{
	struct world *w = four_equal(SHARES, 200);

	(void)state;
	run(w, 20);
	w->server[0].service_s = 0.0005; /* error pages */
	EXPECT(run_after(w, 0, 120).first_pct < 26);
	w->rate[0] = 500;
	EXPECT(run_after(w, 20, 60).first_pct < 36);
	w->rate[0] = 160;
	w->server[0].ignored = 1; /* resets, which are a matter of health and not of load */
	EXPECT(run_after(w, 10, 120).first_pct < 27);
}

static void test_a_headless_or_restarted_node_holds_its_share(void **state)
{
	struct world *w = ten_to_one(SHARES, 1);
	struct server *weak = &w->server[1];

	(void)state;
	run(w, 25);
	weak->is_headless = true;
	EXPECT(run_after(w, 0, 120).served_pct == 100);
	weak->is_headless = false;
	weak->load = (struct verdict_load){.published = weak->load.published};
	EXPECT(run_after(w, 0, 25).served_pct == 100);
}

static void test_a_new_backend_gets_its_share(void **state)
{
	struct world *w = four_equal(SHARES, 400);

	(void)state;
	run(w, 60);
	add_servers(w, 1, (struct server){.workers = 16, .service_s = 0.05});
	EXPECT(run_after(w, 20, 60).served_pct >= 99);
}

static void test_overflow_and_return(void **state)
{
	(void)state;
	for (enum method m = 0; m < METHODS; m++) {
		struct world *w = regions(m, 2, 240);
		struct result r = run_after(w, 15, 300);

		EXPECT(m == WEIGHTS ? r.served_pct < 70 : r.served_pct >= 99 && r.away_pct <= 45);
		w->rate[0] = 100;
		EXPECT((run_after(w, 10, 60).away_pct == 0) == (m != SECOND_CHOICE));
	}
}

static void test_overflow_passes_a_region_without_room(void **state)
{
	struct world *w = regions(SHARES, 3, 240);

	(void)state;
	w->rate[1] = 130;
	EXPECT(run_after(w, 30, 300).served_pct >= 99);
}

static struct world *unequal_regions(void)
{
	struct world *w = world_new(SHARES, 50);

	w->queue_max_s = 20;
	add_servers(w, 1, (struct server){.workers = 2, .service_s = 0.2});
	add_servers(w, 1, (struct server){.workers = 2, .service_s = 0.04});
	add_servers(w, 1, (struct server){.region = 1, .workers = 2, .service_s = 0.02});
	w->rate[0] = 85;
	return w;
}

static void test_overflow_of_unequal_backends_does_not_lapse(void **state)
{
	struct world *w = unequal_regions();

	(void)state;
	EXPECT(run_after(w, 20, 300).served_pct >= 99 && w->tally.most_kept < 0.9);
}

/* No sibling has room, so the other region must take the flows until the queue is gone. */
static void test_overflow_drains_a_long_queue(void **state)
{
	struct world *w = unequal_regions();

	(void)state;
	run(w, 40);
	for (unsigned i = 0; i < 100; i++)
		serve(w, &w->server[0], 40);
	sample_at(&w->server[0], 40)->requests += 100;
	EXPECT(run_after(w, 25, 10).served_pct >= 99);
}

enum trouble { SHORT_STALL, LONG_STALL, STALL_WITH_EDGED, STARVATION, TROUBLES };

static void disturb(struct world *w, enum trouble trouble, unsigned server_mask)
{
	static const unsigned seconds[TROUBLES] = {2, 8, 4, 15};

	for (unsigned i = 0; i < w->count; i++) {
		if (!(server_mask >> i & 1))
			continue;
		w->server[i].is_headless = trouble == STALL_WITH_EDGED;
		if (trouble == STARVATION)
			w->server[i].service_s *= 5;
		else
			stall(w, &w->server[i], seconds[trouble]);
	}
	run(w, seconds[trouble]);
	for (unsigned i = 0; i < w->count; i++) {
		w->server[i].is_headless = false;
		w->server[i].service_s = 0.1;
	}
}

/* The row "overflow" of tests/bench/load.sh. One backend, either region or everything stalls, at the start or later. */
static void test_overflow_recovers_from_a_stall(void **state)
{
	static const unsigned masks[] = {1, 3, 4, 7};

	(void)state;
	for (unsigned i = 0; i < 8 * TROUBLES; i++) {
		struct world *w = world_new(SHARES, 80);

		add_servers(w, 2, (struct server){.workers = 4, .service_s = 0.1});
		add_servers(w, 1, (struct server){.region = 1, .workers = 8, .service_s = 0.1});
		w->rate[0] = 120;
		run(w, i % 2 * 30);
		disturb(w, i / 8, masks[i / 2 % 4]);
		EXPECT(run_after(w, 30, 60).served_pct >= 99);
	}
}

static void test_a_flood_spares_other_regions(void **state)
{
	(void)state;
	for (enum method m = 0; m < METHODS; m++) {
		struct world *w = regions(m, 2, 80);

		w->rate[1] = 80;
		run(w, 20);
		w->rate[0] = 1600;
		EXPECT(run_after(w, 0, 200).others_pct >= 97);
	}
}

/* 300 backends with capacities from 20 to 80. The first region is offered 130 % of its capacity, and the others 55 %. */
static void test_many_backends_settle(void **state)
{
	struct world *w = world_new(SHARES, 50);
	struct result r;

	(void)state;
	w->delay_max_ticks = 2 * TICKS_PER_S;
	for (unsigned i = 0; i < SERVERS_MAX; i++) {
		struct server s = {.region = i % REGIONS, .workers = 2 + i % 7, .service_s = 0.1};

		add_servers(w, 1, s);
		w->rate[s.region] += (s.region ? 0.55 : 1.3) * s.workers / s.service_s;
	}
	r = run_after(w, 60, 180);
	EXPECT(r.served_pct >= 99.5 && r.away_pct < 40);
	EXPECT(r.moved_pct < 1 && r.away_swing_pct < 12);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_unequal_capacities),
		cmocka_unit_test(test_unequal_capacities_at_a_low_rate),
		cmocka_unit_test(test_a_backend_slows_down_and_recovers),
		cmocka_unit_test(test_a_slow_backend_delays_few_requests),
		cmocka_unit_test(test_a_slow_backend_without_a_queue),
		cmocka_unit_test(test_steady_load_changes_nothing),
		cmocka_unit_test(test_slow_replies_are_no_queue),
		cmocka_unit_test(test_very_slow_replies_at_a_rising_rate),
		cmocka_unit_test(test_ignored_requests_become_normal),
		cmocka_unit_test(test_silence_after_ignored_requests_is_no_queue),
		cmocka_unit_test(test_long_polls_are_no_load),
		cmocka_unit_test(test_long_polls_outlast_the_other_requests),
		cmocka_unit_test(test_overload_beside_long_polls),
		cmocka_unit_test(test_ignored_requests_fill_no_measured_region),
		cmocka_unit_test(test_overload_after_many_ignored_requests),
		cmocka_unit_test(test_ignored_requests_beside_slow_replies),
		cmocka_unit_test(test_overload_from_the_start_is_found_soon),
		cmocka_unit_test(test_overload_that_is_older_than_the_policy),
		cmocka_unit_test(test_overload_with_a_short_queue),
		cmocka_unit_test(test_quick_failures_attract_nothing),
		cmocka_unit_test(test_a_headless_or_restarted_node_holds_its_share),
		cmocka_unit_test(test_a_new_backend_gets_its_share),
		cmocka_unit_test(test_overflow_and_return),
		cmocka_unit_test(test_overflow_passes_a_region_without_room),
		cmocka_unit_test(test_overflow_of_unequal_backends_does_not_lapse),
		cmocka_unit_test(test_overflow_drains_a_long_queue),
		cmocka_unit_test(test_overflow_recovers_from_a_stall),
		cmocka_unit_test(test_a_flood_spares_other_regions),
		cmocka_unit_test(test_many_backends_settle),
	};
	const char *only = getenv("SEED"), *last = only ? only : getenv("SEEDS");
	int failed = 0;

	cmocka_set_test_filter(getenv("T"));
	for (seed = only ? strtol(only, NULL, 10) : 1; seed <= (last ? strtol(last, NULL, 10) : 1);
	     seed++)
		failed |= cmocka_run_group_tests(tests, NULL, NULL);
	return failed;
}
