/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/prog/dp_bypass.h - sends GRE packets around a broken tunnel, through the relay that edged has found (edge/prober/bypass.h).
 *
 * WireGuard accepts only a peer's own addresses, so each leg has the addresses of its two ends. The number of the node at the far
 * end replaces the TTL and three bytes of the GRE header, and the packet keeps its size. The receiver restores the packet before
 * anything else reads it. A packet on its second leg is never relayed again.
 * This code runs only on a mesh device without link headers.
 */
#ifndef DP_BYPASS_H
#define DP_BYPASS_H

#include "bpf/prog/dp_parts.h"
#include "bpf/worker/dp_relay.h"

/* The first word of the GRE header. */
#define DP_BYPASS                                                                                  \
	0x40000000u /* the routing flag, which also keeps kernels from merging the packet */
#define DP_BYPASS_SEQ (DP_GRE_FLAG_SEQ << 16)
#define DP_BYPASS_SECOND_LEG 0x04000000u
#define DP_BYPASS_PART 0x02000000u
#define DP_BYPASS_IPV6 0x01000000u
#define DP_BYPASS_NUM 0x00ffffffu /* the TTL has the number's highest byte */

struct dp_gre_start {
	__be32 word_be, key_be;
};

static __always_inline __u32 dp_bypass_flags(__u32 gre_word)
{
	if (gre_word == DP_PART_GRE)
		return DP_BYPASS | DP_BYPASS_PART;
	return DP_BYPASS | (gre_word & DP_BYPASS_SEQ) |
	       ((__u16)gre_word == ETH_P_IPV6 ? DP_BYPASS_IPV6 : 0);
}

static __always_inline __u32 dp_bypass_gre_word(__u32 flags)
{
	if (flags & DP_BYPASS_PART)
		return DP_PART_GRE;
	return DP_GRE_FLAG_KEY << 16 | (flags & DP_BYPASS_SEQ) |
	       (flags & DP_BYPASS_IPV6 ? ETH_P_IPV6 : ETH_P_IP);
}

static __always_inline int dp_bypass_is_ping(__u32 flags, __be32 key_be)
{
	return (flags & (DP_BYPASS_SEQ | DP_BYPASS_PART)) == DP_BYPASS_SEQ &&
	       (key_be == bpf_htonl(DP_GRE_KEY_PING) || key_be == bpf_htonl(DP_GRE_KEY_PING_BACK));
}

/* Addresses the packet to or from a node, and replaces its TTL and the first word of GRE. 0, or it has failed. */
/* Work: changes bytes. */
__noinline int dp_bypass_rewrite(struct __sk_buff *skb, __u32 node_idx, __u32 is_to, __u32 word,
				 __u32 ttl)
{
	struct dp_node *node = dp_node_other(node_idx);
	struct dp_host *host = dp_host_get();
	struct dp_work *w = dp_work_get();
	__u32 bytes = dp_outer_bytes(skb);

	if (!node || !host || !w || dp_overhead(host, node->addr, 0) != bytes + DP_GRE_BYTES ||
	    bpf_skb_load_bytes(skb, 0, w->bytes, bytes))
		return -1;
	if (bytes == sizeof(struct iphdr)) {
		struct iphdr *ip = (void *)w->bytes;
		__be32 own_be = ((dp_word32 *)host->mesh_addr4)[3];
		__be32 other_be = ((dp_word32 *)node->addr)[3];

		ip->saddr = is_to ? own_be : other_be;
		ip->daddr = is_to ? other_be : own_be;
		ip->ttl = ttl;
		ip->check = 0;
		ip->check = dp_ip4_csum(ip);
	} else {
		struct ipv6hdr *ip = (void *)w->bytes;

		dp_addr_copy(is_to ? &ip->saddr : &ip->daddr, host->mesh_addr6);
		dp_addr_copy(is_to ? &ip->daddr : &ip->saddr, node->addr);
		ip->hop_limit = ttl;
	}
	*(dp_word32 *)((__u8 *)w->bytes + bytes) = bpf_htonl(word);
	return dp_store(skb, 0, w->bytes, bytes + sizeof(word));
}

