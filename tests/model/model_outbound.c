/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/model/model_outbound.c - the flows that a guest begins from its backend's block of ports. See docs/adr/0029-outbound.md. */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>

#include "tests/model/model.h"

#define FREE_PORT_TRIES 2u /* these take only a port without a flow */
#define CLOCK_TRIES 16u	   /* these take no port on which the server may refuse the SYN */
#define EPHEMERAL_LO 32768
#define TIMESTAMP_AT 26u /* in a TCP header with Linux's order of options */

uint32_t model_block_at(const struct model_world *w, const uint8_t *addr, uint8_t l4_proto,
			uint16_t port)
{
	const struct dp_vip *vip = model_vip(w, addr);
	uint32_t word = vip ? model_port_word(w, vip, l4_proto, port) : 0;

	return word & DP_PORT_BLOCK ? word & ~DP_PORT_BLOCK : 0;
}

uint32_t model_block_offset(uint16_t socket_port)
{
	return socket_port * 0x9e3779b1u >> 22;
}

/* p comes from the remote host, and is addressed to the VIP or to the guest. */
static struct model_outbound *find(struct model_world *w, const struct model_pkt *p, bool is_to_vip)
{
	for (struct model_outbound *o = w->outbound; o < w->outbound + w->outbound_count; o++) {
		const struct model_flow *f = &o->flow;

		if (f->l4_proto == p->l4_proto && f->cport == p->sport &&
		    !memcmp(f->client, p->src, 16) &&
		    p->dport == (is_to_vip ? f->vport : f->bport) &&
		    !memcmp(p->dst, is_to_vip ? f->vip : f->local, 16))
			return o;
	}
	return NULL;
}

static struct model_pkt reply_to(const struct model_pkt *p)
{
	struct model_pkt reply = {.l4_proto = p->l4_proto, .sport = p->dport, .dport = p->sport};

	memcpy(reply.src, p->dst, 16);
	memcpy(reply.dst, p->src, 16);
	return reply;
}

struct model_flow *model_outbound_to_vip(struct model_world *w, const struct model_pkt *p)
{
	struct model_outbound *o = find(w, p, true);

	return o && model_slot_serves(w, &o->flow) ? &o->flow : NULL;
}

struct model_flow *model_outbound_to_guest(struct model_world *w, const struct model_pkt *p)
{
	struct model_outbound *o = find(w, p, false);

	return o ? &o->flow : NULL;
}

uint32_t model_outbound_in(struct model_step *s, uint32_t edge_idx, struct model_flow **ret_flow)
{
	struct model_flow *f = model_outbound_to_vip(s->w, &s->p);

	if (!f)
		return DP_R_OUTBOUND_NO_FLOW;
	f->state = model_next_state(f->state, &s->p, f->l4_proto == IPPROTO_UDP);
	f->edge_idx = edge_idx;
	*ret_flow = f;
	return 0;
}

static const struct dp_sender *sender_of(const struct model_step *s)
{
	for (const struct model_block *b = s->w->block; b < s->w->block + s->w->block_count; b++)
		if (s->hook == MODEL_BR_IN && b->key.is_guest && !memcmp(b->key.addr, s->p.src, 16))
			return &b->sender;
	return NULL;
}

static bool is_private(const uint8_t *addr)
{
	static const struct {
		uint32_t net, bits;
	} nets[] = {{0x0a000000, 8},  {0x64400000, 10}, {0xa9fe0000, 16},
		    {0xac100000, 12}, {0xc0a80000, 16}, {0xe0000000, 3}};

	if (!model_is_mapped4(addr))
		return addr[0] >= 0xfc;
	for (size_t i = 0; i < sizeof(nets) / sizeof(*nets); i++)
		if (!((model_get32(addr + 12) ^ nets[i].net) >> (32 - nets[i].bits)))
			return true;
	return false;
}

/* Local destinations, and a server's answers to direct clients, keep the guest's address. */
static bool is_exempt(const struct model_step *s)
{
	return is_private(s->p.dst) || model_vip(s->w, s->p.dst) ||
	       (s->p.l4_proto == IPPROTO_TCP && (s->p.tcp_flags & (TH_ACK | TH_RST)) &&
		s->p.sport < EPHEMERAL_LO);
}

static uint16_t syn_clock(const struct model_step *s)
{
	const uint8_t *tcp = s->a->frame + s->p.l4;
	bool has_timestamp =
		s->p.l4 + TIMESTAMP_AT + 6 <= s->a->len && tcp[TIMESTAMP_AT] == TCPOPT_TIMESTAMP;

	return s->p.tcp_flags & TH_SYN
		       ? (uint16_t)model_get16(tcp + (has_timestamp ? TIMESTAMP_AT + 2 : 4))
		       : 0;
}

