/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What `edgectl status` says of this node, and which problems it names. */
#include <stdlib.h>
#include <string.h>

#include "edge/agent/shell.h"
#include "edge/base/log.h"
#include "edge/model/share.h"
#include "gossip/base/hash.h"
#include "gossip/core/connectivity/reach_text.h"

#define STORE_SLOW_MS 2000    /* for one batch, which takes some 10 */
#define REACH_EVERY_MS 2000   /* findings are looked for again after so long */
#define QUARANTINED_MAX 8     /* so that other problems have room; `quarantine list` has all */
#define IGNORED_MAX 3	      /* VIPs of each kind, likewise */
#define SITE_PATHS_MAX 3      /* likewise */
#define RESCUE_SHOWN_MS 10000 /* it is mended; log and events keep it */
#define RECALL_MS 5000	      /* usually they are there by then */
#define BEAT_SILENT_S 5 /* edgefwd beats every second; a busy host is not yet a stuck daemon */

static void add_problem(struct agent *a, struct agent_view *v, enum problem problem,
			const char *fmt, ...) __attribute__((format(printf, 4, 5)));
static void add_problem(struct agent *a, struct agent_view *v, enum problem problem,
			const char *fmt, ...)
{
	va_list ap;

	if (v->problem_count == AGENT_PROBLEMS_MAX)
		return;
	va_start(ap, fmt);
	vsnprintf(a->shell->status.problem_text[v->problem_count], AGENT_TEXT_MAX, fmt, ap);
	va_end(ap);
	v->problem[v->problem_count] = a->shell->status.problem_text[v->problem_count];
	v->problem_id[v->problem_count] = problem;
	v->problem_count++;
}

/* is_local: those whose reason only this node knows, else those that every node finds in the records. */
static void add_ignored_vips(struct agent *a, struct agent_view *v, bool is_local)
{
	char ip[IP_TEXT_MAX], use[AGENT_VIP_USE_MAX];
	size_t count = 0;

	for (size_t i = 0; i < v->view->service_count; i++) {
		const struct model_service *s = &v->view->service[i];

		for (size_t k = 0; k < s->vip_count; k++) {
			struct route_vip vip = route_vip_of(v->view, &s->vip[k]);

			if (vip.use == ROUTE_VIP_FREE || route_vip_is_local(&vip) != is_local)
				continue;
			if (++count <= IGNORED_MAX)
				add_problem(a, v, PROBLEM_VIP_RESERVED,
					    "vip %s of service %s is ignored: it is %s",
					    ip_text(&vip.addr, ip), s->name,
					    agent_vip_use_text(a, &vip, use));
		}
	}
	if (count > IGNORED_MAX)
		add_problem(a, v, PROBLEM_VIP_RESERVED, "more VIPs are ignored: %zu",
			    count - IGNORED_MAX);
}

static void add_share_problems(struct agent *a, struct agent_view *v)
{
	const struct host_ports_state *st = &a->view->host_ports;
	const struct model_share *sh = &a->cfg.self.share;
	char ip[IP_TEXT_MAX];

	for (size_t i = 0; a->cfg.read_host && i < sh->addr_count; i++)
		if (!agent_host_has(a, &sh->addr[i]))
			add_problem(a, v, PROBLEM_SHARE_MISSING,
				    "the shared address %s is on no interface of this machine",
				    ip_text(&sh->addr[i], ip));
	if (st->err)
		add_problem(a, v, PROBLEM_HOST_PORTS_UNKNOWN,
			    "cannot list the ports on which this machine listens: %s",
			    strerror(-st->err));
	if (st->hidden_by[0])
		add_problem(a, v, PROBLEM_HOST_PORT_HIDDEN,
			    "a program listens on port %s/%u, but service %s gets that port of the "
			    "shared address",
			    model_proto_text((uint8_t)st->hidden.l4_proto), st->hidden.port,
			    st->hidden_by);
}

static void add_peer_conflicts(struct agent *a, struct agent_view *v)
{
	char text[AGENT_PEER_CONFLICTS_MAX][AGENT_TEXT_MAX];
	size_t count = agent_peer_conflicts(a, text);

	for (size_t i = 0; i < count && i < AGENT_PEER_CONFLICTS_MAX; i++)
		add_problem(a, v, PROBLEM_PEER_CONFLICT, "%s", text[i]);
	if (count > AGENT_PEER_CONFLICTS_MAX)
		add_problem(a, v, PROBLEM_PEER_CONFLICT,
			    "more keys, mesh addresses or endpoints are ignored: %zu",
			    count - AGENT_PEER_CONFLICTS_MAX);
}

