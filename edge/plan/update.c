/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The mirror after a change of a few nodes' and backends' state, or after a few backends came or went: what plan_diff() would do,
 * without a look at the rest.
 *
 * Nothing of the mirror is touched until all that can fail is done. What plan_diff() saw last is kept in plan_state.seen,
 * for view indexes are not in the mirror. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/base/array.h"
#include "edge/plan/internal.h"

struct change { /* of one entry of the mirror, when all else is done */
	struct plan_node_ent *node;
	struct plan_backend_ent *backend;
	struct plan_svc_ent *svc; /* next.svc[next_svc] takes its place */
	size_t next_svc;
	uint64_t word; /* of a backend; state of a node */
};
struct update {
	struct plan_work w;
	const struct plan_touched *touched;
	struct change *change;
	size_t change_count;
	bool *is_named;	  /* by view.service */
	bool *is_changed; /* by view.backend: its word has been looked at */
};

void plan_seen_done(struct plan_seen *seen)
{
	free(seen->node_idx);
	free(seen->backend_idx);
	free(seen->svc_idx);
	free(seen->is_svc_up);
	free(seen->loser);
	*seen = (struct plan_seen){0};
}

/* All that was found room for, or this is for plan_diff(), which says so each time. */
void plan_seen_take(struct plan_work *w, struct plan_seen *ret_seen)
{
	*ret_seen = (struct plan_seen){
		.is_valid = !w->short_count,
		.node_count = w->view->node_count,
		.backend_count = w->view->backend_count,
		.backend_room = w->view->backend_count + 1,
		.service_count = w->view->service_count,
		.entry_count = w->routes->entry_count,
		.node_idx = w->node_idx,
		.backend_idx = w->backend_idx,
		.svc_idx = w->svc_idx,
		.is_svc_up = w->is_svc_up,
		.loser = w->loser,
	};
	w->node_idx = w->backend_idx = w->svc_idx = NULL;
	w->is_svc_up = NULL;
	w->loser = NULL;
}

/* Who claims an address that another has may get it, once that one is down. */
static bool is_any_waiting(const struct plan_seen *seen, const struct route_view *view)
{
	for (size_t i = 0; i < seen->node_count; i++)
		if (!seen->node_idx[i] && !ip_is_zero(&view->node[i].node.mesh_addr))
			return true;
	return false;
}

static bool has_moves(const struct plan_touched *t)
{
	return t->come_count || t->gone_count;
}

static bool is_same_world(const struct plan_seen *seen, const struct update *u)
{
	return seen->is_valid && seen->node_count == u->w.view->node_count &&
	       (has_moves(u->touched) || seen->backend_count == u->w.view->backend_count) &&
	       seen->service_count == u->w.view->service_count &&
	       seen->entry_count == u->w.routes->entry_count;
}

/* ---- what rests: rows and backends alone are set free here */

static int free_backend(struct plan_work *w, uint32_t idx)
{
	struct plan_op op = {.kind = PLAN_BACKEND, .idx = idx};
	int rc = plan_emit(w, STAGE_FREE, &op);

	return rc ? rc : plan_pool_give(&w->next.pool[POOL_BACKEND], idx);
}

static int rest_of(struct plan_work *w)
{
	int rc = 0;

	for (size_t i = 0; i < w->old->rest_count && !rc; i++) {
		const struct plan_rest *r = &w->old->rest[i];

		if (r->at_ms > w->now_ms)
			rc = plan_rest_add(&w->next, r);
		else if (r->kind == REST_ROWS)
			rc = plan_ranges_give(&w->next.rows, r->offset, r->count);
		else if (r->kind == REST_BACKEND)
			rc = free_backend(w, r->idx);
		else
			rc = -EAGAIN;
	}
	return rc;
}

/* ---- nodes and backends */

