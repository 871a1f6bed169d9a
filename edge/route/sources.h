/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/route/sources.h - whether filters leave a service any client, by the rules of bpf/edge/dp_gate.h. PURE. */
#ifndef EDGE_ROUTE_SOURCES_H
#define EDGE_ROUTE_SOURCES_H

#include "edge/model/model.h"

struct route_sources {
	struct route_source {
		const struct model_filter *filter;
		size_t next_allow; /* the distance to the first allow filter from here on, or to the end */
	} * source;
	size_t count;
};

/* Prepares a list in which the caller has set each `filter`. O(n log n) */
void route_sources_index(struct route_sources *all);
bool route_sources_admit_any(const struct route_sources *all, const struct model_service *s,
			     uint8_t family);

#endif
