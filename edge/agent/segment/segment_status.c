/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What `edgectl status` shows of segments: the holder of each VIP, and problems. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/segment/segment.h"

static void show_vip(const struct agent *a, const struct segment_edges *segment,
		     const struct route_vip *vip, agent_holder_cb cb, void *arg)
{
	struct agent_holder h = {.vip = vip, .segment = segment->edge->segment.name};
	struct election result;
	bool is_within = false;

	for (const struct election_edge *e = segment->edge; e < segment->edge + segment->count;
	     e++) {
		if (!agent_vip_is_within(vip, &e->node->node))
			continue;
		is_within = true;
		h.is_floating |= e->segment.is_floating;
		h.has_edge |= !e->node->is_edge_drained && route_node_is_up(e->node);
	}
	if (!is_within)
		return;
	result = agent_segment_elect(a, segment, &vip->addr);
	h.holder = result.holder ? result.holder->node->node.name : NULL;
	h.winner = result.winner ? result.winner->node->node.name : NULL;
	cb(&h, arg);
}

void agent_holders(const struct agent *a, agent_holder_cb cb, void *arg)
{
	const struct route_view *view = &a->world->view;
	struct segment_edges all, one;

	if (agent_segment_edges(a, &all))
		return;
	for (size_t at = 0; at < all.count; at += one.count) {
		one = agent_segment_named(&all, all.edge[at].segment.name);
		for (size_t i = 0; i < view->vip_count; i++)
			show_vip(a, &one, &view->vip[i], cb, arg);
	}
	free(all.edge);
}

/* ---- problems that every node finds */

struct unheld {
	const struct route_view *view;
	bool *is_served; /* by index into view->vip */
	struct problem_list *list;
};

/* A VIP without a usable backend or without a running edge has a problem of its own. */
static void unheld_cb(const struct agent_holder *h, void *arg)
{
	const struct unheld *u = arg;
	char ip[IP_TEXT_MAX];

	if (!h->holder && h->has_edge && u->is_served[h->vip - u->view->vip])
		problem_add(u->list, PROBLEM_VIP_NOT_HELD,
			    PROBLEM_OF(.vip = h->vip->addr, .item = h->segment),
			    "vip %s has no holder on segment %s%s%s", ip_text(&h->vip->addr, ip),
			    h->segment, h->winner ? "; waiting for node " : "",
			    h->winner ? h->winner : "");
}

/* The edge may already count such a region as dead, because each node waits for its own pings. */
static bool has_only_unheard_owners(const struct agent *a, const struct route_entry *en)
{
	const struct route_view *v = &a->world->view;

	for (size_t i = 0; i < en->used_count; i++) {
		const struct route_node *n = &v->node[v->backend[en->used[i]].node_idx];
		const struct probed *p = a->view->probed;

		if (route_is_near(v, n))
			return false;
		while (p && !(p->is_region_unheard && !strcmp(p->region, n->node.region)))
			p = p->hh.next;
		if (!p)
			return false;
	}
	return en->used_count;
}

static void add_unheld(const struct agent *a, struct problem_list *l)
{
	const struct route_view *view = &a->world->view;
	const struct route_plan *r = a->world->routes;
	struct unheld u = {view, calloc(view->vip_count + 1, sizeof(bool)), l};

	if (!u.is_served)
		return;
	for (const struct route_entry *en = r->entry; en < r->entry + r->entry_count; en++) {
		const struct model_service *s = &view->service[en->service_idx];

		if (has_only_unheard_owners(a, en))
			continue;
		for (size_t k = 0; route_usable_rows(en) && k < s->vip_count; k++) {
			const struct route_vip *vip =
				bsearch(&s->vip[k], view->vip, view->vip_count, sizeof(*vip),
					route_vip_cmp);

			if (vip && ip_is_v4(&vip->addr) == (en->family == 4))
				u.is_served[vip - view->vip] = true;
		}
	}
	agent_holders(a, unheld_cb, &u);
	free(u.is_served);
}

