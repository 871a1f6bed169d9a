/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/shell.h"
#include "edge/base/log.h"

#define TICK_MS 1000

/* ---- events */

static bool is_down(enum gossip_state s)
{
	switch (s) {
	case GOSSIP_ALIVE:
	case GOSSIP_HEADLESS:
		return false;
	case GOSSIP_SUSPECT:
	case GOSSIP_DEAD:
	case GOSSIP_LEFT:
		return true;
	}
	return true;
}

static const char *state_text(enum gossip_state s)
{
	switch (s) {
	case GOSSIP_ALIVE:
		return "alive";
	case GOSSIP_HEADLESS:
		return "headless";
	case GOSSIP_SUSPECT:
		return "suspect";
	case GOSSIP_DEAD:
		return "dead";
	case GOSSIP_LEFT:
		return "left";
	}
	return "?";
}

static void on_member(struct agent *a, const struct gossip_event *ev)
{
	const struct gossip_member *m = &ev->member;
	struct store_member sm = {.id = m->id,
				  .port = m->addr.port,
				  .has_forwarder = m->has_forwarder,
				  .state = (uint8_t)m->state,
				  .generation = m->generation};

	a->has_member_changed = true;
	if (ev->is_new || m->state != ev->old_state)
		agent_say(a, "member", &a->self, m->name, "%s, was %s", state_text(m->state),
			  ev->is_new ? "unknown" : state_text(ev->old_state));
	if (ev->is_new || m->state != ev->old_state)
		agent_log("info", "member", "node=%s region=%s state=%s was=%s", m->name, m->region,
			  state_text(m->state), ev->is_new ? "new" : state_text(ev->old_state));
	if (!m->is_self) {
		memcpy(sm.pub, m->pub, sizeof(sm.pub));
		memcpy(sm.ip, m->addr.ip, sizeof(sm.ip));
		snprintf(sm.name, sizeof(sm.name), "%s", m->name);
		snprintf(sm.region, sizeof(sm.region), "%s", m->region);
		/* A failure shows in store_get_status(), once; the commit's callback has nothing to add. */
		(void)store_write_member(a->store, &sm, NULL, NULL);
		agent_tables_newcomer(a, m);
		if (m->state == GOSSIP_ALIVE)
			agent_peer_checks_newcomer(a);
	}
	/* Who left still serves: its word follows the tables that do without it. */
	if (is_down(m->state) && m->state != GOSSIP_LEFT)
		agent_maps_node_down(a, &m->id, m->state == GOSSIP_SUSPECT);
	if (is_down(m->state) && (ev->is_new || !is_down(ev->old_state))) {
		agent_kick(a, true);
	} else {
		agent_kick(a, false);
	}
}

struct generation_write {
	struct agent *agent; /* NULL: closed meanwhile, the store outlives it */
	uint64_t generation;
	LIST_ENTRY(generation_write) link;
};

static void on_generation_stored(int status, void *arg)
{
	struct generation_write *g = arg;
	struct agent *a = g->agent;

	if (status)
		agent_log("error", "generation_not_durable", "generation=%llu error=\"%s\"",
			  (unsigned long long)g->generation, strerror(-status));
	if (a) {
		LIST_REMOVE(g, link);
		gossip_core_set_generation(a->core, agent_now_ms(a), g->generation);
		agent_pump(a);
		agent_recall_tick(a);
	}
	free(g);
}

static void forget_generations(struct agent *a)
{
	struct generation_write *g;

	while ((g = LIST_FIRST(&a->generations))) {
		LIST_REMOVE(g, link);
		g->agent = NULL;
	}
}

static void on_generation(struct agent *a, uint64_t generation)
{
	struct generation_write *g = malloc(sizeof(*g));
	int err;

	if (!g)
		return; /* the core asks again when it hears the higher one again */
	*g = (struct generation_write){.agent = a, .generation = generation};
	LIST_INSERT_HEAD(&a->generations, g, link);
	agent_log("warn", "generation", "generation=%llu why=\"%s\"",
		  (unsigned long long)generation,
		  a->is_recalling ? "other nodes have records that this node had lost"
				  : "other nodes hold newer versions of this node's records, so it "
				    "publishes them again");
	err = store_write_generation(a->store, generation, on_generation_stored, g);
	if (err)
		on_generation_stored(err, g);
}

/* A failure without an operator waiting shows in store_get_status(). */
static void store_record(struct agent *a, const struct record *r)
{
	struct agent_op *op = agent_ops_claim(a, r);
	int err = store_write_record(a->store, r, op ? agent_ops_stored : NULL, op);

	if (err && op)
		agent_ops_stored(err, op);
}

