/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include <errno.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/backends/ports.h"
#include "edge/base/log.h"
#include "edge/model/merge.h"

/* Use counts that no map and no record remembers move on by this much with every start, so that tokens given out
 * before a reboot are not given out again soon: 64 starts. */
#define USE_BASE_STEP 16u
#define USE_MASK ((1u << DP_TOKEN_USE_BITS) - 1)

/* ---- tokens */

void agent_backends_open(struct agent *a)
{
	uint64_t base, tag;

	TAILQ_INIT(&a->backends->own);
	TAILQ_INIT(&a->backends->own_awake);
	a->backends->is_recalling = a->cfg.has_lost_records;
	if (store_get_setting(a->store, "token_use_base", &base, UINT64_MAX) || base == UINT64_MAX)
		base = randombytes_uniform(USE_MASK + 1);
	base = (base + USE_BASE_STEP) & USE_MASK;
	/* While the store cannot keep it, each start would compute the same base. */
	if (store_set_setting(a->store, "token_use_base", base))
		base = randombytes_uniform(USE_MASK + 1);
	for (uint32_t i = 0; i < DP_LOCAL_MAX; i++)
		a->backends->slot[i].use_count = (uint16_t)base;
	/* The maps and edgeproxy outlive edged, so a new tag would cost packets until both had it. */
	if (store_get_setting(a->store, "proxy_tag", &tag, 0) || !tag) {
		tag = 1 + randombytes_uniform(UINT32_MAX);
		(void)store_set_setting(a->store, "proxy_tag", tag);
	}
	a->backends->proxy_tag = (uint32_t)tag;
}

int agent_token_new(struct agent *a, uint32_t *ret_token)
{
	struct backends_state *b = a->backends;
	uint64_t now = agent_now_ms(a);

	/* Slot 0 stays free: token 0 is nobody's. */
	for (uint32_t i = 1; i < DP_LOCAL_MAX; i++) {
		uint32_t n = 1 + (b->next_slot + i - 1) % (DP_LOCAL_MAX - 1);
		struct token_slot *s = &b->slot[n];

		if (s->own || s->free_at_ms > now)
			continue;
		b->next_slot = n;
		*ret_token = DP_TOKEN(n, (s->use_count + 1u) & USE_MASK);
		return 0;
	}
	return -ENOSPC;
}

bool agent_tokens_suffice(const struct agent *a, size_t count)
{
	uint64_t now = agent_now_ms(a);

	for (uint32_t i = 1; i < DP_LOCAL_MAX && count; i++)
		count -= !a->backends->slot[i].own && a->backends->slot[i].free_at_ms <= now;
	return !count;
}

/* After the loss of the store, only the maps have the tag that edgeproxy admits. */
static void adopt_proxy_tag(struct agent *a)
{
	uint32_t tag = mapw_proxy_tag(a->backends->mapw);

	if (!tag || tag == a->backends->proxy_tag)
		return;
	a->backends->proxy_tag = tag;
	(void)store_write_setting(a->store, "proxy_tag", tag); /* the next start tries again */
}

/* Pinned maps remember more than the store: use counts of free slots, and slots of backends that are no more. */
void agent_tokens_adopt(struct agent *a)
{
	struct mapw_ops ops = mapw_real_ops(a->backends->mapw);

	adopt_proxy_tag(a);
	for (uint32_t i = 1; i < DP_LOCAL_MAX; i++) {
		struct dp_local local;

		if (mapw_get_local(a->backends->mapw, i, &local))
			break;
		if (a->backends->slot[i].own)
			continue;
		if (local.use_count)
			a->backends->slot[i].use_count = local.use_count & USE_MASK;
		if (local.live) {
			local.live = 0;
			(void)ops.set_local(ops.arg, i, &local); /* the next adoption tries again */
			a->backends->slot[i].free_at_ms = agent_now_ms(a) + AGENT_TOKEN_REUSE_MS;
		}
	}
}

