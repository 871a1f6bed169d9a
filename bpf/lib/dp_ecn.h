/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/lib/dp_ecn.h - ECN through the tunnel (RFC 6040): the outer header gets the inner one's bits, and a congestion mark on the outer
 * header goes back to the inner one. Marked packets take the full path. */
#ifndef DP_ECN_H
#define DP_ECN_H

#include "bpf/lib/dp_csum.h"

#define DP_ECN_CE 3u

/* ip: the first two bytes of an IPv4 or IPv6 header. */
static __always_inline __u32 dp_ecn_in(const void *ip, int is_v4)
{
	const __u8 *b = ip;

	return (is_v4 ? b[1] : b[1] >> 4) & DP_ECN_CE;
}

static __always_inline __u32 dp_ecn_of(const void *ip)
{
	return dp_ecn_in(ip, *(const __u8 *)ip >> 4 == 4);
}

/* Of the IP header at off; 0, which is always allowed, if that is not in the linear part. */
static __always_inline __u32 dp_ecn_at(const struct __sk_buff *skb, __u32 off)
{
	void *at = dp_packet_at((void *)(long)skb->data, off);

	return at + 2 > (void *)(long)skb->data_end ? 0 : dp_ecn_of(at);
}

/* Moves a congestion mark from the outer header to the inner one. 0, or negative: the packet is damaged. */
/* Work: none. */
__noinline int dp_ecn_mark(struct __sk_buff *skb, __u32 outer_off, __u32 inner_off)
{
	__be16 old_be, new_be;

	if (dp_ecn_at(skb, outer_off) != DP_ECN_CE ||
	    bpf_skb_load_bytes(skb, inner_off, &old_be, sizeof(old_be)) || !dp_ecn_of(&old_be))
		return 0;
	if (bpf_ntohs(old_be) >> 12 != 4) {
		new_be = old_be | bpf_htons(DP_ECN_CE << 4);
		return dp_store(skb, inner_off, &new_be, sizeof(new_be));
	}
	new_be = old_be | bpf_htons(DP_ECN_CE);
	if (bpf_l3_csum_replace(skb, inner_off + offsetof(struct iphdr, check), old_be, new_be, 2))
		return -1;
	return (int)bpf_skb_store_bytes(skb, inner_off, &new_be, sizeof(new_be), 0);
}

#endif
