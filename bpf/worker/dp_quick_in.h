/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_quick_in.h - the ordinary packet out of the mesh: a client's to its backend, a reply to its client. */
#ifndef DP_QUICK_IN_H
#define DP_QUICK_IN_H

#include "bpf/lib/dp_count.h"
#include "bpf/lib/dp_encap.h"
#include "bpf/lib/dp_lookup.h"
#include "bpf/lib/dp_nat.h"
#include "bpf/lib/dp_quick.h"
#include "bpf/lib/dp_uplink.h"
#include "bpf/lib/dp_work.h"
#include "bpf/worker/dp_affinity.h"
#include "bpf/worker/dp_conntrack_assure.h"
#include "bpf/worker/dp_conntrack_create.h"
#include "bpf/worker/dp_entry.h"
#include "bpf/worker/dp_life.h"
#include "bpf/worker/dp_outbound_flow.h"
#include "bpf/worker/dp_own.h"
#include "bpf/worker/dp_outcome.h"
#include "bpf/worker/dp_tag.h"

/* An outer header that we would have written ourselves, for this machine: its bytes with GRE, the sender's address, and the
 * key. 0: another. */
static __always_inline __u32 dp_quick_outer(struct __sk_buff *skb, const struct dp_host *host,
					    void *from, __be16 *ret_proto_be, __u32 *ret_key)
{
	void *at = (void *)(long)skb->data + dp_mesh_l2, *end = (void *)(long)skb->data_end;
	__u32 bytes, total;
	struct dp_gre *gre;

	if (skb->protocol == bpf_htons(ETH_P_IP)) {
		struct dp_outer4 *o = at;

		if ((void *)(o + 1) > end || *(__u8 *)at != 0x45 || o->ip.protocol != DP_NH_GRE ||
		    (o->ip.frag_off & bpf_htons(0x3fff)) ||
		    o->ip.daddr != ((const dp_word32 *)host->mesh_addr4)[3])
			return 0;
		dp_addr_map4(from, o->ip.saddr);
		total = bpf_ntohs(o->ip.tot_len);
		bytes = sizeof(o->ip);
		gre = &o->gre;
	} else {
		struct dp_outer6 *o = at;

		if (skb->protocol != bpf_htons(ETH_P_IPV6) || (void *)(o + 1) > end ||
		    o->ip.version != 6 || o->ip.nexthdr != DP_NH_GRE ||
		    !dp_addr_same(&o->ip.daddr, host->mesh_addr6))
			return 0;
		dp_addr_copy(from, &o->ip.saddr);
		total = bpf_ntohs(o->ip.payload_len) + sizeof(o->ip);
		bytes = sizeof(o->ip);
		gre = &o->gre;
	}
	if (dp_ecn_of(at) == DP_ECN_CE)
		return 0;
	*ret_proto_be = gre->proto_be;
	*ret_key = bpf_ntohl(gre->key_be);
	if (gre->flags_be != bpf_htons(DP_GRE_FLAG_KEY) ||
	    (!skb->gso_size && total != skb->len - dp_mesh_l2))
		return 0;
	return bytes + DP_GRE_BYTES;
}

/* Where it goes. */
struct dp_quick_to {
	__u32 edge_idx;
	__u32 slot;
	__be16 cport_be; /* the client's port as the application sees it */
	__be16 bport_be;
	__u32 is_outbound;
};

/* A flow that nobody knows begins here, as dp_flow_begin() would have it. 1: and dp_quick_in() goes on by dp_work.hop. Not called by that
 * one: all their stacks together would be too large. */
