/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Replies to queries for flow counts and drains. The flow table is walked on demand, in a thread of libuv's pool. */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "edge/agent/flows/internal.h"
#include "edge/base/array.h"
#include "edge/base/log.h"
#include "edge/maps/flow_census.h"
#include "gossip/base/hash.h"

/* After a walk the next one waits so many times its processor time: however often nodes ask, walks take a fifth of a core. */
#define PAUSE_FACTOR 4
#define VACANT_AGE_MAX_MS 60000 /* between two walks for a backend without pods */
#define KEEP_LIST_MS 5000	/* after the last query for a list */
#define CUT_DELAY_MAX_MS                                                                           \
	5000 /* to a later walk, too few of the flows before a change look recent */

struct census_work {
	uv_work_t req;
	struct agent *agent; /* NULL: closed meanwhile */
	uint64_t begun_ms, cpu_ms;
	int status;
	struct flow_census census;
};

static void work_free(struct census_work *w)
{
	if (!w)
		return;
	HASH_FREE_ALL(w->census.uses.by_target, free);
	free(w->census.list.flow);
	free(w);
}

void agent_census_tick(struct agent *a)
{
	struct agent_census *c = &a->flows->census;

	if (c->last && agent_now_ms(a) >= c->uses_until_ms) {
		HASH_FREE_ALL(c->last->census.uses.by_target, free);
		c->last->census.uses.is_wanted = false;
	}
	if (!c->last || !c->last->census.list.is_wanted || agent_now_ms(a) < c->list_until_ms)
		return;
	free(c->last->census.list.flow);
	c->last->census.list = (struct census_list){0};
}

void agent_census_close(struct agent *a)
{
	if (a->flows->census.running)
		a->flows->census.running->agent = NULL;
	work_free(a->flows->census.last);
	a->flows->census.running = a->flows->census.last = NULL;
}

/* ---- the walk */

static void on_work(uv_work_t *req)
{
	struct census_work *w = req->data;
	uint64_t before_ms = agent_thread_cpu_ms();

	w->status = flow_census_take(&w->census);
	w->cpu_ms = agent_thread_cpu_ms() - before_ms;
}

static void on_work_done(uv_work_t *req, int status)
{
	struct census_work *w = req->data;
	struct agent_census *c = w->agent ? &w->agent->flows->census : NULL;

	(void)status; /* the work is never cancelled */
	/* A descriptor that could not be duplicated has failed the walk; closing -1 is harmless. */
	close(w->census.rev_fd);
	close(w->census.young_fd);
	if (!c) {
		work_free(w);
		return;
	}
	if (w->status && !(c->last && c->last->status == w->status))
		agent_log("warn", "flows_not_counted", "error=\"%s\"", strerror(-w->status));
	work_free(c->last);
	c->last = w;
	c->running = NULL;
	c->next_ms = agent_now_ms(w->agent) + PAUSE_FACTOR * w->cpu_ms;
}

static void describe_backends(struct agent *a, struct flow_census *census)
{
	bool is_node_drained = agent_node_is_drained(a, &a->cfg.self);
	const struct own_backend *o;

	TAILQ_FOREACH(o, &a->backends->own, link)
	{
		const union fact_value *v =
			agent_fact_find(a, NULL, MODEL_KIND_SERVICE, o->model.service);
		uint32_t slot = DP_TOKEN_SLOT(o->model.token);

		census->backend[slot] = (struct census_backend){
			.addr = o->model.addr,
			.token = o->model.token,
			.udp_idle_s = v ? v->service.policy.udp_idle_s : 0,
			.tcp_idle_s = v ? v->service.policy.tcp_idle_s : 0,
			.is_by_source = v && v->service.hash == DP_HASH_SOURCE,
			.is_on_host = o->has_way && !o->way.ifindex,
			.is_drained = is_node_drained || o->model.is_draining ||
				      agent_backend_is_drained(a, &a->cfg.self, o->key)};
	}
}

/* Never 0. */
static uint32_t region_number(const struct route_node *n)
{
	return hash32(n->node.region, strlen(n->node.region)) | 1;
}

