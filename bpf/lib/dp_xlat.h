/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/lib/dp_xlat.h - sends a packet into the mesh without a tunnel header, so that WireGuard can segment and merge it.
 *
 * One IPv6 header replaces the packet's IP header (bpf/abi/dp_xlat_abi.h). Every packet that qualifies is translated, because
 * the receiver merges each format separately, and would reorder a flow that alternates. The size limits are those of GRE, so a
 * flow can change its format at any packet.
 */
#ifndef DP_XLAT_H
#define DP_XLAT_H

#include <linux/pkt_cls.h>

#include "bpf/abi/dp_xlat_abi.h"
#include "bpf/lib/dp_encap.h"
#include "bpf/lib/dp_csum.h"
#include "bpf/lib/dp_site.h"

#define DP_XLAT_GROWTH 20u			     /* bytes that an IPv4 packet gains */
#define DP_XLAT_BYTES_MAX (0xffffu - DP_XLAT_GROWTH) /* wireguard-go reads at most 65,535 */

struct dp_xlat_addr {
	__be64 head_be; /* the node's prefix, and 24 bits: the token in the source, flags in the destination */
	__be32 carried_be[2]; /* half of an IPv6 client's address, or zero and an IPv4 address */
};

struct dp_xlat_header {
	__be32 class_label_be;
	__be16 payload_bytes_be;
	__u8 l4_proto, hop_limit;
	struct dp_xlat_addr src, dst;
};
DP_ASSERT_SIZE(struct dp_xlat_header, sizeof(struct ipv6hdr));

static __always_inline __u32 dp_xlat_tag(const __u8 *mesh_addr)
{
	return bpf_ntohl(*(const dp_word32 *)(mesh_addr + DP_XLAT_TAG_AT));
}

static __always_inline __u32 dp_xlat_own_tag(const struct dp_host *host, const struct dp_node *peer)
{
	return dp_xlat_tag(dp_addr_is_v4(peer->addr) ? host->mesh_addr4 : host->mesh_addr6);
}

static __always_inline __be64 dp_xlat_head(__u32 tag, __u32 bits)
{
	return bpf_cpu_to_be64((__u64)DP_XLAT_BYTE << 56 | (__u64)tag << 24 | bits);
}

static __always_inline __u32 dp_xlat_bits(__be64 head_be)
{
	return bpf_be64_to_cpu(head_be) & 0xffffff;
}

static __always_inline __u32 dp_xlat_tag_in(__be64 head_be)
{
	return (__u32)(bpf_be64_to_cpu(head_be) >> 24);
}

/* The index of the node that has this prefix, or 0. */
static __always_inline __u32 dp_xlat_node(__be64 head_be)
{
	struct dp_transit *t = dp_transit_get();
	__u32 tag = dp_xlat_tag_in(head_be), node_idx = t ? t->node_by_tag[DP_XLAT_SLOT(tag)] : 0;
	struct dp_node *node = dp_node_get(node_idx);

	return node && dp_xlat_tag(node->addr) == tag ? node_idx : 0;
}

/* Is the packet on the mesh device a translated one? If so, *h is its header. */
static __always_inline int dp_xlat_read(struct __sk_buff *skb, struct dp_xlat_header *h)
{
	return skb->protocol == bpf_htons(ETH_P_IPV6) &&
	       !bpf_skb_load_bytes(skb, dp_mesh_l2, h, sizeof(*h)) &&
	       *(__u8 *)&h->src == DP_XLAT_BYTE && *(__u8 *)&h->dst == DP_XLAT_BYTE;
}

/* The token of a translated packet on the mesh device, or -1 for any other packet. */
/* Work: none. */
__noinline int dp_xlat_token(struct __sk_buff *skb)
{
	struct dp_xlat_header h;

	return dp_xlat_read(skb, &h) ? (int)dp_xlat_bits(h.src.head_be) : -1;
}

static __always_inline __u64 dp_xlat_sum(const void *addrs, __u32 is_old)
{
	return dp_sum16(addrs, is_old) + dp_sum16(addrs + 16, is_old);
}

/* Adds the change of the addresses to the checksum behind an IPv6 header. A wrong checksum stays wrong. */
static __always_inline long dp_xlat_resum(struct __sk_buff *skb, __u32 l2, __u32 l4_proto,
					  __u64 change)
{
	return bpf_l4_csum_replace(
		skb, dp_csum_off(l2 + sizeof(struct ipv6hdr), l4_proto), 0, dp_sum_fold32(change),
		BPF_F_PSEUDO_HDR | (l4_proto == IPPROTO_UDP ? BPF_F_MARK_MANGLED_0 : 0));
}