/* ---- the list */

void agent_own_wake(struct own_backend *o)
{
	if (!o->is_awake)
		TAILQ_INSERT_TAIL(&o->agent->backends->own_awake, o, awake);
	o->is_awake = true;
}

void agent_own_unwritten(struct own_backend *o)
{
	o->is_unwritten = true;
	agent_own_wake(o);
}

struct own_backend *agent_own_find(const struct agent *a, const char *key)
{
	struct own_backend *o;

	HASH_FIND_STR(a->backends->own_by_key, key, o);
	return o;
}

bool agent_own_is_host_container(const struct own_backend *o)
{
	return o->model.container.engine && !o->model.container_id && !o->way.ifindex &&
	       !model_is_node_port(&o->model.port_map);
}

struct own_backend *agent_own_at(const struct agent *a, uint32_t slot)
{
	return slot < DP_LOCAL_MAX ? a->backends->slot[slot].own : NULL;
}

const char *agent_own_file(const struct own_backend *o)
{
	return o->file ? o->file : "a file in services.d";
}

/* A VM has no veth device, so its port on the bridge identifies it. */
static uint32_t guest_link(const struct own_backend *o)
{
	return o->container.veth_ifindex ?: o->guest.port_ifindex;
}

static bool are_twins(const struct own_backend *a, const struct own_backend *b)
{
	const struct model_backend *x = &a->model, *y = &b->model;

	return ip_is_v4(&x->addr) != ip_is_v4(&y->addr) && y->intake.max_conns &&
	       x->port == y->port && x->ports.lo == y->ports.lo &&
	       !strcmp(x->service, y->service) && a->way.ifindex == b->way.ifindex &&
	       (!a->way.ifindex || (guest_link(a) && guest_link(a) == guest_link(b)));
}

/* Returns the backend that is the same application in the other family, if both have a limit. */
static struct own_backend *twin_of(const struct own_backend *o)
{
	const struct world *w = o->agent->world;
	const struct route_backend *b;
	struct route_walk walk;

	if (!o->model.intake.max_conns || !w || !w->routes)
		return NULL;
	route_walk_begin(&walk, w->routes, &w->view, o->model.service);
	while ((b = route_walk_next(&walk))) {
		struct own_backend *other = agent_own_at(o->agent, DP_TOKEN_SLOT(b->backend.token));

		if (other && are_twins(o, other))
			return other;
	}
	return NULL;
}

static bool has_its_node_ports(const struct own_backend *o)
{
	const struct model_service *s = agent_service_find(o->agent, o->model.service);

	return o->tie && !o->is_process_gone && !o->are_ports_doubted && s &&
	       !model_backend_ports(&o->model, s).has_overflow;
}

/* A trial must cost a client one flow, and not all that follow it. kube-proxy drops the new flows of pods that are not ready. */
static bool releases_clients(const struct own_backend *o)
{
	return o->is_on_trial ||
	       (model_is_node_port(&o->model.port_map) && o->model.container.is_stopping);
}

static struct dp_local local_of(struct own_backend *o, const struct plan_state *plan)
{
	const struct own_backend *twin = twin_of(o);
	const struct agent *a = o->agent;
	uint8_t family = ip_is_v4(&o->model.addr) ? 4 : 6;
	struct dp_local want = {
		.svc_idx = plan_svc_idx(plan, o->model.service, family, o->model.ports),
		.ifindex = o->way.ifindex,
		.use_count = (uint16_t)DP_TOKEN_USE(o->model.token),
		.backend_idx = plan_backend_idx(plan, &a->self, o->key),
		.health_id = (uint32_t)o->health.changed_unix_ms,
		.releases_clients = releases_clients(o),
		.is_node_port = model_is_node_port(&o->model.port_map),
		.max_conns = o->model.intake.max_conns,
		.max_client_conns = o->model.intake.max_client_conns,
		.twin = twin ? (uint16_t)(1 + DP_TOKEN_SLOT(twin->model.token)) : 0,
	};

