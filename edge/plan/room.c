/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* How much room the tables need, now and after a change, and which backends get it when there is too little. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "edge/plan/internal.h"
#include "edge/route/outbound.h"

#define BLOCK_PAGES (2 * MODEL_BLOCK_PORTS / DP_PORTS_PER_PAGE) /* for TCP and UDP, on one VIP */

void plan_need(const struct plan_state *s, const struct route_view *view,
	       const struct route_plan *routes, uint32_t ret_need[DP_TABLES])
{
	uint64_t rows = 0;

	for (size_t i = 0; i < routes->entry_count; i++)
		rows += routes->entry[i].full_rows;
	ret_need[DP_ROWS] = (uint32_t)MIN(rows, INT32_MAX);
	ret_need[DP_SERVICES] = (uint32_t)routes->entry_count;
	ret_need[DP_BACKENDS] = (uint32_t)view->backend_count;
	ret_need[DP_NODES] = (uint32_t)view->node_count;
	ret_need[DP_VIPS] = s ? (uint32_t)s->vip_count + s->missed[POOL_VIP] : 0;
	/* A VIP without room has not asked for its pages, and needs at least one. */
	ret_need[DP_PAGES] =
		s ? (uint32_t)s->page_count + s->missed[POOL_PAGE] + s->missed[POOL_VIP] : 0;
}

uint32_t plan_pending_pages(const struct route_view *view)
{
	uint32_t pages = 0;

	for (size_t i = 0; i < view->backend_count; i++) {
		const struct route_backend *b = &view->backend[i];
		const struct model_service *s;

		if (!b->backend.is_outbound || b->backend.block.lo)
			continue;
		s = route_service_named(view, b->backend.service);
		pages += s ? (uint32_t)s->vip_count * BLOCK_PAGES : 0;
	}
	return pages;
}

static int measure(const struct route_view *view, uint32_t ret_need[DP_TABLES])
{
	struct route_claims claims = {0};
	struct route_plan *routes = NULL;
	int rc = route_compute(view, &routes) ?: route_claims_compute(view, &claims);

	if (!rc)
		plan_need(NULL, view, routes, ret_need);
	for (size_t i = 0; !rc && i < claims.claim_count; i++) {
		const struct route_claim *c = &claims.claim[i];
		bool is_same_vip = i && ip_equal(&c[-1].vip, &c->vip);
		bool shares_page = is_same_vip && c[-1].l4_proto == c->l4_proto &&
				   c[-1].ports.hi >> 8 == c->ports.lo >> 8;

		ret_need[DP_VIPS] += !is_same_vip;
		ret_need[DP_PAGES] += c->ports.hi / 256u - c->ports.lo / 256u + !shares_page;
	}
	route_claims_done(&claims);
	route_free(routes);
	return rc;
}

/* A service's key has no address. */
static struct plan_backend_key key_of(const struct plan_change *c)
{
	bool is_backend = c->to->kind == MODEL_KIND_BACKEND;
	struct plan_backend_key key = {0};

	memcpy(key.service, is_backend ? c->to->backend.service : c->to->service.name,
	       MODEL_NAME_MAX);
	if (is_backend) {
		key.addr = c->to->backend.addr;
		key.port = c->to->backend.port;
	}
	return key;
}

static int name_cmp(const void *name, const void *key)
{
	return strcmp(name, ((const struct plan_backend_key *)key)->service);
}

/* The part of a view that the changes affect. Services share VIPs and pages, so a change of one service affects all. */
struct extract {
	struct route_view view;
	struct model_service *service;
	struct route_backend *backend;
	struct plan_backend_key *key; /* of the changes, sorted */
	size_t count, node_idx;
	bool has_all_services;
};

static void extract(struct extract *x, const struct route_view *view, bool omits_changed)
{
	size_t omitted = omits_changed ? x->count : 0, size = sizeof(*x->key);

	x->view = *view;
	x->view.is_sizing = true;
	x->view.service = x->service;
	x->view.backend = x->backend;
	x->view.service_count = x->view.backend_count = 0;
	for (size_t i = 0; i < view->service_count; i++) {
		struct plan_backend_key key = {0};

		memcpy(key.service, view->service[i].name, MODEL_NAME_MAX);
		if ((x->has_all_services ||
		     bsearch(key.service, x->key, x->count, size, name_cmp)) &&
		    !bsearch(&key, x->key, omitted, size, plan_backend_ent_cmp))
			x->service[x->view.service_count++] = view->service[i];
	}
	for (size_t i = 0; i < view->backend_count; i++) {
		const struct route_backend *b = &view->backend[i];
		struct plan_backend_key key;

		if (!bsearch(b->backend.service, x->key, x->count, size, name_cmp))
			continue;
		plan_backend_key_of(view, i, &key);
		key.node = (struct node_id){0};
		if (b->node_idx != x->node_idx ||
		    !bsearch(&key, x->key, omitted, size, plan_backend_ent_cmp))
			x->backend[x->view.backend_count++] = *b;
	}
}

