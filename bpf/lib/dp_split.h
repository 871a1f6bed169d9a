/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/lib/dp_split.h - fragments an IPv4 reply that exceeds the uplink's MTU, as a router does (RFC 791).
 *
 * Method    no helper copies a part of a packet. The program writes the first fragment's header and
 *           sends a clone to the uplink, whose egress program cuts the clone to that length. The
 *           original then loses the bytes that were sent
 * Nesting   the egress program runs during bpf_clone_redirect() and overwrites dp_work
 * Refused   DF, IP options, and GSO packets
 */
#ifndef DP_SPLIT_H
#define DP_SPLIT_H

#include "bpf/lib/dp_encap.h"
#include "bpf/lib/dp_quote.h"
#include "bpf/lib/dp_work.h"

#define DP_IP4_DF 0x4000u
#define DP_IP4_MF 0x2000u
#define DP_IP4_OFFSET 0x1fffu /* in units of 8 bytes */
#define DP_SPLIT_L4_OFF (DP_ETH_BYTES + sizeof(struct iphdr))
#define DP_SPLIT_PIECES_MAX 64u	 /* 9,000 bytes need 17 at an MTU of 576 */
#define DP_SPLIT_BYTES_MAX 4088u /* bpf_skb_adjust_room() removes at most 4,095 */
#define DP_SPLIT_HEAD_BYTES 64u	 /* reaches beyond the start of the transport header */

struct dp_split {
	struct __sk_buff *skb;
	struct iphdr ip; /* of the bytes that are not sent yet */
	__u32 ifindex;
	__u32 mtu;
	__u32 is_failed;
};

struct dp_split_sum {
	struct __sk_buff *skb;
	struct dp_work *work;
	__u64 sum;
	__u32 end;
};

/* Is the checksum at this offset left to the NIC? Then bpf_l4_csum_replace() does not change it. */
static __always_inline int dp_csum_is_pending(struct __sk_buff *skb, __u32 off)
{
	__u16 before = 0, after = 0;

	if (bpf_skb_load_bytes(skb, off, &before, sizeof(before)) ||
	    bpf_l4_csum_replace(skb, off, 0, 1, sizeof(before)) ||
	    bpf_skb_load_bytes(skb, off, &after, sizeof(after)) ||
	    bpf_skb_store_bytes(skb, off, &before, sizeof(before), 0))
		return 1;
	return before == after;
}

/* Adds one chunk of the transport segment to the sum. 1 ends bpf_loop(). */
static long dp_split_sum_step(__u32 round, struct dp_split_sum *s)
{
	__u8 *chunk = s->work->bytes;
	__u32 off = DP_SPLIT_L4_OFF + round * sizeof(s->work->bytes);
	__u64 last = s->end - off - 1;

	if (off >= s->end)
		return 1;
	if (last >= sizeof(s->work->bytes))
		last = sizeof(s->work->bytes) - 1;
	asm volatile("%0 &= 0x7f" : "+r"(last));
	__builtin_memset(s->work->bytes, 0, sizeof(s->work->bytes));
	if (bpf_skb_load_bytes(s->skb, off, chunk, last + 1))
		return 1;
	s->sum += (__u32)bpf_csum_diff(0, 0, (__be32 *)chunk, sizeof(s->work->bytes), 0);
	return 0;
}

/* Completes a transport checksum that a container has left to the NIC, which cannot compute it
 * over fragments. The packet has so many bytes. 0, or -1: it may be half done. */
/* Work: none. */
__noinline int dp_split_finish_csum(struct __sk_buff *skb, __u32 l4_proto, __u32 bytes)
{
	struct dp_split_sum s = {.skb = skb, .work = dp_work_get(), .end = DP_ETH_BYTES + bytes};
	__u32 off = DP_SPLIT_L4_OFF + (l4_proto == IPPROTO_UDP ? offsetof(struct udphdr, check)
							       : offsetof(struct tcphdr, check));
	__u16 check;

	if (!s.work)
		return -1;
	if (!dp_csum_is_pending(skb, off))
		return 0;
	/* The field holds the sum of the pseudo header. */
	bpf_loop(0x10000 / sizeof(s.work->bytes), dp_split_sum_step, &s, 0);
	check = (__u16)~dp_csum_fold(s.sum);
	if (!check)
		check = 0xffff;
	/* The kernel cancels the NIC's task when the transport header is removed. */
	if (bpf_skb_store_bytes(skb, off, &check, sizeof(check), 0) ||
	    bpf_skb_load_bytes(skb, DP_ETH_BYTES, s.work->bytes, DP_SPLIT_HEAD_BYTES) ||
	    bpf_skb_adjust_room(skb, -(__s32)DP_SPLIT_HEAD_BYTES, BPF_ADJ_ROOM_MAC, 0) ||
	    bpf_skb_adjust_room(skb, DP_SPLIT_HEAD_BYTES, BPF_ADJ_ROOM_MAC, 0) ||
	    bpf_skb_store_bytes(skb, DP_ETH_BYTES, s.work->bytes, DP_SPLIT_HEAD_BYTES, 0))
		return -1;
	return dp_csum_is_pending(skb, off) ? -1 : 0;
}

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

	(void)round;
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

/* Sends the bare packet at Ethernet out of an uplink, in fragments of at most `mtu` bytes.
 * The caller must not read dp_work afterwards. */
/* Work: none. */
__noinline enum dp_end dp_split(struct __sk_buff *skb, __u32 ifindex, __u32 mtu)
{
	const enum dp_end dropped = DP_OUT(DP_R_REPLY_TOO_BIG, TC_ACT_SHOT);
	struct dp_split s = {.skb = skb, .ifindex = ifindex, .mtu = mtu};
	__u32 frag;

	if (skb->gso_size || mtu < sizeof(s.ip) + DP_SPLIT_HEAD_BYTES ||
	    bpf_skb_load_bytes(skb, DP_ETH_BYTES, &s.ip, sizeof(s.ip)))
		return dropped;
	frag = bpf_ntohs(s.ip.frag_off);
	if (s.ip.version != 4 || s.ip.ihl != 5 || (frag & DP_IP4_DF))
		return dropped;
	if (!frag && (s.ip.protocol == IPPROTO_UDP || s.ip.protocol == IPPROTO_TCP) &&
	    dp_split_finish_csum(skb, s.ip.protocol, bpf_ntohs(s.ip.tot_len)))
		return dropped;
	bpf_loop(DP_SPLIT_PIECES_MAX, dp_split_step, &s, 0);
	if (s.is_failed || bpf_ntohs(s.ip.tot_len) > mtu || dp_split_put_header(skb, &s.ip))
		return dropped;
	return DP_OUT(DP_R_REPLY_SPLIT, bpf_redirect_neigh(ifindex, 0, 0, 0));
}

/* Egress of the uplink: *p is a clone from dp_split(). It passes this hook again with its next hop. */
static __always_inline enum dp_end dp_split_piece(struct __sk_buff *skb, const struct dp_pkt *p)
{
	skb->tc_index = 0;
	if (bpf_skb_change_tail(skb, DP_ETH_BYTES + p->l3_bytes, 0))
		return DP_OUT(DP_R_REPLY_TOO_BIG, TC_ACT_SHOT);
	return DP_OUT(DP_R_REPLY_SPLIT, bpf_redirect_neigh(skb->ifindex, 0, 0, 0));
}

#endif
