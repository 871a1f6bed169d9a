/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/lib/dp_encap.h - GRE with key over IPv4 or IPv6 between mesh addresses: put on, take off, send.
 *
 * Wire      28 or 48 bytes in front of the inner packet; outer TTL 64, DSCP zero, ECN copied, DF on IPv4
 * Devices   the mesh device carries bare IP (WireGuard, TUN) and l2 is 0 there; with dp_mesh_l2 set to 14 it is an
 *           Ethernet, and the kernel finds the neighbour
 * Order     helpers that change the packet void all pointers into it: callers keep offsets only
 */
#ifndef DP_ENCAP_H
#define DP_ENCAP_H

#include "bpf/lib/dp_csum.h"
#include "bpf/lib/dp_ecn.h"
#include "bpf/lib/dp_transit.h"
#include "bpf/lib/dp_work.h"

#define DP_OUTER_TTL 64
#define DP_GRE_FLAG_KEY 0x2000u
#define DP_GRE_FLAG_SEQ 0x1000u
#define DP_ETH_BYTES 14u
#define DP_EALREADY 114 /* errno.h is not there for BPF */

/* Bytes of link header on the mesh device: 0, or 14 for a mesh over Ethernet. Set before loading. */
const volatile __u32 dp_mesh_l2 = 0;

struct dp_gre {
	__be16 flags_be;
	__be16 proto_be;
	__be32 key_be;
};

/* Outer and GRE header towards `peer`, 0 = we have no mesh address of its family. */
static __always_inline __u32 dp_overhead(const struct dp_host *host, const void *peer, __u32 seq)
{
	__u32 gre = DP_GRE_BYTES + (seq ? DP_GRE_SEQ_BYTES : 0);

	if (dp_addr_is_v4(peer))
		return dp_addr_is_zero(host->mesh_addr4) ? 0 : sizeof(struct iphdr) + gre;
	if (dp_addr_is_zero(peer) || dp_addr_is_zero(host->mesh_addr6))
		return 0;
	return sizeof(struct ipv6hdr) + gre;
}

/* The largest tunnel packet that reaches a node. node may be 0. */
static __always_inline __u32 dp_path_mtu(const struct dp_host *host, const struct dp_node *node)
{
	return node && node->mtu && node->mtu < host->mesh_mtu ? node->mtu : host->mesh_mtu;
}

/* The same for a packet that this host has routed. Kernel WireGuard pads it up to the MTU of that route, not of the mesh device. */
static __always_inline __u32 dp_padded_mtu(const struct dp_host *host, const struct dp_node *node)
{
	return dp_path_mtu(host, node) & (dp_mesh_l2 ? ~0u : ~(DP_MTU_STEP - 1));
}

/* Does a tunnel packet of this size exceed the measured path? A packet at an ingress hook has no route. */
static __always_inline int dp_is_oversized(const struct __sk_buff *skb, const struct dp_host *host,
					   const struct dp_node *node, __u32 bytes)
{
	return !dp_mesh_l2 && DP_RARE(bytes > dp_padded_mtu(host, node)) && node->mtu &&
	       (skb->ingress_ifindex != skb->ifindex || bytes > dp_path_mtu(host, node));
}

/* Asks the mesh device's hook to make a tunnel packet fit the path. */
static __always_inline void dp_note_size(struct __sk_buff *skb, const struct dp_host *host,
					 const struct dp_node *node, __u32 bytes)
{
	if (dp_is_oversized(skb, host, node, bytes))
		skb->tc_index = DP_NOTE_OVERSIZED;
}

/* The largest IP packet that will stand on the wire: this one, or one segment of a super-packet. */
static __always_inline __u32 dp_segment_bytes(const struct __sk_buff *skb, const struct dp_pkt *p)
{
	if (skb->gso_size)
		return p->l4_off - p->l3_off + p->l4_bytes + skb->gso_size;
	return p->l3_bytes;
}

static __always_inline __u16 dp_ip4_fold(__u64 sum)
{
	/* Adding a value to its own rotation leaves the folded sum, with the carry, in the upper half. */
	__u32 word = (sum + dp_rotl(sum, 32)) >> 32;

	return (__u16) ~((word + (word << 16 | word >> 16)) >> 16);
}

static __always_inline __u16 dp_ip4_csum(const struct iphdr *ip)
{
	const dp_word32 *word = (const dp_word32 *)ip;

	return dp_ip4_fold((__u64)word[0] + word[1] + word[2] + word[3] + word[4]);
}

/* The headers of one encapsulation, as they will stand. */
struct dp_outer4 {
	struct iphdr ip;
	struct dp_gre gre;
	__be32 seq_be;
};
struct dp_outer6 {
	struct ipv6hdr ip;
	struct dp_gre gre;
	__be32 seq_be;
};

