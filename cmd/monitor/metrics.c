/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/monitor/metrics.h"

#include <errno.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/monitor/exposition.h"

#define PARTS_MAX 64 /* of a service's ports; of more the sum is shown */

static bool is_true(const json_t *j, const char *key)
{
	return json_is_true(json_object_get(j, key));
}

/* ---- single figures */

static const struct figure {
	const char *part, *key, *name, *type, *help;
	double unit; /* in base units */
} figures[] = {
	{"forwarder", "is_up", "edge_forwarder_up", GAUGE, "Whether edgefwd is connected.", 1},
	{"forwarder", "is_ready", "edge_maps_ready", GAUGE,
	 "Whether the BPF maps are filled, so that this node can forward.", 1},
	{"forwarder", "routes_ms", "edge_routes_age_seconds", GAUGE,
	 "Time since routes were computed.", 1e-3},
	{"forwarder", "compute_us", "edge_routes_compute_seconds", GAUGE,
	 "How long the last computation of routes took.", 1e-6},
	{"forwarder", "compute_us_max", "edge_routes_compute_max_seconds", GAUGE,
	 "How long the longest computation of routes took.", 1e-6},
	{"forwarder", "flows_refused", "edge_flow_table_refusals_total", COUNTER,
	 "Packets whose TCP or UDP flow found no room in the flow table.", 1},
	{"forwarder", "proxy_refused_files", "edge_proxy_descriptor_refusals_total", COUNTER,
	 "Flows that edgeproxy refused for lack of file descriptors.", 1},
	{"forwarder", "proxy_refused_ports", "edge_proxy_port_refusals_total", COUNTER,
	 "Flows that edgeproxy refused for lack of local ports.", 1},
	{"store", "is_broken", "edge_store_broken", GAUGE,
	 "Whether database writes fail, so that records are kept only in memory.", 1},
	{"store", "queued", "edge_store_queued_writes", GAUGE, "Database writes that are queued.",
	 1},
	{"store", "commits", "edge_store_commits_total", COUNTER,
	 "Transactions written to the disk.", 1},
	{"loop", "lag_ms", "edge_loop_lag_seconds", GAUGE,
	 "Longest delay of edged's event loop in the last 10 s.", 1e-3},
	{"gossip", "dgrams_in", "edge_gossip_received_datagrams_total", COUNTER,
	 "Gossip datagrams accepted.", 1},
	{"gossip", "dgrams_out", "edge_gossip_sent_datagrams_total", COUNTER,
	 "Gossip datagrams sent.", 1},
	{"gossip", "bytes_in", "edge_gossip_received_bytes_total", COUNTER,
	 "Plaintext bytes of gossip accepted.", 1},
	{"gossip", "bytes_out", "edge_gossip_sent_bytes_total", COUNTER,
	 "Plaintext bytes of gossip sent.", 1},
	{"gossip", "records_new", "edge_gossip_records_applied_total", COUNTER, "Records applied.",
	 1},
	{"gossip", "probes_sent", "edge_gossip_probes_total", COUNTER,
	 "Probes sent to other nodes.", 1},
	{"gossip", "probes_failed", "edge_gossip_probes_failed_total", COUNTER,
	 "Probes that timed out.", 1},
	{"gossip", "refutations", "edge_gossip_refutations_total", COUNTER,
	 "Times that this node refuted a suspicion by another node.", 1},
	{"gossip", "queue_drops", "edge_gossip_queue_drops_total", COUNTER,
	 "Updates dropped because a queue was full.", 1},
	{"gossip", "frozen", "edge_frozen_total", COUNTER,
	 "Times that edged detected that it had stalled.", 1},
	{"loop", "send_errors", "edge_gossip_send_errors_total", COUNTER,
	 "Datagrams that could not be sent.", 1},
	{"loop", "stream_drops", "edge_gossip_stream_drops_total", COUNTER,
	 "Stream messages dropped because a queue was full or a connection failed.", 1},
};

static void put_figures(struct out *o, const json_t *status)
{
	for (size_t i = 0; i < sizeof(figures) / sizeof(figures[0]); i++) {
		const struct figure *g = &figures[i];
		const json_t *part = json_object_get(status, g->part);
		const json_t *value = json_object_get(part, g->key);

		if (!value || json_is_null(value))
			continue;
		family(o, g->name, g->type, g->help);
		sample(o, number(part, g->key) * g->unit, NULL);
	}
}

