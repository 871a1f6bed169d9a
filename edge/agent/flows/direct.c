/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Carries queries and replies between two nodes. If their tunnel is bypassed, the messages go through a relay.
 * That is the traffic's relay at first. Traffic needs only its kernel, but messages need its edged, so queries can find another. */
#include <string.h>

#include "edge/agent/flows/internal.h"

#define ENVELOPE_TAG 0xc1 /* no MessagePack value begins with this byte, so older nodes ignore it */

enum leg { LEG_TO_RELAY = 1, LEG_FROM_RELAY };

struct envelope {
	uint8_t tag, leg;
	struct node_id far; /* the receiver on the first leg, and the sender on the second */
};
_Static_assert(sizeof(struct envelope) == DIRECT_ENVELOPE_BYTES, "it is sent as it is");

/* An unknown node is dead. */
static enum gossip_state find_node(const struct agent *a, const struct node_id *id,
				   struct gossip_addr *ret_addr)
{
	const struct route_node *n = agent_world_node(a->world, id);
	struct gossip_member m;

	/* A summary has no ports, so its nodes are taken to use the same one as this node. */
	if (!n || !gossip_core_member_get(a->core, n->is_summary ? &a->self : id, &m))
		return GOSSIP_DEAD;
	if (n->is_summary) {
		memcpy(m.addr.ip, n->node.mesh_addr.b, sizeof(m.addr.ip));
		m.state = n->state;
	}
	*ret_addr = m.addr;
	return m.state;
}

/* NULL: the tunnel to this address is not bypassed. */
static struct probed *find_bypassed(const struct agent *a, const struct gossip_addr *addr)
{
	struct probed *p = agent_probed(a, addr->ip);

	return p && p->relay_name[0] ? p : NULL;
}

/* The same, but also for a tunnel that the prober does not watch. Such a tunnel can break without getting a bypass. */
static struct probed *find_unsure(const struct agent *a, const struct gossip_addr *addr)
{
	struct probed *p = agent_probed(a, addr->ip);

	return p && (p->relay_name[0] || !p->facts.is_watched) ? p : NULL;
}

bool agent_direct_addr(const struct agent *a, const struct node_id *id,
		       struct gossip_addr *ret_addr)
{
	enum gossip_state state = find_node(a, id, ret_addr);

	if (state != GOSSIP_HEADLESS)
		return state == GOSSIP_ALIVE;
	/* With summaries, gossip cannot use a relay in another region, so a running node behind one looks headless. */
	return find_bypassed(a, ret_addr) != NULL;
}

/* The message has an envelope that names `far`, unless that is NULL. */
static void send_message(struct agent *a, const struct gossip_addr *to, const struct node_id *far,
			 const struct flow_message *m)
{
	size_t at = far ? sizeof(struct envelope) : 0;
	uint8_t buf[GOSSIP_DIRECT_MAX];
	int len = flow_message_encode(m, buf + at, sizeof(buf) - at);

	if (far)
		memcpy(buf, &(struct envelope){ENVELOPE_TAG, LEG_TO_RELAY, *far}, at);
	if (len > 0)
		gossip_loop_send_direct(a->loop, to, buf, at + (size_t)len);
}

/* False: nothing was sent, because the relay's edged is not alive or the payload is too long. */
static bool send_through(struct agent *a, const struct node_id *relay,
			 const struct node_id *receiver, const uint8_t *payload, size_t len)
{
	const struct envelope envelope = {ENVELOPE_TAG, LEG_TO_RELAY, *receiver};
	uint8_t buf[GOSSIP_DIRECT_MAX];
	struct gossip_addr to;

	if (len > sizeof(buf) - sizeof(envelope) || find_node(a, relay, &to) != GOSSIP_ALIVE)
		return false;
	memcpy(buf, &envelope, sizeof(envelope));
	memcpy(buf + sizeof(envelope), payload, len);
	gossip_loop_send_direct(a->loop, &to, buf, sizeof(envelope) + len);
	return true;
}

/* No reply shows that this message is lost, so it prefers the relay that the prober watches. */
void agent_direct_send(struct agent *a, const struct node_id *id, const struct gossip_addr *addr,
		       const uint8_t *payload, size_t len)
{
	const struct probed *p = find_bypassed(a, addr);

	if (p && (send_through(a, &p->relay_id, id, payload, len) ||
		  send_through(a, &p->query_relay_id, id, payload, len)))
		return;
	gossip_loop_send_direct(a->loop, addr, payload, len);
}

