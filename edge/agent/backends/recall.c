/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Own backends from their records: at start those that the store has; when the store was lost, those that other nodes show. */
#include <errno.h>
#include <string.h>

#include "edge/agent/backends/backends.h"
#include "edge/base/log.h"

#define HOLD_MS                                                                                    \
	15000 /* the maps know the backends; nobody there who shows them: they are written all the same */
/* A large mesh takes longer to tell all: the maps wait while records pour in, so many in so long, but not for ever. */
#define POUR_RECORDS 1000
#define POUR_MS 5000
#define POUR_MAX_MS 300000

static int lost(const struct record *r, const char *why)
{
	agent_log("error", "own_record_lost", "key=\"%.*s\" why=\"%s\"", (int)r->key_len,
		  (const char *)r->key, why);
	return 0;
}

/* Another has its token by now. */
static int add_with_new_token(struct agent *a, struct model_backend *b,
			      const struct model_health *health, struct own_backend **ret_own)
{
	int err = agent_token_new(a, &b->token);

	return err ? err : agent_own_add(a, b, health, ret_own);
}

static int adopt(struct agent *a, struct model_backend *b, const struct model_health *health,
		 const struct record *r)
{
	struct own_backend *own;
	int err = agent_own_add(a, b, health, &own);

	if (err != -EEXIST)
		return err;
	if (!a->cfg.has_lost_records)
		return lost(r, "another backend of this node has the same internal id");
	err = add_with_new_token(a, b, health, &own);
	return err ? err : agent_own_put(a, own, r, false);
}

int agent_own_adopt(struct agent *a, const struct record *r, const struct record *health)
{
	struct model_health h = {0};
	struct model_backend b;
	int err;

	if (poison_is_held(a->poison, r))
		return lost(r, "it is in quarantine");
	poison_begin(a->poison, r, NULL, 0);
	if (health && model_health_decode(health->value, health->value_len, &h))
		memset(&h, 0, sizeof(h));
	err = model_backend_decode(r->value, r->value_len, &b) ? lost(r, "it can't be read")
							       : adopt(a, &b, &h, r);
	poison_end(a->poison, false);
	return err;
}

void agent_own_return(struct agent *a, const struct record *r)
{
	const struct model_health unknown = {0};
	struct own_backend *own;
	struct model_backend b;
	char key[MODEL_KEY_MAX];
	int err;

	if (r->kind != MODEL_KIND_BACKEND || r->is_tombstone ||
	    node_id_cmp(&r->writer, &a->self) != 0 ||
	    model_backend_decode(r->value, r->value_len, &b) || model_backend_key(&b, key) ||
	    agent_own_find(a, key))
		return;
	err = agent_own_add(a, &b, &unknown, &own);
	if (err == -EEXIST)
		err = add_with_new_token(a, &b, &unknown, &own);
	if (!err)
		err = agent_own_put(a, own, r, true);
	if (err)
		(void)lost(r, strerror(-err));
}

bool agent_awaits_own(const struct agent *a)
{
	uint64_t now_ms = agent_now_ms(a);

	if (a->backends->poured_ms && !a->is_ready && now_ms < a->backends->poured_ms + POUR_MS &&
	    now_ms < a->opened_ms + POUR_MAX_MS)
		return true;
	return a->backends->is_recalling && now_ms < a->opened_ms + HOLD_MS;
}

/* One node has shown a version that another knows to be over. */
static void drop_outdated(struct agent *a, const struct record *r, const char *key)
{
	struct own_backend *o = agent_own_find(a, key);
	struct gossip_member self;

	if (!o || r->kind != MODEL_KIND_BACKEND ||
	    !gossip_core_member_get(a->core, &a->self, &self) || r->generation >= self.generation)
		return;
	agent_own_remove(a, o);
	if (r->is_tombstone) /* its check may have spoken meanwhile */
		(void)agent_del(a, MODEL_KIND_HEALTH, key, false);
}

/* Its token is free: of two that have one, the outdated one may not be known yet. */
static bool is_token_free(const struct agent *a, const char *key)
{
	const struct fact *f = agent_fact_get(a, &a->self, MODEL_KIND_BACKEND, key);

	return f && !agent_own_at(a, DP_TOKEN_SLOT(agent_fact_backend(f).token));
}

/* A backend is checked as soon as it is shown with its health: it carries traffic, and the last node may answer after seconds. */
void agent_recall_record(struct agent *a, const struct record *r)
{
	bool is_early = gossip_core_is_recalling(a->core), has_health;
	struct record now, health;
	char key[MODEL_KEY_MAX];
	int err;

	if (!a->cfg.has_lost_records)
		return;
	if (++a->backends->recalled_count % POUR_RECORDS == 0)
		a->backends->poured_ms = agent_now_ms(a);
	if ((r->kind != MODEL_KIND_BACKEND && !(is_early && r->kind == MODEL_KIND_HEALTH)) ||
	    node_id_cmp(&r->writer, &a->self) || !agent_record_key(r, key))
		return;
	drop_outdated(a, r, key);
	if (r->is_tombstone || agent_own_find(a, key) ||
	    !gossip_core_get_record(a->core, &a->self, MODEL_KIND_BACKEND, key, &now))
		return;
	has_health = gossip_core_get_record(a->core, &a->self, MODEL_KIND_HEALTH, key, &health);
	if (is_early && (!has_health || !is_token_free(a, key)))
		return;
	err = agent_own_adopt(a, &now, has_health ? &health : NULL);
	if (err)
		(void)lost(&now, strerror(-err));
}

void agent_recall_tick(struct agent *a)
{
	if (!a->backends->is_recalling || gossip_core_is_recalling(a->core))
		return;
	a->backends->is_recalling = false;
	agent_log("info", "recalled",
		  "backends=%zu why=\"this node has recovered its backends from other nodes\"",
		  a->backends->own_count);
	/* Forgotten, it is asked for once more after the next start. */
	(void)store_write_setting(a->store, AGENT_LOST_RECORDS, 0);
	agent_invalidate(a, AGENT_ROUTES, AGENT_NOW);
}
