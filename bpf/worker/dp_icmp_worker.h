/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_icmp_worker.h - ICMP errors about the flows of this worker. bpf/edge/dp_icmp_edge.h has the rules. */
#ifndef DP_ICMP_WORKER_H
#define DP_ICMP_WORKER_H

#include "bpf/lib/dp_lookup.h"
#include "bpf/lib/dp_quote.h"
#include "bpf/lib/dp_work.h"
#include "bpf/worker/dp_conntrack_create.h"
#include "bpf/worker/dp_conntrack_in.h"
#include "bpf/worker/dp_entry.h"
#include "bpf/worker/dp_life.h"
#include "bpf/worker/dp_relay.h"
#include "bpf/worker/dp_search.h"
#include "bpf/worker/dp_signal.h"

/* The UDP flow is not here: once on to where it is, or where it was before its row changed hands. DP_IS_HOP, or the end. */
static __always_inline enum dp_step dp_icmp_hop(struct dp_work *w, __u32 away_idx)
{
	const enum dp_step dropped = DP_STOP(DP_R_ICMP_NO_FLOW, TC_ACT_SHOT);
	struct dp_vip *vip;

	if (dp_second_marks(w))
		return dropped;
	if (!away_idx) {
		away_idx = dp_num_find(w->tunnel.seq);
		vip = dp_vip_find(w->embed.dst);
		if (!away_idx || !vip ||
		    !dp_hop_take(dp_svc_on_port(vip, w->embed.l4_proto, w->embed.dport_be),
				 away_idx))
			return dropped;
	}
	if (!dp_hop_is_open(away_idx))
		return dropped;
	return dp_hop_to(w, away_idx, DP_GRE_F_SECOND | DP_GRE_F_FINAL, DP_R_PASSED_ON);
}

/* Is the error worth a search of all workers? A lost "too big" stalls a UDP flow, too. *f is the
 * flow's entry, or 0. */
static __always_inline int dp_icmp_is_searched(const struct dp_work *w, const struct dp_flow_fwd *f)
{
	const struct dp_pkt *p = &w->pkt;

	if (w->embed.l4_proto == IPPROTO_TCP)
		return 1;
	if (f && !dp_flow_is_note(f))
		return 0;
	return p->family == 4 ? p->icmp_type == DP_ICMP4_UNREACH && p->icmp_code == DP_ICMP4_TOO_BIG
			      : p->icmp_type == DP_ICMP6_TOO_BIG;
}

/* The error is about a flow that is not here (dp_work.fwd_key). It goes the way of a connection's
 * own packets: a client that gets no data sends none, so no search may be under way.
 * DP_IS_HOP, or the end. */
/* Work: reads embed, fwd_key, path, tunnel; changes affinity, affinity_key, choice, error, fwd, hop, pkt, search, wrap. */
__noinline enum dp_step dp_icmp_search(void)
{
	struct dp_work *w = dp_work_get();
	struct dp_flow_fwd *f;
	__u32 is_assured;
	enum dp_step out = DP_GO;

	if (!w)
		return DP_STOP(DP_R_ICMP_NO_FLOW, TC_ACT_SHOT);
	if (dp_second_marks(w) == DP_GRE_F_SECOND)
		return dp_hop_back(w);
	w->error = w->pkt;
	w->pkt = w->embed;
	dp_flow_service(w);
	/* Only a packet in mid-stream is taken to every worker. */
	w->pkt.l4_proto = IPPROTO_TCP;
	w->pkt.tcp_flags = DP_TCP_ACK;
	f = dp_fwd_find(&w->fwd_key, &is_assured);
	if (f && dp_flow_is_note(f)) {
		out = dp_search_follow(w, dp_flow_note_of(f), is_assured);
		if (out == DP_GO)
			dp_fwd_drop(&w->fwd_key);
	} else if (!f && !dp_second_marks(w) && dp_flow_may_be_away(w)) {
		out = dp_search_begin(0);
	}
	w->pkt = w->error;
	return out == DP_GO ? DP_STOP(DP_R_ICMP_NO_FLOW, TC_ACT_SHOT) : out;
}

/* Edge -> worker, about a reply; the tunnel is still on. Finds its flow: DP_GO with dp_work.hop filled in, DP_IS_HOP: it is
 * elsewhere; or the end. */
