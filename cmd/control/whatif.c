/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* plan   {region, load, services: [{service, family: 4 | 6, is_lost (had backends, would have none), moved: permille of its
 *         traffic that would change its backend, regions: [{region, before, after}], permille of today's traffic; after
 *         times load, backends: [{spec, before, after, share}]: those that change, the most loaded first, PLAN_BACKENDS_MAX at most}]}
 * An entry that nothing would happen to is left out. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/control/internal.h"
#include "edge/route/whatif.h"

#define BACKENDS_MAX 10

struct comparison {
	const struct ctl_look *l;
	const struct whatif *w;
	const struct route_entry *was, *will;
	uint64_t load_pct; /* of today's, after */
};

static uint64_t permille(uint64_t rows, const struct route_entry *e, uint64_t load_pct)
{
	return e->row_count ? (1000 * rows * load_pct / 100 + e->row_count / 2) / e->row_count : 0;
}

static uint64_t moved(const struct comparison *c)
{
	uint64_t n = 0, rows = route_usable_rows(c->was);

	if (!rows || !route_usable_rows(c->will))
		return rows ? 1000 : 0;
	/* Tables of two sizes are laid over each other in parts of their length. */
	for (uint64_t r = 0; r < rows; r++)
		n += route_row(c->was, r) != route_row(c->will, r * c->will->row_count / rows);
	return (1000 * n + rows / 2) / rows;
}

void ctl_put_share(const struct route_view *v, const struct route_entry *en,
		   const struct route_choice *ch, struct ctl_out *o)
{
	struct route_factors f = route_factors(v, en, ch);
	char text[ROUTE_USE_TEXT_MAX];

	ctl_key_map(o, "share");
	ctl_key_uint(o, "permille",
		     ch->why == ROUTE_USED
			     ? (1000ull * ch->weight + en->weight_sum / 2) / en->weight_sum
			     : 0);
	ctl_key_text(o, "text", route_use_text(v, en, ch, text));
	for (enum route_factor i = 0; i < ROUTE_FACTORS; i++)
		if (f.pct[i] != 100)
			ctl_key_uint(o, route_factor_name(i), f.pct[i]);
	ctl_end(o);
}

static void put_regions(const struct comparison *c, struct ctl_out *o)
{
	const struct route_view *v = c->l->v.view;
	const char *seen[ROUTE_REGIONS_MAX + 1];
	size_t count = 0;

	ctl_key_array(o, "regions");
	for (size_t i = 0; i < c->was->choice_count; i++) {
		const char *region = route_node_of(v, &c->was->choice[i])->node.region;
		uint64_t before, after;
		size_t k = 0;

		while (k < count && strcmp(seen[k], region) != 0)
			k++;
		if (k < count || count > ROUTE_REGIONS_MAX)
			continue;
		seen[count++] = region;
		before = permille(whatif_rows_region(v, c->was, region), c->was, 100);
		after = permille(whatif_rows_region(&c->w->view, c->will, region), c->will,
				 c->load_pct);
		if (!before && !after)
			continue;
		ctl_map(o);
		ctl_key_text(o, "region", region);
		ctl_key_uint(o, "before", before);
		ctl_key_uint(o, "after", after);
		ctl_end(o);
	}
	ctl_end(o);
}

struct load {
	size_t backend_idx, choice_idx; /* the choices of both entries have one order */
	uint64_t before, after;
};

static int most_loaded_first(const void *pa, const void *pb)
{
	const struct load *a = pa, *b = pb;

	return a->after < b->after ? 1 : a->after > b->after ? -1 : 0;
}

static int put_backends(const struct comparison *c, struct ctl_out *o)
{
	struct load *load = calloc(c->was->choice_count + 1, sizeof(*load));
	char spec[CTL_SPEC_MAX];
	size_t count = 0;

	if (!load)
		return -ENOMEM;
	for (size_t i = 0; i < c->was->choice_count; i++) {
		size_t idx = c->was->choice[i].backend_idx;
		struct load x = {.backend_idx = idx, .choice_idx = i};

		x.before = permille(whatif_rows_backend(c->was, idx), c->was, 100);
		x.after = permille(whatif_rows_backend(c->will, idx), c->will, c->load_pct);
		if (x.before != x.after)
			load[count++] = x;
	}
	qsort(load, count, sizeof(*load), most_loaded_first);
	ctl_key_array(o, "backends");
	for (size_t i = 0; i < count && i < BACKENDS_MAX; i++) {
		ctl_map(o);
		ctl_key_text(o, "spec",
			     route_backend_spec(c->l->v.view, load[i].backend_idx, spec));
		ctl_key_uint(o, "before", load[i].before);
		ctl_key_uint(o, "after", load[i].after);
		ctl_put_share(&c->w->view, c->will, &c->will->choice[load[i].choice_idx], o);
		ctl_end(o);
	}
	ctl_end(o);
	free(load);
	return 0;
}

static int put_entry(const struct comparison *c, struct ctl_out *o)
{
	uint64_t share = moved(c);
	int rc;

	if (!share && c->load_pct == 100)
		return 0;
	ctl_map(o);
	ctl_key_text(o, "service", c->l->v.view->service[c->was->service_idx].name);
	ctl_key_uint(o, "family", c->was->family);
	ctl_key_bool(o, "is_lost", route_usable_rows(c->was) && !route_usable_rows(c->will));
	ctl_key_uint(o, "moved", share);
	put_regions(c, o);
	rc = put_backends(c, o);
	ctl_end(o);
	return rc;
}

int ctl_plan(const struct ctl_look *l, const struct ctl_args *a, struct ctl_out *o, struct err *e)
{
	struct comparison c = {.l = l, .load_pct = 100 + a->load};
	const char *kill[WHATIF_KILLS_MAX];
	struct whatif w;
	int rc;

	_Static_assert(MODEL_PORTS_MAX <= WHATIF_KILLS_MAX, "all of them fit");
	for (size_t i = 0; i < a->kill.count; i++)
		kill[i] = a->kill.text[i];
	if (!l->v.routes)
		return err_set(
			e, -EAGAIN,
			"plan: edged has not computed its routes yet; try again in a moment");
	rc = whatif_compute(l->v.view, c.load_pct, kill, a->kill.count, &w, e);
	if (rc)
		return rc;
	c.w = &w;
	ctl_key_text(o, "region", l->v.view->region);
	ctl_key_uint(o, "load", c.load_pct);
	ctl_key_array(o, "services");
	/* Neither services nor what backends are known has changed: both plans have the same entries. */
	for (size_t i = 0; i < w.routes->entry_count && i < l->v.routes->entry_count && !rc; i++) {
		c.was = &l->v.routes->entry[i];
		c.will = &w.routes->entry[i];
		rc = put_entry(&c, o);
	}
	ctl_end(o);
	whatif_free(&w);
	return rc;
}
