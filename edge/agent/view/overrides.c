/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Drains of nodes, regions and backends, and their expiry. docs/design/wire-format.md describes the countdown of a timed drain.
 * The countdown is a separate record, because a node with an outdated view must never overwrite an operator's newer order. */

#include "edge/agent/view/view.h"

#define SETTLE_MS 2000	   /* a drain and its countdown arrive within this time of each other */
#define COUNTDOWN_STEPS 32 /* a countdown is rewritten when this fraction of it has passed */
#define ORPHAN_MS 60000	   /* a countdown without a drain is deleted this long after its end */

uint64_t agent_drain_left_ms(const struct agent *a, const struct fact *drain)
{
	/* Earlier releases write no countdown, so only the wall clock can time their drains. */
	uint64_t end_ms = drain->end_ms ? drain->end_ms : drain->u->override.expires_unix_s * 1000;
	uint64_t now_ms = drain->end_ms ? agent_now_ms(a) : agent_unix_ms();

	return end_ms > now_ms ? end_ms - now_ms : 0;
}

static bool is_countdown_of(const struct fact *countdown, const struct fact *drain)
{
	return countdown && countdown->u->countdown.drain_id == drain->u->override.expires_unix_s;
}

/* A countdown is always somewhat out of date, so the earliest end is the most exact. */
static void update_expiry(struct agent *a, struct fact *drain, const struct fact *countdown)
{
	bool was_expired = drain->is_expired;

	if (is_countdown_of(countdown, drain) &&
	    (!drain->end_ms || countdown->end_ms < drain->end_ms))
		drain->end_ms = countdown->end_ms;
	drain->is_expired = drain->u->override.expires_unix_s && !agent_drain_left_ms(a, drain);
	if (drain->is_expired != was_expired)
		agent_invalidate(a, AGENT_WORLD, a->loop ? AGENT_SOON : AGENT_LAZY);
}

void agent_drain_changed(struct agent *a, struct fact *f)
{
	struct fact *drain = agent_fact_get(a, NULL, MODEL_KIND_OVERRIDE, f->blob->id.key);

	f->end_ms = f == drain ? 0 : agent_now_ms(a) + f->u->countdown.left_ms;
	if (drain)
		update_expiry(a, drain,
			      agent_fact_get(a, NULL, MODEL_KIND_COUNTDOWN, f->blob->id.key));
}

static void put_countdown(struct agent *a, const char *key, struct model_countdown c)
{
	uint8_t buf[RECORD_VALUE_MAX];

	/* A node that is not in service_writers is refused, and only counts for itself. */
	(void)agent_put(a, MODEL_KIND_COUNTDOWN, key, buf,
			model_countdown_encode(&c, buf, sizeof(buf)), true);
}

static void count_down(struct agent *a, struct fact *drain)
{
	const struct fact *c = agent_fact_get(a, NULL, MODEL_KIND_COUNTDOWN, drain->blob->id.key);
	uint64_t left_ms = agent_drain_left_ms(a, drain), told_ms = c ? c->u->countdown.left_ms : 0;
	bool is_due;

	if (is_countdown_of(c, drain))
		is_due = told_ms > (left_ms ? left_ms + left_ms / COUNTDOWN_STEPS + SETTLE_MS : 0);
	else /* it may belong to a newer drain that has not arrived yet */
		is_due = !c || agent_now_ms(a) > c->end_ms - told_ms + SETTLE_MS;
	if (is_due && drain->end_ms)
		put_countdown(a, drain->blob->id.key,
			      (struct model_countdown){drain->u->override.expires_unix_s, left_ms});
	update_expiry(a, drain, c);
}

void agent_drains_tick(struct agent *a)
{
	for (struct fact *f = a->view->facts; f; f = f->hh.next) {
		if (f->blob->id.kind == MODEL_KIND_OVERRIDE)
			count_down(a, f);
		if (f->blob->id.kind == MODEL_KIND_COUNTDOWN &&
		    agent_now_ms(a) > f->end_ms + ORPHAN_MS &&
		    !agent_fact_get(a, NULL, MODEL_KIND_OVERRIDE, f->blob->id.key))
			(void)agent_del(a, f->blob->id.kind, f->blob->id.key,
					false); /* or at the next tick */
	}
	agent_pump(a);
}

bool agent_override_stands(struct agent *a, const char *key)
{
	const struct fact *f = agent_fact_get(a, NULL, MODEL_KIND_OVERRIDE, key);

	return f && f->u->override.is_drained && !f->is_expired;
}

const char *agent_drain_key(enum agent_drain_scope scope, const char *name, char buf[MODEL_KEY_MAX])
{
	snprintf(buf, MODEL_KEY_MAX, "%s/%s", scope == AGENT_DRAIN_REGION ? "region" : "node",
		 name);
	return buf;
}

bool agent_node_is_drained(struct agent *a, const struct model_node *n)
{
	char key[MODEL_KEY_MAX];

	return agent_override_stands(a, agent_drain_key(AGENT_DRAIN_NODE, n->name, key)) ||
	       agent_override_stands(a, agent_drain_key(AGENT_DRAIN_REGION, n->region, key));
}

bool agent_edge_is_drained(struct agent *a, enum agent_drain_scope scope, const char *name)
{
	char key[MODEL_KEY_MAX];
	const struct fact *f =
		agent_fact_get(a, NULL, MODEL_KIND_OVERRIDE, agent_drain_key(scope, name, key));

	return f && model_override_drains_edge(&f->u->override) && !f->is_expired;
}

bool agent_backend_is_drained(struct agent *a, const struct model_node *n, const char *backend_key)
{
	char key[MODEL_KEY_MAX + MODEL_NAME_MAX + 16];

	snprintf(key, sizeof(key), "backend/%s/%s", n->name, backend_key);
	return agent_override_stands(a, key);
}
