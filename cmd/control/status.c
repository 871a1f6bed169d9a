/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* status and node.list. `*_ms` is how long ago, or for how long, in milliseconds; nil = never.
 *
 * status     {cluster, self: name, region, version, digest: hex of all stored records, problems: [sentence] (problem_output.c),
 *             nodes: [node], regions: [region] (regions.c), services: [service], backends: [backend] (lists.c),
 *             overview (overview.c), holders: [{vip, segment, mode: "layer2" | "floating", holder: node name, nil = none}],
 *             store: {is_broken, text, queued, commits},
 *             forwarder: {is_up, text, has_metadata: XDP can tell TC its verdict, is_ready, routes_ms, compute_us, compute_us_max, version}, gossip, loop (stats.c)}
 * node.list  {nodes: [node]}
 *   node     {name, region, id: hex, addr: "ADDR:PORT", state, since_ms, heard_ms, data_heard_ms, rtt_us (nil = not
 *             measured), path_mtu (0: not measured), format, relay, is_self, is_in_site, is_site_only, is_summary: all that is known of it comes from its region's summary, is_removed, is_edge, is_worker, is_drained, has_forwarder, is_behind, behind_ms, lacks_records, lacks_writers,
 *             lacks_shared, ahead_writers (0 unless it is behind), generation, version}
 */
#include <sodium.h>
#include <string.h>

#include "cmd/control/overview.h"

/* ---- nodes */

static void put_node(const struct ctl_look *l, const struct gossip_member *m, bool is_summary,
		     struct ctl_out *o)
{
	const struct route_node *n = ctl_look_node(l, &m->id);
	char id[2 * NODE_ID_BYTES + 1], addr[IP_TEXT_MAX];
	struct ip_addr ip;

	sodium_bin2hex(id, sizeof(id), m->id.b, sizeof(m->id.b));
	memcpy(ip.b, m->addr.ip, sizeof(ip.b));
	ctl_map(o);
	ctl_key_text(o, "name", m->name);
	ctl_key_text(o, "region", m->region);
	ctl_key_text(o, "id", id);
	ctl_key_text(o, "addr",
		     is_summary ? ip_text(&ip, addr) : ip_port_text(&ip, m->addr.port, addr));
	ctl_key_text(o, "state", route_state_text(m->state));
	ctl_key_age(o, "since_ms", l->now_ms, m->since_ms);
	if (m->is_self) {
		ctl_key_uint(o, "heard_ms", 0);
		ctl_key_nil(o, "data_heard_ms");
	} else {
		ctl_key_age(o, "heard_ms", l->now_ms, m->heard_ms);
		ctl_key_age(o, "data_heard_ms", l->now_ms,
			    is_summary ? 0 : agent_data_heard_ms(l->cfg->agent, &ip));
	}
	ctl_key_uint_or_nil(o, "rtt_us", m->rtt_us > 0, m->rtt_us);
	ctl_key_uint(o, "path_mtu", is_summary ? 0 : agent_path_mtu(l->cfg->agent, &ip));
	ctl_key_text(o, "format", is_summary ? "" : agent_tunnel_format(l->cfg->agent, &ip));
	ctl_key_text(o, "relay", agent_bypass_relay(l->cfg->agent, &ip));
	ctl_key_bool(o, "is_self", m->is_self);
	ctl_key_bool(o, "is_in_site",
		     !is_summary && agent_site_state(l->cfg->agent, &ip) == PROBER_SITE_USED);
	ctl_key_bool(o, "is_site_only", !is_summary && agent_is_site_only(l->cfg->agent, ip.b));
	ctl_key_bool(o, "is_summary", is_summary);
	ctl_key_bool(o, "is_removed", m->is_removed);
	ctl_key_bool(o, "is_ephemeral", n && n->node.ephemeral_s);
	ctl_key_bool(o, "is_edge", n && n->node.is_edge);
	ctl_key_bool(o, "is_worker", n && n->node.is_worker);
	ctl_put_drained(n, o);
	ctl_key_bool(o, "has_forwarder", m->has_forwarder);
	ctl_key_bool(o, "is_behind", m->is_behind);
	ctl_key_age(o, "behind_ms", l->now_ms, m->is_behind ? m->behind_since_ms : 0);
	ctl_key_uint(o, "lacks_records", m->lacks_records);
	ctl_key_uint(o, "lacks_writers", m->lacks_writers);
	ctl_key_uint(o, "lacks_shared", m->lacks_shared);
	ctl_key_uint(o, "ahead_writers", m->ahead_writers);
	ctl_key_uint(o, "protocol_lo", m->version.lo);
	ctl_key_uint(o, "protocol_hi", m->version.hi);
	ctl_key_uint(o, "generation", m->generation);
	ctl_key_text(o, "version", n && !is_summary ? n->node.version : "");
	ctl_end(o);
}