static __always_inline int dp_bypass_leg(struct __sk_buff *skb, __u32 to_idx, __u32 far_idx,
					 __u32 flags)
{
	struct dp_node *far = far_idx == to_idx ? 0 : dp_node_get(far_idx);

	return !far || dp_bypass_rewrite(skb, to_idx, 1, flags | (far->node_num & DP_BYPASS_NUM),
					 far->node_num >> 24);
}

/* The relay through which traffic reaches a node, or 0. */
static __always_inline __u32 dp_bypass_relay(__u32 node_idx)
{
	struct dp_transit_peer *peer = dp_transit_peer(node_idx);

	return peer ? DP_BYPASS_RELAY(peer->bypass) : 0;
}

/* Addresses a GRE packet for a node to a relay. A ping measures one particular way, so it changes only with `takes_ping`.
 * 0, or it has failed. */
/* Work: changes bytes. */
__noinline int dp_bypass_out(struct __sk_buff *skb, __u32 node_idx, __u32 relay_idx,
			     __u32 takes_ping)
{
	struct dp_gre_start gre;
	__u32 flags;

	if (dp_mesh_l2 || bpf_skb_load_bytes(skb, dp_outer_bytes(skb), &gre, sizeof(gre)))
		return -1;
	flags = dp_bypass_flags(bpf_ntohl(gre.word_be));
	if (dp_bypass_gre_word(flags) != bpf_ntohl(gre.word_be) ||
	    (dp_bypass_is_ping(flags, gre.key_be) && !takes_ping))
		return 0;
	return dp_bypass_leg(skb, relay_idx, node_idx, flags);
}

/* Another node may speak for the sender only while this node doubts its own tunnel. The mark makes edged test that tunnel.
 * Pings need the same admission, so the sender uses no bypass that would lose its traffic. */
static __always_inline int dp_bypass_admits(__u32 sender_idx)
{
	struct dp_transit_peer *peer = dp_transit_peer(sender_idx);

	if (peer && (peer->bypass & DP_BYPASS_ADMITTED))
		return 1;
	dp_mark_heard(sender_idx);
	return 0;
}

/* dp_work.pkt is GRE to this node. DP_GO: it came directly, or is restored. Otherwise how the program ends. */
/* Work: changes bytes, path, pkt. */
__noinline enum dp_step dp_bypass_in(struct __sk_buff *skb)
{
	const enum dp_step refused = DP_STOP(DP_R_GRE_UNKNOWN_PEER, TC_ACT_SHOT);
	__u32 off = dp_outer_bytes(skb), word, far_idx, *from_idx;
	struct dp_gre_start gre;
	struct dp_host *host;
	struct dp_node *far;
	struct dp_work *w;
	__u8 ttl;

	if (bpf_skb_load_bytes(skb, off, &gre, sizeof(gre)) ||
	    (gre.word_be & bpf_htonl(DP_BYPASS | DP_GRE_FLAG_KEY << 16)) != bpf_htonl(DP_BYPASS))
		return DP_GO;
	host = dp_host_get();
	w = dp_work_get();
	if (!host || !w || w->pkt.frag || w->pkt.l4_off != off ||
	    bpf_skb_load_bytes(skb,
			       w->pkt.family == 4 ? offsetof(struct iphdr, ttl)
						  : offsetof(struct ipv6hdr, hop_limit),
			       &ttl, sizeof(ttl)))
		return DP_GO;
	word = bpf_ntohl(gre.word_be);
	far_idx = dp_num_find((__u32)ttl << 24 | (word & DP_BYPASS_NUM));
	far = dp_node_other(far_idx);
	from_idx = dp_known_get(w->pkt.src);
	if (!far || !from_idx)
		return refused;
	if (!(word & DP_BYPASS_SECOND_LEG))
		return dp_bypass_leg(skb, far_idx, *from_idx,
				     (word & ~DP_BYPASS_NUM) | DP_BYPASS_SECOND_LEG)
			       ? refused
			       : DP_STOP(DP_R_MESH_RELAYED, dp_send_marked(skb, host));
	if (!dp_bypass_admits(far_idx) ||
	    dp_bypass_rewrite(skb, far_idx, 0, dp_bypass_gre_word(word), DP_OUTER_TTL))
		return refused;
	w->path.relay_idx = *from_idx;
	dp_addr_copy(w->pkt.src, far->addr);
	return DP_GO;
}

#endif
