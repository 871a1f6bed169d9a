/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_conntrack_create.h - creates the entries of a new flow, and keeps its reverse entry. */
#ifndef DP_CONNTRACK_CREATE_H
#define DP_CONNTRACK_CREATE_H

#include "bpf/lib/dp_lookup.h"
#include "bpf/lib/dp_work.h"
#include "bpf/worker/dp_client.h"
#include "bpf/worker/dp_entry.h"
#include "bpf/worker/dp_life.h"
#include "bpf/worker/dp_state.h"
#include "bpf/worker/dp_young.h"

#define DP_PORT_TRIES 5u /* the client's own port, and four others */

static __always_inline int dp_is_syn(const struct dp_pkt *p)
{
	return p->l4_proto == IPPROTO_TCP && (p->tcp_flags & DP_TCP_SYN);
}

static __always_inline void dp_rev_key(const struct dp_pkt *p, const struct dp_local *l,
				       const struct dp_hop *hop, struct dp_flow_rev_key *k)
{
	dp_rev_key_at(p, 0, 0, k);
	k->cport_be = hop->cport_be;
	k->bport_be = hop->bport_be;
	if (l->ifindex) {
		dp_addr_copy(k->local, l->addr);
		dp_container_share_key(k);
	}
}

/* Work: none. */
__noinline __u32 dp_rule_shift(const struct dp_local *l, __u32 l4_proto, __u32 port)
{
	if (!l)
		return 0;
	for (__u32 i = 0; i < DP_RANGES_MAX; i++)
		if (l->rule[i].l4_proto == l4_proto && l->rule[i].lo <= port &&
		    port <= l->rule[i].hi)
			return l->rule[i].shift;
	return l->port_shift;
}

static __always_inline __be16 dp_backend_port(const struct dp_pkt *p, const struct dp_local *l)
{
	__u32 shift = l->has_rules ? dp_rule_shift(l, p->l4_proto, bpf_ntohs(p->dport_be))
				   : l->port_shift;

	return bpf_htons((__u16)(bpf_ntohs(p->dport_be) + shift));
}

static __always_inline int dp_rev_is_of(const struct dp_flow_rev *r, const struct dp_pkt *p)
{
	return dp_addr_same(r->vip, p->dst) && r->vport_be == p->dport_be &&
	       r->cport_be == p->sport_be;
}

static __always_inline void dp_rev_fill(struct dp_flow_rev *r, const struct dp_work *w,
					__u32 use_count)
{
	__builtin_memset(r, 0, sizeof(*r));
	dp_addr_copy(r->vip, w->pkt.dst);
	r->vport_be = w->pkt.dport_be;
	r->cport_be = w->pkt.sport_be;
	r->edge_idx = w->tunnel.edge_idx;
	r->seen_s = dp_now_s();
	r->slot = w->hop.slot;
	r->use_count = use_count;
	r->state = dp_flow_state_next(w->hop.is_direct ? DP_FLOW_DIRECT : DP_FLOW_OPEN, &w->pkt, 0);
}

/* Fills dp_work.fwd from the reverse entry (rev_key, rev). */
static __always_inline void dp_fwd_fill(struct dp_work *w)
{
	w->fwd = (struct dp_flow_fwd){.slot = w->rev.slot,
				      .use_count = w->rev.use_count,
				      .cport_be = w->rev_key.cport_be,
				      .edge_idx = w->rev.edge_idx,
				      .seen_s = w->rev.seen_s,
				      .state = w->rev.state};
}

/* Records that this port has a backend, for dp_direct.h, dp_guest.h and dp_port_may_reply(). Every reverse entry needs its port's mark. */
static __always_inline void dp_bport_note(const struct dp_pkt *p, const struct dp_local *l,
					  const struct dp_hop *hop)
{
	__u32 at = dp_bport_at(p->l4_proto, hop->bport_be), value;
	__u32 *mark = bpf_map_lookup_elem(&dp_bport, &at);
	struct dp_local *noted;

	if (!mark)
		return;
	value = (*mark & ~DP_BPORT_SLOT) | (hop->slot + 1);
	if (l->ifindex) {
		/* Many guests can share a port: the first is noted, unless the machine itself has it. */
		noted = dp_local_get((*mark & DP_BPORT_SLOT) - 1);
		value = (noted && noted->live ? *mark : value) | DP_BPORT_GUEST;
	}
	if (*mark != value)
		*mark = value;
}

