/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The world made from facts and members: what routes are computed from. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/view/view.h"

#define ROOM_MIN 64 /* backends */

static int cmp_service(const void *x, const void *y)
{
	const struct model_service *a = x, *b = y;

	return strcmp(a->name, b->name);
}

/* Backend facts in order of (service, node, key), before they become view entries. */
static int cmp_backend_fact(const void *x, const void *y)
{
	const struct rblob *a = (*(struct fact *const *)x)->blob;
	const struct rblob *b = (*(struct fact *const *)y)->blob;
	size_t a_len = strcspn(a->id.key, "/"), b_len = strcspn(b->id.key, "/");
	int c = memcmp(a->id.key, b->id.key, a_len < b_len ? a_len : b_len);

	if (!c)
		c = (int)a_len - (int)b_len;
	if (!c)
		c = node_id_cmp(&a->id.writer, &b->id.writer);
	return c ? c : strcmp(a->id.key, b->id.key);
}

struct route_node *agent_world_node(const struct world *w, const struct node_id *id)
{
	struct route_node probe = {.id = *id};

	return w ? bsearch(&probe, w->node, w->view.node_count, sizeof(probe), node_id_first_cmp)
		 : NULL;
}

void agent_fill_node(const struct agent *a, const struct gossip_member *m, struct route_node *n)
{
	const union fact_value *v = agent_fact_find(a, &m->id, MODEL_KIND_NODE, "node");

	*n = (struct route_node){.id = m->id, .state = m->state, .is_removed = m->is_removed};
	if (v) {
		n->node = v->node;
		if (m->is_self) /* the newest record may not be applied yet */
			n->node.share = a->cfg.self.share;
		/* The record may be of its last life. This node plans for the maps that it is about to fill. */
		n->node.has_forwarder &= m->has_forwarder || m->is_self;
		return;
	}
	/* Not heard yet: what membership knows of it. */
	snprintf(n->node.name, sizeof(n->node.name), "%s", m->name);
	snprintf(n->node.region, sizeof(n->node.region), "%s", m->region);
	memcpy(n->node.mesh_addr.b, m->addr.ip, sizeof(n->node.mesh_addr.b));
	n->node.has_forwarder = m->has_forwarder;
	n->node.ephemeral_s = m->tenure ? MODEL_EPHEMERAL_S : 0;
}

static void mark_drained(struct agent *a, struct world *w)
{
	for (size_t i = 0; i < w->view.node_count; i++) {
		struct route_node *n = &w->node[i];

		n->is_drained = agent_node_is_drained(a, &n->node);
		n->is_edge_drained = agent_edge_is_drained(a, AGENT_DRAIN_NODE, n->node.name) ||
				     agent_edge_is_drained(a, AGENT_DRAIN_REGION, n->node.region);
	}
}

static void hold_value(struct world *w, size_t backend_idx, struct rblob *blob)
{
	rblob_put(w->blob[backend_idx]);
	w->blob[backend_idx] = ref_get(blob);
	w->backend[backend_idx].value = rblob_value(blob);
	w->backend[backend_idx].value_len = blob->value_len;
}

void agent_world_reshare(struct world *w, const struct fact *f, const struct rblob *old)
{
	if (w && f->at && f->at <= w->view.backend_count && w->blob[f->at - 1] == old)
		hold_value(w, f->at - 1, f->blob);
}

