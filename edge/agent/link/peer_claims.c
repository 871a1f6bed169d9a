/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The claims to WireGuard keys and mesh addresses: of this node, of the nodes in the view, and of guests.
 *
 * A node that is down keeps its claim, because it can only report that it is back through its tunnel.
 *
 * A node publishes a new key through the tunnel of its old key. Its claim changes MOVE_MS after this node has heard of that, which is
 * when the node itself switches. Packets sent in between wait in WireGuard's queues for the handshake. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/link/peers.h"

#define MOVE_MS 3000 /* by then all regions know the new key */
/* After edge.db was lost, the peers in the file are the only way to the other nodes. They stay this long after the first contact. */
#define RECALL_PEERS_MS 60000

/* ---- removals */

static int add_removal(struct agent_peers *f, const struct model_removal *removal)
{
	size_t count = f->removed_count + 1;
	void *key = realloc(f->removed_key, count * sizeof(*f->removed_key)), *addr;

	if (!key)
		return -ENOMEM;
	f->removed_key = key;
	addr = realloc(f->removed_addr, count * sizeof(*f->removed_addr));
	if (!addr)
		return -ENOMEM;
	f->removed_addr = addr;
	memcpy(f->removed_key[f->removed_count], removal->wg_pub, PEER_KEY_BYTES);
	f->removed_addr[f->removed_count++] = removal->mesh_addr;
	return 0;
}

static int read_removals(struct agent *a)
{
	struct agent_peers *f = a->link->peers;
	size_t cursor = 0;
	struct record r;
	int err = 0;

	f->removed_count = 0;
	while (!err && gossip_core_next_record(a->core, &cursor, &r)) {
		struct model_removal removal = {0};

		if (r.kind != RECORD_KIND_REMOVAL || r.is_tombstone)
			continue;
		(void)model_removal_decode(r.value, r.value_len, &removal); /* it counts anyway */
		err = add_removal(f, &removal);
	}
	f->has_removals = !err;
	return err;
}

void agent_peers_removals_changed(struct agent *a)
{
	a->link->peers->has_removals = false;
	a->link->peers->retry_ms = agent_now_ms(a) + 1;
}

static bool is_removed(const struct agent *a, const struct node_id *id)
{
	return (!a->link->peers->has_removals || a->link->peers->removed_count) &&
	       agent_is_removed(a, id);
}

static bool is_down(const struct route_node *n)
{
	return n->state == GOSSIP_DEAD || n->state == GOSSIP_LEFT;
}

struct model_removal agent_peers_removal(const struct agent *a, const struct node_id *id)
{
	const struct route_node *gone = agent_world_node(a->world, id);
	const struct route_view *v = &a->world->view;
	struct model_removal removal = {0};
	const struct peer_holder *h;
	bool is_holder;

	if (!gone)
		return removal;
	/* Its record may be the mistake for which it is removed. */
	HASH_FIND(hh, a->link->peers->holders, id, sizeof(*id), h);
	is_holder = h && peer_is_complete(&h->held);
	memcpy(removal.wg_pub, is_holder ? h->held.key : gone->node.wg_pub, PEER_KEY_BYTES);
	removal.mesh_addr = is_holder ? h->held.addr[0] : gone->node.mesh_addr;
	/* A successor, or the node that it has copied from, goes on using them. */
	for (const struct route_node *n = v->node; n < v->node + v->node_count; n++) {
		if (n == gone || (is_holder && is_down(n)) || is_removed(a, &n->id))
			continue;
		if (!memcmp(n->node.wg_pub, removal.wg_pub, PEER_KEY_BYTES))
			memset(removal.wg_pub, 0, PEER_KEY_BYTES);
		if (ip_equal(&n->node.mesh_addr, &removal.mesh_addr))
			removal.mesh_addr = (struct ip_addr){0};
	}
	return removal;
}

/* Is a live node at this address whose record has not arrived yet? The record may have to come through the guest's tunnel. */
static bool awaits_record(const struct agent *a, const struct ip_addr *addr)
{
	const struct route_view *v = &a->world->view;

	for (const struct route_node *n = v->node; n < v->node + v->node_count; n++)
		if (ip_equal(&n->node.mesh_addr, addr) && !is_down(n) && !n->is_summary &&
		    !is_removed(a, &n->id) && !agent_fact_find(a, &n->id, MODEL_KIND_NODE, "node"))
			return true;
	return false;
}

