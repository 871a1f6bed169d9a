/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/edgectl/mesh.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "cmd/config/conf.h"
#include "cmd/mesh/invites.h"
#include "cmd/rpc/wire.h"
#include "edge/os/resolve.h"
#include "edge/base/duration.h"

static bool has_before(const struct ectl_texts *list, size_t i)
{
	for (size_t k = 0; k < i; k++)
		if (!strcmp(list->text[k], list->text[i]))
			return true;
	return false;
}

/* Interfaces, and patterns of them, as edge.conf takes them: one each, once. */
static int check_names(const struct ectl_texts *list, const char *option, struct err *e)
{
	for (size_t i = 0; i < list->count; i++) {
		const char *name = list->text[i];

		if (!name[0] || strlen(name) > 31 || strpbrk(name, " \t\r\n/;#"))
			return err_set(e, -EINVAL,
				       "%s: got '%.60s', expected one interface name or pattern",
				       option, name);
		if (has_before(list, i))
			return err_set(e, -EINVAL, "%s: got '%.60s' twice", option, name);
	}
	return 0;
}

static bool announces_prefix(const struct mesh_node_options *o)
{
	return o->announce && !strcmp(o->announce, "prefix");
}

static int check_prefix(const struct mesh_node_options *o, size_t i, struct err *e)
{
	const struct ectl_texts *list = &o->vip_prefix;
	const char *text = list->text[i];
	struct ip_prefix p;

	if (ip_parse_prefix(text, &p))
		return err_set(e, -EINVAL,
			       "--vip-prefix: got '%.60s', expected ADDRESS/LENGTH with no host "
			       "bits set, such as 198.51.100.0/24",
			       text);
	if (ip_is_loopback(&p.addr) || ip_is_multicast(&p.addr))
		return err_set(e, -EINVAL,
			       "--vip-prefix: got '%.60s', expected a range that is neither "
			       "loopback nor multicast",
			       text);
	if (announces_prefix(o) && !conf_may_announce(&p))
		return err_set(e, -EINVAL, "--announce prefix requires " CONF_ANNOUNCE_WANT);
	return has_before(list, i) ? err_set(e, -EINVAL, "--vip-prefix: got '%.60s' twice", text)
				   : 0;
}

#define PATH_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-+"

static int check_segment(const struct mesh_node_options *o, struct err *e)
{
	const char *hook = o->floating_hook;

	if (o->segment && model_name_check(o->segment))
		return err_set(
			e, -EINVAL,
			"--segment: got '%.60s', expected 1 to 31 lower-case letters, digits "
			"and inner hyphens",
			o->segment);
	if (o->segment && !o->vip_prefix.count)
		return err_set(e, -EINVAL, "--segment requires --vip-prefix PREFIX");
	if (o->announce && strcmp(o->announce, "vips") != 0 && !announces_prefix(o))
		return err_set(e, -EINVAL, "--announce: got '%.60s', expected vips or prefix",
			       o->announce);
	if (announces_prefix(o) &&
	    (!o->vip_prefix.count || (o->segment && strcmp(o->segment, "none") != 0)))
		return err_set(e, -EINVAL,
			       "--announce prefix requires --vip-prefix, and cannot be used with a "
			       "segment");
	if (hook && (!o->segment || !strcmp(o->segment, "none")))
		return err_set(e, -EINVAL, "--floating-hook requires --segment NAME");
	if (hook &&
	    (hook[0] != '/' || strlen(hook) >= CONF_TEXT_MAX || hook[strspn(hook, PATH_BYTES)]))
		return err_set(e, -EINVAL,
			       "--floating-hook: got '%.60s', expected an absolute path of at most "
			       "%d letters, digits and / . _ - +",
			       hook, CONF_TEXT_MAX - 1);
	return 0;
}

