/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What `edgectl status` says of this node, and which problems it names. */
#include <stdlib.h>
#include <string.h>

#include "edge/agent/shell.h"
#include "edge/base/log.h"
#include "edge/model/share.h"
#include "gossip/core/connectivity/reach_text.h"

#define STORE_SLOW_MS 2000    /* for one batch, which takes some 10 */
#define REACH_EVERY_MS 2000   /* findings are looked for again after so long */
#define TOKENS_EVERY_MS 10000 /* the search for fleet tokens reads all records */
#define RESCUE_SHOWN_MS 10000 /* it is mended; log and events keep it */
#define RECALL_MS 5000	      /* usually they are there by then */
#define BEAT_SILENT_S 5 /* edgefwd beats every second; a busy host is not yet a stuck daemon */

/* is_local: those whose reason only this node knows, else those that every node finds in the records. */
static void add_ignored_vips(struct agent *a, struct problem_list *l, bool is_local)
{
	char ip[IP_TEXT_MAX], use[AGENT_VIP_USE_MAX];
	const struct route_view *view = &a->world->view;

	for (size_t i = 0; i < view->service_count; i++) {
		const struct model_service *s = &view->service[i];

		for (size_t k = 0; k < s->vip_count; k++) {
			struct route_vip vip = route_vip_of(view, &s->vip[k]);

			if (vip.use == ROUTE_VIP_FREE || route_vip_is_local(&vip) != is_local)
				continue;
			problem_add(
				l, PROBLEM_VIP_RESERVED,
				PROBLEM_OF(.service = s->name, .vip = vip.addr,
					   .peer = is_local ? NULL
							    : view->node[vip.node_idx].node.name),
				"vip %s of service %s is ignored: it is %s", ip_text(&vip.addr, ip),
				s->name, agent_vip_use_text(a, &vip, use));
		}
	}
}

static void add_share_problems(struct agent *a, struct problem_list *l)
{
	const struct host_ports_state *st = &a->view->host_ports;
	const struct model_share *sh = &a->cfg.self.share;
	char ip[IP_TEXT_MAX];

	for (size_t i = 0; a->cfg.read_host && i < sh->addr_count; i++)
		if (!agent_host_has(a, &sh->addr[i]))
			problem_add(l, PROBLEM_SHARE_MISSING, PROBLEM_OF(.vip = sh->addr[i]),
				    "the shared address %s is on no interface of this machine",
				    ip_text(&sh->addr[i], ip));
	if (st->err)
		problem_add(l, PROBLEM_HOST_PORTS_UNKNOWN, NULL,
			    "cannot list the ports on which this machine listens: %s",
			    strerror(-st->err));
	if (st->hidden_by[0])
		problem_add(l, PROBLEM_HOST_PORT_HIDDEN, PROBLEM_OF(.service = st->hidden_by),
			    "a program listens on port %s/%u, but service %s gets that port of the "
			    "shared address",
			    model_proto_text((uint8_t)st->hidden.l4_proto), st->hidden.port,
			    st->hidden_by);
}

static void add_backend_problems(struct agent *a, struct problem_list *l)
{
	const struct own_backend *o;

	TAILQ_FOREACH(o, &a->backends->own_awake, awake)
	{
		agent_block_problems(o, l);
		agent_outbound_problems(o, l);
		agent_proxy_problems(o, l);
		/* A higher limit does not help a backend that is full because it hangs. */
		if (agent_now_ms(a) < o->refusing_until_ms && !o->health.fault)
			problem_add(l, PROBLEM_SERVICE_FULL,
				    PROBLEM_OF(.service = o->model.service),
				    "service %s is full and refuses clients", o->model.service);
		if (!o->has_way)
			problem_add(l, PROBLEM_BACKEND_UNREACHABLE,
				    PROBLEM_OF(.service = o->model.service, .item = o->key),
				    "packets cannot reach backend %s: %s", o->key,
				    o->way_text ?: "");
	}
}

