/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/mesh/invites.h"

#include <errno.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "edge/base/log.h"
#include "gossip/os/file.h"

#define TICK_MS 1000

struct invites {
	struct invites_config cfg;
	char path[300];
	struct admission admission;
	const struct route_view *view; /* for node_at(); valid until the loop runs again */
	uv_timer_t timer;
};

static uint64_t now_s(void)
{
	return (uint64_t)time(NULL);
}

/* ---- the file */

static int save(const struct invites *v, struct err *e)
{
	char *text = NULL;
	size_t len = 0;
	FILE *f = open_memstream(&text, &len);
	int rc = -ENOMEM;

	if (f) {
		admission_write(&v->admission, f);
		if (!fclose(f))
			rc = file_create(v->path, text, len,
					 (struct file_options){.flags = FILE_REPLACE});
	}
	free(text);
	return rc ? err_set(e, rc, "cannot write %.120s: %s", v->path, strerror(-rc)) : 0;
}

static void save_or_warn(const struct invites *v)
{
	struct err e = {0};

	if (save(v, &e))
		edged_log("warn", "invites_not_kept", "why=\"%s\"", e.text);
}

/* A damaged file only invalidates tokens, and the operator can create new ones. */
static void load(struct invites *v)
{
	FILE *f = fopen(v->path, "re");

	if (!f)
		return;
	if (!admission_read(&v->admission, f))
		edged_log("warn", "invites_unreadable", "file=%s", v->path);
	fclose(f);
}

/* ---- the mesh */

/* First the gossip members, which include removed nodes. Then the nodes of the view, which have WireGuard keys and include
 * those that only a region's summary lists. */
static bool node_at(size_t i, struct admission_node *ret_node, void *arg)
{
	const struct invites *v = arg;
	const struct route_view *view = v->view;
	size_t members = gossip_core_member_count(v->cfg.core);
	const struct route_node *n;
	struct gossip_member m;

	if (i < members) {
		gossip_core_member_at(v->cfg.core, i, &m);
		*ret_node = (struct admission_node){
			.id = m.id, .state = m.state, .is_removed = m.is_removed};
		snprintf(ret_node->name, sizeof(ret_node->name), "%s", m.name);
		return true;
	}
	if (!view || i - members >= view->node_count)
		return false;
	n = &view->node[i - members];
	*ret_node = (struct admission_node){
		.id = n->id,
		.state = n->state,
		.is_removed = gossip_core_member_get(v->cfg.core, &n->id, &m) && m.is_removed,
		.addr = n->node.mesh_addr,
		.endpoint = n->node.wg_addr,
		.endpoint_port = n->node.wg_port};
	memcpy(ret_node->name, n->node.name, sizeof(ret_node->name));
	memcpy(ret_node->wg_pub, n->node.wg_pub, sizeof(ret_node->wg_pub));
	return true;
}

/* The result lists no node of the view until look_at_nodes() is called. */
static struct admission_mesh mesh_now(struct invites *v)
{
	v->view = NULL;
	return (struct admission_mesh){.cluster = v->cfg.cluster,
				       .addr = v->cfg.addr,
				       .has_summaries = v->cfg.has_summaries,
				       .now_s = now_s(),
				       .node_at = node_at,
				       .arg = v};
}

static void look_at_nodes(struct invites *v)
{
	struct agent_view look;

	agent_look(v->cfg.agent, &look);
	v->view = look.view;
}

static void tell_agent(struct invites *v)
{
	const struct admission *a = &v->admission;
	struct agent_guest g[AGENT_GUESTS_MAX];
	size_t n = 0;

	memset(g, 0, sizeof(g));
	for (size_t i = 0; i < a->token_count; i++, n++) {
		memcpy(g[n].wg_pub, a->token[i].wg_pub, sizeof(g[n].wg_pub));
		g[n].addr = a->token[i].addr;
		g[n].endpoint = a->token[i].endpoint;
		g[n].endpoint_port = a->token[i].endpoint_port;
	}
	for (size_t i = 0; i < a->joining_count; i++)
		g[n++] = a->joining[i].peer;
	agent_set_guests(v->cfg.agent, g, n);
}

