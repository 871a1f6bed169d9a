/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/mesh/invites.h"

#include <errno.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "edge/base/log.h"
#include "gossip/base/hash.h"
#include "gossip/os/file.h"

#define TICK_MS 1000
/* WireGuard refuses a handshake whose time precedes that of the peer's last one, and the machines that share a token have different
 * clocks. So a fleet token's peer is deleted for one tick, this long after its last request. */
#define RENEW_PEER_S 3

struct invites {
	struct invites_config cfg;
	char path[300];
	struct admission admission;
	struct fleet fleet;
	bool is_unsaved;
	bool is_fleet_stale;	       /* a record of a fleet token has changed */
	uint64_t open_fleet;	       /* bit i: fleet token i has its peer */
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

/* The timer repeats a write that has failed. */
static void save_or_warn(struct invites *v)
{
	struct err e = {0};
	int rc = save(v, &e);

	if (rc && !v->is_unsaved)
		edged_log("warn", "invites_not_kept", "why=\"%s\"", e.text);
	v->is_unsaved = rc;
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
		*ret_node = (struct admission_node){.id = m.id,
						    .state = m.state,
						    .is_removed = m.is_removed,
						    .is_ephemeral = m.tenure != GOSSIP_PERMANENT};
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
		.is_ephemeral = n->node.ephemeral_s,
		.addr = n->node.mesh_addr,
		.endpoint = n->node.wg_addr,
		.endpoint_port = n->node.wg_port};
	if (n->is_summary)
		ret_node->far_region_sum = hash32(n->node.region, strlen(n->node.region));
	memcpy(ret_node->name, n->node.name, sizeof(ret_node->name));
	memcpy(ret_node->wg_pub, n->node.wg_pub, sizeof(ret_node->wg_pub));
	return true;
}

/* The result lists no node of the view until look_at_nodes() is called. */
static struct admission_mesh mesh_now(struct invites *v)
{
	const char *region = agent_self(v->cfg.agent)->region;

