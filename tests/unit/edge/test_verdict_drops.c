/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* A limit or filter that drops served traffic is a problem, and one that drops a flood is not. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "edge/verdict/drops.h"

#define PHASES_MAX 6
#define SETTLE_S 5 /* for the verdict to change */

enum rules { SAME, CHANGED, CHANGING }; /* never, in the first second, in every second */
enum verdict { WELL, PROBLEM };

struct phase {
	unsigned int seconds;
	enum rules rules;
	double passed_pps, dropped_pps;
	enum verdict want;
};

static const struct story {
	const char *name;
	double answered_share;
	struct phase phase[PHASES_MAX];
} stories[] = {
	{"a wrong limit, repaired and repeated",
	 1,
	 {{60, SAME, 100, 0, WELL},
	  {60, CHANGED, 1, 99, PROBLEM},
	  {10, CHANGED, 100, 0, WELL},
	  {10, CHANGED, 1, 99, PROBLEM}}},
	{"a one-way service", 0, {{60, SAME, 100, 0, WELL}, {10, CHANGED, 1, 99, PROBLEM}}},
	{"a new service",
	 1,
	 {{1, SAME, 1, 0, WELL},
	  {1, SAME, 40, 0, WELL},
	  {4, CHANGED, 0, 0, WELL},
	  {10, CHANGED, 1, 50, PROBLEM}}},
	{"one packet a second", 1, {{60, SAME, 1, 0, WELL}, {10, CHANGED, 0, 1, PROBLEM}}},
	{"downloads stall",
	 1,
	 {{60, SAME, 9000, 0, WELL}, {1, CHANGED, 5000, 500, WELL}, {10, SAME, 0, 3, PROBLEM}}},
	{"60 % are dropped", 1, {{60, SAME, 100, 0, WELL}, {10, CHANGED, 40, 60, PROBLEM}}},
	{"40 % are dropped", 1, {{60, SAME, 100, 0, WELL}, {60, CHANGED, 60, 40, WELL}}},
	{"one of two rare clients is banned after a burst",
	 1,
	 {{4, SAME, 3, 0, WELL}, {20, CHANGED, 1, 1, WELL}}},
	{"a busy hour",
	 1,
	 {{9000, SAME, 100, 0, WELL},
	  {3600, SAME, 400, 0, WELL},
	  {10, CHANGED, 100, 300, PROBLEM}}},
	{"clients pause and return",
	 1,
	 {{60, SAME, 100, 0, WELL},
	  {10, CHANGED, 0, 100, PROBLEM},
	  {90, SAME, 0, 0, WELL},
	  {10, SAME, 0, 100, PROBLEM}}},
	{"fewer clients after the repair",
	 1,
	 {{60, SAME, 100, 0, WELL}, {10, CHANGED, 1, 99, PROBLEM}, {10, CHANGED, 5, 0, WELL}}},
	{"a deliberate filter",
	 1,
	 {{60, SAME, 100, 0, WELL}, {600, CHANGED, 10, 90, PROBLEM}, {900, SAME, 10, 90, WELL}}},
	{"the same among constant bans",
	 1,
	 {{60, CHANGING, 100, 0, WELL},
	  {600, CHANGING, 10, 90, PROBLEM},
	  {900, CHANGING, 10, 90, WELL}}},
	{"a short burst",
	 1,
	 {{60, SAME, 100, 0, WELL}, {2, CHANGED, 10, 90, WELL}, {60, SAME, 100, 0, WELL}}},
	{"a limit meets a flood", 1, {{60, SAME, 100, 0, WELL}, {60, CHANGED, 500, 90000, WELL}}},
	{"a filter meets a flood", 1, {{60, SAME, 100, 0, WELL}, {60, CHANGED, 100, 90000, WELL}}},
	{"a flood follows the last client",
	 1,
	 {{60, SAME, 100, 0, WELL}, {60, CHANGED, 0, 90000, WELL}}},
	{"a filter ends an answered flood",
	 1,
	 {{200000, SAME, 100, 0, WELL},
	  {3600, SAME, 9000, 0, WELL},
	  {60, CHANGED, 100, 8900, WELL}}},
	{"a filter ends a long flood of junk",
	 0.01,
	 {{5, SAME, 90, 0, WELL}, {600, SAME, 9000, 0, WELL}, {60, CHANGED, 90, 8910, WELL}}},
	{"a filter ends a flood on a rarely used service",
	 1,
	 {{100, SAME, 10, 0, WELL},
	  {9000, SAME, 0, 0, WELL},
	  {60, SAME, 9000, 0, WELL},
	  {60, CHANGED, 0, 9000, WELL}}},
	{"a filter drops the flood and the clients",
	 1,
	 {{600, SAME, 100, 0, WELL}, {60, SAME, 9000, 0, WELL}, {10, CHANGED, 0, 9000, PROBLEM}}},
	{"clients leave during a filtered flood",
	 1,
	 {{600, SAME, 100, 900, WELL}, {60, CHANGED, 10, 900, WELL}}},
	{"a scan of an idle service",
	 1,
	 {{60, SAME, 100, 0, WELL}, {90, SAME, 0, 0, WELL}, {60, CHANGED, 0, 50, WELL}}},
	{"a scan long after the change",
	 1,
	 {{60, SAME, 100, 0, WELL}, {60, CHANGED, 100, 0, WELL}, {60, SAME, 0, 50, WELL}}},
};

static void play(const struct story *story)
{
	struct drops_record record = {0};
	uint64_t now_ms = 0;
	bool was_problem = false;

	for (const struct phase *p = story->phase; p->seconds; p++) {
		for (unsigned int second = 0; second < p->seconds; second++) {
			struct drops_sample s = {
				p->passed_pps, p->dropped_pps, story->answered_share,
				p->rules == CHANGING || (p->rules == CHANGED && !second)};
			bool is_problem;

			now_ms += 1000;
			is_problem = verdict_drops(&record, &s, now_ms);
			if (is_problem != (p->want == PROBLEM) &&
			    (is_problem != was_problem || second >= SETTLE_S))
				fail_msg("%s: wrong verdict in second %u of phase %td", story->name,
					 second, p - story->phase);
			was_problem = is_problem;
		}
	}
}

static void test_drops_are_a_problem_only_if_they_take_served_traffic(void **state)
{
	(void)state;
	for (size_t i = 0; i < sizeof(stories) / sizeof(*stories); i++)
		play(&stories[i]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_drops_are_a_problem_only_if_they_take_served_traffic),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