/* A removed node that joins again by a token keeps the token's tunnel while it is live, so that `node restore` can reach it. */
static bool is_guest_removed(const struct agent *a, const struct ip_addr *addr, bool is_configured)
{
	const struct agent_peers *f = a->link->peers;
	const struct route_view *v = &a->world->view;

	if (ip_is_among(addr, f->removed_addr, f->removed_count))
		return true;
	/* The removal records of older versions name no address. */
	for (const struct route_node *n = v->node; n < v->node + v->node_count; n++)
		if (ip_equal(&n->node.mesh_addr, addr) && (is_configured || is_down(n)) &&
		    is_removed(a, &n->id))
			return true;
	return false;
}

/* ---- claims */

struct peer_holder *agent_peer_holder(struct agent_peers *f, const struct node_id *id)
{
	struct peer_holder *h;

	HASH_FIND(hh, f->holders, id, sizeof(*id), h);
	if (h)
		return h;
	h = calloc(1, sizeof(*h));
	if (!h)
		return NULL;
	h->id = *id;
	HASH_ADD(hh, f->holders, id, sizeof(h->id), h);
	f->is_stored = false;
	return h;
}

static void claim_record(struct peer_claim *c, const struct model_node *n)
{
	c->wanted = (struct peer_setting){
		.addr = {n->mesh_addr, n->mesh_addr2}, .endpoint = n->wg_addr, .port = n->wg_port};
	memcpy(c->wanted.key, n->wg_pub, sizeof(c->wanted.key));
	memcpy(c->name, n->name, sizeof(c->name));
	for (size_t i = 0; i < MODEL_PRIMARIES_MAX; i++)
		c->is_endpoint_local |= ip_equal(&n->primary[i], &n->wg_addr);
}

static void delay_new_key(const struct agent *a, struct peer_holder *h, struct peer_claim *c)
{
	if (!peer_is_complete(&c->held) || !ip_equal(&c->wanted.addr[0], &c->held.addr[0]) ||
	    !memcmp(c->wanted.key, c->held.key, PEER_KEY_BYTES)) {
		h->move_ms = 0;
		return;
	}
	if (!h->move_ms || memcmp(c->wanted.key, h->new_key, PEER_KEY_BYTES) != 0) {
		memcpy(h->new_key, c->wanted.key, PEER_KEY_BYTES);
		h->move_ms = agent_now_ms(a) + MOVE_MS;
	}
	if (h->move_ms > agent_now_ms(a))
		memcpy(c->wanted.key, c->held.key, PEER_KEY_BYTES);
}

static void set_dormant(struct agent_peers *f, struct peer_holder *h)
{
	f->is_stored &= h->is_dormant;
	h->is_dormant = h->is_seen = true;
	h->move_ms = 0;
}

/* Returns false if the node claims nothing. */
static bool claim_node(struct agent *a, const struct route_node *n, struct peer_claim *c)
{
	bool has_record = n->is_summary || agent_fact_find(a, &n->id, MODEL_KIND_NODE, "node");
	struct peer_holder *h;

	HASH_FIND(hh, a->link->peers->holders, &n->id, sizeof(n->id), h);
	if (h)
		h->is_loaded = false;
	if (is_removed(a, &n->id))
		return false;
	*c = (struct peer_claim){
		.id = n->id, .kind = PEER_NODE, .is_down = is_down(n), .is_new = !h};
	claim_record(c, &n->node);
	if (h && !h->is_dormant)
		c->held = h->held;
	if (h && !has_record)
		c->wanted = h->held;
	if (!peer_has_key(&c->wanted))
		return false;
	if (h) {
		h->is_seen = true;
		delay_new_key(a, h, c);
		agent_endpoint_claim(h, c, n->node.wg_name[0]);
	}
	return true;
}

struct peer_setting agent_guest_setting(const struct agent_guest *g)
{
	struct peer_setting s = {
		.addr = {g->addr}, .endpoint = g->endpoint, .port = g->endpoint_port};

	memcpy(s.key, g->wg_pub, sizeof(s.key));
	return s;
}

/* A guest's id is the beginning of its key. */
static bool claim_guest(struct agent *a, const struct agent_guest *g, bool is_configured,
			struct peer_claim *c)
{
	struct peer_holder *h;

