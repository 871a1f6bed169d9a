/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What `edgectl status` shows of segments: the holder of each VIP, and problems. */
#include <errno.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/segment/segment.h"

#define SHOWN_MAX 3 /* VIPs for each kind of problem, so that other problems have room */

__attribute__((format(printf, 3, 4))) static void add(struct segment_problems *l, enum problem id,
						      const char *fmt, ...)
{
	size_t same = 0;
	va_list ap;

	for (size_t i = 0; i < l->count; i++)
		same += l->id[i] == id;
	if (same == SHOWN_MAX || l->count == sizeof(l->id) / sizeof(l->id[0]))
		return;
	l->id[l->count] = id;
	va_start(ap, fmt);
	vsnprintf(l->text[l->count++], sizeof(l->text[0]), fmt, ap);
	va_end(ap);
}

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
		h.has_edge |= !e->node->is_drained && e->node->state != GOSSIP_DEAD &&
			      e->node->state != GOSSIP_LEFT;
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
	struct segment_problems *list;
};

/* A VIP without a usable backend or without a running edge has a problem of its own. */
static void unheld_cb(const struct agent_holder *h, void *arg)
{
	const struct unheld *u = arg;
	char ip[IP_TEXT_MAX];

	if (!h->holder && h->has_edge && u->is_served[h->vip - u->view->vip])
		add(u->list, PROBLEM_VIP_NOT_HELD, "vip %s has no holder on segment %s%s%s",
		    ip_text(&h->vip->addr, ip), h->segment, h->winner ? "; waiting for node " : "",
		    h->winner ? h->winner : "");
}

static void add_unheld(const struct agent *a, struct segment_problems *l)
{
	const struct route_view *view = &a->world->view;
	const struct route_plan *r = a->world->routes;
	struct unheld u = {view, calloc(view->vip_count + 1, sizeof(bool)), l};

	if (!u.is_served)
		return;
	for (const struct route_entry *en = r->entry; en < r->entry + r->entry_count; en++) {
		const struct model_service *s = &view->service[en->service_idx];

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

static void add_shared(const struct agent *a, struct segment_problems *l)
{
	struct segment_edges all;

	if (agent_segment_edges(a, &all))
		return;
	for (size_t i = 1; i < all.count; i++) {
		const struct election_edge *x = &all.edge[i - 1], *y = &all.edge[i];

		if (!strcmp(x->segment.name, y->segment.name) &&
		    x->segment.is_floating != y->segment.is_floating)
			add(l, PROBLEM_SEGMENT_MIXED,
			    "on segment %s, node %s has a floating_hook and node %s has none",
			    x->segment.name, (x->segment.is_floating ? x : y)->node->node.name,
			    (x->segment.is_floating ? y : x)->node->node.name);
	}
	if (all.count)
		add_unheld(a, l);
	free(all.edge);
}

/* ---- problems of this node */

static void add_forwarder(const struct agent *a, const struct err *e, struct segment_problems *l)
{
	if (e->code == -EADDRINUSE)
		add(l, PROBLEM_VIP_CONFLICT, "the machine %s", e->text);
	else if (e->code == -EHOSTUNREACH)
		add(l, PROBLEM_HOLDER_SILENT, "%s", e->text);
	else if (e->code && e->code != -ENETUNREACH) /* a LAN may work without its gateway */
		add(l, PROBLEM_SEGMENT_UNUSABLE, "this edge cannot serve segment %s: %.150s",
		    a->cfg.segment.name, e->text);
}

static void add_local(const struct agent *a, struct segment_problems *l)
{
	const struct route_view *view = &a->world->view;
	const struct segment_state *s = a->segment;
	char ip[IP_TEXT_MAX];

	if (a->link->is_fwd_up)
		add_forwarder(a, s->refusal.code ? &s->refusal : &s->forwarder, l);
	for (const struct held_vip *v = s->vips; v; v = v->hh.next)
		if (v->hook.failures)
			add(l, PROBLEM_HOOK_FAILED, "floating_hook failed for vip %s: %s",
			    ip_text(&v->addr, ip), v->hook.text);
	for (size_t i = 0; s->subnets.count && i < view->vip_count; i++) {
		const struct route_vip *vip = &view->vip[i];
		const struct subnet *net = agent_on_link_unanswered(a, vip);

		if (net)
			add(l, PROBLEM_VIP_ON_LINK,
			    "vip %s is on the subnet of %s, but no edge answers %s for it",
			    ip_text(&vip->addr, ip), net->ifname,
			    ip_is_v4(&vip->addr) ? "ARP" : "neighbour solicitations");
	}
}

void agent_segment_problems(const struct agent *a, bool is_local, struct segment_problems *ret_list)
{
	ret_list->count = 0;
	if (is_local)
		add_local(a, ret_list);
	else
		add_shared(a, ret_list);
}
