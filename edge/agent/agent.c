/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include <errno.h>
#include <malloc.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

#include "edge/agent/shell.h"
#include "edge/base/log.h"

#define TICK_MS 1000
#define TRIM_TICKS 60
#define TRIM_FAULTS 1024 /* page faults: 4 MiB of new memory */

/* ---- events */

static enum report_tone tone_of(enum gossip_state state)
{
	if (state == GOSSIP_ALIVE)
		return REPORT_GOOD;
	if (state == GOSSIP_DEAD)
		return REPORT_BAD;
	return state == GOSSIP_LEFT ? REPORT_NEUTRAL : REPORT_WARN;
}

static void on_member(struct agent *a, const struct gossip_event *ev)
{
	const struct gossip_member *m = &ev->member;
	bool is_down = !route_state_is_up(m->state);
	bool has_fallen = is_down && (ev->is_new || route_state_is_up(ev->old_state));

	if (ev->is_new || m->state != ev->old_state) {
		agent_say(a, "member", &a->self, m->name, "%s, was %s", route_state_text(m->state),
			  ev->is_new ? "unknown" : route_state_text(ev->old_state))
			->tone =
			m->tenure && m->state != GOSSIP_ALIVE ? REPORT_NEUTRAL : tone_of(m->state);
		agent_log("info", "member", "node=%s region=%s state=%s was=%s", m->name, m->region,
			  route_state_text(m->state),
			  ev->is_new ? "new" : route_state_text(ev->old_state));
	}
	if (!m->is_self) {
		agent_member_store(a, m);
		agent_tables_newcomer(a, m);
		agent_peer_checks_member(a, m);
	}
	a->link->ephemeral.is_due = true;
	/* Who left still serves: its word follows the tables that do without it. */
	if (is_down && m->state != GOSSIP_LEFT)
		agent_maps_node_down(a, &m->id);
	agent_invalidate(a, AGENT_MEMBERS, has_fallen ? AGENT_NOW : AGENT_SOON);
}

struct generation_write {
	struct agent *agent; /* NULL: closed or superseded meanwhile, the store outlives it */
	uint64_t generation;
};

static void on_generation_stored(int status, void *arg)
{
	struct generation_write *g = arg;
	struct agent *a = g->agent;

	if (status)
		agent_log("error", "generation_not_durable", "generation=%llu error=\"%s\"",
			  (unsigned long long)g->generation, strerror(-status));
	if (a) {
		a->shell->generation = NULL;
		gossip_core_set_generation(a->core, agent_now_ms(a), g->generation);
		agent_pump(a);
		agent_recall_tick(a);
	}
	free(g);
}

static void forget_generation(struct agent *a)
{
	if (a->shell->generation)
		a->shell->generation->agent = NULL;
}

static void on_generation(struct agent *a, uint64_t generation)
{
	struct generation_write *g = malloc(sizeof(*g));
	int err;

	if (!g)
		return; /* the core asks again when it hears the higher one again */
	*g = (struct generation_write){.agent = a, .generation = generation};
	forget_generation(a); /* the core asks for ever higher ones */
	a->shell->generation = g;
	agent_log("warn", "generation", "generation=%llu why=\"%s\"",
		  (unsigned long long)generation,
		  a->backends->is_recalling
			  ? "other nodes have records that this node had lost"
			  : "other nodes hold newer versions of this node's records or run an "
			    "older release, so it publishes them again");
	err = store_write_generation(a->store, generation, on_generation_stored, g);
	if (err)
		on_generation_stored(err, g);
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
		agent_on_record(a, ev);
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
		snprintf(a->shell->conflict_text, sizeof(a->shell->conflict_text),
			 "two nodes claim one identity: %s at %s has the id, name or number of "
			 "another node",
			 ev->member.name, ip);
		a->shell->conflict_ms = agent_now_ms(a);
		break;
	case GOSSIP_EV_ORIGIN:
		agent_origin_store(a, &ev->origin);
		break;
	case GOSSIP_EV_SUMMARY:
		agent_regions_summary(a, &ev->summary);
		break;
	case GOSSIP_EV_REGION:
		agent_regions_region(a, ev->region);
		break;
	}
}

