/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The guard finds each kind of harm within four steps, and tolerates traffic that changes by itself. */
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <cmocka.h>

#include "edge/verdict/guard.h"

#define BASELINE_S 8
#define STEP_S 2
#define STEPS 30
#define PROMPT_STEPS 4
#define SEEDS 100

/* Events a second. A flow has one packet. */
struct traffic {
	double served, slow, silent, refused, forged, unrouted;
	double established, flood, limited;
};

#define LIMITS .facts.has_new_limits = true
#define BANS .facts.has_new_bans = true
#define BLIND .facts.has_blind_edge = true
#define LOST .facts.has_lost_address = true
#define BUSY .before.served = 100

static const struct story {
	const char *name;
	enum guard_harm want;
	struct traffic before, after;
	struct guard_facts facts;
	unsigned int from_step, until_step; /* of `after`; by default it lasts from the change on */
	bool is_region;
} stories[] = {
	{"a low limit", GUARD_HARM_DROPPED, BUSY, .after = {1, .limited = 99}, LIMITS},
	{"a limit at half", GUARD_HARM_DROPPED, BUSY, .after = {50, .limited = 50}, LIMITS},
	{"a filter in one region", GUARD_HARM_DROPPED, BUSY, .after.limited = 100, LIMITS,
	 .is_region = true},
	{"a limit on established flows", GUARD_HARM_DROPPED, .before.established = 500,
	 .after = {.established = 20, .limited = 80}, LIMITS},
	{"closed during a flood", GUARD_HARM_DROPPED, .before = {100, .forged = 900},
	 .after.limited = 1000, LIMITS},
	{"a ban of the only client", GUARD_HARM_DROPPED, BUSY, .after.limited = 100, BANS},
	{"a limit on an old edge", GUARD_HARM_VANISHED, BUSY, .after.served = 1, LIMITS, BLIND},
	{"one of two VIPs, on an old worker", GUARD_HARM_VANISHED, BUSY, .after.served = 45, LOST},
	{"a used port", GUARD_HARM_REMOVED, BUSY, .after.served = 99, .facts.finished = 2},
	{"a port with one connection", GUARD_HARM_REMOVED, .facts.ongoing = 1},
	{"the last edge", GUARD_HARM_OFF_AIR, .facts = {.before.announced = 1, .now.vips = 1}},
	{"a dead backend", GUARD_HARM_BACKENDS,
	 .facts = {.before.announced = 1, .now.failing = 1, .has_new_backends = true}},
	{"a closed one-way port", GUARD_HARM_REFUSED, .before.silent = 100, .after.refused = 100},
	{"a range without a backend", GUARD_HARM_REFUSED, BUSY, .after = {80, .unrouted = 20}},
	{"a mute backend", GUARD_HARM_UNSERVED, BUSY, .after = {60, .silent = 40}},
	{"lost replies", GUARD_HARM_UNSERVED, BUSY, .after.forged = 100},
	{"late harm", GUARD_HARM_UNSERVED, BUSY, .after.silent = 100, .from_step = 20},
	{"a slow backend", GUARD_HARM_SLOW, BUSY, .after = {50, .slow = 50}},

	{"more traffic", BUSY, .after.served = 500, LIMITS, LOST},
	{"less traffic", BUSY, .after.served = 5, LIMITS},
	{"no traffic", BUSY, LIMITS, BANS},
	{"a later stop", BUSY, LOST, LIMITS, BLIND, .from_step = 4},
	{"a drained region", BUSY, LOST, .is_region = true},
	{"a scanned port", BUSY, .after.served = 100, .facts.finished = 1},
	{"an unused VIP", .facts = {.before.announced = 2, .now = {1, .announced = 1}}},
	{"a partly failing service", .before = {20, .silent = 10, .refused = 10},
	 .after = {20, .silent = 10, .refused = 10}},
	{"only its failing clients stay", .before = {100, .refused = 5}, .after.refused = 5},
	{"a slow service", .before.slow = 50, .after.slow = 100},
	{"a brief loss", BUSY, .after.refused = 100, .until_step = 2},
	{"a ban of the busiest client", BUSY, .after = {10, .limited = 90}, BANS},
	{"a filtered SYN flood", .before = {100, .forged = 900}, .after = {60, .limited = 900},
	 LIMITS},
	{"a limited flood", .before = {100, .flood = 900}, .after = {60, .limited = 900}, LIMITS},
	{"a flood meets the limit", BUSY, .after = {150, .limited = 900}, LIMITS},
	{"a banned client returns later", .before = {100, .limited = 20},
	 .after = {20, .limited = 200}, LIMITS, .from_step = 4},
	{"a banned client and a high limit", .before = {100, .limited = 20},
	 .after = {20, .limited = 200}, LIMITS, .facts.limit_pps = 5000},
	{"a ban beside an old edge", .before.established = 100, .after.limited = 100, BANS, BLIND},
	{"a flood begins", BUSY, .after = {100, .forged = 900}},
	{"a new service", .after = {50, .refused = 50}},
	{"one-way UDP", .before.silent = 100, .after.silent = 300},
};

