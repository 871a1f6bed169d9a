/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "edge/agent/maps/maps.h"
#include "edge/base/log.h"

#define FOUND_MS                                                                                   \
	500 /* a mirror of maps that are not written yet is so good, for the world grows meanwhile */

void agent_maps_drop(struct agent *a)
{
	a->maps->map_writes++;
	agent_health_no_maps(a);
	agent_flow_dir_no_maps(a);
	plan_state_free(a->maps->plan);
	plan_state_free(a->maps->found);
	a->maps->plan = a->maps->found = NULL;
	if (a->maps->mapw) {
		agent_resending_close(a);
		mapw_close(a->maps->mapw);
		dp_fds_close(&a->maps->fds);
	}
	a->maps->mapw = NULL;
	agent_key_sets_forget(a);
	a->maps->has_no_senders = false;
	a->is_ready = false;
	memset(&a->maps->self_written, 0, sizeof(a->maps->self_written));
}

static void set_map_text(struct agent *a, bool is_part, const char *text)
{
	a->maps->is_map_part = is_part;
	if (!strcmp(a->maps->map_text, text))
		return;
	agent_log(text[0] ? "error" : "info", text[0] ? "maps_not_written" : "maps_written",
		  "why=\"%s\"", text);
	agent_say(a, "maps", &a->self, "", "%s",
		  text[0] ? text : "forwarding tables are up to date again")
		->tone = text[0] ? REPORT_BAD : REPORT_GOOD;
	snprintf(a->maps->map_text, sizeof(a->maps->map_text), "%s", text);
}

void agent_maps_failed(struct agent *a, const char *why)
{
	set_map_text(a, false, why);
}

/* ---- the mirror: indexes and rows as the maps have them */

static int read_maps(struct agent *a, struct plan_state **ret_state, struct err *e)
{
	struct plan_image image;
	struct plan_state *s = NULL;
	struct plan_sizes sizes;
	int err;

	mapw_sizes(a->maps->mapw, &sizes);
	err = mapw_image(a->maps->mapw, &image, e);
	if (err)
		return err;
	err = plan_state_new(&sizes, &s);
	if (!err)
		err = plan_adopt(s, &image, &a->world->view, agent_now_ms(a));
	mapw_image_free(a->maps->mapw);
	if (err) {
		plan_state_free(s);
		return err_set(e, err, "cannot read the BPF maps: %s", strerror(-err));
	}
	*ret_state = s;
	return 0;
}

static int adopt(struct agent *a, struct err *e)
{
	struct plan_state *s = NULL;
	struct own_backend *o;
	int err = read_maps(a, &s, e);

	if (err)
		return err;
	plan_state_free(a->maps->found);
	a->maps->found = NULL;
	a->maps->plan = s;
	agent_invalidate(a, AGENT_PLAN, AGENT_LAZY);
	if (!a->is_ready && !plan_svc_count(s))
		agent_invalidate(a, AGENT_OWNERS, AGENT_LAZY);
	agent_tokens_adopt(a);
	TAILQ_FOREACH(o, &a->backends->own, link)
	o->is_live = false;
	agent_log("info", "maps_adopted", "vips=%zu", plan_vip_count(s));
	return 0;
}

/* ---- writing */

static int write_self(struct agent *a, struct err *e)
{
	const struct model_seed *seed = agent_seed(a);
	struct mapw_ops ops = mapw_real_ops(a->maps->mapw);
	struct dp_self self = {.node_num = plan_node_num(&a->self),
			       .node_idx = plan_node_idx(a->maps->plan, &a->self),
			       .ready = seed != NULL,
			       .proxy_tag = a->backends->proxy_tag};
	int err;

	if (seed)
		memcpy(self.seed, seed->key, sizeof(self.seed));
	if (!self.node_idx)
		return err_set(e, -ENOENT, "this node has no entry in its own tables");
	if (!memcmp(&self, &a->maps->self_written, sizeof(self)))
		return 0;
	a->maps->map_writes++;
	err = ops.set_self(ops.arg, &self);
	if (err)
		return err_set(e, err, "dp_self: %s", strerror(-err));
	a->maps->self_written = self;
	return 0;
}

