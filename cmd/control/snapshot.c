/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* One look at everything, in the order in which it is shown; all answers are made from it. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/control/internal.h"
#include "edge/base/array.h"
#include "edge/base/clock.h"

static int cmp_by_id(const void *x, const void *y)
{
	const struct route_node *a = *(const struct route_node *const *)x;
	const struct route_node *b = *(const struct route_node *const *)y;

	return node_id_cmp(&a->id, &b->id);
}

static void fill_use(struct ctl_look *l)
{
	const struct route_plan *r = l->v.routes;

	for (size_t i = 0; r && i < r->entry_count; i++) {
		for (size_t k = 0; k < r->entry[i].choice_count; k++) {
			const struct route_choice *ch = &r->entry[i].choice[k];
			struct ctl_use *u = &l->use[ch->backend_idx];

			/* A backend is of one family: what the other family's entry says of it is no news. */
			if (u->is_known && (u->is_usable || ch->why == ROUTE_OTHER_FAMILY))
				continue;
			*u = (struct ctl_use){.entry = &r->entry[i],
					      .choice = ch,
					      .is_known = true,
					      .is_usable = route_why_is_usable(ch->why)};
		}
	}
}

int ctl_look_begin(const struct ctl_config *cfg, struct ctl_look *ret_look)
{
	struct ctl_look l = {.cfg = cfg};
	const struct route_view *v;

	agent_look(cfg->agent, &l.v);
	v = l.v.view;
	l.now_ms = gossip_loop_now_ms(cfg->loop);
	l.unix_ms = clock_ms(CLOCK_REALTIME);
	l.use = calloc(v->backend_count + 1, sizeof(*l.use));
	l.by_service = calloc(v->backend_count + 1, sizeof(*l.by_service));
	l.by_id = calloc(v->node_count + 1, sizeof(*l.by_id));
	l.quic_id = calloc(v->backend_count + 1, sizeof(*l.quic_id));
	if (!l.use || !l.by_service || !l.by_id || !l.quic_id) {
		ctl_look_end(&l);
		return -ENOMEM;
	}
	memcpy(l.by_service, agent_backend_order(cfg->agent),
	       v->backend_count * sizeof(*l.by_service));
	for (size_t i = 0; i < v->node_count; i++)
		l.by_id[i] = &v->node[i];
	qsort(l.by_id, v->node_count, sizeof(*l.by_id), cmp_by_id);
	fill_use(&l);
	*ret_look = l;
	return 0;
}

void ctl_look_end(struct ctl_look *l)
{
	free(l->use);
	free(l->by_service);
	free(l->by_id);
	free(l->quic_id);
	*l = (struct ctl_look){0};
}

size_t ctl_look_service(const struct ctl_look *l, const char *service, size_t *ret_first)
{
	const struct route_view *v = l->v.view;
	size_t lo, end;

	ARRAY_LOWER_BOUND(lo, v->backend_count,
			  strcmp(v->backend[l->by_service[lo]].backend.service, service) < 0);
	for (end = lo; end < v->backend_count; end++)
		if (strcmp(v->backend[l->by_service[end]].backend.service, service) != 0)
			break;
	*ret_first = lo;
	return end - lo;
}

const char *ctl_look_health(const struct ctl_look *l, size_t backend_idx)
{
	const struct route_backend *b = &l->v.view->backend[backend_idx];

	if (b->health == MODEL_HEALTH_PASSING && l->v.health[backend_idx].is_warning)
		return "warning";
	return route_health_text(b->health);
}

static void keep_region(const struct ctl_look *l, uint64_t limit)
{
	const struct route_view *v = l->v.view;
	size_t in_region = 0, with_flows = 0;

	for (size_t i = 0; i < v->backend_count; i++) {
		const struct route_backend *b = &v->backend[l->by_service[i]];
		const struct route_node *n = &v->node[b->node_idx];
		const struct model_outcomes *own =
			agent_own_outcomes(l->cfg->agent, &n->id, b->backend.token);
		bool is_kept = !strcmp(n->node.region, v->region) && in_region++ < limit;

		is_kept |= own && own->flows && with_flows++ < limit;
		l->use[l->by_service[i]].is_left_out = !is_kept;
	}
}

static void keep_worst(const struct ctl_look *l, uint64_t limit)
{
	size_t count = l->v.view->backend_count, kept = 0;

	for (size_t i = 0; i < count; i++) {
		struct ctl_use *u = &l->use[l->by_service[i]];

		u->is_left_out =
			kept == limit ||
			(u->is_usable && !strcmp(ctl_look_health(l, l->by_service[i]), "passing"));
		kept += !u->is_left_out;
	}
	for (size_t i = 0; i < count && kept < limit; i++) {
		kept += l->use[l->by_service[i]].is_left_out;
		l->use[l->by_service[i]].is_left_out = false;
	}
}

void ctl_look_limit(const struct ctl_look *l, const struct ctl_args *a, uint64_t limit)
{
	if (limit && !strcmp(a->verb, "region"))
		keep_region(l, limit);
	else if (limit)
		keep_worst(l, limit);
}

size_t ctl_look_service_limit(const struct ctl_look *l, const struct ctl_args *a)
{
	size_t count = l->v.view->service_count;

	return a->limit && a->limit < count && !strcmp(a->verb, "region") ? a->limit : count;
}

const struct route_node *ctl_look_node(const struct ctl_look *l, const struct node_id *id)
{
	struct route_node probe;
	const struct route_node *want = &probe, **hit;

	probe.id = *id;
	hit = bsearch(&want, l->by_id, l->v.view->node_count, sizeof(*l->by_id), cmp_by_id);
	return hit ? *hit : NULL;
}

bool ctl_is_self(const struct ctl_look *l, const struct node_id *id)
{
	struct gossip_member m;

	return gossip_core_member_get(l->cfg->core, id, &m) && m.is_self;
}
