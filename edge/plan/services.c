/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Services and their tables of the next mirror. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "bpf/abi/dp_hash.h"
#include "edge/plan/internal.h"

struct plan_loser plan_loser_of(const struct route_view *view, const struct route_backend *b)
{
	const struct route_node *n = &view->node[b->node_idx];

	if (n->state == GOSSIP_DEAD || !n->node.has_forwarder || !route_backend_is_good(b))
		return (struct plan_loser){0};
	return (struct plan_loser){dp_former_bits(plan_node_num(&n->id)), route_is_near(view, n)};
}

static void add_worker(const struct plan_state *s, const struct route_view *view,
		       const struct route_node *n, struct dp_workers *workers)
{
	uint32_t idx = plan_node_idx(s, &n->id),
		 at = idx + (route_is_near(view, n) ? 0 : DP_NODE_MAX);

	if (!idx || idx >= DP_NODE_MAX || node_id_cmp(&n->id, &view->self) == 0)
		return;
	workers->bit[at / 64] |= 1ull << (at % 64);
	if (idx >= workers->node_end)
		workers->node_end = idx + 1;
}

/* The choices are sorted by tier and node, so the nearest nodes come first. */
static void list_siblings(const struct plan_state *s, const struct route_view *view,
			  const struct route_entry *e, struct dp_siblings *list)
{
	const struct model_service *service = &view->service[e->service_idx];
	uint32_t cap_pct = service->policy.overflow_pct ?: 100;
	uint32_t used_pct = e->choice->cut_pct[ROUTE_BY_OVERFLOW]; /* by the edges */

	list->export_pct =
		(uint16_t)(used_pct < cap_pct ? 100 * (cap_pct - used_pct) / (100 - used_pct) : 1);
	for (const struct route_choice *c = e->choice; c < e->choice + e->choice_count; c++) {
		const struct route_node *n = route_node_of(view, c);
		uint16_t idx = (uint16_t)plan_node_idx(s, &n->id);

		if (c->why != ROUTE_USED &&
		    (c->why != ROUTE_FARTHER_TIER || c->cut_pct[ROUTE_BY_DIAL] == 100))
			continue;
		/* A backend on trial yields most of its own flows, and must not get those of others. */
		if (2 * view->backend[c->backend_idx].yield_pct > 100)
			continue;
		if (node_id_cmp(&n->id, &view->self) == 0) {
			if (list->slot_count < DP_SIBLING_SLOTS)
				list->slot[list->slot_count++] =
					DP_TOKEN_SLOT(view->backend[c->backend_idx].backend.token);
		} else if (list->node_count < DP_SIBLING_NODES &&
			   (!list->node_count || list->node_idx[list->node_count - 1] != idx)) {
			list->node_idx[list->node_count++] = idx;
			list->near_count += route_is_near(view, n);
		}
	}
}

void plan_workers(const struct plan_state *s, const struct route_view *view,
		  const struct route_entry *e, const struct route_trust *trust,
		  struct dp_workers *ret_workers)
{
	bool has_omitted = false;

