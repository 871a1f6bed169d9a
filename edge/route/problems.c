/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/route/problems.h"

#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "edge/model/share.h"
#include "edge/route/admission.h"

/* ---- services */

/* Do backends take parts of all its ports, so that nothing is left for the whole, the i-th entry? */
static bool is_shared_out(const struct route_view *v, const struct route_plan *r, size_t i)
{
	const struct route_entry *en = &r->entry[i], *end;
	const struct model_service *s = &v->service[en->service_idx];

	end = r->entry + r->entry_count;
	for (size_t k = 0; k < s->port_count; k++) {
		uint32_t next = s->port[k].ports.lo; /* lowest port that no part has yet */

		for (const struct route_entry *part = en + 1;
		     part < end && part->service_idx == en->service_idx &&
		     part->family == en->family;
		     part++)
			if (part->served.lo <= next && next <= part->served.hi)
				next = part->served.hi + 1u;
		if (next <= s->port[k].ports.hi)
			return false;
	}
	return true;
}

bool route_is_unserved(const struct route_view *v, const struct route_plan *r, size_t i)
{
	const struct route_entry *en = &r->entry[i];

	return !route_usable_rows(en) && !en->is_shadowed &&
	       (en->part.lo || !is_shared_out(v, r, i));
}

static enum problem_hop unserved_hop(const struct route_entry *en)
{
	for (size_t i = 0; i < en->choice_count; i++)
		if (en->choice[i].why == ROUTE_NODE_DOWN)
			return PROBLEM_HOP_TUNNEL;
	return PROBLEM_HOP_NONE;
}

static void add_unserved(const struct route_view *v, const struct route_entry *en,
			 struct problem_list *p)
{
	const char *name = v->service[en->service_idx].name;
	struct problem_subject of = {
		.service = name, .family = en->family, .hop = unserved_hop(en)};
	size_t configured = 0;

	for (size_t k = 0; k < en->choice_count; k++)
		configured += en->choice[k].why != ROUTE_OTHER_FAMILY;
	if (en->choice_count)
		problem_add(p, PROBLEM_NO_USABLE_BACKEND, &of,
			    "service %s (IPv%u) has no usable backend (%zu configured)", name,
			    en->family, configured);
	else
		problem_add(p, PROBLEM_NO_BACKEND, &of, "service %s (IPv%u) has no backend", name,
			    en->family);
}

static void add_unenforced(const struct route_view *v, const struct route_plan *r,
			   const struct model_service *s, struct problem_list *p)
{
	const struct route_backend *b;
	struct route_walk w;

	for (route_walk_begin(&w, r, v, s->name); (b = route_walk_next(&w));)
		if (b->backend.intake.max_conns || b->backend.intake.max_client_conns)
			break;
	if (b)
		problem_add(p, PROBLEM_LIMIT_UNENFORCED, PROBLEM_OF(.service = s->name),
			    "service %s has hash=packet, so the connection limits of its backends "
			    "have no effect",
			    s->name);
}

static void add_services(const struct route_view *v, const struct route_plan *r,
			 struct problem_list *p)
{
	for (size_t i = 0; i < v->service_count; i++)
		if (v->service[i].hash == DP_HASH_PACKET)
			add_unenforced(v, r, &v->service[i], p);
	for (size_t i = 0; i < r->entry_count; i++) {
		const char *name = v->service[r->entry[i].service_idx].name;

		if (route_is_unserved(v, r, i))
			add_unserved(v, &r->entry[i], p);
		if (r->entry[i].is_shadowed)
			problem_add(p, PROBLEM_SERVICE_SHADOWED, PROBLEM_OF(.service = name),
				    "service %s is shadowed: an older service uses the same VIP "
				    "and port",
				    name);
	}
}

/* ---- older nodes */

