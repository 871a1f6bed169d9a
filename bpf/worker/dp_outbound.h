/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_outbound.h - what an outbound backend's unit or guest sends to the internet leaves from the VIP, or is dropped. */
#ifndef DP_OUTBOUND_H
#define DP_OUTBOUND_H

#include "bpf/edge/dp_ptb.h"
#include "bpf/lib/dp_sender_maps.h"
#include "bpf/worker/dp_outbound_flow.h"
#include "bpf/worker/dp_own.h"

#define DP_EPHEMERAL_LO 32768

/* Finds the sender of a packet, and leaves its key in dp_work.sender. A packet keeps its socket across a veth pair. It also keeps it
 * inside a kernel tunnel, whose outer packet has another protocol or port and belongs to the host. */
/* Work: changes sender. */
__noinline int dp_sender_by_socket(struct __sk_buff *skb, __u32 l4_proto, __u32 sport_be)
{
	struct dp_work *w = dp_work_get();
	struct bpf_sock *sk = skb->sk;

	sk = sk ? bpf_sk_fullsock(sk) : 0;
	if (!w || !sk || sk->protocol != l4_proto ||
	    (l4_proto == IPPROTO_UDP && sk->src_port != bpf_ntohs((__be16)sport_be)))
		return 0;
	return dp_sender_by_cgroup(skb, &w->sender, 0);
}

static __always_inline struct dp_sender *dp_sender_find(struct __sk_buff *skb, struct dp_work *w)
{
	__u32 is_guest = w->path.hook == DP_REPLY_BRIDGE;
	struct dp_sender *s;

	if (dp_sender_by_socket(skb, w->pkt.l4_proto, w->pkt.sport_be) &&
	    w->sender.is_guest == is_guest) {
		w->sender.is_v6 = w->pkt.family == 6;
		return bpf_map_lookup_elem(&dp_sender, &w->sender);
	}
	if (!is_guest)
		return 0;
	w->sender = (struct dp_sender_key){.is_guest = 1, .is_v6 = w->pkt.family == 6};
	dp_addr_copy(w->sender.addr, w->pkt.src);
	s = bpf_map_lookup_elem(&dp_sender, &w->sender);
	return s && !dp_container_is_gone(skb, s->slot) ? s : 0;
}

/* Does a sender's packet without a flow keep its ordinary way? */
/* Work: reads path, pkt. */
__noinline int dp_outbound_is_exempt(struct __sk_buff *skb)
{
	struct dp_ctl *ctl = dp_ctl_get();
	struct dp_work *w = dp_work_get();

	if (!w || !ctl)
		return 0;
	if (dp_is_lan(&ctl->lans, w->pkt.dst))
		return 1;
	/* A server answers a connection to the machine's own address. */
	if (w->pkt.l4_proto == IPPROTO_TCP && (w->pkt.tcp_flags & (DP_TCP_ACK | DP_TCP_RST)) &&
	    (bpf_ntohs(w->pkt.sport_be) < DP_EPHEMERAL_LO ||
	     dp_bport_is(IPPROTO_TCP, w->pkt.sport_be)))
		return 1;
	return dp_vip_find(w->pkt.dst) || dp_known_get(w->pkt.dst) || dp_own_find(w->pkt.dst) ||
	       (w->path.hook != DP_REPLY_BRIDGE && dp_leaves_from_vip(skb, &w->pkt));
}

static __always_inline struct dp_local *dp_sender_way(struct dp_work *w, const struct dp_sender *s)
{
	struct dp_local *l = dp_local_get(s->slot);

	dp_addr_copy(w->back.vip, s->vip);
	w->back.cport_be = w->pkt.dport_be;
	w->back.edge_idx = s->edge_idx;
	w->back.slot = s->slot;
	w->back.way = 0;
	return l && l->live && s->edge_idx ? l : 0;
}

/* Does the datagram come from the port to which this shift maps a port of the service? It then begins an ordinary flow. */
/* Work: reads pkt; changes back, fwd_key, hop, rev, rev_key. */
__noinline int dp_outbound_as_service(const struct dp_local *l, __u32 shift)
{
	struct dp_work *w = dp_work_get();
	__u16 port = w ? bpf_ntohs(w->pkt.sport_be) - shift : 0;
	struct dp_flow_fwd *f;

	if (!w || !l || dp_svc_at(w->back.vip, IPPROTO_UDP, bpf_htons(port)) != l->svc_idx ||
	    dp_rule_shift(l, IPPROTO_UDP, port) != shift)
		return 0;
	w->back.vport_be = bpf_htons(port);
	w->hop.slot = w->back.slot;
	w->hop.cport_be = w->pkt.dport_be;
	w->hop.bport_be = w->pkt.sport_be;
	dp_bport_note(&w->pkt, l, &w->hop);
	dp_rev_key_at(&w->pkt, 1, !!l->ifindex, &w->rev_key);
	dp_outbound_fill(w, l, DP_FLOW_ANSWERED | DP_FLOW_CLAIMED);
	/* A note would lead the replies to the worker that had the port before. */
	f = dp_fwd_find(dp_fwd_key_back(w), 0);
	if (f && dp_flow_is_away(f))
		dp_fwd_drop(&w->fwd_key);
	return 1;
}

/* Returns 1 if the datagram keeps a port of the sender's backend of this rank, and -1 if there is no such backend. */
/* Work: reads pkt; changes back, fwd_key, hop, rev, rev_key, sender. */
__noinline int dp_outbound_keeps_port(__u32 rank)
{
	struct dp_work *w = dp_work_get();
	struct dp_sender *s;
	struct dp_local *l;

	if (!w)
		return -1;
	w->sender.rank = rank;
	s = bpf_map_lookup_elem(&dp_sender, &w->sender);
	if (!s)
		return -1;
	l = dp_sender_way(w, s);
	if (!l || !s->is_alone)
		return 0;
	for (__u32 i = 0; i < DP_RANGES_MAX && l->has_rules; i++)
		if (dp_outbound_as_service(l, l->rule[i].shift))
			return 1;
	return dp_outbound_as_service(l, l->port_shift);
}