/* Connected, but its loop stands still: nothing of what edgefwd keeps is kept. */
static void add_forwarder_problem(struct agent *a, struct problem_list *l)
{
	uint64_t now_s = uv_hrtime() / 1000000000, beat_s;

	if (!a->link->is_fwd_up) {
		problem_add(l, PROBLEM_FORWARDER_DISCONNECTED, NULL, "edgefwd is not connected: %s",
			    a->link->fwd_text);
		return;
	}
	problem_list_merge(l, &a->link->fwd_problems);
	beat_s = a->maps->mapw ? mapw_edgefwd_beat(a->maps->mapw) : 0;
	if (beat_s && now_s > beat_s + BEAT_SILENT_S)
		problem_add(l, PROBLEM_FORWARDER_STUCK, NULL,
			    "edgefwd is stuck: its heartbeat is %llu s old",
			    (unsigned long long)(now_s - beat_s));
}

/* edgefwd reports an unusable interface, and an unreachable peer is another problem. */
static void add_site_problems(struct agent *a, struct problem_list *l)
{
	char name[MODEL_NAME_MAX];

	if (!a->maps->probing.prober.mesh.has_site)
		return;
	for (const struct probed *p = a->view->probed; p; p = p->hh.next) {
		enum prober_site state = p->record.site_state;

		if ((state == PROBER_SITE_SILENT || state == PROBER_SITE_LOSSY) &&
		    !p->record.tunnel.is_silent)
			problem_add(l, PROBLEM_SITE_UNUSED,
				    PROBLEM_OF(.peer = agent_node_name(a, &p->id, name)),
				    "the site interface is not used for %s: %s", name,
				    state == PROBER_SITE_LOSSY ? "the path loses packets"
							       : "full-size pings get no answer; "
								 "the path may drop large frames");
	}
}

static bool is_removed(const struct agent *a)
{
	struct gossip_member m;

	return gossip_core_member_get(a->core, &a->self, &m) && m.is_removed;
}

static enum problem reach_problem(const struct reach_finding *f)
{
	switch (f->kind) {
	case REACH_FOUND_TWIN:
		return f->b == REACH_NOBODY ? PROBLEM_IDENTITY_DUPLICATE : PROBLEM_NAME_DUPLICATE;
	case REACH_FOUND_GRAY:
		return PROBLEM_NODE_DEGRADED;
	case REACH_FOUND_DATA:
		return PROBLEM_NODE_NOT_FORWARDING;
	case REACH_FOUND_PATHS:
		return PROBLEM_NODE_PARTLY_REACHABLE;
	case REACH_FOUND_ONE_WAY:
		return PROBLEM_LINK_ONE_WAY;
	case REACH_FOUND_TUNNEL:
		return PROBLEM_LINK_DOWN;
	case REACH_FOUND_UNHEARD:
		return PROBLEM_LINK_SILENT;
	case REACH_FOUND_CUT:
		return PROBLEM_REGION_PATH_DOWN;
	}
	return PROBLEM_OTHER;
}

static void add_findings(struct agent *a, struct problem_list *l)
{
	char text[REACH_TEXT_MAX];
	struct reach_look r;

	if (reach_look_begin(a->core, &r))
		return;
	for (size_t i = 0; i < r.found_count && i < REACH_FOUND_MAX; i++) {
		const struct reach_finding *f = &r.found[i];
		struct problem_subject s = {.node = r.node[f->a].name};

		if (f->b != REACH_NOBODY)
			s.peer = r.node[f->b].name;
		if (f->kind == REACH_FOUND_CUT)
			agent_region_cut_problem(l, r.node[f->a].region, r.node[f->b].region);
		else
			problem_add(l, reach_problem(f), &s, "%s", reach_finding_text(&r, f, text));
	}
	reach_look_end(&r);
}

static void add_reach_problems(struct agent *a, struct problem_list *l)
{
	struct agent_status *st = &a->shell->status;
	uint64_t now = agent_now_ms(a);
	struct gossip_addr at;
	char text[IP_TEXT_MAX];

	if (gossip_core_has_yielded(a->core, &at))
		problem_add(
			l, PROBLEM_NODE_CLONED, NULL,
			"another machine has this node's key, at %s: this node stays out of the "
			"mesh until it gets its own key or the other machine stops",
			ip_port_text((const struct ip_addr *)(const void *)at.ip, at.port, text));
	if (!st->reach_ms || now >= st->reach_ms + REACH_EVERY_MS) {
		st->reach_ms = now;
		st->is_removed = is_removed(a);
		problem_list_clear(&st->reach);
		add_findings(a, &st->reach);
	}
	if (st->is_removed)
		problem_add(l, PROBLEM_NODE_REMOVED, NULL,
			    "this node was removed from the mesh, so the other nodes ignore it");
	problem_list_merge(l, &st->reach);
}

