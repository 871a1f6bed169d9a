/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* reach: who hears whom, of the whole mesh (gossip/core/connectivity/reach.h).
 *
 * reach   {regions: [name], paths: [{from, to, rtt_below_ms (nil = it is far), loss: text}]: what the nodes of one region say of
 *          the other, in the middle; words: [{node, of, cause: text, for_ms}]: with whom nodes have trouble, left_out: words}
 */
#include <errno.h>
#include <stdlib.h>

#include "cmd/control/internal.h"
#include "gossip/core/connectivity/reach_text.h"

#define REGIONS_SHOWN 32
#define WORDS_SHOWN 200

struct bands { /* how many said so */
	uint32_t rtt[REACH_RTT_BANDS], loss[REACH_LOSS_BANDS], count;
};
struct regions {
	const char *name[REGIONS_SHOWN];
	uint32_t number[REGIONS_SHOWN];
	size_t count;
	struct bands (*said)[REGIONS_SHOWN]; /* [from][to] */
};

static size_t find(const struct regions *g, uint32_t number)
{
	size_t i = 0;

	while (i < g->count && g->number[i] != number)
		i++;
	return i;
}

static void add_name(struct regions *g, const char *name)
{
	uint32_t number = reach_region_of(name);

	if (g->count == REGIONS_SHOWN || find(g, number) < g->count)
		return;
	g->name[g->count] = name;
	g->number[g->count++] = number;
}

/* A summarised region has no members here, but this region's nodes measure the way to it. */
static void add_names(struct regions *g, const struct reach_look *r, const struct route_view *v)
{
	for (size_t i = 0; i < r->node_count; i++)
		add_name(g, r->node[i].region);
	for (size_t i = 0; i < v->node_count; i++)
		if (v->node[i].is_summary)
			add_name(g, v->node[i].node.region);
}

static void add_row(struct regions *g, const struct reach_node *n)
{
	size_t from = find(g, reach_region_of(n->region));

	for (size_t i = 0; from < g->count && i < n->row.region_count; i++) {
		const struct reach_region *to = &n->row.region[i];
		size_t k = find(g, to->region);

		if (k == g->count || to->band.rtt >= REACH_RTT_BANDS ||
		    to->band.loss >= REACH_LOSS_BANDS)
			continue;
		g->said[from][k].rtt[to->band.rtt]++;
		g->said[from][k].loss[to->band.loss]++;
		g->said[from][k].count++;
	}
}

/* The lower median, as reach_region_band() takes it. */
static uint8_t middle(const uint32_t *said, uint32_t count)
{
	uint32_t below = 0;
	uint8_t i = 0;

	while ((below += said[i]) <= (count - 1) / 2)
		i++;
	return i;
}

static void put_paths(const struct regions *g, struct ctl_out *o)
{
	ctl_key_array(o, "paths");
	for (size_t i = 0; i < g->count * g->count; i++) {
		const struct bands *s = &g->said[i / g->count][i % g->count];
		uint32_t ms;

		if (!s->count)
			continue;
		ms = reach_rtt_ms(middle(s->rtt, s->count));
		ctl_map(o);
		ctl_key_text(o, "from", g->name[i / g->count]);
		ctl_key_text(o, "to", g->name[i % g->count]);
		ctl_key_uint_or_nil(o, "rtt_below_ms", ms != UINT32_MAX, ms);
		ctl_key_text(o, "loss", reach_loss_text(middle(s->loss, s->count)));
		ctl_key_bool(o, "is_lossy", middle(s->loss, s->count) > 0);
		ctl_end(o);
	}
	ctl_end(o);
}

static void put_words(const struct ctl_look *l, const struct reach_look *r, struct ctl_out *o)
{
	uint64_t left_out = 0;

	ctl_key_array(o, "words");
	for (size_t i = 0; i < r->node_count; i++) {
		const struct reach_node *n = &r->node[i];

		for (size_t k = 0; n->is_up && k < n->row.peer_count; k++) {
			const struct reach_peer *p = &n->row.peer[k];
			const struct reach_node *of = reach_look_number(r, p->number);

			if (!of)
				continue;
			if (ctl_count(o) == WORDS_SHOWN) {
				left_out++;
				continue;
			}
			ctl_map(o);
			ctl_key_text(o, "node", n->name);
			ctl_key_text(o, "of", of->name);
			ctl_key_text(o, "cause", reach_cause_text(p->cause));
			ctl_key_uint(o, "for_ms",
				     p->age_s * 1000u + (n->row_ms ? l->now_ms - n->row_ms : 0));
			ctl_end(o);
		}
	}
	ctl_end(o);
	ctl_key_uint(o, "left_out", left_out);
}

int ctl_reach(const struct ctl_look *l, const struct ctl_args *a, struct ctl_out *o, struct err *e)
{
	struct regions g = {.said = calloc(REGIONS_SHOWN, sizeof(*g.said))};
	struct reach_look r;

	(void)a;
	if (!g.said || reach_look_begin(l->cfg->core, &r)) {
		free(g.said);
		return err_set(e, -ENOMEM, "out of memory");
	}
	add_names(&g, &r, l->v.view);
	for (size_t i = 0; i < r.node_count; i++)
		if (r.node[i].is_up)
			add_row(&g, &r.node[i]);
	ctl_key_array(o, "regions");
	for (size_t i = 0; i < g.count; i++)
		ctl_text(o, g.name[i]);
	ctl_end(o);
	put_paths(&g, o);
	put_words(l, &r, o);
	reach_look_end(&r);
	free(g.said);
	return 0;
}
