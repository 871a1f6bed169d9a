/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What has changed since the maps were written last, gathered as events come. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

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

/* A backend that is not in the world yet gets its health and its drain when it is placed. */
static void touch_backend(struct agent *a, const struct node_id *node, const char *key)
{
	const struct fact *f = agent_fact_get(a, node, MODEL_KIND_BACKEND, key);

	if (f && f->at)
		agent_touch(&a->world->touched_backend, f->at - 1);
}

/* False: the key is not "backend/NODE/KEY". Several nodes may have one name. */
static bool touch_drained(struct agent *a, const char *key)
{
	char name[MODEL_NAME_MAX];
	int len = 0;

	if (sscanf(key, "backend/%31[^/]/%n", name, &len) != 1 || !len)
		return false;
	a->world->has_overrides = true;
	for (size_t i = 0; i < a->world->view.node_count; i++)
		if (!strcmp(a->world->node[i].node.name, name))
			touch_backend(a, &a->world->node[i].id, key + len);
	return true;
}

void agent_filters_changed(struct agent *a)
{
	a->view->filter_changes++;
	agent_invalidate(a, AGENT_FILTERS | AGENT_WORLD, a->loop ? AGENT_SOON : AGENT_LAZY);
}

void agent_fact_changed(struct agent *a, struct fact *f, bool is_gone)
{
	bool is_noted = f->blob->id.kind == MODEL_KIND_HEALTH;

	if (!is_gone &&
	    (f->blob->id.kind == MODEL_KIND_OVERRIDE || f->blob->id.kind == MODEL_KIND_COUNTDOWN))
		agent_drain_changed(a, f);
	if (!is_gone && f->blob->id.kind == MODEL_KIND_CLOCK)
		agent_clock_changed(a, f);
	if (!is_gone && f->blob->id.kind == RECORD_KIND_SWEEP && f->u->sweep.is_paused)
		agent_leases_judge(a);
	if (f->blob->id.kind == MODEL_KIND_COUNTDOWN || f->blob->id.kind == MODEL_KIND_WEIGHT ||
	    f->blob->id.kind == MODEL_KIND_CLOCK || f->blob->id.kind == RECORD_KIND_SWEEP)
		return;
	if (agent_fact_is_filter(f))
		agent_filters_changed(a);
	if (!is_gone && f->blob->id.kind == MODEL_KIND_LEASE)
		agent_lease_judge(a, f);
	if (!a->world)
		agent_invalidate(a, AGENT_WORLD, AGENT_LAZY);
	/* Where facts stand in the world says nothing then: they may point into one that was not finished. */
	if (agent_is_invalid(a, AGENT_WORLD))
		return;
	if (f->blob->id.kind == MODEL_KIND_HEALTH)
		touch_backend(a, &f->blob->id.writer, f->blob->id.key);
	else if (f->blob->id.kind == MODEL_KIND_BACKEND)
		is_noted = agent_moves_note(a, f, is_gone);
	else if (f->blob->id.kind == MODEL_KIND_OVERRIDE)
		is_noted = touch_drained(a, f->blob->id.key);
	if (!is_noted)
		agent_invalidate(a, AGENT_WORLD, AGENT_LAZY);
}

/* Its word was written ahead of the world. It may be what it was before anybody compares. */
void agent_node_changed(struct agent *a, const struct node_id *id)
{
	const struct route_node *n = agent_world_node(a->world, id);

	if (n)
		agent_touch(&a->world->touched_node, (size_t)(n - a->world->node));
}
