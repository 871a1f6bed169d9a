/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Reads the backends of a view. The entries of one family name each backend of their service once. */
#include <stdio.h>
#include <string.h>

#include "edge/base/array.h"
#include "edge/route/route.h"

void route_walk_begin(struct route_walk *w, const struct route_plan *p,
		      const struct route_view *view, const char *service)
{
	size_t lo, hi;

	ARRAY_LOWER_BOUND(lo, p->entry_count,
			  strcmp(view->service[p->entry[lo].service_idx].name, service) < 0);
	hi = lo;
	while (hi < p->entry_count && p->entry[hi].family == p->entry[lo].family &&
	       !strcmp(view->service[p->entry[hi].service_idx].name, service))
		hi++;
	*w = (struct route_walk){.view = view, .entry = p->entry + lo, .end = p->entry + hi};
}

const struct route_backend *route_walk_next(struct route_walk *w)
{
	for (; w->entry < w->end; w->entry++, w->choice = 0)
		if (w->choice < w->entry->choice_count)
			return &w->view->backend[w->entry->choice[w->choice++].backend_idx];
	return NULL;
}

bool route_is_exporting(const struct route_plan *p, const struct route_view *view,
			const char *service)
{
	struct route_walk w;

	route_walk_begin(&w, p, view, service);
	for (const struct route_entry *e = w.entry; e < p->entry + p->entry_count; e++) {
		if (strcmp(view->service[e->service_idx].name, service) != 0)
			break;
		if (e->near_count && e->used_count > e->near_count)
			return true;
	}
	return false;
}

int route_owner_cmp(const struct route_view *view, const struct route_backend *b,
		    const struct node_id *node, uint32_t token)
{
	int rc = node_id_cmp(&view->node[b->node_idx].id, node);

	return rc ? rc : (int)b->backend.token - (int)token;
}

const struct model_service *route_service_named(const struct route_view *view, const char *name)
{
	for (size_t i = 0; i < view->service_count; i++)
		if (!strcmp(view->service[i].name, name))
			return &view->service[i];
	return NULL;
}

struct model_backend route_backend_model(const struct route_backend *b)
{
	const struct model_brief *x = &b->backend;
	struct model_backend m = {.addr = x->addr,
				  .port = x->port,
				  .weight = x->weight,
				  .ports = x->ports,
				  .block = x->block,
				  .is_outbound = x->is_outbound,
				  .token = x->token,
				  .intake = x->intake,
				  .quic_id = x->quic_id,
				  .is_portless = x->is_portless,
				  .is_draining = x->is_draining};

	if (!b->value || model_backend_decode(b->value, b->value_len, &m)) {
		memcpy(m.service, x->service, sizeof(m.service));
		model_check_default(x->is_checked ? MODEL_CHECK_TCP : MODEL_CHECK_NONE, &m.check);
	}
	return m;
}

const char *route_backend_key(const struct route_backend *b, char buf[MODEL_KEY_MAX])
{
	struct model_backend m = {.addr = b->backend.addr, .port = b->backend.port};

	memcpy(m.service, b->backend.service, sizeof(m.service));
	(void)model_backend_key(&m, buf); /* every key fits */
	return buf;
}

const char *route_backend_spec(const struct route_view *v, size_t backend_idx,
			       char buf[ROUTE_SPEC_MAX])
{
	const struct route_backend *b = &v->backend[backend_idx];
	char key[MODEL_KEY_MAX];

	snprintf(buf, ROUTE_SPEC_MAX, "%s/%s", v->node[b->node_idx].node.name,
		 route_backend_key(b, key));
	return buf;
}
