/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_outbound_flow.h - the flows that a backend begins from its block of ports, and the replies to them.
 *
 * Such a flow has a forward and a reverse entry, in which the remote host is the "client". Their keys have pad[0] set, so no other
 * lookup finds them. The reverse entry holds the state. A flow counts only while both entries name each other.
 */
#ifndef DP_OUTBOUND_FLOW_H
#define DP_OUTBOUND_FLOW_H

#include "bpf/lib/dp_quote.h"
#include "bpf/worker/dp_conntrack_assure.h"
#include "bpf/worker/dp_socket.h"

#define DP_FREE_PORT_TRIES 2u /* after these, the port of a finished flow is taken too */
#define DP_CLOCK_TRIES 16u    /* after these, even if the server may refuse the first SYN */

/* In the place of a forward entry. */
struct __attribute__((__may_alias__)) dp_flow_origin {
	__u32 slot;
	__u16 use_count;
	__be16 cport_be;
	__u32 origin; /* the socket's IPv4 address, or the hash of its IPv6 address */
	__u32 seen_s;
	__u32 zero;
	__u32 port; /* the socket's port in the upper half, clear of enum dp_flow_state */
};
DP_ASSERT_SIZE(struct dp_flow_origin, sizeof(struct dp_flow_fwd));

static __always_inline int dp_has_outbound(void)
{
	struct dp_ctl *ctl = dp_ctl_get();

	return DP_RARE(ctl && (ctl->flags & DP_CTL_OUTBOUND));
}

/* dp_alias stores the IPv6 address of each hash. After an eviction, replies are lost until the address sends again. */
static __always_inline struct dp_alias_key dp_origin_key(__u32 origin)
{
	return (struct dp_alias_key){.cport_be = origin >> 16, .bport_be = (__u16)origin};
}

/* Returns the origin of dp_work.rev_key. */
/* Work: reads pkt, rev_key; changes alias. */
__noinline __u32 dp_origin_put(void)
{
	struct dp_work *w = dp_work_get();
	struct dp_alias_key key;
	const dp_word32 *word;
	__u32 origin = 0;

	if (!w)
		return 0;
	word = (const void *)w->rev_key.local;
	if (w->pkt.family == 4)
		return word[3];
	for (int i = 0; i < 4; i++)
		origin = ((origin ^ origin >> 15) + word[i]) * 0x9e3779b1u;
	key = dp_origin_key(origin);
	dp_addr_copy(w->alias.addr, w->rev_key.local);
	if (!bpf_map_lookup_elem(&dp_alias, &key))
		bpf_map_update_elem(&dp_alias, &key, &w->alias, BPF_ANY);
	return origin;
}

/* Puts the address of dp_work.hop.origin into dp_work.nat. Returns 0 if it is unknown. */
/* Work: reads hop, pkt; changes nat. */
__noinline int dp_origin_get(struct dp_work *w)
{
	struct dp_alias_key key;
	struct dp_alias *alias;

	if (!w)
		return 0;
	key = dp_origin_key(w->hop.origin);
	alias = w->pkt.family == 6 ? bpf_map_lookup_elem(&dp_alias, &key) : 0;
	if (alias)
		dp_addr_copy(w->nat.addr, alias->addr);
	else
		dp_addr_map4(w->nat.addr, w->hop.origin);
	return alias || w->pkt.family == 4;
}

/* The reverse key of a packet that the backend sends, or of one that it has received. */
static __always_inline void dp_outbound_key(struct dp_flow_rev_key *key, const struct dp_pkt *p,
					    int is_sent)
{
	dp_rev_key_at(p, is_sent, 0, key);
	dp_addr_copy(key->local, is_sent ? p->src : p->dst);
	key->pad[0] = 1;
}

/* Finds the flow of dp_work.fwd_key, and leaves its reverse key in dp_work. */
/* Work: reads fwd_key, pkt; changes hop, nat, rev, rev_key. */
__noinline enum dp_stand dp_outbound_holder(void)
{
	struct dp_work *w = dp_work_get();
	struct dp_flow_origin *f;
	struct dp_flow_rev *r;
	__u32 is_assured;

	f = w ? (void *)dp_fwd_find(&w->fwd_key, &is_assured) : 0;
	if (!f)
		return DP_STAND_NOT;
	__builtin_memcpy(&w->rev_key, &w->fwd_key, sizeof(w->rev_key));
	w->rev_key.bport_be = f->port >> 16;
	w->hop.origin = f->origin;
	if (!dp_origin_get(w))
		return DP_STAND_NOT;
	dp_addr_copy(w->rev_key.local, w->nat.addr);
	r = dp_rev_find(&w->rev_key, &is_assured);
	if (!r || r->vport_be != w->fwd_key.vport_be || !dp_addr_same(r->vip, w->fwd_key.vip))
		return DP_STAND_NOT;
	w->rev = *r;
	return dp_rev_stand(r, w->rev_key.l4_proto, is_assured);
}

