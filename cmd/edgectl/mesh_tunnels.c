/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* mesh status: the tunnels, as WireGuard and edged know them. */
#include "cmd/edgectl/mesh.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "cmd/rpc/wire.h"
#include "edge/forwarder/wireguard/mesh_device.h"
#include "edge/os/run.h"
#include "edge/base/duration.h"

bool mesh_next_tunnel(char **at, struct mesh_tunnel *ret)
{
	while (**at) {
		char *line = *at, *end = line + strcspn(line, "\n");
		struct mesh_tunnel t = {0};
		int n;

		*at = end + (*end != 0);
		*end = 0;
		n = sscanf(line, "%15s %44s %*s %63s %4095s %llu %llu %llu", t.device, t.key,
			   t.endpoint, t.allowed, &t.handshake_s, &t.rx, &t.tx);
		if (n != 7)
			continue; /* the device's own line */
		*ret = t;
		return true;
	}
	return false;
}

bool mesh_tunnel_leads(const struct mesh_tunnel *t, const struct ip_addr *addr)
{
	char text[IP_TEXT_MAX], want[IP_TEXT_MAX + 4];
	const char *at;

	snprintf(want, sizeof(want), "%s/", ip_text(addr, text));
	at = strstr(t->allowed, want);
	return at && (at == t->allowed || at[-1] == ',');
}

/* A node that is known from a summary has an address without a port. */
static int parse_node_addr(const char *text, struct ip_addr *ret_addr)
{
	uint16_t port;

	return ip_parse(text, ret_addr) ? ip_parse_addr_port(text, ret_addr, &port) : 0;
}

/* The node's tunnel beside what edged knows of it; null: none is seen. */
static void add_tunnel(json_t *node, char *dump)
{
	const char *at = json_string_value(json_object_get(node, "addr"));
	unsigned long long now = (unsigned long long)time(NULL);
	json_int_t mtu = json_integer_value(json_object_get(node, "path_mtu"));
	json_t *tunnel = json_null();
	struct mesh_tunnel x;
	struct ip_addr addr;

	if (!at || parse_node_addr(at, &addr))
		return;
	while (json_is_null(tunnel) && mesh_next_tunnel(&dump, &x))
		if (mesh_tunnel_leads(&x, &addr))
			tunnel = json_pack(
				"{s:s, s:o, s:I, s:I, s:I}", "endpoint", x.endpoint, "handshake_ms",
				x.handshake_s
					? json_integer((json_int_t)(now - x.handshake_s) * 1000)
					: json_null(),
				"bytes_in", (json_int_t)x.rx, "bytes_out", (json_int_t)x.tx, "mtu",
				mtu ? mtu : mesh_mtu_of(x.device));
	(void)json_object_set_new(node, "tunnel", tunnel);
}

static int print_json(struct ctl_client *c, const struct ectl_line *l, const msgpack_object *r,
		      const char *dump, char *copy, struct err *e)
{
	json_t *all = ectl_need(ctl_to_json(r)), *node;
	const msgpack_object *result;
	size_t i;
	int rc = ectl_call(c, "reach", &l->args, &result, e);

	json_array_foreach(json_object_get(all, "nodes"), i, node)
	{
		memcpy(copy, dump, strlen(dump) + 1);
		if (!json_is_true(json_object_get(node, "is_self")))
			add_tunnel(node, copy);
	}
	if (!rc) {
		const msgpack_object *words = ectl_get(result, "words");

		(void)json_object_set_new(all, "words", words ? ctl_to_json(words) : json_array());
		ectl_print_json(all);
	} else {
		json_decref(all);
	}
	return rc;
}

static void show_tunnel(struct ectl_table *t, char *dump, const struct ip_addr *addr)
{
	unsigned long long now = (unsigned long long)time(NULL);
	struct mesh_tunnel x;
	char span[24];

	while (mesh_next_tunnel(&dump, &x)) {
		if (!mesh_tunnel_leads(&x, addr))
			continue;
		ectl_cell(t, "%s", x.endpoint);
		ectl_cell(t, "%s",
			  x.handshake_s ? duration_rounded_text((now - x.handshake_s) * 1000, span)
					: "never");
		ectl_cell(t, "%.1f", (double)x.rx / 1e6);
		ectl_cell(t, "%.1f", (double)x.tx / 1e6);
		return;
	}
	for (int i = 0; i < 4; i++)
		ectl_cell(t, "-");
}

