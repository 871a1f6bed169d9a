/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* WireGuard peers that node records name, and those of guests: edgefwd is asked for them, again where it refused.
 *
 * Who left may be rebooting, and can't say that it is back but through its peer: that stays until the node is removed.
 *
 * New keys   a node says its new key by the old one, and takes it up SWITCH_MS later. The others move its addresses to the new
 *            one MOVE_MS after they heard of it. What either side sends in between waits in WireGuard's queues for the
 *            handshake; what was under way by the old key is still let in. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/maps/maps.h"

#define RETRY_MS 5000 /* between askings for what edgefwd refused */
#define MOVE_MS 3000  /* by then all regions know */
#define SWITCH_MS 2980

struct peer_sent { /* a WireGuard peer that edgefwd was asked for */
	struct node_id id;
	struct fwd_msg msg;
	uint8_t new_pub[sizeof(((struct fwd_msg *)0)->wg_pub)];
	uint64_t move_ms; /* when new_pub counts; 0 = there is none */
	bool is_seen;
	bool is_due;	 /* to be sent again */
	bool is_refused; /* edgefwd said no, and status shows why */
	UT_hash_handle hh;
};

struct agent_peers {
	struct peer_sent *sent;
	uint64_t retry_ms; /* 0 = nothing to send again */
	uv_timer_t move_timer;
	bool has_timer;
	uint64_t own_told_ms; /* when this node said its present key; 0 = at the start */
	struct agent_guest guest[AGENT_GUESTS_MAX];
	size_t guest_count;
};

int agent_peers_open(struct agent *a)
{
	a->peers = calloc(1, sizeof(*a->peers));
	return a->peers ? 0 : -ENOMEM;
}

static bool is_down(const struct route_node *n)
{
	return n->state == GOSSIP_DEAD || n->state == GOSSIP_LEFT;
}

/* A machine that was made anew with the address of one that is no more. */
static bool has_successor(const struct agent *a, const struct route_node *n)
{
	const struct route_view *v = &a->world->view;

	for (size_t i = 0; is_down(n) && i < v->node_count; i++)
		if (!is_down(&v->node[i]) &&
		    ip_equal(&v->node[i].node.mesh_addr, &n->node.mesh_addr))
			return true;
	return false;
}

static bool has_key(const struct route_node *n)
{
	static const uint8_t zero[sizeof(n->node.wg_pub)];

	return memcmp(n->node.wg_pub, zero, sizeof(zero)) != 0;
}

static bool peer_wanted(const struct agent *a, const struct route_node *n, struct fwd_msg *ret_msg)
{
	struct fwd_msg msg = {.kind = FWD_WGPEER, .verb = FWD_WG_SET, .version = FWD_PROTO_VERSION};

	if (!node_id_cmp(&n->id, &a->self) || !has_key(n) || has_successor(a, n))
		return false;
	memcpy(msg.wg_pub, n->node.wg_pub, sizeof(msg.wg_pub));
	memcpy(msg.addr, n->node.mesh_addr.b, sizeof(msg.addr));
	if (!ip_is_zero(&n->node.mesh_addr2)) {
		memcpy(msg.data, n->node.mesh_addr2.b, sizeof(n->node.mesh_addr2.b));
		msg.data_bytes = sizeof(n->node.mesh_addr2.b);
	}
	memcpy(msg.endpoint, n->node.wg_addr.b, sizeof(msg.endpoint));
	msg.endpoint_port = n->node.wg_port;
	*ret_msg = msg;
	return true;
}

static bool has_other_addrs(const struct fwd_msg *is, const struct fwd_msg *was)
{
	return memcmp(is->addr, was->addr, sizeof(is->addr)) || is->data_bytes != was->data_bytes ||
	       memcmp(is->data, was->data, is->data_bytes);
}

/* Its addresses are another key's by now, with their routes. */
static void drop_key(struct agent *a, const struct fwd_msg *was)
{
	struct fwd_msg msg = {.kind = FWD_WGPEER, .verb = FWD_WG_DEL};

	memcpy(msg.wg_pub, was->wg_pub, sizeof(msg.wg_pub));
	(void)agent_fwd_ask(a, &msg);
}

/* Other addresses: what the peer had goes first, with its routes. */
static void drop_peer(struct agent *a, const struct fwd_msg *was)
{
	struct fwd_msg msg = *was;

	msg.verb = FWD_WG_DEL;
	(void)agent_fwd_ask(a, &msg);
}