/* Work: reads pkt, tunnel; changes choice, fwd, fwd_key, hop, rev, rev_key. */
__noinline int dp_quick_begin(struct __sk_buff *skb)
{
	struct dp_work *w = dp_work_get();
	struct dp_vip *vip;

	DP_USES(skb);
	if (!w)
		return 0;
	vip = dp_vip_find(w->pkt.dst);
	if (!vip || dp_vip_find(w->pkt.src))
		return 0;
	w->choice.svc_idx = dp_svc_on_port(vip, w->pkt.l4_proto, w->pkt.dport_be);
	w->hop.is_direct = 0;
	if (dp_flow_slot(w) || dp_svc_is_loose(w->choice.svc_idx) ||
	    dp_affinity_svc(w->choice.svc_idx) || dp_has_limit(dp_local_get(w->hop.slot)))
		return 0;
	dp_fwd_key(&w->pkt, &w->fwd_key);
	return !dp_flow_new(w);
}

/* What it needs, into dp_work: DP_IS_FIRST; or DP_GO. `from`: the address of the edge, whose key has no mark. */
static __always_inline enum dp_step dp_quick_first(const struct dp_pkt *p, const void *from,
						   __u32 gre_key)
{
	struct dp_work *w = dp_work_get();
	__u32 *node_idx = dp_known_get(from);

	if (!w || !node_idx)
		return DP_GO;
	dp_mark_heard(*node_idx);
	w->pkt = *p;
	w->tunnel.edge_idx = *node_idx;
	w->tunnel.key = gre_key;
	return DP_IS_FIRST;
}

/* Can it be a flow's first packet, with no more to ask than whether there is a backend? */
static __always_inline int dp_quick_is_first(const struct dp_pkt *p)
{
	return p->l4_proto != IPPROTO_TCP ||
	       (p->tcp_flags & (DP_TCP_SYN | DP_TCP_ACK | DP_TCP_RST | DP_TCP_FIN)) == DP_TCP_SYN;
}

/* dp_quick_where() for a reply to an outbound flow from the backend's own address, if the full path has seen one in this second. */
static __always_inline int dp_quick_origin(const struct dp_pkt *p, const void *from,
					   struct dp_flow_fwd_key *key, struct dp_quick_to *to)
{
	struct dp_flow_origin *f;
	struct dp_local *l;
	__u32 *node_idx;

	key->pad[0] = 1;
	f = (void *)dp_fwd_assured(key);
	if (!f || !dp_quick_is_plain(p) || (p->tcp_flags & DP_TCP_FIN) || !dp_is_now(f->seen_s))
		return 0;
	l = dp_local_get(f->slot);
	if (!dp_slot_serves(l, f->use_count) || f->origin != dp_origin_of(l->addr, p->family))
		return 0;
	node_idx = dp_known_get(from);
	if (!node_idx)
		return 0;
	dp_mark_heard(*node_idx);
	*to = (struct dp_quick_to){*node_idx, f->slot, f->cport_be, f->port >> 16,
				   .is_outbound = 1};
	return 1;
}

/* DP_IS_BACKEND with *to filled in, by the entry of the packet's flow, if it stays as it is; DP_IS_FIRST; or DP_GO: not ordinary.
 * `from`: the address of the node that sent the packet. */
static __always_inline enum dp_step dp_quick_where(const struct dp_pkt *p, const void *from,
						   __u32 gre_key, struct dp_quick_to *to)
{
	struct dp_flow_fwd_key key __attribute__((aligned(8)));
	struct dp_flow_fwd *f;
	struct dp_node *node;
	struct dp_local *l;
	__u32 is_assured;

	dp_fwd_key(p, &key);
	f = dp_fwd_find(&key, &is_assured);
	if (!f && dp_has_outbound() && dp_quick_origin(p, from, &key, to))
		return DP_IS_BACKEND;
	if (!f)
		return dp_quick_is_first(p) ? dp_quick_first(p, from, gre_key) : DP_GO;
	if (!is_assured && dp_flow_may_prove(p, f->state))
		return DP_GO; /* it may get assured */
	if (!dp_quick_is_plain(p) || dp_flow_is_away(f) || !dp_is_now(f->seen_s) ||
	    dp_flow_state_next(f->state, p, 0) != f->state)
		return DP_GO;
	/* The entry's edge is a node that we know; so is the sender, if it has that one's address. */
	node = dp_node_get(f->edge_idx);
	if (!node || dp_addr_is_zero(from) || !dp_addr_same(node->addr, from))
		return DP_GO;
	dp_mark(&node->has_heard);
	l = dp_local_get(f->slot);
	if (!dp_slot_serves(l, f->use_count))
		return DP_GO;
	to->edge_idx = f->edge_idx;
	to->slot = f->slot;
	to->cport_be = f->cport_be;
	to->bport_be = dp_backend_port(p, l);
	return DP_IS_BACKEND;
}

