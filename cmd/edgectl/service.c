/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include <errno.h>
#include <stdio.h>

#include "cmd/edgectl/edgectl.h"
#include "edge/model/share.h"

static const char *regions(const msgpack_object *s, char buf[ECTL_TEXT_MAX])
{
	size_t len = 0;

	buf[0] = 0;
	for (size_t i = 0; i < ectl_count(s, "regions") && len < ECTL_TEXT_MAX; i++) {
		const msgpack_object *g = ectl_at(s, "regions", i);

		len += (size_t)snprintf(buf + len, ECTL_TEXT_MAX - len, "%s%.60s %llu/%llu",
					i ? ", " : "", ectl_str(g, "region"),
					ectl_uint(g, "usable"), ectl_uint(g, "backends"));
	}
	return buf;
}

void ectl_show_services(const msgpack_object *r, const char *indent)
{
	static const char *const heads[] = {"SERVICE", "~VIPS",	   "~PORTS", "HASH",
					    ">USABLE", "~REGIONS", NULL};
	static const char *const wide[] = {"SERVICE", "VIPS",	 "PORTS",    "HASH",
					   ">USABLE", "REGIONS", "POLICIES", NULL};
	struct ectl_table *t = ectl_table_new(ectl_is_wide ? wide : heads);
	char text[ECTL_TEXT_MAX];

	for (size_t i = 0; i < ectl_count(r, "services"); i++) {
		const msgpack_object *s = ectl_at(r, "services", i);

		ectl_cell(t, "%s%s", ectl_str(s, "name"),
			  ectl_bool(s, "is_shadowed") ? " (shadowed)" : "");
		ectl_cell(t, "%s", ectl_join(s, "vips", text));
		ectl_cell(t, "%s", ectl_join(s, "ports", text));
		ectl_cell(t, "%s", ectl_str(s, "hash"));
		ectl_cell(t, "%llu/%llu", ectl_uint(s, "usable"), ectl_uint(s, "backends"));
		ectl_cell(t, "%s", regions(s, text));
		if (ectl_is_wide)
			ectl_cell(t, "%s", ectl_policy(s, text));
	}
	ectl_table_print(t, indent);
}

static void show_list(const msgpack_object *r)
{
	if (ectl_count(r, "services"))
		ectl_show_services(r, "");
	else
		puts("no services");
}

/* The service's mapping, and that of each backend which has another. */
static void show_ports(const msgpack_object *r, const msgpack_object *s)
{
	char own[ECTL_TEXT_MAX], other[ECTL_TEXT_MAX];

	ectl_line("ports     %s",
		  ectl_join(s, ectl_has(s, "port_map") ? "port_map" : "ports", own));
	for (size_t i = 0; i < ectl_count(r, "backends"); i++) {
		const msgpack_object *b = ectl_at(r, "backends", i);

		if (ectl_join(b, "port_map", other)[0] && strcmp(own, other) != 0 &&
		    (strchr(own, ':') || strchr(other, ':')))
			ectl_line("          %s on %s", other, ectl_str(b, "spec"));
	}
}

static void show_one(const msgpack_object *r)
{
	const msgpack_object *s = ectl_at(r, "services", 0);
	char text[ECTL_TEXT_MAX];

	ectl_line("service   %s%s", ectl_str(s, "name"),
		  ectl_bool(s, "is_shadowed")
			  ? " (shadowed: an older service uses the same VIP and port)"
			  : "");
	ectl_line("vips      %s", ectl_join(s, "vips", text));
	for (size_t i = 0; i < ectl_count(r, "shared_addresses"); i++) {
		const msgpack_object *at = ectl_at(r, "shared_addresses", i);

		ectl_line("          %s on %s", ectl_str(at, "address"), ectl_str(at, "node"));
	}
	if (ectl_count(s, "edges"))
		ectl_line("edges     %s", ectl_join(s, "edges", text));
	show_ports(r, s);
	ectl_line("policies  %s", ectl_policy(s, text));
	ectl_line("usable    %llu of %llu, by region: %s", ectl_uint(s, "usable"),
		  ectl_uint(s, "backends"), regions(s, text));
	if (ectl_count(r, "filters")) {
		puts("\nfilters");
		ectl_show_filters(r, "  ");
	}
	if (ectl_count(r, "backends")) {
		puts("\nbackends");
		ectl_is_wide = true;
		ectl_show_backends(r, "  ");
	}
	ectl_show_outcomes(r, "name", 0);
}

struct service_options {
	const char *check;
};
/* clang-format off */
#define CHECK_OPTION {"check", "SPEC", "the same as the policy check=SPEC: the health check of the backends that have none of their own", \
		      ECTL_OWN(struct service_options, check)}
/* clang-format on */

static int add_check(struct ectl_line *l, struct err *e)
{
	const struct service_options *o = l->options;
	char policy[MODEL_CHECK_TEXT_MAX];

	if (!o->check)
		return 0;
	snprintf(policy, sizeof(policy), "check=%s", o->check);
	return ctl_args_set(&l->args, CTL_A_policy, policy, "--check", e);
}

