/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* A backend's health follows from typed facts and the time. */
#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>
#include <cmocka.h>

#include "edge/model/outcomes.h"
#include "edge/verdict/health.h"

#define NOW_MS 100000u
#define IN MODEL_HEALTH_PASSING
#define OUT MODEL_HEALTH_FAILING
#define CHECK(state) .has_check = true, .checked = (state)
#define PORT(...) .port = (&(struct verdict_port){.past.answered_ms = 1, __VA_ARGS__})
#define SIBLING .siblings = {.count = 1, .usable = 1}
#define TWO_OF_FOUR_OUT .siblings = {.count = 3, .usable = 1, .ejected = 2}

static const struct {
	const char *name;
	enum model_health_state state;
	enum fault fault;
	enum verdict_stay stay;
	struct verdict_facts facts;
} rows[] = {
	{"no check", IN, FAULT_NONE, 0, {0}},
	{"no result yet", MODEL_HEALTH_UNKNOWN, FAULT_NONE, 0, {.has_check = true}},
	{"the hop is being sought", OUT, FAULT_NONE, 0, {CHECK(OUT), .is_check_examined = true}},
	{"the check waits in a queue", IN, FAULT_NONE, 0, {CHECK(OUT), .is_check_queued = true}},
	{"a queue brings no backend back",
	 OUT,
	 FAULT_CHECK,
	 0,
	 {CHECK(OUT), .is_check_queued = true, .is_out = true}},
	{"the check fails", OUT, FAULT_CHECK, 0, {CHECK(OUT)}},
	{"the traffic explains the check",
	 OUT,
	 FAULT_BLOCKED,
	 0,
	 {CHECK(OUT), PORT(.fault = FAULT_BLOCKED)}},
	{"no way, whatever the check says",
	 OUT,
	 FAULT_NO_WAY,
	 0,
	 {CHECK(IN), .absence = FAULT_NO_WAY}},
	{"its process is gone", OUT, FAULT_PROCESS_GONE, 0, {.absence = FAULT_PROCESS_GONE}},
	{"another process serves", IN, FAULT_NONE, 0, {CHECK(IN), .absence = FAULT_PROCESS_GONE}},
	{"another container may answer",
	 OUT,
	 FAULT_PROCESS_GONE,
	 0,
	 {CHECK(IN), .absence = FAULT_PROCESS_GONE, .is_check_ambiguous = true}},
	{"paused", OUT, FAULT_PAUSED, 0, {.engine = MODEL_CONTAINER_PAUSED}},
	{"unhealthy", OUT, FAULT_UNHEALTHY, 0, {CHECK(IN), .engine = MODEL_CONTAINER_UNHEALTHY}},
	{"closed", OUT, FAULT_CLOSED, 0, {PORT(.fault = FAULT_CLOSED), SIBLING}},
	{"its host is unreachable",
	 OUT,
	 FAULT_SILENT,
	 0,
	 {PORT(.fault = FAULT_CLOSED, .past.unreachable_ms = 5000, .past.refused_ms = 5050),
	  SIBLING}},
	{"closed after its host has returned",
	 OUT,
	 FAULT_CLOSED,
	 0,
	 {PORT(.fault = FAULT_CLOSED, .past.unreachable_ms = 5000, .past.refused_ms = 7000),
	  SIBLING}},
	{"blocked, although checked",
	 OUT,
	 FAULT_BLOCKED,
	 0,
	 {CHECK(IN), PORT(.fault = FAULT_BLOCKED), SIBLING}},
	{"the last one",
	 IN,
	 FAULT_CLOSED,
	 VERDICT_STAY_LAST,
	 {PORT(.fault = FAULT_CLOSED), .is_out = true}},
	{"out before a restart",
	 OUT,
	 FAULT_CLOSED,
	 0,
	 {PORT(.fault = FAULT_CLOSED), .is_out = true, .siblings.are_unheard = true}},
	{"too many suspicions",
	 IN,
	 FAULT_CLOSED,
	 VERDICT_STAY_LIMIT,
	 {PORT(.fault = FAULT_CLOSED), TWO_OF_FOUR_OUT}},
	{"many confirmed faults",
	 OUT,
	 FAULT_CLOSED,
	 0,
	 {PORT(.fault = FAULT_CLOSED, .is_confirmed = true), TWO_OF_FOUR_OUT}},
	{"eject=1",
	 IN,
	 FAULT_CLOSED,
	 VERDICT_STAY_LIMIT,
	 {PORT(.fault = FAULT_CLOSED, .is_confirmed = true), SIBLING, .eject_pct = 1}},
	{"mute like its sibling",
	 IN,
	 FAULT_MUTE,
	 VERDICT_STAY_ALIKE,
	 {PORT(.fault = FAULT_MUTE, .trial_ms = NOW_MS + 1), SIBLING}},
	{"mute unlike its sibling",
	 OUT,
	 FAULT_MUTE,
	 0,
	 {PORT(.fault = FAULT_MUTE, .trial_ms = NOW_MS + 1, .sibling.is_serving = true), SIBLING}},
	{"its trial is due",
	 IN,
	 FAULT_MUTE,
	 VERDICT_STAY_TRIAL,
	 {PORT(.fault = FAULT_MUTE, .trial_ms = NOW_MS), SIBLING, .is_out = true}},
	{"siblings are ejected during its trial",
	 IN,
	 FAULT_CLOSED,
	 VERDICT_STAY_TRIAL,
	 {PORT(.fault = FAULT_CLOSED, .trial_ms = NOW_MS), TWO_OF_FOUR_OUT}},
};

