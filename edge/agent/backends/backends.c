/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include <errno.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/backends/backends.h"
#include "edge/base/log.h"

/* Use counts that no map and no record remembers move on by this much with every start, so that tokens given out
 * before a reboot are not given out again soon: 64 starts. */
#define USE_BASE_STEP 16u
#define USE_MASK ((1u << DP_TOKEN_USE_BITS) - 1)

/* ---- tokens */

void agent_backends_open(struct agent *a)
{
	uint64_t base;

	TAILQ_INIT(&a->backends->own);
	TAILQ_INIT(&a->backends->own_unwritten);
	a->backends->is_recalling = a->cfg.has_lost_records;
	if (store_get_setting(a->store, "token_use_base", &base, UINT64_MAX) || base == UINT64_MAX)
		base = randombytes_uniform(USE_MASK + 1);
	base = (base + USE_BASE_STEP) & USE_MASK;
	/* A store that can't keep it is reported by its own status; random is then the next start's base. */
	(void)store_set_setting(a->store, "token_use_base", base);
	for (uint32_t i = 0; i < DP_LOCAL_MAX; i++)
		a->backends->slot[i].use_count = (uint16_t)base;
}

int agent_token_new(struct agent *a, uint32_t *ret_token)
{
	struct backends_state *b = a->backends;
	uint64_t now = agent_now_ms(a);

	/* Slot 0 stays free: token 0 is nobody's. */
	for (uint32_t i = 1; i < DP_LOCAL_MAX; i++) {
		uint32_t n = 1 + (b->next_slot + i - 1) % (DP_LOCAL_MAX - 1);
		struct token_slot *s = &b->slot[n];

		if (s->own || s->free_at_ms > now)
			continue;
		b->next_slot = n;
		*ret_token = DP_TOKEN(n, (s->use_count + 1u) & USE_MASK);
		return 0;
	}
	return -ENOSPC;
}

bool agent_tokens_suffice(const struct agent *a, size_t count)
{
	uint64_t now = agent_now_ms(a);

	for (uint32_t i = 1; i < DP_LOCAL_MAX && count; i++)
		count -= !a->backends->slot[i].own && a->backends->slot[i].free_at_ms <= now;
	return !count;
}

/* False: its slot belongs to another already. */
static bool take_token(struct own_backend *o)
{
	uint32_t token = o->model.token;
	struct token_slot *s = &o->agent->backends->slot[DP_TOKEN_SLOT(token)];

	if (!DP_TOKEN_SLOT(token) || s->own)
		return false;
	s->own = o;
	s->use_count = (uint16_t)DP_TOKEN_USE(token);
	return true;
}

static void free_token(struct agent *a, uint32_t token)
{
	struct token_slot *s = &a->backends->slot[DP_TOKEN_SLOT(token)];

	s->own = NULL;
	s->free_at_ms = agent_now_ms(a) + AGENT_TOKEN_REUSE_MS;
}

/* Pinned maps remember more than the store: use counts of free slots, and slots of backends that are no more. */
void agent_tokens_adopt(struct agent *a)
{
	struct mapw_ops ops = mapw_real_ops(a->backends->mapw);

	for (uint32_t i = 1; i < DP_LOCAL_MAX; i++) {
		struct dp_local local;

		if (mapw_get_local(a->backends->mapw, i, &local))
			break;
		if (a->backends->slot[i].own)
			continue;
		if (local.use_count)
			a->backends->slot[i].use_count = local.use_count & USE_MASK;
		if (local.live) {
			local.live = 0;
			(void)ops.set_local(ops.arg, i, &local); /* the next adoption tries again */
			a->backends->slot[i].free_at_ms = agent_now_ms(a) + AGENT_TOKEN_REUSE_MS;
		}
	}
}

void agent_own_unwritten(struct own_backend *o, bool is_unwritten)
{
	struct own_backends *list = &o->agent->backends->own_unwritten;

	if (is_unwritten && !o->is_unwritten)
		TAILQ_INSERT_TAIL(list, o, unwritten);
	if (!is_unwritten && o->is_unwritten)
		TAILQ_REMOVE(list, o, unwritten);
	o->is_unwritten = is_unwritten;
}

/* ---- the list */

struct own_backend *agent_own_find(const struct agent *a, const char *key)
{
	struct own_backend *o;

	HASH_FIND_STR(a->backends->own_by_key, key, o);
	return o;
}

struct own_backend *agent_own_at(const struct agent *a, uint32_t slot)
{
	return slot < DP_LOCAL_MAX ? a->backends->slot[slot].own : NULL;
}

int agent_own_add(struct agent *a, const struct model_backend *b, const struct model_health *h,
		  struct own_backend **ret_own)
{
	struct own_backend *o = calloc(1, sizeof(*o));
	int err;

	if (!o)
		return -ENOMEM;
	o->agent = a;
	o->model = *b;
	o->health = *h;
	err = model_backend_key(b, o->key);
	if (!err && !take_token(o))
		err = -EEXIST;
	if (err) {
		free(o);
		return err;
	}
	/* A guest that was gone when edged stopped remains gone until it answers. */
	if (h->state == MODEL_HEALTH_FAILING && !strcmp(h->why, NO_WAY))
		o->guest.gone = GUEST_NO_ANSWER;
	agent_way_find(o);
	TAILQ_INSERT_TAIL(&a->backends->own, o, link);
	HASH_ADD_STR(a->backends->own_by_key, key, o);
	a->backends->own_count++;
	agent_path_restore(o);
	agent_check_start(o);
	*ret_own = o;
	return 0;
}

