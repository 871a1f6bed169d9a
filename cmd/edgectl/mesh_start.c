/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The steps of `mesh init` and `mesh join`: set the machine up, start the daemons, and report the result. */
#include "cmd/edgectl/mesh.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "cmd/config/conf.h"
#include "cmd/edgectl/port_test.h"
#include "cmd/rpc/wire.h"
#include "edge/os/run.h"

#define START_S 90     /* until edged answers; systemd gives edgefwd this long to start first */
#define HEARD_S 60     /* and until another node is heard */
#define REMOVED_S 4    /* and until records are compared */
#define FIRST_USES 100 /* of the token that a new mesh begins with */

/* Returns true if the caller should wait for the daemons. Under systemd, that wait also reports a failed start. */
static bool is_started(const struct ectl_line *l, struct err *e)
{
	const struct mesh_node_options *o = l->options;
	const char *const enable[] = {"systemctl", "enable", "edgefwd", "edged", NULL};
	const char *const start[] = {"systemctl", "start", "--no-block", "edgefwd", "edged", NULL};

	if (o->public_if.count && !o->vip_prefix.count && !o->share.count)
		fputs("edgectl: warning: this edge announces no VIP until you set vip_prefix "
		      "in " MESH_CONF "\n",
		      stderr);
	mesh_warn_of_resets("attaching");
	if (o->is_no_start) {
		mesh_say(l, "wrote /etc/edge%s",
			 mesh_is_in_image()
				 ? ""
				 : "; start the node with 'systemctl enable --now edgefwd edged'");
		return false;
	}
	if (!run_program_within(START_S, enable, NULL, NULL, 0, e) &&
	    !run_program_within(START_S, start, NULL, NULL, 0, e))
		return true;
	mesh_say(l,
		 "wrote /etc/edge, but could not start the daemons (%s): start edgefwd, then edged",
		 e->text);
	return !access("/run/systemd/system", F_OK);
}

static bool is_forwarding(struct ctl_client *c, struct err *e)
{
	const msgpack_object *status;

	return !ectl_brief_status(c, &status, e) &&
	       ectl_bool(ectl_get(status, "forwarder"), "is_up");
}

static struct ctl_client *wait_for_edged(const struct ectl_line *l, struct err *e)
{
	bool has_edged = false;

	for (int i = 0; i < START_S * 5; i++) {
		struct ctl_client *c = NULL;

		has_edged = !ctl_connect(l->socket, &c, e);
		if (has_edged && is_forwarding(c, e))
			return c;
		ctl_disconnect(c);
		usleep(200000);
	}
	(void)err_set(e, -ETIMEDOUT,
		      "wrote /etc/edge, but %s does not respond: run 'edgectl doctor', "
		      "and read 'journalctl -u edgefwd -u edged'",
		      has_edged ? "edgefwd" : "edged");
	return NULL;
}

struct joined {
	char name[MODEL_NAME_MAX]; /* of this node */
	size_t heard;		   /* live nodes that have sent a message since edged started */
	size_t heard_in_summary;   /* of those, the nodes that a received summary lists */
	bool is_removed, is_name_taken;
};

static int look_at_nodes(const struct ectl_line *l, struct ctl_client *c, bool is_shown,
			 struct joined *j, struct err *e)
{
	const struct ctl_args none = {0};
	char name[ECTL_TEXT_MAX];
	const msgpack_object *result;
	int rc = ectl_call(c, "node.list", &none, &result, e);

	j->heard = j->heard_in_summary = 0;
	if (rc)
		return rc;
	for (size_t k = 0; k < ectl_count(result, "nodes"); k++) {
		const msgpack_object *n = ectl_at(result, "nodes", k);

		if (ectl_bool(n, "is_self"))
			j->is_removed = ectl_bool(n, "is_removed");
		if (ectl_bool(n, "is_self") || strcmp(ectl_str(n, "state"), "alive") != 0)
			continue;
		j->is_name_taken |=
			!strcmp(ectl_text(n, "name", name), j->name) && !ectl_bool(n, "is_removed");
		if (!ectl_has(n, "heard_ms") && !ectl_bool(n, "is_summary"))
			continue;
		j->heard_in_summary += ectl_bool(n, "is_summary");
		if (is_shown && !l->is_json)
			ectl_line("%s %s (%s)", j->heard ? "       " : "joined:", name,
				  ectl_str(n, "region"));
		j->heard++;
	}
	if (is_shown && j->heard && j->heard == j->heard_in_summary)
		ectl_error_line(
			"edgectl: warning: this node starts a new region. If the region has "
			"nodes already, leave the mesh and join with a token from one of them");
	if (is_shown && l->is_json)
		ectl_print_json(ctl_to_json(result));
	return 0;
}