/* The health is the backend's own account, or that of other nodes if its node is headless. */
void agent_fill_backend(struct agent *a, struct world *w, size_t backend_idx)
{
	struct route_backend *b = &w->backend[backend_idx];
	const struct fact *f = w->fact[backend_idx];
	const struct route_node *n = &w->node[b->node_idx];
	struct model_backend model = agent_fact_backend(f);
	struct model_health own = agent_health_find(a, &f->blob->id.writer, f->blob->id.key);
	struct model_health health = own;

	hold_value(w, backend_idx, f->blob);
	b->backend = model_brief_of(&model);
	b->is_overridden =
		w->has_overrides &&
		(n->is_drained || agent_backend_is_drained(a, &n->node, f->blob->id.key));
	agent_peer_checks_apply(a, w->node, w->view.node_count, n, f->blob->id.key, &health);
	w->health[backend_idx] = agent_health_brief_of(&health);
	b->health = (enum model_health_state)health.state;
	b->is_gone = own.cause == MODEL_CAUSE_GONE && b->health == MODEL_HEALTH_FAILING;
	b->is_faulty = health.comparison.is_faulty;
	b->share_pct = health.share_pct;
	b->yield_pct = health.comparison.yield_pct;
	b->load = own.load;
	w->may_have_doubts |= health.comparison.is_doubted || health.cause == MODEL_CAUSE_SILENT;
}

void agent_place_backend(struct agent *a, struct world *w, struct fact *f,
			 const struct route_node *n)
{
	struct route_backend *b = &w->backend[w->view.backend_count];

	*b = (struct route_backend){.node_idx = (size_t)(n - w->node)};
	w->fact[w->view.backend_count] = f;
	w->blob[w->view.backend_count] = NULL;
	w->is_ordered = false;
	agent_fill_backend(a, w, w->view.backend_count);
	if (b->backend.is_outbound && !node_id_cmp(&n->id, &a->self))
		w->has_outbound = w->needs_blocks = true;
	f->at = ++w->view.backend_count;
}

static void fill_backends(struct agent *a, struct world *w, struct fact **fact, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		const struct route_node *n = agent_world_node(w, &fact[i]->blob->id.writer);

		fact[i]->at = 0;
		if (n) /* else it is not a member (yet): the member event comes back here */
			agent_place_backend(a, w, fact[i], n);
	}
}

size_t agent_service_at(const struct world *w, const char *name)
{
	struct model_service probe;
	const struct model_service *s;

	snprintf(probe.name, sizeof(probe.name), "%s", name);
	s = bsearch(&probe, w->service, w->view.service_count, sizeof(probe), cmp_service);
	return s ? (size_t)(s - w->service) : SIZE_MAX;
}

/* Which services have prefixes of their own. */
static void mark_filters(const struct agent *a, struct world *w)
{
	for (const struct fact *f = a->view->facts; f; f = f->hh.next) {
		size_t s;

		if (!agent_fact_is_filter(f) || !f->u->filter.service[0])
			continue;
		s = agent_service_at(w, f->u->filter.service);
		if (s < w->view.service_count)
			w->has_filter[s] = true;
	}
}

static size_t count_facts(const struct agent *a, uint8_t kind)
{
	size_t count = 0;

	for (const struct fact *f = *agent_fact_table(a, kind); f; f = f->hh.next)
		count += f->blob->id.kind == kind;
	return count;
}

