/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "bpf/abi/dp_abi.h"
#include "cmd/edgectl/edgectl.h"

static const char *flags(const msgpack_object *b)
{
	if (!strcmp(ectl_str(b, "cause"), "stale"))
		return " (unchecked)";
	if (ectl_bool(b, "is_overridden"))
		return " (drained)";
	if (ectl_bool(b, "is_draining"))
		return " (draining)";
	return ectl_bool(b, "is_standby") ? " (standby)" : "";
}

static const char *weight_in_effect(const msgpack_object *b, char buf[ECTL_TEXT_MAX])
{
	unsigned long long pct = ectl_uint(b, "share_pct");

	buf[0] = 0;
	if (pct < 100)
		snprintf(buf, ECTL_TEXT_MAX, " (%llu %% in effect)", pct);
	return buf;
}

static const char *quic_id(const msgpack_object *b, char buf[ECTL_TEXT_MAX])
{
	if (!ectl_text(b, "quic_id", buf)[0])
		snprintf(buf, ECTL_TEXT_MAX, "none (another backend uses the requested id)");
	return buf;
}

/* "SPEC", or "SPEC (CONTAINER)" */
static const char *backend_name(const msgpack_object *b, char buf[ECTL_TEXT_MAX])
{
	size_t len = strlen(ectl_text(b, "spec", buf));
	char container[ECTL_TEXT_MAX];

	if (ectl_text(b, "container", container)[0])
		snprintf(buf + len, ECTL_TEXT_MAX - len, " (%.64s)", container);
	return buf;
}

void ectl_show_backends(const msgpack_object *r, const char *indent)
{
	static const char *const heads[] = {"BACKEND", "REGION", "HEALTH", "SINCE",
					    ">WEIGHT", "~USE",	 NULL};
	static const char *const wide[] = {"BACKEND",	   "REGION", "HEALTH", "SINCE",
					   ">WEIGHT",	   ">FLOWS", "USE",    "QUIC ID",
					   "CHECK RESULT", NULL};
	struct ectl_table *t = ectl_table_new(ectl_is_wide ? wide : heads);
	char text[ECTL_TEXT_MAX], why[ECTL_TEXT_MAX], age[32];

	for (size_t i = 0; i < ectl_count(r, "backends"); i++) {
		const msgpack_object *b = ectl_at(r, "backends", i);

		ectl_cell(t, "%s", backend_name(b, text));
		ectl_cell(t, "%s%s", ectl_str(b, "region"),
			  ectl_bool(b, "is_summary") ? " (from summary)" : "");
		ectl_cell(t, "%s%s", ectl_str(b, "health"), flags(b));
		ectl_cell(t, "%s", ectl_ago(b, "changed_ms", age));
		ectl_cell(t, "%llu", ectl_uint(b, "weight"));
		ectl_text(b, "why", why);
		if (!ectl_is_wide) {
			bool is_failing = !strcmp(ectl_str(b, "health"), "failing") && why[0];

			ectl_cell(t, "%s%s%s", ectl_str(b, "use"), is_failing ? ": " : "",
				  is_failing ? why : "");
			continue;
		}
		if (ectl_has(b, "flows"))
			ectl_cell(t, "%llu", ectl_uint(b, "flows"));
		else
			ectl_cell(t, "unknown");
		ectl_cell(t, "%s", ectl_str(b, "use"));
		ectl_cell(t, "%s", quic_id(b, text));
		ectl_cell(t, "%s", why);
	}
	ectl_table_print(t, indent);
}

static void show_list(const msgpack_object *r)
{
	if (ectl_count(r, "backends"))
		ectl_show_backends(r, "");
	else
		puts("no backends");
	ectl_show_drains(r, NULL);
}

static int ask_counted(const struct ectl_line *l, struct ctl_client *c, uint64_t max_age_s,
		       enum ectl_exit *ret_exit, struct err *e)
{
	struct ectl_line counted = *l;
	int rc;

	counted.args.count = DP_BACKEND_MAX;
	counted.args.seconds = max_age_s;
	counted.args.has |= CTL_BIT(count) | (max_age_s ? CTL_BIT(seconds) : 0);
	rc = ectl_ask_once(&counted, c, ret_exit, e);
	/* During an upgrade, edged may be too old to count. */
	return rc == CTL_REFUSED && e->code == -EINVAL ? ectl_ask_once(l, c, ret_exit, e) : rc;
}

