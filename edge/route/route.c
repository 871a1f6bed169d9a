/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/route/internal.h"

#include <errno.h>
#include <stdalign.h>
#include <stdlib.h>
#include <string.h>

#include "edge/route/table_cache.h"
#include "gossip/base/hash.h"

/* ---- order */

static int region_cmp(const void *pa, const void *pb, void *arg)
{
	const struct route_view *view = arg;

	return strcmp(view->node[*(const size_t *)pa].node.region,
		      view->node[*(const size_t *)pb].node.region);
}

/* Place of a region that is named: own first, then as configured; -1 = only by its name. */
static int named_tier(const struct route_view *view, const char *region)
{
	if (strcmp(region, view->region) == 0)
		return 0;
	for (size_t i = 0; i < view->order_count && i < ROUTE_REGIONS_MAX; i++)
		if (strcmp(region, view->order[i]) == 0)
			return (int)i + 1;
	return -1;
}

void route_rank_nodes(struct route_work *w, size_t *sorted)
{
	const struct route_view *view = w->view;
	uint32_t next = (uint32_t)view->order_count + 1;
	const char *last = NULL;

	for (size_t i = 0; i < view->node_count; i++)
		sorted[i] = i;
	qsort_r(sorted, view->node_count, sizeof(*sorted), region_cmp, (void *)view);
	for (size_t i = 0; i < view->node_count; i++) {
		const char *region = view->node[sorted[i]].node.region;
		int tier = named_tier(view, region);

		if (tier < 0) {
			if (last && strcmp(last, region) != 0)
				next++;
			last = region;
			tier = (int)next;
		}
		w->tier[sorted[i]] = (uint32_t)tier;
	}
}

static int service_name_cmp(const void *pa, const void *pb, void *arg)
{
	const struct route_view *view = arg;

	return strcmp(view->service[*(const size_t *)pa].name,
		      view->service[*(const size_t *)pb].name);
}

/* ---- entries */

static uint64_t backend_hash(const struct route_view *view, size_t idx, uint64_t h)
{
	const struct route_backend *b = &view->backend[idx];
	uint8_t port_be[2] = {(uint8_t)(b->backend.port >> 8), (uint8_t)b->backend.port};

	h = hash_add(h, view->node[b->node_idx].id.b, NODE_ID_BYTES);
	h = hash_add(h, b->backend.service, strlen(b->backend.service) + 1);
	h = hash_add(h, b->backend.addr.b, sizeof(b->backend.addr.b));
	return hash_add(h, port_be, sizeof(port_be));
}

/* The used backends of e into its lists. */
static void collect_used(const struct route_work *w, struct route_entry *e)
{
	size_t n = 0;

	for (size_t i = 0; i < e->choice_count; i++) {
		size_t b = e->choice[i].backend_idx;

		if (!e->choice[i].weight)
			continue;
		e->used[n] = (uint32_t)b;
		e->weight[n] = e->choice[i].weight;
		e->name[n++] = hash_end(backend_hash(w->view, b, HASH_INIT));
	}
}

/* Services and backends, both sorted by the service's name, walked side by side. */
static void add_entries(struct route_work *w)
{
	const struct route_view *view = w->view;
	size_t from = 0, to;

	for (size_t i = 0; i < view->service_count; i++, from = to) {
		size_t s = w->service[i];
		const char *name = view->service[s].name;

		while (from < view->backend_count &&
		       strcmp(view->backend[w->backend[from]].backend.service, name) < 0)
			from++;
		for (to = from; to < view->backend_count; to++)
			if (strcmp(view->backend[w->backend[to]].backend.service, name) != 0)
				break;
		if (model_service_has_family(&view->service[s], 4))
			route_add_parts(w, s, 4, from, to);
		if (model_service_has_family(&view->service[s], 6))
			route_add_parts(w, s, 6, from, to);
	}
}

/* ---- the plan: struct and entries, and for each entry a piece with choices, names, lists, rows */