/* Work: reads path, tunnel; changes affinity, affinity_key, choice, embed, error, fwd, fwd_key, hop, pkt, search, wrap. */
__noinline enum dp_step dp_icmp_worker_in(struct __sk_buff *skb)
{
	struct dp_work *w = dp_work_get();
	struct dp_flow_fwd *f;
	struct dp_local *l;

	if (!w || dp_embed_tc(skb, w, 1) || !dp_addr_same(w->embed.dst, w->pkt.dst))
		return DP_STOP(DP_R_ICMP_UNKNOWN, TC_ACT_SHOT);
	dp_fwd_key(&w->embed, &w->fwd_key);
	f = dp_fwd_find(&w->fwd_key, 0);
	if ((!f || dp_flow_is_away(f)) && dp_icmp_is_searched(w, f))
		return dp_icmp_search();
	if (!f || dp_flow_is_away(f))
		return dp_icmp_hop(w, f ? f->away_idx : 0);
	l = dp_local_get(f->slot);
	if (!dp_slot_serves(l, f->use_count))
		return DP_STOP(DP_R_ICMP_NO_FLOW, TC_ACT_SHOT);
	w->hop.slot = f->slot;
	w->hop.cport_be = f->cport_be;
	w->hop.bport_be = dp_backend_port(&w->embed, l);
	return DP_GO;
}

/* The way back of the flow that dp_work.embed was of, as delivered to the backend. `is_local`: its key holds the backend's
 * address. */
static __always_inline struct dp_flow_rev *dp_embed_back(struct dp_work *w, __u32 is_local)
{
	struct dp_flow_rev *r;

	dp_rev_key_at(&w->embed, 0, is_local, &w->rev_key);
	r = dp_rev_find(&w->rev_key, 0);
	/* An entry of a slot that is another backend's now is none. */
	return r && dp_slot_is(dp_local_get(r->slot), r->use_count) ? r : 0;
}

/* NAT gives a pod's error the node's address, which may be shared. Only the quoted port then shows whether it was rewritten. */
static __always_inline int dp_error_has_vip(const struct __sk_buff *skb, const struct dp_work *w,
					    __u32 slot)
{
	struct dp_local *l = dp_local_get(slot);
	struct dp_vip *vip = l && l->is_node_port ? dp_vip_find(w->pkt.src) : 0;

	if (vip)
		return dp_svc_on_port(vip, w->embed.l4_proto, w->embed.dport_be) != 0;
	return dp_leaves_from_vip(skb, &w->pkt);
}

/* Rewrites an error so that it comes from the VIP of dp_work.back. */
static __always_inline enum dp_step dp_icmp_to_vip(struct __sk_buff *skb, struct dp_work *w)
{
	dp_nat_set(w, DP_SOURCE, w->back.vip, w->back.cport_be, w->back.vport_be);
	return dp_icmp_nat(skb, w) ? DP_STOP(DP_R_ENCAP_FAILED, TC_ACT_SHOT) : DP_GO;
}

/* A backend, this machine or a router behind it -> client: rewritten, with dp_work.back filled in (DP_GO: encapsulate it);
 * DP_IS_PASS: about no flow of ours; or the end. */
/* Work: reads path, pkt; changes back, embed, nat, rev_key. */
__noinline enum dp_step dp_icmp_worker_out(struct __sk_buff *skb)
{
	struct dp_work *w = dp_work_get();
	struct dp_flow_rev *r = 0;

	if (!w || dp_embed_tc(skb, w, 0) || !dp_addr_same(w->embed.src, w->pkt.dst))
		return DP_IS_PASS;
	/* Of this machine about a container, too: its key has the address. */
	if (w->path.hook != DP_REPLY_BRIDGE)
		r = dp_embed_back(w, 0);
	if (!r)
		r = dp_embed_back(w, 1);
	/* In a VIP's name it has been here before, or is this machine's as an edge. */
	if (!r || (r->state & DP_FLOW_DIRECT) || dp_error_has_vip(skb, w, r->slot))
		return DP_IS_PASS;
	dp_back_set(w, r);
	dp_signal_icmp(skb, w);
	return dp_icmp_to_vip(skb, w);
}

#endif