/* Returns a setting of the backend or its service that a node without knows_load cannot enforce, or NULL. */
static const char *load_setting(const struct model_service *s, const struct model_intake *in,
				bool is_edge)
{
	if (s->policy.is_by_load)
		return "balance=load";
	if (s->policy.overflow_pct)
		return "overflow";
	if (in->max_conns || in->max_client_conns)
		return "connection limits";
	if (is_edge && in->is_standby)
		return "standby";
	return is_edge && s->dials[0] ? "dial" : NULL;
}

struct setting_use {
	const char *setting, *service;
};

static void note_first_use(struct setting_use *use, const struct model_service *s,
			   const struct route_backend *b, bool is_edge)
{
	if (!use->setting)
		*use = (struct setting_use){load_setting(s, &b->backend.intake, is_edge), s->name};
}

static bool ignores_load(const struct route_node *n)
{
	return !n->node.knows_load && !route_node_is_gone(n);
}

/* Names each older node once. A worker matters only for its own backends. */
static void add_unsupported(const struct route_view *v, const struct route_plan *r,
			    struct problem_list *p)
{
	struct setting_use on_edges = {0}, *on_worker = NULL;
	const struct route_backend *b;
	struct route_walk w;

	for (size_t i = 0; i < v->node_count && !on_worker; i++)
		if (ignores_load(&v->node[i]))
			on_worker = calloc(v->node_count, sizeof(*on_worker));
	if (!on_worker)
		return;
	for (const struct model_service *s = v->service; s < v->service + v->service_count; s++)
		for (route_walk_begin(&w, r, v, s->name); (b = route_walk_next(&w));) {
			note_first_use(&on_edges, s, b, true);
			note_first_use(&on_worker[b->node_idx], s, b, false);
		}
	for (size_t i = 0; i < v->node_count; i++) {
		const struct model_node *n = &v->node[i].node;
		struct setting_use use = n->is_edge ? on_edges : on_worker[i];

		if (use.setting && ignores_load(&v->node[i]))
			problem_add(p, PROBLEM_SETTING_UNSUPPORTED,
				    PROBLEM_OF(.service = use.service, .node = n->name),
				    "node %s runs an older release and cannot enforce %s for "
				    "service %s",
				    n->name, use.setting, use.service);
	}
	free(on_worker);
}

/* A node of an older release leaves its backends without the check, so it matters only if it has such a backend. */
static void add_unchecked(const struct route_view *v, struct problem_list *p)
{
	const struct model_service *s = NULL;
	size_t last_node = SIZE_MAX;

	for (const struct route_backend *b = v->backend; b < v->backend + v->backend_count; b++) {
		const struct route_node *n = &v->node[b->node_idx];

		if (b->backend.is_checked || b->node_idx == last_node || n->is_summary ||
		    (n->node.capabilities & MODEL_KNOWS_FLEET) || route_node_is_gone(n))
			continue;
		s = route_service_named(v, b->backend.service);
		if (!s || !s->check[0])
			continue;
		last_node = b->node_idx;
		problem_add(
			p, PROBLEM_SETTING_UNSUPPORTED,
			PROBLEM_OF(.service = s->name, .node = n->node.name),
			"node %s runs an older release and cannot enforce the default check for "
			"service %s",
			n->node.name, s->name);
	}
}

/* ---- VIPs */

static bool is_announcing(const struct route_node *n)
{
	return !n->is_edge_drained && n->state != GOSSIP_DEAD && n->state != GOSSIP_LEFT;
}

/* Edges that announce come first; equal lists stand together. */
static int cmp_edge(const void *x, const void *y)
{
	const struct route_node *a = *(const struct route_node *const *)x;
	const struct route_node *b = *(const struct route_node *const *)y;
	int c = (int)is_announcing(b) - (int)is_announcing(a);

	return c ? c : memcmp(&a->node.vips, &b->node.vips, sizeof(a->node.vips));
}

