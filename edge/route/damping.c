/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/route/damping.h"

void route_damp(struct route_damping *d, enum route_offer wanted, enum offer_cause cause,
		uint64_t now_ms)
{
	bool is_held;

	if (cause == OFFER_BY_DRAIN || now_ms >= d->changed_ms + DAMPING_CALM_MS)
		d->failures = 0;
	if (wanted != d->wanted) {
		d->failures += d->wanted == OFFER_NORMAL && cause == OFFER_BY_FAILURE;
		d->wanted = wanted;
		d->changed_ms = now_ms;
	}
	is_held = d->failures >= DAMPING_FAILURES;
	if (wanted == OFFER_NONE)
		is_held = (is_held || cause == OFFER_BY_DRAIN) && d->offer != OFFER_NONE &&
			  now_ms < d->changed_ms + DAMPING_LEAVE_MS;
	d->offer = is_held ? OFFER_LAST_RESORT : wanted;
}
