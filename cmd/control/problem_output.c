/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Writes the problems into the result of `status`, with the services that each one affects. */
#include <stdio.h>
#include <string.h>

#include "cmd/control/internal.h"
#include "edge/model/share.h"

#define SERVICES_MAX 100 /* in `services` */
#define NAMED_MAX 4	 /* in the text */
#define LINE_BYTES 1024	 /* enough for a reporter, a text and NAMED_MAX names */

struct affected {
	const char *name[SERVICES_MAX];
	size_t count; /* including those that do not fit */
};

static const struct route_node *node_named(const struct route_view *v, const char *name)
{
	for (size_t i = 0; name[0] && i < v->node_count; i++)
		if (!strcmp(v->node[i].node.name, name))
			return &v->node[i];
	return NULL;
}

/* Do the service's clients arrive at this node? addr: only at that address, or NULL. */
static bool enters_at(const struct model_service *s, const struct route_node *n,
		      const struct ip_addr *addr)
{
	for (size_t i = 0; n && n->node.is_edge && i < s->vip_count; i++) {
		const struct ip_addr *vip = &s->vip[i];

		if (model_is_placeholder(vip))
			vip = model_share_addr(&n->node, s, vip);
		else if (n->node.vips.is_told && !model_prefixes_have(&n->node.vips, vip))
			continue;
		if (vip && (!addr || ip_equal(vip, addr)))
			return true;
	}
	return false;
}

/* Does the service have a backend on this node, or in this region? Each may be NULL. */
static bool runs_at(const struct ctl_look *l, const struct model_service *s,
		    const struct route_node *n, const char *region)
{
	const struct route_backend *b;
	struct route_walk w;

	for (route_walk_begin(&w, l->v.routes, l->v.view, s->name); (b = route_walk_next(&w));) {
		const struct route_node *at = &l->v.view->node[b->node_idx];

		if (at == n || (region && !strcmp(at->node.region, region)))
			return true;
	}
	return false;
}

static bool is_affected(const struct ctl_look *l, const struct problem_entry *e,
			const struct model_service *s, const struct route_node *node,
			const struct route_node *peer)
{
	if (e->family)
		return model_service_has_family(s, e->family);
	if (!ip_is_zero(&e->vip))
		return ip_is_among(&e->vip, s->vip, s->vip_count) || enters_at(s, node, &e->vip);
	if (e->id == PROBLEM_REGION_DEAD)
		return runs_at(l, s, NULL, e->item);
	if (peer)
		return (enters_at(s, node, NULL) && runs_at(l, s, peer, NULL)) ||
		       (enters_at(s, peer, NULL) && runs_at(l, s, node, NULL));
	if (e->hop == PROBLEM_HOP_EDGE)
		return enters_at(s, node, NULL);
	if (e->hop == PROBLEM_HOP_WORKER || e->id == PROBLEM_REPLIES_BYPASS)
		return runs_at(l, s, node, NULL);
	return enters_at(s, node, NULL) || runs_at(l, s, node, NULL);
}

static void find_affected(const struct ctl_look *l, const struct problem_entry *e,
			  struct affected *ret)
{
	const struct route_view *v = l->v.view;
	const struct route_node *node = node_named(v, e->node), *peer = node_named(v, e->peer);

	*ret = (struct affected){.name = {e->service}, .count = e->service[0] != 0};
	if (ret->count || !e->hop || !l->v.routes)
		return;
	for (size_t i = 0; i < v->service_count; i++)
		if (is_affected(l, e, &v->service[i], node, peer) && ret->count++ < SERVICES_MAX)
			ret->name[ret->count - 1] = v->service[i].name;
}

static const char *describe(const struct problem_entry *e, const struct affected *a,
			    char buf[LINE_BYTES])
{
	char *at = buf, *end = buf + LINE_BYTES;

	if (e->reporter[0])
		at += snprintf(at, (size_t)(end - at), "node %s reports: ", e->reporter);
	at = stpcpy(at, e->text);
	if (!problem_hop_name(e->hop) || !a->count)
		return buf;
	at += snprintf(at, (size_t)(end - at), " (hop: %s; service%s: %s",
		       e->hop == PROBLEM_HOP_WAY_BACK ? "way back" : problem_hop_name(e->hop),
		       a->count == 1 ? "" : "s", a->name[0]);
	for (size_t i = 1; i < a->count && i < NAMED_MAX; i++)
		at += snprintf(at, (size_t)(end - at), ", %s", a->name[i]);
	if (a->count > NAMED_MAX)
		at += snprintf(at, (size_t)(end - at), " and %zu more", a->count - NAMED_MAX);
	snprintf(at, (size_t)(end - at), ")");
	return buf;
}

static void put_entry(const struct ctl_look *l, struct problem_entry e, struct ctl_out *o)
{
	char text[LINE_BYTES];
	struct affected a;

	if (!e.node[0])
		snprintf(e.node, sizeof(e.node), "%s", l->v.self_name);
	find_affected(l, &e, &a);
	ctl_map(o);
	ctl_key_text(o, "id", problem_info(e.id)->id);
	ctl_key_text(o, "severity", problem_severity_name(e.id));
	ctl_key_text(o, "text", describe(&e, &a, text));
	ctl_key_text(o, "fix", problem_fix(&e, text));
	ctl_key_text(o, "hop", problem_hop_name(e.hop));
	ctl_key_array(o, "services");
	for (size_t i = 0; i < a.count && i < SERVICES_MAX; i++)
		ctl_text(o, a.name[i]);
	ctl_end(o);
	ctl_end(o);
}

void ctl_put_problem_list(const struct ctl_look *l, const struct problem_list *p, struct ctl_out *o)
{
	struct problem_entry more = {.id = PROBLEM_MORE};
	size_t count = p->count + (p->left_out > 0);
	char text[PROBLEM_TEXT_MAX], line[LINE_BYTES];

	snprintf(more.text, sizeof(more.text), "and %zu more", p->left_out);
	ctl_key_array(o, "problems");
	for (size_t i = 0; i < count; i++) {
		const struct problem_entry *e = i < p->count ? &p->entry[i] : &more;

		problem_add_phrase(e->id, e->text, text, sizeof(text));
		snprintf(line, sizeof(line), "node %s says: %s", e->reporter, text);
		ctl_text(o, e->reporter[0] ? line : text);
	}
	ctl_end(o);
	ctl_key_array(o, "problem_list");
	for (size_t i = 0; i < count; i++)
		put_entry(l, i < p->count ? p->entry[i] : more, o);
	ctl_end(o);
}