/* Records dp_work.pkt in the flow of dp_work.rev_key, and copies its entry to dp_work.rev. Returns 0 if there is no such flow. */
/* Work: reads pkt, rev_key; changes alias, fwd, fwd_key, rev. */
__noinline int dp_outbound_touch(__u32 is_sent, __u32 edge_idx)
{
	struct dp_work *w = dp_work_get();
	__u32 is_assured, is_tcp, was, next;
	struct dp_flow_origin *f;
	struct dp_flow_rev *r;

	r = w ? dp_rev_find(&w->rev_key, &is_assured) : 0;
	if (!r)
		return 0;
	w->rev = *r;
	f = (void *)dp_fwd_find(dp_fwd_key_back(w), 0);
	if (!f || f->port >> 16 != w->rev_key.bport_be || f->origin != dp_origin_put())
		return 0;
	is_tcp = w->pkt.l4_proto == IPPROTO_TCP;
	next = was = dp_state_of(r);
	if (is_sent && dp_is_syn(&w->pkt))
		next &= ~DP_FLOW_ENDS;
	next = dp_flow_state_next(next, &w->pkt, is_tcp ? is_sent : !is_sent);
	dp_state_advance(&w->rev_key, r, was, next);
	r->edge_idx = edge_idx;
	r->seen_s = dp_now_s();
	if (!is_sent)
		f->seen_s = r->seen_s;
	w->rev = *r;
	/* The backend's first packet after a reply assures the flow. */
	if (is_assured || !is_sent || !dp_flow_may_prove(&w->pkt, r->state))
		return 1;
	w->fwd = *(struct dp_flow_fwd *)f;
	(void)dp_flow_promote(); /* the next packet tries again */
	return 1;
}

/* Removes the flow of dp_work.rev_key. Its port may belong to another flow already. */
static __always_inline void dp_outbound_forget(struct dp_work *w)
{
	if (dp_outbound_touch(0, 0))
		dp_fwd_drop(&w->fwd_key);
	dp_rev_drop(&w->rev_key);
}

/* Fills dp_work.rev for a new flow that goes the way of dp_work.back. */
static __always_inline void dp_outbound_fill(struct dp_work *w, const struct dp_local *l,
					     __u32 state)
{
	w->rev = (struct dp_flow_rev){.vport_be = w->back.vport_be,
				      .cport_be = w->back.cport_be,
				      .edge_idx = w->back.edge_idx,
				      .seen_s = dp_now_s(),
				      .slot = w->back.slot,
				      .use_count = l->use_count,
				      .state = state};
	dp_addr_copy(w->rev.vip, w->back.vip);
}

static __always_inline int dp_block_has(const struct dp_local *l, const void *vip, __u8 l4_proto,
					__be16 port_be)
{
	return l && dp_port_word(vip, l4_proto, port_be) == (DP_PORT_BLOCK | l->backend_idx);
}

/* A server in TIME_WAIT accepts a SYN only with a later timestamp or, without timestamps, a later sequence number (RFC 6191).
 * Returns the upper half of that number, which an outbound flow keeps in dp_flow_rev.proof. Only Linux's order of options is read. */
/* Work: reads pkt. */
__noinline __u32 dp_syn_clock(struct __sk_buff *skb, struct dp_work *w)
{
	struct {
		struct tcphdr tcp;
		__u8 mss_and_sack[6], kind, length;
		__be32 timestamp_be;
	} syn;

	if (!w || !dp_is_syn(&w->pkt))
		return 0;
	if (!bpf_skb_load_bytes(skb, w->pkt.l4_off, &syn, sizeof(syn)) && syn.kind == 8)
		return bpf_ntohl(syn.timestamp_be) >> 16;
	bpf_skb_load_bytes(skb, w->pkt.l4_off, &syn.tcp, sizeof(syn.tcp));
	return bpf_ntohl(syn.tcp.seq) >> 16;
}

/* May a new flow take the port of the flow (rev_key, rev), which has not closed? The socket decides, where it can be seen. */
static __always_inline int dp_outbound_yields(struct __sk_buff *skb, const struct dp_work *w)
{
	__u32 found = dp_socket_state(skb, &w->rev_key, &w->rev, 0);

	return found ? found == DP_FLOW_LAPSED : !dp_rev_is_open(&w->rev, w->rev_key.l4_proto, 1);
}

/* Tries to begin the flow of dp_work.pkt from one port of the block. Returns 1 on success.
 * A socket tries the same ports for all destinations, as STUN expects. */
