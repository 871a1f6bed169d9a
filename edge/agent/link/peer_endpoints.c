/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Searches for a peer that does not respond at the endpoint in its record.
 *
 * A new record can only arrive through the tunnel. So the endpoints from the operator, from DNS and from the record take turns,
 * and the one that works stays until the record's endpoint changes. A wrong endpoint admits nobody: WireGuard checks the key.
 *
 * The record of a peer with a DNS name holds only one of the name's addresses. When that one changes, a working address stays for
 * as long as the name has it. */
#include <errno.h>
#include <string.h>

#include "edge/agent/link/peers.h"
#include "edge/base/log.h"

#define SILENT_MS 3000 /* before the search begins */
#define TURN_MS 11000  /* WireGuard sends two handshakes in this time */
#define RESOLVE_MS 10000
#define RECHECK_MS 60000 /* between the lookups for a deferred move */
#define LOGGED_MAX 6	 /* turns of one search */

static bool is_same_place(const struct peer_place *a, const struct peer_place *b)
{
	return ip_equal(&a->addr, &b->addr) && a->port == b->port;
}

static void take_record(struct peer_holder *h, const struct peer_place *told, bool has_name)
{
	const struct peer_place held = {h->held.endpoint, h->held.port};
	struct peer_search *s = &h->search;
	bool is_searching = s->due_ms && s->recorded.port;

	s->is_move_deferred = has_name && !is_searching && !ip_is_zero(&held.addr) &&
			      held.port == told->port && !is_same_place(&held, told);
	s->chosen = s->is_move_deferred ? held : *told;
	s->recorded = *told;
	resolver_reset(&s->of_record);
}

void agent_endpoint_claim(struct peer_holder *h, struct peer_claim *c, bool has_name)
{
	struct peer_search *s = &h->search;
	const struct peer_place told = {c->wanted.endpoint, c->wanted.port};

	/* A peer without a record claims what it holds, which is the chosen endpoint. */
	if (!is_same_place(&told, &s->recorded) && !(h->is_loaded && s->recorded.port))
		take_record(h, &told, has_name);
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

static bool has_place(const struct peer_places *list, const struct peer_place *p)
{
	for (size_t i = 0; i < list->count; i++)
		if (is_same_place(&list->place[i], p))
			return true;
	return false;
}

static void add_place(struct peer_places *list, const struct ip_addr *addr, uint16_t port)
{
	const struct peer_place p = {*addr, port};

	if (!ip_is_zero(addr) && port && !has_place(list, &p) && list->count < PEER_CANDIDATES_MAX)
		list->place[list->count++] = p;
}

static struct peer_places list_candidates(const struct peer_search *s, const struct endpoint *given)
{
	const struct resolved *of_given = &s->of_given.found, *of_record = &s->of_record.found;
	struct peer_places list = {0};

	add_place(&list, &given->addr, given->port);
	if (s->is_move_deferred)
		add_place(&list, &s->recorded.addr, s->recorded.port);
	for (size_t i = 0; i < of_given->count; i++)
		add_place(&list, &of_given->addr[i], given->port);
	for (size_t i = 0; i < of_record->count; i++)
		add_place(&list, &of_record->addr[i], s->recorded.port);
	add_place(&list, &s->recorded.addr, s->recorded.port);
	return list;
}

/* The present endpoint counts as tried. Returns NULL at the end of a round. */
static const struct peer_place *first_untried(struct peer_search *s, const struct peer_places *list)
{
	add_place(&s->tried, &s->chosen.addr, s->chosen.port);
	for (size_t i = 0; i < list->count && s->tried.count < PEER_CANDIDATES_MAX; i++)
		if (!has_place(&s->tried, &list->place[i]))
			return &list->place[i];
	return NULL;
}

static void take_turn(struct agent *a, struct peer_holder *h, const struct endpoint *given)
{
	struct peer_search *s = &h->search;
	const struct peer_places list = list_candidates(s, given);
	const struct peer_place *next = first_untried(s, &list);
	char text[IP_TEXT_MAX], peer[IP_TEXT_MAX];

	if (!next) {
		s->tried.count = 0;
		next = first_untried(s, &list);
	}
	if (!next)
		return;
	s->chosen = *next;
	s->is_move_deferred = false;
	s->due_ms = agent_now_ms(a) + TURN_MS;
	agent_invalidate(a, AGENT_PEERS, AGENT_LAZY);
	if (s->logged++ < LOGGED_MAX)
		agent_log("info", "endpoint_tried", "peer=%s endpoint=%s",
			  ip_text(&h->held.addr[0], peer),
			  ip_port_text(&next->addr, next->port, text));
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
	if (now >= s->due_ms || ip_is_zero(&s->chosen.addr))
		take_turn(a, h, given);
}

void agent_endpoint_rest(struct peer_search *s)
{
	resolver_reset(&s->of_given);
	resolver_reset(&s->of_record);
	s->due_ms = s->tried.count = s->logged = 0;
}

/* An address that has left the name is probably about to go, so the peer moves to the record's address while both work. */
static void check_deferred_move(struct agent *a, struct peer_search *s, const char *name)
{
	const struct resolved *found = &s->of_record.found;

	if (s->due_ms)
		agent_endpoint_rest(s);
	resolver_poll(&s->of_record, name, agent_now_ms(a), RECHECK_MS);
	if (name[0] && (!found->count || ip_is_among(&s->chosen.addr, found->addr, found->count)))
		return;
	s->chosen = s->recorded;
	s->is_move_deferred = false;
	agent_invalidate(a, AGENT_PEERS, AGENT_LAZY);
}

void agent_endpoints_tick(struct agent *a)
{
	for (struct peer_holder *h = a->link->peers->holders; h; h = h->hh.next) {
		const struct route_node *n = agent_world_node(a->world, &h->id);
		const char *name = n ? n->node.wg_name : "";
		bool is_peer = !h->is_dormant && peer_is_complete(&h->held);

		if (is_peer && !is_reached(a, n))
			search(a, h, name);
		else if (is_peer && h->search.is_move_deferred)
			check_deferred_move(a, &h->search, name);
		else
			agent_endpoint_rest(&h->search);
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
