/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Lets rows forget the earlier owners in other regions that have no flow to find. edge/plan/plan.h has the rules. */
#include <netinet/in.h>

#include "bpf/abi/dp_hash.h"
#include "edge/plan/internal.h"

#define FIRST_ASK_MS 200  /* the region's other edges follow a change within this time */
#define ASK_AGAIN_MS 1000 /* plus a quarter of the time since the change */

/* A SYN starts a search only with hash=source. */
static bool searches_for_new_flows(const struct model_service *s)
{
	for (size_t i = 0; s->hash != DP_HASH_PACKET && i < s->port_count; i++)
		if (s->port[i].l4_proto != IPPROTO_TCP || s->hash == DP_HASH_SOURCE)
			return true;
	return false;
}

bool plan_is_sought_far(const struct route_view *view, const struct route_choice *c,
			uint32_t sought)
{
	struct plan_loser loser = plan_loser_of(view, &view->backend[c->backend_idx]);

	return c->why != ROUTE_OTHER_FAMILY && loser.bits && !loser.is_near &&
	       !(loser.bits & ~sought);
}

static uint32_t sought_nodes(const struct plan_work *w, const struct plan_svc_ent *svc)
{
	uint32_t sought = 0;

	for (uint32_t i = 0; svc->forget_ms != UINT64_MAX && i < svc->rows->count; i++) {
		union plan_row r = plan_row_at(svc->rows, i);

		sought |= r.row.formers | plan_loser_at(w, r.row.prev).bits;
	}
	return sought;
}

void plan_vacancy_follow(const struct plan_work *w, const struct route_entry *e,
			 const struct plan_svc_ent *old, struct plan_svc_ent *next)
{
	struct plan_vacancy *v = &next->vacancy;
	bool is_any_far = false;

	if (!next->rows || !searches_for_new_flows(&w->view->service[e->service_idx]))
		return;
	if (old && old->rows == next->rows && old->vacancy.changed_ms) {
		*v = old->vacancy;
		v->is_answered = false;
	} else {
		*v = (struct plan_vacancy){.sought = sought_nodes(w, next),
					   .changed_ms = w->now_ms};
	}
	for (size_t i = 0; v->sought && i < e->choice_count; i++)
		is_any_far |= plan_is_sought_far(w->view, &e->choice[i], v->sought);
	if (!is_any_far)
		v->ask_ms = 0;
	else if (!v->ask_ms)
		v->ask_ms = w->now_ms + FIRST_ASK_MS;
}

void plan_vacancy_forget(const struct plan_work *w, const struct route_entry *e, uint32_t occupied,
			 union plan_row *r)
{
	struct plan_loser prev = plan_loser_at(w, r->row.prev);
	uint32_t kept = r->row.ever;

	if (r->past.prev_s == PLAN_WHILE_CUT)
		return; /* flows still begin on the substitute */
	if (!prev.is_near && (prev.bits & ~occupied))
		r->row.prev = 0;
	if (!(r->row.formers & ~kept))
		return;
	for (const struct route_choice *c = e->choice; c < e->choice + e->choice_count; c++) {
		const struct route_node *n = route_node_of(w->view, c);
		uint32_t bits = dp_former_bits(plan_node_num(&n->id));

		if (!(bits & ~r->row.formers) && (!(bits & ~occupied) || plan_is_near(w->view, n)))
			kept |= bits;
	}
	r->row.formers &= kept;
}

bool plan_vacancy_is_due(const struct plan_state *s, uint64_t now_ms)
{
	for (size_t i = 0; i < s->svc_count; i++)
		if (s->svc[i].vacancy.ask_ms && s->svc[i].vacancy.ask_ms <= now_ms)
			return true;
	return false;
}

uint32_t plan_vacancy_ask(struct plan_state *s, const struct route_view *view,
			  const struct route_entry *e, uint64_t now_ms, uint32_t *ret_svc_idx)
{
	const struct plan_svc_key key = {view->service[e->service_idx].name, e->family, e->part};
	const struct plan_svc_ent *svc = plan_find_svc(s, &key);
	struct plan_vacancy *v = svc ? &s->svc[svc - s->svc].vacancy : NULL;

	if (!v || !v->ask_ms || v->ask_ms > now_ms)
		return 0;
	v->ask_ms = now_ms + ASK_AGAIN_MS + (now_ms - v->changed_ms) / 4;
	v->is_asked = true;
	*ret_svc_idx = svc->idx;
	return v->sought;
}

void plan_vacancy_answer(struct plan_state *s, const uint32_t occupied[DP_SVC_MAX])
{
	for (struct plan_svc_ent *svc = s->svc; svc < s->svc + s->svc_count; svc++) {
		if (!svc->vacancy.is_asked)
			continue;
		svc->vacancy.is_asked = false;
		svc->vacancy.is_answered = true;
		svc->vacancy.occupied = occupied[svc->idx];
		svc->forget_ms = 0;
	}
}