/* total: bytes of the whole outer packet; a super-packet's may exceed the field, each of its segments gets its own. */
static __always_inline void dp_fill_outer4(struct dp_outer4 *h, __u32 total, const void *from,
					   const void *to, __u32 is_df, __u32 ecn)
{
	/* Whole words, summed up in registers: reading back what was stored in smaller parts stalls the processor. */
	__be32 first = bpf_htonl(0x45000000u | ecn << 16 | (total > 0xffff ? 0xffff : total));
	__be32 flags = is_df ? bpf_htonl(0x4000u) : 0,
	       third = bpf_htonl(DP_OUTER_TTL << 24 | DP_NH_GRE << 16);
	__be32 src = ((const dp_word32 *)from)[3], dst = ((const dp_word32 *)to)[3];
	dp_word32 *word = (dp_word32 *)&h->ip;

	word[0] = first;
	word[1] = flags;
	word[2] = third | (__u32)dp_ip4_fold((__u64)first + flags + third + src + dst) << 16;
	word[3] = src;
	word[4] = dst;
}

static __always_inline void dp_fill_outer6(struct dp_outer6 *h, __u32 total, const void *from,
					   const void *to, __u32 ecn)
{
	__u32 payload = total - sizeof(h->ip);
	dp_word32 *word = (dp_word32 *)&h->ip;

	word[0] = bpf_htonl(0x60000000u | ecn << 20);
	word[1] = bpf_htonl((payload > 0xffff ? 0xffff : payload) << 16 | DP_NH_GRE << 8 |
			    DP_OUTER_TTL);
	dp_addr_copy(&h->ip.saddr, from);
	dp_addr_copy(&h->ip.daddr, to);
}

static __always_inline void dp_fill_gre(struct dp_gre *g, __be16 proto_be, __u32 key, __u32 seq)
{
	g->flags_be = bpf_htons(DP_GRE_FLAG_KEY | (seq ? DP_GRE_FLAG_SEQ : 0));
	g->proto_be = proto_be;
	g->key_be = bpf_htonl(key);
}

static __always_inline int dp_put_outer4(struct __sk_buff *skb, const struct dp_wrap *wrap,
					 const struct dp_host *host, const __u8 *peer,
					 __be16 proto_be, __u32 is_df)
{
	struct dp_outer4 h = {};
	__u32 l2 = wrap->l2;

	dp_fill_outer4(&h, skb->len - l2, host->mesh_addr4, peer, is_df,
		       dp_ecn_at(skb, l2 + sizeof(h) - (wrap->seq ? 0 : DP_GRE_SEQ_BYTES)));
	dp_fill_gre(&h.gre, proto_be, wrap->key, wrap->seq);
	h.seq_be = bpf_htonl(wrap->seq);
	if (wrap->seq)
		return bpf_skb_store_bytes(skb, l2, &h, sizeof(h), BPF_F_RECOMPUTE_CSUM);
	return bpf_skb_store_bytes(skb, l2, &h, sizeof(h) - DP_GRE_SEQ_BYTES, BPF_F_RECOMPUTE_CSUM);
}

static __always_inline int dp_put_outer6(struct __sk_buff *skb, const struct dp_wrap *wrap,
					 const struct dp_host *host, const __u8 *peer,
					 __be16 proto_be)
{
	struct dp_outer6 h = {};
	__u32 l2 = wrap->l2;

	dp_fill_outer6(&h, skb->len - l2, host->mesh_addr6, peer,
		       dp_ecn_at(skb, l2 + sizeof(h) - (wrap->seq ? 0 : DP_GRE_SEQ_BYTES)));
	dp_fill_gre(&h.gre, proto_be, wrap->key, wrap->seq);
	h.seq_be = bpf_htonl(wrap->seq);
	if (wrap->seq)
		return bpf_skb_store_bytes(skb, l2, &h, sizeof(h), BPF_F_RECOMPUTE_CSUM);
	return bpf_skb_store_bytes(skb, l2, &h, sizeof(h) - DP_GRE_SEQ_BYTES, BPF_F_RECOMPUTE_CSUM);
}

/* Makes room in a packet that GRO has merged with its tunnel on. The kernel still takes it for a tunnel packet after dp_decap(), and
 * refuses the flags for a new tunnel. A change of the family would break the segmentation of TCP, so that fails. */