/* Release 0.1 expects the records of a node to have the generation of its member record. */
static void restate_for_old_nodes(struct agent *a)
{
	struct gossip_member self;

	if (!gossip_core_has_resumed(a->core) || !gossip_core_member_get(a->core, &a->self, &self))
		return;
	for (size_t i = 0; i < a->world->view.node_count && !a->shell->generation; i++) {
		const struct route_node *n = &a->world->node[i];

		if (n->state == GOSSIP_ALIVE && n->node.version[0] && !n->node.knows_load)
			on_generation(a, self.generation + 1);
	}
}

/* glibc returns the free pages inside its heap only on request. That walks all free chunks, so an idle node seldom asks. */
static void trim_heap(struct shell_state *s)
{
	struct rusage usage;

	if (getrusage(RUSAGE_SELF, &usage) ||
	    (++s->ticks % TRIM_TICKS && usage.ru_minflt < s->trimmed_faults + TRIM_FAULTS))
		return;
	s->trimmed_faults = usage.ru_minflt;
	malloc_trim(0);
}

static void on_tick(uv_timer_t *t)
{
	struct agent *a = t->data;

	agent_seed_tick(a);
	restate_for_old_nodes(a);
	agent_recall_tick(a);
	agent_save_tick(a);
	agent_own_addresses_tick(a);
	agent_host_ports_tick(a);
	agent_drains_tick(a);
	agent_leases_tick(a);
	agent_slots_tick(a);
	agent_history_tick(a);
	agent_ephemeral_tick(a);
	if (agent_is_invalid(a, AGENT_ROUTES))
		agent_invalidate(a, AGENT_ROUTES, AGENT_NOW);
	if (agent_cut_off_update(a, &a->world->view))
		agent_invalidate(a, AGENT_ROUTES, AGENT_NOW);
	agent_peer_checks_tick(a, agent_peer_probe_write);
	agent_region_order_tick(a, agent_now_ms(a));
	agent_gray_tick(a, agent_now_ms(a));
	agent_fwd_tick(a);
	agent_bgp_tick(a);
	agent_peers_tick(a);
	agent_maps_tick(a);
	agent_fwd_retry(a);
	agent_segment_tick(a);
	agent_tables_tick(a);
	agent_regions_tick(a);
	agent_drops_tick(a);
	agent_recent_tick(a);
	agent_guards_tick(a, &a->shell->status.all);
	agent_traces_fail(a, agent_now_ms(a), "edgefwd did not respond");
	trim_heap(a->shell);
}

static void on_health_timer(uv_timer_t *t)
{
	struct agent *a = t->data;

	agent_save_check(a);
	agent_ephemeral_update(a);
	agent_probing_tick(a, a->link->is_fwd_up);
	if (agent_peer_checks_are_due(a))
		agent_peer_checks_tick(a, agent_peer_probe_write);
	agent_propagation_tick(a);
	agent_status_tick(a);
	agent_backend_orders(a);
	agent_backends_follow_host(a);
	agent_weight_orders(a);
	agent_sequels_tick(a);
	agent_blocks_tick(a);
	agent_containers_tick(a);
	if (agent_is_invalid(a, AGENT_OWNERS) && agent_is_synced(a))
		agent_invalidate(a, AGENT_ROUTES, AGENT_NOW);
	agent_health_tick(a);
	agent_linger_tick(a);
	agent_distant_tick(a);
	agent_census_tick(a);
	agent_census_find_vacant(a);
	agent_read_expire(a);
}

/* ---- open and close */

void agent_set_loop(struct agent *a, struct gossip_loop *loop)
{
	a->loop = loop;
}

bool agent_awaits_maps(const struct agent *a)
{
	return a->cfg.fwd_socket && !a->maps->has_tried_maps;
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
	void (*cb)(void *arg) = a->shell->close_cb;
	void *arg = a->shell->close_arg;

	agent_facts_free(a);
	agent_guards_free(a);
	history_free(&a->ops->history);
	agent_regions_free(a);
	agent_segment_free(a);
	agent_status_free(a);
	agent_world_free(a->world);
	poison_close(a->poison);
	free(a->link->bgp.vip);
	free(a->link->peers);
	free(a->link->vip);
	free(a->link->candidate);
	resolver_reset(&a->view->own.resolver);
	free(a->view->host.entry);
	underlay_done(&a->view->underlay);
	free(a);
	if (cb)
		cb(arg);
}

