/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/dp_flow.h - the worker's flow table: packet -> backend on the way in, reply -> VIP and edge on the way out.
 *
 * Keys      forward: what the client sent; reverse: what the application answers (dp_abi.h). Two flows with one
 *           reverse key get different client ports as the application sees them
 * Assured   in dp_fwd and dp_rev, where no flood comes: a TCP connection whose client has repeated the number of the SYN-ACK,
 *           or whose backend talks; UDP that is more than a question and its answer. All others are in dp_young (dp_young.h).
 *           A connection that has ended goes back there, so that it does not push idle ones out of the tables
 * Away      a forward entry with away_idx: the flow lives on that node (dp_search.h). With a client port (cport_be) it is an
 *           entry of our own in doubt; else there is no reverse one
 * Loose     flows of a service with hash=packet have no forward entry: each packet goes where its token says
 * Invariant an entry counts while its slot has the same use count and as long as dp_life.h says; nobody cleans up, who meets one
 *           that doesn't count treats it as absent
 */
#ifndef DP_FLOW_H
#define DP_FLOW_H

#include "bpf/dp_client.h"
#include "bpf/dp_search.h"

#define DP_PORT_TRIES 5u /* the client's own port, and four others */
#define DP_PORT_LO 1024u

/* Beyond this a flow of ours may have gone elsewhere while its backend was dead: no backend is dead and well again sooner. */
#define DP_DOUBT_S 1

static __always_inline int dp_is_syn(const struct dp_pkt *p)
{
	return p->l4_proto == IPPROTO_TCP && (p->tcp_flags & DP_TCP_SYN);
}

static __always_inline void dp_rev_key(const struct dp_pkt *p, const struct dp_local *l,
				       const struct dp_hop *hop, struct dp_flow_rev_key *k)
{
	__builtin_memset(k, 0, sizeof(*k));
	dp_addr_copy(k->client, p->src);
	if (l->ifindex)
		dp_addr_copy(k->local, l->addr);
	k->cport_be = hop->cport_be;
	k->bport_be = hop->bport_be;
	k->l4_proto = p->l4_proto;
}