/* What is wrong on any machine. cmd/edgectl/mesh_checks.c has the checks of this one. */
static int check_node(struct ectl_line *l, struct err *e)
{
	const struct mesh_node_options *o = l->options;

	if (check_names(&o->public_if, "--public", e) || check_names(&o->uplink, "--uplink", e) ||
	    check_names(&o->bridge, "--bridge", e))
		return e->code;
	if (o->replace && (o->name || o->is_no_start))
		return err_set(e, -EINVAL, "--replace cannot be used with --name or --no-start");
	if (o->is_reconfigure && !o->is_no_start)
		return err_set(e, -EINVAL,
			       "--reconfigure requires --no-start; restart the daemons afterwards");
	if (o->ephemeral_s && o->replace)
		return err_set(e, -EINVAL, "--ephemeral cannot be used with --replace");
	if (o->mtu && o->mtu < MESH_MTU_MIN)
		return err_set(e, -EINVAL, "--mtu: got %u, expected %u to %u", (unsigned int)o->mtu,
			       MESH_MTU_MIN, MESH_MTU_MAX);
	for (size_t i = 0; i < o->containers.count; i++)
		if (!conf_allow_is_valid(o->containers.text[i]))
			return err_set(
				e, -EINVAL,
				"--containers: got '%.60s', expected service names separated "
				"by commas, in which * matches any characters",
				o->containers.text[i]);
	if (check_segment(o, e))
		return e->code;
	for (size_t i = 0; i < o->vip_prefix.count; i++)
		if (check_prefix(o, i, e))
			return e->code;
	if (mesh_check_share_options(o, e))
		return e->code;
	if (o->vip_prefix.count && !o->public_if.count && !o->share.count)
		return err_set(e, -EINVAL,
			       "--vip-prefix requires --public INTERFACE, because only an edge "
			       "announces VIPs");
	return 0;
}

static void show_tokens(const msgpack_object *r)
{
	static const char *const heads[] = {"ID", ">USES LEFT", "EXPIRES IN", "ADMITS THROUGH",
					    NULL};
	struct ectl_table *t = ectl_table_new(heads);
	char span[24];

	for (size_t i = 0; i < ectl_count(r, "tokens"); i++) {
		const msgpack_object *k = ectl_at(r, "tokens", i);

		ectl_cell(t, "%s", ectl_str(k, "id"));
		if (ectl_bool(k, "is_fleet"))
			ectl_cell(t, "any");
		else
			ectl_cell(t, "%llu", ectl_uint(k, "uses"));
		ectl_cell(t, "%s", duration_rounded_text(ectl_uint(k, "left_s") * 1000, span));
		if (ectl_bool(k, "is_fleet"))
			ectl_cell(t, "%llu of %llu nodes (fleet token from %s)",
				  ectl_uint(k, "live_inviters"), ectl_uint(k, "inviters"),
				  ectl_str(k, "issuer"));
		else
			ectl_cell(t, "this node");
	}
	ectl_table_print(t, "");
}

#define NODE(field) ECTL_OWN(struct mesh_node_options, field)
#define NODE_LIST(field) NODE(field), .is_repeatable = true, .max = CONF_PATTERNS_MAX
/* clang-format off */
#define NODE_OPTIONS                                                                               \
	{"region", "NAME", "region of this node (required)", NODE(region), .is_required = true},   \
	{"name", "NAME", "name of this node (default: the host name)", NODE(name)},                \
	{"public", "INTERFACE", "interface that receives client traffic; makes this node an edge", \
	 NODE_LIST(public_if)},                                                                    \
	{"vip-prefix", "PREFIX", "range of VIPs that this edge may announce",                      \
	 NODE_LIST(vip_prefix)},                                                                   \
	{"announce", "vips|prefix", "announce only VIPs (default), or also each whole --vip-prefix", \
	 NODE(announce)},                                                                          \
	{"share", "ADDRESS", "address of this machine (or auto, auto6) for the VIP shared; makes this node an edge", \
	 NODE(share), .is_repeatable = true, .max = MODEL_SHARE_ADDRS_MAX},                        \
	{"segment", "NAME",                                                                        \
	 "answer ARP for the VIPs, together with the other edges of this name (layer 2 mode)",     \
	 NODE(segment)},                                                                           \
	{"floating-hook", "PATH", "program that moves a provider's floating address to this edge", \
	 NODE(floating_hook)},                                                                     \
	{"uplink", "INTERFACE",                                                                    \
	 "interface through which backends send replies (default: that of the default route)",     \
	 NODE_LIST(uplink)},                                                                       \
	{"bridge", "PATTERN", "bridge that containers or VMs are attached to", NODE_LIST(bridge)}, \
	{"containers", "SERVICES",                                                                 \
	 "let labelled containers join these services, such as web,dns or '*'",                    \
	 NODE_LIST(containers)},                                                                   \
	{"endpoint", "ADDRESS[:PORT]",                                                             \
	 "address or DNS name at which other nodes reach this node's WireGuard (default port: 51820); "        \
	 "none for a node behind NAT",                                                             \
	 NODE(endpoint)},                                                                          \
	{"mtu", "BYTES", "MTU of the mesh device (default: 80 below the network's, at most 1420)", \
	 NODE(mtu), .max = MESH_MTU_MAX},                                                          \
	{"if-needed", NULL, "succeed if this machine already has these settings, and fail if it has others", \
	 NODE(is_if_needed)},                                                                      \
	{"reconfigure", NULL, "with --no-start: like --if-needed, but rewrite edge.conf if it has other settings", \
	 NODE(is_reconfigure)},                                                                    \
	{"append", "FILE", "add the sections in this file to edge.conf", NODE(append)},            \
	{"no-start", NULL, "write /etc/edge, but do not start the daemons", NODE(is_no_start)}
