/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/unit/edge/plan_small.h - a world of one service, in which a test changes one thing, and the operations that this makes. */
#ifndef TESTS_UNIT_EDGE_PLAN_SMALL_H
#define TESTS_UNIT_EDGE_PLAN_SMALL_H

#include "tests/unit/edge/plan_world.h"

static void small_world(struct world *w)
{
	seed = 1;
	memset(w, 0, sizeof(*w));
	world_init(w);
	memset(w->has_backend, 0, sizeof(w->has_backend));
	for (size_t i = 1; i < SERVICES; i++)
		w->has_service[i] = false;
	w->service[0].vip[0] = vip_at(0);
	w->service[0].vip_count = 1;
	w->service[0].port[0] = (struct model_port){IPPROTO_UDP, {53, 53}, 0};
	w->service[0].port_count = 1;
	for (size_t i = 5; i <= 20; i += 5) {
		w->has_backend[i] = true;
		w->backend[i].backend.addr = addr("10.0.0.1");
		w->backend[i].backend.weight = 1;
		w->backend[i].backend.ports = (struct ip_port_range){0};
		snprintf(w->node[w->backend[i].node_idx].node.region, MODEL_NAME_MAX, "fra");
	}
}

static void diff(const struct world *w, struct plan_state *s, uint64_t now_ms, struct plan_list *l)
{
	static struct seen o;
	struct err e;

	plan_list_clear(l);
	look(w, &o);
	if (plan_diff(s, &o.view, o.routes, &w->node[0].id, now_ms, l, &e))
		fail_msg("%s", e.text);
	route_free(o.routes);
}

static uint32_t slot_said(const struct plan_list *l)
{
	for (size_t i = 0; i < l->op_count; i++)
		if (l->op[i].kind == PLAN_VIP_SLOT)
			return l->op[i].arg.slot;
	fail_msg("no slot was written");
	return 0;
}

#endif