	*ret_workers = (struct dp_workers){0};
	if (route_entry_lost_ms(view, e) && route_entry_has_node(view, e, route_node_is_reached))
		ret_workers->flags = DP_WORKERS_SEARCH_FIRST;
	if (trust->is_in_doubt || (trust->back_ms && trust->trusted_ms < ROUTE_NOTICE_MS))
		ret_workers->flags |= DP_WORKERS_TRUST_EDGE;
	for (size_t i = 0; i < e->choice_count; i++) {
		const struct route_choice *c = &e->choice[i];
		const struct route_backend *b = &view->backend[c->backend_idx];
		const struct route_node *n = &view->node[b->node_idx];

		if (c->why == ROUTE_OTHER_FAMILY)
			continue;
		if ((b->backend.intake.max_conns || b->backend.intake.max_client_conns) &&
		    !ret_workers->siblings.export_pct)
			list_siblings(s, view, e, &ret_workers->siblings);
		has_omitted = has_omitted || route_capacity_of(view, e, n);
		if (route_gives_up(view, e, n, trust))
			continue;
		bool is_next = (c->why == ROUTE_FARTHER_TIER || c->why == ROUTE_STANDBY) &&
			       !(ret_workers->flags & DP_WORKERS_SEARCH_FIRST);

		if ((b->backend.is_draining || b->is_overridden || is_next) &&
		    !route_node_is_gone(n) && route_backend_is_good(b))
			ret_workers->flags |= DP_WORKERS_DRAINED;
		add_worker(s, view, n, ret_workers);
	}
	/* An omitted backend may have flows from the time when it was listed. It can be on any worker of its region. */
	for (size_t i = 0; has_omitted && i < view->node_count; i++)
		if (view->node[i].node.is_worker && route_capacity_of(view, e, &view->node[i]) &&
		    !route_gives_up(view, e, &view->node[i], trust))
			add_worker(s, view, &view->node[i], ret_workers);
}

/* Rows in front of which the service's word is to be written. */
static int say_rows(struct plan_work *w, struct plan_svc_ent *next, uint32_t offset, uint8_t class)
{
	struct plan_op op = {.kind = PLAN_ROWS, .idx = offset, .count = next->rows->count};
	struct plan_block *b = plan_block_new(op.count, op.count * sizeof(struct dp_row));
	int rc;

	if (!b)
		return -ENOMEM;
	for (uint32_t i = 0; i < op.count; i++)
		((struct dp_row *)b->data)[i] = plan_row_at(next->rows, i).row;
	next->value.table = DP_TABLE(offset, class);
	op.arg.rows = (struct dp_row *)b->data;
	rc = plan_list_add(&w->stage[STAGE_ROWS], &op, b);
	plan_block_unref(b);
	return rc;
}

static int make_rows(const struct plan_work *w, const struct route_entry *e,
		     const struct plan_svc_ent *old, uint32_t count, struct plan_svc_ent *next)
{
	plan_block_unref(next->rows);
	next->rows = NULL;
	return plan_make_rows(w, e, old, count, &next->rows, &next->forget_ms);
}

/* Counts an entry without a table in, or with a sign of -1 out. */
static void keep_rows(struct plan_work *w, const struct route_entry *e, int64_t sign)
{
	w->spare_rows += sign * MIN(e->full_rows, maglev_size(0));
	w->spare_tables += sign;
}

void plan_keep_rows(struct plan_work *w)
{
	const struct plan_state *old = w->old;

	for (size_t i = 0, j = 0; i < w->routes->entry_count; i++) {
		const struct route_entry *e = &w->routes->entry[i];
		int cmp = -1;

		while (j < old->svc_count && (cmp = plan_entry_cmp(w, e, &old->svc[j])) > 0)
			j++;
		if (cmp || !old->svc[j].rows)
			keep_rows(w, e, 1);
	}
}

/* A large table leaves a small one for each service that has none. A small table leaves one row for each. */
static int take_rows(struct plan_work *w, uint32_t count, uint32_t *ret_offset)
{
	int64_t left = -(int64_t)count;

	for (size_t i = 0; i < w->next.rows.count; i++)
		left += w->next.rows.r[i].count;
	if (count > 1 && left < (count > maglev_size(0) ? w->spare_rows : w->spare_tables))
		return -ENOSPC;
	return plan_ranges_take(&w->next.rows, count, ret_offset);
}

/* No room for the rows that e wants: its owners on as many rows as there are. Where the old ones are, one by one, which
 * serves as well, only not from one packet to the next; else in a smaller table. */
static int make_do(struct plan_work *w, const struct route_entry *e, const struct plan_svc_ent *old,
		   struct plan_svc_ent *next)
{
	uint32_t offset;
	int rc;