static void add_shared(const struct agent *a, struct problem_list *l)
{
	struct segment_edges all;

	if (agent_segment_edges(a, &all))
		return;
	for (size_t i = 1; i < all.count; i++) {
		const struct election_edge *x = &all.edge[i - 1], *y = &all.edge[i];

		if (!strcmp(x->segment.name, y->segment.name) &&
		    x->segment.is_floating != y->segment.is_floating)
			problem_add(
				l, PROBLEM_SEGMENT_MIXED, PROBLEM_OF(.item = x->segment.name),
				"on segment %s, node %s has a floating_hook and node %s has none",
				x->segment.name, (x->segment.is_floating ? x : y)->node->node.name,
				(x->segment.is_floating ? y : x)->node->node.name);
	}
	if (all.count)
		add_unheld(a, l);
	free(all.edge);
}

/* ---- problems of this node */

static void add_forwarder(const struct agent *a, const struct err *e, struct problem_list *l)
{
	if (e->code == -EADDRINUSE)
		problem_add(l, PROBLEM_VIP_CONFLICT, NULL, "the machine %s", e->text);
	else if (e->code == -EHOSTUNREACH)
		problem_add(l, PROBLEM_HOLDER_SILENT, NULL, "%s", e->text);
	else if (e->code == -EXDEV)
		problem_add(l, PROBLEM_VIP_ON_LINK, NULL, "%s", e->text);
	else if (e->code == -ENOTUNIQ)
		problem_add(l, PROBLEM_VIP_INTERFACE_UNKNOWN, NULL, "%s", e->text);
	else if (e->code && e->code != -ENETUNREACH) /* a LAN may work without its gateway */
		problem_add(l, PROBLEM_SEGMENT_UNUSABLE, NULL,
			    "this edge cannot serve segment %s: %.150s", a->cfg.segment.name,
			    e->text);
}

static void add_local(const struct agent *a, struct problem_list *l)
{
	const struct route_view *view = &a->world->view;
	const struct segment_state *s = a->segment;
	char ip[IP_TEXT_MAX];

	if (a->link->is_fwd_up)
		add_forwarder(a, s->refusal.code ? &s->refusal : &s->forwarder, l);
	if (s->lacks_gateway)
		problem_add(l, PROBLEM_SEGMENT_UNUSABLE, NULL,
			    "this edge cannot serve clients beyond segment %s: %s",
			    a->cfg.segment.name,
			    s->forwarder.code == -ENETUNREACH
				    ? "the gateway does not answer"
				    : "it has no default route for a VIP's family");
	for (const struct held_vip *v = s->vips; v; v = v->hh.next) {
		if (v->probe.code == -EADDRINUSE)
			problem_add(l, PROBLEM_VIP_CONFLICT, PROBLEM_OF(.vip = v->addr),
				    "the machine %s", v->probe.text);
		if (v->probe.code == -EXDEV)
			problem_add(l, PROBLEM_VIP_ON_LINK, PROBLEM_OF(.vip = v->addr), "%s",
				    v->probe.text);
		if (v->hook.failures)
			problem_add(l, PROBLEM_HOOK_FAILED, PROBLEM_OF(.vip = v->addr),
				    "floating_hook failed for vip %s: %s", ip_text(&v->addr, ip),
				    v->hook.text);
	}
	for (size_t i = 0; s->subnets.count && i < view->vip_count; i++) {
		const struct route_vip *vip = &view->vip[i];
		const struct subnet *net = agent_on_link_unanswered(a, vip);

		if (net)
			problem_add(l, PROBLEM_VIP_ON_LINK, PROBLEM_OF(.vip = vip->addr),
				    "vip %s is on the subnet of %s, but no edge answers %s for it",
				    ip_text(&vip->addr, ip), net->ifname,
				    ip_is_v4(&vip->addr) ? "ARP" : "neighbour solicitations");
	}
}

void agent_segment_problems(const struct agent *a, bool is_local, struct problem_list *l)
{
	if (is_local)
		add_local(a, l);
	else
		add_shared(a, l);
}