static __always_inline int dp_make_room_again(struct __sk_buff *skb, __u32 overhead,
					      __u32 is_outer4, __u32 l4_proto)
{
	const __s32 grow = sizeof(struct ipv6hdr) - sizeof(struct iphdr);
	__be16 outer_be = is_outer4 ? bpf_htons(ETH_P_IP) : bpf_htons(ETH_P_IPV6);

	if (skb->protocol == outer_be)
		return (int)bpf_skb_adjust_room(skb, (__s32)overhead, BPF_ADJ_ROOM_MAC,
						BPF_F_ADJ_ROOM_FIXED_GSO);
	return (skb->gso_size && l4_proto == IPPROTO_TCP) ||
	       bpf_skb_adjust_room(skb, (__s32)overhead + (is_outer4 ? grow : -grow),
				   BPF_ADJ_ROOM_MAC, BPF_F_ADJ_ROOM_FIXED_GSO) ||
	       bpf_skb_change_proto(skb, outer_be, 0);
}

/* Puts GRE around the IP packet that begins at wrap->l2, as *wrap says, and sets the mark that lets it out of the mesh device.
 * 0, or the reason to drop; after TOO_BIG the packet is as it was, else it may be changed.
 * stripped: the packet, if dp_tunnel_strip() has taken it out of a tunnel, otherwise 0. */
static __always_inline enum dp_reason dp_encap_as(struct __sk_buff *skb, const struct dp_wrap *wrap,
						  const struct dp_host *host,
						  const struct dp_pkt *stripped)
{
	__u64 flags = BPF_F_ADJ_ROOM_FIXED_GSO | BPF_F_ADJ_ROOM_ENCAP_L4_GRE |
		      (dp_mesh_l2 ? 0 : BPF_F_ADJ_ROOM_NO_CSUM_RESET);
	__u8 peer[16] __attribute__((aligned(8)));
	__u32 overhead, is_big, is_outer4;
	__be16 proto_be = (__be16)skb->protocol; /* making room changes it */
	struct dp_node *node = dp_node_get(wrap->node_idx);
	int rc;

	if (!node)
		return DP_R_NODE_NO_ADDR;
	dp_addr_copy(peer, node->addr);
	overhead = dp_overhead(host, peer, wrap->seq);
	if (!overhead)
		return DP_R_NODE_NO_ADDR;
	is_big = wrap->segment_bytes + overhead > host->mesh_mtu;
	if (is_big && dp_mesh_l2)
		return DP_R_TOO_BIG;
	if (!wrap->seq || wrap->key != DP_GRE_KEY_PING) {
		dp_mark(&node->has_sent);
		dp_note_size(skb, host, node, wrap->segment_bytes + overhead);
		dp_transit_sent(wrap->node_idx, wrap->key, wrap->segment_bytes);
	}
	is_outer4 = dp_addr_is_v4(peer);
	flags |= is_outer4 ? BPF_F_ADJ_ROOM_ENCAP_L3_IPV4 : BPF_F_ADJ_ROOM_ENCAP_L3_IPV6;
	if (!dp_mesh_l2 && !stripped && wrap->is_separated) {
		/* No helper can cut a merged packet that the kernel knows to be encapsulated. */
		rc = dp_make_room_again(skb, overhead, is_outer4, IPPROTO_UDP);
		skb->tc_index = DP_NOTE_MERGED;
	} else {
		rc = (int)bpf_skb_adjust_room(skb, (__s32)overhead, BPF_ADJ_ROOM_MAC, flags);
	}
	/* Some cards also mark a client's packet as a tunnel packet, for example on VXLAN's port. */
	if (DP_RARE(rc == -DP_EALREADY) && (stripped || !skb->gso_size))
		rc = dp_make_room_again(skb, overhead, is_outer4,
					stripped ? stripped->l4_proto : 0);
	if (!rc)
		rc = is_outer4 ? dp_put_outer4(skb, wrap, host, peer, proto_be, !is_big)
			       : dp_put_outer6(skb, wrap, host, peer, proto_be);
	if (rc)
		return DP_R_ENCAP_FAILED;
	skb->mark = host->gre_mark;
	return 0;
}

/* A priority tag is valid on one link only. The fast path leaves tagged frames alone. */
static __always_inline int dp_untag(struct __sk_buff *skb)
{
	return skb->vlan_present && bpf_skb_vlan_pop(skb);
}

/* Must the datagrams of this merged packet be separated? Each costs a copy of the whole packet, so IP fragments are preferred unless
 * the path is narrow. */
static __always_inline int dp_is_separated(struct __sk_buff *skb, const struct dp_work *w,
					   const struct dp_host *host)
{
	struct dp_node *node = dp_node_get(w->wrap.node_idx);

	return node && w->pkt.l4_proto == IPPROTO_UDP && dp_path_mtu(host, node) < host->mesh_mtu &&
	       w->wrap.segment_bytes + dp_overhead(host, node->addr, w->wrap.seq) > node->mtu &&
	       dp_csum_is_pending(skb, dp_csum_off(w->pkt.l4_off, IPPROTO_UDP));
}

