/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Drafts the entries of one service in one family: which backends are usable, and how large the table is. */
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "edge/model/ports.h"
#include "edge/model/share.h"
#include "edge/route/internal.h"
#include "edge/route/panic.h"
#include "edge/route/weights.h"
#include "edge/route/yield.h"

/* If more of a table is unreachable, DP_SUBST_TRIES other rows too often hold no substitute. */
#define CUT_MAX_PCT 85

static int backend_name_cmp(const struct route_view *view, size_t ia, size_t ib)
{
	const struct route_backend *a = &view->backend[ia], *b = &view->backend[ib];
	int rc = node_id_cmp(&view->node[a->node_idx].id, &view->node[b->node_idx].id);

	if (!rc)
		rc = memcmp(a->backend.addr.b, b->backend.addr.b, sizeof(a->backend.addr.b));
	return rc ? rc : (int)a->backend.port - (int)b->backend.port;
}

int route_backend_cmp(const void *pa, const void *pb, void *arg)
{
	size_t a = *(const size_t *)pa, b = *(const size_t *)pb;
	const struct route_view *view = arg;
	int rc = strcmp(view->backend[a].backend.service, view->backend[b].backend.service);

	return rc ? rc : backend_name_cmp(view, a, b);
}

static int choice_cmp(const void *pa, const void *pb, void *arg)
{
	const struct route_choice *a = pa, *b = pb;

	if (a->tier != b->tier)
		return a->tier < b->tier ? -1 : 1;
	return backend_name_cmp(arg, a->backend_idx, b->backend_idx);
}

static bool has_overflow(const struct route_backend *b, const struct model_service *s)
{
	struct model_backend m = {.port = b->backend.port, .ports = b->backend.ports};

	if (b->backend.is_portless)
		m = route_backend_model(b);
	return model_backend_ports(&m, s).has_overflow;
}

static enum route_why judge(const struct route_view *view, const struct route_entry *e,
			    const struct route_backend *b)
{
	const struct model_service *s = &view->service[e->service_idx];
	const struct route_node *n = &view->node[b->node_idx];

	if (ip_is_v4(&b->backend.addr) != (e->family == 4))
		return ROUTE_OTHER_FAMILY;
	if (has_overflow(b, s))
		return ROUTE_PORT_OVERFLOW;
	if (!route_node_is_up(n) && (!e->is_last_resort || route_node_is_gone(n)))
		return ROUTE_NODE_DOWN;
	if (!n->node.has_forwarder)
		return ROUTE_NO_FORWARDER;
	if (!n->node.knows_shares && model_service_is_only_shared(s, e->family))
		return ROUTE_NO_SHARES;
	/* Drained on its own node, it has both. */
	if (b->backend.is_draining && !(b->backend.intake.is_terminating && e->uses_terminating))
		return ROUTE_DRAINING;
	if (b->is_overridden)
		return ROUTE_OVERRIDDEN;
	if (route_backend_is_good(b))
		return ROUTE_USED;
	return b->health == MODEL_HEALTH_UNKNOWN ? ROUTE_UNCHECKED : ROUTE_UNHEALTHY;
}

/* See "Class" in the header. The choices are sorted by tier. */
static uint8_t class_of(struct route_work *w, const struct route_entry *e)
{
	const struct model_policy *policy = &w->view->service[e->service_idx].policy;
	/* A dial or an overflow never resizes a table, because there may be no room for a larger one. */
	bool is_shared = policy->spill_pct != 0; /* several tiers may share a table */
	uint32_t asked = policy->rows;
	uint8_t class = 0, wanted;
	size_t known = 0, n = 0;

	for (uint8_t k = 0; asked && k < DP_SIZE_CLASSES; k++)
		if (maglev_size(k) == asked)
			return k;
	for (size_t i = 0; i < e->choice_count; i++) {
		const struct route_choice *c = &e->choice[i];
		uint16_t weight = w->view->backend[c->backend_idx].backend.weight;

		if (c->why != ROUTE_OTHER_FAMILY && c->why != ROUTE_PORT_OVERFLOW) {
			known++;
			w->weight[n++] = weight ? weight : 1;
		}
		if (i + 1 < e->choice_count && (is_shared || c->tier == e->choice[i + 1].tier))
			continue;
		wanted = maglev_class(w->weight, n);
		if (wanted > class)
			class = wanted;
		n = 0;
	}
	return known == 1 ? MAGLEV_CLASS_ALONE : class;
}

