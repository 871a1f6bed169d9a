/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Adds, changes and removes this node's backends, and runs their periodic work. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "edge/agent/backends/ports.h"
#include "edge/base/log.h"
#include "edge/model/settings.h"

#define TURNS_PER_S 256 /* resting backends whose health is decided anew; each takes 2 us */

/* False: its slot belongs to another already. */
static bool take_token(struct own_backend *o)
{
	uint32_t token = o->model.token;
	struct token_slot *s = &o->agent->backends->slot[DP_TOKEN_SLOT(token)];

	if (!DP_TOKEN_SLOT(token) || s->own)
		return false;
	s->own = o;
	o->agent->backends->slot_end = MAX(o->agent->backends->slot_end, DP_TOKEN_SLOT(token) + 1);
	s->use_count = (uint16_t)DP_TOKEN_USE(token);
	return true;
}

int agent_own_add(struct agent *a, const struct model_backend *b, const struct model_health *h,
		  struct own_backend **ret_own)
{
	char key[MODEL_KEY_MAX];
	int err = model_backend_key(b, key);
	struct own_backend *o = err ? NULL : calloc(1, sizeof(*o) + strlen(key) + 1);

	if (!o)
		return err ? err : -ENOMEM;
	o->agent = a;
	o->model = *b;
	memcpy(o->key, key, strlen(key) + 1);
	if (!take_token(o)) {
		free(o);
		return -EEXIST;
	}
	agent_health_restore(o, h);
	agent_way_find(o);
	TAILQ_INSERT_TAIL(&a->backends->own, o, link);
	HASH_ADD_STR(a->backends->own_by_key, key, o);
	a->backends->own_count++;
	agent_check_start(o);
	*ret_own = o;
	return 0;
}

static void rest(struct own_backend *o)
{
	if (o->is_awake)
		TAILQ_REMOVE(&o->agent->backends->own_awake, o, awake);
	o->is_awake = false;
}

static void own_free(struct agent *a, struct own_backend *o)
{
	struct token_slot *s = &a->backends->slot[DP_TOKEN_SLOT(o->model.token)];

	s->own = NULL;
	s->free_at_ms = agent_now_ms(a) + AGENT_TOKEN_REUSE_MS;
	agent_check_stop(o);
	agent_node_ports_untie(o);
	rest(o);
	TAILQ_REMOVE(&a->backends->own, o, link);
	HASH_DEL(a->backends->own_by_key, o);
	a->backends->own_count--;
	agent_ports_free(o);
	free(o->pods);
	free(o->seen);
	free(o->outcomes);
	free(o->file);
	free(o->way_text);
	free(o->load);
	free(o);
}

void agent_own_remove(struct agent *a, struct own_backend *o)
{
	uint32_t slot = DP_TOKEN_SLOT(o->model.token);
	struct dp_local local;

	if (o->is_live && a->backends->mapw && !mapw_get_local(a->backends->mapw, slot, &local)) {
		struct mapw_ops ops = mapw_real_ops(a->backends->mapw);

		local.live = 0;
		(void)ops.set_local(ops.arg, slot, &local);
	}
	a->backends->is_proxy_due |= o->model.proxy[0] != 0;
	own_free(a, o);
}

static bool is_other_check(const struct model_check *a, const struct model_check *b)
{
	char one[MODEL_CHECK_TEXT_MAX], two[MODEL_CHECK_TEXT_MAX];

	return strcmp(model_check_text(a, one), model_check_text(b, two)) != 0;
}