/* The first records show whether this node was removed, and a name conflict that the inviting node missed: an older release does
 * not check names. */
static int report_join(const struct ectl_line *l, struct ctl_client *c, struct err *e)
{
	struct joined result = {0}, *j = &result;
	const msgpack_object *status;
	int rc = ectl_brief_status(c, &status, e);

	if (!rc)
		snprintf(j->name, sizeof(j->name), "%s", ectl_str(status, "self"));
	/* A node that has responded can be suspect for a moment. Only the time in contact counts for the comparison. */
	for (int with = 0, without = 0;
	     !rc && !(with && j->is_removed) && with <= REMOVED_S * 2 && without < HEARD_S * 2;) {
		usleep(with || without ? 500000 : 0);
		rc = look_at_nodes(l, c, false, j, e);
		if (j->heard)
			with++;
		else
			without++;
	}
	if (rc)
		return rc;
	if (j->is_removed)
		(void)err_set(
			e, -EPERM,
			"this node was removed from the mesh, and the other nodes ignore it: run "
			"'edgectl node restore %s' on another node",
			j->name);
	else if (j->is_name_taken)
		(void)err_set(e, -EEXIST,
			      "this node has joined, but another node is also named %s: run "
			      "'edgectl mesh "
			      "leave --yes', and join again with another --name",
			      j->name);
	else if (!j->heard)
		(void)err_set(
			e, -ETIMEDOUT,
			"this node is set up, but no other node has responded yet: run 'edgectl "
			"status' to see why");
	else
		return look_at_nodes(l, c, true, j, e);
	return CTL_REFUSED;
}

/* ---- --if-needed */

static bool is_repeated(const struct mesh_node_options *o)
{
	return (o->is_if_needed || o->is_reconfigure) && !access(MESH_CONF, F_OK);
}

/* All IPv4 meshes use one range, so only a known node tells them apart. */
static bool is_token_of_mesh(const struct mesh_token *t, const struct conf *conf,
			     const msgpack_object *nodes)
{
	struct ip_addr addr;
	uint16_t port;

	if (!ip_is_v4(&t->guest) || !nodes)
		return !memcmp(t->guest.b, conf->mesh_addr[0].b, 8);
	for (size_t i = 0; i < conf->peer_count; i++)
		if (mesh_token_names(t, &conf->peer[i].addr))
			return true;
	for (size_t i = 0; i < ectl_count(nodes, "nodes"); i++) {
		const char *text = ectl_str(ectl_at(nodes, "nodes", i), "addr");

		if ((!ip_parse_addr_port(text, &addr, &port) || !ip_parse(text, &addr)) &&
		    mesh_token_names(t, &addr))
			return true;
	}
	return false;
}

/* Returns 1 if --reconfigure has changed the configuration. */
static int check_mesh(const struct mesh_node_options *o, const struct mesh_token *t,
		      const msgpack_object *nodes, struct err *e)
{
	static struct conf conf;

	if (geteuid() != 0)
		return err_set(e, -EPERM, "only root can set up a node: run the command with sudo");
	if (conf_load(MESH_CONF, &conf, e) || (!o->is_reconfigure && mesh_setup_compare(o, t, e)))
		return e->code;
	if (o->is_ipv4 && !ip_is_v4(&conf.mesh_addr[0]))
		return err_set(e, -EEXIST,
			       "this machine is set up differently: its mesh uses IPv6, but --ipv4 "
			       "was given");
	if (t && !is_token_of_mesh(t, &conf, nodes))
		return err_set(e, -EEXIST,
			       "this machine belongs to another mesh than the token: to move it, "
			       "first run 'edgectl mesh leave --yes'");
	return o->is_reconfigure ? mesh_setup_rewrite(o, t, &conf, e) : 0;
}

