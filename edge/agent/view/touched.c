/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What has changed since the maps were written last, gathered as events come. */
#include <errno.h>
#include <stdlib.h>

#include "edge/agent/view/view.h"

void agent_touch(struct touched *t, size_t idx)
{
	if (t->is_in[idx])
		return;
	t->is_in[idx] = true;
	t->idx[t->count++] = idx;
}

static void forget(struct touched *t)
{
	while (t->count)
		t->is_in[t->idx[--t->count]] = false;
}

int agent_touched_new(struct touched *t, size_t room)
{
	t->idx = calloc(room + 1, sizeof(*t->idx));
	t->is_in = calloc(room + 1, sizeof(*t->is_in));
	return t->idx && t->is_in ? 0 : -ENOMEM;
}

void agent_touched_free(struct touched *t)
{
	free(t->idx);
	free(t->is_in);
}

void agent_untouch(struct agent *a)
{
	forget(&a->world->touched_node);
	forget(&a->world->touched_backend);
	forget(&a->world->touched_service);
	agent_moves_told(a->world);
}

void agent_fact_changed(struct agent *a, struct fact *f, bool is_gone)
{
	struct fact_id backend = f->id;

	if (!is_gone && (f->id.kind == MODEL_KIND_OVERRIDE || f->id.kind == MODEL_KIND_COUNTDOWN))
		agent_drain_changed(a, f);
	if (f->id.kind == MODEL_KIND_COUNTDOWN || f->id.kind == MODEL_KIND_WEIGHT)
		return;
	if (f->id.kind == MODEL_KIND_FILTER)
		agent_invalidate(a, AGENT_FILTERS, AGENT_LAZY);
	if (!a->world || (f->id.kind != MODEL_KIND_HEALTH && f->id.kind != MODEL_KIND_BACKEND))
		agent_invalidate(a, AGENT_WORLD, AGENT_LAZY);
	/* Where facts stand in the world says nothing then: they may point into one that was not finished. */
	if (agent_is_invalid(a, AGENT_WORLD))
		return;
	if (f->id.kind == MODEL_KIND_BACKEND) {
		if (!agent_moves_note(a, f, is_gone))
			agent_invalidate(a, AGENT_WORLD, AGENT_LAZY);
		return;
	}
	backend.kind = MODEL_KIND_BACKEND;
	HASH_FIND(hh, a->view->facts, &backend, sizeof(backend), f);
	/* Health that comes before its backend, or before its node: building the world finds it. */
	if (f && f->at)
		agent_touch(&a->world->touched_backend, f->at - 1);
}

/* Its word was written ahead of the world. It may be what it was before anybody compares. */
void agent_node_changed(struct agent *a, const struct node_id *id)
{
	const struct route_node *n = agent_world_node(a->world, id);

	if (n)
		agent_touch(&a->world->touched_node, (size_t)(n - a->world->node));
}
