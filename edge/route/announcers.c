/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/route/announcers.h"

#include <stdio.h>
#include <sys/param.h>

#include "edge/route/majority.h"

bool route_announcers_seek(struct route_announcers *all, const struct route_vip *vip)
{
	bool has_edge = false;

	*all = (struct route_announcers){.edge = all->edge, .count = all->count};
	for (size_t i = 0; i < all->count; i++) {
		struct route_announcer *e = &all->edge[i];
		const struct route_node *n = e->node;

		e->result = ANNOUNCER_OUTSIDE;
		if (vip->use != ROUTE_VIP_FREE ||
		    (n->node.vips.is_told && !model_prefixes_have(&n->node.vips, &vip->addr)))
			continue;
		e->result = model_bgp_result(&e->bgp, &e->at, &vip->addr);
		if (!route_node_counts(n))
			e->result = EXPORT_WITHDRAWN;
		all->unheard += route_node_is_unheard(n);
		all->tally[MIN(e->result, EXPORT_ANNOUNCED)]++;
		has_edge = true;
	}
	return has_edge;
}

static const char *cause_of(const struct bgp_daemon *d)
{
	if (d->state == BGP_STOPPED)
		return "the BGP daemon is not running";
	if (d->state == BGP_SILENT)
		return "the BGP daemon does not respond";
	return d->count[BGP_UP] ? "no BGP session exports the route" : "no BGP session is up";
}

static void add_edge(const struct route_announcer *e, struct problem_list *l)
{
	const struct model_bgp *b = &e->bgp;
	struct problem_subject of = {.node = e->node->node.name};
	bool lacks_session = b->has_lost_session && !e->node->is_edge_drained;
	char ip[IP_TEXT_MAX], more[32] = "";

	for (size_t i = 0; lacks_session && i < MIN(b->daemon.count[BGP_DOWN], BGP_NAMED_MAX); i++)
		problem_add(l, PROBLEM_BGP_SESSION_DOWN,
			    PROBLEM_OF(.node = of.node, .item = b->daemon.name[i]),
			    "the BGP session '%s' of edge %s is down", b->daemon.name[i], of.node);
	if (b->missing_count > 1)
		snprintf(more, sizeof(more), " and %u more", b->missing_count - 1);
	if (b->daemon.count[BGP_UP]) /* otherwise all services of the edge are affected */
		of.vip = b->first_missing;
	if (b->missing_count)
		problem_add(l, PROBLEM_BGP_NOT_ANNOUNCING, &of,
			    "edge %s does not announce vip %s%s: %s", of.node,
			    ip_text(&b->first_missing, ip), more, cause_of(&b->daemon));
}

/* A VIP that all edges withdraw on purpose has another problem, which names the reason. */
void route_announcers_problems(struct route_announcers *all, const struct route_view *v,
			       struct problem_list *l)
{
	bool is_any_missing = false;
	char ip[IP_TEXT_MAX];
	size_t listed = 0;

	for (size_t i = 0; i < all->count; i++) {
		is_any_missing |= all->edge[i].bgp.missing_count > 0;
		add_edge(&all->edge[i], l);
	}
	for (size_t i = 0; is_any_missing && i < v->vip_count; i++) {
		const struct route_announcer *e = all->edge;

		route_announcers_seek(all, &v->vip[i]);
		if (all->tally[EXPORT_ANNOUNCED] || all->tally[EXPORT_UNKNOWN] > all->unheard ||
		    !all->tally[EXPORT_MISSING])
			continue;
		while (e->result != EXPORT_MISSING)
			e++;
		if (listed++ >= PROBLEMS_MAX)
			l->left_out++;
		else
			problem_add(
				l, PROBLEM_VIP_NOT_ANNOUNCED,
				PROBLEM_OF(.vip = v->vip[i].addr, .node = e->node->node.name,
					   .fix = problem_info(PROBLEM_BGP_NOT_ANNOUNCING)->fix),
				"vip %s is not announced by any %sedge: on %s, %s",
				ip_text(&v->vip[i].addr, ip), all->unheard ? "reachable " : "",
				e->node->node.name, cause_of(&e->bgp.daemon));
	}
}
