/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_probe.h - carries health checks from a peer to one backend of a headless worker, and the answers back.
 *
 *   peer                                    worker
 *   edged -> VIP:vport, dp_probe_send() ==> dp_probe_deliver(): VIP:alias -> backend's address:bport
 *   edged <- dp_probe_answered()        <== dp_probe_answer():  backend's address:bport -> VIP:alias
 *
 * A probe is no flow. It reaches the backend that its token names or is dropped, whatever the rows, the flow table and the
 * service's policies say. The backend sees the VIP as its client (as in bpf/worker/dp_own.h), so only packets to a VIP are looked up.
 * Fragments and ICMP errors are not carried.
 */
#ifndef DP_PROBE_H
#define DP_PROBE_H

#include "bpf/abi/dp_probe_abi.h"
#include "bpf/lib/dp_encap.h"
#include "bpf/lib/dp_lookup.h"
#include "bpf/lib/dp_nat.h"
#include "bpf/lib/dp_work.h"
#include "bpf/worker/dp_alias.h"
#include "bpf/worker/dp_conntrack_create.h"
#include "bpf/worker/dp_deliver.h"
#include "bpf/worker/dp_life.h"
#include "bpf/worker/dp_own.h"

/* Writer edged; reader TC. */
DP_ARRAY(dp_probe, struct dp_probe, DP_PROBE_SLOTS);

/* A probe as the backend sees it -> the peer's socket. Writer and reader TC. Full: the least recently used entry is removed. */
struct dp_prober {
	__u8 addr[16];
	__be16 port_be;
	__be16 vport_be;
	__u32 node_idx;
	__u32 token;
};
DP_LRU_MAP(dp_prober, struct dp_alias_key, struct dp_prober, 4096);

static __always_inline int dp_probe_can_carry(const struct dp_pkt *p)
{
	return dp_is_tcp_udp(p) && !p->frag;
}

/* Is dp_work.tunnel that of a probe or of its answer? */
static __always_inline int dp_is_probe(const struct dp_work *w)
{
	return DP_GRE_KEY_FLAGS(w->tunnel.key) == DP_GRE_F_REPLY &&
	       w->tunnel.seq >> 16 == DP_PROBE_MAGIC && dp_probe_can_carry(&w->pkt);
}

static __always_inline struct dp_probe *dp_probe_find(const void *vip, __be16 vport_be)
{
	struct dp_probe *p = dp_array_at(&dp_probe, bpf_ntohs(vport_be) % DP_PROBE_SLOTS);

	return p && p->node_idx && p->vport_be == vport_be && dp_addr_same(p->vip, vip) ? p : 0;
}

