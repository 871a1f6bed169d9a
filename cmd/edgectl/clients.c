/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* clients: estimates the busiest sources of a service from a sampled capture, so that the data path keeps no state for clients. */
#include <linux/bpf.h>
#include <linux/if_ether.h>
#include <netinet/in.h>
#include <netinet/ip.h>
#include <netinet/ip6.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "bpf/abi/dp_hash.h"
#include "bpf/abi/dp_reasons.h"
#include "bpf/abi/dp_see_abi.h"
#include "bpf/abi/dp_xlat_abi.h"
#include "cmd/edgectl/frame.h"
#include "edge/base/array.h"
#include "edge/base/clock.h"
#include "edge/maps/reason.h"

#define SECONDS_DEFAULT 3
#define ROWS_DEFAULT 10
#define ROWS_OF_EACH 200    /* node, with --all */
#define RATE_MS 200	    /* the time for which the node's packet rate is measured */
#define SAMPLES_PER_S 10000 /* edged passes on so many packets without delaying its other work */
#define SAMPLES_MAX 1000000 /* the capture ends early when it has so many */

struct clients_options {
	uint64_t seconds, count;
	bool is_edge_only;
};
/* A destination of the service's packets: a VIP, or a local backend after the address translation. */
struct target {
	struct ip_addr addr;
	struct model_port port;
};
struct source {
	struct ip_prefix prefix;
	uint64_t packets, bytes, dropped;
};
struct tally {
	struct target *target;
	struct source *sample;
	size_t target_count, target_room, sample_count, sample_room;
	double pps_per_sample;
	bool is_edge_only;
};

/* ---- the service */

static void add_target(struct tally *t, struct target target)
{
	if (!ARRAY_GROW(&t->target, t->target_count, &t->target_room))
		ectl_need(NULL);
	t->target[t->target_count++] = target;
}

static void add_backend(struct tally *t, const json_t *backend)
{
	struct target target;
	const json_t *one;
	uint16_t ignored;
	size_t i;

	if (ip_parse_addr_port(ctl_text_of(backend, "addr"), &target.addr, &ignored))
		return;
	json_array_foreach(json_object_get(backend, "port_map"), i, one)
	{
		if (ctl_port_parse(json_string_value(one) ?: "", &target.port))
			continue;
		target.port.ports = model_port_target(&target.port);
		add_target(t, target);
	}
}

/* `shown` is the result of service.show. */
static void find_targets(struct tally *t, const json_t *shown)
{
	const json_t *service = json_array_get(json_object_get(shown, "services"), 0), *one;
	struct model_port port[MODEL_PORTS_MAX];
	size_t count = 0, i;

	json_array_foreach(json_object_get(service, "ports"), i, one)
	{
		if (count == MODEL_PORTS_MAX ||
		    ctl_port_parse(json_string_value(one) ?: "", &port[count]))
			continue;
		count++;
	}
	for (size_t k = 0; k < count; k++) {
		struct target target = {.port = port[k]};

		json_array_foreach(json_object_get(service, "vips"), i, one)
		{
			if (!ip_parse(json_string_value(one) ?: "", &target.addr))
				add_target(t, target);
		}
		json_array_foreach(json_object_get(shown, "shared_addresses"), i, one)
		{
			if (!ip_parse(ctl_text_of(one, "address"), &target.addr))
				add_target(t, target);
		}
	}
	json_array_foreach(json_object_get(shown, "backends"), i, one)
	{
		if (json_is_true(json_object_get(one, "is_local")))
			add_backend(t, one);
	}
}

/* ---- packets */

struct packet {
	struct ip_addr addr[2]; /* source and destination */
	uint16_t port[2];
	uint8_t l4_proto;
	size_t bytes;
};

