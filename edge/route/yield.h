/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/route/yield.h - gives an idle standby, region or sibling some of the new flows of backends that are in doubt. PURE.
 *
 * A backend asks for this with route_backend.yield_pct, to be compared or to be tried again with few clients.
 * Its flows go where they would go if it failed. A used backend of the same tier that does not ask is already there to be
 * compared with. The tier therefore yields only if such backends have far less of its weight than is asked for.
 * With hash=source, a backend on trial gets no rows at all while one of its clients waits.
 */
#ifndef EDGE_ROUTE_YIELD_H
#define EDGE_ROUTE_YIELD_H

#include "edge/route/route.h"

/* The odds of the other backends may be so many times lower than asked for, so that ordinary weights move no flows. */
#define ROUTE_YIELD_TOLERANCE 3u

/* Do the weights give the others too few flows, if the asking backends want them to have `pct`? */
static inline bool route_needs_yield(uint64_t asking, uint64_t others, uint8_t pct)
{
	return asking * pct > ROUTE_YIELD_TOLERANCE * others * (100u - pct);
}

/* Changes the weights that route_share() has set. */
void route_yield(const struct route_view *view, struct route_entry *e);

#endif
