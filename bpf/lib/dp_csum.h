/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/lib/dp_csum.h - checksum arithmetic, and the verification and completion of a whole TCP or UDP segment. */
#ifndef DP_CSUM_H
#define DP_CSUM_H

#include "bpf/lib/dp_work.h"

#define DP_CSUM_HEAD_BYTES 128u /* reaches beyond the start of the transport header */

struct dp_csum_loop {
	struct __sk_buff *skb;
	struct dp_work *work;
	__u64 sum;
	__u32 off, end;
};

static __always_inline __u16 dp_csum_fold(__u64 sum)
{
	/* Adding a value to its own rotation leaves the folded sum, with the carry, in the upper half. */
	__u32 word = (sum + dp_rotl(sum, 32)) >> 32;

	return (word + (word << 16 | word >> 16)) >> 16;
}

/* The checksum after what it covers has changed by `diff` (new minus old, not folded). */
static __always_inline __u16 dp_csum_apply(__u16 check, __u64 diff)
{
	return (__u16)~dp_csum_fold((__u16)~check + diff);
}

/* One 16-bit word became another. */
static __always_inline __u64 dp_csum_word(__u16 from, __u16 to)
{
	return (__u64)(__u16)~from + to;
}

static __always_inline int dp_store(struct __sk_buff *skb, __u32 off, const void *from, __u32 bytes)
{
	return (int)bpf_skb_store_bytes(skb, off, from, bytes, BPF_F_RECOMPUTE_CSUM);
}

/* Ones' complement sum of a header's words that change. */
static __always_inline __u64 dp_sum16(const void *addr, __u32 is_old)
{
	const dp_word32 *a = addr;
	const __u32 x = is_old ? ~0u : 0;

	return (__u64)(a[0] ^ x) + (a[1] ^ x) + (a[2] ^ x) + (a[3] ^ x);
}

static __always_inline __u32 dp_sum_fold32(__u64 sum)
{
	sum = (sum & 0xffffffff) + (sum >> 32);
	return (__u32)(sum + (sum >> 32));
}

/* One address became another. Both are aligned to 4 bytes. */
static __always_inline __u32 dp_csum_addr(const void *from, const void *to, __u32 family)
{
	const dp_word32 *old = from, *now = to;

	return dp_sum_fold32(family == 4 ? (__u64)~old[3] + now[3]
					 : dp_sum16(old, 1) + dp_sum16(now, 0));
}

/* The sum of a pseudo header with the addresses of *p. The prefix of a v4-mapped address adds nothing to it. */
static __always_inline __u64 dp_pseudo_sum(const struct dp_pkt *p, __u32 l4_proto, __u32 l4_bytes)
{
	return dp_sum16(p->src, 0) + dp_sum16(p->dst, 0) + bpf_htons(l4_proto) +
	       bpf_htons(l4_bytes);
}

/* The checksum of a TCP header without options or data, whose checksum field is zero. */
static __always_inline __u16 dp_tcp_check(const struct tcphdr *tcp, __u64 pseudo_sum)
{
	return (__u16)~dp_csum_fold(pseudo_sum + dp_sum16(tcp, 0) + tcp->urg_ptr);
}

static __always_inline __u32 dp_csum_off(__u32 l4_off, __u32 l4_proto)
{
	return l4_off + (l4_proto == IPPROTO_UDP ? offsetof(struct udphdr, check)
						 : offsetof(struct tcphdr, check));
}

/* Is the checksum at this offset left to the NIC? Then bpf_l4_csum_replace() does not change it. */
static __always_inline int dp_csum_is_pending(struct __sk_buff *skb, __u32 off)
{
	__u16 before = 0, after = 0;

	return bpf_skb_load_bytes(skb, off, &before, sizeof(before)) ||
	       bpf_l4_csum_replace(skb, off, 0, 1, sizeof(before)) ||
	       bpf_skb_load_bytes(skb, off, &after, sizeof(after)) || before == after ||
	       bpf_skb_store_bytes(skb, off, &before, sizeof(before), 0);
}