static void put_tables(struct out *o, const json_t *status, const char *key)
{
	const json_t *t;
	size_t i;

	json_array_foreach(json_object_get(status, "tables"), i, t)
		sample(o, number(t, key), "table", ctl_text_of(t, "name"), NULL);
}

static void put_refused(struct out *o, const json_t *status)
{
	static const struct {
		const char *part, *key;
	} row[] = {{"gossip", "bad_dgrams"},	     {"gossip", "bad_signatures"},
		   {"gossip", "refused_records"},    {"gossip", "mode_mismatches"},
		   {"gossip", "version_mismatches"}, {"loop", "other_key"},
		   {"loop", "other_version"},	     {"loop", "malformed"},
		   {"loop", "clear_refused"},	     {"loop", "replayed"}};

	family(o, "edge_gossip_refused_total", COUNTER,
	       "Messages and records from other nodes that were rejected, by reason.");
	for (size_t i = 0; i < sizeof(row) / sizeof(row[0]); i++)
		sample(o, number(json_object_get(status, row[i].part), row[i].key), "reason",
		       row[i].key, NULL);
}

/* ---- regions and nodes */

static const char *const states[] = {"alive", "headless", "suspect", "dead", "left"};
#define STATES (sizeof(states) / sizeof(states[0]))
struct region {
	const char *name;
	uint32_t nodes[STATES], drained, behind;
	double rtt_s; /* the shortest; 0 = not measured */
};
struct regions {
	struct region at[METRICS_REGIONS];
	size_t count, left_out;
	double up_s; /* this node's */
};

static struct region *region_of(struct regions *g, const char *name)
{
	for (size_t i = 0; i < g->count; i++)
		if (!strcmp(g->at[i].name, name))
			return &g->at[i];
	if (g->count == METRICS_REGIONS)
		return NULL;
	g->at[g->count].name = name;
	return &g->at[g->count++];
}

static void add_node(struct regions *g, const json_t *n)
{
	struct region *r = region_of(g, ctl_text_of(n, "region"));
	double rtt_s = number(n, "rtt_us") / 1e6;

	if (is_true(n, "is_self"))
		g->up_s = number(n, "since_ms") / 1e3;
	if (!r || is_true(n, "is_removed")) {
		g->left_out += !r;
		return;
	}
	for (size_t i = 0; i < STATES; i++)
		r->nodes[i] += !strcmp(ctl_text_of(n, "state"), states[i]);
	r->drained += is_true(n, "is_drained");
	r->behind += is_true(n, "is_behind");
	if (rtt_s > 0 && (r->rtt_s <= 0 || rtt_s < r->rtt_s))
		r->rtt_s = rtt_s;
}

/* Of a region that is known by its summary only the whole is measured. */
static void add_round_trips(struct regions *g, const json_t *status)
{
	const json_t *one;
	size_t i;

	json_array_foreach(json_object_get(status, "regions"), i, one)
	{
		double rtt_s = number(one, "rtt_us") / 1e6;

		for (size_t k = 0; k < g->count; k++)
			if (rtt_s > 0 && !strcmp(g->at[k].name, ctl_text_of(one, "name")) &&
			    (g->at[k].rtt_s <= 0 || rtt_s < g->at[k].rtt_s))
				g->at[k].rtt_s = rtt_s;
	}
}

static void put_regions(struct out *o, const json_t *status, const struct regions *g)
{
	const json_t *one;
	size_t i;

	family(o, "edge_nodes", GAUGE, "Nodes by region and state, as this node sees them.");
	for (i = 0; i < g->count; i++)
		for (size_t k = 0; k < STATES; k++)
			sample(o, g->at[i].nodes[k], "region", g->at[i].name, "state", states[k],
			       NULL);
	family(o, "edge_nodes_drained", GAUGE, "Nodes that operators have drained, by region.");
	for (i = 0; i < g->count; i++)
		sample(o, g->at[i].drained, "region", g->at[i].name, NULL);
	family(o, "edge_nodes_behind", GAUGE,
	       "Nodes that are out of sync with this node, by region.");
	for (i = 0; i < g->count; i++)
		sample(o, g->at[i].behind, "region", g->at[i].name, NULL);
	family(o, "edge_region_round_trip_seconds", GAUGE,
	       "Shortest round-trip time from this node to a node of the region.");
	for (i = 0; i < g->count; i++)
		if (g->at[i].rtt_s > 0)
			sample(o, g->at[i].rtt_s, "region", g->at[i].name, NULL);
	if (!json_array_size(json_object_get(status, "regions")))
		return; /* [regions] mode = flat */
	family(o, "edge_region_up", GAUGE,
	       "Whether a region that is known only from its summary is reachable.");
	json_array_foreach(json_object_get(status, "regions"), i, one)
	{
		if (i == METRICS_REGIONS)
			break;
		sample(o,
		       !strcmp(ctl_text_of(one, "state"), "own") ||
			       !strcmp(ctl_text_of(one, "state"), "alive"),
		       "region", ctl_text_of(one, "name"), NULL);
	}
}