static void check_tokens(struct agent *a)
{
	struct agent_status *st = &a->shell->status;
	uint64_t pause_ms =
		st->tokens.count || st->own_token.count ? REACH_EVERY_MS : TOKENS_EVERY_MS;

	if (agent_now_ms(a) < (st->tokens_ms ?: a->opened_ms) + pause_ms)
		return;
	st->tokens_ms = agent_now_ms(a);
	problem_list_clear(&st->tokens);
	problems_of_tokens(a, &st->tokens);
	problem_list_clear(&st->own_token);
	problems_of_own_token(a, &st->own_token);
}

/* A dead node is a problem of its own. */
static void add_lone_problem(struct agent *a, struct problem_list *l)
{
	const struct route_view *v = &a->world->view;
	const char *left = NULL;

	for (const struct route_node *n = v->node; n < v->node + v->node_count; n++) {
		if (!node_id_cmp(&n->id, &a->self) || agent_is_removed(a, &n->id) ||
		    route_node_has_vanished(n))
			continue;
		if (n->state != GOSSIP_LEFT)
			return;
		left = n->node.name;
	}
	if (left)
		problem_add(l, PROBLEM_NODE_ALONE, PROBLEM_OF(.peer = left),
			    "this node is alone: %s has shut down or left", left);
	else if (agent_peers_are_missed(a))
		problem_add(l, PROBLEM_NODE_ALONE, NULL,
			    "this node is alone: it has lost its database, and no former peer has "
			    "responded");
}

static void add_seed_problems(struct agent *a, struct problem_list *l)
{
	char text[AGENT_ADDRS_TEXT];

	if (agent_silent_seeds(a, text))
		problem_add(l, PROBLEM_SEEDS_SILENT, NULL,
			    "no seed has answered (wrong address, no route, or a different cluster "
			    "key or name): %s",
			    text);
	else if (agent_is_unmet(a))
		problem_add(l, PROBLEM_SEEDS_SILENT, NULL, "no seed has answered yet");
	else
		add_lone_problem(a, l);
}

static void add_strangers(struct agent *a, struct problem_list *l)
{
	char text[AGENT_ADDRS_TEXT];
	size_t count = agent_strangers(a, text);

	if (count)
		problem_add(l, PROBLEM_WRONG_CLUSTER, NULL,
			    "%zu node%s with another cluster key or name: %s", count,
			    count == 1 ? " sends gossip" : "s send gossip", text);
}

static void add_store_problems(struct agent *a, struct problem_list *l)
{
	struct store_status st;

	store_get_status(a->store, &st);
	if (st.broken_file)
		problem_add(l, PROBLEM_STORE_BROKEN, NULL,
			    "the file %s cannot be written, so this node keeps it in memory: %s",
			    st.broken_file, strerror(-st.last_error));
	else if (st.is_broken)
		problem_add(l, PROBLEM_STORE_BROKEN, NULL,
			    "the database cannot be written, so this node runs from memory: %s",
			    st.last_text);
	else if (st.busy_ms >= STORE_SLOW_MS)
		problem_add(l, PROBLEM_STORE_SLOW, NULL,
			    "the disk is slow: a write has taken %llu s so far, and %zu more are "
			    "queued in memory",
			    (unsigned long long)st.busy_ms / 1000, st.queued);
	if (st.rescues != a->shell->status.rescues) {
		a->shell->status.rescues = st.rescues;
		a->shell->status.rescue_ms = agent_now_ms(a);
		agent_log("warn", "store_rescued",
			  "times=%u why=\"edge.db was deleted or replaced\"", st.rescues);
	}
	if (st.rescues && agent_now_ms(a) < a->shell->status.rescue_ms + RESCUE_SHOWN_MS)
		problem_add(l, PROBLEM_STORE_REPLACED, NULL,
			    "edge.db was deleted or replaced while edged was running, and has been "
			    "rewritten (count: %u)",
			    st.rescues);
	if (a->backends->is_recalling && agent_now_ms(a) > a->opened_ms + RECALL_MS)
		problem_add(l, PROBLEM_STORE_LOST, NULL,
			    "edge.db was lost: this node will recover its backends when it reaches "
			    "a node that knows them");
}