/* Fields that a region's summary does not carry are zero. */
static struct gossip_member member_of_summary(const struct route_node *n)
{
	struct gossip_member m = {
		.id = n->id, .state = n->state, .has_forwarder = n->node.has_forwarder};

	snprintf(m.name, sizeof(m.name), "%s", n->node.name);
	snprintf(m.region, sizeof(m.region), "%s", n->node.region);
	memcpy(m.addr.ip, n->node.mesh_addr.b, sizeof(m.addr.ip));
	return m;
}

size_t ctl_put_nodes(const struct ctl_look *l, const char *name, struct ctl_out *o)
{
	size_t count = gossip_core_member_count(l->cfg->core), n = 0;
	struct gossip_member member;

	ctl_key_array(o, "nodes");
	for (size_t i = 0; i < count; i++) {
		gossip_core_member_at(l->cfg->core, i, &member);
		if (name && strcmp(member.name, name) != 0)
			continue;
		put_node(l, &member, false, o);
		n++;
	}
	for (size_t i = 0; i < l->v.view->node_count; i++) {
		const struct route_node *far = &l->v.view->node[i];

		if (!far->is_summary || (name && strcmp(far->node.name, name) != 0))
			continue;
		member = member_of_summary(far);
		put_node(l, &member, true, o);
		n++;
	}
	ctl_end(o);
	return n;
}

int ctl_node_list(const struct ctl_look *l, const struct ctl_args *a, struct ctl_out *o,
		  struct err *e)
{
	(void)a;
	(void)e;
	ctl_put_nodes(l, NULL, o);
	ctl_put_drains(l, o);
	return 0;
}

/* ---- status */

static void put_store(const struct ctl_look *l, struct ctl_out *o)
{
	struct store_status st = {0};

	store_get_status(l->cfg->store, &st);
	ctl_key_map(o, "store");
	ctl_key_bool(o, "is_broken", st.is_broken);
	ctl_key_text(o, "text", st.is_broken ? st.last_text : "");
	ctl_key_uint(o, "queued", st.queued);
	ctl_key_uint(o, "commits", st.commits);
	ctl_end(o);
}

static void put_forwarder(const struct ctl_look *l, struct ctl_out *o)
{
	ctl_key_map(o, "forwarder");
	ctl_key_bool(o, "is_up", l->v.is_fwd_up);
	ctl_key_text(o, "text", l->v.fwd_text ? l->v.fwd_text : "");
	ctl_key_bool(o, "has_metadata", l->v.has_meta);
	ctl_key_bool(o, "is_ready", l->v.is_ready);
	ctl_key_age(o, "routes_ms", l->now_ms, l->v.routes_at_ms);
	ctl_key_uint(o, "compute_us", l->v.compute_us);
	ctl_key_uint(o, "compute_us_max", l->v.compute_us_max);
	ctl_key_uint(o, "flows_refused", l->v.flows_refused);
	ctl_key_uint(o, "proxy_refused_files", l->v.proxy_refused_files);
	ctl_key_uint(o, "proxy_refused_ports", l->v.proxy_refused_ports);
	ctl_key_text(o, "version", l->v.fwd_version ? l->v.fwd_version : "");
	ctl_end(o);
}