	v->view = NULL;
	return (struct admission_mesh){.cluster = v->cfg.cluster,
				       .addr = v->cfg.addr,
				       .has_summaries = v->cfg.has_summaries,
				       .region_sum = hash32(region, strlen(region)),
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
	for (size_t i = 0; i < v->fleet.count; i++) {
		if (!(v->open_fleet >> i & 1))
			continue;
		memcpy(g[n].wg_pub, v->fleet.token[i].record.wg_pub, sizeof(g[n].wg_pub));
		g[n++].addr = v->fleet.token[i].record.addr;
	}
	for (size_t i = 0; i < a->joining_count; i++)
		g[n++] = a->joining[i].peer;
	agent_set_guests(v->cfg.agent, g, n);
}

static void update_fleet(struct invites *v)
{
	bool has_changed = v->is_fleet_stale;
	uint64_t open = 0, now = now_s();

	if (v->is_fleet_stale)
		fleet_load(&v->fleet);
	v->is_fleet_stale = false;
	for (size_t i = 0; i < v->fleet.count; i++) {
		struct fleet_token *t = &v->fleet.token[i];

		if (t->asked_s && now >= t->asked_s + RENEW_PEER_S)
			t->asked_s = 0;
		else if (t->record.expires_unix_s > now && v->cfg.is_managed &&
			 model_fleet_token_lists(&t->record, v->cfg.wg_pub))
			open |= UINT64_C(1) << i;
	}
	has_changed |= open != v->open_fleet;
	v->open_fleet = open;
	if (has_changed)
		tell_agent(v);
}

static void on_timer(uv_timer_t *t)
{
	struct invites *v = t->data;
	struct admission_mesh mesh = mesh_now(v);

	update_fleet(v);
	if (v->is_unsaved)
		save_or_warn(v);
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
	v->fleet = (struct fleet){.agent = cfg->agent, .core = cfg->core};
	v->is_fleet_stale = true;
	update_fleet(v);
	uv_timer_init(uv, &v->timer);
	v->timer.data = v;
	uv_timer_start(&v->timer, on_timer, TICK_MS, TICK_MS);
	*ret_invites = v;
	return 0;
}

void invites_event(struct invites *v, const struct gossip_event *ev)
{
	if (!v || (ev->kind != GOSSIP_EV_RECORD && ev->kind != GOSSIP_EV_RECORD_GONE) ||
	    ev->record.kind != MODEL_KIND_FLEET_TOKEN || uv_is_closing((uv_handle_t *)&v->timer))
		return;
	v->is_fleet_stale = true;
	uv_timer_start(&v->timer, on_timer, 0, TICK_MS);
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

static struct invite_look look_at_token(const struct invites *v, const struct admission_token *t)
{
	uint64_t now = now_s();
	struct invite_look look = {.left = t->left,
				   .left_s = t->expires_s > now ? t->expires_s - now : 0,
				   .issuer = agent_self(v->cfg.agent)->name};

	invite_id(t->wg_pub, look.id);
	return look;
}

static struct admission_token token_of_record(const struct model_fleet_token *record)
{
	struct admission_token t = {.addr = record->addr,
				    .left = 1,
				    .expires_s = record->expires_unix_s,
				    .is_fleet = true};

	memcpy(t.wg_pub, record->wg_pub, sizeof(t.wg_pub));
	return t;
}

bool invites_at(const struct invites *v, size_t i, struct invite_look *ret_look)
{
	size_t own = v->admission.token_count;

	if (i < own) {
		*ret_look = look_at_token(v, &v->admission.token[i]);
		return true;
	}
	if (i - own >= v->fleet.count)
		return false;
	const struct model_fleet_token *record = &v->fleet.token[i - own].record;
	const struct admission_token t = token_of_record(record);

	*ret_look = look_at_token(v, &t);
	ret_look->issuer = record->issuer;
	ret_look->inviters = record->inviter_count;
	ret_look->live_inviters = fleet_live_inviters(&v->fleet, record);
	return true;
}

static bool find_token(const struct invites *v, const char *id, struct invite_look *ret_look)
{
	for (size_t i = 0; invites_at(v, i, ret_look); i++)
		if (!strcmp(ret_look->id, id))
			return true;
	return false;
}

static struct fleet_token *fleet_token_at(struct invites *v, const struct ip_addr *addr)
{
	for (size_t i = 0; i < v->fleet.count; i++)
		if (ip_equal(&v->fleet.token[i].record.addr, addr))
			return &v->fleet.token[i];
	return NULL;
}

static int choose_self(const struct invites *v, const struct endpoint *callee, struct mesh_token *t,
		       struct err *e)
{
	const struct model_node *self = agent_self(v->cfg.agent);
	struct mesh_inviter *i = &t->inviter;

	t->is_reverse = callee->port;
	*i = (struct mesh_inviter){.addr = v->cfg.addr,
				   .port = v->cfg.port,
				   .endpoint = t->is_reverse ? callee->addr : self->wg_addr,
				   .endpoint_port = t->is_reverse ? callee->port : self->wg_port};
	memcpy(i->wg_pub, v->cfg.wg_pub, sizeof(i->wg_pub));
	memcpy(i->endpoint_name, t->is_reverse ? callee->name : self->wg_name, ENDPOINT_NAME_MAX);
	if (ip_is_zero(&i->endpoint))
		return err_set(e, -EOPNOTSUPP,
			       "this node has no endpoint, so a new machine cannot reach it: "
			       "create the token on another node, or give the new machine's "
			       "address with --endpoint");
	if (v->admission.token_count == INVITES_MAX)
		return err_set(e, -ENOSPC,
			       "this node already has %d open tokens: list them with 'edgectl mesh "
			       "tokens' and revoke one",
			       INVITES_MAX);
	return 0;
}

static int add_own(struct invites *v, const struct admission_token *t, struct err *e)
{
	struct admission *a = &v->admission;
	int rc;

	a->token[a->token_count++] = *t;
	rc = save(v, e);
	if (rc)
		a->token_count--;
	else
		tell_agent(v);
	return rc;
}

int invites_add(struct invites *v, const struct invite_request *q, char ret_token[MESH_TOKEN_TEXT],
		struct invite_look *ret_look, struct err *e)
{
	struct mesh_token t = {.expires_s = now_s() + q->seconds};
	struct admission_token x = {.left = q->uses,
				    .expires_s = t.expires_s,
				    .endpoint = q->callee.addr,
				    .endpoint_port = q->callee.port};
	int rc;

	if (!v->cfg.is_managed || !mesh_addr_can_invite(&v->cfg.addr))
		return err_set(e, -EOPNOTSUPP,
			       "this mesh was configured by hand and does not support join tokens: "
			       "configure the new node by hand too");
	if (q->uses ? choose_self(v, &q->callee, &t, e) : fleet_choose_inviters(&v->fleet, &t, e))
		return e->code;
	snprintf(t.cluster, sizeof(t.cluster), "%s", v->cfg.cluster);
	do { /* IPv4 has only 256 addresses for tokens */
		mesh_key_new(t.secret, x.wg_pub);
		mesh_token_finish(&t);
	} while (admission_token_at(&v->admission, &t.guest, 0) || fleet_token_at(v, &t.guest));
	x.addr = t.guest;
	rc = t.is_fleet ? fleet_add(&v->fleet, &t, now_s(), e) : add_own(v, &x, e);
	if (!rc) {
		update_fleet(v);
		mesh_token_write(&t, ret_token);
		*ret_look = look_at_token(v, &x);
		ret_look->inviters = ret_look->live_inviters = t.is_fleet ? t.other_count + 1 : 0;
	}
	sodium_memzero(&t, sizeof(t));
	return rc;
}

static int remove_own(struct invites *v, const char *id, struct err *e)
{
	struct admission_mesh mesh = mesh_now(v);
	struct admission *a = &v->admission;
	char have[INVITE_ID_TEXT];
	struct err why;

	for (size_t i = 0; i < a->token_count; i++) {
		invite_id(a->token[i].wg_pub, have);
		if (!strcmp(id, have))
			a->token[i].expires_s = 0;
	}
	(void)admission_expire(a, &mesh); /* it drops at least this token */
	tell_agent(v);
	v->is_unsaved = save(v, &why);
	return v->is_unsaved ? err_set(e, why.code,
				       "the revocation could not be saved, so a restart of "
				       "edged makes the token valid again: %.150s",
				       why.text)
			     : 0;
}

int invites_rm(struct invites *v, const char *id, struct invite_look *ret_look, struct err *e)
{
	int rc;

	if (!find_token(v, id, ret_look))
		return err_set(e, -ENOENT,
			       "this node has no token with the id '%.12s': 'edgectl mesh tokens' "
			       "lists the ids",
			       id);
	if (!ret_look->inviters)
		return remove_own(v, id, e);
	rc = fleet_remove(&v->fleet, id, e);
	update_fleet(v);
	return rc == -ENOENT ? 0 : rc;
}

size_t invites_new_key(struct invites *v, const uint8_t wg_pub[MESH_KEY_BYTES])
{
	size_t count = v->admission.token_count;

	if (!memcmp(v->cfg.wg_pub, wg_pub, sizeof(v->cfg.wg_pub)))
		return 0;
	memcpy(v->cfg.wg_pub, wg_pub, sizeof(v->cfg.wg_pub));
	v->admission.token_count = 0;
	update_fleet(v);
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

	invite_id(t->wg_pub, id);
	look_at_nodes(v);
	if (admission_decide(&v->admission, &mesh, t, q, ret_answer)) {
		edged_log("info", "joining", "address=%s token=%s left=%u",
			  ip_text(&ret_answer->addr, text), id, t->left);
		save_or_warn(v);
		tell_agent(v);
	}
}

bool invites_is_joining(const struct invites *v, const struct gossip_addr *from)
{
	for (size_t i = 0; v && i < v->admission.joining_count; i++)
		if (!memcmp(v->admission.joining[i].peer.addr.b, from->ip, sizeof(from->ip)))
			return true;
	return false;
}

int invites_recv(struct invites *v, const struct gossip_addr *from, const uint8_t *msg, size_t len)
{
	uint8_t out[MESH_DATAGRAM];
	struct admission_token *t, of_fleet;
	struct fleet_token *fleet;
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
	fleet = t ? NULL : fleet_token_at(v, &source);
	if (fleet && v->open_fleet >> (fleet - v->fleet.token) & 1) {
		fleet->asked_s = now_s();
		of_fleet = token_of_record(&fleet->record);
		t = &of_fleet;
	}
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
