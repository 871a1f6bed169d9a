/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* service.list, backend.list and route.show. docs/reference/json.md describes their results. */
#include <errno.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/control/shares.h"
#include "edge/health/containers.h"
#include "edge/model/share.h"
#include "edge/plan/plan.h"
#include "edge/route/outbound.h"
#include "edge/route/problems.h"
#include "edge/route/quic_id.h"

/* ---- services */

static void put_vips(const struct model_service *s, uint8_t family, struct ctl_out *o)
{
	char text[IP_TEXT_MAX];

	ctl_key_array(o, "vips");
	for (size_t i = 0; i < s->vip_count; i++) {
		if (family && (family == 4) != ip_is_v4(&s->vip[i]))
			continue;
		ctl_text(o, model_vip_text(&s->vip[i], text));
	}
	ctl_end(o);
}

static void put_ports(const struct model_port *port, size_t count, bool is_map, struct ctl_out *o)
{
	char text[24];

	ctl_key_array(o, is_map ? "port_map" : "ports");
	for (const struct model_port *p = port; p < port + count; p++)
		ctl_text(o, is_map ? model_mapping_text(p, text) : model_port_text(p, text));
	ctl_end(o);
}

struct region_sum {
	const char *region;
	uint32_t usable, backends;
};

/* Per region, in order of appearance; regions beyond the table count in the total alone. */
static void put_regions(const struct ctl_look *l, const char *service, struct ctl_out *o)
{
	const struct route_view *v = l->v.view;
	struct region_sum sum[ROUTE_REGIONS_MAX];
	size_t first, count = ctl_look_service(l, service, &first), regions = 0;
	uint32_t usable = 0;

	for (size_t i = first; i < first + count; i++) {
		size_t idx = l->by_service[i];
		const char *region = v->node[v->backend[idx].node_idx].node.region;
		size_t k = 0;

		while (k < regions && strcmp(sum[k].region, region) != 0)
			k++;
		usable += l->use[idx].is_usable;
		if (k == ROUTE_REGIONS_MAX)
			continue;
		if (k == regions)
			sum[regions++] = (struct region_sum){.region = region};
		sum[k].backends++;
		sum[k].usable += l->use[idx].is_usable;
	}
	ctl_key_uint(o, "usable", usable);
	ctl_key_uint(o, "backends", count);
	ctl_key_array(o, "regions");
	for (size_t k = 0; k < regions; k++) {
		ctl_map(o);
		ctl_key_text(o, "region", sum[k].region);
		ctl_key_uint(o, "usable", sum[k].usable);
		ctl_key_uint(o, "backends", sum[k].backends);
		ctl_end(o);
	}
	ctl_end(o);
}

/* The first route entry of a service: they are sorted by name. entry_count if there is none. */
static size_t first_entry(const struct ctl_look *l, const char *name)
{
	const struct route_plan *r = l->v.routes;
	struct route_walk walk;

	if (!r)
		return 0;
	route_walk_begin(&walk, r, l->v.view, name);
	return (size_t)(walk.entry - r->entry);
}

/* Some older service has one of its addresses and ports. */
static bool is_shadowed(const struct ctl_look *l, size_t service_idx)
{
	const struct route_plan *r = l->v.routes;

	for (size_t i = first_entry(l, l->v.view->service[service_idx].name);
	     r && i < r->entry_count && r->entry[i].service_idx == service_idx; i++)
		if (r->entry[i].is_shadowed)
			return true;
	return false;
}

/* Families, and parts of its ports, that get no answer here. */
static uint32_t unserved(const struct ctl_look *l, size_t service_idx)
{
	const struct route_plan *r = l->v.routes;
	uint32_t n = 0;

	for (size_t i = first_entry(l, l->v.view->service[service_idx].name);
	     r && i < r->entry_count && r->entry[i].service_idx == service_idx; i++)
		n += route_is_unserved(l->v.view, r, i);
	return n;
}