static void piece_unref(struct route_piece *p)
{
	if (p && --p->refs == 0)
		free(p);
}

struct route_plan *route_plan_alloc(size_t entry_count)
{
	struct route_plan *p;

	_Static_assert(alignof(struct route_plan) >= alignof(struct route_entry),
		       "entries follow the struct");
	p = calloc(1, sizeof(*p) + entry_count * sizeof(struct route_entry));
	if (p) {
		p->entry = (struct route_entry *)(p + 1);
		p->entry_count = entry_count;
	}
	return p;
}

/* What `draft` says, into memory of its own, with its names, weights and room for rows. */
int route_make_piece(const struct route_work *w, const struct route_entry *draft,
		     struct route_entry *e)
{
	struct route_piece *piece;

	_Static_assert(alignof(struct route_choice) <= alignof(uint64_t),
		       "each part of the piece ends aligned for the next");
	piece = malloc(sizeof(*piece) + draft->choice_count * sizeof(*e->choice) +
		       draft->used_count * (sizeof(*e->name) + 3 * sizeof(uint32_t)) +
		       draft->row_count * route_row_bytes(draft));
	if (!piece)
		return -ENOMEM;
	piece->refs = 1;
	*e = *draft;
	e->piece = piece;
	e->name = piece->data;
	e->choice = (struct route_choice *)(e->name + e->used_count);
	e->used = (uint32_t *)(e->choice + e->choice_count);
	e->weight = e->used + e->used_count;
	e->used_node = e->weight + e->used_count;
	e->row = e->used_node + e->used_count;
	if (e->choice_count)
		memcpy(e->choice, draft->choice, e->choice_count * sizeof(*e->choice));
	collect_used(w, e);
	e->near_count = 0;
	for (size_t i = 0; i < e->used_count; i++) {
		e->used_node[i] = (uint32_t)w->view->backend[e->used[i]].node_idx;
		e->near_count += route_is_near(w->view, &w->view->node[e->used_node[i]]);
	}
	return 0;
}

bool route_is_near(const struct route_view *view, const struct route_node *n)
{
	return strcmp(n->node.region, view->region) == 0;
}

/* The nodes of a region must compute the same tables. A node's state does not count, because the failure and return of an old
 * node would replace every table twice. A node without a version has no record yet. */
bool route_region_can_refine(const struct route_view *view)
{
	for (size_t i = 0; i < view->node_count; i++) {
		const struct model_node *n = &view->node[i].node;

		if (n->version[0] && !n->knows_refining && strcmp(n->region, view->region) == 0)
			return false;
	}
	return true;
}

int route_fill_rows(struct route_entry *e)
{
	uint32_t *row = malloc(e->row_count * sizeof(*row));
	int rc;

	if (!row)
		return -ENOMEM;
	if (e->is_refined)
		rc = maglev_refine(e->name, e->weight, e->used_count, row, e->size_class);
	else
		rc = maglev_fill(e->name, e->weight, e->used_count, row, e->row_count);
	for (uint32_t r = 0; r < e->row_count && !rc; r++) {
		if (route_row_bytes(e) == 1)
			((uint8_t *)e->row)[r] = (uint8_t)row[r];
		else
			((uint32_t *)e->row)[r] = row[r];
	}
	free(row);
	return rc;
}

static int build_plan(struct route_work *w, const struct route_plan *old,
		      struct route_plan **ret_plan)
{
	struct route_plan *p = route_plan_alloc(w->entry_count);
	struct route_tables tables = {0};
	int rc = p ? route_tables_begin(old, &tables) : -ENOMEM;

	for (size_t i = 0; i < w->entry_count && !rc; i++) {
		struct route_entry *e = &p->entry[i];

		rc = route_make_piece(w, &w->entry[i], e);
		if (!rc && e->used_count && !route_tables_copy(&tables, e))
			rc = route_fill_rows(e);
	}
	route_tables_done(&tables);
	if (rc)
		route_free(p);
	else
		*ret_plan = p;
	return rc;
}