/* These problems are published, because no other node can see them. */
static void add_own_problems(struct agent *a, struct problem_list *l)
{
	enum problem_hop here = a->cfg.self.is_edge ? PROBLEM_HOP_EDGE : PROBLEM_HOP_WORKER;

	add_store_problems(a, l);
	add_ignored_vips(a, l, true);
	agent_segment_problems(a, true, l);
	add_share_problems(a, l);
	if (a->cfg.conf_problem && a->cfg.conf_problem[0])
		problem_add(l, PROBLEM_CONFIG_IGNORED, NULL,
			    "edge.conf has a line that is ignored: %s", a->cfg.conf_problem);
	if (a->ops->files_text[0])
		problem_add(l, PROBLEM_SERVICE_FILE, NULL, "%s", a->ops->files_text);
	if (a->maps->map_text[0])
		problem_add(l, PROBLEM_MAPS_NOT_WRITTEN, PROBLEM_OF(.hop = here),
			    "the forwarder's maps are not written%s: %s",
			    a->maps->is_map_part ? " in full" : "", a->maps->map_text);
	if (a->cfg.fwd_socket)
		add_forwarder_problem(a, l);
	if (a->view->contact == ROUTE_ALONE)
		problem_add(l, PROBLEM_NODE_ISOLATED, NULL, "no other node answers this one");
	if (a->view->is_stale && a->cfg.self.is_edge)
		problem_add(l, PROBLEM_EDGE_STALE, NULL,
			    "this edge reaches too few nodes and may be cut off: its routes may be "
			    "outdated, so its VIP routes have a higher metric");
	if (a->link->vip_text[0])
		problem_add(l, PROBLEM_FORWARDER_REFUSED,
			    PROBLEM_OF(.vip = a->link->refused_vip,
				       .has_no_hop = ip_is_zero(&a->link->refused_vip)),
			    "%s", a->link->vip_text);
	if (a->cfg.fwd_socket && !agent_seed(a) &&
	    agent_now_ms(a) - a->opened_ms > AGENT_SEED_UNREACHED_MS)
		problem_add(l, PROBLEM_NO_FLOW_SEED, PROBLEM_OF(.hop = here),
			    "no flow seed yet: nothing is forwarded until the mesh has created "
			    "this shared hash key");
	agent_poison_problems(a, l);
	agent_container_problems(a, l);
	agent_regions_problems(a, true, l);
	agent_peer_conflicts(a, true, l);
	add_strangers(a, l);
	add_site_problems(a, l);
	agent_transit_problems(a, l);
	agent_drops_problems(a, l);
	agent_guard_problems(a, l);
	agent_room_problems(a, l);
	add_backend_problems(a, l);
	problem_list_merge(l, &a->shell->status.own_token);
}

/* These problems are not published, because every node finds them or they concern only this one. */
static void add_unpublished_problems(struct agent *a, struct problem_list *l)
{
	struct route_announcers edges = agent_announcers(a);

	route_announcers_problems(&edges, &a->world->view, l);
	free(edges.edge);
	if (a->shell->conflict_text[0] && agent_now_ms(a) - a->shell->conflict_ms < 60000)
		problem_add(l, PROBLEM_IDENTITY_CONFLICT, NULL, "%s", a->shell->conflict_text);
	add_ignored_vips(a, l, false);
	agent_segment_problems(a, false, l);
	agent_peer_conflicts(a, false, l);
	agent_regions_problems(a, false, l);
	agent_conflict_problems(a, l);
	add_seed_problems(a, l);
	add_reach_problems(a, l);
	problem_list_merge(l, &a->shell->status.tokens);
}

/* What is missing in the first second gets no event. */
static bool has_started(const struct agent *a)
{
	return a->loop && !a->is_closing && agent_now_ms(a) >= a->opened_ms + 1000;
}

