/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What dp_filter, dp_quic and dp_distant should hold, against what they hold. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/maps/maps.h"
#include "edge/plan/prefix_list.h"
#include "edge/route/quic_id.h"

void agent_key_sets_forget(struct agent *a)
{
	struct agent_key_sets *k = &a->maps->key_sets;

	mapset_clear(&k->filters);
	mapset_clear(&k->quic);
	mapset_clear(&k->distant);
	k->is_read = false;
	k->filter_text[0] = k->quic_text[0] = 0;
}

const char *agent_key_sets_text(const struct agent *a)
{
	const struct agent_key_sets *k = &a->maps->key_sets;

	return k->filter_text[0] ? k->filter_text : k->quic_text;
}

/* A process that goes on from filled maps, and one that failed to write them. */
static int read_back(struct agent *a, struct err *e)
{
	struct agent_key_sets *k = &a->maps->key_sets;
	int err;

	if (k->is_read)
		return 0;
	mapset_clear(&k->filters);
	mapset_clear(&k->quic);
	mapset_clear(&k->distant);
	err = mapw_set_read(a->maps->mapw, MAPW_FILTER, &k->filters, &k->filter_room, e);
	if (!err)
		err = mapw_set_read(a->maps->mapw, MAPW_QUIC, &k->quic, &k->quic_room, e);
	if (!err)
		err = mapw_set_read(a->maps->mapw, MAPW_DISTANT, &k->distant, &k->distant_room, e);
	if (err)
		return err;
	k->is_read = true;
	agent_invalidate(a, AGENT_FILTERS, AGENT_LAZY);
	return 0;
}

/* -E2BIG: nothing was touched, and the next try would say the same until something changes. */
static void done(struct agent *a, int err, const struct err *e, char text[AGENT_TEXT_MAX])
{
	snprintf(text, AGENT_TEXT_MAX, "%s", err ? e->text : "");
	if (!err || err == -E2BIG)
		return;
	a->maps->key_sets.is_read = false;
	agent_invalidate(a, AGENT_ROUTES, AGENT_NEXT_TICK);
}

/* ---- prefix lists */

static int wanted_filters(const struct agent *a, struct mapset *want, bool *ret_has_global)
{
	int err = 0;

	*ret_has_global = false;
	for (const struct fact *f = a->view->facts; f && !err; f = f->hh.next) {
		const struct model_filter *m = &f->u->filter;

		if (!agent_fact_is_filter(f))
			continue;
		*ret_has_global |= !m->service[0];
		err = filter_add(want, m->service[0] ? plan_svc_id(m->service) : 0, &m->prefix,
				 m->verb);
	}
	return err ? err : filter_finish(want);
}

static int write_filters(struct agent *a, struct err *e)
{
	struct mapset want = {.key_bytes = sizeof(struct dp_filter_key)};
	struct mapset_ops ops;
	bool has_global;
	int err = read_back(a, e);

	if (err || !agent_is_invalid(a, AGENT_FILTERS))
		return err;
	ops = mapw_set_ops(a->maps->mapw, MAPW_FILTER);
	err = wanted_filters(a, &want, &has_global);
	err = err ? err_set(e, err, "filters: out of memory")
		  : mapset_apply(&a->maps->key_sets.filters, &want, a->maps->key_sets.filter_room,
				 &ops, e);
	mapset_clear(&want);
	if (err)
		return err;
	mapw_set_flag(a->maps->mapw, DP_CTL_FILTER, has_global);
	agent_validate(a, AGENT_FILTERS);
	return 0;
}

void agent_key_sets_filters(struct agent *a)
{
	struct err e = {0};
	int err = write_filters(a, &e);

	done(a, err, &e, a->maps->key_sets.filter_text);
}

/* ---- server ids */

/* Backends of services with quic=on; returns how many. */
static size_t list_quic(const struct world *w, size_t *ret_idx)
{
	const struct route_backend *b;
	struct route_walk walk;
	size_t count = 0;

	for (size_t i = 0; i < w->view.service_count; i++) {
		if (!w->service[i].policy.is_quic)
			continue;
		route_walk_begin(&walk, w->routes, &w->view, w->service[i].name);
		while ((b = route_walk_next(&walk)))
			ret_idx[count++] = (size_t)(b - w->backend);
	}
	return count;
}