/* Sends a query through other nodes than its present relay. One that has just stopped is left out. */
static void seek_relay(struct agent *a, struct probed *p, const struct node_id *receiver,
		       const uint8_t *query, size_t len)
{
	const struct probed *relay[AGENT_RELAYS_MAX];
	size_t count = agent_bypass_candidates(a, p, RELAY_FOR_QUERIES, relay);

	p->is_query_relay_sought = true;
	if (node_id_cmp(&p->relay_id, &p->query_relay_id) != 0)
		(void)send_through(a, &p->relay_id, receiver, query, len);
	for (size_t i = 0; i < count; i++)
		(void)send_through(a, &relay[i]->id, receiver, query, len);
}

/* The first relay that brings a reply ends the search. */
static void note_relay(struct agent *a, const struct node_id *relay,
		       const struct envelope *envelope)
{
	struct gossip_addr addr;
	struct probed *p =
		agent_direct_addr(a, &envelope->far, &addr) ? find_unsure(a, &addr) : NULL;

	if (!p || !p->is_query_relay_sought)
		return;
	p->query_relay_id = *relay;
	p->is_query_relay_sought = false;
}

static void note_direct_reply(struct agent *a, const struct gossip_addr *from)
{
	struct probed *p = agent_probed(a, from->ip);

	if (!p || p->relay_name[0])
		return;
	p->query_relay_id = p->relay_id = (struct node_id){0};
	p->is_query_relay_sought = false;
}

void agent_direct_ask(struct agent *a, const struct node_id *id, const struct gossip_addr *addr,
		      const struct flow_message *query, bool is_overdue)
{
	struct probed *p = find_unsure(a, addr);
	uint8_t buf[GOSSIP_DIRECT_MAX];
	int len = flow_message_encode(query, buf, sizeof(buf));

	if (len <= 0)
		return;
	if (p) {
		bool is_sent = send_through(a, &p->query_relay_id, id, buf, (size_t)len);

		if (is_overdue || (p->relay_name[0] && !is_sent))
			seek_relay(a, p, id, buf, (size_t)len);
		else if (p->relay_name[0])
			return;
	}
	/* A bypassed tunnel may be only lossy or narrow, or may just have been repaired. */
	gossip_loop_send_direct(a->loop, addr, buf, (size_t)len);
}

static void forward(struct agent *a, const struct node_id *sender, const struct node_id *receiver,
		    const uint8_t *payload, size_t len)
{
	uint8_t buf[GOSSIP_DIRECT_MAX];
	struct gossip_addr to;

	if (len > sizeof(buf) || find_node(a, receiver, &to) != GOSSIP_ALIVE)
		return;
	memcpy(buf, payload, len);
	memcpy(buf, &(struct envelope){ENVELOPE_TAG, LEG_FROM_RELAY, *sender},
	       sizeof(struct envelope));
	gossip_loop_send_direct(a->loop, &to, buf, len);
}

void agent_flows_recv(struct agent *a, const struct node_id *sender, const struct gossip_addr *from,
		      const uint8_t *payload, size_t len)
{
	const struct node_id *last_hop = sender;
	struct envelope envelope = {0};
	struct flow_message m, reply;

	if (a->is_closing)
		return;
	if (len > sizeof(envelope) && payload[0] == ENVELOPE_TAG) {
		memcpy(&envelope, payload, sizeof(envelope));
		if (envelope.leg == LEG_TO_RELAY)
			forward(a, sender, &envelope.far, payload, len);
		if (envelope.leg != LEG_FROM_RELAY)
			return;
		sender = &envelope.far;
		payload += sizeof(envelope);
		len -= sizeof(envelope);
	}
	if (flow_message_decode(payload, len, &m)) {
		agent_recent_recv(a, sender, payload, len);
	} else if (m.is_reply) {
		if (envelope.tag)
			note_relay(a, last_hop, &envelope);
		else
			note_direct_reply(a, from);
		agent_survey_reply(a, sender, &m);
	} else {
		uint32_t end = m.read.piece + m.read.burst;

		/* Only a read can get several replies. */
		do {
			agent_flows_reply(a, sender, &m, &reply);
			send_message(a, from, envelope.tag ? sender : NULL, &reply);
		} while (++m.read.piece < end && m.read.piece < reply.read.piece_count);
	}
}
