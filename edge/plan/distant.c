/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Lets rows forget the earlier owners in other regions that have listed their flows. edge/plan/plan.h has the rules. */
#include <netinet/in.h>
#include <sys/param.h>

#include "bpf/abi/dp_hash.h"
#include "edge/plan/internal.h"

#define FIRST_ASK_MS 200  /* the region's other edges follow a change within this time */
#define ASK_AGAIN_MS 1000 /* plus a quarter of the time since the change */
/* An edge that begins to announce attracts clients that have flows in other regions, and that begin more until they arrive. */
#define ARRIVAL_MS                                                                                 \
	30000 /* the default interval between two BGP advertisements (RFC 4271, section 10) */
#define ASK_ARRIVAL_MS 500 /* the interval until then */
#define ASK_OFTEN_MS 5000  /* the longest one afterwards */

/* A SYN starts a search only with hash=source. */
static bool searches_for_new_flows(const struct model_service *s)
{
	for (size_t i = 0; s->hash != DP_HASH_PACKET && i < s->port_count; i++)
		if (s->port[i].l4_proto != IPPROTO_TCP || s->hash == DP_HASH_SOURCE)
			return true;
	return false;
}

bool plan_uses_lists(const struct route_view *view)
{
	for (size_t i = 0; i < view->service_count; i++)
		if (searches_for_new_flows(&view->service[i]))
			return true;
	return false;
}

static bool has_distant_owner(const struct route_entry *e)
{
	return e->used_count > e->near_count;
}

bool plan_is_distant(const struct route_view *view, const struct route_entry *e,
		     const struct route_choice *c, uint32_t nodes)
{
	struct plan_loser loser = plan_loser_of(view, &view->backend[c->backend_idx]);

	if (c->why == ROUTE_OTHER_FAMILY || !loser.bits || (loser.bits & ~nodes))
		return false;
	return loser.is_near ? !e->near_count || has_distant_owner(e)
			     : searches_for_new_flows(&view->service[e->service_idx]);
}

/* Those of the nodes that are in this region, and still serve flows whose rows have moved to other regions. */
static uint32_t left_behind(const struct route_view *view, const struct route_entry *e,
			    uint32_t nodes)
{
	uint32_t left = 0;

	for (const struct route_choice *c = e->choice; nodes && c < e->choice + e->choice_count;
	     c++) {
		struct plan_loser loser = plan_loser_of(view, &view->backend[c->backend_idx]);

		if (loser.is_near && plan_is_distant(view, e, c, nodes))
			left |= loser.bits;
	}
	return left;
}

static bool has_distant(const struct route_view *view, const struct route_entry *e, uint32_t nodes)
{
	for (size_t i = 0; nodes && i < e->choice_count; i++)
		if (!route_is_near(view, route_node_of(view, &e->choice[i])) &&
		    plan_is_distant(view, e, &e->choice[i], nodes))
			return true;
	return false;
}

static uint32_t reached_nodes(const struct plan_work *w, const struct route_entry *e,
			      uint32_t nodes)
{
	uint32_t reached = 0;

	for (const struct route_choice *c = e->choice; nodes && c < e->choice + e->choice_count;
	     c++) {
		const struct route_node *n = route_node_of(w->view, c);

		if (!route_is_near(w->view, n) && plan_is_distant(w->view, e, c, nodes) &&
		    route_node_is_reached(n))
			reached |= dp_former_bits(plan_node_num(&n->id));
	}
	return reached;
}

static bool spans_regions(const struct plan_work *w, const struct route_entry *e)
{
	for (size_t i = 0; i < e->choice_count; i++)
		if (!route_is_near(w->view, route_node_of(w->view, &e->choice[i])))
			return true;
	return false;
}

static uint32_t sought_nodes(const struct plan_work *w, const struct route_entry *e,
			     const struct plan_svc_ent *svc)
{
	uint32_t sought = 0;

	if (svc->forget_ms == UINT64_MAX || !spans_regions(w, e))
		return 0;
	for (uint32_t i = 0; i < svc->rows->count; i++) {
		union plan_row r = plan_row_at(svc->rows, i);

		sought |= r.row.formers | plan_loser_at(w, r.row.prev).bits;
	}
	return sought;
}

