/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Asks edgefwd for the WireGuard peers that the decision grants (peer_claims.c), and for the deletion of all others that this node
 * has ever asked for. Refused requests are repeated. */
#include <errno.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/link/peers.h"

#define RETRY_MS 5000  /* between requests that edgefwd refuses */
#define SWITCH_MS 2980 /* just before the other nodes move to this node's new key */

int agent_peers_open(struct agent *a)
{
	a->link->peers = calloc(1, sizeof(*a->link->peers));
	if (!a->link->peers)
		return -ENOMEM;
	if (a->cfg.manage_wireguard)
		agent_peers_load(a);
	return 0;
}

static void retry_in(struct agent *a, uint64_t wait_ms)
{
	uint64_t at_ms = agent_now_ms(a) + wait_ms;

	if (!a->link->peers->retry_ms || a->link->peers->retry_ms > at_ms)
		a->link->peers->retry_ms = at_ms;
}

/* ---- requests */

static bool ask(struct agent *a, enum fwd_wg_verb verb, const struct peer_setting *s,
		bool is_takeover)
{
	struct fwd_msg msg = {.kind = FWD_WGPEER,
			      .verb = (uint8_t)verb,
			      .is_takeover = is_takeover,
			      .endpoint_port = s->port};

	memcpy(msg.wg_pub, s->key, sizeof(msg.wg_pub));
	memcpy(msg.addr, &s->addr[0], sizeof(msg.addr));
	if (!ip_is_zero(&s->addr[1])) {
		memcpy(msg.data, &s->addr[1], sizeof(s->addr[1]));
		msg.data_bytes = sizeof(s->addr[1]);
	}
	memcpy(msg.endpoint, &s->endpoint, sizeof(msg.endpoint));
	if (!agent_fwd_ask(a, &msg))
		return true;
	retry_in(a, 1); /* the queue is full */
	return false;
}

static bool is_peer(const struct peer_claim *c)
{
	return c->kind != PEER_SELF && peer_is_complete(&c->granted);
}

static bool is_granted(const struct agent_peers *f, const struct ip_addr *addr)
{
	for (const struct peer_claim *c = f->claim; c < f->claim + f->claim_count; c++)
		if (is_peer(c) && peer_has_addr(&c->granted, addr))
			return true;
	return false;
}

/* edgefwd deletes the routes to the addresses that the request names, so it names only those that no peer has now. */
static bool ask_delete(struct agent *a, const struct peer_setting *was)
{
	struct peer_setting s = {0};
	size_t count = 0;

	memcpy(s.key, was->key, sizeof(s.key));
	for (size_t i = 0; i < 2; i++)
		if (!ip_is_zero(&was->addr[i]) && !is_granted(a->link->peers, &was->addr[i]))
			s.addr[count++] = was->addr[i];
	return ask(a, FWD_WG_DEL, &s, false);
}

/* Does the node get an address that this node has given to another key? */
static bool is_takeover(const struct agent_peers *f, const struct peer_claim *c,
			const struct peer_sent *own)
{
	for (const struct peer_sent *p = f->sent; p && c->kind == PEER_NODE; p = p->hh.next)
		if (p != own && (peer_has_addr(&p->setting, &c->granted.addr[0]) ||
				 peer_has_addr(&p->setting, &c->granted.addr[1])))
			return true;
	return false;
}

static bool loses_address(const struct peer_setting *was, const struct peer_setting *now)
{
	return !peer_has_addr(now, &was->addr[0]) ||
	       (!ip_is_zero(&was->addr[1]) && !peer_has_addr(now, &was->addr[1]));
}

/* edgefwd only adds to a peer's allowed IPs, so a peer that loses an address is deleted first. */
static void update(struct agent *a, struct peer_sent *p, const struct peer_setting *now)
{
	p->is_wanted = true;
	p->is_due |= p->is_deleting;
	p->is_deleting = false;
	if (!memcmp(&p->setting, now, sizeof(*now)))
		return;
	if (loses_address(&p->setting, now) && !ask_delete(a, &p->setting))
		return;
	p->setting = *now;
	p->is_due = true;
	a->link->peers->is_stored = false;
}

/* A peer that is not listed may exist all the same, with the second address that an older version accepted. */
static struct peer_sent *find_sent(struct agent_peers *f, const struct peer_claim *c)
{
	struct peer_setting assumed = c->granted;