static bool keeps_port(const struct model_step *s, const struct model_outbound *holder,
		       uint32_t try)
{
	const struct model_flow *f = &holder->flow;
	bool is_over = f->l4_proto == IPPROTO_TCP ? f->state & (DP_FLOW_CLOSING | DP_FLOW_LAPSED)
						  : f->state && !f->is_assured;

	return model_slot_serves(s->w, f) &&
	       (!is_over || try < FREE_PORT_TRIES ||
		(try < CLOCK_TRIES && (int16_t)(syn_clock(s) - holder->clock) < 0));
}

static uint32_t begin(struct model_step *s, const struct dp_sender *sender,
		      struct model_flow **ret_flow)
{
	struct model_world *w = s->w;
	const struct dp_local *l = &w->local[sender->slot];
	struct model_pkt reply = reply_to(&s->p);

	if (!l->live || !sender->edge_idx)
		return DP_R_OUTBOUND_NO_EDGE;
	memcpy(reply.dst, sender->vip, 16);
	for (uint32_t try = 0; try < CLOCK_TRIES + DP_BLOCK_PORTS; try++) {
		struct model_outbound *o;

		reply.dport = (uint16_t)(sender->block_lo +
					 (model_block_offset(s->p.sport) + try) % DP_BLOCK_PORTS);
		if (model_block_at(w, reply.dst, reply.l4_proto, reply.dport) != l->backend_idx)
			continue;
		o = find(w, &reply, true);
		if (o ? keeps_port(s, o, try) : w->outbound_count == MODEL_FLOWS)
			continue;
		if (!o)
			o = &w->outbound[w->outbound_count++];
		o->clock = syn_clock(s);
		o->flow = (struct model_flow){.cport = s->p.dport,
					      .app_cport = s->p.dport,
					      .vport = reply.dport,
					      .bport = s->p.sport,
					      .l4_proto = s->p.l4_proto,
					      .slot = sender->slot,
					      .use_count = l->use_count,
					      .edge_idx = sender->edge_idx};
		memcpy(o->flow.client, s->p.dst, 16);
		memcpy(o->flow.vip, sender->vip, 16);
		memcpy(o->flow.local, s->p.src, 16);
		*ret_flow = &o->flow;
		return 0;
	}
	return DP_R_OUTBOUND_NO_PORT;
}

static void note_sent(const struct model_step *s, struct model_flow *f,
		      const struct dp_sender *sender)
{
	/* A connection stays with the edge of its last reply while that edge is up. */
	if (sender && (!model_is_midstream(&s->p) || s->w->node[f->edge_idx].state != DP_NODE_UP))
		f->edge_idx = sender->edge_idx;
	if (f->l4_proto == IPPROTO_TCP)
		f->state = model_next_state(s->p.tcp_flags & TH_SYN ? DP_FLOW_OPEN : f->state,
					    &s->p, true);
	else if (f->state)
		f->is_assured = true;
}

uint32_t model_outbound_out(struct model_step *s, struct model_flow **ret_flow)
{
	const struct dp_sender *sender = sender_of(s);
	struct model_pkt reply = reply_to(&s->p);
	struct model_outbound *o = find(s->w, &reply, false);

	*ret_flow = NULL;
	/* The host's datagrams are examined only if a backend has used their port. */
	if (s->hook != MODEL_BR_IN && s->p.l4_proto == IPPROTO_UDP) {
		s->a->is_unknown |= o && s->p.sport < EPHEMERAL_LO;
		return 0;
	}
	if (o && (sender || model_is_midstream(&s->p))) {
		if (model_slot_serves(s->w, &o->flow)) {
			note_sent(s, &o->flow, sender);
			*ret_flow = &o->flow;
			return 0;
		}
		if (!sender)
			return DP_R_OUTBOUND_NO_FLOW;
	}
	if (o)
		*o = s->w->outbound[--s->w->outbound_count];
	if (!sender || is_exempt(s))
		return 0;
	if (!model_is_tcp_udp(&s->p))
		return DP_R_PROTO_UNSUPPORTED;
	if (sender->is_refused ||
	    (sender->is_alone && s->p.l4_proto == IPPROTO_UDP && s->p.sport < EPHEMERAL_LO)) {
		s->a->is_unknown = true;
		return 0;
	}
	return begin(s, sender, ret_flow);
}