/* The other nodes only seem silent to a node that they refuse, and its view of them is outdated. */
static void list_while_refused(const struct problem_list *local, struct problem_list *all)
{
	problem_list_clear(all);
	for (size_t i = 0; i < local->count; i++)
		if (local->entry[i].id != PROBLEM_NODE_ISOLATED)
			problem_insert(all, &local->entry[i]);
}

/* A service's backends may be in a region whose summary is still on its way. Its filters may arrive after it too. */
static void omit_unserved(struct problem_list *l)
{
	size_t kept = 0;

	for (size_t i = 0; i < l->count; i++)
		if (l->entry[i].id != PROBLEM_NO_BACKEND &&
		    l->entry[i].id != PROBLEM_ALL_CLIENTS_DENIED)
			l->entry[kept++] = l->entry[i];
	l->count = kept;
}

static void update_problems(struct agent *a)
{
	struct agent_status *st = &a->shell->status;
	struct problem_list local = {0};
	struct mesh_facts facts;

	facts = (struct mesh_facts){.agent = a,
				    .health_cb = agent_health,
				    .trouble_cb = agent_trouble_of,
				    .core = a->core,
				    .view = &a->world->view,
				    .routes = a->world->routes,
				    .health = a->world->health,
				    .writers_sum = a->cfg.writers_sum,
				    .now_ms = agent_now_ms(a),
				    .unix_ms = agent_unix_ms()};
	if (agent_is_invalid(a, AGENT_ROUTE_PROBLEMS))
		problems_of_routes(&facts, &st->of_view);
	if (agent_is_invalid(a, AGENT_FILTER_PROBLEMS))
		problems_of_filters(&facts, &st->of_view);
	agent_validate(a, AGENT_ROUTE_PROBLEMS | AGENT_FILTER_PROBLEMS);
	check_tokens(a);
	problem_list_clear(&st->own);
	add_own_problems(a, &st->own);
	problem_list_merge(&local, &a->link->ephemeral.failure);
	problem_list_merge(&local, &st->own);
	if (local.count && local.entry[0].id == PROBLEM_NODE_REFUSED) {
		list_while_refused(&local, &st->all);
	} else {
		add_unpublished_problems(a, &local);
		problems_of_mesh(&facts, &st->of_view, &local, &st->all);
	}
	problem_list_clear(&local);
	if (agent_regions_are_awaited(a))
		omit_unserved(&st->all);
	if (has_started(a))
		problems_announce(a, &st->open, &st->all);
}

const struct problem_list *agent_problems(struct agent *a)
{
	if (a->shell->status.of_view.backends.count) /* their texts contain durations */
		agent_invalidate(a, AGENT_ROUTE_PROBLEMS, AGENT_LAZY);
	update_problems(a);
	return &a->shell->status.all;
}

void agent_look(struct agent *a, struct agent_view *ret_view)
{
	struct agent_view v = {0};

	if (agent_is_invalid(a, AGENT_ROUTES) && !a->is_closing)
		agent_compute(a);
	v.view = &a->world->view;
	v.routes = a->world->routes;
	v.health = a->world->health;
	v.plan = a->maps->plan;
	v.fds = a->maps->mapw ? &a->maps->fds : NULL;
	v.is_fwd_up = a->link->is_fwd_up;
	v.fwd_text = a->link->fwd_text;
	v.fwd_version = a->link->fwd ? fwd_version(a->link->fwd) : NULL;
	v.has_meta = a->link->has_meta;
	v.is_ready = a->is_ready;
	v.is_stale = a->view->is_stale;
	v.is_unmet = agent_is_unmet(a);
	v.vip_count = a->link->vip_count;
	v.routes_at_ms = a->schedule.computed_ms;
	v.compute_us = a->schedule.compute_us;
	v.compute_us_max = a->schedule.compute_us_max;
	v.self_name = a->cfg.self.name;
	agent_room_fill(a, v.fill);
	v.flows_refused = a->maps->room.flows.refused;
	v.proxy_refused_files = a->backends->proxy_said.refused.files;
	v.proxy_refused_ports = a->backends->proxy_said.refused.ports;
	*ret_view = v;
}