static bool is_locked_out(struct ctl_client *c, struct err *e)
{
	const msgpack_object *status;

	if (ectl_brief_status(c, &status, e))
		return false;
	for (size_t i = 0; i < ectl_count(status, "problem_list"); i++) {
		const char *id = ectl_str(ectl_at(status, "problem_list", i), "id");

		if (!strcmp(id, "node_refused") || !strcmp(id, "return_failed"))
			return true;
	}
	return false;
}

static bool hears_another_node(const msgpack_object *nodes)
{
	for (size_t i = 0; i < ectl_count(nodes, "nodes"); i++) {
		const msgpack_object *n = ectl_at(nodes, "nodes", i);

		if (!ectl_bool(n, "is_self") && !strcmp(ectl_str(n, "state"), "alive") &&
		    ectl_has(n, "heard_ms"))
			return true;
	}
	return false;
}

static bool is_revoked(struct ctl_client *c, const struct mesh_token *t, struct err *e)
{
	char id[INVITE_ID_TEXT];
	const msgpack_object *result;
	uint8_t pub[MESH_KEY_BYTES];

	mesh_key_pub(t->secret, pub);
	invite_id(pub, id);
	if (ectl_call(c, "mesh.tokens", &(struct ctl_args){0}, &result, e))
		return false;
	for (size_t i = 0; i < ectl_count(result, "tokens"); i++)
		if (!strcmp(id, ectl_str(ectl_at(result, "tokens", i), "id")))
			return false;
	return true;
}

/* An old run of a provisioning tool must not replace a good token. c is NULL if the node's list of tokens may be outdated.
 * Returns as mesh_keep_token() does. */
static int renew_token(struct ctl_client *c, const struct mesh_token *t, struct err *e)
{
	bool has_expired = t->expires_s <= (uint64_t)time(NULL);

	if (!has_expired && !(c && is_revoked(c, t, e)))
		return mesh_keep_token(t, e);
	ectl_error_line("edgectl: warning: the token %s, so this node does not store it for its "
			"return",
			has_expired ? "has expired" : "is revoked");
	return 0;
}

/* An earlier run may have been interrupted, so this starts the daemons if necessary. *ret_client is NULL if nothing is left to do. */
static int resume(const struct ectl_line *l, const struct mesh_token *t,
		  struct ctl_client **ret_client, struct err *e)
{
	const struct mesh_node_options *o = l->options;
	const msgpack_object *nodes = NULL;
	struct ctl_client *c = NULL;
	bool is_running = !ctl_connect(l->socket, &c, e) && is_forwarding(c, e) &&
			  !ectl_call(c, "node.list", &(struct ctl_args){0}, &nodes, e);
	bool is_met = !t || (is_running && ectl_count(nodes, "nodes") > 1 && !o->replace);
	int rc = check_mesh(o, t, nodes, e);
	bool is_rewritten = rc > 0, is_current = is_running && hears_another_node(nodes), is_out;

	for (size_t i = 0; is_running && i < ectl_count(nodes, "nodes"); i++)
		is_met &= !ectl_bool(ectl_at(nodes, "nodes", i), "is_self") ||
			  !ectl_bool(ectl_at(nodes, "nodes", i), "is_removed") || !t;
	is_out = rc >= 0 && is_running && is_locked_out(c, e);
	if (rc >= 0 && t && o->ephemeral_s && t->is_fleet)
		rc = renew_token(is_current && !is_out ? c : NULL, t, e);
	ctl_disconnect(c);
	*ret_client = NULL;
	if (rc < 0)
		return CTL_REFUSED;
	if (is_rewritten) {
		ectl_effect = ECTL_CHANGED;
		mesh_say(l, "rewrote " MESH_CONF "; the daemons read it at their next start");
		return 0;
	}
	if (is_out && !o->is_no_start) {
		if (mesh_ask_to_return(e))
			return CTL_REFUSED;
		ectl_effect = ECTL_CHANGED;
		mesh_say(l, "the mesh has admitted this node again");
		return 0;
	}
	ectl_effect = !rc && (is_running || o->is_no_start) ? ECTL_UNCHANGED : ECTL_CHANGED;
	if (o->is_no_start || (is_running && is_met)) {
		mesh_say(l, "this machine is set up already: %s",
			 rc ? "it keeps the new token for its return" : "nothing to change");
		return 0;
	}
	if (!is_running && !is_started(l, e))
		return 0;
	*ret_client = wait_for_edged(l, e);
	return *ret_client ? 0 : CTL_REFUSED;
}

