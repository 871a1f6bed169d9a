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

struct dp_invite_head {
	__u8 version_class[4];
	__be16 payload_bytes_be;
	__u8 next_header, hop_limit;
	__u8 src[16], dst[16];
	__be16 sport_be, dport_be, udp_bytes_be, csum_be;
	__u8 seal_version, kind;
};

/* Returns 1 if the packet comes from a token's address and is no join request. It does not use dp_parse(), because the host
 * receives the packets that the parser rejects. */
/* Work: none. */
__noinline int dp_invite_is_stray(struct __sk_buff *skb)
{
	struct dp_invite_head h __attribute__((aligned(8))) = {};
	const __u32 udp_bytes = 8 + DP_INVITE_BYTES;
	struct dp_host *host = dp_host_get();

	if (!host || skb->protocol != bpf_htons(ETH_P_IPV6) ||
	    bpf_skb_load_bytes(skb, dp_mesh_l2, &h, offsetof(struct dp_invite_head, sport_be)))
		return 0;
	if (!DP_INVITE_IS_ADDR(h.src) || *(__u64 *)h.src != *(__u64 *)host->mesh_addr6)
		return 0;
	/* An older release may have given such an address to a node. */
	if (dp_known_get(h.src))
		return 0;
	return bpf_skb_load_bytes(skb, dp_mesh_l2, &h, sizeof(h)) || h.next_header != IPPROTO_UDP ||
	       !dp_addr_same(h.dst, host->mesh_addr6) || h.dport_be != bpf_htons(dp_invite_port) ||
	       h.udp_bytes_be != bpf_htons(udp_bytes) || h.kind != DP_INVITE_REQUEST;
}

#endif