/* The same as dp_encap_as(), by dp_work.wrap. */
/* Work: reads pkt; changes wrap. */
__noinline enum dp_reason dp_encap(struct __sk_buff *skb)
{
	struct dp_work *w = dp_work_get();
	struct dp_host *host = dp_host_get();

	if (!host || !w || dp_untag(skb))
		return DP_R_ENCAP_FAILED;
	w->wrap.is_separated = !dp_mesh_l2 && skb->gso_size && dp_is_separated(skb, w, host);
	return dp_encap_as(skb, &w->wrap, host, 0);
}

/* The same for a packet that has come out of a tunnel. */
/* Work: reads pkt, wrap. */
__noinline enum dp_reason dp_encap_again(struct __sk_buff *skb)
{
	struct dp_work *w = dp_work_get();
	struct dp_host *host = dp_host_get();

	return host && w ? dp_encap_as(skb, &w->wrap, host, &w->pkt) : DP_R_ENCAP_FAILED;
}

/* Verdict that sends an encapsulated packet out of the mesh device. */
static __always_inline int dp_send_mesh(const struct dp_host *host)
{
	if (dp_mesh_l2)
		return bpf_redirect_neigh(host->mesh_ifindex, 0, 0, 0);
	return bpf_redirect(host->mesh_ifindex, 0);
}

#define DP_ADJ_ROOM_DECAP_GRE (1ULL << 9) /* BPF_F_ADJ_ROOM_DECAP_L4_GRE */

/* Takes `strip` bytes of outer and GRE header off behind l2. IPv6 out of IPv4, and the reverse, go through
 * bpf_skb_change_proto, which makes the outer header one of the inner family: 6.1 has no flag for it. */
/* Work: none. */
__noinline int dp_decap(struct __sk_buff *skb, __u32 strip, __u32 outer_family, __u32 inner_family)
{
	const __u32 grow = sizeof(struct ipv6hdr) - sizeof(struct iphdr);

	if (outer_family == 4 && inner_family == 6) {
		if (bpf_skb_change_proto(skb, bpf_htons(ETH_P_IPV6), 0))
			return -1;
		strip += grow;
	} else if (outer_family == 6 && inner_family == 4) {
		if (bpf_skb_change_proto(skb, bpf_htons(ETH_P_IP), 0))
			return -1;
		strip -= grow;
	}
	/* A merged packet that keeps its GRE mark loses the uplink's segmentation offload. A kernel without the flag changes nothing. */
	if (skb->gso_size && !bpf_skb_adjust_room(skb, -(__s32)strip, BPF_ADJ_ROOM_MAC,
						  BPF_F_ADJ_ROOM_FIXED_GSO | DP_ADJ_ROOM_DECAP_GRE))
		return 0;
	return bpf_skb_adjust_room(skb, -(__s32)strip, BPF_ADJ_ROOM_MAC, BPF_F_ADJ_ROOM_FIXED_GSO);
}

/* Strips the tunnel and makes the offsets in dp_work.pkt (and .embed) those of the bare packet. */
/* Work: reads path, tunnel; changes embed, pkt. */
__noinline int dp_tunnel_strip(struct __sk_buff *skb)
{
	struct dp_work *w = dp_work_get();
	__u32 strip;

	if (!w || dp_untag(skb))
		return -1;
	if (!w->tunnel.outer_family)
		return 0;
	strip = w->tunnel.inner_off - w->path.l2;
	if (dp_decap(skb, strip, w->tunnel.outer_family, w->pkt.family))
		return -1;
	w->pkt.l3_off -= strip;
	w->pkt.l4_off -= strip;
	w->embed.l3_off -= strip;
	w->embed.l4_off -= strip;
	return 0;
}

/* Gives the packet at l2 an Ethernet header (a new one if l2 is 0); the destination is zero: the kernel fills it in, or
 * with is_uplink it is the uplink's own. */
/* Work: none. */
__noinline int dp_put_eth(struct __sk_buff *skb, __u32 l2, __u32 family, __u32 is_uplink)
{
	struct dp_host *host = dp_host_get();
	struct ethhdr eth = {};

	eth.h_proto = family == 4 ? bpf_htons(ETH_P_IP) : bpf_htons(ETH_P_IPV6);
	if (is_uplink && host)
		__builtin_memcpy(eth.h_dest, host->uplink_mac, sizeof(eth.h_dest));
	if (!l2 && bpf_skb_change_head(skb, DP_ETH_BYTES, 0))
		return -1;
	return bpf_skb_store_bytes(skb, 0, &eth, sizeof(eth), 0);
}

#endif