/* Replaces the IP header at l2. old_sum: the negated sum of its addresses. 0, or it has failed. */
static __always_inline int dp_xlat_put(struct __sk_buff *skb, __u32 l2,
				       const struct dp_xlat_header *h, __u64 old_sum)
{
	return (skb->protocol == bpf_htons(ETH_P_IP) &&
		bpf_skb_change_proto(skb, bpf_htons(ETH_P_IPV6), 0)) ||
	       bpf_skb_store_bytes(skb, l2, h, sizeof(*h), BPF_F_RECOMPUTE_CSUM) ||
	       dp_xlat_resum(skb, l2, h->l4_proto, old_sum + dp_xlat_sum(&h->src, 0));
}

/* IPv6 has no datagrams without a checksum. */
static __always_inline int dp_xlat_takes(__u32 l4_proto, const struct udphdr *udp)
{
	return l4_proto == IPPROTO_TCP || (l4_proto == IPPROTO_UDP && udp->check);
}

/* Completes *h from an IPv4 packet of so many bytes. Returns the negated sum of its addresses, or 0: it needs GRE. */
static __always_inline __u64 dp_xlat_from4(const struct iphdr *ip, const void *end, __u32 bytes,
					   struct dp_xlat_header *h)
{
	const struct udphdr *udp = (const void *)(ip + 1);

	/* The receiver computes a new header checksum, which would hide damage. */
	if ((const void *)(udp + 1) > end || ip->ihl != 5 || (ip->frag_off & ~bpf_htons(0x4000)) ||
	    bpf_ntohs(ip->tot_len) != bytes || !dp_xlat_takes(ip->protocol, udp) || dp_ip4_csum(ip))
		return 0;
	h->class_label_be = bpf_htonl(0x60000000u | ip->tos << 20);
	h->payload_bytes_be = bpf_htons(bytes - sizeof(*ip));
	h->l4_proto = ip->protocol;
	h->hop_limit = ip->ttl;
	h->src.carried_be[1] = ip->saddr;
	h->dst.carried_be[1] = ip->daddr;
	if (ip->frag_off)
		h->dst.head_be |= bpf_cpu_to_be64(DP_XLAT_DF);
	return (__u64)~ip->saddr + ~ip->daddr;
}

/* The same for IPv6. There is room only for a hash of the VIP, so no other VIP may have its slot. */
static __always_inline __u64 dp_xlat_from6(const struct ipv6hdr *ip, const void *end, __u32 bytes,
					   struct dp_xlat_header *h)
{
	const struct udphdr *udp = (const void *)(ip + 1);
	const void *client = &ip->saddr, *vip = &ip->daddr;
	struct dp_vip *known;

	if ((const void *)(udp + 1) > end || bpf_ntohs(ip->payload_len) + sizeof(*ip) != bytes ||
	    !dp_xlat_takes(ip->nexthdr, udp))
		return 0;
	if (h->dst.head_be & bpf_cpu_to_be64(DP_XLAT_REPLY)) {
		client = &ip->daddr;
		vip = &ip->saddr;
	}
	known = dp_vip_get(dp_vip_in_slot(dp_vip_slot(vip)));
	if (!known || !dp_addr_same(known->addr, vip))
		return 0;
	*(dp_alias64 *)h = dp_word64(ip);
	*(dp_alias64 *)h->src.carried_be = dp_word64(client);
	*(dp_alias64 *)h->dst.carried_be = dp_word64(client + 8);
	h->dst.head_be |= bpf_cpu_to_be64(DP_XLAT_IPV6 | DP_XLAT_VIP(vip));
	return dp_xlat_sum(&ip->saddr, 1);
}

#define DP_XLAT_HEADROOM 148 /* for the longer IP header, and for all that WireGuard adds */

/* A backend's datagram has little room in front. One copy here spares one for the IPv6 header and another in WireGuard. */
static __always_inline int dp_xlat_make_headroom(struct __sk_buff *skb)
{
	const __u64 flags = BPF_F_ADJ_ROOM_NO_CSUM_RESET;

	return !bpf_skb_adjust_room(skb, DP_XLAT_HEADROOM, BPF_ADJ_ROOM_MAC, flags) &&
	       bpf_skb_adjust_room(skb, -DP_XLAT_HEADROOM, BPF_ADJ_ROOM_MAC, flags);
}

/* Translates the IP packet at l2, given the heads of its new addresses. 1: done. 0: it needs GRE, and is unchanged. -1: failed. */
/* Work: none. */
__noinline int dp_xlat(struct __sk_buff *skb, __u32 l2, __be64 src_be, __be64 dst_be)
{
	void *at = dp_packet_at((void *)(long)skb->data, l2), *end = (void *)(long)skb->data_end;
	struct dp_xlat_header h = {.src.head_be = src_be, .dst.head_be = dst_be};
	__u32 bytes = skb->len - l2, hash = skb->hash;
	__u64 old_sum;

	if (bytes > DP_XLAT_BYTES_MAX || skb->vlan_present)
		return 0;
	old_sum = skb->protocol == bpf_htons(ETH_P_IP) ? dp_xlat_from4(at, end, bytes, &h)
						       : dp_xlat_from6(at, end, bytes, &h);
	if (!old_sum)
		return 0;
	if ((dp_xlat_bits(h.dst.head_be) & (DP_XLAT_REPLY | DP_XLAT_IPV6)) == DP_XLAT_REPLY &&
	    h.l4_proto == IPPROTO_UDP && l2 && !skb->gso_size && dp_xlat_make_headroom(skb))
		return -1;
	if (dp_xlat_put(skb, l2, &h, old_sum))
		return -1;
	/* The change of family cleared the flow's hash. WireGuard would compute it again for each segment. */
	if (hash)
		bpf_set_hash(skb, hash);
	return 1;
}

