/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/route/problems.h - the problems that follow from a view and its routes. Pure.
 *
 * Without memory, some problems are not found.
 */
#ifndef EDGE_ROUTE_PROBLEMS_H
#define EDGE_ROUTE_PROBLEMS_H

#include "edge/model/problem.h"
#include "edge/route/route.h"

/* Does the i-th entry have ports without a usable backend? A shadowed entry has none. */
bool route_is_unserved(const struct route_view *v, const struct route_plan *r, size_t i);
/* Adds the problems of services, VIPs, shared addresses and older nodes. */
void route_problems(const struct route_view *v, const struct route_plan *r, struct problem_list *p);
/* Adds the services whose filters admit no client. It sorts a copy of the filters. */
void route_filter_problems(const struct route_view *v, const struct model_filter *const *filter,
			   size_t count, struct problem_list *p);

#endif
