/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* stats: the forwarder's counters, summed over CPUs, and gossip's. With a service: its own, and the reasons of all.
 *
 * {now_ms: for rates, is_forwarding: the maps are at hand, text: why not, or "",
 *  reasons:  [{name, meaning, is_drop, packets}]              in the order of bpf/abi/dp_reasons.h
 *  services: [{service, family: 4 | 6, packets, bytes, mesh_packets, mesh_bytes}]   where backends take parts of its
 *            ports, also parts: [{ports: "LO-HI", or null: the others, packets, bytes}]
 *  backends: [{spec, packets, replies, bytes}]
 *  gossip:   {counter: n}, loop: {counter: n}}                gossip/gossip.h GOSSIP_COUNTERS, gossip/transport/loop.h
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "cmd/control/internal.h"
#include "edge/plan/plan.h"

void ctl_put_gossip_counters(const struct ctl_look *l, struct ctl_out *o)
{
	struct gossip_counters c = {0};
	struct gossip_loop_counters lc = {0};

	gossip_core_counters(l->cfg->core, &c);
	gossip_loop_counters(l->cfg->loop, &lc);
	ctl_key_map(o, "gossip");
#define PUT_COUNTER(name, what) ctl_key_uint(o, #name, c.name);
	GOSSIP_COUNTERS(PUT_COUNTER)
#undef PUT_COUNTER
	ctl_end(o);
	ctl_key_map(o, "loop");
	ctl_key_uint(o, "unsealed", lc.unsealed);
	ctl_key_uint(o, "other_key", lc.other_key);
	ctl_key_uint(o, "other_version", lc.other_version);
	ctl_key_uint(o, "malformed", lc.malformed);
	ctl_key_uint(o, "clear_refused", lc.clear_refused);
	ctl_key_uint(o, "replayed", lc.replayed);
	ctl_key_uint(o, "send_errors", lc.send_errors);
	ctl_key_uint(o, "stream_drops", lc.stream_drops);
	ctl_key_uint(o, "lag_ms_max", lc.lag_ms_max);
	ctl_key_uint(o, "lag_ms", lc.lag_ms);
	ctl_key_uint(o, "bytes_in_s", lc.bytes_in_s);
	ctl_key_uint(o, "bytes_out_s", lc.bytes_out_s);
	ctl_end(o);
}

static void put_reasons(const struct stats_reason *r, size_t count, struct ctl_out *o)
{
	ctl_key_array(o, "reasons");
	for (size_t i = 0; i < count; i++) {
		ctl_map(o);
		ctl_key_text(o, "name", r[i].name);
		ctl_key_text(o, "meaning", r[i].meaning);
		ctl_key_bool(o, "is_drop", r[i].is_drop);
		ctl_key_uint(o, "packets", r[i].packets);
		ctl_end(o);
	}
	ctl_end(o);
}

static void put_stat(const struct dp_service_stat *s, struct ctl_out *o)
{
	ctl_key_uint(o, "packets", s->packets);
	ctl_key_uint(o, "bytes", s->bytes);
	ctl_key_uint(o, "mesh_packets", s->mesh_packets);
	ctl_key_uint(o, "mesh_bytes", s->mesh_bytes);
}

static bool entry_stat(const struct ctl_look *l, const char *name, const struct route_entry *e,
		       struct dp_service_stat *ret_stat)
{
	uint32_t idx = plan_svc_idx(l->v.plan, name, e->family, e->part);

	return idx && !stats_svc(l->v.fds, idx, ret_stat);
}

/* Of a service in one family: the whole and its parts. False: none of them is counted. */
static bool sum_entries(const struct ctl_look *l, const char *name, const struct route_entry *e,
			size_t count, struct dp_service_stat *ret_sum)
{
	struct dp_service_stat sum = {0}, s;
	bool is_counted = false;

	for (size_t i = 0; i < count; i++) {
		if (!entry_stat(l, name, &e[i], &s))
			continue;
		sum.packets += s.packets;
		sum.bytes += s.bytes;
		sum.mesh_packets += s.mesh_packets;
		sum.mesh_bytes += s.mesh_bytes;
		is_counted = true;
	}
	*ret_sum = sum;
	return is_counted;
}