/* Uses the cheapest planner that is right: plan_replay() once after a start with empty maps, plan_update() if only known
 * entries changed state, else plan_diff(). */
static int update_plan(struct agent *a, struct plan_list *l, struct err *e, bool *ret_is_whole)
{
	const struct world *w = a->world;
	struct plan_touched t = {
		.node = w->touched_node.idx,
		.node_count = w->touched_node.count,
		.backend = w->touched_backend.idx,
		.backend_count = w->touched_backend.count,
		.service = w->touched_service.idx,
		.service_count = w->touched_service.count,
	};
	struct route_plan *before;
	int err = -EAGAIN;

	agent_moves_of(w, &t);
	if (agent_is_invalid(a, AGENT_OWNERS) && agent_is_synced(a) && !a->maps->room.is_outgrown) {
		before = agent_past_routes(a);
		err = plan_replay(a->maps->plan, &w->view, w->routes, before, &a->self,
				  agent_now_ms(a), l, e);
		route_free(before);
		if (!err)
			agent_validate(a, AGENT_OWNERS);
		*ret_is_whole = true;
		return err;
	}
	if (!agent_is_invalid(a, AGENT_PLAN))
		err = plan_update(a->maps->plan, &w->view, w->routes, &a->self, agent_now_ms(a), &t,
				  l);
	*ret_is_whole = err == -EAGAIN;
	if (err != -EAGAIN)
		return err;
	return plan_diff(a->maps->plan, &w->view, w->routes, &a->self, agent_now_ms(a), l, e);
}

static int write_plan(struct agent *a, struct err *e)
{
	struct mapw_ops ops = mapw_real_ops(a->maps->mapw);
	struct plan_list list = {0};
	bool is_whole = false, has_other_nodes;
	int err;

	if (!a->maps->plan) {
		err = adopt(a, e);
		if (err)
			return err;
	}
	agent_key_sets_filters(a);
	err = update_plan(a, &list, e, &is_whole);
	if (!err) {
		agent_ties_write(a, is_whole);
		agent_locals_write(a, a->maps->plan, is_whole);
		agent_flow_dir_workers(a, is_whole);
		a->maps->ops_written += (uint32_t)list.op_count;
		a->maps->map_writes += list.op_count;
		err = mapw_apply(&ops, &list, e);
		if (err) {
			/* The mirror is ahead of the maps now: read them back before the next try. */
			plan_state_free(a->maps->plan);
			a->maps->plan = NULL;
		}
	}
	plan_list_clear(&list);
	if (err) {
		agent_invalidate(a, AGENT_PLAN, AGENT_LAZY);
		return err;
	}
	agent_validate(a, AGENT_PLAN);
	has_other_nodes = is_whole || a->world->touched_node.count;
	agent_untouch(a);
	/* Server ids are of backends, whatever state they are in. */
	agent_key_sets_quic(a, is_whole);
	agent_outbound_write(a);
	return agent_flow_dir_write(a, has_other_nodes, e);
}

bool agent_maps_write(struct agent *a)
{
	struct err e = {0};
	int err;

	if (!a->maps->mapw) {
		agent_untouch(a); /* the first plan is made from all there is */
		agent_invalidate(a, AGENT_PLAN, AGENT_LAZY);
		return false;
	}
	if (a->maps->room.step == ROOM_SWITCHING)
		return false;
	if (!agent_seed(a))
		return false; /* without a seed nothing may be forwarded; problems say so */
	if (agent_awaits_own(a)) {
		agent_invalidate(a, AGENT_ROUTES, AGENT_NEXT_TICK);
		return false;
	}
	agent_room_measure(a);
	err = write_plan(a, &e);
	agent_room_measure(a); /* the plan has counted the VIPs and pages */
	if (!err && a->maps->room.is_outgrown) {
		if (!mapw_is_filled(a->maps->mapw))
			return false; /* new maps take traffic only when they are complete */
		e.text[0] = 0;
	}
	if (!err)
		err = write_self(a, &e);
	if (err) {
		agent_maps_failed(a, e.text[0] ? e.text : strerror(-err));
		agent_invalidate(a, AGENT_ROUTES, AGENT_NEXT_TICK);
		return false;
	}
	/* Ports, filters, server ids that found no room; the rest is written. */
	set_map_text(a, true, e.text[0] ? e.text : agent_key_sets_text(a));
	if (!a->is_ready)
		agent_log("info", "ready", "services=%zu backends=%zu",
			  a->world->view.service_count, a->world->view.backend_count);
	a->is_ready = true;
	agent_propagation_written(a);
	return true;
}