/* What is as by default is left out, but for the hash. */
static void put_policy(const struct model_service *s, struct ctl_out *o)
{
	struct model_policy_item item;
	size_t cursor = 0;

	ctl_key_map(o, "policy");
	while (model_policy_next(s, &cursor, &item)) {
		if (item.word)
			ctl_key_text(o, item.name, item.word);
		else
			ctl_key_uint(o, item.name, item.number);
	}
	ctl_end(o);
}

void ctl_put_service(const struct ctl_look *l, size_t service_idx, struct ctl_out *o)
{
	const struct model_service *s = &l->v.view->service[service_idx];

	ctl_map(o);
	ctl_key_text(o, "name", s->name);
	put_vips(s, 0, o);
	put_ports(s->port, s->port_count, false, o);
	put_ports(s->port, s->port_count, true, o);
	ctl_put_edges(s, o);
	ctl_key_text(o, "hash", ctl_hash_text(s->hash));
	put_policy(s, o);
	ctl_key_bool(o, "is_shadowed", is_shadowed(l, service_idx));
	ctl_key_uint(o, "unserved", unserved(l, service_idx));
	put_regions(l, s->name, o);
	if (model_service_is_shared(s))
		ctl_put_shared_addresses(l->v.view, s, o);
	ctl_put_service_outcomes(l, s->name, o);
	ctl_end(o);
}

void ctl_put_services(const struct ctl_look *l, size_t count, struct ctl_out *o)
{
	ctl_key_array(o, "services");
	for (size_t i = 0; i < count; i++)
		ctl_put_service(l, i, o);
	ctl_end(o);
}

int ctl_service_list(const struct ctl_look *l, const struct ctl_args *a, struct ctl_out *o,
		     struct err *e)
{
	(void)a;
	(void)e;
	ctl_put_services(l, l->v.view->service_count, o);
	return 0;
}

/* ---- backends */

static const char *use_text(const struct route_view *v, const struct ctl_use *u,
			    char buf[ROUTE_USE_TEXT_MAX])
{
	if (!u->is_known)
		return "its service is unknown on this node";
	return u->choice->weight ? route_why_text(u->choice->why)
				 : route_use_text(v, u->entry, u->choice, buf);
}

static void put_part(struct ctl_out *o, const char *key, struct ip_port_range part)
{
	char text[16];

	snprintf(text, sizeof(text), "%u-%u", part.lo, part.hi);
	ctl_key_text(o, key, part.lo ? text : NULL);
}

/* What took it out, or who says so where its node is headless; "" = nothing has, nobody but its node. */
static const char *cause_text(const struct model_health *h)
{
	static const char *const text[] = {"check", "signal", "gone", "silent", "others", "stale"};

	return h->cause <= MODEL_CAUSE_STALE &&
			       (h->state == MODEL_HEALTH_FAILING || h->cause >= MODEL_CAUSE_SILENT)
		       ? text[h->cause]
		       : "";
}

/* What this node's own check of it did last. */
static void put_checked(const struct ctl_look *l, size_t idx, struct ctl_out *o)
{
	static const char *const last[] = {[CHECK_NO_RESULT] = "none",
					   [CHECK_GOOD] = "good",
					   [CHECK_WARN] = "warning",
					   [CHECK_BAD] = "bad"};
	struct check_look c;

	if (!agent_check_look(l->cfg->agent, idx, &c)) {
		ctl_key_nil(o, "checked");
		return;
	}
	ctl_key_map(o, "checked");
	ctl_key_text(o, "last", last[c.last]);
	ctl_key_text(o, "output", c.output);
	ctl_key_age(o, "ended_ms", l->unix_ms, c.unix_ms);
	ctl_key_uint(o, "took_us", c.took_us);
	ctl_key_uint(o, "streak", c.streak);
	ctl_key_bool(o, "is_under_way", c.is_under_way);
	ctl_key_uint(o, "next_ms", c.next_ms);
	ctl_end(o);
}

