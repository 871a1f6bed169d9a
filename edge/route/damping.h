/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/route/damping.h - decides when an announced route follows a change. Pure.
 *
 * Damping only ever chooses the worse metric, so it takes no announcement away. Times are monotonic.
 */
#ifndef EDGE_ROUTE_DAMPING_H
#define EDGE_ROUTE_DAMPING_H

#include <stdbool.h>
#include <stdint.h>

#define DAMPING_FAILURES 3    /* a route flaps from this failure on */
#define DAMPING_CALM_MS 30000 /* after this time without a change, its failures are forgotten */
#define DAMPING_LEAVE_MS 5000 /* routers get this time to find another path before a withdrawal */

enum route_offer { OFFER_NONE, OFFER_LAST_RESORT, OFFER_NORMAL };
/* Why an offer is less than normal. */
enum offer_cause {
	OFFER_BY_ORDER,	  /* an operator has drained or removed backends */
	OFFER_BY_FAILURE, /* backends are unhealthy, or this edge does not reach some nodes */
	OFFER_BY_DRAIN,	  /* this edge still works, and can hand its clients over */
};

/* Of one route. It starts zeroed. */
struct route_damping {
	enum route_offer wanted, offer; /* while they differ, the offer depends on the time */
	unsigned int failures;
	uint64_t changed_ms; /* of `wanted` */
};

void route_damp(struct route_damping *d, enum route_offer wanted, enum offer_cause cause,
		uint64_t now_ms);

#endif