	if (!peer_has_addr(&assumed, &c->wanted.addr[1]))
		assumed.addr[1] = c->wanted.addr[1];
	return agent_peer_sent(f, &assumed);
}

/* A relay that is set again may have lost the addresses behind it. */
static void update_relay(struct agent *a, const struct peer_claim *c, struct peer_sent *p)
{
	static const uint8_t none[PEER_KEY_BYTES];
	const struct peer_setting *relay = agent_relay_to(a, c);
	const struct peer_sent *sent = relay ? agent_peer_sent(a->link->peers, relay) : NULL;
	const uint8_t *key = relay ? relay->key : none;

	p->is_due |= memcmp(p->relay_key, key, PEER_KEY_BYTES) != 0 || (sent && sent->is_due);
	memcpy(p->relay_key, key, PEER_KEY_BYTES);
}

static bool is_relayed(const struct peer_sent *p)
{
	return !sodium_is_zero(p->relay_key, sizeof(p->relay_key));
}

static bool ask_set(struct agent *a, const struct peer_claim *c, const struct peer_sent *p)
{
	struct peer_setting s = p->setting;

	if (is_relayed(p))
		memcpy(s.key, p->relay_key, sizeof(s.key));
	return ask(a, FWD_WG_SET, &s,
		   agent_relay_is_possible(a, c) || is_takeover(a->link->peers, c, p));
}

/* `wg syncconf` removes the prefix of translated packets. The tunnel works, so the request leaves its endpoint alone. */
static void restore_prefix(struct agent *a, const struct peer_claim *c, const struct peer_sent *p)
{
	struct probed *probed = agent_probed(a, c->granted.addr[0].b);
	struct peer_sent request = *p;

	request.setting.port = 0;
	if (probed && probed->is_prefix_due)
		probed->is_prefix_due = !ask_set(a, c, &request);
}

/* WireGuard takes an address from one peer only by giving it to another, so the peer gets its own back before it is deleted. */
static bool ask_unrelay(struct agent *a, const struct peer_sent *p)
{
	const struct agent_peers *f = a->link->peers;

	return !is_relayed(p) || is_granted(f, &p->setting.addr[0]) ||
	       is_granted(f, &p->setting.addr[1]) || ask(a, FWD_WG_SET, &p->setting, true);
}

/* An old key is deleted after the new key has got its addresses, so that no packet is lost in between. */
static void send_changes(struct agent *a)
{
	struct agent_peers *f = a->link->peers;
	const struct peer_claim *end = f->claim + f->claim_count;
	bool has_room = true;
	struct peer_sent *p;

	for (p = f->sent; p; p = p->hh.next)
		p->is_wanted = false;
	for (const struct peer_claim *c = f->claim; c < end; c++)
		if (is_peer(c) && (p = find_sent(f, c)))
			update(a, p, &c->granted);
	for (const struct peer_claim *c = f->claim; c < end; c++)
		if (is_peer(c) && (p = agent_peer_sent(f, &c->granted)))
			update_relay(a, c, p);
	for (const struct peer_claim *c = f->claim; c < end && has_room; c++) {
		p = is_peer(c) ? agent_peer_sent(f, &c->granted) : NULL;
		if (!p || memcmp(&p->setting, &c->granted, sizeof(p->setting)) != 0)
			continue;
		if (p->is_due)
			has_room = ask_set(a, c, p);
		else
			restore_prefix(a, c, p);
		p->is_due = !has_room;
	}
	for (p = f->sent; p && has_room; p = p->hh.next) {
		if (p->is_wanted || (p->is_deleting && !p->is_due))
			continue;
		has_room = p->is_deleting = ask_unrelay(a, p) && ask_delete(a, &p->setting);
		p->is_due = !has_room;
	}
}

static void on_move(uv_timer_t *t)
{
	agent_peers_write(t->data);
}

