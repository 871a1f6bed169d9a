/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/lib/dp_split.h - fragments an IPv4 packet that exceeds the MTU of an uplink or bridge, as a router does (RFC 791).
 *
 * Method    no helper copies a part of a packet. The program writes the first fragment's header and
 *           sends a clone to the interface, whose egress program cuts the clone to that length. The
 *           original then loses the bytes that were sent
 * Nesting   the egress program runs during bpf_clone_redirect() and overwrites dp_work
 * Refused   DF, IP options, and GSO packets
 */
#ifndef DP_SPLIT_H
#define DP_SPLIT_H

#include "bpf/lib/dp_csum.h"
#include "bpf/lib/dp_encap.h"
#include "bpf/lib/dp_work.h"

#define DP_IP4_DF 0x4000u
#define DP_IP4_MF 0x2000u
#define DP_IP4_OFFSET 0x1fffu /* in units of 8 bytes */
#define DP_SPLIT_L4_OFF (DP_ETH_BYTES + sizeof(struct iphdr))
#define DP_SPLIT_PIECES_MAX 64u	 /* 9,000 bytes need 17 at an MTU of 576 */
#define DP_SPLIT_BYTES_MAX 4088u /* bpf_skb_adjust_room() removes at most 4,095 */

struct dp_split {
	struct __sk_buff *skb;
	struct iphdr ip; /* of the bytes that are not sent yet */
	__u32 ifindex;
	__u32 mtu;
	__u32 is_failed;
};

static __always_inline int dp_split_put_header(struct __sk_buff *skb, struct iphdr *ip)
{
	ip->check = 0;
	ip->check = dp_ip4_csum(ip);
	return dp_store(skb, DP_ETH_BYTES, ip, sizeof(*ip));
}

/* Sends one fragment, unless the rest fits. 1 ends bpf_loop(). */
static long dp_split_step(__u32 round, struct dp_split *s)
{
	__u32 left = bpf_ntohs(s->ip.tot_len), bytes = (s->mtu - sizeof(s->ip)) & ~7u;
	__u32 frag = bpf_ntohs(s->ip.frag_off);
	struct __sk_buff *skb = s->skb;

	if (left <= s->mtu)
		return 1;
	if (bytes > DP_SPLIT_BYTES_MAX)
		bytes = DP_SPLIT_BYTES_MAX;
	s->ip.tot_len = bpf_htons(sizeof(s->ip) + bytes);
	s->ip.frag_off = bpf_htons(frag | DP_IP4_MF);
	skb->tc_index = DP_NOTE_PIECE;
	s->is_failed = (frag & DP_IP4_OFFSET) + bytes / 8 > DP_IP4_OFFSET ||
		       dp_split_put_header(skb, &s->ip) || bpf_clone_redirect(skb, s->ifindex, 0) ||
		       bpf_skb_adjust_room(skb, -(__s32)bytes, BPF_ADJ_ROOM_NET, 0);
	skb->tc_index = 0;
	s->ip.tot_len = bpf_htons(left - bytes);
	s->ip.frag_off = bpf_htons(frag + bytes / 8);
	return s->is_failed ? 1 : 0;
}

/* Sends the bare packet at Ethernet out of an interface, in fragments of at most `mtu` bytes.
 * The caller must not read dp_work afterwards. */
/* Work: changes bytes. */
__noinline enum dp_end dp_split(struct __sk_buff *skb, struct dp_work *w, __u32 ifindex, __u32 mtu)
{
	const enum dp_end dropped = DP_OUT(DP_R_REPLY_TOO_BIG, TC_ACT_SHOT);
	struct dp_split s = {.skb = skb, .ifindex = ifindex, .mtu = mtu};
	__u32 frag;

	if (skb->gso_size || mtu < sizeof(s.ip) + DP_CSUM_HEAD_BYTES ||
	    bpf_skb_load_bytes(skb, DP_ETH_BYTES, &s.ip, sizeof(s.ip)))
		return dropped;
	frag = bpf_ntohs(s.ip.frag_off);
	if (s.ip.version != 4 || s.ip.ihl != 5 || (frag & DP_IP4_DF))
		return dropped;
	if (!frag && (s.ip.protocol == IPPROTO_UDP || s.ip.protocol == IPPROTO_TCP) &&
	    dp_csum_finish(skb, w, DP_ETH_BYTES, DP_SPLIT_L4_OFF, s.ip.protocol))
		return dropped;
	bpf_loop(DP_SPLIT_PIECES_MAX, dp_split_step, &s, 0);
	if (s.is_failed || bpf_ntohs(s.ip.tot_len) > mtu || dp_split_put_header(skb, &s.ip))
		return dropped;
	return DP_OUT(DP_R_REPLY_SPLIT, bpf_redirect_neigh(ifindex, 0, 0, 0));
}

/* Egress of that interface: the packet is a clone from dp_split(). It passes this hook again with its next hop. */
static __always_inline enum dp_end dp_split_piece(struct __sk_buff *skb)
{
	struct iphdr ip;

	skb->tc_index = 0;
	if (bpf_skb_load_bytes(skb, DP_ETH_BYTES, &ip, sizeof(ip)) ||
	    bpf_skb_change_tail(skb, DP_ETH_BYTES + bpf_ntohs(ip.tot_len), 0))
		return DP_OUT(DP_R_REPLY_TOO_BIG, TC_ACT_SHOT);
	return DP_OUT(DP_R_REPLY_SPLIT, bpf_redirect_neigh(skb->ifindex, 0, 0, 0));
}

#endif