/* A part's counter ends with its last backend, and with it the sum falls: who needs counters that don't takes these. */
static void put_parts(const struct ctl_look *l, const char *name, const struct route_entry *e,
		      size_t count, struct ctl_out *o)
{
	struct dp_service_stat s;
	char ports[16];

	ctl_key_array(o, "parts");
	for (size_t i = 0; i < count; i++) {
		if (!entry_stat(l, name, &e[i], &s))
			continue;
		snprintf(ports, sizeof(ports), "%u-%u", e[i].part.lo, e[i].part.hi);
		ctl_map(o);
		ctl_key_text(o, "ports", e[i].part.lo ? ports : NULL);
		put_stat(&s, o);
		ctl_end(o);
	}
	ctl_end(o);
}

static void put_services(const struct ctl_look *l, const char *only, size_t limit, bool has_maps,
			 struct ctl_out *o)
{
	const struct route_plan *r = l->v.routes;

	ctl_key_array(o, "services");
	for (size_t i = 0, next; has_maps && r && i < r->entry_count; i = next) {
		const char *name = l->v.view->service[r->entry[i].service_idx].name;
		struct dp_service_stat s;

		next = i + 1;
		while (next < r->entry_count &&
		       r->entry[next].service_idx == r->entry[i].service_idx &&
		       r->entry[next].family == r->entry[i].family)
			next++;
		if (r->entry[i].service_idx >= limit || (only && strcmp(only, name)))
			continue;
		if (!sum_entries(l, name, r->entry + i, next - i, &s))
			continue; /* not in the maps yet */
		ctl_map(o);
		ctl_key_text(o, "service", name);
		ctl_key_uint(o, "family", r->entry[i].family);
		put_stat(&s, o);
		if (next - i > 1)
			put_parts(l, name, r->entry + i, next - i, o);
		ctl_put_service_outcomes(l, name, o);
		ctl_end(o);
	}
	ctl_end(o);
}

static void put_backends(const struct ctl_look *l, const char *only, bool has_maps,
			 struct ctl_out *o)
{
	const struct route_view *v = l->v.view;

	ctl_key_array(o, "backends");
	for (size_t i = 0; has_maps && i < v->backend_count; i++) {
		const struct route_backend *b = &v->backend[l->by_service[i]];
		char key[MODEL_KEY_MAX], spec[CTL_SPEC_MAX];
		struct dp_stat s;
		uint32_t idx;

		if (l->use[l->by_service[i]].is_left_out ||
		    (only && strcmp(only, b->backend.service) != 0))
			continue;
		idx = plan_backend_idx(l->v.plan, &v->node[b->node_idx].id,
				       route_backend_key(b, key));
		if (!idx || stats_backend(l->v.fds, idx, &s))
			continue;
		ctl_map(o);
		ctl_key_text(o, "spec", route_backend_spec(v, l->by_service[i], spec));
		ctl_key_uint(o, "replies", s.replies);
		ctl_key_uint(o, "packets", s.packets);
		ctl_key_uint(o, "bytes", s.bytes);
		ctl_put_backend_outcomes(l, b, o);
		ctl_end(o);
	}
	ctl_end(o);
}

int ctl_stats(const struct ctl_look *l, const struct ctl_args *a, struct ctl_out *o, struct err *e)
{
	struct stats_reason reason[DP_REASON_COUNT];
	bool has_maps = l->v.fds && l->v.plan;
	const char *text = has_maps ? "" : l->v.fwd_text ? l->v.fwd_text : "no forwarder";
	const char *only = a->has & CTL_BIT(service) ? a->service : NULL;
	int rc = 0;

	if (only && !ctl_find_service(l->v.view, only, &(size_t){0}))
		return err_set(e, -ENOENT, "there is no service %s; see edgectl service list",
			       only);
	if (has_maps)
		rc = stats_reasons(l->v.fds, reason);
	if (rc) {
		has_maps = false;
		text = strerror(-rc);
	}
	ctl_key_uint(o, "now_ms", l->now_ms);
	ctl_key_bool(o, "is_forwarding", has_maps);
	ctl_key_text(o, "text", text);
	put_reasons(reason, has_maps ? DP_REASON_COUNT : 0, o);
	ctl_look_limit(l, a, a->limit);
	put_services(l, only, ctl_look_service_limit(l, a), has_maps, o);
	put_backends(l, only, has_maps, o);
	ctl_put_gossip_counters(l, o);
	return 0;
}
