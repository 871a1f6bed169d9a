/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include <errno.h>
#include <stdio.h>

#include "cmd/edgectl/edgectl.h"

static const char *regions(const msgpack_object *s, char buf[ECTL_TEXT_MAX])
{
	char name[ECTL_TEXT_MAX];
	size_t len = 0;

	buf[0] = 0;
	for (size_t i = 0; i < ectl_count(s, "regions") && len < ECTL_TEXT_MAX; i++) {
		const msgpack_object *g = ectl_at(s, "regions", i);

		len += (size_t)snprintf(buf + len, ECTL_TEXT_MAX - len, "%s%.60s %llu/%llu",
					i ? ", " : "", ectl_text(g, "region", name),
					(unsigned long long)ectl_uint(g, "usable"),
					(unsigned long long)ectl_uint(g, "backends"));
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

		ectl_cell(t, "%s%s", ectl_text(s, "name", text),
			  ectl_bool(s, "is_shadowed") ? " (shadowed)" : "");
		ectl_cell(t, "%s", ectl_join(s, "vips", text));
		ectl_cell(t, "%s", ectl_join(s, "ports", text));
		ectl_cell(t, "%s", ectl_text(s, "hash", text));
		ectl_cell(t, "%llu/%llu", (unsigned long long)ectl_uint(s, "usable"),
			  (unsigned long long)ectl_uint(s, "backends"));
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

static void show_one(const msgpack_object *r)
{
	const msgpack_object *s = ectl_at(r, "services", 0);
	char text[ECTL_TEXT_MAX];

	ectl_line("service   %s%s", ectl_text(s, "name", text),
		  ectl_bool(s, "is_shadowed")
			  ? " (shadowed: an older service uses the same VIP and port)"
			  : "");
	ectl_line("vips      %s", ectl_join(s, "vips", text));
	for (size_t i = 0; i < ectl_count(r, "shared_addresses"); i++) {
		const msgpack_object *at = ectl_at(r, "shared_addresses", i);
		char node[ECTL_TEXT_MAX];

		ectl_line("          %s on %s", ectl_text(at, "address", text),
			  ectl_text(at, "node", node));
	}
	ectl_line("ports     %s", ectl_join(s, "ports", text));
	ectl_line("policies  %s", ectl_policy(s, text));
	ectl_line("usable    %llu of %llu, by region: %s",
		  (unsigned long long)ectl_uint(s, "usable"),
		  (unsigned long long)ectl_uint(s, "backends"), regions(s, text));
	if (ectl_count(r, "filters")) {
		puts("\nfilters");
		ectl_show_filters(r, "  ");
	}
	if (ectl_count(r, "backends")) {
		puts("\nbackends");
		ectl_is_wide = true;
		ectl_show_backends(r, "  ");
	}
}

static int check_set(struct ectl_line *l, struct err *e)
{
	return ctl_args_policy(&l->args, e);
}

static int check_add(struct ectl_line *l, struct err *e)
{
	struct ctl_texts *policy = &l->args.policy;
	struct model_service s;

	if (l->is_forced && policy->count == MODEL_POLICIES_MAX)
		return err_set(e, -EINVAL, "service add: --force: there are too many policies");
	if (l->is_forced) {
		snprintf(policy->text[policy->count++], CTL_TEXT_BYTES, "host_ports=take");
		l->args.has |= CTL_BIT(policy);
	}
	return ctl_args_service(&l->args, &s, e);
}

/* packaging/edgectl.completion reads the first word of each indented line. */
static const char policy_help[] =
	"The value off removes a numeric policy. The manual's page on policies has the details.\n\n"
	"  hash=5tuple|source|packet\n"
	"                          pick the backend per flow (default), client or packet\n"
	"  pps=N                   packets per second that each edge accepts\n"
	"  source_pps=N            the same limit for each source\n"
	"  prefix4=BITS            length of one IPv4 source (default: 32)\n"
	"  prefix6=BITS            length of one IPv6 source (default: 64)\n"
	"  syn_pps=N               above N SYNs per second, verify client addresses\n"
	"  hop_pps=N               limit on queries per second by which a worker looks\n"
	"                          for a moved flow on other workers\n"
	"  return=edge|direct      reply through the edge (default) or directly\n"
	"  mtu=too-big|carry       report (default) or fragment oversized packets\n"
	"  reject=on|off           refuse, rather than drop, what cannot be served\n"
	"  quic=on|off             route QUIC packets by connection id\n"
	"  closed=on|off           accept only clients that a filter allows\n"
	"  eject=PERCENT           limit on the share of backends that are taken out\n"
	"                          for refusing clients (default: 50)\n"
	"  spill=PERCENT           also use the next region if a smaller share of this\n"
	"                          region's backends is usable\n"
	"  panic=PERCENT           also use failing backends if a smaller share of all\n"
	"                          backends passes its check\n"
	"  slow_start=DURATION     raise a new backend's weight over this time\n"
	"  udp_idle=DURATION       idle timeout of UDP flows (default: 5m)\n"
	"  tcp_idle=DURATION       idle timeout of TCP connections (default: 5d)\n"
	"  local=prefer|off        prefer backends on the edge's own node\n"
	"  udp_suspect=move|stay   UDP flows of a suspect node move (default) or stay\n"
	"  on_failure=keep|reset   keep (default) or reset a failing backend's TCP\n"
	"  host_ports=keep|take    on a shared address, leave the ports on which the\n"
	"                          host listens to the host (default), or take them\n"
	"  moves=on|off            has no effect on nodes of this version\n"
	"  rows=N                  lookup table size: 251, 1021, 4099, 16381 or 65537\n";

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
		     "udp/53, tcp/80, 80/tcp, or a range such as udp/5000-5999", ECTL_PARAM(ports),
		     .is_required = true, .is_repeatable = true},
		    {"policy", "KEY=VALUE", "a policy; edgectl service set --help lists them",
		     ECTL_PARAM(policy), .is_repeatable = true},
		    {"force", NULL, "take ports of shared addresses even where the host listens",
		     ECTL_COMMON(is_forced)}},
	 .check = check_add,
	 .show = ectl_show_text},
	{.noun = "service",
	 .verb = "set",
	 .method = "service.set",
	 .help = "Change policies of a service. To change its VIPs or ports, use apply.",
	 .details = policy_help,
	 .example = "edgectl service set dns source_pps=1000 slow_start=30s",
	 .positional = {{"NAME", ECTL_PARAM(name)},
			{"KEY=VALUE", ECTL_PARAM(policy), .is_repeatable = true}},
	 .check = check_set,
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
	 .option = {ECTL_FORCE},
	 .run = ectl_remove_service,
	 .show = ectl_show_text},
	{0},
};
