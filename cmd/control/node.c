/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* node.show: one node, and who hears whom about it (gossip/core/connectivity/reach.h).
 *
 * node.show   {nodes: [the one; several, if they have one name], findings: [sentence], says: [word], said: [word],
 *              regions: [{region, rtt_below_ms (nil = it is far), loss: text}], stall_pct, row_ms (nil = it has said nothing)}
 *   word      {node, cause: text, for_ms}     says: the node of others; said: others of it
 */
#include <errno.h>
#include <string.h>

#include "cmd/control/internal.h"
#include "gossip/core/connectivity/reach_text.h"

static bool is_one(const struct reach_node *n, const char *name)
{
	return n && strcmp(n->name, name) == 0;
}

/* As old as when it was written, and since. */
static void put_word(const struct ctl_look *l, const struct reach_node *writer, const char *node,
		     const struct reach_peer *p, struct ctl_out *o)
{
	uint64_t since_ms = writer->row_ms ? l->now_ms - writer->row_ms : 0;

	ctl_map(o);
	ctl_key_text(o, "node", node);
	ctl_key_text(o, "cause", reach_cause_text(p->cause));
	ctl_key_uint(o, "for_ms", p->age_s * 1000u + since_ms);
	ctl_end(o);
}

static void put_says(const struct ctl_look *l, const struct reach_look *r, const char *name,
		     struct ctl_out *o)
{
	ctl_key_array(o, "says");
	for (size_t i = 0; i < r->node_count; i++) {
		const struct reach_node *n = &r->node[i];

		if (!is_one(n, name))
			continue;
		for (size_t k = 0; k < n->row.peer_count; k++) {
			const struct reach_node *of = reach_look_number(r, n->row.peer[k].number);

			if (!of)
				continue;
			put_word(l, n, of->name, &n->row.peer[k], o);
		}
	}
	ctl_end(o);
	ctl_key_array(o, "said");
	for (size_t i = 0; i < r->node_count; i++) {
		const struct reach_node *n = &r->node[i];

		for (size_t k = 0; n->is_up && k < n->row.peer_count; k++) {
			if (!is_one(reach_look_number(r, n->row.peer[k].number), name))
				continue;
			put_word(l, n, n->name, &n->row.peer[k], o);
		}
	}
	ctl_end(o);
}

static const char *region_name(const struct reach_look *r, uint32_t region)
{
	for (size_t i = 0; i < r->node_count; i++)
		if (reach_region_of(r->node[i].region) == region)
			return r->node[i].region;
	return NULL;
}

static void put_regions(const struct reach_look *r, const struct reach_node *n, struct ctl_out *o)
{
	ctl_key_array(o, "regions");
	for (size_t i = 0; n && i < n->row.region_count; i++) {
		const struct reach_region *g = &n->row.region[i];
		const char *name = region_name(r, g->region);
		uint32_t ms = reach_rtt_ms(g->band.rtt);

		if (!name)
			continue;
		ctl_map(o);
		ctl_key_text(o, "region", name);
		ctl_key_uint_or_nil(o, "rtt_below_ms", ms != UINT32_MAX, ms);
		ctl_key_text(o, "loss", reach_loss_text(g->band.loss));
		ctl_end(o);
	}
	ctl_end(o);
}

static void put_findings(const struct reach_look *r, const char *name, struct ctl_out *o)
{
	char text[REACH_TEXT_MAX];

	ctl_key_array(o, "findings");
	for (size_t i = 0; i < r->found_count; i++) {
		const struct reach_finding *f = &r->found[i];

		if (!is_one(&r->node[f->a], name) &&
		    (f->b == REACH_NOBODY || !is_one(&r->node[f->b], name)))
			continue;
		ctl_text(o, reach_finding_text(r, f, text));
	}
	ctl_end(o);
}

int ctl_node_show(const struct ctl_look *l, const struct ctl_args *a, struct ctl_out *o,
		  struct err *e)
{
	const struct reach_node *n = NULL;
	struct reach_look r;

	if (reach_look_begin(l->cfg->core, &r))
		return err_set(e, -ENOMEM, "out of memory");
	if (!ctl_put_nodes(l, a->name, o)) {
		reach_look_end(&r);
		return err_set(e, -ENOENT, "there is no node %.63s; see edgectl node list",
			       a->name);
	}
	for (size_t i = 0; i < r.node_count; i++)
		if (is_one(&r.node[i], a->name) && (!n || !n->is_up))
			n = &r.node[i];
	ctl_put_drains(l, o);
	put_findings(&r, a->name, o);
	put_says(l, &r, a->name, o);
	put_regions(&r, n, o);
	ctl_key_uint(o, "stall_pct", n ? n->row.stall_pct : 0);
	ctl_key_age(o, "row_ms", l->now_ms, n && n->has_row ? n->row_ms : 0);
	reach_look_end(&r);
	return 0;
}