/* Reads the packet at offset `at`, or the packet inside it if it is a tunnel packet. False: it has no ports. */
static bool parse(const struct ectl_frame *f, size_t at, struct packet *p)
{
	const uint8_t *ip = f->data + MIN(at, f->bytes), *l4;
	bool is_v4 = at < f->bytes && ip[0] >> 4 == 4;
	size_t header_bytes = is_v4 ? MAX(20u, 4 * (ip[0] & 15u)) : 40;

	if (at + header_bytes + 4 > f->bytes || (is_v4 && ((ip[6] & 0x1f) || ip[7])))
		return false;
	l4 = ip + header_bytes;
	p->l4_proto = ip[is_v4 ? 9 : 6];
	if (p->l4_proto == IPPROTO_GRE) {
		bool has_seq = l4[0] & 0x10;

		return parse(f, at + header_bytes + DP_GRE_BYTES + (has_seq ? DP_GRE_SEQ_BYTES : 0),
			     p);
	}
	for (size_t i = 0; i < 2; i++) {
		p->addr[i] = is_v4 ? ip_from_bytes(AF_INET, ip + 12 + 4 * i)
				   : ip_from_bytes(AF_INET6, ip + 8 + 16 * i);
		p->port[i] = (uint16_t)(l4[2 * i] << 8 | l4[2 * i + 1]);
	}
	p->bytes = f->frame_bytes - at;
	return true;
}

/* An edge captures a request after translating it for the mesh (bpf/lib/dp_xlat.h). This restores its addresses and size. */
static void undo_translation(const struct tally *t, struct packet *p)
{
	const struct ip_addr src = p->addr[0], dst = p->addr[1];
	uint32_t bits = (uint32_t)(dst.b[5] << 16 | dst.b[6] << 8 | dst.b[7]);

	if (src.b[0] != DP_XLAT_BYTE || dst.b[0] != DP_XLAT_BYTE || (bits & DP_XLAT_REPLY))
		return;
	if (!(bits & DP_XLAT_IPV6)) {
		p->addr[0] = ip_from_bytes(AF_INET, src.b + 12);
		p->addr[1] = ip_from_bytes(AF_INET, dst.b + 12);
		p->bytes -= sizeof(struct ip6_hdr) - sizeof(struct ip);
		return;
	}
	memcpy(p->addr[0].b, src.b + 8, 8);
	memcpy(p->addr[0].b + 8, dst.b + 8, 8);
	for (size_t i = 0; i < t->target_count; i++) {
		uint32_t aligned[4];

		memcpy(aligned, t->target[i].addr.b, sizeof(aligned));
		if (bits == (DP_XLAT_IPV6 | DP_XLAT_VIP(aligned)))
			p->addr[1] = t->target[i].addr;
	}
}

/* Several programs may see one packet. The packet counts at the program that delivers, forwards or drops it. */
static bool is_decided(const struct ectl_frame *f)
{
	if (f->reason == DP_R_PASS_NOT_OURS || f->reason == DP_R_MESH_PASS ||
	    f->reason == DP_R_MESH_RELAYED || f->reason == DP_R_PROTO_UNSUPPORTED)
		return false;
	return f->hook == DP_HOOK_PUB_IN || f->hook == DP_HOOK_MESH_IN ||
	       (f->hook == DP_HOOK_XDP && f->action != XDP_PASS);
}

static void take_frame(struct tally *t, const struct ectl_frame *f)
{
	/* With these reasons, the forwarder has turned the packet into a response. */
	size_t client = f->reason == DP_R_SYN_CHALLENGED || f->reason == DP_R_REJECTED;
	struct packet p;

	if (t->is_edge_only && f->hook == DP_HOOK_MESH_IN)
		return;
	if (!is_decided(f) || !parse(f, f->is_raw_ip ? 0 : ETH_HLEN, &p))
		return;
	undo_translation(t, &p);
	for (size_t i = 0; i < t->target_count; i++) {
		const struct target *to = &t->target[i];

		if (to->port.l4_proto != p.l4_proto || !ip_equal(&to->addr, &p.addr[!client]) ||
		    p.port[!client] < to->port.ports.lo || p.port[!client] > to->port.ports.hi)
			continue;
		if (!ARRAY_GROW(&t->sample, t->sample_count, &t->sample_room))
			ectl_need(NULL);
		t->sample[t->sample_count++] =
			(struct source){.prefix.addr = p.addr[client],
					.bytes = p.bytes,
					.dropped = reason_is_drop(f->reason)};
		return;
	}
}

