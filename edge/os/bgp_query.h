/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/os/bgp_query.h - asks BIRD or FRR for its sessions and exported routes.
 *
 * Cost      only exact prefixes are looked up, because a listing makes the daemon walk its whole table
 * Safety    BIRD's connection is restricted, and FRR's is never enabled. No text of the caller reaches the daemon
 * Threads   any; blocks for up to BGP_QUERY_MS
 */
#ifndef EDGE_OS_BGP_QUERY_H
#define EDGE_OS_BGP_QUERY_H

#include "edge/base/bgp.h"

#define BGP_QUERY_MS 1800

struct bgp_query {
	const char *path; /* FRR's ends in ".vty"; "" = the usual ones of this network namespace */
	struct ip_prefix asked[BGP_ASKED_MAX]; /* sorting saves lookups */
	size_t count;
	_Atomic bool is_cancelled;
	struct bgp_answer answer;
};
void bgp_query_run(struct bgp_query *q);

#endif
