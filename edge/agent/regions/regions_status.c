/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What is known of other regions, and what is wrong with it. */
#include <stdio.h>
#include <string.h>

#include "edge/agent/regions/regions.h"
#include "gossip/core/connectivity/reach_text.h"

#define BEHIND_MS 5000 /* a summary takes a moment */

/* The first tunnel of a new machine may open long after its start. */
static bool are_summaries_due(const struct agent *a)
{
	return agent_now_ms(a) > (a->met_ms ?: a->opened_ms) + BEHIND_MS;
}

static const struct agent_region *find_region(const struct agent *a, const char *name)
{
	for (size_t i = 0; a->regions && i < a->regions->count; i++)
		if (!strcmp(a->regions->r[i]->name, name))
			return a->regions->r[i];
	return NULL;
}

bool agent_region_look(const struct agent *a, const char *name, struct agent_region_view *ret_view)
{
	const struct agent_region *r = find_region(a, name);

	if (!r || !r->summary)
		return false;
	*ret_view = (struct agent_region_view){.version = r->version,
					       .nodes = r->summary->node_count,
					       .services = r->summary->service_count,
					       .ways = r->summary->way_count,
					       .keys = r->summary->keys};
	for (size_t k = 0; k < r->summary->service_count; k++)
		ret_view->backends += r->summary->service[k].backends;
	return true;
}

static void add_region(const struct agent *a, const struct gossip_region *g, struct problem_list *l)
{
	const struct agent_region *r = find_region(a, g->name);
	uint64_t now = agent_now_ms(a);
	char name[MODEL_NAME_MAX];

	if (g->is_dead && agent_region_is_gone(a, g->name))
		return;
	if (r && r->is_unheard && agent_region_is_bypassed(a, g->name))
		agent_region_cut_problem(l, a->cfg.self.region, g->name);
	else if (r && r->is_unheard)
		problem_add(l, PROBLEM_REGION_DEAD, PROBLEM_OF(.item = g->name),
			    "no edged of region %s responds; its backends stay in use for up to 30 "
			    "s, if its nodes answer pings",
			    g->name);
	else if (g->is_dead)
		problem_add(l, PROBLEM_REGION_DEAD, PROBLEM_OF(.item = g->name),
			    "region %s is dead for %llu s: none of its nodes responds, so its "
			    "backends are "
			    "not used",
			    g->name, (unsigned long long)((now - g->since_ms) / 1000));
	else if (!g->has_value && are_summaries_due(a))
		problem_add(l, PROBLEM_SUMMARY_MISSING, PROBLEM_OF(.item = g->name),
			    "region %s has sent no summary, so its backends are unknown", g->name);
	if (g->is_behind && !g->is_dead && now > g->behind_since_ms + BEHIND_MS)
		problem_add(l, PROBLEM_SUMMARY_OUTDATED, PROBLEM_OF(.item = g->name),
			    "the summary of region %s is outdated: node %s has had a newer one for "
			    "%llu s, "
			    "and this node has requested it",
			    g->name, agent_node_name(a, &g->newest_from, name),
			    (unsigned long long)((now - g->behind_since_ms) / 1000));
}

static void add_mismatch(const struct agent *a, const struct gossip_mismatch *x,
			 struct problem_list *l)
{
	char name[MODEL_NAME_MAX], ip[IP_TEXT_MAX];
	const char *at =
		ip_port_text((const struct ip_addr *)(const void *)x->addr.ip, x->addr.port, ip);
	struct version_range own;
	unsigned int spoken = gossip_core_version(a->core, &own);

	if (x->version_lo)
		problem_add(
			l, PROBLEM_PROTOCOL_MISMATCH, PROBLEM_OF(.item = at),
			"node %s at %s cannot join: it supports protocol versions %u-%u, this node "
			"supports %u-%u, and the mesh uses %u",
			agent_node_name(a, &x->id, name), at, x->version_lo, x->version_hi, own.lo,
			own.hi, spoken);
	else
		problem_add(l, PROBLEM_MODE_MISMATCH, PROBLEM_OF(.item = at),
			    "node %s at %s uses a different [regions] mode than this node (%s), so "
			    "they "
			    "exchange only part of their state",
			    agent_node_name(a, &x->id, name), at,
			    a->cfg.has_regions ? "summaries" : "flat");
}

static void add_mismatches(const struct agent *a, struct problem_list *l)
{
	struct gossip_mismatch list[GOSSIP_MISMATCHES_MAX];
	size_t count = gossip_core_mismatches(a->core, list);

	for (size_t i = 0; i < count; i++)
		add_mismatch(a, &list[i], l);
}

/* One name twice, in two regions: nobody there could refuse it. */
static void add_clashes(const struct agent *a, struct problem_list *l)
{
	const struct route_view *v = &a->world->view;

	for (size_t i = 0; i < v->node_count; i++) {
		const struct route_node *n = &v->node[i];

		if (n->is_summary && !strcmp(n->node.name, a->cfg.self.name)) {
			problem_add(l, PROBLEM_NAME_IN_OTHER_REGION, NULL,
				    "a node of region %s has the same name as this node, %s",
				    n->node.region, n->node.name);
			return;
		}
	}
}

void agent_region_cut_problem(struct problem_list *l, const char *one, const char *other)
{
	char pair[2 * GOSSIP_NAME_MAX];

	snprintf(pair, sizeof(pair), "%s/%s", one, other);
	problem_add(l, PROBLEM_REGION_PATH_DOWN, PROBLEM_OF(.item = pair), REACH_CUT_FORMAT, one,
		    other);
}

bool agent_regions_are_awaited(const struct agent *a)
{
	size_t count = gossip_core_region_count(a->core);
	struct gossip_region g;

	if (!a->cfg.has_regions || are_summaries_due(a))
		return false;
	for (size_t i = 0; i < count; i++) {
		gossip_core_region_at(a->core, i, &g);
		if (!g.is_own && !g.has_value)
			return true;
	}
	return count <= 1 && a->cfg.has_seeds;
}

void agent_regions_problems(const struct agent *a, bool is_local, struct problem_list *l)
{
	struct gossip_region g, other;

	if (is_local) {
		add_mismatches(a, l);
		add_clashes(a, l);
		return;
	}
	for (size_t i = 0; i < gossip_core_region_count(a->core); i++) {
		gossip_core_region_at(a->core, i, &g);
		if (!g.is_own)
			add_region(a, &g, l);
		for (size_t k = 0; g.cut_from >> k; k++) {
			gossip_core_region_at(a->core, k, &other);
			if ((g.cut_from >> k & 1) && strcmp(g.name, other.name) < 0)
				agent_region_cut_problem(l, g.name, other.name);
		}
	}
	if (a->regions && a->regions->clash_text[0])
		problem_add(l, PROBLEM_NUMBER_COLLISION, NULL, "%s", a->regions->clash_text);
}