/* Only a backend's own node knows which addresses it has chosen. */
static void put_outbound(const struct route_view *v, const struct route_backend *b,
			 struct ctl_out *o)
{
	char vip[IP_TEXT_MAX];

	ctl_key_bool(o, "is_outbound", b->backend.is_outbound);
	if (!b->backend.is_outbound)
		return;
	put_part(o, "outbound_ports", b->backend.block);
	for (uint8_t f = 4; f <= 6 && !node_id_cmp(&v->node[b->node_idx].id, &v->self); f += 2) {
		struct model_backend model = route_backend_model(b);
		struct route_exit x =
			route_exit_of(v, route_service_named(v, b->backend.service), &model, f);

		ctl_key_text(o, f == 4 ? "outbound_ipv4" : "outbound_ipv6",
			     x.edge ? ip_text(&x.vip, vip) : "dropped");
	}
}

/* An id depends on the other backends of the service, so all of their ids are computed at once. */
static void put_quic_id(const struct ctl_look *l, size_t idx, struct ctl_out *o)
{
	char id[QUIC_ID_TEXT_MAX];
	size_t first, count;

	if (!l->use[idx].has_quic_id) {
		count = ctl_look_service(l, l->v.view->backend[idx].backend.service, &first);
		o->is_full |= quic_ids_of(l->v.view, l->by_service + first, count, l->quic_id) != 0;
		for (size_t i = first; i < first + count; i++)
			l->use[l->by_service[i]].has_quic_id = true;
	}
	ctl_key_text(o, "quic_id", l->quic_id[idx] ? quic_id_text(l->quic_id[idx], id) : NULL);
}

void ctl_put_backend(const struct ctl_look *l, size_t idx, struct ctl_out *o)
{
	const struct route_view *v = l->v.view;
	const struct route_backend *b = &v->backend[idx];
	const struct route_node *n = &v->node[b->node_idx];
	char spec[CTL_SPEC_MAX], addr[IP_TEXT_MAX], check[MODEL_CHECK_TEXT_MAX];
	struct model_health h = {0};
	char tied_to[17] = "";
	size_t entry = first_entry(l, b->backend.service);
	struct model_backend model = route_backend_model(b);
	struct model_ports ports = {0};
	const struct ctl_use *u = &l->use[idx];
	char use[ROUTE_USE_TEXT_MAX];

	/* A summary lacks the mapping of a container's labels. */
	if (l->use[idx].is_known && !(n->is_summary && b->backend.is_portless))
		ports = model_backend_ports(&model,
					    &v->service[l->v.routes->entry[entry].service_idx]);
	if (!agent_health(l->cfg->agent, idx, &h))
		h = (struct model_health){0};
	ctl_map(o);
	ctl_key_text(o, "spec", route_backend_spec(v, idx, spec));
	ctl_key_text(o, "node", n->node.name);
	ctl_key_text(o, "region", n->node.region);
	ctl_key_text(o, "service", b->backend.service);
	ctl_key_text(o, "addr", ip_port_text(&b->backend.addr, b->backend.port, addr));
	put_part(o, "ports", b->backend.ports);
	put_ports(ports.port, ports.count, true, o);
	ctl_key_bool(o, "is_portless", b->backend.is_portless);
	ctl_key_uint(o, "weight", b->backend.weight);
	ctl_key_uint(o, "share_pct", b->share_pct ? b->share_pct : 100);
	ctl_key_bool(o, "is_standby", model.intake.is_standby);
	ctl_key_uint(o, "max_conns", model.intake.max_conns);
	ctl_key_uint(o, "max_client_conns", model.intake.max_client_conns);
	put_quic_id(l, idx, o);
	ctl_key_bool(o, "is_summary", n->is_summary);
	ctl_key_text(o, "check", n->is_summary ? "" : model_check_text(&model.check, check));
	ctl_key_bool(o, "is_check_inherited", model.inherits_check);
	ctl_key_text(o, "health", ctl_look_health(l, idx));
	ctl_key_text(o, "why", h.why);
	ctl_key_age(o, "changed_ms", l->unix_ms, h.changed_unix_ms);
	ctl_key_bool(o, "is_draining", b->backend.is_draining);
	ctl_key_bool(o, "is_overridden", b->is_overridden);
	ctl_key_bool(o, "is_usable", l->use[idx].is_usable);
	ctl_key_text(o, "use", use_text(v, u, use));
	ctl_key_uint_or_nil(o, "tier", u->is_known, u->is_known ? u->choice->tier : 0);
	if (u->is_known)
		ctl_put_share(v, u->entry, u->choice, o);
	ctl_key_text(o, "cause", cause_text(&h));
	ctl_key_text(o, "watch", model.watch);
	if (model.container_id)
		snprintf(tied_to, sizeof(tied_to), CONTAINER_ID_FORMAT, model.container_id);
	ctl_key_text(o, "proxy", model.proxy);
	ctl_key_bool(o, "has_proxy_protocol", model.has_proxy_protocol);
	ctl_key_text(o, "tied_to", tied_to);
	ctl_key_bool(o, "is_from_file", model.is_from_file);
	ctl_key_text(o, "container", model.container.name);
	put_outbound(v, b, o);
	put_checked(l, idx, o);
	ctl_put_flows(l, idx, o);
	ctl_key_bool(o, "is_local", ctl_is_self(l, &n->id));
	ctl_put_backend_outcomes(l, b, o);
	ctl_end(o);
}