int ectl_ask_counted(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
		     struct err *e)
{
	return ask_counted(l, c, 0, ret_exit, e);
}

/* Counting makes the backends' nodes walk their flow tables, so only forms that show the counts ask for them. Scripts poll the
 * plain JSON list: it accepts counts that are a second old. */
static int run_list(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
		    struct err *e)
{
	if (!l->is_wide && !l->is_json)
		return ectl_ask_once(l, c, ret_exit, e);
	return ask_counted(l, c, l->is_wide ? 0 : 1, ret_exit, e);
}

struct add_options {
	const char *pid, *pidfile, *unit, *cgroup;
};

/* Splits [NODE/]SERVICE/ADDR:PORT into the parameters of backend.add. run_add() checks the node. */
static int split_spec(struct ctl_args *a, struct err *e)
{
	char spec[CTL_SPEC_MAX], *addr, *service;

	memcpy(spec, a->spec, sizeof(spec));
	addr = strrchr(spec, '/');
	if (!addr)
		return err_set(e, -EINVAL, "BACKEND: got '%.60s', expected SERVICE ADDR:PORT",
			       spec);
	*addr++ = 0;
	service = strchr(spec, '/');
	if (service) {
		*service++ = 0;
		if (ctl_args_set(a, CTL_A_node, spec, "NODE", e))
			return -EINVAL;
	}
	if (ctl_args_set(a, CTL_A_service, service ? service : spec, "SERVICE", e))
		return -EINVAL;
	return ctl_args_set(a, CTL_A_addr, addr, "ADDR:PORT", e);
}

#define WANT_PATH "an absolute path in printable ASCII without spaces"

static int set_watch(struct ectl_line *l, struct err *e)
{
	const struct add_options *o = l->options;
	struct ctl_args *a = &l->args;

	if (ctl_args_watch(a, "pid", o->pid, "a process id", e) ||
	    ctl_args_watch(a, "pidfile", o->pidfile, WANT_PATH, e) ||
	    ctl_args_watch(a, "unit", o->unit, "the name of a systemd unit", e))
		return -EINVAL;
	return ctl_args_watch(a, "cgroup", o->cgroup, WANT_PATH, e);
}

static int check_add(struct ectl_line *l, struct err *e)
{
	struct ctl_args *a = &l->args;
	struct model_backend b;

	if (split_spec(a, e) || set_watch(l, e))
		return -EINVAL;
	return ctl_args_backend(a, &b, e);
}

static int run_add(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
		   struct err *e)
{
	char self[ECTL_TEXT_MAX];
	const msgpack_object *status;
	int rc;

	if (!(l->args.has & CTL_BIT(node)))
		return ectl_ask_once(l, c, ret_exit, e);
	rc = ectl_brief_status(c, &status, e);
	if (rc)
		return rc;
	ectl_text(status, "self", self);
	if (!strcmp(self, l->args.node))
		return ectl_ask_once(l, c, ret_exit, e);
	(void)err_set(e, -EPERM,
		      "a backend is added on its own node: run this command on %s, not on %.31s",
		      l->args.node, self);
	return CTL_REFUSED;
}

static int check_set(struct ectl_line *l, struct err *e)
{
	return set_watch(l, e) ? -EINVAL : ctl_args_backend_set(&l->args, e);
}

/* "3.2 ms, 2s ago, the 4th like it; next in 700 ms" */
static void show_checked(const msgpack_object *b)
{
	const msgpack_object *c = ectl_get(b, "checked");
	char text[ECTL_TEXT_MAX], age[32], next[40] = "is running";

	if (!c || c->type != MSGPACK_OBJECT_MAP)
		return;
	if (!ectl_bool(c, "is_under_way"))
		snprintf(next, sizeof(next), "in %llu ms", ectl_uint(c, "next_ms"));
	if (ectl_text(c, "output", text)[0])
		ectl_line("output    %s", text);
	if (ectl_uint(c, "streak"))
		ectl_line("checked   %s, took %.1f ms, %s, %llu in a row; next %s",
			  ectl_ago(c, "ended_ms", age), (double)ectl_uint(c, "took_us") / 1000,
			  ectl_text(c, "last", text), ectl_uint(c, "streak"), next);
	else
		ectl_line("checked   not yet; next %s", next);
}