static void put_tables(const struct ctl_look *l, struct ctl_out *o)
{
	ctl_key_array(o, "tables");
	for (const struct agent_fill *f = l->v.fill; f < l->v.fill + AGENT_FILLS; f++) {
		if (!f->limit)
			continue;
		ctl_map(o);
		ctl_key_text(o, "name", f->name);
		ctl_key_uint(o, "used", f->used);
		ctl_key_uint(o, "limit", f->limit);
		ctl_end(o);
	}
	ctl_end(o);
}

static void put_holder(const struct agent_holder *h, void *arg)
{
	struct ctl_out *o = arg;
	char ip[IP_TEXT_MAX];

	ctl_map(o);
	ctl_key_text(o, "vip", ip_text(&h->vip->addr, ip));
	ctl_key_text(o, "segment", h->segment);
	ctl_key_text(o, "mode", h->is_floating ? "floating" : "layer2");
	ctl_key_text(o, "holder", h->holder);
	ctl_end(o);
}

static void put_holders(const struct ctl_look *l, struct ctl_out *o)
{
	ctl_key_array(o, "holders");
	agent_holders(l->cfg->agent, put_holder, o);
	ctl_end(o);
}

static void put_self(const struct ctl_look *l, struct ctl_out *o)
{
	size_t count = gossip_core_member_count(l->cfg->core);
	const char *name = "";
	struct gossip_member member;

	for (size_t i = 0; i < count && !name[0]; i++) {
		gossip_core_member_at(l->cfg->core, i, &member);
		if (member.is_self)
			name = member.name;
	}
	ctl_key_text(o, "self", name);
}

/* Counts all services and backends, including those that a limit leaves out. */
static void put_totals(const struct ctl_look *l, struct ctl_out *o)
{
	static const char *const health[] = {"passing", "warning", "failing", "unknown"};
	const struct route_view *v = l->v.view;
	size_t count[2][4] = {0}, in_region = 0;

	for (size_t i = 0; i < v->backend_count; i++) {
		const char *text = ctl_look_health(l, i);

		in_region += !strcmp(v->node[v->backend[i].node_idx].node.region, v->region);
		for (size_t k = 0; k < 4; k++)
			count[l->use[i].is_usable][k] += !strcmp(text, health[k]);
	}
	ctl_key_map(o, "totals");
	ctl_key_uint(o, "services", v->service_count);
	ctl_key_uint(o, "backends", v->backend_count);
	ctl_key_uint(o, "in_region", in_region);
	for (int is_usable = 0; is_usable < 2; is_usable++) {
		ctl_key_map(o, is_usable ? "usable" : "unusable");
		for (size_t k = 0; k < 4; k++)
			ctl_key_uint(o, health[k], count[is_usable][k]);
		ctl_end(o);
	}
	ctl_end(o);
}

int ctl_status(const struct ctl_look *l, const struct ctl_args *a, struct ctl_out *o, struct err *e)
{
	const struct problem_list *problems = agent_problems(l->cfg->agent);
	uint8_t digest[16];
	char text[2 * sizeof(digest) + 1];

	(void)e;
	gossip_core_digest(l->cfg->core, digest);
	sodium_bin2hex(text, sizeof(text), digest, sizeof(digest));
	ctl_key_text(o, "cluster", l->cfg->cluster ? l->cfg->cluster : "");
	put_self(l, o);
	ctl_key_text(o, "region", l->v.view->region);
	ctl_key_text(o, "version", l->cfg->version ? l->cfg->version : "");
	ctl_key_uint(o, "protocol", gossip_core_version(l->cfg->core, NULL));
	ctl_key_text(o, "digest", text);
	ctl_put_problem_list(l, problems, o);
	ctl_put_overview(l, problems, o);
	ctl_put_nodes(l, NULL, o);
	ctl_put_regions(l, o);
	ctl_put_services(l, ctl_look_service_limit(l, a), o);
	put_holders(l, o);
	ctl_put_bgp(l, a->limit, o);
	ctl_look_limit(l, a, a->limit);
	ctl_put_backends(l, NULL, o);
	if (a->limit)
		put_totals(l, o);
	ctl_put_drains(l, o);
	put_store(l, o);
	put_forwarder(l, o);
	ctl_put_gossip_counters(l, o);
	put_tables(l, o);
	return 0;
}