/* ---- the capture */

static int choose_sampling(struct ctl_client *c, struct ctl_args *args, struct err *e)
{
	uint64_t packets[2] = {0};
	const msgpack_object *result;

	for (size_t k = 0; k < 2; k++) {
		int rc = ectl_call(c, "stats", args, &result, e);

		if (rc)
			return rc;
		for (size_t i = 0; i < ectl_count(result, "reasons"); i++)
			packets[k] += ectl_uint(ectl_at(result, "reasons", i), "packets");
		if (!k)
			usleep(RATE_MS * 1000);
	}
	args->every =
		1 + (packets[1] - MIN(packets[0], packets[1])) * 1000 / RATE_MS / SAMPLES_PER_S;
	args->has |= CTL_BIT(every);
	return 0;
}

static int sample(struct tally *t, const struct ectl_line *l, struct ctl_client *c, struct err *e)
{
	const struct clients_options *o = l->options;
	uint64_t begun_ms, took_ms = 0, seen = 0, lost = 0;
	struct ctl_args args = l->args;
	const msgpack_object *result;
	struct ectl_frame f;
	int rc = choose_sampling(c, &args, e);

	if (!rc)
		rc = ectl_call(c, "capture.start", &args, &result, e);
	if (rc)
		return rc;
	begun_ms = clock_ms(CLOCK_MONOTONIC);
	while (took_ms < 1000 * (o->seconds ?: SECONDS_DEFAULT) && t->sample_count < SAMPLES_MAX) {
		rc = ectl_call(c, "capture.read", &args, &result, e);
		if (rc)
			return rc;
		for (size_t i = 0; i < ectl_count(result, "frames"); i++, seen++)
			if (ectl_frame_read(ectl_at(result, "frames", i), &f))
				take_frame(t, &f);
		lost = ectl_uint(result, "lost");
		took_ms = clock_ms(CLOCK_MONOTONIC) - begun_ms;
	}
	if (seen)
		t->pps_per_sample =
			1e3 * (double)(args.every * (seen + lost)) / (double)(seen * took_ms);
	return 0;
}

/* ---- the result */

static int by_address(const void *x, const void *y)
{
	const struct source *a = x, *b = y;

	return memcmp(&a->prefix.addr, &b->prefix.addr, sizeof(a->prefix.addr));
}

static int by_packets(const void *x, const void *y)
{
	const struct source *a = x, *b = y;

	return a->packets == b->packets ? by_address(x, y) : a->packets < b->packets ? 1 : -1;
}

static const struct grouping {
	const char *key, *head;
	unsigned int bits4, bits6;
} groupings[] = {{"clients", "CLIENT", 32, 64},
		 {"networks", "NETWORK", 24, 48},
		 {"wide_networks", "WIDE NETWORK", 16, 32}};
#define GROUPINGS (sizeof(groupings) / sizeof(groupings[0]))

/* The samples are sorted by address. */
static json_t *busiest(const struct tally *t, const struct grouping *g, size_t rows)
{
	struct source *sum = ectl_need(calloc(t->sample_count + 1, sizeof(*sum)));
	json_t *list = ectl_need(json_array());
	char text[IP_TEXT_MAX];
	size_t count = 0;

	for (size_t i = 0; i < t->sample_count; i++) {
		const struct ip_addr *addr = &t->sample[i].prefix.addr;

		if (!count || !ip_in_prefix(addr, &sum[count - 1].prefix))
			sum[count++].prefix =
				ip_prefix_of(addr, ip_is_v4(addr) ? 96 + g->bits4 : g->bits6);
		sum[count - 1].packets++;
		sum[count - 1].bytes += t->sample[i].bytes;
		sum[count - 1].dropped += t->sample[i].dropped;
	}
	qsort(sum, count, sizeof(*sum), by_packets);
	for (const struct source *s = sum; s < sum + MIN(count, rows); s++) {
		double packets = (double)s->packets;
		json_t *row = json_pack("{s:s, s:f, s:f, s:f, s:f}", "prefix",
					ip_prefix_text(&s->prefix, text), "packets_per_s",
					packets * t->pps_per_sample, "bytes_per_s",
					(double)s->bytes * t->pps_per_sample, "share_pct",
					100 * packets / (double)t->sample_count, "dropped_pct",
					100 * (double)s->dropped / packets);

		json_array_append_new(list, ectl_need(row));
	}
	free(sum);
	return list;
}