static void on_timer(uv_timer_t *t)
{
	struct invites *v = t->data;
	struct admission_mesh mesh = mesh_now(v);

	if (v->admission.joining_count)
		look_at_nodes(v);
	if (!admission_expire(&v->admission, &mesh))
		return;
	save_or_warn(v);
	tell_agent(v);
}

int invites_open(uv_loop_t *uv, const struct invites_config *cfg, struct invites **ret_invites,
		 struct err *e)
{
	struct invites *v = calloc(1, sizeof(*v));
	struct admission_mesh mesh;

	if (!v)
		return err_set(e, -ENOMEM, "out of memory");
	v->cfg = *cfg;
	snprintf(v->path, sizeof(v->path), "%s/invites", cfg->state_dir);
	load(v);
	mesh = mesh_now(v);
	if (admission_expire(&v->admission, &mesh))
		save_or_warn(v);
	tell_agent(v);
	uv_timer_init(uv, &v->timer);
	v->timer.data = v;
	uv_timer_start(&v->timer, on_timer, TICK_MS, TICK_MS);
	*ret_invites = v;
	return 0;
}

void invites_close(struct invites *v)
{
	if (v && !uv_is_closing((uv_handle_t *)&v->timer))
		uv_close((uv_handle_t *)&v->timer, NULL);
}

void invites_free(struct invites *v)
{
	free(v);
}

/* ---- tokens */

static void id_of(const struct admission_token *t, char id[INVITE_ID_TEXT])
{
	sodium_bin2hex(id, INVITE_ID_TEXT, t->wg_pub, (INVITE_ID_TEXT - 1) / 2);
}

static void set_endpoint(const struct invites *v, const struct endpoint *callee,
			 struct mesh_token *t)
{
	const struct model_node *self = agent_self(v->cfg.agent);

	t->is_reverse = callee->port;
	t->endpoint = t->is_reverse ? callee->addr : self->wg_addr;
	t->endpoint_port = t->is_reverse ? callee->port : self->wg_port;
	memcpy(t->endpoint_name, t->is_reverse ? callee->name : self->wg_name, ENDPOINT_NAME_MAX);
}

int invites_add(struct invites *v, uint32_t uses, uint64_t seconds, const struct endpoint *callee,
		char ret_token[MESH_TOKEN_TEXT], struct err *e)
{
	struct admission *a = &v->admission;
	struct mesh_token t = {
		.addr = v->cfg.addr, .port = v->cfg.port, .expires_s = now_s() + seconds};
	struct admission_token x = {.left = uses,
				    .expires_s = t.expires_s,
				    .endpoint = callee->addr,
				    .endpoint_port = callee->port};
	int rc;

	if (!v->cfg.is_managed || !mesh_addr_can_invite(&v->cfg.addr))
		return err_set(e, -EOPNOTSUPP,
			       "this mesh was configured by hand and does not support join tokens: "
			       "configure the new node by hand too");
	set_endpoint(v, callee, &t);
	if (ip_is_zero(&t.endpoint))
		return err_set(e, -EOPNOTSUPP,
			       "this node has no endpoint, so a new machine cannot reach it: "
			       "create the token on another node, or give the new machine's "
			       "address with --endpoint");
	if (a->token_count == INVITES_MAX)
		return err_set(e, -ENOSPC,
			       "this node already has %d open tokens: list them with 'edgectl mesh "
			       "tokens' and revoke one",
			       INVITES_MAX);
	memcpy(t.wg_pub, v->cfg.wg_pub, sizeof(t.wg_pub));
	snprintf(t.cluster, sizeof(t.cluster), "%s", v->cfg.cluster);
	do { /* IPv4 has only 256 addresses for tokens */
		mesh_key_new(t.secret, x.wg_pub);
		mesh_token_finish(&t);
	} while (admission_token_at(a, &t.guest, 0));
	x.addr = t.guest;
	a->token[a->token_count++] = x;
	rc = save(v, e);
	if (rc) {
		a->token_count--;
	} else {
		tell_agent(v);
		mesh_token_write(&t, ret_token);
	}
	sodium_memzero(&t, sizeof(t));
	return rc;
}