/* One edge of each kind, in cmp_edge()'s order: there are few kinds among many edges. */
static size_t list_edges(const struct route_view *v, const struct route_node **ret_edge)
{
	size_t count = 0, kept = 0;

	for (size_t i = 0; i < v->node_count; i++)
		if (v->node[i].node.is_edge)
			ret_edge[count++] = &v->node[i];
	qsort(ret_edge, count, sizeof(struct route_node *), cmp_edge);
	for (size_t i = 0; i < count; i++)
		if (!kept || cmp_edge(&ret_edge[kept - 1], &ret_edge[i]))
			ret_edge[kept++] = ret_edge[i];
	return kept;
}

/* An edge that doesn't tell its prefixes may have any. */
static const struct route_node *edge_of(const struct ip_addr *vip, const struct route_node **edge,
					size_t count)
{
	for (size_t i = 0; i < count; i++)
		if (!edge[i]->node.vips.is_told || model_prefixes_have(&edge[i]->node.vips, vip))
			return edge[i];
	return NULL;
}

#define START_FIX "Start {node}, or bring another of these edges back into service."

/* An edge that seems dead may only be cut off from this node, so its hop is unknown. */
static void add_vips(const struct route_view *v, struct problem_list *p)
{
	const struct route_node **edge = calloc(v->node_count + 1, sizeof(struct route_node *));
	size_t count = edge ? list_edges(v, edge) : 0;
	char ip[IP_TEXT_MAX];

	for (size_t i = 0; edge && i < v->service_count; i++) {
		const struct model_service *s = &v->service[i];

		for (size_t k = 0; k < s->vip_count; k++) {
			const struct route_node *n = edge_of(&s->vip[k], edge, count);

			if (model_is_placeholder(&s->vip[k]))
				continue;
			if (!n)
				problem_add(p, PROBLEM_VIP_OUTSIDE_PREFIX,
					    PROBLEM_OF(.service = s->name, .vip = s->vip[k]),
					    "vip %s of service %s is outside the vip_prefix of "
					    "every edge",
					    ip_text(&s->vip[k], ip), s->name);
			else if (!is_announcing(n))
				problem_add(
					p, PROBLEM_VIP_NOT_ANNOUNCED,
					PROBLEM_OF(.service = s->name, .vip = s->vip[k],
						   .node = n->node.name,
						   .has_no_hop = n->state == GOSSIP_DEAD,
						   .fix = n->is_edge_drained ? NULL : START_FIX),
					"vip %s of service %s is not announced: every edge "
					"that has it "
					"in its vip_prefix is drained, dead or stopped",
					ip_text(&s->vip[k], ip), s->name);
		}
	}
	free(edge);
}

/* ---- shared addresses */

/* Names the first such port of each service and address. */
static void find_kept_port(const struct model_service *s, const struct model_node *n,
			   const struct ip_addr *addr, struct problem_list *l)
{
	char ip[IP_TEXT_MAX];

	for (const struct model_port *p = s->port; p < s->port + s->port_count; p++) {
		uint16_t port = model_share_first_kept(&n->share, s, p);

		if (!port)
			continue;
		problem_add(l, PROBLEM_HOST_PORT_KEPT,
			    PROBLEM_OF(.service = s->name, .node = n->name, .vip = *addr),
			    "service %s does not get port %s/%u of %s: %s on node %s had it first",
			    s->name, model_proto_text(p->l4_proto), port, ip_text(addr, ip),
			    p->l4_proto == IPPROTO_UDP && port == n->share.wg_port ? "WireGuard"
										   : "a program",
			    n->name);
		return;
	}
}