static void show_list(const json_t *list, const char *head)
{
	const char *heads[] = {head, ">PACKETS/S", ">BYTES/S", ">SHARE", ">DROPPED", NULL};
	struct ectl_table *t = ectl_table_new(heads);
	const json_t *row;
	size_t i;

	json_array_foreach(list, i, row)
	{
		ectl_cell(t, "%s", ctl_text_of(row, "prefix"));
		ectl_cell(t, "%.1f", json_real_value(json_object_get(row, "packets_per_s")));
		ectl_cell(t, "%.0f", json_real_value(json_object_get(row, "bytes_per_s")));
		ectl_cell(t, "%.1f %%", json_real_value(json_object_get(row, "share_pct")));
		ectl_cell(t, "%.0f %%", json_real_value(json_object_get(row, "dropped_pct")));
	}
	ectl_table_print(t, "");
	putchar('\n');
}

static void show(const struct ectl_line *l, json_t *result)
{
	if (l->is_json) {
		ectl_print_json(result);
		return;
	}
	if (json_integer_value(json_object_get(result, "samples"))) {
		for (size_t i = 0; i < GROUPINGS; i++)
			show_list(json_object_get(result, groupings[i].key), groupings[i].head);
		ectl_line("To block a source: edgectl filter add deny PREFIX --service %s",
			  l->args.name);
	} else if (l->is_all) {
		ectl_line("no node sampled a packet for service %s", l->args.name);
	} else {
		ectl_line("%s%s sampled no packet for service %s", l->node ? "node " : "this node",
			  l->node ?: "", l->args.name);
	}
	json_decref(result);
}

static int run_here(const struct ectl_line *l, struct ctl_client *c, struct err *e)
{
	const struct clients_options *o = l->options;
	struct tally t = {.is_edge_only = o->is_edge_only};
	const msgpack_object *result;
	json_t *json;
	int rc = ectl_call(c, "service.show", &l->args, &result, e);

	if (rc)
		return rc;
	json = ectl_need(ctl_to_json(result));
	find_targets(&t, json);
	json_decref(json);
	rc = sample(&t, l, c, e);
	if (!rc) {
		json = ectl_need(json_pack("{s:I}", "samples", (json_int_t)t.sample_count));
		if (t.sample_count)
			qsort(t.sample, t.sample_count, sizeof(*t.sample), by_address);
		for (size_t i = 0; i < GROUPINGS; i++)
			json_object_set_new(json, groupings[i].key,
					    busiest(&t, &groupings[i], o->count ?: ROWS_DEFAULT));
		show(l, json);
	}
	free(t.target);
	free(t.sample);
	return rc;
}

/* ---- other nodes */

static double number(const json_t *row, const char *key)
{
	return json_number_value(json_object_get(row, key));
}

static void add_number(json_t *row, const char *key, double value)
{
	json_object_set_new(row, key, json_real(number(row, key) + value));
}

/* Adds a node's list to the rows, which are keyed by prefix. Returns that node's rate for all sources. */
static double add_list(json_t *rows, const json_t *list)
{
	const json_t *top = json_array_get(list, 0), *one;
	size_t i;

	json_array_foreach(list, i, one)
	{
		const char *prefix = ctl_text_of(one, "prefix");
		double pps = number(one, "packets_per_s");
		json_t *row = json_object_get(rows, prefix);

		if (!row) {
			row = ectl_need(json_pack("{s:s}", "prefix", prefix));
			json_object_set_new(rows, prefix, row);
		}
		add_number(row, "packets_per_s", pps);
		add_number(row, "bytes_per_s", number(one, "bytes_per_s"));
		add_number(row, "dropped_pct", pps * number(one, "dropped_pct"));
	}
	return number(top, "share_pct") > 0
		       ? 100 * number(top, "packets_per_s") / number(top, "share_pct")
		       : 0;
}