/* The agent and its parts are one allocation. */
static struct agent *agent_new(void)
{
	struct {
		struct agent agent;
		struct reports reports;
		struct view_state view;
		struct backends_state backends;
		struct maps_state maps;
		struct link_state link;
		struct segment_state segment;
		struct compute_state compute;
		struct ops_state ops;
		struct flows_state flows;
		struct agent_guards guards;
		struct shell_state shell;
	} *all = calloc(1, sizeof(*all));

	if (!all)
		return NULL;
	all->agent = (struct agent){.reports = &all->reports,
				    .view = &all->view,
				    .backends = &all->backends,
				    .maps = &all->maps,
				    .link = &all->link,
				    .segment = &all->segment,
				    .compute = &all->compute,
				    .ops = &all->ops,
				    .flows = &all->flows,
				    .guards = &all->guards,
				    .shell = &all->shell,
				    .schedule.compute_cb = agent_compute,
				    .closed_cb = free_all};
	return &all->agent;
}

int agent_open(uv_loop_t *uv, const struct agent_config *cfg, struct gossip_core *core,
	       struct store *store, struct agent **ret_agent, struct err *e)
{
	struct agent *a = agent_new();
	int err;

	if (!a)
		return err_set(e, -ENOMEM, "out of memory");
	if (e)
		e->text[0] = 0;
	a->cfg = *cfg;
	a->uv = uv;
	a->core = core;
	a->store = store;
	a->opened_ms = agent_now_ms(a);
	TAILQ_INIT(&a->ops->pending);
	agent_backends_open(a);
	agent_probing_open(a);
	if (agent_peers_open(a)) {
		free_all(a);
		return err_set(e, -ENOMEM, "out of memory");
	}
	agent_timer_open(a, &a->schedule.timer);
	agent_timer_open(a, &a->ops->merge_timer);
	agent_timer_open(a, &a->shell->tick_timer);
	agent_timer_open(a, &a->shell->health_timer);
	uv_timer_start(&a->shell->health_timer, on_health_timer, SIGNAL_TICK_MS, SIGNAL_TICK_MS);
	err = check_pool_open(uv, &a->cfg.checks, &a->checks);
	a->open_handles += !err;
	if (!err)
		err = find_self(a);
	if (!err)
		err = agent_peer_checks_open(a);
	if (!err)
		err = agent_poison_open(a);
	if (!err)
		err = agent_regions_open(a);
	if (!err)
		err = agent_ways_watch(a);
	if (!err)
		err = agent_load(a, e);
	if (!err) {
		agent_segment_open(a);
		agent_regions_load(a);
		agent_poison_try(a);
		poison_batch_begin(a->poison);
		err = agent_world_renew(a);
		poison_batch_end(a->poison, false);
	}
	if (!err)
		err = agent_link_open(a, e);
	if (err) {
		if (e && !e->text[0])
			err_set(e, err, "can't start the agent: %s", strerror(-err));
		agent_close(a, NULL, NULL);
		return err;
	}
	/* A large store takes long to load, and others are not asked meanwhile. */
	a->opened_ms = agent_now_ms(a);
	uv_timer_start(&a->shell->tick_timer, on_tick, TICK_MS, TICK_MS);
	agent_ephemeral_tick(a); /* before the first message */
	agent_regions_changed(a);
	agent_invalidate(a, AGENT_ROUTES, AGENT_NOW);
	*ret_agent = a;
	return 0;
}

void agent_close(struct agent *a, void (*cb)(void *arg), void *arg)
{
	agent_maps_hand_over(a);
	a->is_closing = true;
	a->shell->close_cb = cb;
	a->shell->close_arg = arg;
	agent_ops_cancel(a);
	agent_surveys_close(a);
	agent_read_expire(a);
	agent_census_close(a);
	agent_drops_expire(a);
	agent_recent_expire(a);
	agent_tables_close(a);
	agent_diagnostics_close(a);
	forget_generation(a);
	agent_peer_checks_close(a);
	agent_regions_store(a, true);
	agent_regions_close(a);
	agent_backends_close(a);
	agent_probing_close(a);
	agent_link_close(a);
	agent_timer_close(&a->schedule.timer);
	agent_timer_close(&a->ops->merge_timer);
	agent_timer_close(&a->shell->tick_timer);
	check_pool_close(a->checks, agent_handle_closed, a);
	agent_timer_close(&a->shell->health_timer);
}
