/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The paths between regions. Their faults are read from the problems, so that the two always agree. */
#include <errno.h>
#include <math.h>
#include <stdio.h>
#include <sys/param.h>

#include "cmd/control/overview.h"
#include "edge/base/array.h"

static void add(struct overview_paths *p, const char *from, const char *to,
		struct overview_path facts)
{
	if (!ARRAY_GROW(&p->path, p->count, &p->room)) {
		p->is_short = true;
		return;
	}
	snprintf(facts.from, sizeof(facts.from), "%s", from);
	snprintf(facts.to, sizeof(facts.to), "%s", to);
	p->path[p->count++] = facts;
}

static void add_rate(const struct agent_rate *rate, void *arg)
{
	if (rate->kind == AGENT_RATE_PATH)
		add(arg, rate->from, rate->to,
		    (struct overview_path){.packets_per_s = rate->packets_per_s,
					   .relay = rate->relay});
}

/* Replies take the opposite direction, so a fault counts for both. */
static void add_fault(struct overview_paths *p, const char *one, const char *other,
		      enum overview_fault fault)
{
	add(p, one, other, (struct overview_path){.fault = fault, .relay = ""});
	add(p, other, one, (struct overview_path){.fault = fault, .relay = ""});
}

/* The problem's item is "REGION/REGION". */
static void add_cut(struct overview_paths *p, const struct route_view *v, const char *item)
{
	char one[MODEL_NAME_MAX];
	const char *other = strchr(item, '/');

	if (!other)
		return;
	snprintf(one, sizeof(one), "%.*s", (int)(other++ - item), item);
	add_fault(p, one, other, OVERVIEW_CUT);
	for (size_t i = 0; i < v->node_count; i++) {
		const char *region = v->node[i].node.region;

		p->is_cut_off[i] |= (!strcmp(v->region, one) && !strcmp(region, other)) ||
				    (!strcmp(v->region, other) && !strcmp(region, one));
	}
}

static const struct route_node *node_named(const struct route_view *v, const char *name)
{
	for (const struct route_node *n = v->node; n < v->node + v->node_count; n++)
		if (!n->is_removed && !strcmp(n->node.name, name))
			return n;
	return NULL;
}

static enum overview_fault tunnel_fault_of(enum problem id)
{
	if (id == PROBLEM_TUNNEL_LOSSY || id == PROBLEM_TUNNEL_DROPS)
		return OVERVIEW_LOSSY;
	if (id == PROBLEM_LINK_DOWN || id == PROBLEM_LINK_ONE_WAY || id == PROBLEM_LINK_SILENT ||
	    id == PROBLEM_BACKENDS_CUT_OFF)
		return OVERVIEW_TUNNEL;
	return OVERVIEW_WORKS;
}

static void add_tunnel(struct overview_paths *p, const struct ctl_look *l,
		       const struct problem_entry *e)
{
	const struct route_view *v = l->v.view;
	const struct route_node *node = node_named(v, e->node[0] ? e->node : l->v.self_name);
	const struct route_node *peer = node_named(v, e->peer);

	if (!node || !peer)
		return;
	add_fault(p, node->node.region, peer->node.region, tunnel_fault_of(e->id));
	if (tunnel_fault_of(e->id) == OVERVIEW_LOSSY)
		return;
	p->is_cut_off[peer - v->node] |= ctl_is_self(l, &node->id);
	p->is_cut_off[node - v->node] |= ctl_is_self(l, &peer->id);
}

static int by_ends(const void *x, const void *y)
{
	const struct overview_path *a = x, *b = y;

	return strcmp(a->from, b->from) ?: strcmp(a->to, b->to);
}

static void merge(struct overview_paths *p)
{
	size_t kept = 0;

	if (p->count)
		qsort(p->path, p->count, sizeof(*p->path), by_ends);
	for (const struct overview_path *next = p->path; next < p->path + p->count; next++) {
		struct overview_path *same = kept ? &p->path[kept - 1] : NULL;

		if (!same || by_ends(same, next)) {
			p->path[kept++] = *next;
			continue;
		}
		same->packets_per_s += next->packets_per_s;
		same->fault = MAX(same->fault, next->fault);
		if (next->relay[0])
			same->relay = next->relay;
	}
	p->count = kept;
}

int overview_paths_init(struct overview_paths *p, const struct ctl_look *l,
			const struct problem_list *problems)
{
	*p = (struct overview_paths){.is_cut_off = calloc(l->v.view->node_count + 1, sizeof(bool))};
	if (!p->is_cut_off)
		return -ENOMEM;
	agent_traffic_rates(l->cfg->agent, add_rate, p);
	for (size_t i = 0; i < problems->count; i++) {
		const struct problem_entry *e = &problems->entry[i];

		if (e->id == PROBLEM_REGION_PATH_DOWN)
			add_cut(p, l->v.view, e->item);
		else if (tunnel_fault_of(e->id))
			add_tunnel(p, l, e);
	}
	merge(p);
	return p->is_short ? -ENOMEM : 0;
}

void overview_paths_done(struct overview_paths *p)
{
	free(p->path);
	free(p->is_cut_off);
}

/* Rounds up to a sixteenth, which keeps the smallest rate above zero and prints in few digits. */
void overview_put_rate(struct ctl_out *o, const char *key, double packets_per_s)
{
	ctl_text(o, key);
	msgpack_pack_double(ctl_value(o), ceil(16 * packets_per_s) / 16);
}

void overview_put_paths(const struct overview_paths *p, struct ctl_out *o)
{
	static const char *const fault[] = {
		[OVERVIEW_LOSSY] = "lossy", [OVERVIEW_TUNNEL] = "tunnel", [OVERVIEW_CUT] = "cut"};

	ctl_key_array(o, "paths");
	for (size_t i = 0; i < p->count; i++) {
		ctl_map(o);
		ctl_key_text(o, "from", p->path[i].from);
		ctl_key_text(o, "to", p->path[i].to);
		overview_put_rate(o, "packets_per_s", p->path[i].packets_per_s);
		ctl_key_text(o, "fault", fault[p->path[i].fault]);
		ctl_key_text(o, "relay", p->path[i].relay[0] ? p->path[i].relay : NULL);
		ctl_end(o);
	}
	ctl_end(o);
}
