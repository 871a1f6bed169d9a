/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/edge/dp_segment.h - layer 2 mode: answers ARP requests and neighbour solicitations for the VIPs that this edge holds, and
 * notes other machines that claim them. docs/design/layer2.md describes the whole. */
#ifndef DP_SEGMENT_H
#define DP_SEGMENT_H

#include <linux/if_packet.h>

#include "bpf/abi/dp_segment_abi.h"
#include "bpf/lib/dp_work.h"

#define DP_ND_UNITS_MAX 8 /* of options, 8 bytes each; only SEND (RFC 3971) needs more */

/* 1: the node is in layer 2 mode. Set before loading; otherwise the verifier removes this code. */
const volatile __u32 dp_has_segment = 0;

/* VIP -> whether and where this edge answers for it. Writers edgefwd and TC. Full: edgefwd refuses the VIP. */
DP_SPARSE_MAP(dp_segment, struct dp_addr_key, struct dp_segment_vip, DP_SEGMENT_VIPS_MAX);

/* A neighbour confirms its cache entry with a solicitation to the VIP itself. XDP must leave that packet to TC. */
static __always_inline int dp_segment_is_for_tc(void *data, void *end)
{
	struct ethhdr *eth = data;
	struct dp_nd *nd = (void *)(eth + 1);

	return dp_has_segment && (void *)nd + offsetof(struct dp_nd, code) <= end &&
	       eth->h_proto == bpf_htons(ETH_P_IPV6) && nd->next_header == IPPROTO_ICMPV6 &&
	       nd->type == DP_ND_SOLICIT && nd->hop_limit == DP_ND_HOP_LIMIT;
}

static __always_inline struct dp_segment_vip *dp_segment_find(const struct __sk_buff *skb,
							      const struct dp_addr_key *key)
{
	struct dp_segment_vip *v = bpf_map_lookup_elem(&dp_segment, key);

	return v && v->ifindex == skb->ifindex ? v : 0;
}

static __always_inline struct dp_segment_vip *dp_segment_find4(const struct __sk_buff *skb,
							       const __u8 addr[4])
{
	struct dp_addr_key key __attribute__((aligned(8))) = {.addr = {[10] = 0xff, [11] = 0xff}};

	__builtin_memcpy(key.addr + 12, addr, 4);
	return dp_segment_find(skb, &key);
}

static __always_inline int dp_segment_is_unattended(void)
{
	__u64 now_s = bpf_ktime_get_ns() / 1000000000ull;
	struct dp_beat *beat = dp_array_at(&dp_beat, 0);

	return !beat || now_s >= beat->edged_s + DP_SEGMENT_SILENT_S ||
	       now_s >= beat->edgefwd_s + DP_SEGMENT_SILENT_S;
}

/* The machine with this MAC says that it has the VIP. If both daemons run, they decide what follows. Otherwise this edge
 * gives way to an announcement, which every new holder sends. An answer to a probe may come from a proxy. */
static __always_inline void dp_segment_claimed(struct dp_segment_vip *v, const __u8 mac[6],
					       int is_announcement)
{
	__u8 differs = 0;

	for (int i = 0; i < 6; i++)
		differs |= v->mac[i] ^ mac[i];
	if (!differs) /* a switch has reflected this edge's own announcement */
		return;
	__builtin_memcpy(v->other_mac, mac, 6);
	v->claims++;
	if (is_announcement && dp_segment_is_unattended())
		v->is_answering = 0;
}