static void find_of_vip(const struct route_view *v, const struct model_service *s,
			const struct ip_addr *vip, struct problem_list *l)
{
	char ip[IP_TEXT_MAX], down[MODEL_NAME_MAX + 16] = "";
	bool is_shared = false, has_dead = false;

	for (const struct route_node *n = v->node; n < v->node + v->node_count; n++) {
		const struct ip_addr *addr = model_share_addr(&n->node, s, vip);

		if (s->edge_count && route_node_ignores_edges(n))
			problem_add(l, PROBLEM_SHARE_UNSUPPORTED,
				    PROBLEM_OF(.service = s->name, .node = n->node.name),
				    "service %s is limited to some edges, but node %s runs an "
				    "older release that ignores the limit",
				    s->name, n->node.name);
		if (!addr)
			continue;
		is_shared |= n->state != GOSSIP_DEAD && n->state != GOSSIP_LEFT;
		snprintf(down, sizeof(down), ": %s is down", n->node.name);
		has_dead |= n->state == GOSSIP_DEAD; /* perhaps only its tunnel is cut */
		find_kept_port(s, &n->node, addr, l);
	}
	if (is_shared)
		return;
	problem_add(l, PROBLEM_NO_SHARED_ADDRESS,
		    PROBLEM_OF(.service = s->name, .family = ip_is_v4(vip) ? 4 : 6,
			       .has_no_hop = has_dead),
		    "service %s has the vip %s, but no running edge%s shares an IPv%d address%s",
		    s->name, model_vip_text(vip, ip), s->edge_count ? " that it is limited to" : "",
		    ip_is_v4(vip) ? 4 : 6, down);
}

static void find_of_backend(const struct route_view *v, const struct route_backend *b,
			    struct problem_list *l)
{
	const struct model_node *n = &v->node[b->node_idx].node;
	char spec[ROUTE_SPEC_MAX];

	/* The version is empty until the node's record arrives. */
	if (n->knows_shares || !(n->version[0] || v->node[b->node_idx].is_summary))
		return;
	route_backend_spec(v, (size_t)(b - v->backend), spec);
	problem_add(l, PROBLEM_SHARE_UNSUPPORTED,
		    PROBLEM_OF(.service = b->backend.service, .node = n->name, .item = spec),
		    "backend %s cannot serve shared addresses: its node runs an older release",
		    spec);
}

static void add_shares(const struct route_view *v, const struct route_plan *r,
		       struct problem_list *l)
{
	const struct route_backend *b;
	struct route_walk w;

	for (const struct model_service *s = v->service; s < v->service + v->service_count; s++) {
		if (!model_service_is_shared(s))
			continue;
		for (size_t i = 0; i < s->vip_count; i++)
			if (model_is_placeholder(&s->vip[i]))
				find_of_vip(v, s, &s->vip[i], l);
		for (route_walk_begin(&w, r, v, s->name); (b = route_walk_next(&w));)
			find_of_backend(v, b, l);
	}
}

void route_problems(const struct route_view *v, const struct route_plan *r, struct problem_list *p)
{
	add_services(v, r, p);
	add_vips(v, p);
	add_shares(v, r, p);
	add_unsupported(v, r, p);
	add_unchecked(v, p);
}

/* ---- filters */

static void add_admission(const struct route_view *v, const struct admission_lists *lists,
			  uint8_t family, struct problem_list *p)
{
	for (size_t i = 0; i < v->service_count; i++) {
		const struct model_service *s = &v->service[i];

		switch (model_service_has_family(s, family) ? admission_of(lists, s)
							    : ADMISSION_SOME) {
		case ADMISSION_SOME:
			break;
		case ADMISSION_NONE:
			problem_add(p, PROBLEM_ALL_CLIENTS_DENIED,
				    PROBLEM_OF(.service = s->name, .family = family),
				    "service %s rejects all clients: %sthe filters allow no IPv%u "
				    "address",
				    s->name, s->policy.is_closed ? "it is closed, and " : "",
				    family);
			break;
		case ADMISSION_COMMON:
			problem_add(p, PROBLEM_ALL_CLIENTS_DENIED, PROBLEM_OF(.family = family),
				    "every service rejects all clients: the filters allow no IPv%u "
				    "address",
				    family);
			return;
		}
	}
}

void route_filter_problems(const struct route_view *v, const struct model_filter *const *filter,
			   size_t count, struct problem_list *p)
{
	for (uint8_t family = 4; family <= 6; family += 2) {
		struct admission_lists *lists;

		if (admission_new(filter, count, family, &lists))
			break;
		add_admission(v, lists, family, p);
		admission_free(lists);
	}
}