	(void)err_set(&w->why, -ENOSPC,
		      "no room for a lookup table of %u rows; raise [forwarder] rows above %u",
		      e->row_count, w->next.sizes.rows);
	if (old && old->rows) {
		rc = make_rows(w, e, old, old->rows->count, next);
		if (rc)
			return rc;
		if (old->rows->count != e->row_count)
			plan_short(w, "service %.31s stays at %u rows", next->name,
				   old->rows->count);
		if (next->rows == old->rows)
			next->value.table = old->value.table;
		else
			rc = say_rows(w, next, DP_TABLE_OFFSET(old->value.table),
				      (uint8_t)DP_TABLE_CLASS(old->value.table));
		return rc;
	}
	for (int n = e->size_class; n >= 0; n--) {
		uint8_t k = (uint8_t)(n ? n - 1 : (int)MAGLEV_CLASS_ALONE);

		if (maglev_size(k) >= e->row_count || take_rows(w, maglev_size(k), &offset))
			continue;
		plan_short(w, "service %.31s has %u rows", next->name, maglev_size(k));
		rc = make_rows(w, e, old, maglev_size(k), next);
		return rc ? rc : say_rows(w, next, offset, k);
	}
	plan_block_unref(next->rows);
	next->rows = NULL;
	plan_short(w, "service %.31s is not served", next->name);
	return 0;
}

/* The table of `next`, and rest for the old one if that is another. */
static int diff_table(struct plan_work *w, const struct route_entry *e,
		      const struct plan_svc_ent *old, struct plan_svc_ent *next)
{
	uint32_t offset;
	int rc = 0;

	if (e->row_count)
		rc = make_rows(w, e, old, e->row_count, next);
	if (rc)
		return rc;
	if (next->rows && !plan_row_field(next->rows, PLAN_OWNER, 0)) {
		plan_block_unref(
			next->rows); /* none of its backends has room: plan_short() said so */
		next->rows = NULL;
	}
	if (next->rows && !(old && old->rows))
		keep_rows(w, e, -1);
	if (next->rows && old && next->rows == old->rows)
		next->value.table = old->value.table;
	else if (next->rows && take_rows(w, e->row_count, &offset) == 0)
		rc = say_rows(w, next, offset, e->size_class);
	else if (next->rows)
		rc = make_do(w, e, old, next);
	next->value.rows = next->rows ? next->rows->count : 0;
	if (!next->rows)
		next->forget_ms = UINT64_MAX;
	if (!rc && old && old->rows && next->value.table != old->value.table)
		rc = plan_rows_rest(w, DP_TABLE_OFFSET(old->value.table), old->rows->count);
	return rc;
}

/* 1 + slot of a backend of this machine that takes packets of this service, 0 = none: one that is used anywhere if
 * there is one, else one that drains; the lowest. */
static uint32_t local_slot(const struct plan_work *w, const struct route_entry *e)
{
	uint32_t found = 0;
	bool is_found_used = false;

	for (size_t i = 0; i < e->choice_count; i++) {
		const struct route_choice *c = &e->choice[i];
		const struct route_backend *b = &w->view->backend[c->backend_idx];
		bool is_used = c->why == ROUTE_USED || c->why == ROUTE_FARTHER_TIER;
		uint32_t slot = 1 + DP_TOKEN_SLOT(b->backend.token);

		if (node_id_cmp(&w->view->node[b->node_idx].id, w->self) != 0 ||
		    (!is_used && c->why != ROUTE_DRAINING && c->why != ROUTE_OVERRIDDEN) ||
		    !route_backend_is_good(b))
			continue;
		if (!found || (is_used && !is_found_used) ||
		    (is_used == is_found_used && slot < found)) {
			found = slot;
			is_found_used = is_used;
		}
	}
	return found;
}

