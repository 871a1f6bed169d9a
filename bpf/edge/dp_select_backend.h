/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/edge/dp_select_backend.h - the edge's decision, the same code in XDP and TC: packet -> VIP -> service -> row -> usable owner.
 *
 * Arrays only, for an ordinary packet: no hash table, no clock, no flow state (docs/adr/0002). What is not ordinary
 * (ICMP, later fragments, services with limits or connection ids) goes through functions of its own.
 */
#ifndef DP_SELECT_BACKEND_H
#define DP_SELECT_BACKEND_H

#include "bpf/lib/dp_work.h"

/* The backend's node if the backend can take packets now, otherwise 0. Fills the backend half of *c. */
static __always_inline struct dp_node *dp_backend_node(__u32 backend_idx, struct dp_choice *c)
{
	struct dp_node *node;

	c->backend_idx = backend_idx;
	if (DP_RARE(!backend_idx))
		return 0;
	c->backend_word = dp_backend_word(backend_idx);
	if (DP_RARE(DP_BE_STATE(c->backend_word) != DP_BE_UP))
		return 0;
	node = dp_node_get(DP_BE_NODE(c->backend_word));
	return DP_RARE(!node || *(volatile __u32 *)&node->state != DP_NODE_UP) ? 0 : node;
}

/* The same for the owner of a row. */
static __always_inline struct dp_node *dp_row_node(__u32 row, struct dp_choice *c)
{
	struct dp_row *r = dp_row_get(row);

	if (!r)
		return 0;
	c->row = row;
	c->prev_idx = *(volatile __u32 *)&r->prev | (r->formers ? DP_PREV_MORE : 0);
	return dp_backend_node(*(volatile __u32 *)&r->owner, c);
}

/* Is only its node's state against it? c: as dp_row_node() left it. Until the table is rebuilt, the substitute of a suspect owner asks it as it asks a previous one: its flows are there, and in no
 * other row's past. Where nobody else can serve it gets the packets itself: what is lost there would be dropped here. */
static __always_inline int dp_owner_is_suspect(const struct dp_choice *c)
{
	struct dp_node *node;

	if (!c->backend_idx || DP_BE_STATE(c->backend_word) != DP_BE_UP)
		return 0;
	node = dp_node_get(DP_BE_NODE(c->backend_word));
	return node && *(volatile __u32 *)&node->state >= DP_NODE_SUSPECT;
}

/* An orphan goes to this node as if it were a worker without the flow. */
static __always_inline void dp_choose_self(struct dp_choice *c)
{
	struct dp_self *self = dp_self_get();

	c->backend_word = DP_BE_WORD(DP_BE_UP, self ? self->node_idx : 0, DP_TOKEN_NONE);
	c->backend_idx = c->prev_idx = 0;
}

/* Repeats the choice of XDP or of a first fragment. An orphan has backend 0. Returns 0 if the backend has failed since. */
static __always_inline int dp_choose_again(__u32 backend_idx, struct dp_choice *c)
{
	if (!backend_idx)
		dp_choose_self(c);
	return !backend_idx || dp_backend_node(backend_idx, c) || dp_owner_is_suspect(c);
}

/* The first of a row's substitutes that can take packets, absolute; else with DP_SUBST_SUSPECT the first whose owner is suspect;
 * UINT32_MAX = none of them. Verified by itself, for all programs that choose. */
#define DP_SUBST_SUSPECT (1u << 31)
/* Work: none. */
__noinline __u32 dp_subst_find(__u32 offset, __u32 first, __u32 rows)
{
	struct dp_choice c = {};
	__u32 suspect = ~0u;

	for (__u32 try = 1; try <= DP_SUBST_TRIES; try++) {
		__u32 row = offset + dp_row_subst(first, try, rows);

		if (dp_row_node(row, &c))
			return row;
		if (suspect == ~0u && dp_owner_is_suspect(&c))
			suspect = row | DP_SUBST_SUSPECT;
	}
	return suspect;
}

/* May the row's owner have relayed flows to earlier owners? */
static __always_inline int dp_row_has_past(__u32 row)
{
	struct dp_row *r = dp_row_get(row);

	return r && (r->prev | r->formers | r->ever);
}

static __always_inline int dp_owner_is_lossy(const struct dp_choice *c)
{
	return dp_node_has(DP_BE_NODE(c->backend_word), DP_NODE_LOSSY);
}

/* Replaces the lossy owner in *c with a substitute, if a better one exists. The lossy one becomes the previous owner. */
/* Work: none. */
__noinline int dp_avoid_lossy(struct dp_choice *c, __u32 offset, __u32 rows)
{
	struct dp_choice other = {};

	for (__u32 try = 1; c && rows && try <= DP_SUBST_TRIES; try++) {
		if (!dp_row_node(offset + dp_row_subst(c->row - offset, try, rows), &other) ||
		    dp_owner_is_lossy(&other))
			continue;
		other.svc_idx = c->svc_idx;
		other.prev_idx = (c->prev_idx & DP_PREV_MORE) | c->backend_idx;
		*c = other;
		break;
	}
	return 0;
}

