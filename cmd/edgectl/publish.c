/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* publish: creates a service and this machine's backend in one step, and prints the addresses for clients. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cmd/edgectl/port_test.h"
#include "cmd/edgectl/publish.h"
#include "edge/base/value.h"
#include "edge/model/ports.h"
#include "edge/model/share.h"

#define SPREAD_S 15 /* until all edges have applied the change */

/* "tcp/80 --proxy HOST:8080" means "tcp/80:8080 --proxy HOST". The caller has checked the form of the ports. */
static int map_ports_to(uint16_t target_port, struct ctl_texts *ports, struct err *e)
{
	struct model_port first, port;
	char text[24];

	(void)ctl_port_parse(ports->text[0], &first);
	for (size_t i = 0; i < ports->count; i++) {
		(void)ctl_port_parse(ports->text[i], &port);
		if (port.ports.lo != first.ports.lo || port.ports.hi != port.ports.lo ||
		    (port.to && port.to != target_port))
			return err_set(
				e, -EINVAL,
				"--proxy: port %u fits only one unmapped port; give only the "
				"address, and map each port like tcp/80:8080",
				target_port);
		snprintf(ports->text[i], sizeof(ports->text[i]), "%s:%u",
			 model_port_text(&port, text), target_port);
	}
	return 0;
}

static int read_target(struct ectl_line *l, struct err *e)
{
	struct publish_options *o = l->options;
	char numeric[IP_TEXT_MAX];
	const char *text = value_expand_localhost(o->proxy, numeric, sizeof(numeric));
	uint16_t port;

	if (!ip_parse(text, &o->target))
		return 0;
	if (!ip_parse_addr_port(text, &o->target, &port))
		return map_ports_to(port, &l->args.ports, e);
	return err_set(e, -EINVAL,
		       "--proxy: got '%.60s', expected an IP address such as 127.0.0.1 or "
		       "127.0.0.1:8080",
		       o->proxy);
}

static int check_publish(struct ectl_line *l, struct err *e)
{
	const struct publish_options *o = l->options;
	struct ctl_args a = l->args;
	struct model_service s;
	struct ip_addr addr;

	if (o->address && (ip_parse(o->address, &addr) || !ip_is_unicast(&addr)))
		return err_set(e, -EINVAL,
			       "--address: got '%.60s', expected an address other than loopback, "
			       "without a port; for loopback, use --proxy",
			       o->address);
	if (a.proxy_protocol && !o->proxy)
		return err_set(e, -EINVAL, "--proxy-protocol needs --proxy");
	for (size_t i = 0; i < a.ports.count; i++)
		if (ctl_port_parse(a.ports.text[i], &s.port[0]))
			return err_set(e, -EINVAL,
				       "PORT: got '%.60s', expected a form like tcp/80, "
				       "tcp/80:8080 or udp/5000-5999",
				       a.ports.text[i]);
	if (o->proxy && read_target(l, e))
		return -EINVAL;
	a.ports = l->args.ports;
	if (ctl_args_watch(&l->args, "unit", o->unit, "the name of a systemd unit", e))
		return -EINVAL;
	if (!a.vips.count)
		(void)ctl_args_set(&a, CTL_A_vips, "shared", "--vip", e); /* the list has room */
	if (ctl_args_service(&a, &s, e))
		return -EINVAL;
	a.ports.count = 0; /* they are the service's */
	return ctl_args_backend_edit(&a, &(struct model_backend){0}, e);
}

/* ---- before the change */

/* A repeated command keeps the address of the first. */
static int find_own_backends(struct publication *p, const msgpack_object *shown, struct err *e)
{
	const struct publish_options *o = p->line->options;
	struct ip_addr addr;
	uint16_t port;

	for (size_t i = 0; i < ectl_count(shown, "backends"); i++) {
		const msgpack_object *b = ectl_at(shown, "backends", i);
		size_t f;

		if (strcmp(ectl_str(b, "node"), p->self) != 0 ||
		    ip_parse_addr_port(ectl_str(b, "addr"), &addr, &port))
			continue;
		f = !ip_is_v4(&addr);
		if (ectl_str(b, "container")[0] ||
		    (!ip_is_zero(&p->addr[f]) && !ip_equal(&p->addr[f], &addr)))
			continue;
		if (!ectl_bool(b, "is_portless"))
			return err_set(e, -EEXIST,
				       "this node has a backend with a fixed port: first run "
				       "'edgectl backend set %.100s --service-ports'",
				       ectl_str(b, "spec"));
		p->addr[f] = addr;
		if (ectl_text(b, "proxy", p->proxy[f])[0] &&
		    (!o->proxy || ectl_bool(b, "has_proxy_protocol") != p->args.proxy_protocol))
			return err_set(e, -EEXIST,
				       "this node relays the service to %.80s: repeat its proxy "
				       "options, or use 'edgectl backend set'",
				       p->proxy[f]);
	}
	return 0;
}