static void describe_list(const struct agent *a, struct census_list *list)
{
	const struct route_view *v = &a->world->view;

	list->is_wanted = true;
	list->has_plain_tcp = agent_now_ms(a) < a->flows->census.tcp_until_ms;
	memcpy(list->seed, a->maps->self_written.seed, sizeof(list->seed));
	for (size_t i = 0; a->maps->plan && i < v->node_count; i++)
		list->region[plan_node_idx(a->maps->plan, &v->node[i].id) % DP_NODE_MAX] =
			region_number(&v->node[i]);
	list->region[0] = 0;
}

/* If this fails, the query's next repetition tries again. */
static void begin_walk(struct agent *a)
{
	bool wants_uses = agent_now_ms(a) < a->flows->census.uses_until_ms;
	struct census_work *w;
	struct flow_fill fill;

	if (a->flows->census.running || agent_now_ms(a) < a->flows->census.next_ms)
		return;
	if (!flow_fill_read(&a->maps->fds, &fill) &&
	    (fill.is_moving || (wants_uses && fill.is_young_moving)))
		return;
	w = calloc(1, sizeof(*w));
	if (!w || mapw_get_host(a->maps->mapw, &w->census.host)) {
		free(w);
		return;
	}
	w->req.data = w;
	w->agent = a;
	w->begun_ms = agent_now_ms(a);
	/* The agent may get other maps while the thread reads these. */
	w->census.rev_fd = fcntl(a->maps->fds.rev, F_DUPFD_CLOEXEC, 0);
	w->census.young_fd = fcntl(a->maps->fds.young, F_DUPFD_CLOEXEC, 0);
	describe_backends(a, &w->census);
	w->census.uses.is_wanted = wants_uses;
	if (w->begun_ms < a->flows->census.list_until_ms)
		describe_list(a, &w->census.list);
	(void)uv_queue_work(a->uv, &w->req, on_work, on_work_done); /* fails without on_work only */
	a->flows->census.running = w;
}

/* Adds the flows of one backend to a sum that starts as known. False: a walk is needed first. */
static bool add_flows(const struct agent *a, const struct own_backend *o, uint32_t max_age_ms,
		      struct flow_count *sum)
{
	const struct census_work *last = a->flows->census.last;
	const struct census_backend *b;

	if (!a->cfg.fwd_socket || !o->has_way)
		return true; /* no packet reaches this backend */
	if (!a->maps->mapw) {
		sum->is_known = false;
		return true;
	}
	if (!last || agent_now_ms(a) - last->begun_ms > max_age_ms)
		return false;
	b = &last->census.backend[DP_TOKEN_SLOT(o->model.token)];
	if (b->token != o->model.token)
		return false; /* added since */
	sum->is_known &= !last->status;
	sum->tcp += b->tcp;
	sum->udp += b->udp;
	return true;
}

/* The longer a backend has had no pods, the rarer are the walks for it. */
void agent_census_find_vacant(struct agent *a)
{
	struct own_backend *o;

	if (!a->cfg.has_kubernetes)
		return;
	TAILQ_FOREACH(o, &a->backends->own, link)
	{
		struct flow_count count = {.is_known = true};
		uint64_t max_age_ms;

		if (!o->no_pods_ms || o->is_vacant)
			continue;
		max_age_ms = MIN((agent_now_ms(a) - o->no_pods_ms) / 2, VACANT_AGE_MAX_MS);
		if (add_flows(a, o, (uint32_t)max_age_ms, &count))
			o->is_vacant = count.is_known && !count.tcp;
		else
			begin_walk(a);
	}
}

/* ---- lists */