void agent_own_remove(struct agent *a, struct own_backend *o)
{
	agent_process_unwatch(o);
	if (o->check)
		check_stop(o->check);
	if (o->written.live && a->backends->mapw) {
		struct mapw_ops ops = mapw_real_ops(a->backends->mapw);

		o->written.live = 0;
		(void)ops.set_local(ops.arg, DP_TOKEN_SLOT(o->model.token), &o->written);
	}
	free_token(a, o->model.token);
	agent_own_unwritten(o, false);
	TAILQ_REMOVE(&a->backends->own, o, link);
	HASH_DEL(a->backends->own_by_key, o);
	a->backends->own_count--;
	agent_path_free(o);
	free(o);
}

static bool is_other_check(const struct model_check *a, const struct model_check *b)
{
	char one[MODEL_CHECK_TEXT_MAX], two[MODEL_CHECK_TEXT_MAX];

	return strcmp(model_check_text(a, one), model_check_text(b, two)) != 0;
}

void agent_own_change(struct own_backend *o, const struct model_backend *b)
{
	bool is_other_watch = strcmp(o->model.watch, b->watch) != 0;
	bool is_other = is_other_watch || is_other_check(&o->model.check, &b->check);
	/* A new process id declares the container anew. */
	bool is_untied = b->is_any_container != o->model.is_any_container ||
			 (is_other_watch && watch_pid(b->watch));
	uint64_t container_id = is_untied ? 0 : o->model.container_id;
	uint64_t start_ticks = o->model.container_start_ticks;
	uint32_t token = o->model.token;

	o->model = *b;
	o->model.token = token;
	o->model.container_id = container_id;
	o->model.container_start_ticks = start_ticks;
	o->is_watch_outside &= !is_other_watch;
	if (is_untied) {
		agent_way_find(o);
		agent_health_presence(o);
	}
	agent_own_unwritten(o, true);
	if (!is_other)
		return;
	agent_process_unwatch(o);
	if (o->check)
		check_stop(o->check);
	o->check = NULL;
	o->is_doubted = false; /* nobody answers that any more */
	if (is_other_watch)
		o->watch_text[0] = 0;
	agent_check_start(o);
	agent_health_presence(o);
}

const char *agent_own_file(const struct own_backend *o)
{
	return o->file[0] ? o->file : "a file in services.d";
}

static struct dp_local local_of(const struct own_backend *o, const struct plan_state *plan)
{
	const struct agent *a = o->agent;
	uint8_t family = ip_is_v4(&o->model.addr) ? 4 : 6;
	struct dp_local want = {
		.svc_idx = plan_svc_idx(plan, o->model.service, family, o->model.ports),
		.ifindex = o->way.ifindex,
		.port = o->model.port,
		.use_count = (uint16_t)DP_TOKEN_USE(o->model.token),
		.backend_idx = plan_backend_idx(plan, &a->self, o->key),
		.health_id = (uint32_t)o->health.changed_unix_ms,
	};

	memcpy(want.addr, o->model.addr.b, sizeof(want.addr));
	want.live = o->has_way && want.svc_idx;
	agent_local_watched_port(o, &want);
	return want;
}

/* Where it differs. */
void agent_local_write(struct own_backend *o, const struct plan_state *plan)
{
	struct mapw_ops ops = mapw_real_ops(o->agent->backends->mapw);
	struct dp_local want = local_of(o, plan);
	uint32_t veth = o->model.container_id ? o->container.veth_ifindex : 0;
	int err = 0;

	/* Before the slot is live, and never a stranger's device. */
	if (want.live && (!o->written.live || veth != o->written_veth)) {
		err = mapw_set_veth(o->agent->backends->mapw, DP_TOKEN_SLOT(o->model.token), veth);
		if (!err)
			o->written_veth = veth;
	}
	if (!err && memcmp(&want, &o->written, sizeof(want)) != 0)
		err = ops.set_local(ops.arg, DP_TOKEN_SLOT(o->model.token), &want);
	if (err)
		agent_log("error", "slot_not_written", "backend=%s error=\"%s\"", o->key,
			  strerror(-err));
	else
		o->written = want;
	agent_own_unwritten(o, err || !want.backend_idx); /* its place in the maps may still come */
}

/* Before edges can know of it. */
void agent_locals_write(struct agent *a, const struct plan_state *plan, bool is_whole)
{
	struct own_backend *o, *next;

	agent_ties_write(a, is_whole);
	if (is_whole) {
		TAILQ_FOREACH(o, &a->backends->own, link)
		agent_local_write(o, plan);
		return;
	}
	for (o = TAILQ_FIRST(&a->backends->own_unwritten); o; o = next) {
		next = TAILQ_NEXT(o, unwritten);
		agent_local_write(o, plan);
	}
}

void agent_backends_close(struct agent *a)
{
	struct own_backend *o;

	while ((o = TAILQ_FIRST(&a->backends->own))) {
		/* Slots stay as they are: the forwarder serves on. */
		/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the list has lost what was freed */
		agent_process_unwatch(o);
		if (o->check)
			check_stop(o->check);
		TAILQ_REMOVE(&a->backends->own, o, link);
		HASH_DEL(a->backends->own_by_key, o);
		free(o);
	}
	agent_ways_close(a);
}