/* The same when dp_quick_begin() has found it out. */
static __always_inline enum dp_step dp_quick_begun(struct dp_quick_to *to)
{
	struct dp_work *w = dp_work_get();

	if (!w)
		return DP_GO;
	to->edge_idx = w->tunnel.edge_idx;
	to->slot = w->hop.slot;
	to->cport_be = w->hop.cport_be;
	to->bport_be = w->hop.bport_be;
	return DP_IS_BACKEND;
}

/* Where it is delivered, 0 = not here. */
static __always_inline __u32 dp_quick_ifindex(const struct dp_host *host, const struct dp_local *l,
					      const __u32 family)
{
	__u32 ifindex = family == 4 ? host->deliver_ifindex4 : host->deliver_ifindex6;

	if (l->ifindex)
		return l->ifindex;
	return ifindex == host->mesh_ifindex ? 0 : ifindex;
}

/* The same as below, by helpers alone: on a fabric the kernel's copy would lose what XDP says in front of the packet. */
static __always_inline int dp_quick_nat_fabric(struct __sk_buff *skb, const struct dp_pkt *p,
					       const void *to, __be16 sport_be, __be16 dport_be,
					       const __u32 family)
{
	void *at = dp_packet_at((void *)(long)skb->data, p->l3_off);
	void *end = (void *)(long)skb->data_end;
	__u32 ports = DP_PORTS(sport_be, dport_be);

	if (family == 4) {
		struct iphdr *ip = at;
		__be32 addr = ((const dp_word32 *)to)[3];

		if ((void *)(ip + 1) > end ||
		    dp_quick_put4(skb, p, dp_ip4_resum(ip->check, ip->daddr, addr), ip->saddr, addr,
				  sport_be, dport_be))
			return -1;
	} else if (bpf_skb_store_bytes(skb, p->l3_off + offsetof(struct ipv6hdr, daddr), to, 16,
				       BPF_F_RECOMPUTE_CSUM) ||
		   bpf_skb_store_bytes(skb, p->l4_off, &ports, sizeof(ports), 0)) {
		return -1;
	}
	return dp_quick_resum(skb, p, p->dst, to, DP_PORTS(p->sport_be, p->dport_be), ports);
}

/* VIP and ports become the backend's, where they stand. */
static __always_inline int dp_quick_nat_in(struct __sk_buff *skb, const struct dp_pkt *p,
					   const void *to, __be16 sport_be, __be16 dport_be,
					   const __u32 family)
{
	void *at = dp_packet_at((void *)(long)skb->data, p->l3_off);
	void *end = (void *)(long)skb->data_end;
	const __u32 ip_bytes = family == 4 ? sizeof(struct iphdr) : sizeof(struct ipv6hdr);
	struct udphdr *udp = at + ip_bytes;

	if (dp_mesh_l2)
		return dp_quick_nat_fabric(skb, p, to, sport_be, dport_be, family);
	if ((void *)(udp + 1) > end)
		return -1;
	udp->source = sport_be;
	udp->dest = dport_be;
	if (family == 4) {
		struct iphdr *ip = at;
		__be32 addr = ((const dp_word32 *)to)[3];

		ip->check = dp_ip4_resum(ip->check, ip->daddr, addr);
		ip->daddr = addr;
	} else if (bpf_skb_store_bytes(skb, p->l3_off + offsetof(struct ipv6hdr, daddr), to, 16,
				       BPF_F_RECOMPUTE_CSUM)) {
		return -1;
	}
	return dp_quick_resum(skb, p, p->dst, to, DP_PORTS(p->sport_be, p->dport_be),
			      DP_PORTS(sport_be, dport_be));
}