static void list_all_ports(struct publication *p, const msgpack_object *service)
{
	struct ctl_args a = {.has = CTL_BIT(add_ports), .add_ports = p->args.ports};
	char ports[ECTL_TEXT_MAX];
	struct err ignored; /* edged reports a list that is too long */

	ectl_join(service, "port_map", ports);
	for (char *at, *port = strtok_r(ports, ", ", &at); port; port = strtok_r(NULL, ", ", &at))
		(void)ctl_args_set(&a, CTL_A_ports, port, "PORT", &ignored);
	(void)ctl_args_service_set(&a, &p->whole, &ignored);
}

static int read_service(struct publication *p, struct err *e)
{
	char vips[ECTL_TEXT_MAX] = "shared";
	const msgpack_object *r;
	int rc = ectl_brief_status(p->client, &r, e);

	if (rc)
		return rc;
	ectl_text(r, "self", p->self);
	rc = ectl_call(p->client, "service.show", &p->args, &r, e);
	p->is_new = rc == CTL_REFUSED && e->code == -ENOENT;
	if (rc && !p->is_new)
		return rc;
	if (!p->is_new) {
		ectl_join(ectl_at(r, "services", 0), "vips", vips);
		list_all_ports(p, ectl_at(r, "services", 0));
		rc = find_own_backends(p, r, e);
		if (rc)
			return CTL_REFUSED;
		p->args.vips.count = 0;
	}
	for (char *at, *vip = p->args.vips.count ? NULL : strtok_r(vips, ", ", &at); vip;
	     vip = strtok_r(NULL, ", ", &at))
		if (ctl_args_set(&p->args, CTL_A_vips, vip, "--vip", e))
			return CTL_REFUSED;
	return ctl_args_service(&p->args, &p->service, e) ? CTL_REFUSED : 0;
}

static int check_vips(const struct publication *p, struct err *e)
{
	const struct ctl_texts *given = &p->line->args.vips;
	struct ip_addr vip;

	for (size_t i = 0; i < given->count; i++)
		if (!model_vip_parse(given->text[i], &vip) &&
		    !ip_is_among(&vip, p->service.vip, p->service.vip_count))
			return err_set(e, -EEXIST,
				       "service %s exists with other VIPs: change them with "
				       "'edgectl service set', or choose another name",
				       p->service.name);
	return 0;
}

/* ---- the change */

static int pack_backend(const struct publication *p, size_t f, msgpack_sbuffer *out, struct err *e)
{
	struct ctl_args a = p->args;

	a.has = (a.has & CTL_PUBLISH_SETTINGS & ~CTL_BIT(proxy)) | CTL_BIT(service) |
		CTL_BIT(addr) | (p->is_main[f] ? CTL_BIT(follow_host) : 0);
	a.follow_host = 1;
	if (p->proxy[f][0] && ctl_args_set(&a, CTL_A_proxy, p->proxy[f], "--proxy", e))
		return CTL_REFUSED;
	memcpy(a.service, a.name, sizeof(a.service));
	model_backend_addr_text(&p->addr[f], 0, a.addr);
	ctl_args_pack(&a, out);
	return 0;
}

static int make_change(const struct publication *p, const bool is_used[2], struct err *e)
{
	const struct ectl_line *l = p->line;
	const msgpack_object *result;
	struct ctl_args a = p->args;
	msgpack_sbuffer items = {0};
	msgpack_packer pk;
	int rc = 0;

	msgpack_packer_init(&pk, &items, msgpack_sbuffer_write);
	msgpack_pack_array(&pk, (size_t)is_used[0] + is_used[1]);
	for (size_t f = 0; f < 2 && !rc; f++)
		rc = is_used[f] ? pack_backend(p, f, &items, e) : 0;
	a.items = (struct ctl_value){(const uint8_t *)items.data, items.size};
	a.has |= CTL_BIT(items);
	if (!rc)
		rc = ectl_change(l, p->client, "publish", &a, &result, e);
	/* The policy also covers ports that are added later, so it is set only if it is needed. */
	if (rc == CTL_REFUSED && e->code == -EADDRINUSE && l->is_forced &&
	    model_service_is_shared(&p->service) &&
	    !ctl_args_set(&a, CTL_A_policy, "host_ports=take", "--force", e))
		rc = ectl_change(l, p->client, "publish", &a, &result, e);
	msgpack_sbuffer_destroy(&items);
	return rc;
}