static void on_record(struct agent *a, const struct gossip_event *ev)
{
	const struct record *r = &ev->record;
	enum agent_change change;
	uint64_t heard_us;
	char key[MODEL_KEY_MAX];

	if (record_scope_of(r->kind) != RECORD_VOLATILE) {
		agent_regions_changed(a);
		if (node_id_cmp(&r->writer, &a->self))
			a->record_ms = agent_now_ms(a);
		if (ev->kind == GOSSIP_EV_RECORD)
			store_record(a, r);
		else
			(void)store_delete_record(a->store, r, NULL, NULL);
	}
	heard_us = uv_hrtime() / 1000;
	if (r->kind == REPORT_KIND && !poison_is_held(a->poison, r)) {
		poison_begin(a->poison, r, NULL, 0);
		if (agent_peer_checks_record(a, r, ev->kind == GOSSIP_EV_RECORD_GONE)) {
			a->has_verdict_changed = true;
			agent_kick(a, true);
		}
		if (ev->kind == GOSSIP_EV_RECORD)
			agent_propagation_record(a, r);
		poison_end(a->poison, false);
	}
	change = ev->kind == GOSSIP_EV_RECORD ? agent_fact_apply(a, r) : agent_fact_gone(a, r);
	poison_batch_begin(a->poison);
	if (change == AGENT_HEALTH || change == AGENT_URGENT)
		agent_propagation_health(a, r, heard_us);
	if (change == AGENT_URGENT) {
		/* Health that fails; its key is known to fit. */
		snprintf(key, sizeof(key), "%.*s", (int)r->key_len, (const char *)r->key);
		if (agent_maps_backend_down(a, &r->writer, key))
			agent_propagation_word(a, r);
	}
	if (change != AGENT_SAME)
		agent_propagation_fact(a, r);
	poison_batch_end(a->poison, false);
	if (r->kind == RECORD_KIND_REMOVAL)
		agent_peers_removals_changed(a);
	if (r->kind == MODEL_KIND_OVERRIDE && r->key_len < sizeof(key)) {
		snprintf(key, sizeof(key), "%.*s", (int)r->key_len, (const char *)r->key);
		agent_backend_order_changed(a, key);
	}
	if (ev->kind == GOSSIP_EV_RECORD)
		agent_recall_record(a, r);
	if (change != AGENT_SAME)
		agent_kick(a, change == AGENT_URGENT);
}

void agent_event(const struct gossip_event *ev, void *arg)
{
	struct agent *a = arg;
	char ip[IP_TEXT_MAX];

	if (a->is_closing)
		return;
	switch (ev->kind) {
	case GOSSIP_EV_MEMBER:
		on_member(a, ev);
		break;
	case GOSSIP_EV_RECORD:
	case GOSSIP_EV_RECORD_GONE:
		on_record(a, ev);
		break;
	case GOSSIP_EV_GENERATION:
		on_generation(a, ev->generation);
		break;
	case GOSSIP_EV_CONFLICT:
		agent_log("error", "conflict",
			  "node=%s address=%s why=\"same id, name or number twice\"",
			  ev->member.name,
			  ip_port_text((const struct ip_addr *)(const void *)ev->member.addr.ip,
				       ev->member.addr.port, ip));
		snprintf(a->conflict_text, sizeof(a->conflict_text),
			 "two nodes claim one identity: %s at %s has the id, name or number of "
			 "another node",
			 ev->member.name, ip);
		a->conflict_ms = agent_now_ms(a);
		break;
	case GOSSIP_EV_ORIGIN:
		agent_origin_store(a, &ev->origin);
		break;
	case GOSSIP_EV_SUMMARY:
		agent_regions_summary(a, &ev->summary);
		break;
	case GOSSIP_EV_REGION:
		agent_regions_region(a, ev->region, agent_maps_node_down);
		break;
	}
}

static void on_tick(uv_timer_t *t)
{
	struct agent *a = t->data;

	agent_seed_tick(a);
	agent_recall_tick(a);
	if (a->next_expiry_s && agent_unix_ms() / 1000 >= a->next_expiry_s)
		agent_kick(a, false);
	else if (a->is_dirty)
		agent_kick(a, true);
	if (agent_stale_tick(a, agent_now_ms(a)))
		agent_fwd_announce(a);
	agent_peer_checks_tick(a, agent_peer_probe_write);
	agent_region_order_tick(a, agent_now_ms(a));
	agent_gray_tick(a, agent_now_ms(a));
	agent_maps_tick(a);
	agent_tables_tick(a);
	agent_regions_tick(a);
	agent_traces_fail(a, agent_now_ms(a), "edgefwd did not respond");
}

static void on_health_timer(uv_timer_t *t)
{
	struct agent *a = t->data;

	agent_propagation_tick(a);
	agent_status_tick(a);
	agent_backend_orders(a);
	if (a->needs_owner_replay && agent_is_synced(a))
		agent_kick(a, true);
	agent_health_tick(a);
	agent_linger_tick(a);
}

/* ---- open and close */

void agent_set_loop(struct agent *a, struct gossip_loop *loop)
{
	a->loop = loop;
}

bool agent_awaits_maps(const struct agent *a)
{
	return a->cfg.fwd_socket && !a->has_tried_maps;
}