/* ---- the commands */

/* Starts the daemons of a machine that was just set up. *ret_client is NULL if they are not started. */
static int start(const struct ectl_line *l, struct ctl_client **ret_client, struct err *e)
{
	ectl_effect = ECTL_CHANGED;
	if (!is_started(l, e))
		return 0;
	*ret_client = wait_for_edged(l, e);
	if (!*ret_client)
		return CTL_REFUSED;
	port_test_warn_gossip();
	return 0;
}

static int set_up_first(const struct ectl_line *l, struct ctl_client **ret_client, struct err *e)
{
	struct mesh_setup s;
	int rc = mesh_setup_begin(l->options, NULL, &s, e) || mesh_try_wireguard(e) ||
		 mesh_setup_write(&s, e);

	if (!rc)
		port_test_warn_wireguard(&s.endpoint, s.endpoint_port);
	explicit_bzero(&s, sizeof(s));
	return rc ? CTL_REFUSED : start(l, ret_client, e);
}

int mesh_init(const struct ectl_line *l, struct ctl_client *none, enum ectl_exit *ret_exit,
	      struct err *e)
{
	const struct mesh_node_options *o = l->options;
	struct ctl_args invite = {.has = CTL_BIT(count), .count = o->uses ? o->uses : FIRST_USES};
	struct ctl_client *c = NULL;
	int rc = is_repeated(o) ? resume(l, NULL, &c, e) : set_up_first(l, &c, e);

	(void)none;
	(void)ret_exit;
	if (c)
		rc = mesh_print_invitation(l, c, &invite, e);
	ctl_disconnect(c);
	return rc;
}

static int set_up_with(const struct ectl_line *l, const struct mesh_token *t,
		       struct ctl_client **ret_client, struct err *e)
{
	const struct mesh_node_options *o = l->options;
	struct mesh_setup s;
	sigset_t before;
	int rc = mesh_setup_begin(l->options, t, &s, e);

	if (!rc && o->ephemeral_s && !t->is_fleet)
		ectl_error_line(
			"edgectl: warning: after a long outage, this node cannot return once its "
			"token has expired or is used up, perhaps by this join; use a token from "
			"'edgectl mesh invite --fleet'");
	if (!rc) {
		if (!s.is_behind_nat)
			port_test_warn_wireguard(&s.endpoint, s.endpoint_port);
		/* A signal must neither leave the tunnel behind nor lose a use of the token. */
		mesh_hold_signals(&before);
		rc = mesh_ask(&s, e) || mesh_setup_write(&s, e);
		(void)sigprocmask(SIG_SETMASK, &before, NULL);
	}
	explicit_bzero(&s, sizeof(s));
	return rc ? CTL_REFUSED : start(l, ret_client, e);
}

int mesh_join(const struct ectl_line *l, struct ctl_client *none, enum ectl_exit *ret_exit,
	      struct err *e)
{
	const struct mesh_node_options *o = l->options;
	struct ctl_client *c = NULL;
	struct mesh_token t;
	int rc;

	(void)none;
	(void)ret_exit;
	if (mesh_take_token(o->token, &t, e))
		return CTL_REFUSED;
	rc = is_repeated(o) ? resume(l, &t, &c, e) : set_up_with(l, &t, &c, e);
	explicit_bzero(&t, sizeof(t));
	if (c)
		rc = report_join(l, c, e);
	if (c && !rc && o->replace)
		rc = mesh_replace(c, o->replace, l->is_forced, e);
	ctl_disconnect(c);
	return rc;
}