/* The reverse entry of the flow in dp_work.hop was evicted. Makes it again from the forward entry. */
/* Work: reads hop, pkt, rev_key, tunnel; changes rev. */
__noinline int dp_rev_restore(__u32 state, __u32 seen_s, __u32 is_assured)
{
	struct dp_work *w = dp_work_get();
	struct dp_local *l = w ? dp_local_get(w->hop.slot) : 0;

	if (!l)
		return -1;
	dp_rev_fill(&w->rev, w, l->use_count);
	w->rev.state = state;
	w->rev.seen_s = seen_s;
	dp_bport_note(&w->pkt, l, &w->hop);
	if (is_assured && !dp_rev_store(&w->rev_key, &w->rev))
		return 0;
	return dp_young_put(&w->rev_key, DP_YOUNG_REV, &w->rev, 0);
}

/* Returns the reverse entry of a known flow (dp_work.hop), or 0 if another flow has taken its key. */
static __always_inline struct dp_flow_rev *dp_rev_of(struct dp_work *w, const struct dp_local *l,
						     const struct dp_flow_fwd *f, __u32 is_assured)
{
	struct dp_flow_rev *r;

	dp_rev_key(&w->pkt, l, &w->hop, &w->rev_key);
	r = dp_rev_find(&w->rev_key, 0);
	w->hop.is_restored = !r;
	if (!r) {
		dp_rev_restore(f->state, f->seen_s, is_assured);
		r = dp_rev_find(&w->rev_key, 0);
	}
	return r && dp_rev_is_of(r, &w->pkt) ? r : 0;
}

/* Records the client's packet in both entries, and returns the flow's new state. */
static __always_inline __u32 dp_flow_hear(const struct dp_work *w, struct dp_flow_fwd *f,
					  struct dp_flow_rev *r)
{
	__u32 was = dp_state_of(r), next = was & ~(DP_FLOW_ORPHAN | DP_FLOW_DIRECT);

	next = dp_flow_state_next(next | (f->state & DP_FLOW_DIRECT), &w->pkt, 0);
	r->edge_idx = f->edge_idx = w->tunnel.edge_idx;
	r->seen_s = f->seen_s = dp_now_s();
	r->slot = f->slot;
	r->use_count = f->use_count;
	return f->state = dp_state_advance(&w->rev_key, r, was, next);
}

/* The client port that the application sees at this attempt. */
static __always_inline __be16 dp_shift_port(__be16 cport_be, __u32 try)
{
	__u32 port = bpf_ntohs(cport_be);

	if (!try)
		return cport_be;
	return bpf_htons((__u16)(DP_PORT_LO + (port * 31 + try * 7919) % (65536 - DP_PORT_LO)));
}

/* Another flow's reverse key (r) is taken: its packets must not go on as if it had one. */
static __noinline void dp_rev_lose(struct dp_work *w, const struct dp_flow_rev *r)
{
	if (r->state & DP_FLOW_ORPHAN)
		return;
	dp_addr_copy(w->fwd_key.vip, r->vip);
	w->fwd_key.cport_be = r->cport_be;
	w->fwd_key.vport_be = r->vport_be;
	dp_fwd_drop(&w->fwd_key);
	dp_fwd_key(&w->pkt, &w->fwd_key);
}

/* Does each packet stand alone (hash=packet)? */
static __always_inline int dp_svc_is_loose(__u32 svc_idx)
{
	struct dp_svc *svc = dp_svc_get(svc_idx);

	return svc && svc->hash == DP_HASH_PACKET;
}

/* Does the entry `fresh` continue the answered UDP flow of `old`, whose forward entry was evicted? */
/* Work: none. */
__noinline int dp_rev_continues(const struct dp_flow_rev *fresh, const struct dp_flow_rev *old)
{
	struct dp_local *l = old && old->state == DP_FLOW_ANSWERED ? dp_local_get(old->slot) : 0;

	if (!l || !fresh || fresh->state != DP_FLOW_OPEN || fresh->slot != old->slot ||
	    fresh->use_count != old->use_count)
		return 0;
	return !dp_svc_is_loose(l->svc_idx) && dp_ago_s(old->seen_s) <= DP_IDLE_UDP_NEW_S;
}

/* Claims a reverse key for a new flow; hop.cport_be says which. Nobody's key first, then that of a flow that is over.
 * Returns 0 or the reason to drop. The verifier of Linux 6.1 loses track of `try` if the loop skips an attempt.
 * With clang 13, the verifier also loses track of a 32-bit `try`. */