void ctl_put_backends(const struct ctl_look *l, const char *service, struct ctl_out *o)
{
	size_t first = 0, count = l->v.view->backend_count;

	if (service)
		count = ctl_look_service(l, service, &first);
	ctl_key_array(o, "backends");
	for (size_t i = first; i < first + count; i++) {
		if (l->use[l->by_service[i]].is_left_out)
			continue;
		ctl_put_backend(l, l->by_service[i], o);
	}
	ctl_end(o);
}

const struct model_service *ctl_find_service(const struct route_view *v, const char *name,
					     size_t *ret_idx)
{
	const struct model_service *s = route_service_named(v, name);

	if (s)
		*ret_idx = (size_t)(s - v->service);
	return s;
}

int ctl_backend_list(const struct ctl_look *l, const struct ctl_args *a, struct ctl_out *o,
		     struct err *e)
{
	const char *service = a->has & CTL_BIT(service) ? a->service : NULL;
	size_t idx, first;

	if (service && !ctl_find_service(l->v.view, service, &idx) &&
	    !ctl_look_service(l, service, &first))
		return err_set(e, -ENOENT, "there is no service %s; see edgectl service list",
			       service);
	ctl_put_backends(l, service, o);
	ctl_put_drains(l, o);
	return 0;
}

/* ---- routes */

static void put_choice(const struct ctl_look *l, const struct route_entry *en,
		       const struct route_choice *ch, uint32_t rows, struct ctl_out *o)
{
	const struct route_view *v = l->v.view;
	const struct route_backend *b = &v->backend[ch->backend_idx];
	const struct route_node *n = &v->node[b->node_idx];
	const char *relay = agent_bypass_relay(l->cfg->agent, &n->node.mesh_addr);
	char spec[CTL_SPEC_MAX], use[ROUTE_USE_TEXT_MAX];

	ctl_map(o);
	ctl_key_text(o, "spec", route_backend_spec(v, ch->backend_idx, spec));
	ctl_key_text(o, "node", n->node.name);
	ctl_key_text(o, "region", n->node.region);
	ctl_key_uint(o, "tier", ch->tier);
	ctl_key_bool(o, "is_used", ch->why == ROUTE_USED);
	ctl_key_bool(o, "is_panic", ch->is_panic);
	route_use_text(v, en, ch, use);
	if (*relay)
		snprintf(use + strlen(use), sizeof(use) - strlen(use), "; reached through %s",
			 relay);
	ctl_key_text(o, "use", use);
	ctl_key_text(o, "relay", relay);
	ctl_put_share(v, en, ch, o);
	ctl_key_text(o, "health", route_health_text(b->health));
	ctl_key_bool(o, "is_summary", n->is_summary);
	ctl_key_uint(o, "weight", b->backend.weight);
	ctl_key_uint(o, "rows", rows);
	ctl_put_backend_outcomes(l, b, o);
	ctl_end(o);
}