/* The backend's port for this packet: ranges keep their distance from the lowest port. */
static __always_inline __be16 dp_backend_port(const struct dp_pkt *p, const struct dp_local *l)
{
	struct dp_svc *svc = dp_svc_get(l->svc_idx);
	__u32 base = svc ? svc->port_lo : bpf_ntohs(p->dport_be);

	return bpf_htons((__u16)(l->port + bpf_ntohs(p->dport_be) - base));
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

/* The way back of a flow that we know (dp_work.hop): refreshed, or made again if it was evicted.
 * 0, or -1: another flow has taken the reverse key meanwhile. */
static __noinline int dp_rev_keep(struct dp_work *w, __u32 is_assured, __u32 state)
{
	struct dp_local *l = dp_local_get(w->hop.slot);
	struct dp_flow_rev *r;
	__u32 ignored;

	if (!l)
		return -1;
	dp_rev_key(&w->pkt, l, &w->hop, &w->rev_key);
	r = dp_rev_find(&w->rev_key, &ignored);
	if (r) {
		if (!dp_rev_is_of(r, &w->pkt))
			return -1;
		r->edge_idx = w->tunnel.edge_idx;
		r->seen_s = dp_now_s();
		r->slot = w->hop.slot;
		r->use_count = l->use_count;
		r->state = state;
		return 0;
	}
	dp_rev_fill(&w->rev, w, l->use_count);
	w->rev.state = state;
	if (is_assured)
		return bpf_map_update_elem(&dp_rev, &w->rev_key, &w->rev, BPF_ANY) ? -1 : 0;
	return dp_young_put(&w->rev_key, DP_YOUNG_REV, &w->rev, 1);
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
static __noinline int dp_rev_lose(struct dp_work *w, const struct dp_flow_rev *r)
{
	if (!w || !r)
		return 0;
	dp_addr_copy(w->fwd_key.vip, r->vip);
	w->fwd_key.cport_be = r->cport_be;
	w->fwd_key.vport_be = r->vport_be;
	dp_fwd_drop(&w->fwd_key);
	dp_fwd_key(&w->pkt, &w->fwd_key);
	return 0;
}

/* Claims a reverse key for a new flow; hop.cport_be says which. Nobody's key first, then that of a flow that is over.
 * 0 or the reason to drop. */
static __noinline int dp_rev_claim(struct dp_work *w)
{
	struct dp_local *l = dp_local_get(w->hop.slot);
	__u32 proto = w->pkt.l4_proto;

	if (!l)
		return DP_R_TOKEN_UNKNOWN;
	for (__u32 try = 0; try < 2 * DP_PORT_TRIES; try++) {
		enum dp_stand over = try < DP_PORT_TRIES ? DP_STAND_NOT : DP_STAND_OVER;
		struct dp_flow_rev *r;

		w->hop.cport_be = dp_shift_port(w->pkt.sport_be, try % DP_PORT_TRIES);
		dp_rev_key(&w->pkt, l, &w->hop, &w->rev_key);
		dp_rev_fill(&w->rev, w, l->use_count);
		r = bpf_map_lookup_elem(&dp_rev, &w->rev_key);
		if (r) {
			if (!dp_rev_is_of(r, &w->pkt)) {
				if (dp_rev_stand(r, proto, 1) > over)
					continue;
				(void)dp_rev_lose(w, r);
			}
			bpf_map_delete_elem(&dp_rev, &w->rev_key);
		}
		if (!dp_young_put(&w->rev_key, DP_YOUNG_REV, &w->rev, 0))
			return 0;
		r = dp_young_find(&w->rev_key, DP_YOUNG_REV);
		if (!r)
			return DP_R_FLOW_TABLE_FULL;
		if (!dp_rev_is_of(r, &w->pkt)) {
			if (dp_rev_stand(r, proto, 0) > over)
				continue;
			(void)dp_rev_lose(w, r);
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

/* Does each packet stand alone (hash=packet)? */
static __always_inline int dp_svc_is_loose(__u32 svc_idx)
{
	struct dp_svc *svc = dp_svc_get(svc_idx);

	return svc && svc->hash == DP_HASH_PACKET;
}

/* For packets to the backend's own address (dp_direct.h, dp_guest.h): there is one on this port. */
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

/* Which backend here takes a new flow of choice.svc_idx: the token's, else our own choice. hop.slot and 0, or the reason. */
static __always_inline int dp_flow_slot(struct dp_work *w)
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

static __always_inline int dp_flow_new(struct dp_work *w)
{
	struct dp_local *l = dp_local_get(w->hop.slot);
	int rc;

	if (!l)
		return DP_R_TOKEN_UNKNOWN;
	w->hop.bport_be = dp_backend_port(&w->pkt, l);
	rc = dp_rev_claim(w);
	if (rc)
		return rc;
	dp_bport_note(&w->pkt, l, &w->hop);
	if (w->pkt.l4_proto != IPPROTO_TCP) {
		(void)dp_client_note(w, 0);
		(void)dp_slot_has_changed(w->hop.slot, 0);
	}
	if (dp_svc_is_loose(l->svc_idx))
		return 0;
	__builtin_memset(&w->fwd, 0, sizeof(w->fwd));
	w->fwd.slot = w->hop.slot;
	w->fwd.use_count = l->use_count;
	w->fwd.cport_be = w->hop.cport_be;
	w->fwd.edge_idx = w->tunnel.edge_idx;
	w->fwd.seen_s = dp_now_s();
	w->fwd.state = dp_flow_state_next(DP_FLOW_OPEN, &w->pkt, 0);
	return dp_young_put(&w->fwd_key, DP_YOUNG_FWD, &w->fwd, 1) ? DP_R_FLOW_TABLE_FULL : 0;
}

static __always_inline void dp_flow_service(struct dp_work *w)
{
	struct dp_vip *vip = dp_vip_find(w->pkt.dst);

	w->choice.svc_idx = vip ? dp_svc_on_port(vip, w->pkt.l4_proto, w->pkt.dport_be) : 0;
}

/* May the flow, or with hash=source another flow of its client, be on another worker? */
static __always_inline int dp_flow_may_be_away(const struct dp_work *w)
{
	struct dp_svc *svc = w->choice.svc_idx ? dp_svc_get(w->choice.svc_idx) : 0;

	if (!svc || svc->hash == DP_HASH_PACKET)
		return 0;
	return dp_is_midstream(&w->pkt) || dp_is_orphan(w) ||
	       (w->tunnel.seq && !dp_second_marks(w) && dp_is_ambiguous(&w->pkt, svc));
}

/* May the backend in hop.slot take a flow that no worker has? A TCP packet in mid-stream may belong
 * to a connection whose entry was evicted. If it does not, the backend's kernel resets it. */
static __always_inline int dp_flow_may_adopt(const struct dp_work *w)
{
	struct dp_local *l = dp_local_get(w->hop.slot);

	if (dp_is_midstream(&w->pkt))
		return l && !dp_slot_sheds(l, IPPROTO_TCP);
	return !dp_is_orphan(w);
}

/* Decides where a packet without an entry goes. DP_GO: its flow begins on the backend in hop.slot;
 * DP_IS_HOP; DP_IS_ORPHAN: no backend takes it; or the end. */
__noinline int dp_flow_place(__u32 is_searched)
{
	struct dp_work *w = dp_work_get();
	__u32 is_client_here, away_idx;
	int rc, where = 0, out;

	if (!w)
		return DP_OUT(DP_R_TOKEN_UNKNOWN, TC_ACT_SHOT);
	dp_flow_service(w);
	if (!dp_is_midstream(&w->pkt))
		where = dp_affinity_where();
	is_client_here = where == DP_IS_BACKEND;
	away_idx = is_client_here ? 0 : (__u32)where;
	if (dp_second_marks(w) == DP_GRE_F_SECOND)
		return is_client_here ? DP_GO : dp_search_answer(away_idx);
	/* A datagram of a known client may still belong to a flow that lives elsewhere. */
	if (is_client_here && (w->pkt.l4_proto == IPPROTO_TCP || dp_is_orphan(w)))
		return DP_GO;
	if (!is_searched && (dp_flow_may_be_away(w) || (away_idx && !dp_second_marks(w)))) {
		out = dp_search_begin(away_idx);
		if (out != DP_GO)
			return out;
	}
	if (is_client_here)
		return DP_GO;
	rc = dp_flow_slot(w);
	if (!rc && dp_flow_may_adopt(w)) {
		if (dp_second_marks(w) && !w->hop.reason)
			w->hop.reason = DP_R_ADOPTED;
		return DP_GO;
	}
	if (dp_is_orphan(w))
		return DP_IS_ORPHAN;
	if (rc == DP_R_TOKEN_UNKNOWN)
		return dp_second_miss();
	return DP_OUT(rc ? (__u32)rc : DP_R_NO_BACKEND, TC_ACT_SHOT);
}

/* `is_searched`: the other workers have been asked for the flow. */
static __always_inline int dp_flow_begin(struct dp_work *w, __u32 is_searched)
{
	int rc;

	/* Answers to it would be taken for a client's packets. */
	if (dp_vip_find(w->pkt.src))
		return DP_OUT(DP_R_SOURCE_IS_VIP, TC_ACT_SHOT);
	rc = dp_flow_place(is_searched);
	if (rc != DP_GO)
		return rc;
	rc = dp_flow_new(w);
	if (rc)
		return DP_OUT(rc, TC_ACT_SHOT);
	if (w->pkt.l4_proto != IPPROTO_TCP)
		(void)dp_affinity_note(w->hop.slot, DP_AFFINITY_NEW);
	return DP_GO;
}

/* An entry that does not count, or no longer: it goes, and its way back with it. */
static __noinline void dp_flow_forget(struct dp_work *w, struct dp_flow_fwd *f)
{
	struct dp_local *l = dp_local_get(f->slot);
	struct dp_flow_rev *r;
	__u32 is_assured;

	if (!f->away_idx && dp_slot_is(l, f->use_count)) {
		w->hop.cport_be = f->cport_be;
		w->hop.bport_be = dp_backend_port(&w->pkt, l);
		dp_rev_key(&w->pkt, l, &w->hop, &w->rev_key);
		r = dp_rev_find(&w->rev_key, &is_assured);
		if (r && dp_rev_is_of(r, &w->pkt)) {
			dp_rev_drop(&w->rev_key);
			if (is_assured && w->pkt.l4_proto == IPPROTO_TCP)
				(void)dp_affinity_note(f->slot, DP_AFFINITY_CLOSED);
		}
	}
	dp_fwd_drop(&w->fwd_key);
}

/* The client has said nothing for too long; what the backend said counts as well. */
static __noinline int dp_flow_is_silent(struct dp_work *w, const struct dp_flow_fwd *f,
					__u32 is_assured)
{
	struct dp_local *l = dp_local_get(f->slot);
	struct dp_flow_rev *r;
	__u32 is_rev_assured;

	if (!l)
		return 1;
	if (!dp_flow_is_idle(f->seen_s, l->svc_idx, w->pkt.l4_proto, f->state, is_assured))
		return 0;
	dp_rev_key(&w->pkt, l, &w->hop, &w->rev_key);
	r = dp_rev_find(&w->rev_key, &is_rev_assured);
	return !r || !dp_rev_is_of(r, &w->pkt) ||
	       dp_flow_is_idle(r->seen_s, l->svc_idx, w->pkt.l4_proto, r->state, is_rev_assured);
}

/* Where the row names a previous owner, a UDP flow that was silent here may live there under the
 * same ports: it went there while this node was suspect or cut off, or is a new one. Then the entry says that
 * it is away, until the packet comes back: DP_IS_HOP, DP_GO: it serves; or the end. */
static __always_inline int dp_flow_doubt(struct dp_work *w, struct dp_flow_fwd *f, __u32 svc_idx,
					 __u32 now_s)
{
	int out;

	if (w->pkt.l4_proto == IPPROTO_TCP || !w->tunnel.seq || dp_second_marks(w) ||
	    (__s32)(now_s - f->seen_s) <= DP_DOUBT_S)
		return DP_GO;
	w->choice.svc_idx = svc_idx;
	out = dp_second_ask();
	if (out != DP_IS_HOP)
		return out;
	f->away_idx = w->hop.node_idx;
	f->edge_idx = w->tunnel.edge_idx;
	f->seen_s = now_s;
	return out;
}

/* dp_work.fwd_key, from the reverse entry (rev_key, rev). */
static __always_inline void dp_fwd_key_back(struct dp_work *w)
{
	__builtin_memset(&w->fwd_key, 0, sizeof(w->fwd_key));
	dp_addr_copy(w->fwd_key.client, w->rev_key.client);
	dp_addr_copy(w->fwd_key.vip, w->rev.vip);
	w->fwd_key.cport_be = w->rev.cport_be;
	w->fwd_key.vport_be = w->rev.vport_be;
	w->fwd_key.l4_proto = w->rev_key.l4_proto;
}

/* Is this the forward entry that belongs to the reverse one? The client may have begun anew elsewhere. */
static __always_inline int dp_fwd_is_of(const struct dp_flow_fwd *f, const struct dp_work *w)
{
	return !f->away_idx && f->slot == w->rev.slot && f->use_count == w->rev.use_count &&
	       f->cport_be == w->rev_key.cport_be;
}

/* Moves the flow (rev_key, rev) to the tables that no flood can flush. */
static __noinline int dp_flow_assure(struct dp_work *w)
{
	struct dp_local *l = dp_local_get(w->rev.slot);
	struct dp_flow_fwd *f;
	__u32 ignored;

	if (!l || dp_svc_is_loose(l->svc_idx))
		return -1;
	dp_fwd_key_back(w);
	f = dp_fwd_find(&w->fwd_key, &ignored);
	if (f && !dp_fwd_is_of(f, w))
		return -1;
	w->rev.proof = 0;
	__builtin_memset(&w->fwd, 0, sizeof(w->fwd));
	w->fwd.slot = w->rev.slot;
	w->fwd.use_count = w->rev.use_count;
	w->fwd.cport_be = w->rev_key.cport_be;
	w->fwd.edge_idx = w->rev.edge_idx;
	w->fwd.seen_s = w->rev.seen_s;
	w->fwd.state = w->rev.state;
	if (bpf_map_update_elem(&dp_fwd, &w->fwd_key, &w->fwd, BPF_ANY) ||
	    bpf_map_update_elem(&dp_rev, &w->rev_key, &w->rev, BPF_ANY))
		return -1; /* stays unassured; the next reply tries again */
	dp_young_del(&w->fwd_key, DP_YOUNG_FWD);
	dp_young_del(&w->rev_key, DP_YOUNG_REV);
	if (!(w->rev.state & DP_FLOW_DIRECT))
		(void)dp_affinity_note(w->rev.slot, DP_AFFINITY_OPENED);
	return 0;
}

/* The assured connection dp_work.rev_key has ended: moves its entries to dp_young. */
__noinline int dp_flow_retire(void)
{
	struct dp_work *w = dp_work_get();
	struct dp_flow_rev *r = w ? bpf_map_lookup_elem(&dp_rev, &w->rev_key) : 0;
	struct dp_flow_fwd *f;

	if (!r || (r->state & DP_FLOW_DIRECT))
		return 0;
	w->rev = *r;
	dp_fwd_key_back(w);
	f = bpf_map_lookup_elem(&dp_fwd, &w->fwd_key);
	if (f && dp_fwd_is_of(f, w)) {
		w->fwd = *f;
		if (!dp_young_put(&w->fwd_key, DP_YOUNG_FWD, &w->fwd, 1))
			bpf_map_delete_elem(&dp_fwd, &w->fwd_key);
	}
	if (!dp_young_put(&w->rev_key, DP_YOUNG_REV, &w->rev, 1) &&
	    !bpf_map_delete_elem(&dp_rev, &w->rev_key))
		(void)dp_affinity_note(w->rev.slot, DP_AFFINITY_CLOSED);
	return 0;
}

/* Once a second of the flow dp_work.rev_key, and when its state changes. Its entries may move. */
__noinline int dp_flow_tick(__u32 slot, __u32 state, __u32 is_assured)
{
	struct dp_work *w = dp_work_get();

	if (!w || (state & DP_FLOW_DIRECT))
		return 0;
	if (!is_assured)
		return w->rev_key.l4_proto == IPPROTO_TCP ? 0
							  : dp_affinity_note(slot, DP_AFFINITY_NEW);
	return state & DP_FLOW_CLOSING ? dp_flow_retire()
				       : dp_affinity_note(slot, DP_AFFINITY_USED);
}

/* What a client's ACK has to repeat of the SYN-ACK, folded; 0 = there was none. */
static __always_inline __u16 dp_flow_proof(__be32 seq_be, __u32 is_reply)
{
	__u32 next = bpf_ntohl(seq_be) + (is_reply ? 1 : 0);
	__u16 folded = (__u16)(next ^ next >> 16);

	return folded ? folded : 0xffff;
}

/* Can this packet show that its client is real, or that there is more to come than one answer? */
static __always_inline int dp_flow_may_prove(const struct dp_pkt *p, __u32 state)
{
	if (p->l4_proto != IPPROTO_TCP)
		return !!(state & DP_FLOW_ANSWERED);
	return !(state & DP_FLOW_CLOSING) &&
	       (p->tcp_flags & (DP_TCP_ACK | DP_TCP_SYN | DP_TCP_RST)) == DP_TCP_ACK;
}

/* The client's packet of an unassured flow (dp_work.hop): assure it, if it has heard the backend. */
static __noinline int dp_flow_prove(struct __sk_buff *skb)
{
	struct dp_work *w = dp_work_get();
	struct dp_flow_rev *r;
	struct dp_local *l;
	__be32 ack_be;

	if (!w)
		return 0;
	l = dp_local_get(w->hop.slot);
	if (!l)
		return 0;
	dp_rev_key(&w->pkt, l, &w->hop, &w->rev_key);
	r = dp_young_find(&w->rev_key, DP_YOUNG_REV);
	if (!r || !dp_rev_is_of(r, &w->pkt))
		return 0;
	if (w->pkt.l4_proto == IPPROTO_TCP &&
	    (!r->proof ||
	     bpf_skb_load_bytes(skb, w->pkt.l4_off + offsetof(struct tcphdr, ack_seq), &ack_be,
				sizeof(ack_be)) ||
	     dp_flow_proof(ack_be, 0) != r->proof))
		return 0;
	w->rev = *r;
	return dp_flow_assure(w);
}

/* The connection of dp_work.hop has closed, and its client has been silent since `seen_s`. May the
 * packet belong to a later connection with the same ports, on another worker? Not while the backend
 * is sending its last data. */
__noinline int dp_flow_is_superseded(__u32 seen_s)
{
	struct dp_work *w = dp_work_get();
	struct dp_local *l = w ? dp_local_get(w->hop.slot) : 0;
	struct dp_workers *workers;
	struct dp_flow_rev *r;
	__u32 ignored;

	if (!l || dp_ago_s(seen_s) <= DP_DOUBT_S || (dp_second_marks(w) & DP_GRE_F_FINAL))
		return 0;
	workers = dp_workers_get(l->svc_idx);
	if (!workers || !workers->node_end)
		return 0;
	dp_rev_key(&w->pkt, l, &w->hop, &w->rev_key);
	r = dp_rev_find(&w->rev_key, &ignored);
	return !r || dp_ago_s(r->seen_s) > DP_DOUBT_S;
}

/* An entry of this worker's own: DP_GO with dp_work.hop filled in, DP_IS_HOP, or DP_IS_PASS: it doesn't count; or the end. */
static __always_inline int dp_flow_here(struct __sk_buff *skb, struct dp_work *w,
					struct dp_flow_fwd *f, __u32 is_assured)
{
	__u32 now_s = dp_now_s(), state;
	struct dp_local *l = dp_local_get(f->slot);
	int out;

	if (!dp_slot_serves(l, f->use_count))
		return DP_IS_PASS;
	if ((f->state & DP_FLOW_ENDING) && dp_is_syn(&w->pkt))
		return DP_IS_PASS; /* the client's port is used again */
	if (!is_assured && dp_is_syn(&w->pkt) && dp_slot_is_dead(l))
		return DP_IS_PASS; /* a repeated SYN is a new connection still */
	w->hop.slot = f->slot;
	w->hop.cport_be = f->cport_be;
	w->hop.bport_be = dp_backend_port(&w->pkt, l);
	if ((f->state & DP_FLOW_CLOSING) && dp_flow_is_superseded(f->seen_s))
		return DP_IS_PASS;
	state = dp_flow_state_next(f->state, &w->pkt, 0);
	/* Most packets that change nothing don't come here, but through dp_quick_in.h. */
	if (f->edge_idx != w->tunnel.edge_idx || f->seen_s != now_s || f->state != state ||
	    dp_second_marks(w)) {
		if (dp_slot_sheds(l, w->pkt.l4_proto) || dp_flow_is_silent(w, f, is_assured))
			return DP_IS_PASS;
		if (w->pkt.l4_proto != IPPROTO_TCP && dp_slot_has_changed(f->slot, f->seen_s))
			return DP_IS_PASS;
		out = dp_flow_doubt(w, f, l->svc_idx, now_s);
		if (out != DP_GO)
			return out;
		f->edge_idx = w->tunnel.edge_idx;
		f->seen_s = now_s;
		f->state = state;
		if (dp_rev_keep(w, is_assured, state))
			return DP_IS_PASS;
		(void)dp_flow_tick(w->hop.slot, state, is_assured);
	} else if (!is_assured && (state & DP_FLOW_ANSWERED) && dp_rev_keep(w, 0, state)) {
		/* A port's next question, however soon: the two entries are evicted one by one. */
		return DP_IS_PASS;
	}
	/* Last, for the entry moves. */
	if (!is_assured && dp_flow_may_prove(&w->pkt, state))
		(void)dp_flow_prove(skb);
	return DP_GO;
}

/* Does the node that an entry names still have the flow, as far as is known here? */
static __always_inline int dp_flow_away_counts(const struct dp_work *w, const struct dp_flow_fwd *f)
{
	return dp_hop_may_have(w, f->away_idx) &&
	       !dp_flow_is_idle(f->seen_s, w->choice.svc_idx, w->pkt.l4_proto, DP_FLOW_OPEN, 1);
}

/* An own entry in doubt: DP_IS_HOP; DP_IS_PASS: the doubt is over and the entry serves; or the end. */
static __always_inline int dp_flow_doubted(struct dp_work *w, struct dp_flow_fwd *f)
{
	__u32 marks = dp_second_marks(w);

	if (!dp_flow_away_counts(w, f) || (marks & DP_GRE_F_FINAL) || dp_is_syn(&w->pkt))
		return DP_IS_PASS;
	/* If the sender is in doubt as well, its entry is the newer one. */
	if (marks && f->away_idx == w->tunnel.from_idx)
		return dp_second_is_search(w) ? DP_IS_PASS : dp_hop_back(w);
	f->edge_idx = w->tunnel.edge_idx;
	if (f->seen_s != dp_now_s())
		(void)dp_affinity_relay(f->away_idx);
	f->seen_s = dp_now_s();
	if (!marks)
		return dp_hop_doubt(w, f->away_idx);
	return dp_hop_to(w, f->away_idx, DP_GRE_F_SECOND | DP_GRE_F_FINAL, DP_R_PASSED_ON);
}

/* A note: DP_IS_HOP; DP_IS_PASS: it does not count; DP_GO: no worker has the flow; or the end. */
static __always_inline int dp_flow_noted(struct dp_work *w, struct dp_flow_fwd *f, __u32 is_assured)
{
	__u32 marks = dp_second_marks(w), away_idx;

	/* A SYN belongs to the note only when it comes back from a search for its client. */
	if (dp_is_syn(&w->pkt) &&
	    (!(marks & DP_GRE_F_FINAL) || !dp_affinity_svc(w->choice.svc_idx)))
		return DP_IS_PASS;
	if (marks == DP_GRE_F_SECOND) {
		away_idx = dp_flow_away_counts(w, f) ? f->away_idx : 0;
		if (dp_second_is_search(w) || dp_second_is_doubt(w) || !away_idx ||
		    away_idx == w->tunnel.from_idx)
			return dp_search_answer(away_idx);
		/* A node of ABI 4 asks one node only, so the packet is handed over. */
		f->seen_s = dp_now_s();
		return dp_hop_to(w, away_idx, DP_GRE_F_SECOND | DP_GRE_F_FINAL, DP_R_PASSED_ON);
	}
	if (dp_flow_is_idle(f->seen_s, w->choice.svc_idx, w->pkt.l4_proto, DP_FLOW_OPEN, 1))
		return DP_IS_PASS;
	return dp_search_follow(w, dp_flow_note_of(f), is_assured);
}

/* The entry of dp_work.fwd_key names another node. The result is that of the two functions above. */
__noinline int dp_flow_away(void)
{
	struct dp_work *w = dp_work_get();
	struct dp_flow_fwd *f;
	__u32 is_assured;

	f = w ? dp_fwd_find(&w->fwd_key, &is_assured) : 0;
	if (!f)
		return DP_IS_PASS;
	dp_flow_service(
		w); /* its policies say for how long, and whether a suspect node may have it */
	return f->cport_be ? dp_flow_doubted(w, f) : dp_flow_noted(w, f, is_assured);
}

/* A client's packet (dp_work.pkt), its token and the edge it came by in dp_work.tunnel. DP_GO: dp_work.hop is filled in;
 * DP_IS_HOP: dp_work.wrap says where it goes; DP_IS_ORPHAN: no backend takes it; else how the program ends. */
__noinline int dp_flow_in(struct __sk_buff *skb)
{
	struct dp_work *w = dp_work_get();
	struct dp_flow_fwd *f;
	__u32 is_assured, is_searched = 0;
	int out;

	if (!w)
		return DP_OUT(DP_R_FLOW_TABLE_FULL, TC_ACT_SHOT);
	dp_fwd_key(&w->pkt, &w->fwd_key);
	f = dp_fwd_find(&w->fwd_key, &is_assured);
	out = DP_IS_PASS;
	if (f && f->away_idx) {
		out = dp_flow_away();
		is_searched = out == DP_GO;
		if (is_searched)
			out = DP_IS_PASS;
		/* In doubt no longer. Meanwhile its way back was left as it was. */
		if (out == DP_IS_PASS && f->cport_be) {
			f->away_idx = 0;
			f->edge_idx = 0;
		}
	}
	if (f && out == DP_IS_PASS && !f->away_idx)
		out = dp_flow_here(skb, w, f, is_assured);
	if (out != DP_IS_PASS)
		return out;
	if (f)
		dp_flow_forget(w, f);
	return dp_flow_begin(w, is_searched);
}

/* What the backend's packet has changed, for the forward entry of (rev_key, rev). */
static __noinline void dp_flow_tell(struct dp_work *w)
{
	struct dp_flow_fwd *f;
	__u32 ignored;

	dp_fwd_key_back(w);
	f = dp_fwd_find(&w->fwd_key, &ignored);
	if (f && dp_fwd_is_of(f, w))
		f->state = w->rev.state;
}

/* The same packet behind a SYN-ACK: what the client has to repeat. */
static __always_inline void dp_flow_ask_proof(struct __sk_buff *skb, const struct dp_pkt *p,
					      struct dp_flow_rev *r)
{
	__be32 seq_be;

	if (!bpf_skb_load_bytes(skb, p->l4_off + offsetof(struct tcphdr, seq), &seq_be,
				sizeof(seq_be)))
		r->proof = dp_flow_proof(seq_be, 1);
}

/* Of an unassured flow: is there more to come than one answer? */
static __always_inline int dp_flow_goes_on(const struct dp_pkt *p, __u32 state, __u32 is_later)
{
	if (p->l4_proto != IPPROTO_TCP)
		return (state & DP_FLOW_ANSWERED) && is_later;
	return !(p->tcp_flags & (DP_TCP_SYN | DP_TCP_RST));
}

enum dp_back_kind {
	DP_BACK_NOT = 0,  /* no reply of a flow */
	DP_BACK_FLOW = 1, /* dp_work.back is filled in */
	DP_BACK_DIRECT =
		2, /* from the machine's own address, which was asked; back.cport_be is the client's port */
};

/* A reply's entry r (dp_work.rev_key): keeps it fresh. enum dp_back_kind. */
static __always_inline __u32 dp_flow_reply(struct __sk_buff *skb, struct dp_work *w,
					   struct dp_flow_rev *r, __u32 is_assured)
{
	__u32 now_s = dp_now_s(), state = dp_flow_state_next(r->state, &w->pkt, 1),
	      was_s = r->seen_s, was = r->state;
	struct dp_local *l = dp_local_get(r->slot);

	if (!dp_slot_is(l, r->use_count) || dp_rev_is_stale(r, w->pkt.l4_proto))
		return DP_BACK_NOT;
	w->rev = *r;
	dp_addr_copy(w->back.vip, w->rev.vip);
	w->back.vport_be = w->rev.vport_be;
	w->back.cport_be = w->rev.cport_be;
	w->back.edge_idx = w->rev.edge_idx;
	w->back.slot = w->rev.slot;
	/* The last words of a backend that was taken off still reach their client. */
	if (l->live) {
		if (was_s != now_s)
			r->seen_s = now_s;
		w->rev.seen_s = now_s;
		if (dp_is_syn(&w->pkt))
			dp_flow_ask_proof(skb, &w->pkt, r);
		if (was != state) {
			r->state = state;
			w->rev.state = state;
			dp_flow_tell(w);
			if (w->pkt.l4_proto != IPPROTO_TCP && !(state & DP_FLOW_DIRECT))
				(void)dp_client_note(w, 1);
		}
		if (was_s != now_s || was != state)
			(void)dp_flow_tick(w->rev.slot, state, is_assured);
		/* A direct connection under its client's own port needs no entry to be answered right. */
		if (!is_assured && !(state & DP_FLOW_CLOSING) &&
		    dp_flow_goes_on(&w->pkt, was, was_s != now_s) &&
		    (w->pkt.l4_proto != IPPROTO_TCP || !(state & DP_FLOW_DIRECT) ||
		     w->rev.cport_be != w->rev_key.cport_be))
			(void)dp_flow_assure(w);
	}
	return w->rev.state & DP_FLOW_DIRECT ? DP_BACK_DIRECT : DP_BACK_FLOW;
}

/* An outgoing packet (dp_work.pkt): is it a reply of a flow? enum dp_back_kind. `is_bridge`: it came in through a bridge, so the
 * flow's key holds its source address. */
__noinline int dp_flow_back(struct __sk_buff *skb, __u32 is_bridge)
{
	struct dp_work *w = dp_work_get();
	struct dp_flow_rev *r;
	__u32 is_assured;

	/* Who begins a connection answers nobody. */
	if (!w || (w->pkt.l4_proto == IPPROTO_TCP &&
		   (w->pkt.tcp_flags & (DP_TCP_SYN | DP_TCP_ACK)) == DP_TCP_SYN))
		return DP_BACK_NOT;
	dp_rev_key_at(&w->pkt, 1, is_bridge, &w->rev_key);
	r = dp_rev_find(&w->rev_key, &is_assured);
	if (!r && (w->pkt.l4_proto == IPPROTO_TCP ||
		   (!is_bridge && !dp_bport_is(w->pkt.l4_proto, w->pkt.sport_be))))
		return DP_BACK_NOT;
	/* A client's reply from the VIP itself, on its way out of an edge that is a worker too, is no host socket's. */
	if (!is_bridge && dp_vip_find(w->pkt.src))
		return DP_BACK_NOT;
	return r ? (int)dp_flow_reply(skb, w, r, is_assured) : dp_client_back(w);
}

#endif