static void put_bgp(struct out *o, const json_t *status)
{
	static const char *const session[] = {"up", "down", "idle", NULL};
	static const char *const result[] = {"announced", "missing", "withdrawn", "unknown", NULL};
	const json_t *edges = json_object_get(status, "bgp"), *row, *edge;
	const json_t *vips = json_object_get(status, "announcements");
	size_t i, k;

	if (!json_array_size(edges))
		return;
	family(o, "edge_bgp_sessions", GAUGE, "BGP sessions of this edge, by state.");
	json_array_foreach(edges, i, row)
	{
		for (k = 0;
		     session[k] && !strcmp(ctl_text_of(row, "node"), ctl_text_of(status, "self"));
		     k++)
			sample(o, number(row, session[k]), "state", session[k], NULL);
	}
	family(o, "edge_vip_edges", GAUGE, "Edges by the state of their BGP route for a VIP.");
	json_array_foreach(vips, i, row)
	{
		for (k = 0; result[k]; k++)
			sample(o, number(row, result[k]), "vip", ctl_text_of(row, "vip"), "state",
			       result[k], NULL);
	}
	family(o, "edge_vip_unheard_edges", GAUGE, "Unknown edges that this node does not hear.");
	json_array_foreach(vips, i, row)
		sample(o, number(row, "unheard"), "vip", ctl_text_of(row, "vip"), NULL);
	family(o, "edge_vip_announced", GAUGE, "Whether an edge exports a route for a VIP.");
	json_array_foreach(vips, i, row) json_array_foreach(json_object_get(row, "edges"), k, edge)
	{
		const char *state = ctl_text_of(edge, "state");

		if (!strcmp(state, "announced") || !strcmp(state, "missing"))
			sample(o, !strcmp(state, "announced"), "vip", ctl_text_of(row, "vip"),
			       "node", ctl_text_of(edge, "node"), NULL);
	}
}

/* ---- services */

static void put_service(struct out *o, const json_t *shown, const char *name, const char *help,
			const char *key)
{
	const json_t *s;
	const char *service;

	family(o, name, GAUGE, help);
	json_object_foreach((json_t *)shown, service, s)
		sample(o, number(s, key), "service", service, NULL);
}

/* One of the ports' parts, or with ports NULL the rest, or all. */
static void put_traffic_of(struct out *o, const json_t *s, const json_t *part, const char *key)
{
	const char *family = number(s, "family") == 6 ? "ipv6" : "ipv4";
	const char *ports = json_string_value(json_object_get(part, "ports"));

	if (ports)
		sample(o, number(part, key), "service", ctl_text_of(s, "service"), "family", family,
		       "ports", ports, NULL);
	else
		sample(o, number(part, key), "service", ctl_text_of(s, "service"), "family", family,
		       NULL);
}

static void put_service_traffic(struct out *o, const json_t *shown, const json_t *stats,
				const char *name, const char *help, const char *key)
{
	const json_t *s, *parts, *part;
	size_t i, k;

	family(o, name, COUNTER, help);
	json_array_foreach(json_object_get(stats, "services"), i, s)
	{
		if (!json_object_get(shown, ctl_text_of(s, "service")))
			continue;
		parts = json_object_get(s, "parts");
		if (!parts || json_array_size(parts) > PARTS_MAX)
			put_traffic_of(o, s, s, key);
		else
			json_array_foreach(parts, k, part) put_traffic_of(o, s, part, key);
	}
}

static void put_services(struct out *o, const json_t *shown, const json_t *stats)
{
	put_service(o, shown, "edge_service_backends", "Backends of a service in the whole mesh.",
		    "backends");
	put_service(o, shown, "edge_service_usable_backends",
		    "Backends of a service that this node's region may use.", "usable");
	put_service(o, shown, "edge_service_unserved",
		    "Address families and port ranges of a service that this node cannot serve.",
		    "unserved");
	put_service_traffic(o, shown, stats, "edge_service_packets_total",
			    "Packets to a service that this node forwarded or delivered.",
			    "packets");
	put_service_traffic(o, shown, stats, "edge_service_bytes_total",
			    "Bytes to a service that this node forwarded or delivered.", "bytes");
}