void agent_own_change(struct own_backend *o, const struct model_backend *b)
{
	bool is_other_watch = strcmp(o->model.watch, b->watch) != 0;
	bool is_other = is_other_watch || is_other_check(&o->model.check, &b->check) ||
			strcmp(o->model.proxy, b->proxy) != 0 ||
			o->model.has_proxy_protocol != b->has_proxy_protocol;
	/* A new process id declares the container anew. */
	bool is_untied = b->is_any_container != o->model.is_any_container ||
			 (is_other_watch && watch_pid(b->watch));
	uint64_t container_id = is_untied ? 0 : o->model.container_id;
	uint64_t start_ticks = o->model.container_start_ticks;
	uint32_t token = o->model.token, weight_order = o->model.weight_order;
	struct ip_port_range block = b->is_outbound ? o->model.block : model_block(0);

	o->model = *b;
	o->model.block = block;
	o->model.weight_order = weight_order;
	o->model.token = token;
	o->model.container_id = container_id;
	o->model.container_start_ticks = start_ticks;
	o->is_watch_outside &= !is_other_watch;
	if (is_untied) {
		agent_way_find(o);
		agent_health_update(o, uv_hrtime());
	}
	agent_own_unwritten(o);
	if (!is_other)
		return;
	agent_check_stop(o);
	if (is_other_watch)
		agent_node_ports_untie(o);
	o->is_process_gone &= !is_other_watch;
	agent_check_start(o);
	if (o->check) /* the published text is that of the former check */
		check_ask_for_text(o->check);
	agent_health_update(o, uv_hrtime());
}

static void follow_default_checks(struct agent *a)
{
	struct own_backend *o;

	a->backends->has_default_checks = true;
	TAILQ_FOREACH(o, &a->backends->own, link)
	{
		const struct model_service *s = agent_service_find(a, o->model.service);
		struct model_backend was = o->model, b = was;
		int err;

		if (!s || !model_backend_inherit_check(&b, s))
			continue;
		agent_own_change(o, &b);
		err = agent_own_save(o);
		if (!err)
			continue;
		agent_own_change(o, &was);
		agent_log("error", "check_not_inherited", "backend=%s error=\"%s\"", o->key,
			  strerror(-err));
	}
}

void agent_backends_close(struct agent *a)
{
	struct own_backend *o;

	while ((o = TAILQ_FIRST(&a->backends->own))) {
		/* Slots stay as they are: the forwarder serves on. */
		/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the list has lost what was freed */
		own_free(a, o);
	}
	agent_ways_close(a);
	agent_proxy_close(a);
	agent_node_ports_close(a);
}

static bool may_rest(const struct own_backend *o)
{
	const struct model_comparison lasting = {.prompt_ports = agent_siblings_lasting_ports(o)};

	return o->has_way && !o->slow_ms && !o->model.proxy[0] && !o->model.is_outbound &&
	       !(o->is_unwritten && o->agent->backends->mapw) &&
	       model_comparison_equal(&o->health.comparison, &lasting) &&
	       !agent_ports_are_suspect(o) && !agent_own_is_host_container(o) &&
	       !o->model.intake.max_conns;
}

/* Parts of a health record expire without an event. */
static void wake_in_turn(struct backends_state *b)
{
	size_t left = TURNS_PER_S;

	for (uint32_t i = 0; i < b->slot_end && left; i++) {
		b->turn_slot = (b->turn_slot + 1) % b->slot_end;
		if (b->slot[b->turn_slot].own) {
			agent_own_wake(b->slot[b->turn_slot].own);
			left--;
		}
	}
}

void agent_health_tick(struct agent *a)
{
	bool is_second = a->backends->health_ticks++ % (1000 / SIGNAL_TICK_MS) == 0;
	struct own_backend *o, *next;

	if (!a->backends->has_default_checks && !a->backends->is_recalling)
		follow_default_checks(a);
	if (is_second)
		wake_in_turn(a->backends);
	agent_ties_tick(a);
	agent_node_ports_tick(a);
	agent_ways_look(a);
	agent_guests_look(a);
	if (agent_now_ms(a) >= a->backends->sockets_next_ms)
		agent_host_containers_look(a);
	agent_traffic_tick(a);
	if (!a->backends->is_recalling)
		agent_proxy_tick(a, is_second);
	if (is_second) {
		agent_ways_find(a, false);
		agent_idle_look(a);
		agent_siblings_find_doubts(a);
		agent_load_tick(a);
	}
	for (o = TAILQ_FIRST(&a->backends->own_awake); o; o = next) {
		if (o->has_check_moved) {
			agent_check_stop(o);
			agent_check_start(o);
		}
		if (is_second || o->slow_ms || !o->has_way)
			agent_health_update(o, uv_hrtime());
		next = TAILQ_NEXT(o, awake);
		if (is_second && may_rest(o))
			rest(o);
	}
}