void agent_maps_hand_over(struct agent *a)
{
	struct err e = {0};

	if (!a->maps->mapw || !a->world || !a->backends->own_count || agent_seed(a) ||
	    agent_awaits_own(a) || mapw_is_filled(a->maps->mapw))
		return;
	if (write_plan(a, &e) || write_self(a, &e))
		agent_log("error", "maps_not_written", "why=\"%s\"", e.text);
}

/* What words are written by. Nothing is planned while own records are awaited, but who falls meanwhile must get no packets. */
static struct plan_state *mirror(struct agent *a)
{
	uint64_t now = agent_now_ms(a);
	struct err e;

	if (a->maps->room.step == ROOM_SWITCHING)
		return NULL;
	if (!a->maps->mapw || a->maps->plan || !agent_awaits_own(a))
		return a->maps->mapw ? a->maps->plan : NULL;
	if (a->maps->found && now < a->maps->found_ms + FOUND_MS)
		return a->maps->found;
	plan_state_free(a->maps->found);
	a->maps->found = NULL;
	a->maps->found_ms = now;
	(void)read_maps(a, &a->maps->found, &e); /* the first plan will say what is wrong */
	return a->maps->found;
}

/* False: it failed, and the maps are read back before the next try. */
static bool write_word(struct agent *a, const struct plan_op *op)
{
	struct mapw_ops ops = mapw_real_ops(a->maps->mapw);
	int err = ops.apply(ops.arg, op);

	a->maps->map_writes++;
	if (!err)
		return true;
	agent_log("error", "word_not_written", "op=%s idx=%u error=\"%s\"", plan_op_text(op->kind),
		  op->idx, strerror(-err));
	plan_state_free(a->maps->plan);
	plan_state_free(a->maps->found);
	a->maps->plan = a->maps->found = NULL;
	return false;
}

bool agent_maps_backend_down(struct agent *a, const struct node_id *node, const char *backend_key)
{
	struct plan_state *s = mirror(a);
	struct plan_op op;

	return s && plan_backend_down(s, node, backend_key, &op) && write_word(a, &op);
}

void agent_maps_node_down(struct agent *a, const struct node_id *id)
{
	struct plan_state *s = mirror(a);
	struct plan_op op;

	if (s && plan_node_down(s, id, &op)) {
		(void)write_word(a, &op);
		agent_node_changed(a, id);
	}
}

void agent_maps_take(struct agent *a, struct mapw *mapw, const struct dp_fds *fds)
{
	poison_all_new(a->poison);
	a->maps->mapw = mapw;
	a->maps->fds = *fds;
	agent_invalidate(a, AGENT_LANS, AGENT_LAZY);
	agent_resending_open(a);
	agent_health_maps(a, mapw, &a->maps->fds);
}

void agent_maps_tick(struct agent *a)
{
	if (!a->maps->mapw)
		return;
	agent_readiness_record(a);
	agent_room_sample(a);
	agent_room_publish(a);
	agent_flow_dir_tick(a);
	agent_invalidate(a, AGENT_LANS, AGENT_LAZY);
	if (!agent_is_invalid(a, AGENT_WORLD))
		agent_outbound_write(a);
	mapw_beat(a->maps->mapw, uv_hrtime() / 1000000000);
	if (a->maps->plan && plan_due_ms(a->maps->plan) <= agent_now_ms(a))
		agent_invalidate(a, AGENT_ROUTES, AGENT_SOON);
}
