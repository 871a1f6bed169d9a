/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* mesh.invite, mesh.tokens, mesh.revoke: who may join. mesh.key: this node's new WireGuard key, for root and edged's own user alone.
 *
 * mesh.invite  {token: for root and edged's own user alone, uses, seconds, options: those of `mesh join` that replace `node`}.
 *              spec is the new machine's endpoint, and addr the address of its name.
 *              With `lifetime`, it is a fleet token. The result also has the keys of an entry of mesh.tokens.
 * mesh.tokens  {tokens: [{id, uses: left, left_s, is_fleet, issuer, inviters, live_inviters}]}
 * mesh.key     {switch_ms: until the device is to have it, tokens: of this node, void by it}. Asked again with the same key it tells
 *              how things stand; with verb "used" the device has it.
 */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "cmd/control/internal.h"
#include "edge/route/majority.h"
#include "cmd/mesh/invites.h"
#include "edge/model/share.h"

#define USES_DEFAULT 1
#define SECONDS_DEFAULT 3600

static int no_invites(const struct ctl_look *l, struct err *e)
{
	return l->cfg->invites ? 0
			       : err_set(e, -EOPNOTSUPP, "this edged does not support join tokens");
}

static const struct route_node *find_node(const struct ctl_look *l, const char *name, struct err *e)
{
	const struct route_view *v = l->v.view;
	struct gossip_member m;

	for (const struct route_node *n = v->node; n < v->node + v->node_count; n++)
		if (!strcmp(n->node.name, name) &&
		    !(gossip_core_member_get(l->cfg->core, &n->id, &m) &&
		      (m.is_removed || m.is_self)))
			return n;
	(void)err_set(e, -ENOENT,
		      "there is no other node %s, or it was removed; see edgectl node list", name);
	return NULL;
}

static int read_endpoint(const struct ctl_args *a, uint16_t port, struct endpoint *ret,
			 struct err *e)
{
	if (endpoint_parse(a->spec, port ? port : MESH_WG_PORT, ret) ||
	    (a->addr[0] && ip_parse(a->addr, &ret->addr)) || ip_is_loopback(&ret->addr))
		return err_set(e, -EINVAL,
			       "endpoint: got '%.60s', expected another machine's address or DNS "
			       "name, with an optional :PORT",
			       a->spec);
	return 0;
}

/* The text comes from another node and is pasted into a shell, so each value is quoted. Returns false if it is unusable. */
static bool write_setup(const struct model_node *n, char *to)
{
	static const char *const option[] = {" --segment '", " --bridge '", " --containers '",
					     " --announce '"};
	char copy[MODEL_SETUP_MAX], *rest = memcpy(copy, n->setup, sizeof(copy));

	if (!copy[0] || strpbrk(copy, "'\\"))
		return false;
	for (size_t i = 0; i < sizeof(option) / sizeof(option[0]); i++)
		for (char *values = strsep(&rest, ";"); values && values[0];)
			to = stpcpy(stpcpy(stpcpy(to, option[i]), strsep(&values, " ")), "'");
	return true;
}

static void put_replace_options(const struct model_node *n, bool is_forced, struct ctl_out *o)
{
	char text[256 + MODEL_PREFIXES_MAX * IP_TEXT_MAX +
		  MODEL_SETUP_MAX * sizeof(" --containers ''")];
	char prefix[IP_TEXT_MAX];
	int len = snprintf(text, sizeof(text), "--region %s --replace %s%s%s", n->region, n->name,
			   is_forced ? " --force" : "",
			   n->is_edge && !n->share.addr_count ? " --public INTERFACE" : "");

	for (size_t i = 0; i < n->share.addr_count; i++)
		len += snprintf(text + len, sizeof(text) - (size_t)len, " --share %s",
				ip_is_v4(&n->share.addr[i]) ? "auto" : "auto6");
	for (size_t i = 0; i < n->vips.count; i++)
		if (!model_is_placeholder(&n->vips.prefix[i].addr))
			len += snprintf(text + len, sizeof(text) - (size_t)len, " --vip-prefix %s",
					ip_prefix_text(&n->vips.prefix[i], prefix));
	ctl_key_bool(o, "has_setup", write_setup(n, text + len));
	ctl_key_text(o, "options", text);
}

int ctl_mesh_endpoint(const struct ctl_look *l, const struct ctl_args *a, struct ctl_out *o,
		      struct err *e)
{
	const struct route_node *n = find_node(l, a->node, e);
	struct endpoint to;

	if (l->uid != 0 && l->uid != geteuid())
		return err_set(e, -EPERM,
			       "only root can change an endpoint: run the command with sudo");
	if (!n || read_endpoint(a, n->node.wg_port, &to, e) ||
	    agent_endpoint_set(l->cfg->agent, n, &to, e))
		return e->code;
	ctl_key_text(o, "text",
		     "edged tries this endpoint while the node does not respond; see 'edgectl mesh "
		     "status'");
	return 0;
}

static void put_token(const struct invite_look *t, struct ctl_out *o)
{
	ctl_key_text(o, "id", t->id);
	ctl_key_uint_or_nil(o, "uses", !t->inviters, t->left);
	ctl_key_uint(o, "left_s", t->left_s);
	ctl_key_bool(o, "is_fleet", t->inviters);
	ctl_key_text(o, "issuer", t->issuer);
	ctl_key_uint(o, "inviters", t->inviters ?: 1);
	ctl_key_uint(o, "live_inviters", t->inviters ? t->live_inviters : 1);
}

static int invite(const struct ctl_look *l, const struct invite_request *q, struct ctl_out *o,
		  struct err *e)
{
	char token[MESH_TOKEN_TEXT];
	struct invite_look look;

	if (no_invites(l, e) || invites_add(l->cfg->invites, q, token, &look, e))
		return e->code;
	ctl_key_text(o, "token", token);
	ctl_key_uint(o, "seconds", q->seconds);
	put_token(&look, o);
	explicit_bzero(token, sizeof(token));
	return 0;
}

static int invite_fleet(const struct ctl_look *l, const struct ctl_args *a, struct ctl_out *o,
			struct err *e)
{
	if (a->has & (CTL_BIT(count) | CTL_BIT(seconds) | CTL_BIT(node) | CTL_BIT(spec)))
		return err_set(e, -EINVAL,
			       "--fleet cannot be used with --uses, --replace or --endpoint");
	if (a->lifetime > FLEET_TOKEN_S_MAX)
		return err_set(e, -EINVAL, "--for: got %llu days, expected at most 366",
			       (unsigned long long)(a->lifetime + 86399) / 86400);
	return invite(l, &(struct invite_request){.seconds = a->lifetime}, o, e);
}

int ctl_mesh_invite(const struct ctl_look *l, const struct ctl_args *a, struct ctl_out *o,
		    struct err *e)
{
	uint64_t uses = a->has & CTL_BIT(count) ? a->count : USES_DEFAULT;
	uint64_t seconds = a->has & CTL_BIT(seconds) ? a->seconds : SECONDS_DEFAULT;
	const struct route_node *old = a->node[0] ? find_node(l, a->node, e) : NULL;
	bool is_forced = !strcmp(a->verb, "force");
	struct endpoint callee = {0};

	if (l->uid != 0 && l->uid != geteuid())
		return err_set(e, -EPERM,
			       "only root can create a join token: run the command with sudo");
	if (a->lifetime)
		return invite_fleet(l, a, o, e);
	if (uses < 1 || uses > INVITE_USES_MAX)
		return err_set(e, -EINVAL, "--uses: got %llu, expected 1 to %d",
			       (unsigned long long)uses, INVITE_USES_MAX);
	if (!seconds)
		return err_set(e, -EINVAL, "--for: got 0, expected at least 1 second");
	if ((a->node[0] && !old) || (a->spec[0] && read_endpoint(a, 0, &callee, e)))
		return e->code;
	if (old && route_state_is_up(old->state))
		return err_set(e, -EBUSY,
			       "node %s is still running: shut it down, or run 'edgectl mesh leave "
			       "--yes' there",
			       a->node);
	if (old && !is_forced &&
	    route_may_remove(l->v.view, (struct route_removal){.node = old->id}, e))
		return e->code;
	if (uses > 1 && (old || callee.port))
		return err_set(e, -EINVAL,
			       "--uses: a token with --replace or --endpoint is for one machine");
	if (invite(l, &(struct invite_request){(uint32_t)uses, seconds, callee}, o, e))
		return e->code;
	if (old)
		put_replace_options(&old->node, is_forced, o);
	return 0;
}

int ctl_mesh_tokens(const struct ctl_look *l, const struct ctl_args *a, struct ctl_out *o,
		    struct err *e)
{
	struct invite_look look;

	(void)a;
	if (no_invites(l, e))
		return e->code;
	ctl_key_array(o, "tokens");
	for (size_t i = 0; invites_at(l->cfg->invites, i, &look); i++) {
		if (look.inviters && !look.left_s)
			continue;
		ctl_map(o);
		put_token(&look, o);
		ctl_end(o);
	}
	ctl_end(o);
	return 0;
}

int ctl_mesh_revoke(const struct ctl_look *l, const struct ctl_args *a, struct ctl_out *o,
		    struct err *e)
{
	struct invite_look t;
	char text[300];
	int len;

	if (no_invites(l, e) || invites_rm(l->cfg->invites, a->name, &t, e))
		return e->code;
	len = snprintf(text, sizeof(text), "token %s is revoked%s", t.id,
		       t.inviters ? "; ephemeral nodes that hold it need a new token to return "
				    "after an outage"
				  : "");
	if (t.live_inviters < t.inviters)
		snprintf(
			text + len, sizeof(text) - (size_t)len,
			"; %zu of its %zu nodes did not hear this, and may accept it until they do",
			t.inviters - t.live_inviters, t.inviters);
	ctl_key_text(o, "text", text);
	return 0;
}

int ctl_mesh_key(const struct ctl_look *l, const struct ctl_args *a, struct ctl_out *o,
		 struct err *e)
{
	uint8_t pub[MESH_KEY_BYTES];
	uint32_t switch_ms;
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
	ctl_key_uint(o, "switch_ms", switch_ms);
	ctl_key_uint(o, "tokens", tokens);
	return 0;
}
