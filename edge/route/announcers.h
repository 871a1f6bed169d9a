/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/route/announcers.h - which edges announce a VIP, by their BGP records. PURE. */
#ifndef EDGE_ROUTE_ANNOUNCERS_H
#define EDGE_ROUTE_ANNOUNCERS_H

#include "edge/model/bgp.h"
#include "edge/model/problem.h"
#include "edge/route/route.h"

#define ANNOUNCER_OUTSIDE UINT8_MAX /* a result: the VIP is outside the edge's prefixes */

struct route_announcer {
	const struct route_node *node;
	bool has_record; /* never of an unheard node, whose results are therefore unknown */
	struct model_bgp bgp;
	struct model_bgp_run at;
	uint8_t result; /* enum model_export, for the last VIP */
};
struct route_announcers {
	struct route_announcer *edge;
	size_t count;
	size_t tally[EXPORT_ANNOUNCED + 1]; /* of the results */
	size_t unheard;			    /* those of the unknown edges that may be down */
};

/* Sets the results and the tally. VIPs must ascend. False: no edge may announce this one. O(edges) */
bool route_announcers_seek(struct route_announcers *all, const struct route_vip *vip);
void route_announcers_problems(struct route_announcers *all, const struct route_view *v,
			       struct problem_list *l);

#endif