/* Adds one chunk to the sum. 1 ends bpf_loop(). */
static long dp_csum_step(__u32 round, struct dp_csum_loop *s)
{
	__u8 *chunk = s->work->bytes;
	__u32 off = s->off + round * sizeof(s->work->bytes);
	__u64 last = s->end - off - 1;

	if (off >= s->end)
		return 1;
	if (last >= sizeof(s->work->bytes))
		last = sizeof(s->work->bytes) - 1;
	else
		__builtin_memset(s->work->bytes, 0, sizeof(s->work->bytes));
	asm volatile("%0 &= 0x7f" : "+r"(last));
	if (bpf_skb_load_bytes(s->skb, off, chunk, last + 1))
		return 1;
	s->sum += (__u32)bpf_csum_diff(0, 0, (__be32 *)chunk, sizeof(s->work->bytes), 0);
	return 0;
}

/* The folded sum of the bytes from `off` to `end`. */
/* Work: none. */
__noinline __u32 dp_csum_of(struct __sk_buff *skb, __u32 off, __u32 end)
{
	struct dp_csum_loop s = {.skb = skb, .work = dp_work_get(), .off = off, .end = end};

	if (s.work)
		bpf_loop(0x10000 / sizeof(s.work->bytes), dp_csum_step, &s, 0);
	return dp_csum_fold(s.sum);
}

/* Completes a checksum that is left to the NIC, which cannot compute it over parts of a packet. l2: the bytes of the link header.
 * 0, or -1: it may be half done. */
/* Work: changes bytes. */
__noinline int dp_csum_finish(struct __sk_buff *skb, struct dp_work *w, __u32 l2, __u32 l4_off,
			      __u32 l4_proto)
{
	__u32 off = dp_csum_off(l4_off, l4_proto);
	__u16 check;

	if (!dp_csum_is_pending(skb, off))
		return 0;
	/* The field holds the sum of the pseudo header. */
	check = (__u16)~dp_csum_of(skb, l4_off, skb->len);
	if (!check)
		check = 0xffff;
	/* The kernel cancels the NIC's task when the transport header is removed. */
	if (!w || bpf_skb_store_bytes(skb, off, &check, sizeof(check), 0) ||
	    bpf_skb_load_bytes(skb, l2, w->bytes, DP_CSUM_HEAD_BYTES) ||
	    bpf_skb_adjust_room(skb, -(__s32)DP_CSUM_HEAD_BYTES, BPF_ADJ_ROOM_MAC, 0) ||
	    bpf_skb_adjust_room(skb, DP_CSUM_HEAD_BYTES, BPF_ADJ_ROOM_MAC, 0) ||
	    bpf_skb_store_bytes(skb, l2, w->bytes, DP_CSUM_HEAD_BYTES, 0))
		return -1;
	return dp_csum_is_pending(skb, off) ? -1 : 0;
}

/* Was the packet made here, or has the card or GRO verified its checksum? */
static __always_inline int dp_csum_is_verified(struct __sk_buff *skb)
{
	return !skb->ingress_ifindex || skb->gso_size ||
	       bpf_csum_level(skb, BPF_CSUM_LEVEL_QUERY) >= 0;
}

/* Is *p an unfragmented TCP or UDP packet with a wrong checksum? The packet must not be merged. */
static __always_inline int dp_csum_is_wrong(struct __sk_buff *skb, struct dp_pkt *p)
{
	__u32 end = p->l3_off + p->l3_bytes;
	__be16 bytes_be = bpf_htons(end - p->l4_off);
	struct udphdr udp;
	__u64 sum;

	if (p->frag || !dp_is_tcp_udp(p) ||
	    dp_csum_is_pending(skb, dp_csum_off(p->l4_off, p->l4_proto)))
		return 0;
	/* The kernel merges no datagram that lacks a checksum or has a trailer. */
	if (p->l4_proto == IPPROTO_UDP && (bpf_skb_load_bytes(skb, p->l4_off, &udp, sizeof(udp)) ||
					   !udp.check || udp.len != bytes_be))
		return 0;
	sum = dp_pseudo_sum(p, p->l4_proto, end - p->l4_off) + dp_csum_of(skb, p->l4_off, end);
	return dp_csum_fold(sum) != 0xffff;
}

#endif