static uint32_t tier_of(const struct route_work *w, size_t service_idx, size_t node_idx)
{
	uint32_t tier = w->tier[node_idx];

	if (!w->view->service[service_idx].policy.is_local)
		return tier;
	return node_id_cmp(&w->view->node[node_idx].id, &w->view->self) ? tier + 1 : 0;
}

/* An entry of service s in a family: choices, not rows yet. begin_entry(), add_choice() for each backend, end_entry(). */
static struct route_entry *begin_entry(struct route_work *w, size_t s, uint8_t family,
				       struct ip_port_range part)
{
	struct route_entry *e = &w->entry[w->entry_count++];

	*e = (struct route_entry){
		.service_idx = s,
		.family = family,
		.part = part,
		.served = part,
		.port_lo = part.lo ? part.lo : model_service_port_lo(&w->view->service[s]),
		.is_shadowed = w->claims.shadowed &&
			       (w->claims.shadowed[s] &
				(family == 4 ? ROUTE_SHADOWED_V4 : ROUTE_SHADOWED_V6)),
		.choice = w->choice + w->choice_count,
	};
	return e;
}

static void add_choice(const struct route_work *w, struct route_entry *e, size_t backend_idx)
{
	const struct route_backend *b = &w->view->backend[backend_idx];

	e->choice[e->choice_count++] = (struct route_choice){
		.backend_idx = backend_idx,
		.tier = tier_of(w, e->service_idx, b->node_idx),
		.why = judge(w->view, e, b),
	};
}

/* Shares the table as if the nodes that fell silent last were up. A node that was lost earlier would take their packets. */
static void use_last_resort(const struct route_view *view, struct route_entry *e)
{
	struct route_choice *c, *end = e->choice + e->choice_count;
	uint64_t last_ms = 0;

	e->is_last_resort = true;
	for (c = e->choice; c < end; c++) {
		c->why = judge(view, e, &view->backend[c->backend_idx]);
		if (c->why == ROUTE_USED && route_node_of(view, c)->lost_ms > last_ms)
			last_ms = route_node_of(view, c)->lost_ms;
	}
	for (c = e->choice; c < end; c++)
		if (c->why == ROUTE_USED &&
		    route_node_of(view, c)->lost_ms + ROUTE_NOTICE_MS < last_ms)
			c->why = ROUTE_NODE_DOWN;
	e->panic_pct = (uint8_t)route_panic(view, e);
	route_share(view, e);
	for (c = e->choice; c < end; c++)
		if (c->why != ROUTE_OTHER_FAMILY && c->why != ROUTE_PORT_OVERFLOW &&
		    !route_node_is_up(route_node_of(view, c)))
			c->why = ROUTE_NODE_DOWN;
}

/* A higher rank is worse. A narrow tunnel still carries small packets, and an untried one may carry all. */
static unsigned int tunnel_rank(const struct route_node *n)
{
	return n->is_cut ? 2 : n->is_narrow || n->is_untried;
}

static unsigned int best_tunnel_rank(const struct route_view *view, const struct route_entry *e)
{
	unsigned int best = UINT_MAX;

	for (const struct route_choice *c = e->choice; best && c < e->choice + e->choice_count; c++)
		if (route_why_is_usable(c->why) && !c->is_panic)
			best = MIN(best, tunnel_rank(route_node_of(view, c)));
	return best;
}