static bool is_shifting(const struct plan_distant *d, uint64_t now_ms)
{
	return d->shift.begun_ms && now_ms < d->shift.begun_ms + ARRIVAL_MS;
}

static bool needs_lists(const struct plan_distant *d, uint64_t now_ms)
{
	return d->is_any_named || d->listed || is_shifting(d, now_ms);
}

void plan_distant_expect(struct plan_state *s, uint32_t nodes, uint64_t now_ms)
{
	for (size_t i = 0; i < s->svc_count; i++) {
		struct plan_distant *d = &s->svc[i].distant;

		if (!d->changed_ms)
			continue; /* the service has no table, or has hash=packet */
		d->shift.nodes = nodes | (is_shifting(d, now_ms) ? d->shift.nodes : 0);
		d->shift.begun_ms = d->changed_ms = d->ask_ms = now_ms;
	}
}

/* A full backend hands flows over to nodes that no row names. */
static bool has_limit(const struct route_view *view, const struct route_entry *e)
{
	for (const struct route_choice *c = e->choice; c < e->choice + e->choice_count; c++)
		if (view->backend[c->backend_idx].backend.intake.max_conns)
			return true;
	return false;
}

void plan_distant_follow(const struct plan_work *w, const struct route_entry *e,
			 const struct plan_svc_ent *old, struct plan_svc_ent *next)
{
	struct plan_distant *d = &next->distant;
	uint32_t reached, left;

	if (!next->rows || w->view->service[e->service_idx].hash == DP_HASH_PACKET)
		return;
	if (old && old->rows == next->rows && old->distant.changed_ms) {
		*d = old->distant;
		d->is_answered = false;
	} else {
		*d = (struct plan_distant){.sought = sought_nodes(w, e, next),
					   .listed = old ? old->distant.listed : 0,
					   .changed_ms = w->now_ms};
		if (old)
			d->shift = old->distant.shift;
		d->listed |= left_behind(w->view, e, d->sought);
		/* The new flows of a table without an owner in this region depend on other regions anyway. */
		if (!e->near_count)
			d->sought = 0;
	}
	d->is_any_named = has_distant(w->view, e, d->sought);
	if (has_limit(w->view, e) && e->near_count && has_distant_owner(e))
		d->listed |= left_behind(w->view, e, UINT32_MAX);
	left = left_behind(w->view, e, d->listed);
	d->is_waiting = d->listed && !left && (next->value.flags & DP_SVC_UDP_STAY) &&
			!has_distant(w->view, e, d->listed | d->sought) &&
			route_entry_has_node(w->view, e, route_node_is_silent);
	d->has_lists |= d->is_waiting && old && old->distant.has_lists;
	if (d->is_waiting || left || has_distant(w->view, e, d->listed))
		next->value.flags |= DP_SVC_DISTANT;
	else
		d->listed = 0;
	if (left)
		next->value.flags |= DP_SVC_LEFT;
	if (d->has_lists && d->listed && !has_distant_owner(e))
		next->value.flags |= DP_SVC_LISTED;
	if (!needs_lists(d, w->now_ms))
		d->ask_ms = 0;
	else if (!d->ask_ms)
		d->ask_ms = w->now_ms + FIRST_ASK_MS;
	/* New flows visit a node again as soon as it is back, and its path may flap. */
	reached = reached_nodes(w, e, d->sought);
	if (reached & ~d->reached)
		d->ask_ms = MIN(d->ask_ms, w->now_ms + FIRST_ASK_MS);
	d->reached = reached;
}

void plan_distant_forget(const struct plan_work *w, const struct route_entry *e, uint32_t unlisted,
			 union plan_row *r)
{
	struct plan_loser prev = plan_loser_at(w, r->row.prev);
	uint32_t kept = 0;

	if (r->past.prev_s == PLAN_WHILE_CUT)
		return; /* flows still begin on the substitute */
	if (!prev.is_near && (prev.bits & ~unlisted))
		r->row.prev = 0;
	if (!r->row.formers)
		return;
	for (const struct route_choice *c = e->choice; c < e->choice + e->choice_count; c++) {
		const struct route_node *n = route_node_of(w->view, c);
		uint32_t bits = dp_former_bits(plan_node_num(&n->id));

		if (!(bits & ~r->row.formers) && (!(bits & ~unlisted) || route_is_near(w->view, n)))
			kept |= bits;
	}
	r->row.formers = kept;
}