/* Is its new key to be waited for? */
static bool is_early(const struct agent *a, struct peer_sent *p, const struct fwd_msg *msg)
{
	if (p->is_due || has_other_addrs(msg, &p->msg) ||
	    !memcmp(msg->wg_pub, p->msg.wg_pub, sizeof(msg->wg_pub))) {
		p->move_ms = 0;
		return false;
	}
	if (!p->move_ms || memcmp(msg->wg_pub, p->new_pub, sizeof(p->new_pub)) != 0) {
		memcpy(p->new_pub, msg->wg_pub, sizeof(p->new_pub));
		p->move_ms = agent_now_ms(a) + MOVE_MS;
	}
	return p->move_ms > agent_now_ms(a);
}

static void send_peer(struct agent *a, struct peer_sent *p, const struct fwd_msg *msg)
{
	const struct fwd_msg was = p->msg;
	bool is_new = !was.kind, has_moved = !is_new && has_other_addrs(msg, &was);

	if (has_moved)
		drop_peer(a, &was);
	p->msg = *msg;
	p->is_due = agent_fwd_ask(a, &p->msg) != 0;
	if (!is_new && !has_moved && memcmp(msg->wg_pub, was.wg_pub, sizeof(was.wg_pub)) != 0)
		drop_key(a, &was);
	p->move_ms = 0;
	if (p->is_due && !a->peers->retry_ms)
		a->peers->retry_ms = agent_now_ms(a) + 1;
}

static void set_peer(struct agent *a, const struct route_node *n)
{
	struct agent_peers *f = a->peers;
	struct peer_sent *p;
	struct fwd_msg msg;

	if (!peer_wanted(a, n, &msg))
		return;
	HASH_FIND(hh, f->sent, &n->id, sizeof(n->id), p);
	if (!p) {
		p = calloc(1, sizeof(*p));
		if (!p)
			return;
		p->id = n->id;
		HASH_ADD(hh, f->sent, id, sizeof(p->id), p);
	}
	p->is_seen = true;
	if (p->msg.kind && is_early(a, p, &msg))
		return;
	if (p->is_due || memcmp(&p->msg, &msg, sizeof(msg)) != 0)
		send_peer(a, p, &msg);
}

static bool is_gone_for_good(const struct agent *a, const struct route_node *n)
{
	struct gossip_member m;

	return is_down(n) && gossip_core_member_get(a->core, &n->id, &m) && m.is_removed;
}

/* It is one until its record names a key, which may be another by then. A member has its address sooner, and the record comes
 * through the guest's tunnel. */
static bool is_still_guest(const struct agent *a, const struct agent_guest *g)
{
	const struct route_view *v = &a->world->view;

	for (size_t i = 0; i < v->node_count; i++) {
		const struct route_node *n = &v->node[i];

		if (!memcmp(n->node.wg_pub, g->wg_pub, sizeof(g->wg_pub)))
			return false;
		if (ip_equal(&n->node.mesh_addr, &g->addr) &&
		    (has_key(n) || is_gone_for_good(a, n)))
			return false;
	}
	return true;
}

/* Each is told of as a node whose id is the beginning of its key. */
static void set_guests(struct agent *a)
{
	const struct agent_peers *f = a->peers;

	for (size_t i = 0; i < f->guest_count; i++) {
		const struct agent_guest *g = &f->guest[i];
		struct route_node n = {.node = {.mesh_addr = g->addr,
						.wg_addr = g->endpoint,
						.wg_port = g->endpoint_port}};

		memcpy(n.id.b, g->wg_pub, sizeof(n.id.b));
		memcpy(n.node.wg_pub, g->wg_pub, sizeof(n.node.wg_pub));
		if (is_still_guest(a, g))
			set_peer(a, &n);
	}
}

void agent_set_guests(struct agent *a, const struct agent_guest *guest, size_t count)
{
	struct agent_peers *f = a->peers;

	f->guest_count = count < AGENT_GUESTS_MAX ? count : AGENT_GUESTS_MAX;
	memcpy(f->guest, guest, f->guest_count * sizeof(*guest));
	if (a->world)
		agent_peers_write(a);
}

static bool is_addr_kept(const struct agent_peers *f, const struct peer_sent *gone)
{
	for (const struct peer_sent *p = f->sent; p; p = p->hh.next)
		if (p->is_seen && !memcmp(p->msg.addr, gone->msg.addr, sizeof(p->msg.addr)))
			return true;
	return false;
}