/* Backends that are draining keep their connections; one that is down has a word that says so. */
static int wanted_quic(const struct agent *a, struct mapset *want)
{
	const struct route_view *v = &a->world->view;
	uint32_t *id = malloc((v->backend_count + 1) * sizeof(*id));
	size_t *of = malloc((v->backend_count + 1) * sizeof(*of));
	size_t count = of ? list_quic(a->world, of) : 0;
	int err = id && of ? quic_ids_of(v, of, count, id) : -ENOMEM;

	for (size_t i = 0; i < count && !err; i++) {
		const struct route_backend *b = &v->backend[of[i]];
		struct dp_quic_key key = {.server_id = id[of[i]],
					  .family = ip_is_v4(&b->backend.addr) ? 4 : 6};
		char text[MODEL_KEY_MAX];
		uint32_t idx;

		if (!key.server_id)
			continue;
		idx = plan_backend_idx(a->maps->plan, &v->node[b->node_idx].id,
				       route_backend_key(b, text));
		key.svc_id = plan_svc_id(b->backend.service);
		if (idx)
			err = mapset_add(want, &key, idx);
	}
	free(of);
	free(id);
	mapset_sort(want);
	return err;
}

static int write_quic(struct agent *a, struct err *e)
{
	struct mapset want = {.key_bytes = sizeof(struct dp_quic_key)};
	struct mapset_ops ops = mapw_set_ops(a->maps->mapw, MAPW_QUIC);
	int err = read_back(a, e);

	if (!err && wanted_quic(a, &want))
		err = err_set(e, -ENOMEM, "server ids: out of memory");
	if (!err)
		err = mapset_apply(&a->maps->key_sets.quic, &want, a->maps->key_sets.quic_room,
				   &ops, e);
	mapset_clear(&want);
	return err;
}

void agent_key_sets_quic(struct agent *a, bool is_whole)
{
	struct agent_key_sets *k = &a->maps->key_sets;
	struct err e = {0};
	int err;

	if (!is_whole && !agent_is_invalid(a, AGENT_QUIC_IDS) && k->is_read && !k->quic_text[0])
		return;
	agent_validate(a, AGENT_QUIC_IDS);
	err = write_quic(a, &e);
	done(a, err, &e, k->quic_text);
}

/* ---- distant flows */

struct distant_sets { /* of nodes, by service index */
	uint32_t kept[DP_SVC_MAX], listed[DP_SVC_MAX];
};

/* Adds the map's entries that stay to `flows`. A flow that several nodes have listed becomes one entry. */
static int wanted_distant(const struct mapset *have, struct mapset *flows,
			  struct distant_sets *sets, struct mapset *want)
{
	struct agent_distant_flow f;
	int err = 0;

	for (size_t i = 0; i < have->count && !err; i++) {
		memcpy(&f.key, mapset_key(have, i), sizeof(f.key));
		f.nodes = mapset_value(have, i);
		if (f.nodes & sets->kept[f.key.svc_idx % DP_SVC_MAX])
			err = mapset_add(flows, &f, 0);
	}
	mapset_sort(flows);
	for (size_t i = 0; i < flows->count && !err; i++) {
		size_t last = want->count - 1;

		memcpy(&f, mapset_key(flows, i), sizeof(f));
		sets->listed[f.key.svc_idx % DP_SVC_MAX] |= f.nodes;
		if (want->count && !memcmp(mapset_key(want, last), &f.key, sizeof(f.key)))
			mapset_set(want, last, mapset_value(want, last) | f.nodes);
		else
			err = mapset_add(want, &f.key, f.nodes);
	}
	return err;
}

/* After a failure, the rows keep their owners, and the plan asks again. */
void agent_key_sets_distant(struct agent *a, struct mapset *flows,
			    const uint32_t unlisted[DP_SVC_MAX])
{
	struct mapset want = {.key_bytes = sizeof(struct dp_distant_key)};
	struct mapset_ops ops = mapw_set_ops(a->maps->mapw, MAPW_DISTANT);
	struct agent_key_sets *k = &a->maps->key_sets;
	struct distant_sets *sets = calloc(1, sizeof(*sets));
	struct err e = {0};
	int err = sets ? read_back(a, &e) : -ENOMEM;

	if (!err) {
		plan_distant_kept(a->maps->plan, unlisted, sets->kept);
		err = wanted_distant(&k->distant, flows, sets, &want)
			      ?: mapset_apply(&k->distant, &want, k->distant_room, &ops, &e);
	}
	if (err && err != -E2BIG)
		k->is_read = false;
	if (!err && plan_distant_answer(a->maps->plan, sets->listed, unlisted))
		agent_invalidate(a, AGENT_ROUTES, AGENT_SOON);
	mapset_clear(&want);
	free(sets);
}
