/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/prog/dp_invite.h - confines the tunnel of a join token to the join service.
 *
 * A token is a WireGuard peer on the mesh device, and WireGuard lets that peer send only from the token's address. The check
 * depends on the form of that address and on no state of edged, so it also holds while edged is stopped.
 */
#ifndef DP_INVITE_H
#define DP_INVITE_H

#include "bpf/abi/dp_invite_abi.h"
#include "bpf/lib/dp_encap.h"
#include "bpf/lib/dp_lookup.h"
#include "bpf/lib/dp_work.h"

/* The gossip port in host order, set before loading. 0: this node cannot create tokens. */
const volatile __u32 dp_invite_port = 0;

struct dp_invite_udp {
	__be16 sport_be, dport_be, udp_bytes_be, csum_be;
	__u8 seal_version, kind;
};

struct dp_invite_head4 {
	struct iphdr ip;
	struct dp_invite_udp udp;
};

struct dp_invite_head6 {
	__u8 version_class[4];
	__be16 payload_bytes_be;
	__u8 next_header, hop_limit;
	__u8 src[16], dst[16];
	struct dp_invite_udp udp;
};

static __always_inline int dp_invite_is_request(const struct dp_invite_udp *udp)
{
	return udp->dport_be == bpf_htons(dp_invite_port) &&
	       udp->udp_bytes_be == bpf_htons(8 + DP_INVITE_BYTES) &&
	       udp->kind == DP_INVITE_REQUEST;
}

static __always_inline int dp_invite_is_stray4(struct __sk_buff *skb, const struct dp_host *host)
{
	struct dp_invite_head4 h __attribute__((aligned(8))) = {};
	__u8 src[16] __attribute__((aligned(8)));

	if (!DP_INVITE_IS_MESH4(host->mesh_addr4 + 12) ||
	    bpf_skb_load_bytes(skb, dp_mesh_l2, &h, sizeof(h.ip)) ||
	    !DP_INVITE_IS_ADDR4((__u8 *)&h.ip.saddr))
		return 0;
	/* A mesh that was configured by hand may have given such an address to a node. */
	dp_addr_map4(src, h.ip.saddr);
	if (dp_known_get(src))
		return 0;
	return bpf_skb_load_bytes(skb, dp_mesh_l2, &h,
				  offsetof(struct dp_invite_head4, udp) + sizeof(h.udp)) ||
	       h.ip.ihl != 5 || (h.ip.frag_off & bpf_htons(0x3fff)) ||
	       h.ip.protocol != IPPROTO_UDP ||
	       h.ip.daddr != ((const dp_word32 *)host->mesh_addr4)[3] ||
	       !dp_invite_is_request(&h.udp);
}

static __always_inline int dp_invite_is_stray6(struct __sk_buff *skb, const struct dp_host *host)
{
	struct dp_invite_head6 h __attribute__((aligned(8))) = {};

	if (bpf_skb_load_bytes(skb, dp_mesh_l2, &h, offsetof(struct dp_invite_head6, udp)) ||
	    !DP_INVITE_IS_ADDR(h.src) || *(__u64 *)h.src != *(__u64 *)host->mesh_addr6)
		return 0;
	/* An older release may have given such an address to a node. */
	if (dp_known_get(h.src))
		return 0;
	return bpf_skb_load_bytes(skb, dp_mesh_l2, &h, sizeof(h)) || h.next_header != IPPROTO_UDP ||
	       !dp_addr_same(h.dst, host->mesh_addr6) || !dp_invite_is_request(&h.udp);
}

/* Returns 1 if the packet comes from a token's address and is no join request. It does not use dp_parse(), because the host
 * receives the packets that the parser rejects. */
/* Work: none. */
__noinline int dp_invite_is_stray(struct __sk_buff *skb)
{
	struct dp_host *host = dp_host_get();

	if (!host)
		return 0;
	if (skb->protocol == bpf_htons(ETH_P_IP))
		return dp_invite_is_stray4(skb, host);
	return skb->protocol == bpf_htons(ETH_P_IPV6) && dp_invite_is_stray6(skb, host);
}

#endif
