/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/route/yield.h - gives an idle standby or region some of the new flows of backends that are in doubt. PURE.
 *
 * A backend asks for this with route_backend.yield_pct, to be compared or to be tried again with few clients.
 * Its flows go where they would go if it failed. A tier yields only if all of its used backends ask, because
 * one that does not ask is already there to be compared with.
 */
#ifndef EDGE_ROUTE_YIELD_H
#define EDGE_ROUTE_YIELD_H

#include "edge/route/route.h"

/* Changes the weights that route_share() has set. */
void route_yield(const struct route_view *view, struct route_entry *e);

#endif