bool agent_check_look(const struct agent *a, size_t backend_idx, struct check_look *ret_look)
{
	const struct route_view *v = &a->world->view;
	const struct own_backend *o;
	char key[MODEL_KEY_MAX];

	if (backend_idx >= v->backend_count ||
	    node_id_cmp(&v->node[v->backend[backend_idx].node_idx].id, &a->self))
		return false;
	o = agent_own_find(a, route_backend_key(&v->backend[backend_idx], key));
	if (!o || !o->check || o->model.check.kind == MODEL_CHECK_NONE)
		return false;
	check_see(o->check, ret_look);
	return true;
}

bool agent_health(struct agent *a, size_t backend_idx, struct model_health *ret_health)
{
	const struct world *w = a->world;
	const struct record_id *id;
	const struct fact *f;

	if (backend_idx >= w->view.backend_count)
		return false;
	*ret_health = (struct model_health){.state = w->health[backend_idx].state};
	if (!w->blob[backend_idx]) /* a summary names it */
		return true;
	id = &w->blob[backend_idx]->id;
	*ret_health = agent_health_find(a, &id->writer, id->key);
	agent_peer_checks_apply(a, w->node, w->view.node_count,
				&w->node[w->backend[backend_idx].node_idx], id->key, ret_health);
	/* The writer's wall clock may differ from this node's, so the record's arrival dates the change where it can. */
	f = agent_fact_get(a, &id->writer, MODEL_KIND_HEALTH, id->key);
	if (f && f->changed_unix_ms == ret_health->changed_unix_ms) {
		uint64_t heard_unix_ms = agent_unix_ms() - (agent_now_ms(a) - f->heard_ms);

		if (f->is_prompt || heard_unix_ms < ret_health->changed_unix_ms)
			ret_health->changed_unix_ms = heard_unix_ms;
	}
	return true;
}

/* ---- problems come and go */

static bool was_seen(const struct agent_status *st, const struct problem_entry *e)
{
	uint64_t key = problem_key(e);

	for (size_t i = 0; i < st->seen_count; i++)
		if (st->seen_key[i] == key)
			return true;
	return false;
}

/* A problem is published when it is seen for the second time, so that a restart of edgefwd causes no gossip. */
static void publish_problems(struct agent *a)
{
	struct agent_status *st = &a->shell->status;
	struct problem_list lasting = {0};

	for (size_t i = 0; i < st->own.count; i++)
		if (was_seen(st, &st->own.entry[i]))
			problem_insert(&lasting, &st->own.entry[i]);
	lasting.left_out += st->own.left_out;
	st->seen_count = 0;
	for (size_t i = 0; i < st->own.count; i++)
		st->seen_key[st->seen_count++] = problem_key(&st->own.entry[i]);
	agent_trouble_tell(a, &lasting);
	problem_list_clear(&lasting);
}

void agent_status_free(struct agent *a)
{
	problem_list_clear(&a->shell->status.own);
	problem_list_clear(&a->shell->status.reach);
	problem_list_clear(&a->shell->status.tokens);
	problem_list_clear(&a->shell->status.own_token);
	problem_list_clear(&a->shell->status.all);
	problems_of_view_clear(&a->shell->status.of_view);
	problem_list_clear(&a->link->fwd_problems);
	problem_list_clear(&a->link->fwd_arriving);
	problem_list_clear(&a->link->ephemeral.failure);
	for (size_t i = 0; i < AGENT_ENGINES_MAX; i++)
		problem_list_clear(&a->ops->engine[i].problems);
}

void agent_status_tick(struct agent *a)
{
	uint64_t now = agent_now_ms(a);

	if (!has_started(a) || a->shell->status.problems_ms + 1000 > now)
		return;
	a->shell->status.problems_ms = now;
	agent_contact_tick(a);
	update_problems(a);
	publish_problems(a);
	if (a->maps->ops_written)
		agent_say(a, "maps", &a->self, "",
			  "%u table updates; the last route computation took %u us",
			  a->maps->ops_written, a->schedule.compute_us)
			->tone = REPORT_ROUTINE;
	a->maps->ops_written = 0;
}