	if (o->container.veth_ifindex && o->container.nsid < UINT16_MAX)
		want.netns = (uint16_t)(o->container.nsid + 1);
	memcpy(want.addr, o->model.addr.b, sizeof(want.addr));
	want.live = (o->has_way || o->kept_until_ms) && want.svc_idx &&
		    !(o->is_process_gone && agent_own_is_host_container(o));
	if (want.is_node_port && !has_its_node_ports(o))
		want.live = 0;
	if (want.live && o->model.proxy[0])
		want.live = DP_LIVE_PROXIED;
	return want;
}

/* Where it differs. */
static void write_slot(struct own_backend *o, const struct plan_state *plan)
{
	struct mapw_ops ops = mapw_real_ops(o->agent->backends->mapw);
	struct dp_local want = local_of(o, plan), was = {0};
	uint32_t veth = o->model.container_id ? o->container.veth_ifindex : 0;
	int err = mapw_get_local(o->agent->backends->mapw, DP_TOKEN_SLOT(o->model.token), &was);

	agent_ports_update(o, &was, &want);
	want.veth = want.live ? veth : was.veth; /* never a stranger's device */
	if (!err && memcmp(&want, &was, sizeof(want)) != 0)
		err = ops.set_local(ops.arg, DP_TOKEN_SLOT(o->model.token), &want);
	if (err)
		agent_log("error", "slot_not_written", "backend=%s error=\"%s\"", o->key,
			  strerror(-err));
	else
		o->is_live = want.live;
	o->is_unwritten = err || !want.backend_idx; /* its place in the maps may still come */
	if (o->is_unwritten || o->has_check_moved || o->health.fault)
		agent_own_wake(o);
}

/* After a failure, the next write of the slot tries again. */
void agent_local_stop(struct own_backend *o)
{
	struct mapw *mapw = o->agent->backends->mapw;
	uint32_t slot = DP_TOKEN_SLOT(o->model.token);
	struct dp_local local;

	if (!mapw || mapw_get_local(mapw, slot, &local))
		return;
	local.live = 0;
	(void)mapw_real_ops(mapw).set_local(mapw_real_ops(mapw).arg, slot, &local);
}

void agent_local_write(struct own_backend *o, const struct plan_state *plan)
{
	struct own_backend *twin = twin_of(o);

	write_slot(o, plan);
	if (twin)
		write_slot(twin, plan);
}

/* Before edges can know of it. */
void agent_locals_write(struct agent *a, const struct plan_state *plan, bool is_whole)
{
	struct own_backend *o;

	if (is_whole) {
		TAILQ_FOREACH(o, &a->backends->own, link)
		agent_local_write(o, plan);
		return;
	}
	TAILQ_FOREACH(o, &a->backends->own_awake, awake)
	if (o->is_unwritten)
		agent_local_write(o, plan);
}

int agent_own_put(struct agent *a, const struct own_backend *own, const struct record *from,
		  bool is_urgent)
{
	uint8_t buf[RECORD_VALUE_MAX], merged[RECORD_VALUE_MAX];
	int len = model_backend_encode(&own->model, buf, sizeof(buf));

	if (len >= 0)
		len = model_merge(MODEL_KIND_BACKEND,
				  (struct model_bytes){from->value, from->value_len},
				  (struct model_bytes){buf, (size_t)len}, merged);
	return agent_put(a, MODEL_KIND_BACKEND, own->key, merged, len, is_urgent);
}

int agent_own_save(const struct own_backend *o)
{
	struct agent *a = o->agent;
	struct record r;

	if (!gossip_core_get_record(a->core, &a->self, MODEL_KIND_BACKEND, o->key, &r))
		return -ENOENT;
	return agent_own_put(a, o, &r, false);
}