/* ---- the result */

static int list_addresses(const struct publication *p, json_t *list, struct err *e)
{
	char text[ECTL_TEXT_MAX];
	const msgpack_object *r;
	int rc = ectl_call(p->client, "service.show", &p->args, &r, e);

	if (rc)
		return rc;
	for (size_t i = 0; i < p->service.vip_count; i++)
		if (!model_is_placeholder(&p->service.vip[i]))
			json_array_append_new(list, json_string(ip_text(&p->service.vip[i], text)));
	for (size_t i = 0; i < ectl_count(r, "shared_addresses"); i++) {
		const msgpack_object *at = ectl_at(r, "shared_addresses", i);

		json_array_append_new(
			list,
			ctl_text_json(ectl_str(at, ectl_has(at, "behind") ? "behind" : "address")));
	}
	return 0;
}

static bool has_spread(const struct publication *p)
{
	bool is_converged = false;
	const msgpack_object *r;
	struct err e;

	for (int i = 0; !is_converged && i < SPREAD_S * 10; i++) {
		usleep(100000);
		if (ectl_call(p->client, "converged", &p->args, &r, &e))
			return false;
		is_converged = ectl_bool(r, "is_converged");
	}
	ectl_warn_unheard(r);
	return is_converged;
}

static void warn_of_port(const struct port_result *r, void *arg)
{
	const struct publication *p = arg;
	size_t len = strlen(p->service.name);
	char rule[ECTL_TEXT_MAX];

	if (strncmp(r->backend, p->service.name, len) != 0 || r->backend[len] != '/' ||
	    r->verdict == PORT_OPEN || r->verdict == PORT_UNTESTED)
		return;
	if (r->verdict == PORT_CLOSED || r->is_guest) {
		ectl_error_line("edgectl: warning: no program answers on %s/%u of backend %s",
				r->proto, r->port, r->backend);
		return;
	}
	ectl_error_line("edgectl: warning: the firewall blocks clients on %s/%u. To open the port:",
			r->proto, r->port);
	ectl_error_line("  %s", firewall_rule(r, rule) ? rule : FIREWALL_ADVICE);
}

/* For example, no edge may announce the VIP. */
static void warn_of_problems(const struct publication *p)
{
	char text[ECTL_TEXT_MAX], fix[ECTL_TEXT_MAX];
	const msgpack_object *r;
	struct err e;

	if (ectl_brief_status(p->client, &r, &e))
		return;
	for (size_t i = 0; i < ectl_count(r, "problem_list"); i++)
		if (!strcmp(ectl_join(ectl_at(r, "problem_list", i), "services", text),
			    p->service.name))
			ectl_error_line("edgectl: warning: %s. %s", ectl_problem(r, i, text, fix),
					fix);
}

/* Other nodes may have kept the backends of a removed service with this name. */
static void warn_of_old_relays(const struct publication *p)
{
	const msgpack_object *r;
	struct err e;

	if (!p->is_new || ectl_call(p->client, "service.show", &p->args, &r, &e))
		return;
	for (size_t i = 0; i < ectl_count(r, "backends"); i++) {
		const msgpack_object *b = ectl_at(r, "backends", i);

		if (ectl_str(b, "proxy")[0] && strcmp(ectl_str(b, "node"), p->self) != 0)
			ectl_error_line(
				"edgectl: warning: the earlier backend %s relays clients to %s",
				ectl_str(b, "spec"), ectl_str(b, "proxy"));
	}
}

