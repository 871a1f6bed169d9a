/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_receipt.h - notes that large TCP segments still reach a backend and its clients (edge/verdict/narrow.h).
 *
 * At most one large segment per tick is offered to each place. Its acknowledgement is then counted in dp_pulse.latest.
 */
#ifndef DP_RECEIPT_H
#define DP_RECEIPT_H

#include "bpf/worker/dp_outcome.h"

/* Then a later segment can take the place. Most places wait only briefly, so that lost segments cannot occupy them all. */
#define DP_RECEIPT_MAX_US(place) ((place) < DP_WAYS ? 500000u : 50000u)
#define DP_RECEIPT_WINDOW (1u << 24) /* a later acknowledgement belongs to another connection */

/* Never 0. The two directions of a connection differ in the lowest bit. */
static __always_inline __u32 dp_receipt_tag(const __u8 *client, __be16 cport_be, __u32 way)
{
	return ((((const dp_word32 *)client)[3] ^ cport_be) * 0x9e3779b1u >> 16 & ~1u) | 2 | way;
}

/* The two directions have different places, because a reply can follow its request within a tick. */
static __always_inline __u32 dp_receipt_place(__u32 tag)
{
	__u32 place = tag >> 13 ^ tag % DP_WAYS;

	barrier_var(place); /* Linux 6.1 does not bound the result of an XOR */
	return place % DP_RECEIPTS;
}

/* Work: none. */
__noinline int dp_receipt_await(struct __sk_buff *skb, const struct dp_pkt *p, __u32 slot,
				__u32 tag)
{
	struct dp_pulse *pulse = dp_pulse_get(slot);
	__u32 now_us = dp_now_us();
	struct dp_receipt *r;
	__be32 seq_be;

	if (!p || !pulse)
		return 0;
	r = &pulse->receipt[dp_receipt_place(tag)];
	if ((r->tag && now_us - r->start_us < DP_RECEIPT_MAX_US(dp_receipt_place(tag))) ||
	    bpf_skb_load_bytes(skb, p->l4_off + offsetof(struct tcphdr, seq), &seq_be,
			       sizeof(seq_be)))
		return 0;
	r->bytes = (__u16)dp_segment_data(skb, p);
	r->end = bpf_ntohl(seq_be) + r->bytes;
	r->start_us = now_us;
	r->tag = (__u16)tag;
	return 0;
}

/* Work: none. */
__noinline int dp_receipt_take(struct __sk_buff *skb, const struct dp_pkt *p, __u32 slot, __u32 tag,
			       __u32 bport_be)
{
	__u32 range = dp_range_of(dp_local_get(slot), 1, bport_be);
	struct dp_pulse *pulse = dp_pulse_get(slot);
	struct dp_passed *passed;
	struct dp_receipt *r;
	__be32 ack_be;

	if (!p || !pulse ||
	    bpf_skb_load_bytes(skb, p->l4_off + offsetof(struct tcphdr, ack_seq), &ack_be,
			       sizeof(ack_be)))
		return 0;
	r = &pulse->receipt[dp_receipt_place(tag)];
	if (bpf_ntohl(ack_be) - r->end >= DP_RECEIPT_WINDOW)
		return 0;
	barrier_var(range);
	passed = &pulse->latest[range % DP_FOLLOWED_RANGES].passed[tag % DP_WAYS];
	passed->bytes = r->bytes;
	passed->count++;
	r->tag = 0;
	return 0;
}

/* For each packet of a backend's flows. The addresses and ports are those that the application sees. */
static __always_inline void dp_receipt_follow(struct __sk_buff *skb, const struct dp_pkt *p,
					      __u32 slot, __be16 cport_be, __be16 bport_be,
					      const enum dp_way way)
{
	int is_segment = p->l4_proto == IPPROTO_TCP && (p->tcp_flags & DP_TCP_ACK);
	struct dp_pulse *pulse = is_segment ? dp_pulse_get(slot) : 0;
	__u32 tag;

	if (!pulse)
		return;
	tag = dp_receipt_tag(way == DP_WAY_REPLY ? p->dst : p->src, cport_be, way);
	if (DP_RARE(pulse->receipt[dp_receipt_place(tag ^ 1)].tag == (tag ^ 1)))
		dp_receipt_take(skb, p, slot, tag ^ 1, bport_be);
	if (dp_segment_data(skb, p) >= DP_LARGE_BYTES &&
	    DP_RARE(dp_stamp_renew(&pulse->receipt_stamp[dp_receipt_place(tag)],
				   (__u32)bpf_jiffies64())))
		dp_receipt_await(skb, p, slot, tag);
}

#endif