/* A guest that has become a node has the same key. */
static bool is_key_kept(const struct agent_peers *f, const struct peer_sent *gone)
{
	for (const struct peer_sent *p = f->sent; p; p = p->hh.next)
		if (p->is_seen && !memcmp(p->msg.wg_pub, gone->msg.wg_pub, sizeof(p->msg.wg_pub)))
			return true;
	return false;
}

static void on_move(uv_timer_t *t)
{
	agent_peers_write(t->data);
}

/* For the next new key that is to count. */
static void arm(struct agent *a)
{
	struct agent_peers *f = a->peers;
	uint64_t first = 0, now = agent_now_ms(a);

	for (const struct peer_sent *p = f->sent; p; p = p->hh.next)
		if (p->move_ms && (!first || p->move_ms < first))
			first = p->move_ms;
	if (!first || a->is_closing)
		return;
	if (!f->has_timer) {
		uv_timer_init(a->uv, &f->move_timer);
		f->move_timer.data = a;
		f->has_timer = true;
		a->open_handles++;
	}
	uv_timer_start(&f->move_timer, on_move, first > now ? first - now : 0, 0);
}

void agent_peers_write(struct agent *a)
{
	struct agent_peers *f = a->peers;
	struct peer_sent *p, *next;

	if (!a->cfg.manage_wireguard || !a->is_fwd_up)
		return;
	HASH_ITER(hh, f->sent, p, next)
	p->is_seen = false;
	for (size_t i = 0; i < a->world->view.node_count; i++)
		set_peer(a, &a->world->view.node[i]);
	set_guests(a);
	HASH_ITER(hh, f->sent, p, next)
	{
		if (p->is_seen)
			continue;
		if (!is_key_kept(f, p))
			(is_addr_kept(f, p) ? drop_key : drop_peer)(a, &p->msg);
		/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the table goes with its last entry */
		HASH_DEL(f->sent, p);
		free(p);
	}
	arm(a);
}

/* Only what was refused is asked again: a peer that an operator set by hand may be in its way for long. */
void agent_peers_answered(struct agent *a, const struct fwd_msg *request, bool is_refused)
{
	struct agent_peers *f = a->peers;

	for (struct peer_sent *p = f->sent; p; p = p->hh.next) {
		if (memcmp(p->msg.wg_pub, request->wg_pub, sizeof(request->wg_pub)))
			continue;
		if (p->is_refused && !is_refused)
			a->vip_text[0] = 0;
		p->is_refused = p->is_due = is_refused;
	}
	if (is_refused && !f->retry_ms)
		f->retry_ms = agent_now_ms(a) + RETRY_MS;
}

void agent_peers_retry(struct agent *a)
{
	struct agent_peers *f = a->peers;

	if (!f->retry_ms || f->retry_ms > agent_now_ms(a))
		return;
	f->retry_ms = 0;
	agent_peers_write(a);
}

void agent_peers_again(struct agent *a)
{
	for (struct peer_sent *p = a->peers->sent; p; p = p->hh.next)
		p->is_due = true;
}

static void forget_all(struct agent *a)
{
	struct agent_peers *f = a->peers;
	struct peer_sent *p, *next;

	HASH_ITER(hh, f->sent, p, next)
	{
		/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the table goes with its last entry */
		HASH_DEL(f->sent, p);
		free(p);
	}
}

static void on_timer_closed(uv_handle_t *h)
{
	agent_handle_closed(h->data);
}

void agent_peers_close(struct agent *a)
{
	forget_all(a);
	if (a->peers->has_timer)
		uv_close((uv_handle_t *)&a->peers->move_timer, on_timer_closed);
	a->peers->has_timer = false;
}

/* ---- this node's own key */

int agent_key_tell(struct agent *a, const uint8_t wg_pub[32], uint32_t *ret_switch_ms)
{
	uint64_t now = agent_now_ms(a), *told_ms = &a->peers->own_told_ms;
	int err = 0;

	if (memcmp(a->cfg.self.wg_pub, wg_pub, sizeof(a->cfg.self.wg_pub)) != 0) {
		memcpy(a->cfg.self.wg_pub, wg_pub, sizeof(a->cfg.self.wg_pub));
		*told_ms = now;
		err = agent_put_node(a, true);
		agent_pump(a);
	}
	*ret_switch_ms = *told_ms && now - *told_ms < SWITCH_MS
				 ? (uint32_t)(SWITCH_MS - (now - *told_ms))
				 : 0;
	return err;
}