int invites_rm(struct invites *v, const char *id, struct err *e)
{
	struct admission_mesh mesh = mesh_now(v);
	struct admission *a = &v->admission;
	char have[INVITE_ID_TEXT];
	struct err why;

	for (size_t i = 0; i < a->token_count; i++) {
		id_of(&a->token[i], have);
		if (strcmp(id, have) != 0)
			continue;
		a->token[i].expires_s = 0;
		(void)admission_expire(a, &mesh); /* it drops at least this token */
		tell_agent(v);
		return save(v, &why) ? err_set(e, why.code,
					       "the revocation could not be saved, so a restart of "
					       "edged makes the token valid again: %.150s",
					       why.text)
				     : 0;
	}
	return err_set(
		e, -ENOENT,
		"this node has no token with the id '%.12s': 'edgectl mesh tokens' lists the ids",
		id);
}

bool invites_at(const struct invites *v, size_t i, struct invite_look *ret_look)
{
	const struct admission_token *t;
	uint64_t now = now_s();

	if (i >= v->admission.token_count)
		return false;
	t = &v->admission.token[i];
	id_of(t, ret_look->id);
	ret_look->left = t->left;
	ret_look->left_s = t->expires_s > now ? t->expires_s - now : 0;
	return true;
}

size_t invites_new_key(struct invites *v, const uint8_t wg_pub[MESH_KEY_BYTES])
{
	size_t count = v->admission.token_count;

	if (!memcmp(v->cfg.wg_pub, wg_pub, sizeof(v->cfg.wg_pub)))
		return 0;
	memcpy(v->cfg.wg_pub, wg_pub, sizeof(v->cfg.wg_pub));
	v->admission.token_count = 0;
	tell_agent(v);
	save_or_warn(v);
	return count;
}

/* ---- join requests */

static int add_cluster_key(const struct invites *v, struct mesh_answer *a)
{
	char key[KEYRING_FILE_TEXT];
	struct seal_key_id id;
	size_t len = 0;
	int rc;

	keyring_present(v->cfg.keyring, &id, key);
	rc = sodium_hex2bin(a->key, sizeof(a->key), key, strlen(key), "\n", &len, NULL);
	sodium_memzero(key, sizeof(key));
	return rc || len != sizeof(a->key) ? -EIO : 0;
}

static void decide(struct invites *v, struct admission_token *t, const struct mesh_question *q,
		   struct mesh_answer *ret_answer)
{
	char text[IP_TEXT_MAX], id[INVITE_ID_TEXT];
	struct admission_mesh mesh = mesh_now(v);

	id_of(t, id);
	look_at_nodes(v);
	if (admission_decide(&v->admission, &mesh, t, q, ret_answer)) {
		edged_log("info", "joining", "address=%s token=%s left=%u",
			  ip_text(&ret_answer->addr, text), id, t->left);
		save_or_warn(v);
		tell_agent(v);
	}
}

int invites_recv(struct invites *v, const struct gossip_addr *from, const uint8_t *msg, size_t len)
{
	uint8_t out[MESH_DATAGRAM];
	struct admission_token *t;
	struct mesh_question q;
	struct mesh_answer a;
	struct ip_addr source;
	int rc = v ? mesh_question_read(msg, len, &q) : -EAGAIN;

	if (rc)
		return rc;
	if (uv_is_closing((uv_handle_t *)&v->timer))
		return -EAGAIN; /* the agent is closed */
	memcpy(source.b, from->ip, sizeof(source.b));
	t = admission_token_at(&v->admission, &source, now_s());
	if (!t)
		return -EPERM;
	decide(v, t, &q, &a);
	rc = a.refusal ? 0 : add_cluster_key(v, &a);
	if (!rc) {
		mesh_answer_write(&a, out);
		gossip_loop_send_clear(v->cfg.loop, from, out, sizeof(out));
	}
	sodium_memzero(&a, sizeof(a));
	sodium_memzero(out, sizeof(out));
	return rc;
}