/* ---- backends */

static void put_backend_sums(struct out *o, const json_t *totals)
{
	static const char *const health[] = {"passing", "warning", "failing", "unknown"};

	family(o, "edge_backends", GAUGE,
	       "Backends of the whole mesh by health, and whether this node's region may use "
	       "them.");
	for (size_t k = 0; k < 4; k++) {
		sample(o, number(json_object_get(totals, "unusable"), health[k]), "health",
		       health[k], "usable", "no", NULL);
		sample(o, number(json_object_get(totals, "usable"), health[k]), "health", health[k],
		       "usable", "yes", NULL);
	}
}

static void put_backend_traffic(struct out *o, const json_t *shown, const json_t *stats,
				const char *name, const char *help, const char *key)
{
	const json_t *s;
	size_t i;

	family(o, name, COUNTER, help);
	json_array_foreach(json_object_get(stats, "backends"), i, s)
	{
		const json_t *b = json_object_get(shown, ctl_text_of(s, "spec"));

		if (b)
			put_backend(o, b, number(s, key));
	}
}

static void put_backends(struct out *o, const json_t *shown, const json_t *stats)
{
	const json_t *b;
	const char *spec;

	family(o, "edge_backend_healthy", GAUGE,
	       "Whether a backend of this region passes its check.");
	json_object_foreach((json_t *)shown, spec, b)
		put_backend(o, b,
			    !strcmp(ctl_text_of(b, "health"), "passing") ||
				    !strcmp(ctl_text_of(b, "health"), "warning"));
	family(o, "edge_backend_usable", GAUGE,
	       "Whether this region sends new flows to the backend.");
	json_object_foreach((json_t *)shown, spec, b) put_backend(o, b, is_true(b, "is_usable"));
	family(o, "edge_backend_flows", GAUGE,
	       "Open flows of a backend, as its node counts them; no sample if that is unknown.");
	json_object_foreach((json_t *)shown, spec, b)
	{
		if (json_is_integer(json_object_get(b, "flows")))
			put_backend(o, b, number(b, "flows"));
	}
	family(o, "edge_backend_check_seconds", GAUGE,
	       "How long the last check of a backend of this node took.");
	json_object_foreach((json_t *)shown, spec,
			    b) if (json_is_object(json_object_get(b, "checked")))
		put_backend(o, b, number(json_object_get(b, "checked"), "took_us") / 1e6);
	put_backend_traffic(o, shown, stats, "edge_backend_packets_total",
			    "Packets to a backend that this node forwarded or delivered.",
			    "packets");
	put_backend_traffic(o, shown, stats, "edge_backend_reply_packets_total",
			    "Packets from a backend that this node forwarded.", "replies");
	put_backend_traffic(o, shown, stats, "edge_backend_bytes_total",
			    "Bytes to a backend that this node forwarded or delivered.", "bytes");
}

/* ---- packets */

static void put_reasons(struct out *o, const json_t *stats, bool is_drop, const char *name,
			const char *help)
{
	const json_t *r;
	size_t i;

	family(o, name, COUNTER, help);
	json_array_foreach(json_object_get(stats, "reasons"), i,
			   r) if (is_true(r, "is_drop") == is_drop)
		sample(o, number(r, "packets"), "reason", ctl_text_of(r, "name"), NULL);
}

/* ---- all */

/* Those shown one by one, under their names: {name: the element}. */
static json_t *choose(const json_t *list, const char *key, const char *region, size_t max)
{
	json_t *shown = json_object(), *one;
	size_t i;

	json_array_foreach(list, i, one)
	{
		if (region && strcmp(ctl_text_of(one, "region"), region) != 0)
			continue;
		if (json_object_size(shown) < max &&
		    json_object_set(shown, ctl_text_of(one, key), one))
			break;
	}
	if (i < json_array_size(list)) {
		json_decref(shown);
		return NULL;
	}
	return shown;
}

static size_t count_like(const json_t *list, size_t end, const json_t *problem)
{
	size_t count = 0;

	for (size_t i = 0; i < end; i++) {
		const json_t *p = json_array_get(list, i);

		count += !strcmp(ctl_text_of(p, "id"), ctl_text_of(problem, "id")) &&
			 !strcmp(ctl_text_of(p, "hop"), ctl_text_of(problem, "hop"));
	}
	return count;
}