/* clang-format on */

/* edged repeats the lookup, so a failure is only a warning. */
static int check_endpoint(struct ectl_line *l, struct err *e)
{
	struct resolved found = {0};
	struct endpoint p;

	if (!endpoint_parse(l->args.spec, MESH_WG_PORT, &p) && p.name[0] &&
	    resolve_all(p.name, &found, e))
		ectl_error_line("edgectl: warning: %s", e->text);
	return 0;
}

const struct ectl_command ectl_mesh_commands[] = {
	{.noun = "mesh",
	 .verb = "init",
	 .help = "Create a mesh with this machine as its first node.",
	 .details = "Prints the command that joins other machines. Requires root.",
	 .example = "edgectl mesh init --region ams --public eth0 --vip-prefix 198.51.100.0/24",
	 .option = {NODE_OPTIONS,
		    {"cluster", "NAME", "name of the mesh (default: edge)", NODE(cluster)},
		    {"uses", "N", "number of machines that the token admits (default: 100)",
		     NODE(uses), .max = INVITE_USES_MAX},
		    {"ipv4", NULL,
		     "use IPv4 inside the tunnels, so that kernels without IPv6 can join",
		     NODE(is_ipv4)}},
	 .options_bytes = sizeof(struct mesh_node_options),
	 .check = check_node,
	 .run = mesh_init,
	 .is_local = true},
	{.noun = "mesh",
	 .verb = "join",
	 .help = "Add this machine to a mesh, using a token from mesh init or mesh invite.",
	 .details = "With - in place of TOKEN, the token is read from standard input, which keeps "
		    "it out of the shell's history and the process list. "
		    "If a check of this machine fails, nothing is written and the token is not "
		    "used up. Requires root.",
	 .example = "edgectl mesh join TOKEN --region fra\n"
		    "ssh ams-1 edgectl mesh invite | edgectl mesh join - --region fra",
	 .positional = {{"TOKEN", NODE(token)}},
	 .option = {NODE_OPTIONS,
		    {"replace", "NODE",
		     "take the name and the backends of a node that is down, and remove it",
		     NODE(replace)},
		    {"ephemeral", "DURATION",
		     "let the mesh forget this node when it has been down for this time (default: "
		     "2m)",
		     NODE(ephemeral_s), .unit = ECTL_SECONDS, .max = MODEL_EPHEMERAL_S_MAX,
		     .implied = "2m"},
		    ECTL_FORCE_REMOVAL},
	 .options_bytes = sizeof(struct mesh_node_options),
	 .check = check_node,
	 .run = mesh_join,
	 .is_local = true},
	{.noun = "mesh",
	 .verb = "invite",
	 .method = "mesh.invite",
	 .help = "Create a token that lets machines join the mesh.",
	 .details = "Keep the token secret: anyone who has it can obtain the cluster key. Requires "
		    "root.",
	 .example = "edgectl mesh invite --uses 3 --for 30m\n"
		    "edgectl mesh invite --fleet",
	 .option = {{"uses", "N", "number of machines that may join (default: 1)",
		     ECTL_PARAM(count)},
		    {"replace", "NODE",
		     "print the command that replaces this node, which must be down",
		     ECTL_PARAM(node)},
		    {"endpoint", "HOST[:PORT]",
		     "address or DNS name of the new machine, if this node is behind NAT",
		     ECTL_PARAM(spec)},
		    {"fleet", NULL,
		     "create a token for a launch template: it admits any number of machines, "
		     "through up to 8 nodes",
		     ECTL_OWN(struct mesh_invite_options, is_fleet)},
		    {"for", "DURATION",
		     "time until the token expires (default: 1h, or 365d with --fleet)",
		     ECTL_OWN(struct mesh_invite_options, seconds), .unit = ECTL_SECONDS,
		     .max = FLEET_TOKEN_S_MAX},
		    ECTL_FORCE_REMOVAL},
	 .options_bytes = sizeof(struct mesh_invite_options),
	 .check = mesh_check_invite,
	 .run = mesh_invite},
	{.noun = "mesh",
	 .verb = "return",
	 .help = "Ask the mesh to take this ephemeral node back after it was forgotten.",
	 .details = "edgefwd runs this command by itself while the node is cut off. It exits with "
		    "1 if the mesh refuses the node, and with 3 if it cannot ask the mesh. "
		    "Requires root.",
	 .example = "edgectl mesh return",
	 .run = mesh_return,
	 .is_local = true},
	{.noun = "mesh",
	 .verb = "replace",
	 .method = "node.replace",
	 .help = "Finish a mesh join --replace that was interrupted.",
	 .example = "edgectl mesh replace",
	 .option = {ECTL_FORCE_REMOVAL},
	 .check = ectl_pass_force,
	 .show = ectl_show_text},
	{.noun = "mesh",
	 .verb = "endpoint",
	 .method = "mesh.endpoint",
	 .help = "Reconnect to a node whose address has changed.",
	 .details = "Once the tunnel works, the node reports its endpoint itself. Requires root.",
	 .example = "edgectl mesh endpoint vps 203.0.113.77",
	 .positional = {{"NODE", ECTL_PARAM(node)}, {"HOST[:PORT]", ECTL_PARAM(spec)}},
	 .check = check_endpoint,
	 .show = ectl_show_text},
	{.noun = "mesh",
	 .verb = "tokens",
	 .method = "mesh.tokens",
	 .help = "List this node's valid tokens, and the fleet tokens of the mesh.",
	 .example = "edgectl mesh tokens",
	 .show = show_tokens},
	{.noun = "mesh",
	 .verb = "revoke",
	 .method = "mesh.revoke",
	 .help = "Cancel a token. mesh tokens shows its ID.",
	 .example = "edgectl mesh revoke ID",
	 .positional = {{"ID", ECTL_PARAM(name)}},
	 .show = ectl_show_text},
	{.noun = "mesh",
	 .verb = "status",
	 .method = "node.list",
	 .help = "Show each tunnel's last handshake, traffic, round-trip time and path MTU.",
	 .example = "edgectl mesh status",
	 .run = mesh_status},
	{.noun = "mesh",
	 .verb = "rekey",
	 .help = "Replace this node's WireGuard key while the node keeps serving.",
	 .details = "Requires root.",
	 .example = "edgectl mesh rekey",
	 .run = mesh_rekey},
	{.noun = "mesh",
	 .verb = "leave",
	 .help = "Take this machine out of its mesh, and delete its configuration and keys.",
	 .details = "Requires root.",
	 .example = "edgectl mesh leave --yes",
	 .option = {{"yes", NULL, "confirm; without this option nothing is changed",
		     ECTL_OWN(struct mesh_leave_options, is_confirmed)}},
	 .options_bytes = sizeof(struct mesh_leave_options),
	 .run = mesh_leave,
	 .is_local = true},
	{.noun = "mesh",
	 .verb = "remove",
	 .method = "node.rm",
	 .help = "Remove a node that is dead or has left. This is the same as node rm.",
	 .details = "All nodes ignore its records and close their tunnels to it. It can return "
		    "only after edgectl node restore.",
	 .example = "edgectl mesh remove fra-2 --reason decommissioned",
	 .positional = {{"NODE", ECTL_PARAM(name)}},
	 .option = {{"reason", "TEXT", "a note that is stored with the removal",
		     ECTL_PARAM(reason)},
		    ECTL_FORCE_REMOVAL,
		    ECTL_MESSAGE},
	 .check = ectl_pass_force,
	 .show = ectl_show_text},
	{0},
};