static void test_health_follows_from_the_facts(void **state)
{
	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
		struct verdict v = verdict_health(&rows[i].facts, NOW_MS);

		if (v.state != rows[i].state || v.fault != rows[i].fault || v.stay != rows[i].stay)
			fail_msg("%s: state %d, fault %d, stay %d", rows[i].name, v.state, v.fault,
				 v.stay);
	}
}

static void test_every_fault_has_a_hop_and_a_text_that_fits(void **state)
{
	struct model_health h;

	(void)state;
	for (unsigned fault = 1; fault < FAULTS; fault++) {
		assert_int_not_equal(fault_info(fault)->hop, PROBLEM_HOP_NONE);
		if (fault_is_of_port(fault))
			assert_true(strlen(fault_info(fault)->text) + sizeof(" tcp/65535") <=
				    sizeof(h.why));
	}
	assert_int_equal(fault_info(FAULTS)->hop, PROBLEM_HOP_NONE);
}

static void test_outcomes_survive_wrapping_and_repeated_refusals(void **state)
{
	struct dp_outcomes before = {.flows = UINT32_MAX, .replies[4] = UINT16_MAX};
	struct dp_outcomes now = {
		.flows = 9, .answered = 7, .refused = 50, .replies[4] = 97, .replies[20] = 2};
	struct model_outcomes sum = {0};

	(void)state;
	assert_int_equal(model_reply_quantile_us(&sum, 50), 0);
	model_outcomes_count(&sum, &before, &now);
	assert_int_equal(sum.flows, 10);
	assert_int_equal(sum.answered, 7);
	assert_int_equal(sum.refused, 3);
	assert_int_equal(model_reply_quantile_us(&sum, 50), 56);
	assert_int_equal(model_reply_quantile_us(&sum, 99), 14336);
}

static void test_outcomes_count_a_handshake_only_if_no_reply_is_missing(void **state)
{
	static const struct {
		const char *name;
		uint64_t answered;
		struct {
			unsigned int seconds;
			struct model_connections each;
		} phase[3];
	} ports[] = {
		{"all are served", 100, {{10, {10, 10, 0, true, false}}}},
		{"a third is lost", 60, {{10, {9, 6, 3, true, false}}}},
		{"one-way", 100, {{10, {10, 0, 10, false, false}}}},
		{"long polls or scans", 100, {{10, {10, 1, 0, true, false}}}},
		{"a half-close", 1, {{1, {1, 0, 1, true, false}}, {1, {0, 1, -1, true, false}}}},
		{"hung from the start", 0, {{4, {10, 0, 0, false, false}}, {1, {.is_hung = true}}}},
		{"hung, and the clients give up later",
		 50,
		 {{5, {10, 10, 0, true, false}},
		  {4, {10, 0, 5, true, false}},
		  {4, {0, 0, 5, true, true}}}},
		{"ejected, but it serves a few", 10, {{10, {10, 1, 9, true, true}}}},
		{"one-way, then hung: only the last 20 s count",
		 800,
		 {{100, {10, 0, 0, false, false}}, {1, {.is_hung = true}}}},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(ports) / sizeof(*ports); i++) {
		struct model_unserved unserved = {0};
		struct model_outcomes sum = {0};
		uint64_t now_ms = 100000;

		for (size_t k = 0; k < 3; k++)
			for (unsigned int s = 0; s < ports[i].phase[k].seconds;
			     s++, now_ms += 1000) {
				const struct model_connections *c = &ports[i].phase[k].each;
				uint64_t peak = sum.answered_peak;

				sum.answered += c->accepted;
				model_outcomes_count_unserved(
					&sum, model_unserved_step(&unserved, c, now_ms));
				assert_true(sum.answered_peak >= peak);
			}
		if (model_outcomes_answered(&sum) != ports[i].answered)
			fail_msg("%s: %u are answered", ports[i].name,
				 (unsigned int)model_outcomes_answered(&sum));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_health_follows_from_the_facts),
		cmocka_unit_test(test_every_fault_has_a_hop_and_a_text_that_fits),
		cmocka_unit_test(test_outcomes_survive_wrapping_and_repeated_refusals),
		cmocka_unit_test(test_outcomes_count_a_handshake_only_if_no_reply_is_missing),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