static void show_one(const msgpack_object *r)
{
	const msgpack_object *b = ectl_at(r, "backends", 0);
	char text[ECTL_TEXT_MAX], age[32];

	ectl_line("backend   %s", ectl_text(b, "spec", text));
	ectl_line("region    %s", ectl_text(b, "region", text));
	ectl_line("health    %s%s, since %s", ectl_text(b, "health", text), flags(b),
		  ectl_ago(b, "changed_ms", age));
	ectl_show_drains(r, ectl_text(b, "spec", text));
	ectl_line("check     %s%s", ectl_text(b, "check", text),
		  ectl_bool(b, "is_check_inherited") ? " (the service's default)" : "");
	if (ectl_text(b, "why", text)[0])
		ectl_line("result    %s", text);
	show_checked(b);
	if (ectl_text(b, "watch", text)[0])
		ectl_line("watches   %s", text);
	if (ectl_text(b, "proxy", text)[0])
		ectl_line("proxy     %s%s", text,
			  ectl_bool(b, "has_proxy_protocol") ? ", with the PROXY protocol" : "");
	if (ectl_text(b, "tied_to", text)[0])
		ectl_line("tied to   container %s", text);
	if (ectl_text(b, "container", text)[0])
		ectl_line("source    %s %s",
			  strchr(text, '/') ? "Kubernetes Service" : "the labels of container",
			  text);
	if (ectl_bool(b, "is_from_file"))
		ectl_line("source    a file in services.d on its node");
	if (!strcmp(ectl_text(b, "cause", text), "others"))
		ectl_line("cause     checked by other nodes, because edged is not running on its "
			  "node");
	else if (!strcmp(text, "stale"))
		ectl_line("cause     stale: edged is not running on its node, and no other node "
			  "can check it");
	else if (!strcmp(text, "silent"))
		ectl_line("cause     silent: clients or path probes get no reply");
	else if (text[0])
		ectl_line("cause     %s", text);
	ectl_line("weight    %llu%s", ectl_uint(b, "weight"), weight_in_effect(b, text));
	if (ectl_uint(b, "max_conns"))
		ectl_line("limit     %llu connections", ectl_uint(b, "max_conns"));
	if (ectl_uint(b, "max_client_conns"))
		ectl_line("limit     %llu connections per client",
			  ectl_uint(b, "max_client_conns"));
	ectl_line("use       %s", ectl_get(b, "share") ? ectl_str(ectl_get(b, "share"), "text")
						       : ectl_str(b, "use"));
	ectl_line("flows     %s", ectl_flows(b, text));
	ectl_line("ports     %s", ectl_text(b, "ports", text)[0] ? text : "all");
	if (ectl_count(b, "port_map"))
		ectl_line("mapping   %s%s", ectl_join(b, "port_map", text),
			  ectl_bool(b, "is_portless") ? " (follows the service's ports)" : "");
	if (ectl_bool(b, "is_outbound"))
		ectl_line("outbound  ports %s",
			  ectl_text(b, "outbound_ports", text)[0] ? text : "none");
	if (ectl_text(b, "outbound_ipv4", text)[0]) {
		ectl_line("          IPv4: %s", text);
		ectl_line("          IPv6: %s", ectl_text(b, "outbound_ipv6", text));
	}
	ectl_line("quic id   %s", quic_id(b, text));
}

#define BACKEND                                                                                    \
	{                                                                                          \
		"BACKEND", ECTL_PARAM(spec), .is_path = true                                       \
	}
#define BACKEND_HELP                                                                               \
	"BACKEND is SERVICE ADDR:PORT or SERVICE/ADDR:PORT for a backend of this node, or "        \
	"NODE/SERVICE/ADDR:PORT as backend list prints it. The port is optional."
#define OWN(field) ECTL_OWN(struct add_options, field)