/* One-way links and the like, wherever they are: a tunnel of ours may be well all the same. */
static int show_trouble(struct ctl_client *c, const struct ectl_line *l, struct err *e)
{
	char span[32];
	const msgpack_object *result;
	int rc = ectl_call(c, "reach", &l->args, &result, e);

	if (rc)
		return rc;
	if (ectl_count(result, "words"))
		puts("\nconnectivity problems:");
	for (size_t i = 0; i < ectl_count(result, "words"); i++) {
		const msgpack_object *w = ectl_at(result, "words", i);

		ectl_line("  %s reports about %s: %s, for %s", ectl_str(w, "node"),
			  ectl_str(w, "of"), ectl_str(w, "cause"), ectl_span(w, "for_ms", span));
	}
	return 0;
}

int mesh_status(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
		struct err *e)
{
	static const char *const heads[] = {"NODE",   "STATE",	 "ENDPOINT", ">HANDSHAKE",
					    ">MB IN", ">MB OUT", ">RTT MS",  ">MTU",
					    "PATH",   "FORMAT",	 NULL};
	const char *const show[] = {"wg", "show", "all", "dump", NULL};
	char *dump = ectl_need(calloc(1, MESH_DUMP_BYTES)),
	     *copy = ectl_need(calloc(1, MESH_DUMP_BYTES));
	struct ectl_table *t;
	const msgpack_object *result;
	int rc = ectl_call(c, "node.list", &l->args, &result, e);

	if (rc) {
		free(dump);
		free(copy);
		return rc;
	}
	if (run_program(show, NULL, dump, MESH_DUMP_BYTES, e))
		fprintf(stderr,
			"edgectl: cannot show the tunnels, which requires root and wg: %s\n",
			e->text);
	*e = (struct err){0};
	if (l->is_json) {
		rc = print_json(c, l, result, dump, copy, e);
		goto out;
	}
	t = ectl_table_new(heads);
	for (size_t i = 0; i < ectl_count(result, "nodes"); i++) {
		const msgpack_object *n = ectl_at(result, "nodes", i);
		char text[ECTL_TEXT_MAX];
		struct ip_addr addr;

		if (ectl_bool(n, "is_self") ||
		    (ectl_bool(n, "is_summary") && !*ectl_str(n, "relay")) ||
		    parse_node_addr(ectl_str(n, "addr"), &addr) || ectl_bool(n, "is_removed"))
			continue;
		ectl_cell(t, "%s", ectl_str(n, "name"));
		ectl_cell(t, "%s", ectl_node_state(n, text));
		memcpy(copy, dump, strlen(dump) + 1);
		show_tunnel(t, copy, &addr);
		if (ectl_has(n, "rtt_us"))
			ectl_cell(t, "%.1f", (double)ectl_uint(n, "rtt_us") / 1000);
		else
			ectl_cell(t, "-");
		if (ectl_uint(n, "path_mtu"))
			ectl_cell(t, "%u", (unsigned int)ectl_uint(n, "path_mtu"));
		else
			ectl_cell(t, "-");
		if (*ectl_str(n, "relay"))
			ectl_cell(t, "via:%s", ectl_str(n, "relay"));
		else
			ectl_cell(t, "%s", ectl_bool(n, "is_in_site") ? "site" : "mesh");
		ectl_cell(t, "%s", *ectl_str(n, "format") ? ectl_str(n, "format") : "-");
	}
	ectl_table_print(t, "");
	rc = show_trouble(c, l, e);
out:
	(void)ret_exit;
	explicit_bzero(dump, MESH_DUMP_BYTES); /* the device's private key is in it */
	explicit_bzero(copy, MESH_DUMP_BYTES);
	free(dump);
	free(copy);
	return rc;
}