static int check_set(struct ectl_line *l, struct err *e)
{
	return add_check(l, e) ?: ctl_args_service_set(&l->args, NULL, e);
}

static int check_add(struct ectl_line *l, struct err *e)
{
	struct model_service s;

	if (add_check(l, e) || ctl_args_service(&l->args, &s, e))
		return -EINVAL;
	if (!l->is_forced || !model_service_is_shared(&s))
		return 0;
	return ctl_args_set(&l->args, CTL_A_policy, "host_ports=take", "--policy", e);
}

/* packaging/edgectl.completion reads the first word of each indented line. */
#define POLICY_HELP(name, field, values, by_default, l4_proto, flags, help, ...)                   \
	name "=" POLICY_FORM(values) "\t" help " [default: " by_default "]\n"
static const char policy_help[] =
	"The value off removes a numeric policy. The manual's page on policies has the details.\n"
	"\n" POLICY_TABLE(POLICY_HELP);

const struct ectl_command ectl_service_commands[] = {
	{.noun = "service",
	 .verb = "add",
	 .method = "service.add",
	 .help = "Create a service for the whole mesh, with its VIPs and ports.",
	 .details = "The service receives traffic once it has a usable backend; see edgectl "
		    "backend add --help.",
	 .example = "edgectl service add dns --vip 198.51.100.53 --port udp/53 --port tcp/53",
	 .positional = {{"NAME", ECTL_PARAM(name)}},
	 .option = {{"vip", "ADDRESS",
		     "IPv4 or IPv6 address that clients connect to; shared or shared6 for the "
		     "addresses that edges share",
		     ECTL_PARAM(vips), .is_required = true, .is_repeatable = true},
		    {"port", "PROTO/PORT",
		     "udp/53, tcp/80, 80/tcp, or a range such as udp/5000-5999; tcp/80:8080 maps "
		     "port 80 to the backends' port 8080",
		     ECTL_PARAM(ports), .is_required = true, .is_repeatable = true},
		    {"edge", "NODE", "use only this edge's shared addresses (default: all)",
		     ECTL_PARAM(edges), .is_repeatable = true},
		    {"policy", "KEY=VALUE", "a policy; edgectl service set --help lists them",
		     ECTL_PARAM(policy), .is_repeatable = true},
		    {"force", NULL, "take ports of shared addresses even where the host listens",
		     ECTL_COMMON(is_forced)},
		    CHECK_OPTION,
		    ECTL_IF_NEEDED,
		    ECTL_MESSAGE,
		    ECTL_GUARD},
	 .options_bytes = sizeof(struct service_options),
	 .check = check_add,
	 .show = ectl_show_text},
	{.noun = "service",
	 .verb = "set",
	 .method = "service.set",
	 .help = "Change the VIPs, ports, edges or policies of a service.",
	 .details = policy_help,
	 .example = "edgectl service set dns source_pps=1000 slow_start=30s\n"
		    "edgectl service set web --add-port tcp/443:8443",
	 .positional = {{"NAME", ECTL_PARAM(name)},
			{"KEY=VALUE", ECTL_PARAM(policy), .is_repeatable = true,
			 .is_optional = true}},
	 .option = {{"vip", "ADDRESS", "replace all VIPs", ECTL_PARAM(vips), .is_repeatable = true},
		    {"port", "PROTO/PORT", "replace all ports", ECTL_PARAM(ports),
		     .is_repeatable = true},
		    {"add-port", "PROTO/PORT", "add a port, or change its mapping",
		     ECTL_PARAM(add_ports), .is_repeatable = true},
		    {"rm-port", "PROTO/PORT", "remove a port", ECTL_PARAM(rm_ports),
		     .is_repeatable = true},
		    {"edge", "NODE", "use only this edge's shared addresses; all lifts the limit",
		     ECTL_PARAM(edges), .is_repeatable = true},
		    CHECK_OPTION,
		    ECTL_CHANGE_OPTIONS},
	 .options_bytes = sizeof(struct service_options),
	 .check = check_set,
	 .run = ectl_move_ports,
	 .show = ectl_show_text},
	{.noun = "service",
	 .verb = "show",
	 .method = "service.show",
	 .help = "Show one service with its policies, filters and backends.",
	 .example = "edgectl service show dns",
	 .positional = {{"NAME", ECTL_PARAM(name)}},
	 .run = ectl_ask_counted,
	 .show = show_one},
	{.noun = "service",
	 .verb = "list",
	 .method = "service.list",
	 .help = "List all services, and how many backends are usable in each region.",
	 .example = "edgectl service list",
	 .option = {ECTL_WIDE},
	 .show = show_list},
	{.noun = "service",
	 .verb = "rm",
	 .method = "service.rm",
	 .help = "Remove a service from the whole mesh.",
	 .example = "edgectl service rm dns",
	 .positional = {{"NAME", ECTL_PARAM(name)}},
	 .option = {ECTL_IF_NEEDED, ECTL_CHANGE_OPTIONS},
	 .run = ectl_take_out,
	 .show = ectl_show_text},
	{0},
};