static int update_node(struct update *u, size_t view_idx)
{
	const struct route_node *n = &u->w.view->node[view_idx];
	uint32_t state = plan_node_state(n);
	struct plan_node_ent *ent = plan_find_node(u->w.old, &n->id);
	struct plan_op op = {.kind = PLAN_NODE_STATE};
	enum plan_stage stage = STAGE_NODE;

	if (!ent || !u->w.node_idx[view_idx] ||
	    memcmp(ent->value.addr, n->node.mesh_addr.b, sizeof(ent->value.addr)) != 0 ||
	    !(ent->value.flags & DP_NODE_FAR) == n->is_summary ||
	    !(ent->value.flags & DP_NODE_ABROAD) != route_is_near(u->w.view, n))
		return -EAGAIN;
	if (ent->value.state == state)
		return 0;
	op.idx = ent->idx;
	op.arg.node = ent->value;
	op.arg.node.state = state;
	if (state != DP_NODE_UP)
		stage = n->state == GOSSIP_LEFT ? STAGE_LEFT : STAGE_DOWN;
	u->change[u->change_count++] = (struct change){.node = ent, .word = op.arg.node.state};
	return plan_emit(&u->w, stage, &op);
}

static int update_backend(struct update *u, size_t view_idx)
{
	const struct route_backend *b = &u->w.view->backend[view_idx];
	uint32_t node_idx = u->w.node_idx[b->node_idx], idx = u->w.backend_idx[view_idx];
	bool is_up = u->w.is_panic[view_idx] || route_backend_is_good(b);
	struct plan_op op = {.kind = PLAN_BACKEND, .idx = idx};
	enum plan_stage stage = STAGE_BACKEND;
	struct plan_backend_key key;
	struct plan_backend_ent *ent;

	if (u->is_changed[view_idx])
		return 0;
	u->is_changed[view_idx] = true;
	plan_backend_key_of(u->w.view, view_idx, &key);
	ent = plan_find_backend(u->w.old, &key);
	if (!ent || ent->idx != idx || !node_idx)
		return -EAGAIN;
	u->w.loser[idx] = plan_loser_of(u->w.view, b);
	op.arg.word = DP_BE_WORD(is_up ? DP_BE_UP : DP_BE_DEAD, node_idx, b->backend.token);
	if (op.arg.word == ent->word)
		return 0;
	if (!is_up && DP_BE_STATE(ent->word) == DP_BE_UP)
		stage = STAGE_LEFT;
	u->change[u->change_count++] = (struct change){.backend = ent, .word = op.arg.word};
	return plan_emit(&u->w, stage, &op);
}

static int take_gone(struct update *u)
{
	int rc = 0;

	for (size_t i = 0; i < u->touched->gone_count && !rc; i++) {
		struct plan_backend_ent *ent = plan_find_backend(u->w.old, &u->touched->gone[i]);

		if (!ent)
			return -EAGAIN;
		u->w.loser[ent->idx] = (struct plan_loser){0};
		rc = plan_backend_gone(&u->w, ent);
	}
	return rc;
}

/* Into w.next.backend, those that are new; the others stand at another place of the view. */
static int take_come(struct update *u)
{
	size_t count = u->touched->come_count, *order = malloc((count + 1) * sizeof(*order));
	const struct route_view *view = u->w.view;
	int rc = order ? 0 : -ENOMEM;

	for (size_t i = 0; i < count && !rc; i++)
		order[i] = u->touched->come[i];
	if (!rc)
		qsort_r(order, count, sizeof(*order), plan_backend_order, (void *)view);
	for (size_t i = 0; i < count && !rc; i++) {
		const struct route_backend *b = &view->backend[order[i]];
		const struct plan_backend_ent *ent;
		struct plan_backend_key key;

		plan_backend_key_of(view, order[i], &key);
		ent = plan_find_backend(u->w.old, &key);
		if (ent) {
			u->w.backend_idx[order[i]] = ent->idx;
			continue;
		}
		if (!u->w.node_idx[b->node_idx])
			rc = -EAGAIN;
		if (!rc)
			rc = plan_diff_backend(&u->w, NULL, order[i], &key);
		if (!rc && u->w.short_count)
			rc = -EAGAIN;
		if (!rc)
			u->w.loser[u->w.backend_idx[order[i]]] = plan_loser_of(view, b);
		u->is_changed[order[i]] = true;
	}
	free(order);
	return rc;
}

