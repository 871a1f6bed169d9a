/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The verdict on one stage of the path, in virtual time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "edge/prober/transit.h"

#define A DP_LANE_OF_TOKEN(1)
#define B DP_LANE_OF_TOKEN(2)
#define SMALL DP_LANE_OF_SIZE(60)
#define LARGE DP_LANE_OF_SIZE(1372)

static const struct row {
	const char *name;
	uint32_t stopped;
	struct phase {
		uint32_t calls, every_ms;
		struct transit_facts facts;
	} phase[3];
} rows[] = {
	{"all packets pass", 0, {{200, 50, {.marks = {A, A}}}}},
	{"none passes", A, {{61, 50, {.marks = {A, 0}}}}},
	{"one of two backends", B, {{61, 50, {.marks = {A | B, A}}}}},
	{"a slow client", A, {{4, 2000, {.marks = {A, 0}}}}},
	{"three losses", 0, {{3, 2000, {.marks = {A, 0}}}}},
	{"rare losses", 0, {{20, 9000, {.marks = {A, 0}}}}},
	{"a short outage", 0, {{60, 50, {.marks = {A, 0}}}, {60, 50, {.marks = {0, 0}}}}},
	{"edged was frozen", 0, {{9, 50, {.marks = {A, 0}}}, {1, 5000, {.marks = {A, A}}}}},
	{"a long queue", 0, {{99, 50, {.marks = {A, 0}, .delay_ms = 2000}}}},
	{"a queue after the verdict",
	 A,
	 {{61, 50, {.marks = {A, 0}}}, {1, 50, {.delay_ms = 2000}}}},
	{"an earlier stage fails", B, {{99, 50, {.marks = {A | B, 0}, .excused = A}}}},
	{"the repair",
	 0,
	 {{99, 50, {.marks = {A, 0}}}, {1, 50, {.marks = {0, A}}}, {9, 50, {.marks = {A, 0}}}}},
	{"the clients pause", A, {{99, 50, {.marks = {A, 0}}}, {7, 1000, {.marks = {0, 0}}}}},
	{"the clients leave", 0, {{99, 50, {.marks = {A, 0}}}, {9, 1000, {.marks = {0, 0}}}}},
	{"large packets stop",
	 LARGE,
	 {{99, 50, {.marks = {A | SMALL | LARGE, A | SMALL}, .has_sizes = true}}}},
	{"small packets are merged",
	 0,
	 {{99, 50, {.marks = {SMALL | LARGE, LARGE}, .has_sizes = true}}}},
	{"services are no sizes", SMALL, {{99, 50, {.marks = {SMALL | LARGE, LARGE}}}}},
};

static void test_judge_when_marks_arrive_then_as_in_the_table(void **state)
{
	(void)state;
	for (const struct row *r = rows; r < rows + sizeof(rows) / sizeof(*rows); r++) {
		uint64_t now_ms = UINT32_MAX - 1000; /* the stored times wrap */
		struct transit t = {0};

		for (const struct phase *p = r->phase; p < r->phase + 3; p++)
			for (uint32_t i = 0; i < p->calls; i++)
				transit_judge(&t, &p->facts, now_ms += p->every_ms);
		if (t.stopped != r->stopped)
			fail_msg("%s: got %#x, want %#x", r->name, t.stopped, r->stopped);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_judge_when_marks_arrive_then_as_in_the_table),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
