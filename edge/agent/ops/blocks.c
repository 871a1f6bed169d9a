/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Admits backends whose own connections leave from the VIP, and keeps a block of ports in each one's record. */
#include <errno.h>
#include <string.h>

#include "edge/agent/ops/ops.h"
#include "edge/route/outbound.h"

int agent_block_admit(const struct agent *a, const struct model_backend *b,
		      const struct model_service *s, bool is_guest, struct err *e)
{
	char key[MODEL_KEY_MAX];
	const struct own_backend *o = model_backend_key(b, key) ? NULL : agent_own_find(a, key);
	struct model_backend trial = *b;

	if (!b->is_outbound)
		return 0;
	if (!is_guest && !b->container.engine && strncmp(b->watch, "unit:", 5) != 0 &&
	    strncmp(b->watch, "cgroup:", 7) != 0)
		return err_set(e, -EINVAL,
			       "outbound traffic needs a container, or the "
			       "application's systemd unit: name it with --unit");
	if (!s || (o && o->model.is_outbound))
		return 0;
	trial.block = route_block_choose(&a->world->view, s, b);
	for (uint8_t family = 4; family <= 6; family += 2) {
		struct route_exit x = route_exit_of(&a->world->view, s, &trial, family);

		/* A missing edge may come at any time. */
		if (x.fault == ROUTE_EXIT_UNAWARE || x.fault == ROUTE_EXIT_NO_BLOCK)
			return route_exit_error(&x, e);
	}
	return 0;
}

void agent_blocks_tick(struct agent *a)
{
	struct own_backend *o;

	if (!a->world || !a->world->needs_blocks || agent_is_invalid(a, AGENT_WORLD) ||
	    !agent_is_synced(a))
		return;
	TAILQ_FOREACH(o, &a->backends->own, link)
	{
		const struct model_service *s = agent_service_find(a, o->model.service);
		struct ip_port_range was = o->model.block;

		if (s && o->model.is_outbound)
			o->model.block = route_block_choose(&a->world->view, s, &o->model);
		if (o->model.block.lo == was.lo)
			continue;
		if (agent_own_save(o))
			o->model.block = was;
		agent_ops_refresh(a);
		return; /* the next tick continues, in a world that has this block */
	}
	a->world->needs_blocks = false;
}

void agent_block_problems(const struct own_backend *o, struct problem_list *l)
{
	const struct model_service *s;
	struct model_backend b;

	if (!o->model.is_outbound)
		return;
	s = agent_service_find(o->agent, o->model.service);
	if (!s) {
		problem_add(l, PROBLEM_OUTBOUND_UNAVAILABLE,
			    PROBLEM_OF(.service = o->model.service, .item = o->key),
			    "outbound traffic of backend %s fails: its service does not exist; "
			    "remove the backend, or add the service",
			    o->key);
		return;
	}
	b = o->model;
	if (!b.block.lo) /* a new backend gets its block in one of the next ticks */
		b.block = route_block_choose(&o->agent->world->view, s, &b);
	for (uint8_t family = 4; family <= 6; family += 2) {
		struct route_exit x = agent_outbound_exit(o->agent, &b, family);
		struct err e;

		if (route_exit_error(&x, &e))
			problem_add(l, PROBLEM_OUTBOUND_UNAVAILABLE,
				    PROBLEM_OF(.service = o->model.service, .item = o->key,
					       .vip = x.vip),
				    "outbound traffic of backend %s fails: %s", o->key, e.text);
	}
}
