/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/prober/return_path.h"

#define RETEST_MS 5000U	  /* a failed retest delays the connections of one tick by a second */
#define FORGET_MS 600000U /* without a new connection, the lane may belong to another service */

struct dp_return_ways return_path_step(struct return_path *r, const struct return_path_facts *facts,
				       uint64_t now_ms)
{
	const struct dp_return_marks *marks = &facts->marks;
	uint32_t by_edge = facts->replies_by_edge | (marks->passed_by_edge & r->suspected);
	struct dp_return_ways ways = {.replies_by_edge = by_edge & ~marks->passed_direct};
	uint32_t tested = marks->sent_direct | ~r->suspected;

	r->suspected = ways.replies_by_edge | facts->stopped;
	for (uint32_t lanes = r->suspected; lanes; lanes &= lanes - 1) {
		uint32_t *tested_ms = &r->tested_ms[__builtin_ctz(lanes)];
		uint32_t bit = lanes & -lanes;

		if (tested & bit)
			*tested_ms = (uint32_t)now_ms;
		if ((uint32_t)now_ms - *tested_ms < RETEST_MS)
			ways.syn_acks_by_edge |= bit;
		if ((uint32_t)now_ms - *tested_ms > FORGET_MS)
			ways.replies_by_edge &= ~bit;
	}
	return ways;
}