/* An Ethernet header in front, as dp_put_eth() makes it. */
static __always_inline int dp_quick_eth(struct __sk_buff *skb, const struct dp_host *host,
					const __u32 family, __u32 is_uplink)
{
	struct ethhdr *eth, fresh;

	if (dp_mesh_l2) {
		__builtin_memset(&fresh, 0, sizeof(fresh));
		eth = &fresh;
	} else {
		if (bpf_skb_change_head(skb, DP_ETH_BYTES, 0))
			return -1;
		eth = (void *)(long)skb->data;
		if ((void *)(eth + 1) > (void *)(long)skb->data_end)
			return -1;
		__builtin_memset(eth, 0, sizeof(*eth));
	}
	if (is_uplink)
		__builtin_memcpy(eth->h_dest, host->uplink_mac, sizeof(eth->h_dest));
	eth->h_proto = family == 4 ? bpf_htons(ETH_P_IP) : bpf_htons(ETH_P_IPV6);
	return dp_mesh_l2 ? (int)bpf_skb_store_bytes(skb, 0, &fresh, sizeof(fresh), 0) : 0;
}

static __always_inline int dp_quick_decap(struct __sk_buff *skb, __u32 tunnel_bytes,
					  const __u32 family)
{
	__u32 outer_family = tunnel_bytes == sizeof(struct iphdr) + DP_GRE_BYTES ? 4 : 6;

	return tunnel_bytes && dp_decap_inline(skb, tunnel_bytes, outer_family, family);
}