static void report(struct publication *p, json_t *addresses)
{
	char text[24];
	struct err e;

	if (!has_spread(p))
		ectl_error_line("edgectl: warning: not all nodes have applied the change yet; see "
				"'edgectl status'");
	if (!geteuid() && port_test_backends(p->client, warn_of_port, p, &e))
		ectl_error_line("edgectl: warning: the firewall was not tested: %s", e.text);
	warn_of_problems(p);
	warn_of_old_relays(p);
	for (size_t f = 0; f < 2; f++)
		if (p->proxy[f][0])
			ectl_error_line("edgectl: IPv%d clients are relayed to %s; %s", f ? 6 : 4,
					p->proxy[f], model_proxy_note(p->args.proxy_protocol));
	if (p->line->is_json) {
		ectl_print_json(json_pack("{s:s, s:O}", "service", p->service.name, "addresses",
					  addresses));
		return;
	}
	ectl_line("%s is published at:", p->service.name);
	for (size_t i = 0; i < json_array_size(addresses); i++)
		for (size_t k = 0; k < p->service.port_count; k++) {
			struct model_port port = p->service.port[k];

			port.to = 0;
			ectl_line("  %s %s", json_string_value(json_array_get(addresses, i)),
				  model_mapping_text(&port, text));
		}
}

static int run_publish(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
		       struct err *e)
{
	const struct publish_options *o = l->options;
	struct publication p = {.line = l, .client = c, .args = l->args};
	struct ip_addr given;
	json_t *addresses;
	bool is_used[2];
	int rc;

	(void)ret_exit;
	if (o->address && !ip_parse(o->address, &given))
		p.addr[!ip_is_v4(&given)] = given;
	rc = read_service(&p, e);
	if (rc || check_vips(&p, e))
		return rc ? rc : CTL_REFUSED;
	for (size_t f = 0; f < 2; f++) {
		is_used[f] = o->address ? ip_is_v4(&given) == !f
					: model_service_has_family(&p.service, f ? 6 : 4);
		if (is_used[f] && publish_choose_address(&p, f, e))
			return CTL_REFUSED;
	}
	if (l->is_forced)
		(void)ctl_args_set(&p.args, CTL_A_verb, "force", "--force", e); /* it fits */
	rc = make_change(&p, is_used, e);
	if (rc && e->code == -EXDEV)
		ectl_error_line("edgectl: nothing was changed, because this change needs --force:");
	if (rc)
		return rc;
	addresses = ectl_need(json_array());
	rc = list_addresses(&p, addresses, e);
	if (!rc)
		report(&p, addresses);
	json_decref(addresses);
	return rc;
}

const struct ectl_command ectl_publish_commands[] = {
	{.noun = "publish",
	 .help = "Publish an application of this machine, and print the address for its clients.",
	 .details = "Creates the service NAME and a backend, or adds the ports and this machine to "
		    "an existing service. "
		    "The PORT tcp/80:8080 sends clients of port 80 to the application's port 8080.",
	 .example = "edgectl publish minecraft tcp/25565\n"
		    "edgectl publish web tcp/80:8080 tcp/443:8443 --check tcp",
	 .positional = {{"NAME", ECTL_PARAM(name)},
			{"PORT", ECTL_PARAM(ports), .is_repeatable = true}},
	 .option = ECTL_SETTINGS(
		 PUBLISH,
		 {"vip", "ADDRESS", "address that clients connect to (default: shared)",
		  ECTL_PARAM(vips), .is_repeatable = true},
		 {"edge", "NODE", "use only this edge's shared addresses (default: all)",
		  ECTL_PARAM(edges), .is_repeatable = true},
		 {"address", "ADDRESS",
		  "fixed address of the application (default: this machine's address, also "
		  "after it changes)",
		  ECTL_OWN(struct publish_options, address)},
		 {"proxy", "ADDRESS[:PORT]",
		  "relay to an application on loopback, on another host or of the other address "
		  "family",
		  ECTL_OWN(struct publish_options, proxy)},
		 {"unit", "NAME", "systemd unit of the application",
		  ECTL_OWN(struct publish_options, unit)},
		 {"allow-closed", NULL, "publish even if no program listens yet",
		  ECTL_OWN(struct publish_options, allows_closed)},
		 {"force", NULL,
		  "take ports on which a sharing host listens, and change mappings that are in "
		  "use",
		  ECTL_COMMON(is_forced)},
		 ECTL_IF_NEEDED, ECTL_MESSAGE, ECTL_GUARD),
	 .options_bytes = sizeof(struct publish_options),
	 .check = check_publish,
	 .run = run_publish},
	{0},
};