bool plan_distant_is_due(const struct plan_state *s, uint64_t now_ms)
{
	for (size_t i = 0; i < s->svc_count; i++)
		if (s->svc[i].distant.ask_ms && s->svc[i].distant.ask_ms <= now_ms)
			return true;
	return false;
}

struct plan_question plan_distant_ask(struct plan_state *s, const struct route_view *view,
				      const struct route_entry *e, uint64_t now_ms,
				      uint64_t announced_ms)
{
	const struct model_service *service = &view->service[e->service_idx];
	const struct plan_svc_ent *svc =
		plan_find_svc(s, &(struct plan_svc_key){service->name, e->family, e->part});
	struct plan_distant *d = svc ? &s->svc[svc - s->svc].distant : NULL;
	struct plan_question q = {0};
	uint64_t wait_ms, begun_ms;

	if (!d)
		return q;
	if (!needs_lists(d, now_ms))
		d->ask_ms = 0;
	d->is_asked = d->ask_ms && d->ask_ms <= now_ms;
	if (!d->is_asked)
		return q;
	/* A worker needs its edges' lists to know which flows wait for a suspect node. */
	if (!announced_ms && (svc->value.flags & DP_SVC_UDP_STAY))
		announced_ms = UINT64_MAX;
	wait_ms = ASK_AGAIN_MS + (now_ms - d->changed_ms) / 4;
	begun_ms = announced_ms == UINT64_MAX ? d->changed_ms : announced_ms;
	q.is_arrival = announced_ms && d->is_any_named && now_ms < begun_ms + ARRIVAL_MS;
	begun_ms = MAX(begun_ms, d->shift.begun_ms);
	if (announced_ms == UINT64_MAX || (announced_ms && now_ms < begun_ms + PLAN_PREV_MS)) {
		q.is_about_all_regions = true;
		wait_ms = now_ms < begun_ms + ARRIVAL_MS ? ASK_ARRIVAL_MS
							 : MIN(wait_ms, ASK_OFTEN_MS);
	}
	if ((svc->value.flags & DP_SVC_LEFT) && has_limit(view, e))
		wait_ms = MIN(wait_ms, ASK_OFTEN_MS);
	d->ask_ms = now_ms + wait_ms;
	if (!d->is_any_named && !(svc->value.flags & DP_SVC_LEFT) &&
	    (now_ms - d->changed_ms) / 1000 >= plan_formers_s(service))
		d->listed = 0;
	else if (d->is_waiting)
		d->is_asked = false;
	else
		q.nodes = has_limit(view, e) ? UINT32_MAX : d->sought | d->listed;
	if (d->is_asked && announced_ms && is_shifting(d, now_ms))
		q.nodes |= has_distant(view, e, d->shift.nodes) ? d->shift.nodes : UINT32_MAX;
	return q;
}

void plan_distant_kept(const struct plan_state *s, const uint32_t unlisted[DP_SVC_MAX],
		       uint32_t ret_kept[DP_SVC_MAX])
{
	for (const struct plan_svc_ent *svc = s->svc; svc < s->svc + s->svc_count; svc++)
		ret_kept[svc->idx] = svc->distant.listed &
				     (svc->distant.is_asked ? unlisted[svc->idx] : UINT32_MAX);
}

bool plan_distant_answer(struct plan_state *s, const uint32_t listed[DP_SVC_MAX],
			 const uint32_t unlisted[DP_SVC_MAX])
{
	bool is_changed = false;

	for (struct plan_svc_ent *svc = s->svc; svc < s->svc + s->svc_count; svc++) {
		struct plan_distant *d = &svc->distant;

		if (!d->is_asked)
			continue;
		d->is_asked = false;
		d->is_answered = d->is_any_named;
		/* A near node that has not replied is asked again. */
		d->listed &= svc->value.flags & DP_SVC_LEFT ? unlisted[svc->idx] : 0;
		d->listed |= listed[svc->idx];
		d->unlisted = unlisted[svc->idx];
		d->has_lists |= d->reached && !(d->reached & ~d->listed);
		if (!d->is_answered && !d->listed == !(svc->value.flags & DP_SVC_DISTANT))
			continue;
		svc->forget_ms = 0;
		is_changed = true;
	}
	return is_changed;
}