int plan_diff_svc(struct plan_work *w, const struct plan_svc_ent *old, const struct route_entry *e)
{
	const struct model_service *s = &w->view->service[e->service_idx];
	struct plan_svc_ent *next = &w->next.svc[w->next.svc_count];
	struct plan_op op = {.kind = PLAN_SVC};
	int rc;

	*next = (struct plan_svc_ent){
		.part = e->part,
		.value = {.port_lo = e->port_lo,
			  .hash = s->hash,
			  .family = e->family,
			  .svc_id = plan_svc_id(s->name),
			  .local_slot = local_slot(w, e)},
	};
	plan_policy_fill(w->view, e->service_idx, &next->value);
	if (s->policy.is_rejecting && !e->used_count)
		next->value.flags |= DP_SVC_REJECT;
	/* The flows of a drained backend have no other node to move to. */
	if (!e->used_count && route_entry_has_node(w->view, e, route_node_is_silent) &&
	    !route_entry_has_node(w->view, e, route_node_is_reached))
		next->value.flags |= DP_SVC_UDP_STAY;
	memcpy(next->name, s->name, sizeof(next->name));
	next->is_local = s->policy.is_local || e->is_last_resort || e->is_fallback;
	next->forget_ms = UINT64_MAX;
	if (old) {
		next->idx = old->idx;
	} else if (plan_take(w, POOL_SVC, &next->idx)) {
		plan_short(w, "service %.31s is not served", s->name);
		return 0;
	}
	w->next.svc_count++; /* from here on its block is freed with it */
	w->svc_idx[e - w->routes->entry] = next->idx;
	rc = diff_table(w, e, old, next);
	if (rc)
		return rc;
	plan_distant_follow(w, e, old, next);
	w->is_svc_up[e - w->routes->entry] = next->rows != NULL;
	if (old && !w->old->is_adopted &&
	    memcmp(&old->value, &next->value, sizeof(next->value)) == 0)
		return 0;
	op.idx = next->idx;
	op.arg.svc = next->value;
	/* A port may be on its way to another service: until it is there, the old table serves it. */
	return plan_emit(w, old && old->rows && !next->rows ? STAGE_SVC_EMPTY : STAGE_SVC, &op);
}

static int svc_gone(struct plan_work *w, const struct plan_svc_ent *old)
{
	w->next.svc_gone_ms = w->now_ms;
	return plan_rest_add(&w->next, &(struct plan_rest){
					       .kind = REST_SVC,
					       .idx = old->idx,
					       .offset = DP_TABLE_OFFSET(old->value.table),
					       .count = old->rows ? old->rows->count : 0,
					       .at_ms = w->now_ms + PLAN_REST_MS,
				       });
}

int plan_entry_cmp(const struct plan_work *w, const struct route_entry *e,
		   const struct plan_svc_ent *s)
{
	const struct plan_svc_key want = {w->view->service[e->service_idx].name, e->family,
					  e->part};
	const struct plan_svc_key has = plan_svc_key_of(s);

	return plan_svc_cmp(&want, &has);
}

int plan_diff_svcs(struct plan_work *w)
{
	const struct plan_state *old = w->old;
	size_t i = 0, j = 0;
	int rc = 0;

	w->next.svc = calloc(w->routes->entry_count + 1, sizeof(*w->next.svc));
	if (!w->next.svc)
		return -ENOMEM;
	for (size_t k = 0; k < w->view->backend_count; k++)
		w->loser[w->backend_idx[k]] = plan_loser_of(w->view, &w->view->backend[k]);
	w->loser[0] = (struct plan_loser){0};
	w->next.svc_gone_ms = old->svc_gone_ms;
	plan_keep_rows(w);
	while (!rc && (i < w->routes->entry_count || j < old->svc_count)) {
		const struct route_entry *e = NULL;
		int cmp = -1;

		if (i < w->routes->entry_count)
			e = &w->routes->entry[i];
		if (j < old->svc_count)
			cmp = e ? plan_entry_cmp(w, e, &old->svc[j]) : 1;
		if (cmp > 0) {
			rc = svc_gone(w, &old->svc[j++]);
			continue;
		}
		rc = plan_diff_svc(w, cmp == 0 ? &old->svc[j++] : NULL, e);
		i++;
	}
	return rc;
}