static void add_record_problems(struct agent *a, struct agent_view *v)
{
	const struct route_plan *r = v->routes;
	const struct own_backend *o;

	TAILQ_FOREACH(o, &a->backends->own, link)
	if (!o->has_way)
		add_problem(a, v, PROBLEM_BACKEND_UNREACHABLE,
			    "packets cannot reach backend %s: %s", o->key, o->way_text);
	for (size_t i = 0; i < r->entry_count; i++)
		if (r->entry[i].is_shadowed)
			add_problem(a, v, PROBLEM_SERVICE_SHADOWED,
				    "service %s is shadowed: an older service uses the same VIP "
				    "and port",
				    v->view->service[r->entry[i].service_idx].name);
}

/* edgefwd sends only a text. */
static enum problem forwarder_problem(const char *text)
{
	static const enum problem known[] = {PROBLEM_TC_BLOCKED,     PROBLEM_NO_PUBLIC_INTERFACE,
					     PROBLEM_UPLINK_DOWN,    PROBLEM_UPLINKS_NOT_ROUTED,
					     PROBLEM_REPLIES_BYPASS, PROBLEM_SITE_UNUSED};

	for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++)
		if (strstr(text, problem_info(known[i])->phrase))
			return known[i];
	return PROBLEM_ATTACH_FAILED;
}

/* Connected, but its loop stands still: nothing of what edgefwd keeps is kept. */
static void add_forwarder_problem(struct agent *a, struct agent_view *v)
{
	uint64_t now_s = uv_hrtime() / 1000000000, beat_s;

	if (!a->link->is_fwd_up) {
		add_problem(a, v, PROBLEM_FORWARDER_DISCONNECTED, "edgefwd is not connected: %s",
			    a->link->fwd_text);
		return;
	}
	if (a->link->fwd_trouble[0])
		add_problem(a, v, forwarder_problem(a->link->fwd_trouble), "%s",
			    a->link->fwd_trouble);
	beat_s = a->maps->mapw ? mapw_edgefwd_beat(a->maps->mapw) : 0;
	if (beat_s && now_s > beat_s + BEAT_SILENT_S)
		add_problem(a, v, PROBLEM_FORWARDER_STUCK,
			    "edgefwd is stuck: its heartbeat is %llu s old",
			    (unsigned long long)(now_s - beat_s));
}

/* edgefwd reports an unusable interface, and an unreachable peer is another problem. */
static void add_site_problems(struct agent *a, struct agent_view *v)
{
	size_t end = v->problem_count + SITE_PATHS_MAX;
	char name[MODEL_NAME_MAX];

	if (!a->maps->probing.site_bytes)
		return;
	for (const struct probed *p = a->view->probed; p && v->problem_count < end;
	     p = p->hh.next) {
		enum prober_site state = p->record.site_state;

		if ((state == PROBER_SITE_SILENT || state == PROBER_SITE_LOSSY) &&
		    !p->record.tunnel.is_silent)
			add_problem(a, v, PROBLEM_SITE_UNUSED,
				    "the site interface is not used for %s: %s",
				    agent_node_name(a, &p->id, name),
				    state == PROBER_SITE_LOSSY ? "the path loses packets"
							       : "pings get no answer");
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
	}
	return PROBLEM_OTHER;
}

static void add_reach_problems(struct agent *a, struct agent_view *v)
{
	struct agent_status *st = &a->shell->status;
	uint64_t now = agent_now_ms(a);
	struct gossip_addr at;
	struct reach_look l;
	char text[IP_TEXT_MAX];

	if (gossip_core_has_yielded(a->core, &at))
		add_problem(
			a, v, PROBLEM_NODE_CLONED,
			"another machine has this node's key, at %s: this node stays out of the "
			"mesh until it gets its own key or the other machine stops",
			ip_port_text((const struct ip_addr *)(const void *)at.ip, at.port, text));
	if (!st->reach_ms || now >= st->reach_ms + REACH_EVERY_MS) {
		st->reach_ms = now;
		st->reach_count = 0;
		st->is_removed = is_removed(a);
		if (reach_look_begin(a->core, &l))
			return;
		while (st->reach_count < l.found_count && st->reach_count < AGENT_REACH_MAX) {
			reach_finding_text(&l, &l.found[st->reach_count],
					   st->reach_text[st->reach_count]);
			st->reach_id[st->reach_count] = reach_problem(&l.found[st->reach_count]);
			st->reach_count++;
		}
		reach_look_end(&l);
	}
	if (st->is_removed)
		add_problem(a, v, PROBLEM_NODE_REMOVED,
			    "this node was removed from the mesh, so the other nodes ignore it");
	for (size_t i = 0; i < st->reach_count; i++)
		add_problem(a, v, st->reach_id[i], "%s", st->reach_text[i]);
}

