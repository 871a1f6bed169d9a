/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Searches for a peer that does not respond at the endpoint in its record.
 *
 * A new record can only arrive through the tunnel. So the endpoints from the operator, from DNS and from the record take turns,
 * and the one that works stays until the record's endpoint changes. A wrong endpoint admits nobody: WireGuard checks the key. */
#include <errno.h>
#include <string.h>

#include "edge/agent/link/peers.h"
#include "edge/base/log.h"

#define SILENT_MS 3000 /* before the search begins */
#define TURN_MS 11000  /* WireGuard sends two handshakes in this time */
#define RESOLVE_MS 10000
#define CANDIDATES 6

void agent_endpoint_claim(struct peer_holder *h, struct peer_claim *c)
{
	struct peer_search *s = &h->search;
	const struct peer_place told = {c->wanted.endpoint, c->wanted.port};

	/* A peer without a record claims what it holds, which is the chosen endpoint. */
	if (memcmp(&told, &s->recorded, sizeof(told)) != 0 && !(h->is_loaded && s->recorded.port))
		s->chosen = s->recorded = told;
	c->wanted.endpoint = s->chosen.addr;
	c->wanted.port = s->chosen.port;
}

static bool is_reached(const struct agent *a, const struct route_node *n)
{
	struct gossip_member m;

	if (!n || !route_state_is_up(n->state) || n->is_cut)
		return false;
	/* After a start, the state comes from the database. */
	return !gossip_core_member_get(a->core, &n->id, &m) || m.heard_ms ||
	       agent_data_heard_ms(a, &n->node.mesh_addr);
}

static const struct endpoint *given_for(const struct agent *a, const struct peer_holder *h)
{
	for (size_t i = 0; i < a->cfg.first_peer_count && !h->search.given.port; i++)
		if (peer_has_addr(&h->held, &a->cfg.first_peer[i].addr))
			return &a->cfg.first_endpoint[i];
	return &h->search.given;
}

static void take_turn(struct agent *a, struct peer_holder *h,
		      const struct peer_place list[CANDIDATES])
{
	struct peer_search *s = &h->search;
	char text[IP_TEXT_MAX], peer[IP_TEXT_MAX];

	for (size_t i = 0; i < CANDIDATES; i++) {
		const struct peer_place *p = &list[s->turn++ % CANDIDATES];

		if (ip_is_zero(&p->addr) || !p->port || !memcmp(p, &s->chosen, sizeof(*p)))
			continue;
		s->chosen = *p;
		s->due_ms = agent_now_ms(a) + TURN_MS;
		agent_invalidate(a, AGENT_PEERS, AGENT_LAZY);
		if (s->logged++ < CANDIDATES)
			agent_log("info", "endpoint_tried", "peer=%s endpoint=%s",
				  ip_text(&h->held.addr[0], peer),
				  ip_port_text(&p->addr, p->port, text));
		return;
	}
}

static void search(struct agent *a, struct peer_holder *h, const char *name)
{
	const struct endpoint *given = given_for(a, h);
	struct peer_search *s = &h->search;
	uint64_t now = agent_now_ms(a);

	if (!s->due_ms)
		s->due_ms = now + SILENT_MS;
	resolver_poll(&s->of_given, given->name, now, RESOLVE_MS);
	resolver_poll(&s->of_record, name, now, RESOLVE_MS);
	const struct peer_place list[CANDIDATES] = {
		{given->addr, given->port},
		{s->of_given.addr[0], given->port},
		{s->of_record.addr[0], s->recorded.port},
		{s->of_given.addr[1], given->port},
		{s->of_record.addr[1], s->recorded.port},
		s->recorded,
	};

	if (now >= s->due_ms || ip_is_zero(&s->chosen.addr))
		take_turn(a, h, list);
}

void agent_endpoint_rest(struct peer_search *s)
{
	resolver_reset(&s->of_given);
	resolver_reset(&s->of_record);
	s->due_ms = s->turn = s->logged = 0;
}

void agent_endpoints_tick(struct agent *a)
{
	for (struct peer_holder *h = a->link->peers->holders; h; h = h->hh.next) {
		const struct route_node *n = agent_world_node(a->world, &h->id);

		if (h->is_dormant || !peer_is_complete(&h->held) || is_reached(a, n))
			agent_endpoint_rest(&h->search);
		else
			search(a, h, n ? n->node.wg_name : "");
	}
}

int agent_endpoint_set(struct agent *a, const struct route_node *n, const struct endpoint *to,
		       struct err *e)
{
	struct peer_holder *h;

	HASH_FIND(hh, a->link->peers->holders, &n->id, sizeof(n->id), h);
	if (!h)
		return err_set(e, -ENOENT, "this node manages no tunnel to %s", n->node.name);
	agent_endpoint_rest(&h->search);
	h->search.given = *to;
	return 0;
}

bool agent_peers_are_missed(const struct agent *a)
{
	for (const struct peer_holder *h = a->link->peers->holders; h; h = h->hh.next)
		if (h->is_loaded && !h->is_guest && !h->is_dormant)
			return true;
	return a->link->peers->is_file_lost && !a->link->peers->met_ms;
}
