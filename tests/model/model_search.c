/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/model/model_search.c - the first step of a search for a connection, and packets that follow
 * its note. Replies of other workers are not modelled: tests/bpf/test_search.c has whole searches. */
#include <linux/pkt_cls.h>
#include <netinet/in.h>
#include <string.h>

#include "bpf/abi/dp_hash.h"
#include "tests/model/model.h"

#define TCP_SYN 0x02u

bool model_is_midstream(const struct model_pkt *p)
{
	return p->l4_proto == IPPROTO_TCP && !(p->tcp_flags & TCP_SYN);
}

static bool may_be_there(const struct model_world *w, uint32_t svc_idx, uint32_t node_idx)
{
	const struct dp_workers *workers = &w->workers[svc_idx];

	if (w->node[node_idx].state == DP_NODE_SUSPECT)
		return (workers->bit[0] | workers->bit[DP_NODE_MAX / 64]) >> node_idx & 1;
	return node_idx != w->self.node_idx && w->node[node_idx].state == DP_NODE_UP;
}

static uint32_t bits_of_backend(const struct model_world *w, uint32_t backend_idx)
{
	uint32_t node_idx = backend_idx < MODEL_BACKENDS ? DP_BE_NODE(w->backend[backend_idx]) : 0;

	if (!node_idx || node_idx == w->self.node_idx)
		return 0;
	return dp_former_bits(node_idx < MODEL_NODES ? w->node[node_idx].node_num : 0);
}

/* The nodes that own or owned the packet's row. */
static uint32_t formers_of(const struct model_step *s, const struct dp_svc *svc)
{
	uint8_t src[16] __attribute__((aligned(8))), dst[16] __attribute__((aligned(8)));
	const struct dp_row *row;
	uint32_t hash;

	if (!(svc->table & DP_TABLE_VALID))
		return 0;
	memcpy(src, s->p.src, 16);
	memcpy(dst, s->p.dst, 16);
	hash = (uint32_t)dp_flow_hash(s->w->self.seed, svc->hash, s->p.family, src, dst,
				      htons(s->p.sport), htons(s->p.dport), s->p.l4_proto);
	row = &s->w->row[DP_TABLE_OFFSET(svc->table) +
			 dp_row_pick(hash, dp_class_rows(DP_TABLE_CLASS(svc->table)))];
	return row->formers | bits_of_backend(s->w, row->owner) | bits_of_backend(s->w, row->prev);
}

/* Former owners that are up come first, then other workers that are up, then suspect ones. Among
 * equals, nodes of this region come first. 0 = there is no candidate. */
static uint32_t first_candidate(const struct model_step *s, uint32_t svc_idx)
{
	const struct model_world *w = s->w;
	uint32_t formers = formers_of(s, &w->svc[svc_idx]), best = 0, best_rank = UINT32_MAX;

	for (uint32_t i = 1; i < MODEL_NODES; i++) {
		uint32_t rank = dp_former_has(formers, w->node[i].node_num) ? 0 : 2;
		bool is_near = w->workers[svc_idx].bit[0] >> i & 1;

		if (!may_be_there(w, svc_idx, i) ||
		    (!is_near && !(w->workers[svc_idx].bit[DP_NODE_MAX / 64] >> i & 1)))
			continue;
		if (w->node[i].state != DP_NODE_UP)
			rank = 4;
		rank += !is_near;
		if (rank < best_rank) {
			best = i;
			best_rank = rank;
		}
	}
	return best;
}

bool model_search_begin(struct model_step *s, uint32_t svc_idx, uint32_t edge_idx)
{
	struct model_world *w = s->w;
	struct model_flow f = {.l4_proto = s->p.l4_proto, .edge_idx = edge_idx, .svc_idx = svc_idx};

	if (!svc_idx || !model_is_midstream(&s->p) || w->svc[svc_idx].hash == DP_HASH_PACKET)
		return false;
	f.away_idx = first_candidate(s, svc_idx);
	if (!f.away_idx || w->flow_count == MODEL_FLOWS)
		return false;
	memcpy(f.client, s->p.src, 16);
	memcpy(f.vip, s->p.dst, 16);
	f.cport = s->p.sport;
	f.vport = s->p.dport;
	w->flow[w->flow_count++] = f;
	return model_search_follow(s, &w->flow[w->flow_count - 1], edge_idx);
}

bool model_search_follow(struct model_step *s, struct model_flow *f, uint32_t edge_idx)
{
	if (!model_is_midstream(&s->p))
		return false;
	/* The search goes on past a node that is gone. Leaving a suspect node, and a relay's note of the client, depend on time. */
	s->a->is_unknown = s->p.frag != MODEL_WHOLE ||
			   !may_be_there(s->w, f->svc_idx, f->away_idx) ||
			   (f->is_followed && (s->w->svc[f->svc_idx].hash == DP_HASH_SOURCE ||
					       s->w->node[f->away_idx].state != DP_NODE_UP));
	f->is_followed = true;
	f->edge_idx = edge_idx;
	s->hop_idx = f->away_idx;
	return true;
}

void model_search_hop(struct model_step *s, uint32_t token, uint32_t edge_idx)
{
	/* Padding of the link is no part of the packet. */
	if (s->hook != MODEL_MESH_IN && s->p.l3 + s->p.l3_bytes < s->a->len)
		s->a->len = s->p.l3 + s->p.l3_bytes;
	model_encap(s, s->hop_idx, DP_GRE_KEY(DP_GRE_F_SECOND | DP_GRE_F_SEARCH, token),
		    s->w->node[edge_idx].node_num, false, DP_R_PASSED_ON);
}
