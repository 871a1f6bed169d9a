/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/verdict/compare.h - decides whether a shortfall in a port's share of served flows is a fault. PURE.
 *
 * Either of two comparisons proves it:
 *   its past       the usual clients send their usual requests, and far fewer are served
 *   its siblings   they serve a far larger share of the same kind of flows
 *
 * If no sibling has such flows, the next candidate gets a few for some seconds. Junk fails there too, and proves nothing.
 */
#ifndef EDGE_VERDICT_COMPARE_H
#define EDGE_VERDICT_COMPARE_H

#include <netinet/in.h>

#include "edge/verdict/port.h"

#define VERDICT_YIELD_MAX_PCT 50

struct verdict_relation {
	bool is_near;	 /* in the same region */
	bool is_standby; /* it may be another application, such as a page that answers everything */
	bool is_light;	 /* its weight gives it too few flows for a comparison */
	bool has_limit;	 /* on its connections */
	bool is_unheard; /* its health record may be out of date */
	bool is_current; /* its release is known to publish all of model_comparison */
	bool is_unused;	 /* failing or drained */
};

/* Adds a sibling to p->sibling. */
void verdict_hear_sibling(struct verdict_port *p, size_t port_idx, const struct model_comparison *c,
			  struct verdict_relation relation);
/* Has a sibling shown that the service is not a one-way service? */
bool verdict_has_sibling_replied(const struct verdict_port *p);
/* Judges the port's history again, and begins a comparison with the siblings if one is due. */
void verdict_compare(struct verdict_port *p, uint64_t now_ms);
bool verdict_is_compared(const struct verdict_port *p, uint64_t now_ms);
/* Should an idle standby or region get a few flows now? */
bool verdict_wants_candidate(const struct verdict_port *p, uint64_t now_ms);
/* How many of its flows a backend then yields. */
uint8_t verdict_yield_pct(float flows_per_s);
/* An estimate of the share of the port's flows that a candidate gets now. */
float verdict_yielded_share(const struct verdict_port *p, uint64_t now_ms);

/* May the port get other kinds of flows than its siblings? A full sibling selects its flows, and pinned clients differ. */
bool verdict_may_get_other_flows(const struct verdict_port *p);
bool verdict_is_below_past(const struct verdict_port *p);
bool verdict_is_below_siblings(const struct verdict_port *p);
static inline bool verdict_falls_short(const struct verdict_port *p)
{
	return verdict_is_below_past(p) || verdict_is_below_siblings(p);
}
static inline bool verdict_shortfall_has_refusals(const struct verdict_port *p)
{
	return p->past.refused_ms >= p->share.since_ms;
}
/* This proves nothing by itself, but a stalled queue of connections then does. */
static inline bool verdict_serves_no_connection(const struct verdict_port *p)
{
	return p->l4_proto == IPPROTO_TCP && p->share.has_fallen && p->share.is_lasting &&
	       !p->share.served;
}
/* Could junk and a lull in clients explain the shortfall? Junk would fail the trials too, so such a fault must expire. */
bool verdict_is_tentative(const struct verdict_port *p);
/* Does a sibling do better than the faulty port, or might one that has had no flows? */
bool verdict_has_alternative(const struct verdict_port *p, uint64_t now_ms);

#endif
