/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* `mesh return`: an ephemeral node uses its token again, so that a node which has forgotten it opens a tunnel. Gossip does the rest. */
#include "cmd/edgectl/mesh.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "cmd/config/conf.h"
#include "edge/os/udp_connect.h"
#include "gossip/os/file.h"

#define LOCK_S 90 /* longer than an attempt */

static int read_token(struct mesh_token *ret_token, struct err *e)
{
	char text[MESH_TOKEN_TEXT];
	int rc = (int)file_read(MESH_TOKEN_FILE, 0, text, sizeof(text));

	if (rc < 0)
		(void)err_set(e, rc, "cannot read " MESH_TOKEN_FILE ": %s", strerror(-rc));
	else
		rc = mesh_token_read(text, ret_token, e);
	explicit_bzero(text, sizeof(text));
	return rc;
}

static int describe_node(struct mesh_setup *s, struct err *e)
{
	static struct conf c;

	if (conf_load(MESH_CONF, &c, e))
		return e->code;
	if (!c.ephemeral_s)
		return err_set(e, -EINVAL,
			       "this node is not ephemeral, so the mesh never forgets it");
	memcpy(s->name, c.name, sizeof(s->name));
	memcpy(s->region, c.region, sizeof(s->region));
	memcpy(s->cluster, c.cluster, sizeof(s->cluster));
	memcpy(s->pub, c.wg_pub, sizeof(s->pub));
	s->addr = c.mesh_addr[0];
	s->endpoint = c.wg_endpoint;
	s->endpoint_port = c.wg_endpoint_port ?: MESH_WG_PORT;
	s->is_behind_nat = c.is_behind_nat;
	return 0;
}

/* The node opens the tunnel itself, so any of its addresses can stand for an endpoint that edge.conf does not state. */
static int complete_endpoint(struct mesh_setup *s, struct err *e)
{
	if (ip_is_zero(&s->endpoint) && udp_source_towards(&s->inviter->endpoint, &s->endpoint))
		return err_set(e, -EHOSTUNREACH, "this machine has no route to the token's node");
	return 0;
}

/* An attempt that edgefwd has started may be running. */
static int wait_for_lock(struct err *e)
{
	for (int i = 0; i < LOCK_S * 5; i++) {
		if (!mesh_lock_setup(NULL))
			return 0;
		usleep(200000);
	}
	return mesh_lock_setup(e);
}

int mesh_ask_to_return(struct err *e)
{
	struct mesh_token t;
	struct mesh_setup s = {.options = &s.completed, .token = &t, .is_returning = true};
	int rc = 0;

	if (geteuid() != 0)
		return err_set(e, -EPERM,
			       "only root can read the token: run the command with sudo");
	if (describe_node(&s, e) || wait_for_lock(e))
		return e->code;
	mesh_hold_signals(NULL); /* a signal must not leave the tunnel behind */
	if (read_token(&t, e) || mesh_list_inviters(&s, e) || complete_endpoint(&s, e) ||
	    mesh_ask(&s, e))
		rc = s.is_refused ? CTL_REFUSED : e->code;
	explicit_bzero(&s, sizeof(s));
	explicit_bzero(&t, sizeof(t));
	return rc;
}

/* edgefwd tells a refusal from other failures by the exit status. */
int mesh_return(const struct ectl_line *l, struct ctl_client *none, enum ectl_exit *ret_exit,
		struct err *e)
{
	int rc = mesh_ask_to_return(e);

	(void)none;
	(void)ret_exit;
	if (!rc)
		mesh_say(l, "the mesh has admitted this node again");
	return rc;
}