static void put_hex(struct ctl_out *o, const char *key, const uint8_t digest[16])
{
	char hex[2 * 16 + 1];

	ctl_key_text(o, key, sodium_bin2hex(hex, sizeof(hex), digest, 16));
}

static void put_prev(const struct ctl_look *l, const struct route_entry *en, struct ctl_out *o)
{
	struct plan_prev prev = {.row_count = 0};
	int rc = -ENOENT;

	if (l->v.plan)
		rc = plan_prev_digest(l->v.plan, l->v.view->service[en->service_idx].name,
				      en->family, en->part, &prev);
	ctl_key_uint(o, "prev_rows", prev.row_count);
	if (rc)
		ctl_key_nil(o, "prev_digest");
	else
		put_hex(o, "prev_digest", prev.digest);
}

static void put_family(const struct ctl_look *l, const struct route_entry *en, uint32_t *rows_of,
		       struct ctl_out *o)
{
	const struct route_view *v = l->v.view;
	uint8_t digest[16];

	for (size_t i = 0; i < en->choice_count; i++)
		rows_of[en->choice[i].backend_idx] = 0;
	for (uint32_t i = 0; i < route_usable_rows(en); i++)
		rows_of[route_row(en, i)]++;
	route_digest(v, en, digest);
	ctl_map(o);
	ctl_key_uint(o, "family", en->family);
	put_vips(&v->service[en->service_idx], en->family, o);
	ctl_key_uint(o, "rows", route_usable_rows(en));
	put_part(o, "part", en->part);
	ctl_key_bool(o, "is_shadowed", en->is_shadowed);
	put_hex(o, "digest", digest);
	put_prev(l, en, o);
	ctl_key_array(o, "choices");
	for (size_t i = 0; i < en->choice_count; i++)
		put_choice(l, en, &en->choice[i], rows_of[en->choice[i].backend_idx], o);
	ctl_end(o);
	ctl_end(o);
}

int ctl_route_show(const struct ctl_look *l, const struct ctl_args *a, struct ctl_out *o,
		   struct err *e)
{
	const struct route_plan *r = l->v.routes;
	const struct model_service *s;
	uint32_t *rows_of;
	size_t idx;

	s = ctl_find_service(l->v.view, a->service, &idx);
	if (!s)
		return err_set(e, -ENOENT, "there is no service %s; see edgectl service list",
			       a->service);
	rows_of = calloc(l->v.view->backend_count + 1, sizeof(*rows_of));
	if (!rows_of)
		return err_set(e, -ENOMEM, "out of memory");
	ctl_key_text(o, "service", s->name);
	ctl_key_text(o, "region", l->v.view->region);
	put_vips(s, 0, o);
	put_ports(s->port, s->port_count, false, o);
	ctl_put_service_outcomes(l, s->name, o);
	ctl_key_array(o, "families");
	for (size_t i = first_entry(l, s->name);
	     r && i < r->entry_count && r->entry[i].service_idx == idx; i++) {
		/* Where all take parts, the rest is nobody's. */
		if (!r->entry[i].choice_count && i + 1 < r->entry_count && r->entry[i + 1].part.lo)
			continue;
		put_family(l, &r->entry[i], rows_of, o);
	}
	ctl_end(o);
	free(rows_of);
	return 0;
}