static void put_problems(struct out *o, const json_t *list)
{
	size_t count = json_array_size(list), critical = 0;

	family(o, "edge_problem", GAUGE, "Number of problems with this id and hop.");
	for (size_t i = 0; i < count; i++) {
		const json_t *p = json_array_get(list, i);

		critical += !strcmp(ctl_text_of(p, "severity"), "critical");
		if (!count_like(list, i, p))
			sample(o, (double)count_like(list, count, p), "id", ctl_text_of(p, "id"),
			       "severity", ctl_text_of(p, "severity"), "hop", ctl_text_of(p, "hop"),
			       NULL);
	}
	family(o, "edge_problems_by_severity", GAUGE, "Number of problems of this severity.");
	sample(o, (double)critical, "severity", "critical", NULL);
	sample(o, (double)(count - critical), "severity", "warning", NULL);
}

static void put_about(struct out *o, const json_t *status, const struct regions *g)
{
	family(o, "edge_build_info", GAUGE, "Version of edged.");
	sample(o, 1, "version", ctl_text_of(status, "version"), NULL);
	family(o, "edge_node_info", GAUGE, "Cluster, name and region of this node.");
	sample(o, 1, "cluster", ctl_text_of(status, "cluster"), "node", ctl_text_of(status, "self"),
	       "region", ctl_text_of(status, "region"), NULL);
	family(o, "edge_uptime_seconds", GAUGE, "Time since edged started.");
	sample(o, g->up_s, NULL);
	family(o, "edge_problems", GAUGE, "Number of problems that edgectl status reports.");
	sample(o, (double)json_array_size(json_object_get(status, "problems")), NULL);
	put_problems(o, json_object_get(status, "problem_list"));
}

static void put_all(struct out *o, const json_t *status, const json_t *stats,
		    const json_t *services, const json_t *backends)
{
	const json_t *totals = json_object_get(status, "totals");
	struct regions g = {0};
	const json_t *n;
	size_t i;

	json_array_foreach(json_object_get(status, "nodes"), i, n) add_node(&g, n);
	add_round_trips(&g, status);
	put_about(o, status, &g);
	put_regions(o, status, &g);
	put_bgp(o, status);
	put_services(o, services, stats);
	if (totals) /* an older edged sends none */
		put_backend_sums(o, totals);
	put_backends(o, backends, stats);
	metrics_put_outcomes(o, status, services);
	put_reasons(o, stats, true, "edge_dropped_packets_total", "Packets dropped, by reason.");
	put_reasons(o, stats, false, "edge_handled_packets_total",
		    "Packets not dropped, by what was done with them.");
	put_figures(o, status);
	family(o, "edge_table_entries", GAUGE, "Entries that a table needs.");
	put_tables(o, status, "used");
	family(o, "edge_table_limit_entries", GAUGE, "Entries that a table can grow to.");
	put_tables(o, status, "limit");
	put_refused(o, status);
	family(o, "edge_metrics_left_out", GAUGE,
	       "Nodes, services and backends that have no series of their own because of the "
	       "limits.");
	sample(o, (double)g.left_out, "what", "nodes", NULL);
	if (!totals)
		return;
	sample(o, number(totals, "services") - (double)json_object_size(services), "what",
	       "services", NULL);
	sample(o, number(totals, "in_region") - (double)json_object_size(backends), "what",
	       "backends", NULL);
}

int metrics_text(const json_t *status, const json_t *stats, char **ret_text, size_t *ret_len)
{
	size_t len = 0;
	json_t *services =
		choose(json_object_get(status, "services"), "name", NULL, METRICS_SERVICES);
	json_t *backends = choose(json_object_get(status, "backends"), "spec",
				  ctl_text_of(status, "region"), METRICS_BACKENDS);
	char *buf = NULL;
	struct out o = {.f = services && backends ? open_memstream(&buf, &len) : NULL};
	bool is_whole = o.f;

	if (o.f) {
		put_all(&o, status, stats, services, backends);
		is_whole = !ferror(o.f);
		is_whole = !fclose(o.f) && is_whole;
	}
	json_decref(services);
	json_decref(backends);
	if (!is_whole) {
		free(buf);
		return -ENOMEM;
	}
	*ret_text = buf;
	*ret_len = len;
	return 0;
}