/* Adds the slot's hashes that the query wants to the reply, while they fit. `region` is the asker's, or 0 if it is unknown. */
static struct flow_count list_slot(const struct census_list *l, uint32_t slot, uint32_t region,
				   const struct flow_message *query, struct flow_message *r)
{
	const struct census_flow *f = l->flow, *before = NULL;
	struct flow_count count = {.is_known = true};
	size_t i;

	ARRAY_LOWER_BOUND(i, l->count,
			  f[i].slot < slot || (f[i].slot == slot && f[i].hash < query->first_hash));
	for (; i < l->count && f[i].slot == slot && f[i].hash <= query->last_hash; i++) {
		bool is_foreign = region && f[i].region && f[i].region != region;

		if ((is_foreign && query->scope == FLOW_OF_ASKERS_REGION) ||
		    (f[i].is_plain_tcp && !query->has_plain_tcp) ||
		    (query->is_assured_only && !f[i].is_assured))
			continue;
		count.tcp |= is_foreign && f[i].is_assured;
		if (before && before->hash == f[i].hash)
			continue;
		if (r->hash_count < FLOW_QUERY_HASHES_MAX)
			r->hash[r->hash_count++] = f[i].hash;
		before = &f[i];
		count.udp++;
	}
	return count;
}

/* Turns a reply with counts into a list. False: a walk is needed first. */
static bool list_flows(const struct agent *a, const struct node_id *asker,
		       const struct flow_message *query, struct flow_message *r)
{
	const struct route_node *n = agent_world_node(a->world, asker);
	uint32_t region = n ? region_number(n) : 0;
	size_t total = 0;

	for (size_t i = 0; i < r->count_count; i++) {
		uint32_t slot = DP_TOKEN_SLOT(query->token[i]);
		const struct census_list *l;

		/* add_flows() knows the count of a backend without a way, although nothing was counted. */
		if (!r->count[i].is_known || !a->cfg.fwd_socket ||
		    !agent_own_at(a, slot)->has_way || !a->maps->self_written.ready) {
			r->count[i].is_known = false;
			continue;
		}
		l = &a->flows->census.last->census.list;
		if (!l->is_wanted || (query->has_plain_tcp && !l->has_plain_tcp))
			return false;
		r->count[i] = l->is_partial ? (struct flow_count){0}
					    : list_slot(l, slot, region, query, r);
		total += r->count[i].udp;
	}
	if (total > FLOW_QUERY_HASHES_MAX)
		r->hash_count = 0;
	r->is_list = true;
	return true;
}

/* ---- guarded changes */

/* False: a walk is needed first, or the change has yet to arrive. */
static bool count_cut(struct agent *a, const struct flow_message *query, struct flow_cut *cut)
{
	const struct history_entry *e = history_find(&a->ops->history, query->change_id);
	const struct census_work *last = a->flows->census.last;

	if (!a->maps->mapw) {
		cut->is_complete = !a->cfg.fwd_socket;
		return true;
	}
	a->flows->census.uses_until_ms = agent_now_ms(a) + KEEP_LIST_MS;
	if (!e || !last || !last->census.uses.is_wanted ||
	    agent_now_ms(a) - last->begun_ms > query->max_age_ms)
		return false;
	*cut = agent_cut_count(a, e, last->census.uses.by_target);
	cut->is_complete &=
		!last->status && !last->census.uses.is_partial &&
		last->begun_ms + query->max_age_ms <= agent_now_ms(a) + CUT_DELAY_MAX_MS;
	return true;
}

/* ---- drains */

/* The backend's key in "backend/NODE/KEY", and the node's name in that or in "node/NODE". */
static const char *split_drain(const char *drain, char ret_node[MODEL_NAME_MAX])
{
	const char *node = drain + strcspn(drain, "/"), *end;

	node += *node == '/';
	end = node + strcspn(node, "/");
	snprintf(ret_node, MODEL_NAME_MAX, "%.*s", (int)(end - node), node);
	return *end ? end + 1 : NULL;
}

/* "edge/NODE" asks about the node's announcements, and covers no backend. */
static bool is_about_edge(const char *drain)
{
	return !strncmp(drain, "edge/", strlen("edge/"));
}