/* We are the edge: a worker's reply, out to the client. */
static __always_inline enum dp_step dp_quick_client(struct __sk_buff *skb,
						    const struct dp_host *host, const void *from,
						    const struct dp_pkt *p, __u32 tunnel_bytes,
						    __u32 gre_key)
{
	__u32 word = dp_port_word(p->src, p->l4_proto, p->sport_be);
	__u32 *node_idx = dp_known_get(from), bytes = dp_segment_bytes(skb, p);
	struct dp_transit *t;

	if (!host->uplink_ifindex || (host->flags & DP_HOST_UPLINKS) ||
	    !dp_uplink_takes(host, bytes) || !node_idx || !dp_port_admits(word, *node_idx) ||
	    dp_caller_find(p->dst))
		return DP_GO;
	dp_mark_heard(*node_idx);
	t = dp_transit_get();
	dp_transit_heard(t, *node_idx, gre_key, bytes);
	dp_stat_reply_from(t, *node_idx, gre_key, dp_packets(skb));
	if (!(word & DP_PORT_BLOCK))
		dp_transit_redirect(t, skb, word, p->dst);
	if (dp_quick_decap(skb, tunnel_bytes, p->family) || dp_quick_eth(skb, host, p->family, 0))
		return DP_STOP(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	skb->mark = 0;
	return DP_STOP(DP_R_REPLY_OUT, bpf_redirect_neigh(host->uplink_ifindex, 0, 0, 0));
}

static __always_inline enum dp_step dp_quick_in_as(struct __sk_buff *skb,
						   const struct dp_host *host, const void *from,
						   __u32 tunnel_bytes, __u32 gre_key,
						   __u32 is_begun, const __u32 family)
{
	__u32 inner_off = dp_mesh_l2 + tunnel_bytes, ifindex, packets, bytes;
	struct dp_quick_to to = {};
	struct dp_local *l;
	struct dp_pkt p;
	enum dp_step out;

	/* A node that asks from its mesh address is met on the mesh device: dp_client_is_mesh(). */
	if (!dp_quick_parse(skb, inner_off, family, &p) || dp_addr_same(p.src, from))
		return DP_GO;
	if (DP_GRE_KEY_FLAGS(gre_key))
		return dp_quick_client(skb, host, from, &p, tunnel_bytes, gre_key);
	out = is_begun ? dp_quick_begun(&to) : dp_quick_where(&p, from, gre_key, &to);
	if (out != DP_IS_BACKEND)
		return out;
	dp_transit_heard(dp_transit_get(), to.edge_idx, gre_key, dp_segment_bytes(skb, &p));
	l = dp_local_get(to.slot);
	if (!l || !dp_local_is_family(l, family) || dp_addr_same(p.src, l->addr))
		return DP_GO;
	ifindex = dp_quick_ifindex(host, l, family);
	if (!ifindex || (l->ifindex && dp_container_is_gone(skb, to.slot)))
		return DP_GO;
	packets = dp_packets(skb);
	bytes = skb->len - inner_off;
	if (dp_quick_nat_in(skb, &p, l->addr, to.cport_be, to.bport_be, family) ||
	    dp_quick_decap(skb, tunnel_bytes, family))
		return DP_STOP(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	if (!to.is_outbound) {
		dp_outcome_request(&p, to.slot, to.cport_be, to.bport_be);
		dp_stat_add(l->svc_idx, l->backend_idx, packets, bytes);
	}
	p.l4_off -= tunnel_bytes;
	if ((p.tcp_flags & DP_TCP_SYN) &&
	    dp_clamp_syn(skb, &p, dp_padded_mtu(host, dp_node_get(to.edge_idx)),
			 tunnel_bytes ?: dp_overhead(host, from, 0)))
		return DP_STOP(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	if (dp_quick_eth(skb, host, family, !l->ifindex))
		return DP_STOP(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	if (l->ifindex) {
		skb->tc_index = DP_NOTE_SEEN;
		return DP_STOP(DP_R_DELIVERED_BRIDGE, bpf_redirect_neigh(ifindex, 0, 0, 0));
	}
	dp_tag_for(skb, l);
	return DP_STOP(DP_R_DELIVERED_HOST, bpf_redirect(ifindex, BPF_F_INGRESS));
}

/* Ingress of the mesh device: how the program ends; DP_IS_FIRST: again with is_begun, behind dp_quick_begin(); or DP_GO.
 * is_restored: by dp_xlat_in(). */
/* Work: reads hop; changes pkt, tunnel. */
__noinline enum dp_step dp_quick_in(struct __sk_buff *skb, __u32 is_begun, __u32 is_restored)
{
	__u8 from[16] __attribute__((aligned(8)));
	struct dp_host *host = dp_host_get();
	__u32 bytes = 0, key = 0;
	__be16 proto_be = 0;

	if (!host || skb->vlan_present)
		return DP_GO;
	if (is_restored) {
		struct dp_work *w = dp_work_get();
		struct dp_node *node = w ? dp_node_get(w->tunnel.from_idx) : 0;

		if (!node)
			return DP_GO;
		dp_addr_copy(from, node->addr);
		key = w->tunnel.key;
		proto_be = (__be16)skb->protocol;
	} else {
		bytes = dp_quick_outer(skb, host, from, &proto_be, &key);
		if (!bytes || key >> 24 & ~DP_GRE_F_REPLY)
			return DP_GO;
	}
	if (proto_be == bpf_htons(ETH_P_IP))
		return dp_quick_in_as(skb, host, from, bytes, key, is_begun, 4);
	if (proto_be == bpf_htons(ETH_P_IPV6))
		return dp_quick_in_as(skb, host, from, bytes, key, is_begun, 6);
	return DP_GO;
}

#endif
