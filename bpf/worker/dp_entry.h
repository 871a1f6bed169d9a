/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_entry.h - a flow's two entries: their keys, and whichever table has them (dp_conntrack_in.h says which should). */
#ifndef DP_ENTRY_H
#define DP_ENTRY_H

#include "bpf/lib/dp_work.h"
#include "bpf/worker/dp_container.h"
#include "bpf/worker/dp_room.h"
#include "bpf/worker/dp_young.h"

/* What the client sends. */
static __always_inline void dp_fwd_key(const struct dp_pkt *p, struct dp_flow_fwd_key *k)
{
	__builtin_memset(k, 0, sizeof(*k));
	dp_addr_copy(k->client, p->src);
	dp_addr_copy(k->vip, p->dst);
	k->cport_be = p->sport_be;
	k->vport_be = p->dport_be;
	k->l4_proto = p->l4_proto;
}

/* What the application gets (is_reply 0) or answers. is_local: its own address is part of the key. */
static __always_inline void dp_rev_key_at(const struct dp_pkt *p, __u32 is_reply, __u32 is_local,
					  struct dp_flow_rev_key *k)
{
	__builtin_memset(k, 0, sizeof(*k));
	dp_addr_copy(k->client, is_reply ? p->dst : p->src);
	if (is_local)
		dp_addr_copy(k->local, is_reply ? p->src : p->dst);
	k->cport_be = is_reply ? p->dport_be : p->sport_be;
	k->bport_be = is_reply ? p->sport_be : p->dport_be;
	k->l4_proto = p->l4_proto;
	if (is_local)
		dp_container_share_key(k);
}

static __always_inline void *dp_entry_assured(const void *key, const enum dp_young_kind kind)
{
	return kind == DP_YOUNG_FWD ? (void *)dp_fwd_assured(key) : dp_rev_assured(key);
}

/* An entry that moves is added to its new table before it leaves the old one, so this lookup never misses it. */
static __always_inline void *dp_entry_find(const void *key, const enum dp_young_kind kind,
					   __u32 *ret_is_assured)
{
	void *entry = dp_entry_assured(key, kind);
	int may_have_left;
	__u32 ignored;

	ret_is_assured = ret_is_assured ?: &ignored;
	*ret_is_assured = !!entry;
	if (entry)
		return entry;
	entry = dp_young_lookup(key, kind, &may_have_left);
	if (entry || !may_have_left)
		return entry;
	entry = dp_entry_assured(key, kind);
	*ret_is_assured = !!entry;
	return entry;
}

/* Here and in dp_rev_find(), ret_is_assured may be NULL. */
static __always_inline struct dp_flow_fwd *dp_fwd_find(const struct dp_flow_fwd_key *key,
						       __u32 *ret_is_assured)
{
	return dp_entry_find(key, DP_YOUNG_FWD, ret_is_assured);
}

static __always_inline struct dp_flow_rev *dp_rev_find(const struct dp_flow_rev_key *key,
						       __u32 *ret_is_assured)
{
	return dp_entry_find(key, DP_YOUNG_REV, ret_is_assured);
}

static __always_inline void dp_back_set(struct dp_work *w, const struct dp_flow_rev *r)
{
	dp_addr_copy(w->back.vip, r->vip);
	w->back.vport_be = r->vport_be;
	w->back.cport_be = r->cport_be;
	w->back.edge_idx = r->edge_idx;
	w->back.slot = r->slot;
	w->back.way = 0;
}

/* The flow is thought to be on the node away_idx. The entry is then either this worker's own, in doubt, or a note. */
static __always_inline int dp_flow_is_away(const struct dp_flow_fwd *f)
{
	return f->away_idx != 0;
}

static __always_inline int dp_flow_is_in_doubt(const struct dp_flow_fwd *f)
{
	return dp_flow_is_away(f) && f->cport_be;
}

static __always_inline int dp_flow_is_note(const struct dp_flow_fwd *f)
{
	return dp_flow_is_away(f) && !f->cport_be;
}

static __always_inline struct dp_flow_note *dp_flow_note_of(struct dp_flow_fwd *f)
{
	return (struct dp_flow_note *)f;
}

static __always_inline void dp_fwd_drop(const struct dp_flow_fwd_key *key)
{
	dp_fwd_remove(key);
	dp_young_del(key, DP_YOUNG_FWD);
}

static __always_inline void dp_rev_drop(const struct dp_flow_rev_key *key)
{
	dp_rev_remove(key);
	dp_young_del(key, DP_YOUNG_REV);
}

#endif
