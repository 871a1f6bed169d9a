/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/lib/dp_error.h - turns the packet in dp_work.pkt into an ICMP error about itself.
 *
 * Quote     the IP header and up to DP_QUOTE_BYTES behind it: more than the ports, less than the minimum MTU
 * Checksums a packet from a virtual machine or a neighbouring namespace may have its transport checksum still to do: the
 *           kernel or the card will then write into the quote what makes the part from there on sum up to the inverse of
 *           what stands in the field now. Whether it will, a helper tells: such a packet can't be cut in front of the field.
 *           Newer kernels cut it and drop that duty: then the whole checksum is written here
 */
#ifndef DP_ERROR_H
#define DP_ERROR_H

#include "bpf/lib/dp_count.h"
#include "bpf/lib/dp_encap.h"
#include "bpf/lib/dp_quote.h"
#include "bpf/lib/dp_work.h"

#define DP_ANSWER_TTL 64

/* Swaps two adjacent addresses or ports of `half` bytes each, which changes no checksum. Returns 0 on success. */
static __always_inline int dp_swap_bytes(void *ctx, struct dp_work *w, const enum dp_caller by,
					 __u32 off, const __u32 half)
{
	return dp_load_by(ctx, by, off, w->bytes + half, half) ||
	       dp_load_by(ctx, by, off + half, w->bytes, half) ||
	       dp_store_by(ctx, by, off, w->bytes, 2 * half);
}

static __always_inline int dp_swap_addrs(void *ctx, struct dp_work *w, const enum dp_caller by,
					 __u32 l3_off, __u32 family)
{
	if (family == 4)
		return dp_swap_bytes(ctx, w, by, l3_off + offsetof(struct iphdr, saddr), 4);
	return dp_swap_bytes(ctx, w, by, l3_off + offsetof(struct ipv6hdr, saddr), 16);
}

/* An answer goes back by the interface of its question: out of it, or, to what this machine sends itself, into it. */
static __always_inline int dp_send_back(const struct __sk_buff *skb)
{
	return (int)bpf_redirect(skb->ifindex,
				 skb->ingress_ifindex == skb->ifindex ? 0 : BPF_F_INGRESS);
}

/* Of IPv6 extension headers, transport header and payload; a mask, too. */
#define DP_QUOTE_BYTES 0x7cu
#define DP_QUOTE_EXTS_MAX 0x40u /* of the former */
#define DP_IP6_MTU_MIN 1280u	/* RFC 8200: nobody may ask for less */
#define DP_TOS_ERROR 0xc0	/* RFC 1812, 4.3.2.5: internetwork control */

struct dp_error_head {
	__be16 type_code_be;
	__u16 check;
	__be32 rest_be;
};

static __always_inline __u32 dp_fixed_header(const struct dp_pkt *p)
{
	return p->family == 4 ? p->l4_off - p->l3_off : sizeof(struct ipv6hdr);
}

#define DP_ENOTSUPP 524

/* Makes the packet end after `bytes`. Returns 1 if its checksum is still to be done, 0 if not, and -1 on failure. After 0, the
 * caller must write everything behind the fixed IP header again.
 * The kernel refuses to trim a packet that a card or a veth's sender has marked as a tunnel packet, even without its tunnel. */
static __always_inline int dp_trim(struct __sk_buff *skb, const struct dp_pkt *p, __u32 bytes)
{
	static const __u8 padding[ETH_DATA_LEN] = {};
	/* The kernel does not cut off a pending checksum. */
	int is_partial = bpf_skb_change_tail(skb, p->l4_off + 7, 0) != 0;
	long rc = bpf_skb_change_tail(skb, bytes, 0);
	__u64 excess;

	if (rc != -DP_ENOTSUPP || skb->gso_size)
		return rc ? -1 : is_partial;
	excess = skb->len - bytes;
	if (p->frag || !dp_csum_is_pending(skb, dp_csum_off(p->l4_off, p->l4_proto)))
		return bpf_skb_adjust_room(skb, -(__s32)excess, BPF_ADJ_ROOM_NET, 0) ? -1 : 0;
	/* The place of a pending checksum is fixed, so the excess becomes padding, which adds nothing to the sum. */
	excess--;
	barrier_var(excess); /* Linux 6.1 derives no bound from a comparison with 0 */
	if (excess >= sizeof(padding))
		return skb->len == bytes ? 1 : -1;
	return bpf_skb_store_bytes(skb, bytes, padding, excess + 1, 0) ? -1 : 1;
}

/* Cuts the packet down to its quote, and sums up what of it stands behind the IP header. Bytes kept, 0 = it can't be
 * done. */