static bool is_random;

/* A Poisson count, or its mean. */
static double draw(double mean)
{
	unsigned int count = 0;

	if (!is_random)
		return mean;
	while ((mean += log(1 - drand48())) > 0)
		count++;
	return count;
}

static struct guard_counts sample(const struct traffic *t, double seconds, double scale)
{
	double k = seconds * scale, slow = draw(k * t->slow);
	struct guard_counts c = {.n[GUARD_SECONDS] = seconds};

	c.n[GUARD_SERVED] = c.n[GUARD_TIMED] = draw(k * t->served) + slow;
	c.n[GUARD_ANSWERED] = c.n[GUARD_SERVED] + draw(k * t->forged);
	c.n[GUARD_REFUSED] = draw(k * t->refused);
	c.n[GUARD_FLOWS] = c.n[GUARD_ANSWERED] + c.n[GUARD_REFUSED] + draw(k * t->silent);
	c.n[GUARD_UNROUTED] = draw(k * t->unrouted);
	c.n[GUARD_FLOOD] = draw(k * t->flood);
	c.n[GUARD_PASSED] = c.n[GUARD_FLOWS] + c.n[GUARD_FLOOD] + draw(k * t->established);
	c.n[GUARD_LIMITED] = draw(k * t->limited);
	for (size_t i = 0; GUARD_SLOW_US(i) < 300000; i++)
		c.n[GUARD_SLOW + i] = slow;
	return c;
}

/* In each step, the traffic changes by a random factor of up to `swing`. */
static void play(const struct story *s, double swing, long seed)
{
	struct guard_record r = {sample(&s->before, BASELINE_S, 1), .is_region = s->is_region};
	unsigned int steps = s->want ? s->from_step + PROMPT_STEPS : STEPS;
	enum guard_harm got = GUARD_HARMLESS;
	struct guard_facts f = s->facts;
	double scale = 1;

	f.whole = r.before;
	for (unsigned int i = 0; i < steps && !got; i++) {
		bool is_after = i >= s->from_step && i < (s->until_step ?: STEPS);
		struct guard_counts step = sample(is_after ? &s->after : &s->before, STEP_S, scale);

		got = verdict_guard(&r, &f, &step).harm;
		scale = fmin(scale * pow(swing, 2 * drand48() - 1), 10);
	}
	if (got != s->want)
		fail_msg("SEED=%ld, %s: harm %d in step %u, want %d", seed, s->name, got, r.steps,
			 s->want);
}

static void test_guard_names_each_harm_and_no_other(void **state)
{
	(void)state;
	is_random = false;
	for (size_t i = 0; i < sizeof(stories) / sizeof(*stories); i++)
		play(&stories[i], 1, 0);
}

static void test_guard_when_traffic_is_random_then_judges_alike(void **state)
{
	const char *given = getenv("SEED");
	long first = given ? strtol(given, NULL, 10) : 1;

	(void)state;
	is_random = true;
	for (long seed = first; seed < first + (given ? 1 : SEEDS); seed++) {
		struct story varying = {"varying traffic", LIMITS, BANS};

		srand48(seed);
		for (size_t i = 0; i < sizeof(stories) / sizeof(*stories); i++)
			play(&stories[i], 1, seed);
		varying.before.served = pow(300, drand48());
		varying.before.silent = pow(100, drand48()) - 1;
		varying.before.refused = pow(30, drand48()) - 1;
		varying.before.slow = pow(30, drand48()) - 1;
		varying.after = varying.before;
		play(&varying, 3, seed);
	}
}

static bool has_traffic(struct traffic before, struct traffic after)
{
	struct guard_record r = {.before = sample(&before, BASELINE_S, 1)};
	struct guard_counts step = sample(&after, STEP_S, 1);

	for (size_t i = 0; i < PROMPT_STEPS; i++)
		verdict_guard(&r, &(struct guard_facts){0}, &step);
	return verdict_guard_has_traffic(&r);
}

static void test_guard_needs_traffic_before_and_after(void **state)
{
	const struct traffic rare = {.served = 1}, busy = {.served = 5},
			     stream = {.established = 50};

	(void)state;
	is_random = false;
	assert_true(has_traffic(busy, stream));
	assert_false(has_traffic(rare, busy));
	assert_false(has_traffic(busy, rare));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_guard_names_each_harm_and_no_other),
		cmocka_unit_test(test_guard_when_traffic_is_random_then_judges_alike),
		cmocka_unit_test(test_guard_needs_traffic_before_and_after),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