static void add_contact_problems(struct agent *a, struct agent_view *v)
{
	char text[AGENT_ADDRS_TEXT];
	size_t count;

	if (agent_silent_seeds(a, text))
		add_problem(a, v, PROBLEM_SEEDS_SILENT,
			    "no seed has answered (wrong address, no route, or a different cluster "
			    "key or name): %s",
			    text);
	else if (agent_is_unmet(a))
		add_problem(a, v, PROBLEM_SEEDS_SILENT, "no seed has answered yet");
	count = agent_strangers(a, text);
	if (count)
		add_problem(a, v, PROBLEM_WRONG_CLUSTER,
			    "%zu node%s with another cluster key or name: %s", count,
			    count == 1 ? " sends gossip" : "s send gossip", text);
}

static void add_region_problems(struct agent *a, struct agent_view *v)
{
	char text[AGENT_PROBLEMS_MAX / 2][AGENT_TEXT_MAX];
	enum problem id[AGENT_PROBLEMS_MAX / 2];
	size_t count = agent_regions_problems(a, id, text, AGENT_PROBLEMS_MAX / 2);

	for (size_t i = 0; i < count; i++)
		add_problem(a, v, id[i], "%s", text[i]);
}

static void add_segment_problems(struct agent *a, struct agent_view *v, bool is_local)
{
	struct segment_problems l;

	agent_segment_problems(a, is_local, &l);
	for (size_t i = 0; i < l.count; i++)
		add_problem(a, v, l.id[i], "%s", l.text[i]);
}

