/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Collects the edges' BGP records, from members and from the summaries of other regions. */
#include <stdlib.h>
#include <string.h>

#include "edge/agent/regions/regions.h"

bool agent_bgp_record(const struct agent *a, const struct node_id *id,
		      const struct model_node *node, struct record *ret_record,
		      struct model_bgp *ret_bgp)
{
	struct model_bgp b;

	if (!gossip_core_get_record(a->core, id, MODEL_KIND_TROUBLE, MODEL_BGP_KEY, ret_record) ||
	    model_bgp_decode(ret_record->value, ret_record->value_len, &b) ||
	    strcmp(b.version, node->version) != 0)
		return false;
	*ret_bgp = b;
	return true;
}

/* The record of a silent node may be outdated. */
static bool read_record(const struct agent *a, const struct route_node *n,
			struct model_bgp *ret_bgp)
{
	if (!n->node.is_edge || n->state != GOSSIP_ALIVE)
		return false;
	if (!n->is_summary)
		return agent_bgp_record(a, &n->id, &n->node, &(struct record){0}, ret_bgp);
	for (size_t i = 0; i < a->regions->count; i++) {
		const struct summary *s = a->regions->r[i]->summary;
		const struct summary_node *far;

		if (!s || !s->node_count || strcmp(a->regions->r[i]->name, n->node.region) != 0)
			continue;
		far = bsearch(&n->id, s->node, s->node_count, sizeof(*far), node_id_first_cmp);
		return far && far->bgp && !model_bgp_decode(far->bgp, far->bgp_bytes, ret_bgp);
	}
	return false;
}

static int cmp_name(const void *x, const void *y)
{
	const struct route_announcer *a = x, *b = y;

	return strcmp(a->node->node.name, b->node->node.name);
}

struct route_announcers agent_announcers(const struct agent *a)
{
	const struct route_view *v = &a->world->view;
	struct route_announcers all = {0};
	bool has_record = false;
	struct model_bgp any;
	size_t edges = 0;

	for (size_t i = 0; i < v->node_count; i++) {
		edges += v->node[i].node.is_edge;
		has_record = has_record || read_record(a, &v->node[i], &any);
	}
	all.edge = has_record ? calloc(edges + 1, sizeof(*all.edge)) : NULL;
	if (!all.edge)
		return all;
	for (size_t i = 0; i < v->node_count; i++) {
		struct route_announcer *e = &all.edge[all.count];

		e->node = &v->node[i];
		e->has_record = read_record(a, e->node, &e->bgp);
		all.count += e->node->node.is_edge;
	}
	qsort(all.edge, all.count, sizeof(*all.edge), cmp_name);
	return all;
}