/* See "Fallback" in the header. */
static void avoid_cut_nodes(const struct route_view *view, struct route_entry *e)
{
	struct route_choice *c, *end = e->choice + e->choice_count;
	uint64_t avoided_weight = 0, cut_weight = 0, lost_ms = 0;
	unsigned int best = best_tunnel_rank(view, e);

	for (c = e->choice; c < end; c++) {
		const struct route_node *n = route_node_of(view, c);

		if (tunnel_rank(n) > best)
			avoided_weight += c->weight;
		if (n->is_cut && c->weight) {
			cut_weight += c->weight;
			lost_ms = MAX(lost_ms, n->lost_ms);
		}
	}
	if (100 * avoided_weight <= CUT_MAX_PCT * e->weight_sum)
		return;
	e->is_fallback = true;
	e->lost_ms = cut_weight == e->weight_sum ? lost_ms : 0;
	for (c = e->choice; c < end; c++) {
		c->is_panic = false;
		c->overflow_pct = 0;
		c->why = judge(view, e, &view->backend[c->backend_idx]);
		if (c->why == ROUTE_USED && tunnel_rank(route_node_of(view, c)) > best)
			c->why = ROUTE_CUT;
	}
	route_share(view, e);
}

/* Kubernetes sends new flows to terminating pods while a Service has no others. */
static void use_terminating(const struct route_view *view, struct route_entry *e)
{
	struct route_choice *c, *end = e->choice + e->choice_count;

	for (c = e->choice; c < end; c++) {
		const struct route_backend *b = &view->backend[c->backend_idx];

		if (c->why != ROUTE_DRAINING || !b->backend.intake.is_terminating)
			continue;
		e->uses_terminating = true;
		c->why = judge(view, e, b);
	}
	if (e->uses_terminating)
		route_share(view, e);
}

static void end_entry(struct route_work *w, struct route_entry *e)
{
	const struct route_view *view = w->view;

	w->choice_count += e->choice_count;
	qsort_r(e->choice, e->choice_count, sizeof(*e->choice), choice_cmp, (void *)view);
	uint8_t size_class = class_of(w, e);

	for (size_t i = 0; i < e->choice_count && !e->full_rows; i++)
		if (e->choice[i].why != ROUTE_OTHER_FAMILY)
			e->full_rows = maglev_size(size_class);
	if (view->is_sizing)
		return;
	e->panic_pct = (uint8_t)route_panic(view, e);
	route_share(view, e);
	if (!e->used_count)
		use_terminating(view, e);
	avoid_cut_nodes(view, e);
	route_yield(view, e);
	if (!e->used_count)
		use_last_resort(view, e);
	if (e->used_count) {
		e->size_class = size_class;
		e->row_count = maglev_size(e->size_class);
		/* At a fixed size, plain Maglev moves fewer rows. */
		e->is_refined = w->can_refine && !view->service[e->service_idx].policy.rows;
	}
}

int route_part_cmp(const void *pa, const void *pb)
{
	const struct ip_port_range *a = pa, *b = pb;

	return a->lo != b->lo ? (int)a->lo - (int)b->lo : (int)a->hi - (int)b->hi;
}

/* The entries of service s in a family: the whole, then its parts. */
void route_add_parts(struct route_work *w, size_t s, uint8_t family, size_t from, size_t to)
{
	static const struct ip_port_range whole;
	struct route_entry *e = begin_entry(w, s, family, whole);
	size_t n = 0, same;
	uint32_t next = 1; /* lowest port that no part has yet */

	for (size_t i = from; i < to; i++) {
		const struct model_brief *b = &w->view->backend[w->backend[i]].backend;

		if (b->ports.lo && ip_is_v4(&b->addr) == (family == 4))
			w->part[n++] = (struct route_part){b->ports, w->backend[i]};
		else /* what is of the other family is shown with the whole service */
			add_choice(w, e, w->backend[i]);
	}
	end_entry(w, e);
	qsort(w->part, n, sizeof(*w->part), route_part_cmp);
	for (size_t i = 0; i < n; i = same) {
		e = begin_entry(w, s, family, w->part[i].ports);
		for (same = i; same < n && !route_part_cmp(&w->part[i], &w->part[same]); same++)
			add_choice(w, e, w->part[same].backend_idx);
		end_entry(w, e);
		/* What lies below `next` and not below this part is a lower part's. */
		if (next > e->part.hi)
			e->served = (struct ip_port_range){1, 0};
		else if (next > e->part.lo)
			e->served.lo = (uint16_t)next;
		if (next <= e->part.hi)
			next = e->part.hi + 1u;
	}
}
