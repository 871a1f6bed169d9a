/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Creates a token and prints the command that joins another machine with it. */
#include "cmd/edgectl/mesh.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/config/conf.h"
#include "cmd/rpc/wire.h"
#include "edge/os/resolve.h"
#include "edge/base/duration.h"

#define FLEET_S (UINT64_C(365) * 86400) /* the default lifetime of a fleet token */
#define PLAIN "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-/"

/* The line is pasted into a shell, which must not expand a pattern. */
static void write_word(FILE *f, const char *word)
{
	if (!word[strspn(word, PLAIN)]) {
		fputs(word, f);
		return;
	}
	fputc('\'', f);
	for (; *word; word++)
		if (*word == '\'')
			fputs("'\\''", f);
		else
			fputc(*word, f);
	fputc('\'', f);
}

/* The options that make the new node an edge like this one. Returns false if there are none: this node is no edge, or
 * only shares its own address. */
static bool write_edge_options(FILE *f, const char *socket)
{
	char text[IP_TEXT_MAX];
	struct conf c;
	struct err e;

	if (conf_load(MESH_CONF, &c, &e) || strcmp(c.control, socket) != 0 ||
	    (c.share_count && !c.vip_prefix_count))
		return false;
	for (size_t i = 0; i < c.public_count; i++) {
		fputs(" --public ", f);
		write_word(f, c.public_if[i]);
	}
	for (size_t i = 0; i < c.vip_prefix_count; i++)
		fprintf(f, " --vip-prefix %s", ip_prefix_text(&c.vip_prefix[i], text));
	if (c.announces_prefix)
		fputs(" --announce prefix", f);
	if (c.vip_prefix_count && (c.segment[0] || c.is_routed))
		fprintf(f, " --segment %s", c.is_routed ? "none" : c.segment);
	if (c.floating_hook[0]) {
		fputs(" --floating-hook ", f);
		write_word(f, c.floating_hook);
	}
	return c.public_count > 0;
}

static void explain_fleet(const msgpack_object *r)
{
	unsigned long long count = ectl_uint(r, "inviters");
	char span[24];

	fprintf(stderr,
		"Put this command into the launch template, with the machines' region.\n"
		"The token admits any number of machines through %llu node%s, and expires in %s. "
		"'edgectl mesh revoke %s' ends it.\n",
		count, ectl_plural(count),
		duration_rounded_text(ectl_uint(r, "seconds") * 1000, span), ectl_str(r, "id"));
}

static void explain(const msgpack_object *r, bool is_edge)
{
	uint64_t uses = ectl_uint(r, "uses");
	char span[24];

	if (ectl_bool(r, "is_fleet")) {
		explain_fleet(r);
		return;
	}
	if (ectl_bool(r, "has_setup"))
		fputs("Run this command as root on the new machine.\n", stderr);
	else if (ectl_has(r, "options"))
		fputs("Run this command as root on the new machine. Add --containers, --bridge and "
		      "--segment if the old one had them.\n",
		      stderr);
	else
		fprintf(stderr,
			"Run this command as root on the new machine, with its region. %s\n",
			is_edge ? "On a worker, leave out the options after the region."
				: "On an edge, add --share ADDRESS, or --public INTERFACE "
				  "--vip-prefix "
				  "PREFIX.");
	fprintf(stderr,
		"The token admits %llu machine%s and expires in %s. 'edgectl mesh invite' creates "
		"another one.\n",
		(unsigned long long)uses, uses == 1 ? "" : "s",
		duration_rounded_text(ectl_uint(r, "seconds") * 1000, span));
}

int mesh_print_invitation(const struct ectl_line *l, struct ctl_client *c, const struct ctl_args *a,
			  struct err *e)
{
	char options[ECTL_TEXT_MAX], *command = NULL;
	const msgpack_object *result;
	size_t len = 0;
	bool is_edge;
	FILE *f;
	int rc = ectl_call(c, "mesh.invite", a, &result, e);

	if (rc)
		return rc;
	f = ectl_need(open_memstream(&command, &len));
	fprintf(f, MESH_JOIN_COMMAND "%s ", ectl_str(result, "token"));
	fputs(a->node[0] ? ectl_text(result, "options", options) : "--region REGION", f);
	fputs(a->lifetime ? " --ephemeral --if-needed" : "", f);
	is_edge = !a->node[0] && !a->lifetime && write_edge_options(f, l->socket);
	ectl_need(fclose(f) ? NULL : command);
	if (l->is_json) {
		json_t *all = ectl_need(ctl_to_json(result));

		(void)json_object_set_new(all, "command", ctl_text_json(command));
		ectl_print_json(all);
	} else {
		puts(command);
		fflush(stdout); /* before the explanation, also in a pipe */
		explain(result, is_edge);
	}
	if (a->lifetime && ectl_uint(result, "inviters") == 1)
		ectl_error_line(
			"edgectl: warning: the token stops working if its only node is lost: "
			"create it after more permanent nodes have joined");
	explicit_bzero(command, len);
	free(command);
	return 0;
}

int mesh_check_invite(struct ectl_line *l, struct err *e)
{
	const struct mesh_invite_options *o = l->options;
	char span[24];

	if (!o->is_fleet && o->seconds > ctl_arg_max(CTL_A_seconds))
		return err_set(e, -EINVAL,
			       "--for: got %s, expected at most 1d, or 366d with --fleet",
			       duration_rounded_text(o->seconds * 1000, span));
	if (o->is_fleet && (l->args.has & (CTL_BIT(count) | CTL_BIT(node) | CTL_BIT(spec))))
		return err_set(e, -EINVAL,
			       "--fleet cannot be used with --uses, --replace or --endpoint");
	return ectl_pass_force(l, e);
}

int mesh_invite(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
		struct err *e)
{
	const struct mesh_invite_options *o = l->options;
	struct ctl_args a = l->args;
	struct resolved found = {0};
	struct endpoint p;

	(void)ret_exit;
	if (o->is_fleet) {
		a.lifetime = o->seconds ?: FLEET_S;
		a.has |= CTL_BIT(lifetime);
	} else if (o->seconds) {
		a.seconds = o->seconds;
		a.has |= CTL_BIT(seconds);
	}
	if (!endpoint_parse(a.spec, MESH_WG_PORT, &p) && p.name[0]) {
		if (resolve_all(p.name, &found, e))
			return CTL_REFUSED;
		a.has |= CTL_BIT(addr);
		fprintf(stderr, "This node will call the new machine at %s.\n",
			ip_text(&found.addr[0], a.addr));
	}
	return mesh_print_invitation(l, c, &a, e);
}