static __noinline enum dp_reason dp_rev_claim(struct dp_work *w)
{
	struct dp_local *l = dp_local_get(w->hop.slot);
	__u32 proto = w->pkt.l4_proto;

	if (!l)
		return DP_R_TOKEN_UNKNOWN;
	for (__u64 try = 0; try < 2 * DP_PORT_TRIES; try++) {
		enum dp_stand over = try < DP_PORT_TRIES ? DP_STAND_NOT : DP_STAND_OVER;
		struct dp_flow_rev *r;

		w->hop.cport_be =
			dp_shift_port(w->pkt.sport_be, try % DP_PORT_TRIES + w->hop.is_port_taken);
		dp_rev_key(&w->pkt, l, &w->hop, &w->rev_key);
		dp_rev_fill(&w->rev, w, l->use_count);
		r = dp_rev_assured(&w->rev_key);
		if (r) {
			if (!dp_rev_is_of(r, &w->pkt)) {
				if (dp_rev_stand(r, proto, 1) > over)
					continue;
				dp_rev_lose(w, r);
			}
			dp_rev_remove(&w->rev_key);
		}
		if (!dp_young_put(&w->rev_key, DP_YOUNG_REV, &w->rev, 0))
			return 0;
		r = dp_young_find(&w->rev_key, DP_YOUNG_REV);
		if (!r)
			return DP_R_FLOW_TABLE_FULL;
		if (!dp_rev_is_of(r, &w->pkt)) {
			if (dp_rev_stand(r, proto, 0) > over)
				continue;
			dp_rev_lose(w, r);
		} else if (dp_rev_continues(&w->rev, r)) {
			w->rev.state = DP_FLOW_ANSWERED;
		}
		*r = w->rev;
		return 0;
	}
	return DP_R_FLOW_PORT_CLASH;
}

static __always_inline int dp_local_is_family(const struct dp_local *l, __u32 family)
{
	return dp_addr_is_v4(l->addr) == (family == 4);
}

static __always_inline int dp_local_is_of(const struct dp_local *l, __u32 svc_idx)
{
	return l && l->live && svc_idx && l->svc_idx == svc_idx;
}

/* Which backend here takes a new flow of choice.svc_idx: the token's, else our own choice. hop.slot and 0, or the reason. */
static __always_inline enum dp_reason dp_flow_slot(struct dp_work *w)
{
	__u32 token = DP_GRE_KEY_TOKEN(w->tunnel.key), svc_idx = w->choice.svc_idx, own;
	struct dp_local *l;
	struct dp_svc *svc;

	w->hop.slot = DP_TOKEN_SLOT(token);
	l = dp_local_get(w->hop.slot);
	if (!dp_local_is_of(l, svc_idx) || l->use_count != DP_TOKEN_USE(token)) {
		svc = dp_svc_get(svc_idx);
		own = svc ? *(volatile __u32 *)&svc->local_slot : 0;
		if (!own)
			return DP_R_TOKEN_UNKNOWN;
		w->hop.slot = own - 1;
		l = dp_local_get(own - 1);
		if (!dp_local_is_of(l, svc_idx))
			return DP_R_TOKEN_UNKNOWN;
	}
	return dp_local_is_family(l, w->pkt.family) ? 0 : DP_R_FAMILY_MISMATCH;
}

static __always_inline enum dp_reason dp_flow_new(struct dp_work *w)
{
	struct dp_local *l = dp_local_get(w->hop.slot);
	enum dp_reason rc;

	if (!l)
		return DP_R_TOKEN_UNKNOWN;
	if (dp_is_syn(&w->pkt) && dp_room_bars_syn(&w->fwd_key))
		return DP_R_FLOW_TABLE_FULL;
	w->hop.bport_be = dp_backend_port(&w->pkt, l);
	rc = dp_rev_claim(w);
	if (rc)
		return rc;
	dp_bport_note(&w->pkt, l, &w->hop);
	if (!dp_is_midstream(&w->pkt) && !(w->rev.state & DP_FLOW_ANSWERED))
		dp_outcome_begun(w);
	if (w->pkt.l4_proto != IPPROTO_TCP) {
		(void)dp_client_note(w, 0);
		(void)dp_slot_has_changed(w->hop.slot, 0);
	}
	if (dp_svc_is_loose(l->svc_idx))
		return 0;
	dp_fwd_fill(w);
	return dp_young_put(&w->fwd_key, DP_YOUNG_FWD, &w->fwd, 1) ? DP_R_FLOW_TABLE_FULL : 0;
}

static __always_inline void dp_flow_service(struct dp_work *w)
{
	w->choice.svc_idx = dp_port_word(w->pkt.dst, w->pkt.l4_proto, w->pkt.dport_be);
}

#endif
