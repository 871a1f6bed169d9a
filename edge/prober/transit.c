/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/prober/transit.h"

#define STOPPED_TRIES 4U
#define STOPPED_MS                                                                                 \
	3000U /* from the first try to the last; a burst into a short outage proves nothing */
#define FORGET_MS 8000U /* after the last try, no client is failing */

/* A packet also proves all smaller sizes, because the receiver may have merged a small packet with larger ones. */
static uint32_t with_smaller_sizes(uint32_t lanes)
{
	for (uint32_t sizes = lanes & DP_LANES_OF_SIZES; sizes; sizes >>= 1)
		lanes |= sizes;
	return lanes;
}

void transit_judge(struct transit *t, const struct transit_facts *facts, uint64_t now_ms)
{
	uint32_t passed =
		facts->has_sizes ? with_smaller_sizes(facts->marks.passed) : facts->marks.passed;
	uint32_t lanes = t->waiting | facts->marks.tried, was_stopped = t->stopped;

	t->waiting = t->doubted = t->stopped = 0;
	for (; lanes; lanes &= lanes - 1) {
		struct transit_lane *l = &t->lane[__builtin_ctz(lanes)];
		uint32_t bit = lanes & -lanes;

		if ((uint32_t)now_ms - l->last_ms > FORGET_MS)
			l->tries = 0;
		if (facts->marks.tried & bit) {
			l->last_ms = (uint32_t)now_ms;
			if (!l->tries++)
				l->first_ms = l->last_ms;
		}
		if ((passed | facts->excused) & bit)
			l->tries = 0;
		t->waiting |= l->tries ? bit : 0;
		t->doubted |= l->tries > 1 ? bit : 0;
		if (l->tries >= STOPPED_TRIES &&
		    ((was_stopped & bit) ||
		     l->last_ms - l->first_ms >= STOPPED_MS + facts->delay_ms))
			t->stopped |= bit;
	}
}