/* Work: reads pkt; changes alias, back, fwd, fwd_key, hop, nat, rev, rev_key. */
__noinline int dp_outbound_claim(struct __sk_buff *skb, __u32 block_lo, __u32 try, __u32 clock)
{
	struct dp_work *w = dp_work_get();
	struct dp_local *l = w ? dp_local_get(w->back.slot) : 0;
	enum dp_stand stand;
	__u32 first;

	if (!l)
		return 0;
	first = bpf_ntohs(w->pkt.sport_be) * 0x9e3779b1u >> 22;
	w->back.vport_be = bpf_htons(block_lo + (first + try) % DP_BLOCK_PORTS);
	if (!dp_block_has(l, w->back.vip, w->pkt.l4_proto, w->back.vport_be))
		return 0;
	dp_outbound_key(&w->rev_key, &w->pkt, 1);
	dp_outbound_fill(w, l, 0);
	dp_fwd_key_back(w);
	w->hop.origin = 0;
	stand = dp_outbound_holder();
	/* A socket that has had one answer may wait for more. */
	if (stand == DP_STAND_OVER && try >= DP_FREE_PORT_TRIES && w->pkt.l4_proto == IPPROTO_UDP &&
	    dp_socket_state(skb, &w->rev_key, &w->rev, 0) == DP_FLOW_HAD_SOCKET)
		return 0;
	if (stand == DP_STAND_USED && try >= DP_CLOCK_TRIES && dp_outbound_yields(skb, w))
		stand = DP_STAND_OVER;
	if (stand > (try < DP_FREE_PORT_TRIES ? DP_STAND_NOT : DP_STAND_OVER))
		return 0;
	if (stand == DP_STAND_OVER && try < DP_CLOCK_TRIES && (__s16)(clock - w->rev.proof) < 0)
		return 0;
	if (w->rev.state) /* the holder's entry was found */
		dp_rev_drop(&w->rev_key);
	if (w->hop.origin)
		dp_fwd_drop(&w->fwd_key);
	dp_outbound_key(&w->rev_key, &w->pkt, 1);
	dp_outbound_fill(w, l, DP_FLOW_DIRECT); /* drains and affinity skip such flows */
	w->rev.state |= dp_socket_state(skb, &w->rev_key, &w->rev, 0);
	w->rev.proof = clock;
	*(struct dp_flow_origin *)&w->fwd =
		(struct dp_flow_origin){.slot = w->rev.slot,
					.use_count = w->rev.use_count,
					.cport_be = w->rev.cport_be,
					.origin = dp_origin_put(),
					.seen_s = w->rev.seen_s,
					.port = (__u32)w->pkt.sport_be << 16};
	return !dp_young_put(&w->rev_key, DP_YOUNG_REV, &w->rev, 1) &&
	       !dp_young_put(&w->fwd_key, DP_YOUNG_FWD, &w->fwd, 0);
}

/* Work: reads pkt; changes alias, back, fwd, fwd_key, hop, nat, rev, rev_key. */
__noinline int dp_outbound_search(struct __sk_buff *skb, __u32 block_lo, __u32 clock)
{
	for (__u32 try = 0; try < DP_CLOCK_TRIES + DP_BLOCK_PORTS; try++)
		if (dp_outbound_claim(skb, block_lo, try, clock))
			return 1;
	return 0;
}

/* A packet or an ICMP error from an edge. DP_IS_PASS: it is for no block; DP_GO with dp_work.hop filled in; or the end. */
/* Work: reads pkt, tunnel; changes alias, embed, fwd, fwd_key, hop, nat, rev, rev_key. */
__noinline enum dp_step dp_outbound_in(struct __sk_buff *skb, struct dp_work *w)
{
	__u32 is_error = w && dp_is_icmp(&w->pkt);

	if (!w || w->pkt.frag == DP_FRAG_LATER ||
	    (is_error && (w->pkt.frag || dp_embed_tc(skb, w, 1))))
		return DP_IS_PASS;
	dp_fwd_key(is_error ? &w->embed : &w->pkt, &w->fwd_key);
	if (!(dp_port_word(w->pkt.dst, w->fwd_key.l4_proto, w->fwd_key.vport_be) & DP_PORT_BLOCK))
		return DP_IS_PASS;
	w->fwd_key.pad[0] = 1;
	if (dp_outbound_holder() == DP_STAND_NOT ||
	    (!is_error && !dp_outbound_touch(0, w->tunnel.edge_idx)))
		return DP_STOP(DP_R_OUTBOUND_NO_FLOW, TC_ACT_SHOT);
	w->hop.slot = w->rev.slot;
	w->hop.cport_be = w->rev_key.cport_be;
	w->hop.bport_be = w->rev_key.bport_be;
	return DP_GO;
}

#endif