int agent_world_build(struct agent *a, struct world **ret_world)
{
	const struct world_source *more = a->view->summaries;
	struct world *w = calloc(1, sizeof(*w));
	size_t members = gossip_core_member_count(a->core), services, backends, n = 0;
	size_t nodes = members, own;
	struct fact **fact = NULL;
	int err = -ENOMEM;

	if (!w)
		return -ENOMEM;
	services = count_facts(a, MODEL_KIND_SERVICE);
	w->has_overrides = count_facts(a, MODEL_KIND_OVERRIDE);
	own = count_facts(a, MODEL_KIND_BACKEND);
	own += own / 8 + ROOM_MIN; /* for those that come */
	backends = own;
	if (more)
		more->count(a, &nodes, &backends);
	w->backend_room = backends;
	w->node = calloc(nodes + 1, sizeof(*w->node));
	w->service = calloc(services + 1, sizeof(*w->service));
	w->backend = calloc(backends + 1, sizeof(*w->backend));
	w->health = calloc(backends + 1, sizeof(*w->health));
	w->blob = calloc(backends + 1, sizeof(struct rblob *));
	w->order = calloc(backends + 1, sizeof(*w->order));
	w->has_filter = calloc(services + 1, sizeof(*w->has_filter));
	w->fact = calloc(own + 1, sizeof(struct fact *));
	fact = calloc(own + 1, sizeof(struct fact *));
	if (agent_moves_new(w) || agent_touched_new(&w->touched_node, nodes) ||
	    agent_touched_new(&w->touched_service, services) ||
	    agent_touched_new(&w->touched_backend, backends))
		goto out;
	if (!w->fact || !w->node || !w->service || !w->backend || !w->health || !w->has_filter ||
	    !w->blob || !w->order || !fact)
		goto out;
	for (size_t i = 0; i < members; i++) {
		struct gossip_member m;

		gossip_core_member_at(a->core, i, &m);
		agent_fill_node(a, &m, &w->node[i]);
	}
	qsort(w->node, members, sizeof(*w->node), node_id_first_cmp);
	w->view.node_count = more ? more->add_nodes(a, w->node, members) : members;
	for (struct route_node *at = w->node; at < w->node + w->view.node_count; at++)
		agent_note_reach(a, agent_world_node(a->world, &at->id), at);
	for (struct fact *f = a->view->facts; f; f = f->hh.next)
		if (f->blob->id.kind == MODEL_KIND_SERVICE)
			w->service[w->view.service_count++] = f->u->service;
	for (struct fact *f = a->view->backend_facts; f; f = f->hh.next)
		if (f->blob->id.kind == MODEL_KIND_BACKEND)
			fact[n++] = f;
	qsort(w->service, services, sizeof(*w->service), cmp_service);
	qsort(fact, n, sizeof(struct fact *), cmp_backend_fact);
	if (w->has_overrides)
		mark_drained(a, w);
	fill_backends(a, w, fact, n);
	err = more ? more->add_backends(a, w) : 0;
	if (err)
		goto out;
	mark_filters(a, w);
	w->view.has_filter = w->has_filter;
	w->view.node = w->node;
	w->view.service = w->service;
	w->view.backend = w->backend;
	memcpy(w->view.region, a->cfg.self.region, sizeof(w->view.region));
	w->view.self = a->self;
	agent_region_order(a, &w->view);
	agent_gray(a, w);
	(void)agent_cut_off_update(a, &w->view);
	err = agent_vips_judge(a, w);
	if (!err)
		err = route_compute_from(&w->view, a->world ? a->world->routes : NULL, &w->routes);
out:
	free(fact);
	if (err)
		agent_world_free(w);
	else
		*ret_world = w;
	return err;
}

const size_t *agent_backend_order(struct agent *a)
{
	struct world *w = a->world;

	if (w->is_ordered)
		return w->order;
	for (size_t i = 0; i < w->view.backend_count; i++)
		w->order[i] = i;
	qsort_r(w->order, w->view.backend_count, sizeof(*w->order), route_backend_cmp, &w->view);
	w->is_ordered = true;
	return w->order;
}

int agent_world_renew(struct agent *a)
{
	struct world *w;
	int err;

	/* Until the new world stands, facts point into it. */
	agent_invalidate(a, AGENT_WORLD | AGENT_PLAN | AGENT_FILTER_PROBLEMS, AGENT_LAZY);
	err = agent_world_build(a, &w);
	if (err)
		return err;
	agent_gray_log(a->world, w);
	agent_world_free(a->world);
	a->world = w;
	a->known = &w->view;
	agent_validate(a, AGENT_WORLD | AGENT_MEMBERS | AGENT_VERDICTS);
	return 0;
}

void agent_world_free(struct world *w)
{
	if (!w)
		return;
	route_free(w->routes);
	for (size_t i = 0; i < w->view.backend_count; i++)
		rblob_put(w->blob[i]);
	free(w->node);
	free(w->service);
	free(w->backend);
	free(w->health);
	free(w->blob);
	free(w->order);
	free(w->capacity);
	free(w->vip);
	free(w->has_filter);
	free(w->fact);
	free(w->moves);
	agent_touched_free(&w->touched_node);
	agent_touched_free(&w->touched_backend);
	agent_touched_free(&w->touched_service);
	free(w);
}
