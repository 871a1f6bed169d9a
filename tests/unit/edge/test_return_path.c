/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The way of direct replies, in virtual time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "edge/prober/return_path.h"

#define A DP_BIT_OF(3)
#define B DP_BIT_OF(4)
#define TICK_MS 50

#define STOPS                                                                                      \
	{                                                                                          \
		TICK_MS,                                                                           \
		{                                                                                  \
			.stopped = A                                                               \
		}                                                                                  \
	}
#define EDGE_WORKS                                                                                 \
	{                                                                                          \
		TICK_MS,                                                                           \
		{                                                                                  \
			.marks.passed_by_edge = A                                                  \
		}                                                                                  \
	}

static const struct row {
	const char *name;
	struct dp_return_ways want;
	struct phase {
		uint32_t ms;
		struct return_path_facts facts; /* its replies_by_edge is added to the map */
	} phase[5];
} rows[] = {
	{"direct replies work", {0, 0}, {{9000, {.marks = {A, A, 0}}}}},
	{"unknown clients do not respond", {0, 0}, {{9000, {.marks.sent_direct = A}}}},
	{"no client responds on either way", {A, 0}, {{4000, {.stopped = A}}}},
	{"the suspicion ends", {0, 0}, {STOPS, {.ms = TICK_MS}}},
	{"only the edge works", {A, A}, {STOPS, EDGE_WORKS, {.ms = 4000}}},
	{"the edge works for another lane",
	 {0, 0},
	 {STOPS, {TICK_MS, {.marks.passed_by_edge = B}}}},
	{"a retest waits for a client", {0, A}, {STOPS, EDGE_WORKS, {.ms = 60000}}},
	{"a retest fails",
	 {A, A},
	 {STOPS, EDGE_WORKS, {.ms = 6000}, {TICK_MS, {.marks.sent_direct = A}}}},
	{"a retest passes", {0, 0}, {STOPS, EDGE_WORKS, {TICK_MS, {.marks.passed_direct = A}}}},
	{"a slow handshake after the repair",
	 {0, 0},
	 {STOPS, EDGE_WORKS, {TICK_MS, {.marks.passed_direct = A}}, EDGE_WORKS}},
	{"the clients leave", {0, 0}, {STOPS, EDGE_WORKS, {.ms = 601000}}},
	{"edged restarts", {A, A}, {{TICK_MS, {.replies_by_edge = A}}, {.ms = 4000}}},
};

static void test_step_when_marks_arrive_then_as_in_the_table(void **state)
{
	(void)state;
	for (const struct row *r = rows; r < rows + sizeof(rows) / sizeof(*rows); r++) {
		uint64_t now_ms = UINT32_MAX - 1000; /* the stored times wrap */
		struct dp_return_ways map = {0};
		struct return_path path = {0};

		for (const struct phase *p = r->phase; p < r->phase + 5; p++)
			for (uint32_t ms = 0; ms < p->ms; ms += TICK_MS) {
				struct return_path_facts facts = p->facts;

				facts.replies_by_edge |= map.replies_by_edge;
				map = return_path_step(&path, &facts, now_ms += TICK_MS);
			}
		if (map.syn_acks_by_edge != r->want.syn_acks_by_edge ||
		    map.replies_by_edge != r->want.replies_by_edge)
			fail_msg("%s: got %#x and %#x", r->name, map.syn_acks_by_edge,
				 map.replies_by_edge);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_step_when_marks_arrive_then_as_in_the_table),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
