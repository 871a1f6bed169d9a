/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Which node reverts an unconfirmed change, and when. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "edge/verdict/takeover.h"

#define START_MS 10000
#define NEVER 600
#define WITNESS .is_witness = true, .due_ms = 60000
#define LOST .writer_lost_ms = 1

static void test_takeover_waits_for_its_turn_or_for_ever(void **state)
{
	static const struct {
		const char *name;
		uint64_t want_s;
		struct takeover_facts facts;
	} rows[] = {
		{"a live writer", NEVER, {3, 0, WITNESS}},
		{"the first node", 3, {2, 1, WITNESS, LOST}},
		{"the second node", 6, {2, 1, .rank = 1, WITNESS, LOST}},
		{"the other of two nodes", 3, {1, 1, WITNESS, LOST}},
		{"a node that is cut off", NEVER, {1, 2, WITNESS, LOST}},
		{"a node that lacks records", 33, {2, 1, WITNESS, LOST, .is_behind = true}},
		{"back after the verdict was due",
		 33,
		 {2, 1, LOST, .is_witness = true, .due_ms = 5}},
		{"a loss after the end",
		 NEVER,
		 {2, 1, .is_witness = true, .due_ms = 5, .writer_lost_ms = 6}},
		{"a newcomer", 33, {2, 1, LOST}},
		{"a restart without a peer", NEVER, {1, 1, LOST}},
		{"a restarted writer", 3, {1, 2, .rank = 2, .is_writer = true}},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
		uint64_t since_ms = 0, s = 0;

		while (s < NEVER &&
		       !verdict_takeover(&since_ms, &rows[i].facts, START_MS + 1000 * s))
			s++;
		if (s != rows[i].want_s)
			fail_msg("%s: reverts after %u s", rows[i].name, (unsigned int)s);
	}
}

static void test_takeover_after_any_cut_reverts_unless_the_writer_may_keep(void **state)
{
	(void)state;
	for (size_t near = 1; near < 5; near++)
		for (size_t far = 1; far < 5; far++) {
			const struct takeover_facts writer = {near, .lost = far};
			const struct takeover_facts other = {far, near, WITNESS, LOST};
			uint64_t since_ms = 1;

			assert_int_not_equal(verdict_may_keep(&writer),
					     verdict_takeover(&since_ms, &other, START_MS));
		}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_takeover_waits_for_its_turn_or_for_ever),
		cmocka_unit_test(test_takeover_after_any_cut_reverts_unless_the_writer_may_keep),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