static int find_self(struct agent *a)
{
	for (size_t i = 0; i < gossip_core_member_count(a->core); i++) {
		struct gossip_member m;

		gossip_core_member_at(a->core, i, &m);
		if (m.is_self) {
			a->self = m.id;
			return 0;
		}
	}
	return -EINVAL;
}

static void free_all(struct agent *a)
{
	agent_facts_free(a);
	agent_regions_free(a);
	agent_world_free(a->world);
	poison_close(a->poison);
	free(a->backends);
	free(a->key_sets);
	free(a->flow_dir);
	free(a->diagnostics);
	free(a->forwarder);
	free(a->peers);
	free(a->vip);
	free(a->host.entry);
	underlay_done(&a->underlay);
	free(a->reports);
	free(a->propagation);
	free(a->status);
	free(a->table_digests);
	free(a->census);
	free(a->surveys);
	free(a);
}

/* Memory alone: agent_close() finds all of it, whatever fails later. */
static int open_parts(struct agent *a)
{
	static int (*const part_open[])(struct agent *) = {
		agent_key_sets_open, agent_flow_dir_open, agent_diagnostics_open,
		agent_fwd_open,	     agent_peers_open,	  agent_propagation_open,
		agent_status_open,   agent_tables_open,	  agent_census_open,
		agent_surveys_open};
	int err = 0;

	for (size_t i = 0; i < sizeof(part_open) / sizeof(part_open[0]) && !err; i++)
		err = part_open[i](a);
	return err;
}

int agent_open(uv_loop_t *uv, const struct agent_config *cfg, struct gossip_core *core,
	       struct store *store, struct agent **ret_agent, struct err *e)
{
	struct agent *a = calloc(1, sizeof(*a));
	int err;

	if (!a)
		return err_set(e, -ENOMEM, "out of memory");
	if (e)
		e->text[0] = 0;
	a->cfg = *cfg;
	a->uv = uv;
	a->core = core;
	a->store = store;
	a->compute_cb = agent_compute;
	a->free_cb = free_all;
	a->opened_ms = agent_now_ms(a);
	a->is_recalling = cfg->has_lost_records;
	TAILQ_INIT(&a->own);
	TAILQ_INIT(&a->own_unwritten);
	TAILQ_INIT(&a->ops);
	LIST_INIT(&a->generations);
	if (open_parts(a)) {
		free_all(a);
		return err_set(e, -ENOMEM, "out of memory");
	}
	uv_timer_init(uv, &a->compute_timer);
	uv_timer_init(uv, &a->tick_timer);
	uv_timer_init(uv, &a->health_timer);
	a->compute_timer.data = a->tick_timer.data = a->health_timer.data = a;
	a->open_handles = 3;
	uv_timer_start(&a->health_timer, on_health_timer, SIGNAL_TICK_MS, SIGNAL_TICK_MS);
	err = agent_health_checks(a);
	if (!err)
		err = find_self(a);
	if (!err)
		err = agent_peer_checks_open(a);
	if (!err)
		err = agent_poison_open(a);
	if (!err)
		err = agent_regions_open(a);
	if (!err)
		err = agent_backends_open(a);
	if (!err)
		err = agent_ways_watch(a);
	if (!err)
		err = agent_load(a, e);
	if (!err) {
		agent_regions_load(a);
		agent_poison_try(a);
		poison_batch_begin(a->poison);
		err = agent_world_renew(a);
		poison_batch_end(a->poison, false);
	}
	if (!err)
		err = agent_maps_open(a, e);
	if (err) {
		if (e && !e->text[0])
			err_set(e, err, "can't start the agent: %s", strerror(-err));
		agent_close(a, NULL, NULL);
		return err;
	}
	a->opened_ms = agent_now_ms(
		a); /* a large store takes long to load, and others are not asked meanwhile */
	uv_timer_start(&a->tick_timer, on_tick, TICK_MS, TICK_MS);
	agent_regions_changed(a);
	agent_kick(a, true);
	*ret_agent = a;
	return 0;
}

static void on_timer_closed(uv_handle_t *h)
{
	agent_handle_closed(h->data);
}

void agent_close(struct agent *a, void (*cb)(void *arg), void *arg)
{
	agent_maps_hand_over(a);
	a->is_closing = true;
	a->close_cb = cb;
	a->close_arg = arg;
	agent_ops_cancel(a);
	agent_surveys_close(a);
	agent_census_close(a);
	agent_tables_close(a);
	agent_diagnostics_close(a);
	forget_generations(a);
	agent_peer_checks_close(a);
	agent_regions_store(a, true);
	agent_regions_close(a);
	agent_backends_close(a);
	agent_maps_close(a);
	uv_close((uv_handle_t *)&a->compute_timer, on_timer_closed);
	uv_close((uv_handle_t *)&a->tick_timer, on_timer_closed);
	agent_health_close(a);
	uv_close((uv_handle_t *)&a->health_timer, on_timer_closed);
}