static void add_store_problems(struct agent *a, struct agent_view *v)
{
	struct store_status st;

	store_get_status(a->store, &st);
	if (st.is_broken)
		add_problem(a, v, PROBLEM_STORE_BROKEN,
			    "the database cannot be written, so this node runs from memory: %s",
			    st.last_text);
	else if (st.busy_ms >= STORE_SLOW_MS)
		add_problem(a, v, PROBLEM_STORE_SLOW,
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
		add_problem(a, v, PROBLEM_STORE_REPLACED,
			    "edge.db was deleted or replaced while edged was running, and has been "
			    "rewritten (count: %u)",
			    st.rescues);
	if (a->backends->is_recalling && agent_now_ms(a) > a->opened_ms + RECALL_MS)
		add_problem(a, v, PROBLEM_STORE_LOST,
			    "edge.db was lost: this node will recover its backends when it reaches "
			    "a node that knows them");
}

/* cmd/control/problems.c adds the others. */
static void add_container_problems(struct agent *a, struct agent_view *v)
{
	char text[AGENT_CONTAINER_PROBLEM_BYTES];
	enum problem id;

	for (size_t i = 0;
	     i < AGENT_CONTAINER_PROBLEMS_SHOWN && agent_container_problem(a, i, &id, text); i++)
		add_problem(a, v, id, "%s", text);
}

static void add_own_problems(struct agent *a, struct agent_view *v)
{
	char text[AGENT_TEXT_MAX];

	add_store_problems(a, v);
	add_ignored_vips(a, v, true);
	add_segment_problems(a, v, true);
	add_share_problems(a, v);
	if (a->cfg.conf_problem && a->cfg.conf_problem[0])
		add_problem(a, v, PROBLEM_CONFIG_IGNORED,
			    "edge.conf has a line that is ignored: %s", a->cfg.conf_problem);
	if (a->ops->files_text[0])
		add_problem(a, v, PROBLEM_SERVICE_FILE, "%s", a->ops->files_text);
	if (a->maps->map_text[0])
		add_problem(a, v, PROBLEM_MAPS_NOT_WRITTEN,
			    "the forwarder's maps are not written%s: %s",
			    a->maps->is_map_part ? " in full" : "", a->maps->map_text);
	if (a->cfg.fwd_socket)
		add_forwarder_problem(a, v);
	if (a->view->contact == ROUTE_ALONE)
		add_problem(a, v, PROBLEM_NODE_ISOLATED, "no other node answers this one");
	if (a->view->is_stale && a->cfg.self.is_edge)
		add_problem(a, v, PROBLEM_EDGE_STALE,
			    "this edge reaches too few nodes and may be cut off: its routes may be "
			    "outdated, so its VIP routes have a higher metric");
	if (a->link->vip_text[0])
		add_problem(a, v, PROBLEM_FORWARDER_REFUSED, "%s", a->link->vip_text);
	if (a->cfg.fwd_socket && !agent_seed(a) &&
	    agent_now_ms(a) - a->opened_ms > AGENT_SEED_UNREACHED_MS)
		add_problem(a, v, PROBLEM_NO_FLOW_SEED,
			    "no flow seed yet: nothing is forwarded until the mesh has created "
			    "this shared hash key");
	for (size_t i = 0; i < poison_count(a->poison) && i < QUARANTINED_MAX; i++)
		add_problem(a, v,
			    poison_at(a->poison, i)->kind == AGENT_KIND_SUMMARY
				    ? PROBLEM_SUMMARY_QUARANTINED
				    : PROBLEM_RECORD_QUARANTINED,
			    "%s", agent_poison_text(a, i, text));
}

static void add_problems(struct agent *a, struct agent_view *v)
{
	add_own_problems(a, v);
	add_container_problems(a, v);
	add_site_problems(a, v);
	a->shell->status.own_count = v->problem_count;
	if (a->shell->conflict_text[0] && agent_now_ms(a) - a->shell->conflict_ms < 60000)
		add_problem(a, v, PROBLEM_IDENTITY_CONFLICT, "%s", a->shell->conflict_text);
	add_ignored_vips(a, v, false);
	add_segment_problems(a, v, false);
	add_peer_conflicts(a, v);
	add_contact_problems(a, v);
	add_region_problems(a, v);
	add_reach_problems(a, v);
	add_record_problems(a, v);
}

/* As of the last computation. */
static void look(struct agent *a, struct agent_view *ret_view)
{
	struct agent_view v = {0};

	v.view = &a->world->view;
	v.routes = a->world->routes;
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
	add_problems(a, &v);
	*ret_view = v;
}

void agent_look(struct agent *a, struct agent_view *ret_view)
{
	if (agent_is_invalid(a, AGENT_ROUTES) && !a->is_closing)
		agent_compute(a);
	look(a, ret_view);
}

bool agent_check_look(const struct agent *a, size_t backend_idx, struct check_look *ret_look)
{
	const struct route_view *v = &a->world->view;
	const struct own_backend *o;
	char key[MODEL_KEY_MAX];

	if (backend_idx >= v->backend_count ||
	    node_id_cmp(&v->node[v->backend[backend_idx].node_idx].id, &a->self) ||
	    model_backend_key(&v->backend[backend_idx].backend, key))
		return false;
	o = agent_own_find(a, key);
	if (!o || !o->check || o->model.check.kind == MODEL_CHECK_NONE)
		return false;
	check_see(o->check, ret_look);
	return true;
}

bool agent_health(struct agent *a, size_t backend_idx, struct model_health *ret_health)
{
	if (backend_idx >= a->world->view.backend_count)
		return false;
	*ret_health = a->world->health[backend_idx];
	return true;
}

/* ---- problems come and go */

/* What counts or ages in a sentence doesn't make it another one. */
static uint64_t sentence_hash(const char *text)
{
	uint64_t h = HASH_INIT;

	for (; *text; text++)
		if ((*text < '0' || *text > '9') && *text != '.')
			h = hash_add(h, text, 1);
	return h;
}

/* Own problems are told when they are seen for the second time: a restart of edgefwd is nobody's business. */
static void watch_problems(struct agent *a)
{
	struct agent_status *st = &a->shell->status;
	uint64_t hash[AGENT_PROBLEMS_MAX], told = 1;
	const char *lasting[AGENT_PROBLEMS_MAX];
	enum problem lasting_id[AGENT_PROBLEMS_MAX];
	size_t n, lasting_count = 0;
	struct agent_view v;

	look(a, &v);
	n = v.problem_count;
	for (size_t i = 0; i < n; i++) {
		bool is_old = false;

		hash[i] = sentence_hash(v.problem[i]);
		for (size_t k = 0; k < st->problem_seen_count; k++)
			is_old |= st->problem_seen[k] == hash[i];
		if (!is_old) {
			agent_say(a, "problem", &a->self, "", "%s", v.problem[i]);
		} else if (i < st->own_count) {
			lasting_id[lasting_count] = v.problem_id[i];
			lasting[lasting_count++] = v.problem[i];
			told += hash[i];
		}
	}
	/* Records that are recalled may bring an older one. What can't be told is tried again. */
	if (told != st->own_told && !agent_trouble_tell(a, lasting_id, lasting, lasting_count))
		st->own_told = a->backends->is_recalling ? 0 : told;
	if (st->problem_seen_count && !n)
		agent_say(a, "problem", &a->self, "", "all problems are resolved");
	memcpy(st->problem_seen, hash, n * sizeof(*hash));
	st->problem_seen_count = n;
}

void agent_status_tick(struct agent *a)
{
	uint64_t now = agent_now_ms(a);

	/* What the first second lacks is no event. */
	if (!a->loop || a->is_closing || a->shell->status.problems_ms + 1000 > now ||
	    a->opened_ms + 1000 > now)
		return;
	a->shell->status.problems_ms = now;
	agent_contact_tick(a);
	watch_problems(a);
	if (a->maps->ops_written)
		agent_say(a, "maps", &a->self, "",
			  "%u table updates; the last route computation took %u us",
			  a->maps->ops_written, a->schedule.compute_us);
	a->maps->ops_written = 0;
}