const struct ectl_command ectl_backend_commands[] = {
	{.noun = "backend",
	 .verb = "add",
	 .method = "backend.add",
	 .help = "Add a backend on this node: the address and port of your application.",
	 .details = BACKEND_HELP "\n\nWithout PORT, the backend gets the service's ports as the "
				 "service maps them. Otherwise PORT corresponds to the service's "
				 "lowest port, and the others keep their offset from it.",
	 .example = "edgectl backend add dns 10.0.0.5:5353 --check dns:name=www.example.com\n"
		    "edgectl backend add web 10.0.0.5:8080 --check http:path=/health,interval=2s",
	 .positional = {BACKEND},
	 .option = ECTL_SETTINGS(
		 ADD, {"pid", "N", "fail the backend as soon as this process exits", OWN(pid)},
		 {"pidfile", "PATH", "the same for the process in this PID file", OWN(pidfile)},
		 {"unit", "NAME", "the same when this systemd unit has no process left", OWN(unit)},
		 {"cgroup", "PATH", "the same when this control group has no process left",
		  OWN(cgroup)},
		 ECTL_IF_NEEDED, ECTL_CHANGE_OPTIONS),
	 .options_bytes = sizeof(struct add_options),
	 .check = check_add,
	 .run = run_add,
	 .show = ectl_show_text},
	{.noun = "backend",
	 .verb = "list",
	 .method = "backend.list",
	 .help = "List the backends of all nodes, their health, and whether they are in use.",
	 .details = "The column USE applies to traffic that enters in this node's region.",
	 .example = "edgectl backend list dns",
	 .positional = {{"SERVICE", ECTL_PARAM(service), .is_optional = true}},
	 .option = {ECTL_WIDE},
	 .run = run_list,
	 .show = show_list},
	{.noun = "backend",
	 .verb = "show",
	 .method = "backend.show",
	 .help = "Show one backend: its last health check, open flows and QUIC server id.",
	 .details = BACKEND_HELP,
	 .example = "edgectl backend show fra-1/dns/10.0.0.5:5353",
	 .positional = {BACKEND},
	 .run = ectl_ask_counted,
	 .show = show_one},
	{.noun = "backend",
	 .verb = "rm",
	 .method = "backend.rm",
	 .help = "Remove a backend of this node.",
	 .details = BACKEND_HELP "\n\nTo let its flows finish first, run backend drain --wait.",
	 .example = "edgectl backend rm dns 10.0.0.5:5353",
	 .positional = {BACKEND},
	 .option = {ECTL_IF_NEEDED, ECTL_CHANGE_OPTIONS},
	 .run = ectl_take_out,
	 .show = ectl_show_text},
	{.noun = "backend",
	 .verb = "set",
	 .method = "backend.set",
	 .help = "Change a backend in place. Open flows are not moved.",
	 .details = BACKEND_HELP "\n\nOnly the weight can be set from another node.",
	 .example = "edgectl backend set dns 10.0.0.5:5353 --weight 50",
	 .positional = {BACKEND},
	 .option =
		 ECTL_SETTINGS(SET, {"unit", "NAME", "systemd unit, as for backend add", OWN(unit)},
			       {"cgroup", "PATH", "control group, as for backend add", OWN(cgroup)},
			       ECTL_CHANGE_OPTIONS),
	 .options_bytes = sizeof(struct add_options),
	 .check = check_set,
	 .run = ectl_move_ports,
	 .show = ectl_show_text},
	{.noun = "backend",
	 .verb = "drain",
	 .method = "backend.drain",
	 .help = "Stop sending new flows to a backend. Open flows continue.",
	 .details = BACKEND_HELP,
	 .example = "edgectl backend drain dns 10.0.0.5:5353 --reason upgrade --wait=5m",
	 .positional = {BACKEND},
	 .option = {ECTL_DRAIN_OPTIONS},
	 .options_bytes = sizeof(struct ectl_drain_options),
	 .run = ectl_drain,
	 .show = ectl_show_text},
	{.noun = "backend",
	 .verb = "undrain",
	 .method = "backend.undrain",
	 .help = "Send new flows to a drained backend again.",
	 .details = BACKEND_HELP,
	 .example = "edgectl backend undrain dns 10.0.0.5:5353",
	 .positional = {BACKEND},
	 .option = {ECTL_CHANGE_OPTIONS},
	 .show = ectl_show_text},
	{0},
};