/* Those named, and those of services named, for a service in panic gives words of their own to others than who has changed. */
static int update_backends(struct update *u)
{
	const struct route_plan *r = u->w.routes;
	int rc;

	for (size_t i = 0; i < r->entry_count; i++)
		for (size_t k = 0;
		     u->is_named[r->entry[i].service_idx] && k < r->entry[i].choice_count; k++)
			u->w.is_panic[r->entry[i].choice[k].backend_idx] |=
				r->entry[i].choice[k].is_panic;
	rc = take_gone(u);
	if (!rc)
		rc = take_come(u);
	for (size_t i = 0; i < u->touched->backend_count && !rc; i++)
		rc = update_backend(u, u->touched->backend[i]);
	for (size_t i = 0; i < r->entry_count; i++)
		for (size_t k = 0;
		     !rc && u->is_named[r->entry[i].service_idx] && k < r->entry[i].choice_count;
		     k++)
			rc = update_backend(u, r->entry[i].choice[k].backend_idx);
	return rc;
}

/* ---- services that were named, or of whose rows a previous owner is to be forgotten */

static int update_svcs(struct update *u)
{
	const struct plan_state *old = u->w.old;
	const struct route_plan *r = u->w.routes;
	int rc = 0;

	if (old->svc_count != r->entry_count)
		return -EAGAIN;
	plan_keep_rows(&u->w);
	for (size_t i = 0; i < r->entry_count && !rc; i++) {
		const struct route_entry *e = &r->entry[i];
		struct plan_svc_ent *svc = &old->svc[i];

		if (!u->is_named[e->service_idx] && svc->forget_ms > u->w.now_ms)
			continue;
		if (plan_entry_cmp(&u->w, e, svc) != 0)
			return -EAGAIN;
		u->change[u->change_count++] =
			(struct change){.svc = svc, .next_svc = u->w.next.svc_count};
		rc = plan_diff_svc(&u->w, svc, e);
		/* Its VIP may be served no more, or again: that is for the ports. */
		if (!rc && (!svc->rows) != (!u->w.next.svc[u->w.next.svc_count - 1].rows))
			rc = -EAGAIN;
	}
	return rc;
}

/* ---- all of it */

static void *grow(void *p, size_t size, size_t want, size_t *room)
{
	void *q = want > *room ? realloc(p, 2 * want * size) : p;

	if (q && want > *room)
		*room = 2 * want;
	return q;
}

/* Room for those that come, by place and by key, before anybody points into either. */
static int make_room(struct update *u)
{
	struct plan_state *s = u->w.old;
	void *p = grow(s->seen.backend_idx, sizeof(*s->seen.backend_idx),
		       u->w.view->backend_count + 1, &s->seen.backend_room);

	if (!p)
		return -ENOMEM;
	s->seen.backend_idx = p;
	p = grow(s->backend, sizeof(*s->backend), s->backend_count + u->touched->come_count + 1,
		 &s->backend_room);
	if (!p)
		return -ENOMEM;
	s->backend = p;
	u->w.next.backend = calloc(u->touched->come_count + 1, sizeof(*u->w.next.backend));
	return u->w.next.backend
		       ? plan_pool_copy(&s->pool[POOL_BACKEND], &u->w.next.pool[POOL_BACKEND])
		       : -ENOMEM;
}

static int begin(struct update *u)
{
	struct plan_seen *seen = &u->w.old->seen;
	size_t backends = u->w.view->backend_count;
	size_t loser_bytes = ((size_t)u->w.old->sizes.backends + 1) * sizeof(*seen->loser);
	const struct plan_touched *t = u->touched;
	struct plan_work *w = &u->w;

	if (w->old->is_adopted || !is_same_world(seen, u) || is_any_waiting(seen, w->view))
		return -EAGAIN;
	if (make_room(u))
		return -ENOMEM;
	w->next.sizes = w->old->sizes;
	w->node_idx = seen->node_idx;
	w->backend_idx = seen->backend_idx;
	w->svc_idx = seen->svc_idx;
	w->is_svc_up = seen->is_svc_up;
	w->loser = malloc(loser_bytes);
	w->next.svc = calloc(seen->entry_count + 1, sizeof(*w->next.svc));
	u->change = malloc((t->node_count + backends + seen->entry_count + 1) * sizeof(*u->change));
	u->is_named = calloc(seen->service_count + 1, sizeof(bool));
	u->is_changed = calloc(backends + 1, sizeof(bool));
	w->is_panic = calloc(backends + 1, sizeof(bool));
	if (!w->loser || !w->next.svc || !u->change || !u->is_named || !u->is_changed ||
	    !w->is_panic)
		return -ENOMEM;
	memcpy(w->loser, seen->loser, loser_bytes);
	for (size_t i = 0; i < t->service_count; i++)
		u->is_named[t->service[i]] = true;
	return plan_ranges_copy(&w->old->rows, &w->next.rows);
}

