/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/route/majority.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static void test_majority_when_nodes_are_silent_then_decides_waits_and_removals(void **state)
{
	/* Alive, dead, suspect, left, or alive with a cut tunnel. The first node removes the second. */
	static const struct {
		const char *nodes;
		bool is_successor, is_minority, may_remove;
	} rows[] = {
		{"ad", false, false, true},    {"ad", true, false, true},
		{"ada", false, false, true},   {"add", false, true, false},
		{"ads", false, false, false},  {"adc", false, false, false},
		{"adl", false, false, true},   {"ald", false, false, false},
		{"adda", false, false, false}, {"addaa", false, false, true},
		{"addaa", true, false, false}, {"addda", false, true, false},
	};
	static const enum gossip_state states[] = {['a'] = GOSSIP_ALIVE,
						   ['c'] = GOSSIP_ALIVE,
						   ['d'] = GOSSIP_DEAD,
						   ['l'] = GOSSIP_LEFT,
						   ['s'] = GOSSIP_SUSPECT};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct route_node node[5] = {0};
		struct route_view v = {.node = node, .node_count = strlen(rows[i].nodes)};
		struct err e = {0};

		for (size_t k = 0; k < v.node_count; k++) {
			node[k].id.b[0] = (uint8_t)k;
			node[k].state = states[(uint8_t)rows[i].nodes[k]];
			node[k].is_cut = rows[i].nodes[k] == 'c';
		}
		if (route_is_minority(route_heard_of(&v)) != rows[i].is_minority ||
		    (route_may_remove(&v,
				      (struct route_removal){node[1].id, rows[i].is_successor, 0},
				      &e) == 0) != rows[i].may_remove)
			fail_msg("row %zu: %s", i, rows[i].nodes);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_majority_when_nodes_are_silent_then_decides_waits_and_removals),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