/* Replaces the packet by the answer, and sends it back to the asker. */
static __always_inline enum dp_step dp_segment_answer(struct __sk_buff *skb, struct ethhdr *eth,
						      const struct dp_segment_vip *v,
						      const void *answer, __u32 bytes)
{
	__builtin_memcpy(eth->h_dest, eth->h_source, 6);
	__builtin_memcpy(eth->h_source, v->mac, 6);
	if (bpf_skb_change_tail(skb, sizeof(*eth) + bytes, 0) ||
	    bpf_skb_store_bytes(skb, 0, eth, sizeof(*eth), 0) ||
	    bpf_skb_store_bytes(skb, sizeof(*eth), answer, bytes, 0))
		return DP_STOP(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	return DP_STOP(DP_R_NEIGHBOUR_ANSWERED, bpf_redirect(skb->ifindex, 0));
}

static __always_inline enum dp_step dp_segment_arp(struct __sk_buff *skb, struct ethhdr *eth)
{
	struct dp_arp arp __attribute__((aligned(8)));
	struct dp_segment_vip *v;
	__u8 vip[4];

	if (bpf_skb_load_bytes(skb, sizeof(*eth), &arp, sizeof(arp)) ||
	    arp.hardware_be != bpf_htons(DP_ARP_ETHERNET) ||
	    arp.protocol_be != bpf_htons(ETH_P_IP) || arp.hardware_bytes != 6 ||
	    arp.protocol_bytes != 4)
		return DP_GO;
	v = dp_segment_find4(skb, arp.sender);
	if (v) {
		dp_segment_claimed(v, arp.sender_mac, v == dp_segment_find4(skb, arp.target));
		return DP_GO; /* two holders must not answer each other's announcements */
	}
	v = dp_segment_find4(skb, arp.target);
	if (!v || !v->is_answering || arp.operation_be != bpf_htons(DP_ARP_REQUEST))
		return DP_GO;
	arp.operation_be = bpf_htons(DP_ARP_REPLY);
	__builtin_memcpy(eth->h_source, arp.sender_mac, 6);
	__builtin_memcpy(vip, arp.target, 4);
	__builtin_memcpy(arp.target_mac, arp.sender_mac, 6);
	__builtin_memcpy(arp.target, arp.sender, 4);
	__builtin_memcpy(arp.sender_mac, v->mac, 6);
	__builtin_memcpy(arp.sender, vip, 4);
	return dp_segment_answer(skb, eth, v, &arp, sizeof(arp));
}

/* The checks of RFC 4861, 7.1. With more than DP_ND_UNITS_MAX, the later options and the checksum are not checked.
 * If an option names the sender's MAC address, that address replaces `mac`. */
static __always_inline int dp_nd_is_valid(struct __sk_buff *skb, struct dp_nd *nd, __u8 mac[6])
{
	__u32 end = ETH_HLEN + offsetof(struct dp_nd, type) + bpf_ntohs(nd->payload_bytes_be);
	__u32 at = ETH_HLEN + offsetof(struct dp_nd, option), next = at;
	__u32 sum = bpf_csum_diff(0, 0, (__be32 *)nd->src,
				  offsetof(struct dp_nd, option) - offsetof(struct dp_nd, src),
				  nd->payload_bytes_be + bpf_htons(IPPROTO_ICMPV6));
	int is_dad = dp_addr_is_zero(nd->src), is_multicast = nd->dst[0] == 0xff;

	if (nd->src[0] == 0xff || (is_dad && (!is_multicast || nd->dst[12] != 0xff)) ||
	    (nd->type == DP_ND_ADVERT && is_multicast && (nd->flags & DP_ND_SOLICITED)))
		return 0;
	for (int i = 0; i < DP_ND_UNITS_MAX && at < end; i++, at += 8) {
		if (bpf_skb_load_bytes(skb, at, &nd->option, 8))
			return 0;
		sum = bpf_csum_diff(0, 0, (__be32 *)&nd->option, 8, sum);
		if (at != next)
			continue;
		if (!nd->option_units || (is_dad && nd->option == DP_ND_SOURCE_MAC))
			return 0;
		if (nd->option == (nd->type == DP_ND_SOLICIT ? DP_ND_SOURCE_MAC : DP_ND_TARGET_MAC))
			__builtin_memcpy(mac, nd->mac, 6);
		next += 8 * nd->option_units;
	}
	return at < end || (next == end && sum % 0xffff == 0);
}

static __always_inline enum dp_step dp_segment_nd(struct __sk_buff *skb, struct ethhdr *eth)
{
	struct dp_nd nd __attribute__((aligned(8))) = {};
	struct dp_segment_vip *v;

	if (bpf_skb_load_bytes(skb, sizeof(*eth), &nd, offsetof(struct dp_nd, option)) ||
	    nd.next_header != IPPROTO_ICMPV6 || nd.hop_limit != DP_ND_HOP_LIMIT || nd.code ||
	    (nd.type != DP_ND_SOLICIT && nd.type != DP_ND_ADVERT) || dp_addr_is_v4(nd.target))
		return DP_GO;
	v = dp_segment_find(skb, (struct dp_addr_key *)nd.target);
	if (!v || !dp_nd_is_valid(skb, &nd, eth->h_source))
		return DP_GO;
	/* A proxy clears the override flag, so that the holder's answer wins (RFC 4861, 7.2.8). */
	if (nd.type == DP_ND_ADVERT && (nd.flags & DP_ND_OVERRIDE))
		dp_segment_claimed(v, eth->h_source, !(nd.flags & DP_ND_SOLICITED));
	if (!v->is_answering || nd.type != DP_ND_SOLICIT)
		return DP_GO;
	nd.type = DP_ND_ADVERT;
	nd.flags = DP_ND_SOLICITED | DP_ND_OVERRIDE;
	dp_addr_copy(nd.dst, nd.src);
	/* Duplicate address detection has no source address, and is answered to all nodes (RFC 4861, 7.2.4). */
	if (dp_addr_is_zero(nd.src)) {
		nd.flags = DP_ND_OVERRIDE;
		nd.dst[0] = 0xff;
		nd.dst[1] = 2;
		nd.dst[15] = 1;
		__builtin_memset(eth->h_source, 0, 6);
		eth->h_source[0] = eth->h_source[1] = 0x33;
		eth->h_source[5] = 1;
	}
	dp_addr_copy(nd.src, nd.target);
	__builtin_memcpy(nd.mac, v->mac, 6);
	nd.option = DP_ND_TARGET_MAC;
	dp_nd_finish(&nd);
	return dp_segment_answer(skb, eth, v, &nd, sizeof(nd));
}

/* For every packet from a public interface: DP_GO, or how the program ends. */
/* Work: none. */
__noinline enum dp_step dp_segment_in(struct __sk_buff *skb)
{
	struct ethhdr eth __attribute__((aligned(8)));
	__u32 is_arp = skb->protocol == bpf_htons(ETH_P_ARP);

	if ((!is_arp && skb->protocol != bpf_htons(ETH_P_IPV6)) ||
	    (skb->vlan_present && (skb->vlan_tci & 0xfff)) || skb->pkt_type == PACKET_OTHERHOST ||
	    bpf_skb_load_bytes(skb, 0, &eth, sizeof(eth)))
		return DP_GO;
	return is_arp ? dp_segment_arp(skb, &eth) : dp_segment_nd(skb, &eth);
}

#endif