/* Arms the timer for the next new key. Its time may have come during the decision, which began at begun_ms. */
static void arm(struct agent *a, uint64_t begun_ms)
{
	struct agent_peers *f = a->link->peers;
	uint64_t first = 0, now = agent_now_ms(a);

	for (const struct peer_holder *h = f->holders; h; h = h->hh.next)
		if (h->move_ms > begun_ms && (!first || h->move_ms < first))
			first = h->move_ms;
	if (!first)
		return;
	if (!f->move_timer.data)
		agent_timer_open(a, &f->move_timer);
	uv_timer_start(&f->move_timer, on_move, first > now ? first - now : 0, 0);
}

void agent_peers_write(struct agent *a)
{
	uint64_t begun_ms = agent_now_ms(a);

	if (!a->cfg.manage_wireguard || !a->world || a->is_closing)
		return;
	agent_relay_choose(a);
	if (agent_peers_decide(a)) {
		retry_in(a, 1);
		return;
	}
	agent_peer_conflicts_log(a);
	if (a->link->is_fwd_up)
		send_changes(a);
	arm(a, begun_ms);
}

void agent_set_guests(struct agent *a, const struct agent_guest *guest, size_t count)
{
	struct agent_peers *f = a->link->peers;

	f->guest_count = count < AGENT_GUESTS_MAX ? count : AGENT_GUESTS_MAX;
	memcpy(f->guest, guest, f->guest_count * sizeof(*guest));
	agent_peers_write(a);
	agent_peers_store(a); /* a token's peer must end even if edged is killed now */
}

/* Only the refused request is repeated: a peer that an operator has set by hand may be in its way for a long time. */
void agent_peers_answered(struct agent *a, const struct fwd_msg *request, bool is_refused)
{
	struct agent_peers *f = a->link->peers;
	struct peer_sent *p;

	HASH_FIND(hh, f->sent, request->wg_pub, PEER_KEY_BYTES, p);
	if (!p)
		return;
	if (p->is_refused && !is_refused)
		a->link->vip_text[0] = 0;
	p->is_refused = is_refused;
	if (is_refused) {
		p->is_due = true;
		retry_in(a, RETRY_MS);
	} else if (p->is_deleting && request->verb == FWD_WG_DEL) {
		HASH_DEL(f->sent, p);
		free(p);
		f->is_stored = false;
	}
}

void agent_peers_tick(struct agent *a)
{
	struct agent_peers *f = a->link->peers;

	agent_endpoints_tick(a);
	if (agent_is_invalid(a, AGENT_PEERS) || (f->retry_ms && f->retry_ms <= agent_now_ms(a))) {
		agent_validate(a, AGENT_PEERS);
		f->retry_ms = 0;
		agent_peers_write(a);
	}
	agent_peers_store(a);
}

/* edgefwd may have set the `peer` lines at its start. */
void agent_peers_again(struct agent *a)
{
	for (size_t i = 0; i < a->cfg.first_peer_count; i++) {
		const struct peer_setting s = agent_guest_setting(&a->cfg.first_peer[i]);

		(void)agent_peer_sent(a->link->peers,
				      &s); /* without memory, at the next connection */
	}
	for (struct peer_sent *p = a->link->peers->sent; p; p = p->hh.next)
		p->is_due = true;
}

void agent_peers_close(struct agent *a)
{
	struct agent_peers *f = a->link->peers;

	agent_peers_store(a);
	agent_peers_forget(f);
	free(f->claim);
	free(f->removed_key);
	free(f->removed_addr);
	f->claim = NULL;
	f->claim_count = 0;
	agent_timer_close(&f->move_timer);
}

/* ---- this node's own key */

int agent_key_tell(struct agent *a, const uint8_t wg_pub[32], uint32_t *ret_switch_ms)
{
	uint64_t now = agent_now_ms(a), *told_ms = &a->link->peers->own_told_ms;
	int err = 0;

	if (memcmp(a->cfg.self.wg_pub, wg_pub, sizeof(a->cfg.self.wg_pub)) != 0) {
		struct model_node was = a->cfg.self;

		memcpy(a->cfg.self.wg_pub, wg_pub, sizeof(a->cfg.self.wg_pub));
		err = agent_put_node(a, true);
		if (err)
			a->cfg.self =
				was; /* otherwise a second call would take the key for published */
		else
			*told_ms = now;
		agent_pump(a);
	}
	*ret_switch_ms = *told_ms && now - *told_ms < SWITCH_MS
				 ? (uint32_t)(SWITCH_MS - (now - *told_ms))
				 : 0;
	return err;
}