bool agent_drain_is_in_view(struct agent *a, const char *drain)
{
	const struct route_view *v = &a->world->view;
	char node[MODEL_NAME_MAX];
	const char *key = split_drain(drain, node);
	const struct route_backend *b;
	struct model_backend want;
	struct route_walk walk;

	for (size_t i = 0; !key && i < v->node_count; i++)
		if (!strcmp(v->node[i].node.name, node))
			return is_about_edge(drain) ? v->node[i].is_edge_drained
						    : v->node[i].is_drained;
	if (key && !model_backend_key_parse(key, &want)) {
		route_walk_begin(&walk, a->world->routes, v, want.service);
		while ((b = route_walk_next(&walk)))
			if (b->backend.port == want.port &&
			    ip_equal(&b->backend.addr, &want.addr) &&
			    !strcmp(v->node[b->node_idx].node.name, node))
				return b->backend.is_draining || b->is_overridden;
	}
	/* The summary of another region need not name what is drained. */
	return agent_override_stands(a, drain);
}

static bool are_maps_current(const struct agent *a)
{
	return !a->cfg.fwd_socket || (a->maps->mapw && !agent_is_invalid(a, AGENT_PLAN));
}

static bool applies_drain(struct agent *a, const char *drain)
{
	char node[MODEL_NAME_MAX];
	bool is_of_self = !split_drain(drain, node) && !strcmp(node, a->cfg.self.name);

	return are_maps_current(a) && agent_drain_is_in_view(a, drain) &&
	       !(is_of_self && agent_fwd_is_leaving(a));
}

/* False: a walk is needed first. */
static bool count_drained(struct agent *a, const struct flow_message *query, struct flow_count *sum)
{
	char node[MODEL_NAME_MAX];
	const char *key = split_drain(query->drain, node);
	const struct own_backend *o;

	/* A node that has lost its store learns from the others which backends it has. */
	*sum = (struct flow_count){.is_known = !agent_awaits_own(a)};
	if (strcmp(node, a->cfg.self.name) != 0 || is_about_edge(query->drain))
		return true;
	if (key) {
		o = agent_own_find(a, key);
		return !o || add_flows(a, o, query->max_age_ms, sum);
	}
	TAILQ_FOREACH(o, &a->backends->own, link)
	{
		if (!add_flows(a, o, query->max_age_ms, sum))
			return false;
	}
	return true;
}

static bool hears(const struct route_view *v, const char *id)
{
	char text[AGENT_ID_TEXT];

	for (const struct route_node *n = v->node; n < v->node + v->node_count; n++) {
		agent_id_text(&n->id, text);
		if (!strcmp(text, id))
			return route_node_is_reached(n);
	}
	return false;
}

void agent_flows_reply(struct agent *a, const struct node_id *asker,
		       const struct flow_message *query, struct flow_message *ret_reply)
{
	struct flow_message r = {
		.id = query->id, .is_reply = true, .count_count = query->token_count};

	if (query->read.rights) {
		agent_read_piece(a, asker, query, ret_reply);
		return;
	}
	if (query->change_id) {
		r.change_id = query->change_id;
		r.is_pending = !count_cut(a, query, &r.cut);
	} else if (!strncmp(query->drain, HEARD_PREFIX, strlen(HEARD_PREFIX))) {
		r.has_drain = hears(&a->world->view, query->drain + strlen(HEARD_PREFIX));
	} else if (query->drain[0]) {
		r.count_count = 1;
		r.has_drain = applies_drain(a, query->drain);
		r.is_pending = !count_drained(a, query, &r.count[0]);
	}
	for (size_t i = 0; !query->drain[0] && i < query->token_count && !r.is_pending; i++) {
		const struct own_backend *o = agent_own_at(a, DP_TOKEN_SLOT(query->token[i]));

		r.count[i].is_known = o && o->model.token == query->token[i];
		if (r.count[i].is_known)
			r.is_pending = !add_flows(a, o, query->max_age_ms, &r.count[i]);
	}
	if (query->scope && !query->drain[0]) {
		a->flows->census.list_until_ms = agent_now_ms(a) + KEEP_LIST_MS;
		if (query->has_plain_tcp)
			a->flows->census.tcp_until_ms = a->flows->census.list_until_ms;
		r.is_pending = r.is_pending || !list_flows(a, asker, query, &r);
	}
	if (r.is_pending) {
		r.count_count = 0;
		begin_walk(a);
	}
	*ret_reply = r;
}
