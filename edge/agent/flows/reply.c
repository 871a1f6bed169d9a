/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Replies to queries for flow counts and drains. The flow table is walked on demand, in a thread of libuv's pool. */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "bpf/abi/dp_hash.h"
#include "edge/agent/flows/internal.h"
#include "edge/base/log.h"
#include "edge/maps/flow_census.h"
#include "gossip/base/hash.h"

/* After a walk the next one waits so many times its processor time: however often nodes ask, walks take a fifth of a core. */
#define PAUSE_FACTOR 4

struct census_work {
	uv_work_t req;
	struct agent *agent; /* NULL: closed meanwhile */
	uint64_t begun_ms, cpu_ms;
	int status;
	struct flow_census census;
};

void agent_census_close(struct agent *a)
{
	if (a->flows->census.running)
		a->flows->census.running->agent = NULL;
	free(a->flows->census.last);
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
		free(w);
		return;
	}
	if (w->status && !(c->last && c->last->status == w->status))
		agent_log("warn", "flows_not_counted", "error=\"%s\"", strerror(-w->status));
	free(c->last);
	c->last = w;
	c->running = NULL;
	c->next_ms = agent_now_ms(w->agent) + PAUSE_FACTOR * w->cpu_ms;
}

static void describe_backends(struct agent *a, struct flow_census *census)
{
	const struct census_work *last = a->flows->census.last;
	bool is_node_drained = agent_node_is_drained(a, &a->cfg.self);
	const struct own_backend *o;

	TAILQ_FOREACH(o, &a->backends->own, link)
	{
		const union fact_value *v =
			agent_fact_find(a, NULL, MODEL_KIND_SERVICE, o->model.service);
		uint32_t slot = DP_TOKEN_SLOT(o->model.token);
		const struct census_backend *before = last ? &last->census.backend[slot] : NULL;

		census->backend[slot] = (struct census_backend){
			.addr = o->model.addr,
			.token = o->model.token,
			.udp_idle_s = v ? v->service.policy.udp_idle_s : 0,
			.tcp_idle_s = v ? v->service.policy.tcp_idle_s : 0,
			.is_on_host = o->has_way && !o->way.ifindex,
			.is_drained = is_node_drained || o->model.is_draining ||
				      agent_backend_is_drained(a, &a->cfg.self, o->key),
			.has_sockets =
				before && before->token == o->model.token && before->has_sockets};
	}
}

/* A node's region as a member of a Bloom filter. */
static uint32_t region_bits(const struct route_node *n)
{
	return dp_former_bits(
		(uint32_t)hash_end(hash_add(HASH_INIT, n->node.region, strlen(n->node.region))));
}

static void describe_edges(const struct agent *a, struct flow_census *census)
{
	const struct route_view *v = &a->world->view;

	for (size_t i = 0; a->maps->plan && i < v->node_count; i++)
		census->edge_bits[plan_node_idx(a->maps->plan, &v->node[i].id) % DP_NODE_MAX] =
			region_bits(&v->node[i]);
	census->edge_bits[0] = 0;
}

/* If this fails, the query's next repetition tries again. */
static void begin_walk(struct agent *a)
{
	struct census_work *w;
	struct flow_fill fill;

	if (a->flows->census.running || agent_now_ms(a) < a->flows->census.next_ms)
		return;
	if (!flow_fill_read(&a->maps->fds, &fill) && fill.is_moving)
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
	describe_edges(a, &w->census);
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

/* For a backend whose count add_flows() has found to be known. */
static enum flow_vacancy vacancy_of(const struct agent *a, const struct own_backend *o,
				    const struct node_id *asker)
{
	const struct route_node *n = agent_world_node(a->world, asker);
	uint32_t entered;

	if (!a->cfg.fwd_socket || !o->has_way)
		return FLOW_OCCUPIED; /* nothing was counted */
	entered = a->flows->census.last->census.backend[DP_TOKEN_SLOT(o->model.token)].entered;
	if (!entered)
		return FLOW_VACANT;
	return n && (region_bits(n) & ~entered) ? FLOW_VACANT_FOR_ASKER : FLOW_OCCUPIED;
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

	if (!strncmp(query->drain, HEARD_PREFIX, strlen(HEARD_PREFIX))) {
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
		if (r.count[i].is_known && !r.is_pending)
			r.count[i].vacancy = vacancy_of(a, o, asker);
	}
	if (r.is_pending) {
		r.count_count = 0;
		begin_walk(a);
	}
	*ret_reply = r;
}