/* An outbound backend gets its block later, and the block needs pages. */
static void add_backend(struct extract *x, struct model_backend b)
{
	const struct model_service *s =
		b.is_outbound ? route_service_named(&x->view, b.service) : NULL;

	if (s && !b.block.lo)
		b.block = route_block_choose(&x->view, s, &b);
	x->backend[x->view.backend_count++] =
		(struct route_backend){.node_idx = x->node_idx, .backend = model_brief_of(&b)};
}

int plan_need_after(const struct route_view *view, size_t node_idx,
		    const struct plan_change *change, size_t count, uint32_t need[DP_TABLES])
{
	struct extract x = {
		.service = malloc((view->service_count + count + 1) * sizeof(*x.service)),
		.backend = malloc((view->backend_count + count + 1) * sizeof(*x.backend)),
		.key = calloc(count + 1, sizeof(*x.key)),
		.count = count,
		.node_idx = node_idx};
	uint32_t before[DP_TABLES], after[DP_TABLES];
	struct route_view affected;
	int rc = -ENOMEM;

	if (!x.service || !x.backend || !x.key)
		goto out;
	for (size_t i = 0; i < count; i++) {
		x.key[i] = key_of(&change[i]);
		x.has_all_services |= change[i].to->kind == MODEL_KIND_SERVICE;
	}
	qsort(x.key, count, sizeof(*x.key), plan_backend_ent_cmp);
	extract(&x, view, false);
	rc = measure(&x.view, before);
	affected = x.view;
	extract(&x, &affected, true);
	for (const struct plan_change *c = change; c < change + count; c++) {
		if (!c->is_removed && c->to->kind == MODEL_KIND_SERVICE)
			x.service[x.view.service_count++] = c->to->service;
		else if (!c->is_removed)
			add_backend(&x, c->to->backend);
	}
	rc = rc ?: measure(&x.view, after);
	for (size_t t = 0; !rc && t < DP_TABLES; t++)
		need[t] = MAX(need[t], before[t]) - before[t] + after[t];
out:
	free(x.service);
	free(x.backend);
	free(x.key);
	return rc;
}

/* ---- more backends than room */

/* Entries with a usable backend come first, and then the older services. */
static int urgency_cmp(const void *pa, const void *pb, void *arg)
{
	const struct route_entry *a = *(void *const *)pa, *b = *(void *const *)pb;
	const struct model_service *s = arg;
	uint64_t x = a->used_count ? s[a->service_idx].created : UINT64_MAX;
	uint64_t y = b->used_count ? s[b->service_idx].created : UINT64_MAX;

	return (x > y) - (x < y);
}

/* Gives the entry one backend in use, or keeps an index for one. Without a free index, its failed backends give up theirs. */
static void ration_entry(struct plan_work *w, const struct route_entry *e, size_t *room)
{
	for (size_t k = 0; k < e->used_count; k++)
		if (!w->is_left_out[e->used[k]])
			return;
	for (size_t k = 0; !*room && e->used_count && k < e->choice_count; k++)
		if (e->choice[k].why != ROUTE_OTHER_FAMILY &&
		    !plan_loser_of(w->view, &w->view->backend[e->choice[k].backend_idx]).bits)
			w->is_left_out[e->choice[k].backend_idx] = true;
	if (*room && e->used_count)
		w->is_left_out[e->used[0]] = false;
	*room -= *room > 0;
}

int plan_ration_backends(struct plan_work *w)
{
	const struct plan_pool *p = &w->next.pool[POOL_BACKEND];
	size_t room = p->cap - p->high + p->count, count = w->routes->entry_count;
	struct plan_backend_key key;
	void **entry;

	if (!p->cap || w->view->backend_count < p->cap)
		return 0;
	w->is_left_out = calloc(w->view->backend_count, sizeof(bool));
	entry = w->is_left_out ? calloc(count + 1, sizeof(*entry)) : NULL;
	if (!entry)
		return -ENOMEM;
	for (size_t i = 0; i < w->view->backend_count; i++) {
		plan_backend_key_of(w->view, i, &key);
		w->is_left_out[i] = !plan_find_backend(w->old, &key);
	}
	for (size_t i = 0; i < count; i++)
		entry[i] = &w->routes->entry[i];
	qsort_r(entry, count, sizeof(*entry), urgency_cmp, (void *)w->view->service);
	for (size_t i = 0; i < count; i++)
		ration_entry(w, entry[i], &room);
	for (size_t i = 0; room && i < w->view->backend_count; i++) {
		room -= w->is_left_out[i];
		w->is_left_out[i] = false;
	}
	free(entry);
	return 0;
}