/* Sends dp_work.pkt to that node. */
static __always_inline enum dp_end dp_probe_tunnel(struct __sk_buff *skb, struct dp_work *w,
						   __u32 node_idx, __u32 token, __u32 bport,
						   __u32 reason)
{
	struct dp_node *node = dp_node_get(node_idx);
	struct dp_host *host = dp_host_get();
	enum dp_reason rc;

	if (!host || !node)
		return DP_OUT(DP_R_NODE_NO_ADDR, TC_ACT_SHOT);
	dp_wrap_set(w, node_idx, DP_GRE_KEY(DP_GRE_F_REPLY, token), DP_PROBE_WORD(bport),
		    w->path.l2, dp_segment_bytes(skb, &w->pkt));
	if (dp_clamp_syn(skb, &w->pkt, dp_padded_mtu(host, node), dp_overhead(host, node->addr, 1)))
		return DP_OUT(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	rc = dp_encap(skb, w, DP_BARE);
	return rc ? DP_OUT(rc, TC_ACT_SHOT) : DP_OUT(reason, dp_send_mesh(host));
}

/* ---- On the peer ---- */

/* dp_work.pkt goes from this machine to a VIP. DP_IS_PASS if it is no probe, else how the program ends. */
/* Work: reads path, pkt, tunnel; changes bytes, wrap. */
__noinline enum dp_step dp_probe_send(struct __sk_buff *skb, struct dp_work *w)
{
	struct dp_probe *p;

	if (!w || !dp_probe_can_carry(&w->pkt))
		return DP_IS_PASS;
	p = dp_probe_find(w->pkt.dst, w->pkt.dport_be);
	/* The port may lie in an outbound block, which expects no packet from a node. */
	if (!p || dp_svc_at(w->pkt.dst, w->pkt.l4_proto, w->pkt.dport_be))
		return DP_IS_PASS;
	return dp_stop(dp_probe_tunnel(skb, w, p->node_idx, p->token, bpf_ntohs(p->bport_be),
				       DP_R_FORWARDED));
}

/* Hands a tunnelled answer to edged's socket, if it comes from the backend that was asked. */
/* Work: reads path, tunnel; changes embed, pkt. */
__noinline enum dp_end dp_probe_answered(struct __sk_buff *skb, struct dp_work *w)
{
	struct dp_probe *p = w ? dp_probe_find(w->pkt.src, w->pkt.sport_be) : 0;

	if (!w || !p || p->node_idx != w->tunnel.from_idx ||
	    p->token != DP_GRE_KEY_TOKEN(w->tunnel.key))
		return DP_OUT(DP_R_REPLY_NOT_SERVICE, TC_ACT_SHOT);
	if (dp_tunnel_strip(skb, w))
		return DP_OUT(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	skb->mark = 0;
	return dp_own_in(skb, DP_R_REPLY_OUT);
}

/* ---- On the worker ---- */

static __always_inline int dp_prober_same(const struct dp_prober *a, const struct dp_prober *b)
{
	return a->port_be == b->port_be && a->vport_be == b->vport_be &&
	       a->node_idx == b->node_idx && a->token == b->token && dp_addr_same(a->addr, b->addr);
}

/* The client port (network order) under which the backend sees the probe dp_work.pkt; 0 if none is free. */
/* Work: reads hop, pkt, tunnel. */
__noinline int dp_probe_claim(struct dp_work *w)
{
	struct dp_prober now __attribute__((aligned(8))) = {};
	struct dp_alias_key key __attribute__((aligned(8)));
	struct dp_vip *vip = w ? dp_vip_find(w->pkt.dst) : 0;
	__be16 free_be = 0;

	if (!w || !vip)
		return 0;
	dp_alias_key_of(&w->pkt, 0, 0, &key);
	key.bport_be = w->hop.bport_be;
	dp_addr_copy(now.addr, w->pkt.src);
	now.port_be = w->pkt.sport_be;
	now.vport_be = w->pkt.dport_be;
	now.node_idx = w->tunnel.from_idx;
	now.token = DP_GRE_KEY_TOKEN(w->tunnel.key);
	for (__u32 try = 0; try < DP_PORT_TRIES; try++) {
		struct dp_prober *old;

		key.cport_be = dp_shift_port(w->pkt.sport_be, try);
		old = bpf_map_lookup_elem(&dp_prober, &key);
		/* Services on the VIP and this machine's own clients keep their ports. */
		if (dp_svc_on_port(vip, w->pkt.l4_proto, key.cport_be) || dp_alias_find(&key))
			continue;
		if (old && dp_prober_same(old, &now))
			return key.cport_be;
		if (!old && !free_be)
			free_be = key.cport_be;
	}
	key.cport_be = free_be;
	return free_be && !bpf_map_update_elem(&dp_prober, &key, &now, BPF_NOEXIST) ? free_be : 0;
}

/* Delivers a tunnelled probe to the backend that its token names. */
/* Work: reads tunnel; changes embed, hop, nat, path, pkt, route. */
__noinline enum dp_end dp_probe_deliver(struct __sk_buff *skb, struct dp_work *w)
{
	struct dp_host *host = dp_host_get();
	struct dp_local *l = w ? dp_local_get(DP_TOKEN_SLOT(w->tunnel.key)) : 0;

	if (!w || !host || !l || !dp_slot_serves(l, DP_TOKEN_USE(w->tunnel.key)))
		return DP_OUT(DP_R_TOKEN_UNKNOWN, TC_ACT_SHOT);
	if (!dp_local_is_family(l, w->pkt.family))
		return DP_OUT(DP_R_FAMILY_MISMATCH, TC_ACT_SHOT);
	w->hop.reason = 0;
	w->hop.bport_be = bpf_htons((__u16)w->tunnel.seq);
	w->hop.cport_be = (__be16)dp_probe_claim(w);
	if (!w->hop.cport_be)
		return DP_OUT(DP_R_FLOW_PORT_CLASH, TC_ACT_SHOT);
	if (dp_tunnel_strip(skb, w) ||
	    dp_nat_and_update(skb, w, DP_SOURCE, w->pkt.dst, w->hop.cport_be, w->pkt.dport_be))
		return DP_OUT(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	w->path.mss_overhead = 0; /* the peer has clamped the SYN for the tunnel */
	if (dp_deliver_rewrite(skb, w, host, l->addr))
		return DP_OUT(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	dp_tag_for(skb, l);
	return l->ifindex ? dp_deliver_bridge(skb, w, DP_TOKEN_SLOT(w->tunnel.key), l->ifindex)
			  : dp_deliver_host(skb, w, host);
}

/* The peer whose probe this packet answers, or 0. */
static __always_inline struct dp_prober *dp_prober_of(const struct dp_pkt *p)
{
	struct dp_alias_key key __attribute__((aligned(8)));

	dp_alias_key_of(p, 0, 0, &key);
	return bpf_map_lookup_elem(&dp_prober, &key);
}

/* dp_work.pkt leaves a socket or a container of this machine. DP_IS_PASS if it answers no probe, else how the program ends. */
/* Work: reads path, tunnel; changes bytes, nat, pkt, wrap. */
__noinline enum dp_step dp_probe_answer(struct __sk_buff *skb, struct dp_work *w)
{
	struct dp_prober *to;

	if (!w || !dp_probe_can_carry(&w->pkt) || !dp_vip_find(w->pkt.dst))
		return DP_IS_PASS;
	to = dp_prober_of(&w->pkt);
	if (!to)
		return DP_IS_PASS;
	if (dp_nat_and_update(skb, w, DP_SOURCE, w->pkt.dst, to->vport_be, to->port_be))
		return DP_STOP(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	dp_nat_set(w, DP_DESTINATION, to->addr, w->pkt.sport_be, w->pkt.dport_be);
	if (dp_nat(skb, w))
		return DP_STOP(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	return dp_stop(dp_probe_tunnel(skb, w, to->node_idx, to->token, 0, DP_R_REPLY_ENCAP));
}

#endif