	if (is_guest_removed(a, &g->addr, is_configured) && !awaits_record(a, &g->addr))
		return false;
	*c = (struct peer_claim){
		.kind = PEER_GUEST, .name = "a guest", .wanted = agent_guest_setting(g)};
	memcpy(c->id.b, g->wg_pub, sizeof(c->id.b));
	h = agent_peer_holder(a->link->peers, &c->id);
	if (!h || h->is_seen)
		return false;
	h->is_guest = h->is_seen = true;
	c->held = h->held;
	agent_endpoint_claim(h, c, false);
	return true;
}

/* For a holder that neither the view nor the guests have claimed for. */
static bool claim_unseen(struct agent *a, struct peer_holder *h, struct peer_claim *c)
{
	struct agent_peers *f = a->link->peers;
	uint64_t now = agent_now_ms(a);

	if (is_removed(a, &h->id)) {
		set_dormant(f, h);
		return false;
	}
	if (!h->is_loaded || h->is_guest || h->is_dormant ||
	    (f->met_ms && now >= f->met_ms + RECALL_PEERS_MS))
		return false;
	*c = (struct peer_claim){.id = h->id,
				 .kind = PEER_NODE,
				 .is_down = true,
				 .wanted = h->held,
				 .held = h->held};
	snprintf(c->name, sizeof(c->name), "(unknown)");
	agent_endpoint_claim(h, c, false);
	h->is_seen = true;
	if (!f->retry_ms)
		f->retry_ms = now + RECALL_PEERS_MS;
	return true;
}

static size_t gather(struct agent *a, struct peer_claim *claim)
{
	struct agent_peers *f = a->link->peers;
	const struct route_view *v = &a->world->view;
	size_t n = 1;

	if (!f->met_ms)
		f->met_ms = a->record_ms;
	for (struct peer_holder *h = f->holders; h; h = h->hh.next)
		h->is_seen = false;
	claim[0] = (struct peer_claim){.id = a->self, .kind = PEER_SELF};
	claim_record(&claim[0], &a->cfg.self);
	for (size_t i = 0; i < v->node_count; i++)
		if (node_id_cmp(&v->node[i].id, &a->self))
			n += claim_node(a, &v->node[i], &claim[n]);
	for (size_t i = 0; i < f->guest_count; i++)
		n += claim_guest(a, &f->guest[i], false, &claim[n]);
	for (size_t i = 0; i < a->cfg.first_peer_count; i++)
		n += claim_guest(a, &a->cfg.first_peer[i], true, &claim[n]);
	for (struct peer_holder *h = f->holders; h; h = h->hh.next)
		if (!h->is_seen)
			n += claim_unseen(a, h, &claim[n]);
	return n;
}

static void note_holders(struct agent_peers *f)
{
	struct peer_holder *h, *next;

	for (const struct peer_claim *c = f->claim; c < f->claim + f->claim_count; c++) {
		h = c->kind == PEER_SELF ? NULL : agent_peer_holder(f, &c->id);
		if (!h)
			continue;
		if (c->is_new)
			h->search.chosen = h->search.recorded =
				(struct peer_place){c->wanted.endpoint, c->wanted.port};
		if (h->is_dormant || memcmp(&h->held, &c->granted, sizeof(h->held)) != 0)
			f->is_stored = false;
		h->held = c->granted;
		h->is_dormant = false;
		h->is_seen = true;
	}
	HASH_ITER(hh, f->holders, h, next)
	{
		if (h->is_seen)
			continue;
		agent_endpoint_rest(&h->search);
		/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the table goes with its last entry */
		HASH_DEL(f->holders, h);
		free(h);
		f->is_stored = false;
	}
}

int agent_peers_decide(struct agent *a)
{
	struct agent_peers *f = a->link->peers;
	size_t room = 1 + a->world->view.node_count + HASH_COUNT(f->holders) + f->guest_count +
		      a->cfg.first_peer_count;
	struct peer_claim *claim = calloc(room, sizeof(*claim));
	size_t count = 0;
	int err = claim ? 0 : -ENOMEM;

	if (!err && !f->has_removals)
		err = read_removals(a);
	if (!err) {
		const struct peer_rules rules = {&a->view->underlay, (const void *)f->removed_key,
						 f->removed_count};

		count = gather(a, claim);
		err = route_peers_decide(claim, count, &rules);
	}
	if (err) {
		free(claim);
		return err;
	}
	free(f->claim);
	f->claim = claim;
	f->claim_count = count;
	note_holders(f);
	return 0;
}
