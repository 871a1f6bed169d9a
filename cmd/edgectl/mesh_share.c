/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* `mesh init` and `mesh join` on a machine that shares its address, or is behind NAT. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "cmd/edgectl/mesh.h"
#include "edge/os/interface_of.h"
#include "edge/os/udp_connect.h"

/* For `auto` and `auto6`, returns 1 and an address of that family. */
static int read_share(const char *text, struct ip_addr *ret_addr)
{
	bool is_v6 = !strcmp(text, "auto6");

	*ret_addr = ip_anywhere[is_v6];
	return is_v6 || !strcmp(text, "auto") ? 1 : ip_parse(text, ret_addr);
}

int mesh_check_share_options(const struct mesh_node_options *o, struct err *e)
{
	struct ip_addr addr[MODEL_SHARE_ADDRS_MAX];

	for (size_t i = 0; i < o->share.count; i++) {
		if (read_share(o->share.text[i], &addr[i]) < 0 || !ip_is_unicast(&addr[i]))
			return err_set(e, -EINVAL,
				       "--share: got '%.60s', expected an IPv4 or IPv6 address of "
				       "this machine, auto or auto6",
				       o->share.text[i]);
		if (i && ip_is_v4(&addr[i]) == ip_is_v4(&addr[0]))
			return err_set(
				e, -EINVAL,
				"--share: got two IPv%d addresses, expected at most one per family",
				ip_is_v4(&addr[i]) ? 4 : 6);
	}
	if (!o->endpoint || strcmp(o->endpoint, "none") != 0)
		return 0;
	if (!o->token)
		return err_set(
			e, -EINVAL,
			"--endpoint: got 'none', but the other machines must reach the first node");
	if (o->share.count)
		return err_set(e, -EINVAL,
			       "--endpoint: got 'none', but --share requires an endpoint");
	return 0;
}

int mesh_setup_reach(struct mesh_setup *s, struct err *e)
{
	struct mesh_node_options *o = &s->completed;
	bool has_public = o->public_if.count > 0;
	char text[IP_TEXT_MAX];

	for (size_t i = 0; i < o->share.count; i++) {
		struct ip_addr addr;

		if (read_share(o->share.text[i], &addr) > 0 &&
		    udp_source_towards(&ip_anywhere[!ip_is_v4(&addr)], &addr))
			return err_set(
				e, -EHOSTUNREACH,
				"--share %s: this machine has no default route of that family",
				o->share.text[i]);
		o->share.text[i] = ip_text(&addr, s->share[i]);
		if (interface_of_address("--share", &addr, s->share_if[i], e))
			return e->code;
		if (!has_public && (!i || strcmp(s->share_if[i], s->share_if[0]) != 0))
			o->public_if.text[o->public_if.count++] = s->share_if[i];
	}
	if (o->endpoint || (s->token && s->token->is_reverse) || !ip_is_private(&s->endpoint))
		return 0;
	if (o->share.count)
		fprintf(stderr,
			"edgectl: warning: the endpoint %s is a private address; if other nodes "
			"reach this machine through NAT, set its public address as endpoint "
			"in " MESH_CONF "\n",
			ip_text(&s->endpoint, text));
	s->is_behind_nat = s->token && !o->public_if.count && !ip_is_private(&s->inviter->endpoint);
	if (s->is_behind_nat)
		fputs("This machine is behind NAT, so it joins without an endpoint. It needs no "
		      "open port.\n",
		      stderr);
	return 0;
}