static size_t place_of(const struct plan_state *s, const struct plan_backend_key *key)
{
	size_t lo;

	ARRAY_LOWER_BOUND(lo, s->backend_count, plan_backend_key_cmp(&s->backend[lo].key, key) < 0);
	return lo;
}

static void commit_moves(struct update *u, struct plan_state *s)
{
	struct plan_pool *pool = &u->w.next.pool[POOL_BACKEND];
	struct plan_backend_ent *at;

	for (size_t i = 0; i < u->touched->gone_count; i++) {
		at = &s->backend[place_of(s, &u->touched->gone[i])];
		s->backend_count--;
		memmove(at, at + 1, (size_t)(&s->backend[s->backend_count] - at) * sizeof(*at));
	}
	for (size_t i = 0; i < u->w.next.backend_count; i++) {
		at = &s->backend[place_of(s, &u->w.next.backend[i].key)];
		memmove(at + 1, at, (size_t)(&s->backend[s->backend_count] - at) * sizeof(*at));
		*at = u->w.next.backend[i];
		s->backend_count++;
	}
	s->seen.backend_count = u->w.view->backend_count;
	free(s->pool[POOL_BACKEND].free);
	s->pool[POOL_BACKEND] = *pool;
	*pool = (struct plan_pool){0};
}

/* Can't fail. */
static void commit(struct update *u, struct plan_state *s)
{
	for (size_t i = 0; i < u->change_count; i++) {
		const struct change *c = &u->change[i];
		struct plan_svc_ent was;

		if (c->node) {
			c->node->value.state = (uint32_t)c->word;
		} else if (c->backend) {
			c->backend->word = c->word;
		} else {
			was = *c->svc;
			*c->svc = u->w.next.svc[c->next_svc];
			u->w.next.svc[c->next_svc] = was;
		}
	}
	commit_moves(u, s); /* changes point to where entries were */
	free(s->rows.r);
	s->rows = u->w.next.rows;
	u->w.next.rows = (struct plan_ranges){0};
	free(s->rest);
	s->rest = u->w.next.rest;
	s->rest_count = u->w.next.rest_count;
	s->rest_room = u->w.next.rest_room;
	u->w.next.rest = NULL;
	free(s->seen.loser);
	s->seen.loser = u->w.loser;
	u->w.loser = NULL;
}

int plan_update(struct plan_state *s, const struct route_view *view,
		const struct route_plan *routes, const struct node_id *self, uint64_t now_ms,
		const struct plan_touched *touched, struct plan_list *l)
{
	struct err short_of = {0};
	struct update u = {.w = {.old = s,
				 .view = view,
				 .routes = routes,
				 .self = self,
				 .now_ms = now_ms,
				 .e = &short_of},
			   .touched = touched};
	int rc = begin(&u);

	if (!rc)
		rc = rest_of(&u.w);
	for (size_t i = 0; i < touched->node_count && !rc; i++)
		rc = update_node(&u, touched->node[i]);
	if (!rc)
		rc = update_backends(&u);
	if (!rc)
		rc = update_svcs(&u);
	if (!rc && u.w.short_count)
		rc = -EAGAIN; /* said with everything else that is short */
	if (!rc)
		rc = plan_append(l, u.w.stage);
	if (!rc)
		commit(&u, s);
	else if (has_moves(touched))
		s->seen.is_valid = false; /* places were written */
	plan_state_done(&u.w.next);
	for (size_t i = 0; i < STAGE_COUNT; i++)
		plan_list_clear(&u.w.stage[i]);
	free(u.w.loser);
	free(u.change);
	free(u.is_named);
	free(u.is_changed);
	free(u.w.is_panic);
	return rc;
}