static __always_inline __u32 dp_quote_cut(struct __sk_buff *skb, struct dp_work *w, __u64 *ret_sum)
{
	__u32 off = w->pkt.l3_off + dp_fixed_header(&w->pkt), exts = w->pkt.l4_off - off;
	__u32 end = w->pkt.l3_off + w->pkt.l3_bytes, bytes, check_off;
	int is_partial;

	if (!w->pkt.l3_bytes || end > skb->len)
		end = skb->len;
	bytes = end - off;
	if (end < off || exts > DP_QUOTE_EXTS_MAX)
		return 0;
	if (bytes > DP_QUOTE_BYTES)
		bytes = DP_QUOTE_BYTES;
	bytes &= DP_QUOTE_BYTES;
	exts &= DP_QUOTE_EXTS_MAX | 0x3c;
	if (bytes < exts + 8 || bytes < 8 || bpf_skb_load_bytes(skb, off, w->bytes, bytes))
		return 0;
	is_partial = dp_trim(skb, &w->pkt, off + bytes);
	if (is_partial < 0)
		return 0;
	if (!is_partial) {
		if (bpf_skb_store_bytes(skb, off, w->bytes, bytes, BPF_F_RECOMPUTE_CSUM))
			return 0;
		*ret_sum = (__u32)bpf_csum_diff(0, 0, (__be32 *)w->bytes, bytes, 0);
		return bytes;
	}
	check_off = dp_csum_off(exts, w->pkt.l4_proto);
	*ret_sum = exts ? (__u32)bpf_csum_diff(0, 0, (__be32 *)w->bytes, exts, 0) : 0;
	*ret_sum += (__u16) ~*(__u16 *)(w->bytes + check_off);
	return bytes;
}

/* Fills in the IP header of an answer to *p, whose upper layer has so many bytes. */
static __always_inline void dp_answer_fill(void *ip, const struct dp_pkt *p, __u32 family,
					   __u32 l4_proto, __u32 l4_bytes)
{
	__u32 total = dp_ip_bytes(family) + l4_bytes;

	if (family == 4)
		dp_fill_ip4(ip, total, p->dst, p->src, l4_proto,
			    l4_proto == IPPROTO_ICMP ? DP_TOS_ERROR : 0, 1);
	else
		dp_fill_ip6(ip, total, p->dst, p->src, l4_proto, 0);
}

/* Gives the frame that header, and addresses it to its sender. Returns 0 on success. */
static __always_inline int dp_answer_put(struct __sk_buff *skb, struct dp_work *w, __u32 l4_proto,
					 __u32 l4_bytes)
{
	dp_answer_fill(w->bytes, &w->pkt, w->pkt.family, l4_proto, l4_bytes);
	return dp_store(skb, DP_ETH_BYTES, w->bytes, dp_ip_bytes(w->pkt.family)) ||
	       dp_swap_bytes(skb, w, DP_BY_TC, 0, ETH_ALEN);
}

/* Makes the packet an ICMP error about itself, type_code being type * 256 +
 * code. 0, or negative: it may be half done. */
/* Work: reads pkt; changes bytes. */
__noinline int dp_error_make(struct __sk_buff *skb, struct dp_work *w, __u32 type_code, __u32 rest)
{
	struct dp_error_head h = {bpf_htons(type_code), 0, bpf_htonl(rest)};
	__u32 bytes, ip_bytes;
	__u64 sum = 0;

	if (!w)
		return -1;
	bytes = dp_quote_cut(skb, w, &sum);
	if (!bytes)
		return -1;
	bytes += sizeof(h) + dp_fixed_header(&w->pkt);
	/* A quoted IPv4 header adds nothing to the sum, because of its own checksum. */
	if (w->pkt.family == 6) {
		if (bpf_skb_load_bytes(skb, w->pkt.l3_off, w->bytes, sizeof(struct ipv6hdr)))
			return -1;
		sum += (__u32)bpf_csum_diff(0, 0, (__be32 *)w->bytes, sizeof(struct ipv6hdr), 0);
		sum += dp_pseudo_sum(&w->pkt, IPPROTO_ICMPV6, bytes);
	}
	h.check = (__u16)~dp_csum_fold(sum + h.type_code_be + h.rest_be);
	ip_bytes = dp_ip_bytes(w->pkt.family);
	if (bpf_skb_adjust_room(skb, (__s32)(ip_bytes + sizeof(h)), BPF_ADJ_ROOM_MAC,
				BPF_F_ADJ_ROOM_FIXED_GSO) ||
	    dp_store(skb, DP_ETH_BYTES + ip_bytes, &h, sizeof(h)))
		return -1;
	return -dp_answer_put(skb, w, w->pkt.family == 4 ? IPPROTO_ICMP : IPPROTO_ICMPV6, bytes);
}

static __always_inline int dp_too_big_make(struct __sk_buff *skb, struct dp_work *w, __u32 mtu)
{
	if (w->pkt.family == 4)
		return dp_error_make(skb, w, DP_ICMP4_UNREACH << 8 | DP_ICMP4_TOO_BIG,
				     mtu & 0xffff);
	return dp_error_make(skb, w, DP_ICMP6_TOO_BIG << 8,
			     mtu < DP_IP6_MTU_MIN ? DP_IP6_MTU_MIN : mtu);
}

/* Makes the reply, bare at Ethernet, the error of a router that cannot fragment it: 0, or -1 if it
 * is to be dropped. Only a first fragment has the ports by which the sender finds its socket. */
/* Work: reads pkt, route; changes bytes. */
__noinline int dp_reply_error_make(struct __sk_buff *skb, struct dp_work *w)
{
	if (!w || w->pkt.frag == DP_FRAG_LATER || dp_is_icmp(&w->pkt) ||
	    !dp_rate_take(DP_RATE_ERROR, DP_RATE_ERROR_MAX))
		return -1;
	return dp_too_big_make(skb, w, w->route.exceeded_mtu);
}

#endif