static json_t *sum_lists(const struct ectl_replies *all, const char *key, size_t count)
{
	json_t *rows = ectl_need(json_object()), *list = ectl_need(json_array()), *row;
	const char *prefix;
	double total = 0;

	for (const struct ectl_reply *r = all->reply; r < all->reply + all->count; r++) {
		json_t *one = r->result && ectl_has(r->result, key)
				      ? ctl_to_json(ectl_get(r->result, key))
				      : NULL;

		total += add_list(rows, one);
		json_decref(one);
	}
	json_object_foreach(rows, prefix, row)
	{
		double pps = number(row, "packets_per_s");

		json_object_set_new(row, "share_pct", json_real(total > 0 ? 100 * pps / total : 0));
		json_object_set_new(row, "dropped_pct",
				    json_real(pps > 0 ? number(row, "dropped_pct") / pps : 0));
		json_array_append(list, row);
	}
	json_decref(rows);
	return ectl_busiest(list, count);
}

/* With --all, a packet counts only where it enters. Each node lists more rows, because a source may be large only in the sum. */
static int run_elsewhere(const struct ectl_line *l, struct ctl_client *c, struct err *e)
{
	const struct clients_options *o = l->options;
	uint64_t rows = o->count ?: ROWS_DEFAULT;
	struct ctl_args args = l->args;
	const struct ectl_replies *all;
	json_int_t samples = 0;
	json_t *sum;
	int rc;

	args.seconds = o->seconds ?: SECONDS_DEFAULT;
	args.count = l->is_all ? MAX(rows, ROWS_OF_EACH) : rows;
	args.edge_only = 1;
	args.has |= CTL_BIT(seconds) | CTL_BIT(count);
	args.has |= l->is_all || o->is_edge_only ? CTL_BIT(edge_only) : 0;
	rc = ectl_read(l, c, "clients", &args, &all, e);
	if (rc)
		return rc;
	if (!l->is_all) {
		show(l, ectl_need(ctl_to_json(all->reply->result)));
		return 0;
	}
	for (const struct ectl_reply *r = all->reply; r < all->reply + all->count; r++)
		samples += r->result ? (json_int_t)MIN(ectl_uint(r->result, "samples"),
						       SAMPLES_MAX * 2)
				     : 0;
	sum = ectl_need(json_pack("{s:I}", "samples", samples));
	for (size_t i = 0; i < GROUPINGS; i++)
		json_object_set_new(sum, groupings[i].key, sum_lists(all, groupings[i].key, rows));
	ectl_report_missing(all, l->is_json ? sum : NULL);
	show(l, sum);
	return 0;
}

static int run(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
	       struct err *e)
{
	(void)ret_exit;
	return l->node || l->is_all ? run_elsewhere(l, c, e) : run_here(l, c, e);
}

const struct ectl_command ectl_clients_commands[] = {
	{.noun = "clients",
	 .method = "service.show",
	 .help = "List the clients and networks that send a service the most packets.",
	 .details = "The rates are estimated from a sample of the packets that reach this node, "
		    "including dropped ones.",
	 .example = "edgectl clients dns --seconds 10s",
	 .positional = {{"SERVICE", ECTL_PARAM(name)}},
	 .option = {{"seconds", "DURATION", "sample for this time (default: 3s)",
		     ECTL_OWN(struct clients_options, seconds), .unit = ECTL_SECONDS, .max = 60},
		    {"count", "N", "show N rows in each list (default: 10)",
		     ECTL_OWN(struct clients_options, count), .max = SAMPLES_MAX},
		    {"edge-only", NULL, "count only the packets that enter the mesh at this node",
		     ECTL_OWN(struct clients_options, is_edge_only)},
		    ECTL_NODE_OPTIONS("add up the packets that enter at all nodes")},
	 .options_bytes = sizeof(struct clients_options),
	 .run = run},
	{0},
};