/* Begins the flow of dp_work.pkt. 0 with dp_work.back filled in, or the reason to drop the packet. */
static __always_inline enum dp_reason dp_outbound_begin(struct __sk_buff *skb, struct dp_work *w,
							struct dp_sender *s)
{
	int kept = 0;

	if (!dp_is_tcp_udp(&w->pkt))
		return DP_R_PROTO_UNSUPPORTED;
	for (__u32 i = 0; i < DP_SENDER_RANKS && !kept && w->pkt.l4_proto == IPPROTO_UDP; i++)
		kept = dp_outbound_keeps_port(i);
	if (kept > 0) {
		dp_rev_drop(&w->rev_key);
		(void)dp_flow_assure(w); /* without room, the first reply begins the flow */
		return 0;
	}
	if (!dp_sender_way(w, s))
		return DP_R_OUTBOUND_NO_EDGE;
	if (dp_outbound_search(skb, s->block_lo, dp_syn_clock(skb, w)))
		return 0;
	s->is_exhausted = 1;
	return DP_R_OUTBOUND_NO_PORT;
}

/* An ICMP error about a packet that this machine has received (dp_work.embed). */
static __always_inline enum dp_step dp_outbound_error(struct __sk_buff *skb, struct dp_work *w)
{
	struct dp_flow_rev *r;

	dp_outbound_key(&w->rev_key, &w->embed, 0);
	r = dp_rev_find(&w->rev_key, 0);
	if (!r)
		return DP_IS_PASS;
	dp_back_set(w, r);
	return dp_icmp_to_vip(skb, w);
}

/* Continues the flow r, if it can still be used. s is NULL unless the sender was looked up. */
static __always_inline int dp_outbound_continue(struct dp_work *w, const struct dp_flow_rev *r,
						const struct dp_sender *s)
{
	struct dp_local *l = dp_local_get(r->slot);

	dp_back_set(w, r);
	if (s && s->edge_idx && dp_addr_same(s->vip, r->vip))
		w->back.edge_idx = s->edge_idx;
	else if (!dp_is_midstream(&w->pkt) && s && s->edge_idx &&
		 !dp_node_is_up(dp_node_get(r->edge_idx)))
		return 0; /* another address works */
	return dp_slot_serves(l, r->use_count) &&
	       dp_block_has(l, r->vip, w->pkt.l4_proto, r->vport_be) &&
	       dp_outbound_touch(1, w->back.edge_idx);
}

/* Decides about a packet that is no reply. DP_IS_PASS; DP_GO with dp_work.back filled in; or the end. */
/* Work: reads path, pkt; changes affinity, affinity_key, alias, back, embed, fwd, fwd_key, hop, nat, rev, rev_key, sender. */
__noinline enum dp_step dp_outbound_find(struct __sk_buff *skb)
{
	struct dp_work *w = dp_work_get();
	struct dp_sender *s = 0;
	struct dp_flow_rev *r;
	enum dp_reason rc;

	if (!w || w->pkt.frag == DP_FRAG_LATER)
		return DP_IS_PASS;
	if (dp_is_icmp(&w->pkt) && !w->pkt.frag && !dp_embed_tc(skb, w, 0))
		return dp_outbound_error(skb, w);
	dp_outbound_key(&w->rev_key, &w->pkt, 1);
	r = dp_rev_find(&w->rev_key, 0);
	/* A connection's last packets have no socket. Any other packet may come from another program that has the port now. */
	if (!r || !dp_is_midstream(&w->pkt) || !dp_node_is_up(dp_node_get(r->edge_idx)))
		s = dp_sender_find(skb, w);
	if (r && (s || dp_is_midstream(&w->pkt)) && dp_outbound_continue(w, r, s))
		return DP_GO;
	if (r && !s)
		s = dp_sender_find(skb, w);
	if (r && !s && dp_is_midstream(&w->pkt))
		return DP_STOP(DP_R_OUTBOUND_NO_FLOW, TC_ACT_SHOT);
	if (r)
		dp_outbound_forget(w);
	if (!s || dp_outbound_is_exempt(skb))
		return DP_IS_PASS;
	if (dp_addr_same(w->pkt.src, s->vip) && dp_is_own_share(dp_vip_find(s->vip)))
		return DP_IS_PASS;
	if (s->is_refused && w->path.l2 && !w->pkt.frag && dp_is_tcp_udp(&w->pkt))
		return DP_IS_ORPHAN;
	rc = dp_outbound_begin(skb, w, s);
	return rc ? DP_STOP(rc, TC_ACT_SHOT) : DP_GO;
}

/* The same, and the later fragments of a datagram share the fate of its first. */
static __always_inline enum dp_step dp_outbound_out(struct __sk_buff *skb, struct dp_work *w)
{
	enum dp_step out = dp_outbound_find(skb);

	if (out == DP_IS_ORPHAN) /* the application can try the other family at once */
		return dp_stop(dp_reject_tc(skb, w, DP_R_OUTBOUND_NO_EDGE));
	if (out != DP_IS_PASS && w->pkt.frag &&
	    dp_frag_worker_note(out == DP_GO ? DP_FRAG_KEPT : DP_FRAG_DROPPED))
		return DP_STOP(DP_R_REPLY_FRAGMENT, TC_ACT_SHOT);
	return out;
}

#endif
