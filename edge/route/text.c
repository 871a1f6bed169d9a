/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Why a backend is used, or not, as operators read it. */
#include <stdio.h>
#include <string.h>

#include "edge/route/route.h"

const char *route_why_text(enum route_why w)
{
	switch (w) {
	case ROUTE_USED:
		return "used";
	case ROUTE_FARTHER_TIER:
		return "a nearer region serves";
	case ROUTE_STANDBY:
		return "standby: an ordinary backend is usable";
	case ROUTE_CUT:
		return "this node's tunnel to it is broken";
	case ROUTE_UNHEALTHY:
		return "its check fails";
	case ROUTE_UNCHECKED:
		return "not checked yet";
	case ROUTE_DRAINING:
		return "draining";
	case ROUTE_OVERRIDDEN:
		return "drained by an override";
	case ROUTE_NODE_DOWN:
		return "its node is down";
	case ROUTE_NO_FORWARDER:
		return "its node has no forwarder";
	case ROUTE_NO_SHARES:
		return "its node is too old for shared addresses";
	case ROUTE_OTHER_FAMILY:
		return "other address family";
	case ROUTE_PORT_OVERFLOW:
		return "the service's port range does not fit above its port";
	}
	return "?";
}

static const struct {
	const char *name, *cause;
} factors[ROUTE_FACTORS] = {
	[ROUTE_BY_DIAL] = {"dial", "dial"},
	[ROUTE_BY_OVERFLOW] = {"overflow", "overflow, it is full"},
	[ROUTE_BY_SPILL] = {"spill", "spill, too few are usable"},
	[ROUTE_BY_PANIC] = {"panic", "too few pass"},
	[ROUTE_BY_SLOW_START] = {"slow_start", "trial after a fault, or slow start"},
	[ROUTE_BY_NODE] = {"gray_node", "its node is gray"},
	[ROUTE_BY_REPORT] = {"reported", "its check reports that"},
	[ROUTE_BY_LOAD] = {"load", "it is slow or busy"},
};

const char *route_factor_name(enum route_factor f)
{
	return factors[f].name;
}

static const char *role_text(const struct route_view *view, const struct route_choice *c)
{
	const struct route_backend *b = &view->backend[c->backend_idx];

	if (c->is_paused)
		return "on trial; gets no new flows while a client waits";
	if (c->why == ROUTE_FARTHER_TIER && memchr(c->cut_pct, 100, sizeof(c->cut_pct)))
		return "not used";
	if (c->why == ROUTE_UNHEALTHY && (b->is_faulty || !b->backend.is_checked))
		return "ejected";
	if (c->why == ROUTE_CUT && !route_node_of(view, c)->is_cut)
		return route_node_of(view, c)->is_narrow
			       ? "this node's tunnel to it loses large packets"
			       : "its node has just joined";
	if (c->why != ROUTE_USED)
		return c->weight ? "its node is down; tried as a last resort"
				 : route_why_text(c->why);
	if (c->is_panic)
		return "used in panic";
	return route_is_standby(view, c) ? "used as a standby" : "used";
}

/* All clauses together are shorter than the buffer. */
const char *route_use_text(const struct route_view *view, const struct route_entry *e,
			   const struct route_choice *c, char buf[ROUTE_USE_TEXT_MAX])
{
	struct route_factors f = route_factors(view, e, c);
	uint32_t max_conns = view->backend[c->backend_idx].backend.intake.max_conns;
	char *first = stpcpy(buf, role_text(view, c)), *at = first, *end = buf + ROUTE_USE_TEXT_MAX;

	for (size_t i = ROUTE_REGION_FACTORS; i < ROUTE_FACTORS; i++)
		if (f.pct[i] != 100)
			at += snprintf(at, (size_t)(end - at), "%s with %u %% of its weight: %s",
				       at == first ? "" : ";", f.pct[i], factors[i].cause);
	if (c->yield_pct)
		at += snprintf(at, (size_t)(end - at), "; passes on %u %% while in doubt",
			       c->yield_pct);
	if (c->why == ROUTE_USED && max_conns)
		at += snprintf(at, (size_t)(end - at), "; passes flows on while %u are open",
			       max_conns);
	if (c->why == ROUTE_USED && c->tier > e->first_tier)
		at = stpcpy(at, "; takes flows from nearer backends");
	for (size_t i = 0; i < ROUTE_REGION_FACTORS; i++)
		if (f.pct[i] != 100)
			at += snprintf(at, (size_t)(end - at), "; its region keeps %u %% (%s)",
				       f.pct[i], factors[i].cause);
	if (c->why == ROUTE_USED && e->has_rest)
		snprintf(at, (size_t)(end - at), "; also gets flows that no region takes");
	return buf;
}

const char *route_state_text(enum gossip_state s)
{
	static const char *const text[] = {"alive", "headless", "suspect", "dead", "left"};

	return s <= GOSSIP_LEFT ? text[s] : "?";
}

const char *route_health_text(enum model_health_state s)
{
	static const char *const text[] = {"unknown", "passing", "failing"};

	return s <= MODEL_HEALTH_FAILING ? text[s] : "?";
}