/* Every backend belongs to one service at most, which has two families at most, and is of one part. */
static int alloc_work(struct route_work *w)
{
	size_t nodes = w->view->node_count + 1, services = w->view->service_count + 1;
	size_t backends = w->view->backend_count + 1;

	w->tier = calloc(nodes, sizeof(*w->tier));
	w->service = calloc(services, sizeof(*w->service));
	w->backend = calloc(backends, sizeof(*w->backend));
	w->part = calloc(backends, sizeof(*w->part));
	w->choice = calloc(2 * backends, sizeof(*w->choice));
	w->entry = calloc(2 * services + backends, sizeof(*w->entry));
	w->weight = calloc(backends, sizeof(*w->weight));
	if (!w->tier || !w->service || !w->backend || !w->part || !w->choice || !w->entry ||
	    !w->weight)
		return -ENOMEM;
	return route_claims_compute(w->view, &w->claims);
}

void route_work_done(struct route_work *w)
{
	free(w->tier);
	free(w->service);
	free(w->backend);
	free(w->part);
	free(w->choice);
	free(w->entry);
	free(w->weight);
	route_claims_done(&w->claims);
}

static bool is_view_sound(const struct route_view *view)
{
	if (view->backend_count > UINT32_MAX)
		return false;
	for (size_t i = 0; i < view->backend_count; i++)
		if (view->backend[i].node_idx >= view->node_count)
			return false;
	return true;
}

int route_compute_from(const struct route_view *view, const struct route_plan *old,
		       struct route_plan **ret_plan)
{
	struct route_work w = {.view = view, .can_refine = route_region_can_refine(view)};
	size_t *sorted = NULL;
	int rc = -EINVAL;

	if (!is_view_sound(view))
		goto out;
	rc = alloc_work(&w);
	if (rc)
		goto out;
	rc = -ENOMEM;
	sorted = calloc(view->node_count + 1, sizeof(*sorted));
	if (!sorted)
		goto out;
	route_rank_nodes(&w, sorted);
	for (size_t i = 0; i < view->service_count; i++)
		w.service[i] = i;
	qsort_r(w.service, view->service_count, sizeof(*w.service), service_name_cmp, (void *)view);
	for (size_t i = 0; i < view->backend_count; i++)
		w.backend[i] = i;
	qsort_r(w.backend, view->backend_count, sizeof(*w.backend), route_backend_cmp,
		(void *)view);
	add_entries(&w);
	rc = build_plan(&w, old, ret_plan);
out:
	free(sorted);
	route_work_done(&w);
	return rc;
}

int route_compute(const struct route_view *view, struct route_plan **ret_plan)
{
	return route_compute_from(view, NULL, ret_plan);
}

void route_free(struct route_plan *p)
{
	for (size_t i = 0; p && i < p->entry_count; i++)
		piece_unref(p->entry[i].piece);
	free(p);
}

void route_digest(const struct route_view *view, const struct route_entry *e,
		  uint8_t ret_digest[16])
{
	static const uint64_t init[2] = {HASH_INIT, ~HASH_INIT};

	for (size_t half = 0; half < 2; half++) {
		const char *name = view->service[e->service_idx].name;
		uint64_t h = hash_add(init[half], name, strlen(name) + 1);
		uint64_t name_hash = 0;
		uint32_t last = UINT32_MAX;

		h = hash_add(h, &e->family, sizeof(e->family));
		h = hash_add(h, &e->part, sizeof(e->part));
		h = hash_add(h, &e->size_class, sizeof(e->size_class));
		for (uint32_t i = 0; i < e->row_count; i++) {
			if (route_row(e, i) != last)
				name_hash = backend_hash(view, route_row(e, i), init[half]);
			last = route_row(e, i);
			h = hash_end(h ^ hash_end(name_hash));
		}
		h = hash_end(h);
		for (size_t i = 0; i < 8; i++)
			ret_digest[half * 8 + i] = (uint8_t)(h >> (8 * i));
	}
}
