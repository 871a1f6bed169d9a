/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* mesh.invite, mesh.tokens, mesh.revoke: who may join. mesh.key: this node's new WireGuard key, for root and edged's own user alone.
 *
 * mesh.invite  {token: for root and edged's own user alone, uses, seconds}
 * mesh.tokens  {tokens: [{id, uses: left, left_s}]}
 * mesh.key     {switch_ms: until the device is to have it, tokens: of this node, void by it}. Asked again with the same key it tells
 *              how things stand; with verb "used" the device has it.
 */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "cmd/control/internal.h"
#include "cmd/mesh/invites.h"

#define USES_DEFAULT 1
#define SECONDS_DEFAULT 3600

static int no_invites(const struct ctl_look *l, struct err *e)
{
	return l->cfg->invites ? 0
			       : err_set(e, -EOPNOTSUPP, "this edged does not support join tokens");
}

int ctl_mesh_invite(const struct ctl_look *l, const struct ctl_args *a, struct ctl_out *o,
		    struct err *e)
{
	uint64_t uses = a->has & CTL_BIT(count) ? a->count : USES_DEFAULT;
	uint64_t seconds = a->has & CTL_BIT(seconds) ? a->seconds : SECONDS_DEFAULT;
	char token[MESH_TOKEN_TEXT];
	struct ctl_block m;

	if (l->uid != 0 && l->uid != geteuid())
		return err_set(e, -EPERM,
			       "only root can create a join token: run the command with sudo");
	if (uses < 1 || uses > INVITE_USES_MAX)
		return err_set(e, -EINVAL, "--uses: got %llu, expected 1 to %d",
			       (unsigned long long)uses, INVITE_USES_MAX);
	if (!seconds)
		return err_set(e, -EINVAL, "--for: got 0, expected at least 1 second");
	if (no_invites(l, e) || invites_add(l->cfg->invites, (uint32_t)uses, seconds, token, e))
		return e->code;
	ctl_map(o, &m);
	ctl_key_text(o, &m, "token", token);
	ctl_key_uint(o, &m, "uses", uses);
	ctl_key_uint(o, &m, "seconds", seconds);
	ctl_end(o, &m);
	explicit_bzero(token, sizeof(token));
	return 0;
}

int ctl_mesh_tokens(const struct ctl_look *l, const struct ctl_args *a, struct ctl_out *o,
		    struct err *e)
{
	struct ctl_block m, list, b;
	struct invite_look look;

	(void)a;
	if (no_invites(l, e))
		return e->code;
	ctl_map(o, &m);
	ctl_key(o, &m, "tokens");
	ctl_array(o, &list);
	for (size_t i = 0; invites_at(l->cfg->invites, i, &look); i++) {
		ctl_item(&list);
		ctl_map(o, &b);
		ctl_key_text(o, &b, "id", look.id);
		ctl_key_uint(o, &b, "uses", look.left);
		ctl_key_uint(o, &b, "left_s", look.left_s);
		ctl_end(o, &b);
	}
	ctl_end(o, &list);
	ctl_end(o, &m);
	return 0;
}

int ctl_mesh_revoke(const struct ctl_look *l, const struct ctl_args *a, struct ctl_out *o,
		    struct err *e)
{
	struct ctl_block m;
	char text[80];

	if (no_invites(l, e) || invites_rm(l->cfg->invites, a->name, e))
		return e->code;
	snprintf(text, sizeof(text), "token %.40s is revoked", a->name);
	ctl_map(o, &m);
	ctl_key_text(o, &m, "text", text);
	ctl_end(o, &m);
	return 0;
}

int ctl_mesh_key(const struct ctl_look *l, const struct ctl_args *a, struct ctl_out *o,
		 struct err *e)
{
	uint8_t pub[MESH_KEY_BYTES];
	uint32_t switch_ms;
	struct ctl_block m;
	size_t tokens = 0;
	int rc;

	if (l->uid != 0 && l->uid != geteuid())
		return err_set(
			e, -EPERM,
			"only root can change a node's WireGuard key: run the command with sudo");
	if (no_invites(l, e))
		return e->code;
	if (!mesh_key_read(a->name, pub))
		return err_set(e, -EINVAL,
			       "mesh key: got '%.48s', expected a WireGuard public key in base64",
			       a->name);
	if ((a->has & CTL_BIT(verb)) && strcmp(a->verb, "used") != 0)
		return err_set(e, -EINVAL, "mesh key: verb: got '%s', want used", a->verb);
	if (a->has & CTL_BIT(verb))
		tokens = invites_new_key(l->cfg->invites, pub);
	rc = agent_key_tell(l->cfg->agent, pub, &switch_ms);
	if (rc)
		return err_set(e, rc, "cannot publish the new key: %s", strerror(-rc));
	ctl_map(o, &m);
	ctl_key_uint(o, &m, "switch_ms", switch_ms);
	ctl_key_uint(o, &m, "tokens", tokens);
	ctl_end(o, &m);
	return 0;
}