/* Sends the packet that *wrap describes, if it can go without GRE. How the program ends, or DP_GO: the packet is unchanged. */
static __always_inline enum dp_step dp_xlat_send(struct __sk_buff *skb, const struct dp_wrap *wrap,
						 const struct dp_host *host, struct dp_node *node,
						 __u32 l4_proto, __u32 reason)
{
	struct dp_transit_peer *peer = dp_transit_peer(wrap->node_idx);
	__u32 flags = DP_GRE_KEY_FLAGS(wrap->key), bytes;
	int rc;

	if (!peer || bpf_jiffies64() >= peer->xlat_until_ticks || wrap->seq ||
	    DP_BYPASS_RELAY(peer->bypass) || (flags & ~DP_GRE_F_REPLY) ||
	    (peer->is_tcp_only && l4_proto != IPPROTO_TCP) ||
	    (dp_has_site && dp_l2_of(wrap->node_idx, node)))
		return DP_GO;
	bytes = wrap->segment_bytes + dp_overhead(host, node->addr, 0);
	if (bytes > host->mesh_mtu || dp_is_oversized(skb, host, node, bytes))
		return DP_GO;
	rc = dp_xlat(skb, wrap->l2,
		     dp_xlat_head(dp_xlat_own_tag(host, node), DP_GRE_KEY_TOKEN(wrap->key)),
		     dp_xlat_head(dp_xlat_tag(node->addr), flags ? DP_XLAT_REPLY : 0));
	if (rc <= 0)
		return rc ? DP_STOP(DP_R_ENCAP_FAILED, TC_ACT_SHOT) : DP_GO;
	dp_mark(&node->has_sent);
	dp_lanes_mark(&peer->tunnel.tried,
		      DP_LANE_OF_TOKEN(wrap->key) | DP_LANE_OF_SIZE(wrap->segment_bytes));
	return DP_STOP(reason, dp_send_marked(skb, host));
}

/* Sends a request or reply as dp_work.wrap says, in either format. After TOO_BIG, the packet is unchanged. */
/* Work: reads path, pkt, tunnel, wrap; changes bytes. */
__noinline enum dp_end dp_tunnel_send(struct __sk_buff *skb, struct dp_work *w, __u32 reason)
{
	struct dp_host *host = dp_host_get();
	struct dp_node *node = w ? dp_node_get(w->wrap.node_idx) : 0;
	enum dp_step out = DP_GO;
	enum dp_reason rc;

	if (host && node)
		out = dp_xlat_send(skb, &w->wrap, host, node, w->pkt.l4_proto, reason);
	if (out != DP_GO)
		return dp_end_of(out);
	rc = dp_encap(skb, w, DP_BARE);
	return rc ? DP_OUT(rc, TC_ACT_SHOT) : DP_OUT(reason, dp_send_wrapped(skb, w));
}

/* Sends edged's ping in dp_work.pkt as an offer to that node. */
/* Work: reads pkt. */
__noinline enum dp_step dp_xlat_offer(struct __sk_buff *skb, struct dp_work *w, __u32 node_idx,
				      __u32 is_agreed)
{
	struct dp_xlat_header h = {.class_label_be = bpf_htonl(0x60000000u),
				   .l4_proto = IPPROTO_UDP,
				   .hop_limit = DP_OUTER_TTL};
	__u32 flags = DP_XLAT_OFFER | (is_agreed ? DP_XLAT_AGREED : 0);
	struct dp_node *node = dp_node_get(node_idx);
	struct dp_host *host = dp_host_get();

	if (!node || !host || !w ||
	    dp_xlat_node(dp_xlat_head(dp_xlat_tag(node->addr), 0)) != node_idx)
		return DP_STOP(DP_R_PING_STRAY, TC_ACT_SHOT);
	if (host->flags & DP_HOST_UNMERGED)
		flags |= DP_XLAT_TCP_ONLY;
	h.payload_bytes_be = bpf_htons(skb->len - w->pkt.l4_off);
	h.src.head_be = dp_xlat_head(dp_xlat_own_tag(host, node), 0);
	h.dst.head_be = dp_xlat_head(dp_xlat_tag(node->addr), flags);
	if (dp_xlat_put(skb, dp_mesh_l2, &h, dp_sum16(w->pkt.src, 1) + dp_sum16(w->pkt.dst, 1)))
		return DP_STOP(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	return DP_STOP(DP_R_PING_SENT, dp_send_marked(skb, host));
}

#endif