/* The row of a flow hash, or of its substitute: 0 with *c filled in, or the reason to drop. */
static __always_inline enum dp_reason dp_pick_row(const struct dp_svc *svc, __u32 hash,
						  struct dp_choice *c)
{
	__u64 table = *(volatile __u64 *)&svc->table;
	__u32 rows = dp_class_rows(DP_TABLE_CLASS(table)), first, other, suspect_idx, more;
	struct dp_node *node;

	if (!(table & DP_TABLE_VALID) || !rows)
		return DP_R_NO_BACKEND;
	first = dp_row_pick(hash, rows);
	node = dp_row_node(DP_TABLE_OFFSET(table) + first, c);
	if (node) {
		if (DP_RARE(node->flags & DP_NODE_LOSSY))
			dp_avoid_lossy(c, DP_TABLE_OFFSET(table), rows);
		return 0;
	}
	suspect_idx = dp_owner_is_suspect(c) ? c->backend_idx : 0;
	more = dp_row_has_past(DP_TABLE_OFFSET(table) + first) ? DP_PREV_MORE : 0;
	other = dp_subst_find(DP_TABLE_OFFSET(table), first, rows);
	if (other & DP_SUBST_SUSPECT) {
		if (suspect_idx)
			return 0;
		if (other == ~0u)
			return DP_R_NO_BACKEND;
		return dp_row_node(other & ~DP_SUBST_SUSPECT, c) || dp_owner_is_suspect(c)
			       ? 0
			       : DP_R_NO_BACKEND;
	}
	if (!dp_row_node(other, c))
		return DP_R_NO_BACKEND;
	if (suspect_idx)
		c->prev_idx = suspect_idx;
	c->prev_idx |= more;
	return 0;
}

/* Chooses the backend of an outbound block, whatever its health. `word` is the port's. The packet then has service 0. */
static __always_inline enum dp_reason dp_pick_block(__u32 word, struct dp_choice *c)
{
	*c = (struct dp_choice){};
	(void)dp_backend_node(word & ~DP_PORT_BLOCK, c);
	return DP_BE_NODE(c->backend_word) ? 0 : DP_R_NO_BACKEND;
}

/* May this packet either begin a flow or belong to a backend that already has flows? A worker
 * cannot tell, so it searches only where the edge marks the row as changed. */
static __always_inline int dp_is_ambiguous(const struct dp_pkt *p, const struct dp_svc *svc)
{
	if (p->l4_proto != IPPROTO_TCP)
		return svc->hash != DP_HASH_PACKET;
	return svc->hash == DP_HASH_SOURCE && !dp_is_midstream(p);
}

static __always_inline __u32 dp_packet_hash(const struct dp_pkt *p, const struct dp_svc *svc,
					    const struct dp_self *self)
{
	return (__u32)dp_flow_hash(self->seed, svc->hash, p->family, p->src, p->dst, p->sport_be,
				   p->dport_be, p->l4_proto);
}

/* The former owners that have listed this very flow. The rows may no longer name them. */
static __always_inline __u32 dp_distant_owners(const struct dp_svc *svc, __u32 svc_idx, __u32 hash)
{
	struct dp_distant_key key = {svc_idx, hash};
	__u32 *nodes =
		DP_RARE(svc->flags & DP_SVC_DISTANT) ? bpf_map_lookup_elem(&dp_distant, &key) : 0;

	return nodes ? *nodes : 0;
}

/* The same for the packet's flow. */
/* Work: reads choice, pkt. */
__noinline __u32 dp_listers(const struct dp_work *w)
{
	struct dp_svc *svc = w ? dp_svc_get(w->choice.svc_idx) : 0;
	struct dp_self *self = dp_self_get();

	if (!self || !svc || !(svc->flags & DP_SVC_DISTANT) ||
	    !(dp_is_ambiguous(&w->pkt, svc) || dp_is_midstream(&w->pkt)))
		return 0;
	return dp_distant_owners(svc, w->choice.svc_idx, dp_packet_hash(&w->pkt, svc, self));
}

/* A listed flow becomes an orphan instead of going to another region, because its search begins in this one. */
static __always_inline void dp_follow_lists(struct dp_work *w)
{
	if (dp_node_has(DP_BE_NODE(w->choice.backend_word), DP_NODE_ABROAD) && dp_listers(w))
		dp_choose_self(&w->choice);
}

/* By the packet's own addresses and ports, as they stand. */
static __always_inline enum dp_reason dp_pick(const struct dp_pkt *p, const struct dp_svc *svc,
					      const struct dp_self *self, struct dp_choice *c)
{
	__u32 hash =
		svc->hash == DP_HASH_PACKET ? bpf_get_prandom_u32() : dp_packet_hash(p, svc, self);
	enum dp_reason reason = dp_pick_row(svc, hash, c);

	if (!dp_is_ambiguous(p, svc))
		c->prev_idx &= ~DP_PREV_MORE;
	else if (dp_distant_owners(svc, c->svc_idx, hash))
		c->prev_idx |= DP_PREV_MORE;
	return reason;
}

#endif
