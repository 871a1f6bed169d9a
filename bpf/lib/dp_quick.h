/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/lib/dp_quick.h - what most packets are: nothing is to be noted of them, or that a flow begins. Only the latter need dp_work.
 *
 * Ordinary  a whole TCP or UDP packet without options, extension headers, marks or a sequence word, that fits the mesh
 * Worker    no SYN, no reset, no FIN that is new; of a flow whose entry another packet touched this second, by the same edge.
 *           Or a datagram or SYN of a flow that nobody knows
 * Edge      of a service without lists and limits; its row remembers no previous owner
 * Parts     here is what dp_quick_edge.h, dp_quick_in.h and dp_quick_out.h share: reading headers, checksums
 * Result    as by the full path, to the bit, with the same counters. Whatever is not ordinary is left to it as it came:
 *           DP_GO
 * Writes    into the packet itself on the way in. That has the kernel copy what others hold (a sniffer) before the program
 *           runs, so packets on the way out, which TCP holds until they are acknowledged, are changed by helpers alone
 */
#ifndef DP_QUICK_H
#define DP_QUICK_H

#include "bpf/lib/dp_encap.h"
#include "bpf/lib/dp_work.h"

/* The IP header at data + off: 1 with *p filled in, or 0: not ordinary, or not in the linear part. frame_bytes: 0 of a
 * super-packet. */
static __always_inline int dp_quick_read(void *data, void *end, __u32 off, __u32 frame_bytes,
					 const __u32 family, struct dp_pkt *p)
{
	const __u32 ip_bytes = family == 4 ? sizeof(struct iphdr) : sizeof(struct ipv6hdr);
	void *at = dp_packet_at(data, off);
	struct udphdr *udp = at + ip_bytes;
	__u8 *tcp = (__u8 *)udp;

	if (DP_RARE((void *)(udp + 1) > end))
		return 0;
	if (family == 4) {
		struct iphdr *ip = at;

		if (DP_RARE(*(__u8 *)at != 0x45 || (ip->frag_off & bpf_htons(0x3fff))))
			return 0;
		p->is_df = !!(ip->frag_off & bpf_htons(0x4000));
		dp_addr_map4(p->src, ip->saddr);
		dp_addr_map4(p->dst, ip->daddr);
		p->l4_proto = ip->protocol;
		p->l3_bytes = bpf_ntohs(ip->tot_len);
	} else {
		struct ipv6hdr *ip = at;

		if (DP_RARE(ip->version != 6 || !ip->payload_len))
			return 0;
		p->is_df = 1;
		dp_addr_copy(p->src, &ip->saddr);
		dp_addr_copy(p->dst, &ip->daddr);
		p->l4_proto = ip->nexthdr;
		p->l3_bytes = bpf_ntohs(ip->payload_len) + ip_bytes;
	}
	p->has_addrs = 1;
	p->family = (__u8)family;
	p->l3_off = off;
	p->l4_off = off + ip_bytes;
	p->sport_be = udp->source;
	p->dport_be = udp->dest;
	p->l4_bytes = sizeof(*udp);
	p->tcp_flags = 0;
	if (p->l4_proto == IPPROTO_TCP) {
		if (DP_RARE((void *)(tcp + sizeof(struct tcphdr)) > end))
			return 0;
		p->l4_bytes = (tcp[12] >> 4) * 4;
		p->tcp_flags = tcp[13];
		if (DP_RARE(p->l4_bytes < sizeof(struct tcphdr)))
			return 0;
	} else if (DP_RARE(p->l4_proto != IPPROTO_UDP)) {
		return 0;
	}
	return !frame_bytes || dp_parse_is_whole(p, frame_bytes);
}

static __always_inline int dp_quick_parse(struct __sk_buff *skb, __u32 off, const __u32 family,
					  struct dp_pkt *p)
{
	return dp_quick_read((void *)(long)skb->data, (void *)(long)skb->data_end, off,
			     skb->gso_size ? 0 : skb->len, family, p);
}

/* TCP's first and last words need more than a look at the flow. */
static __always_inline int dp_quick_is_plain(const struct dp_pkt *p)
{
	return !(p->tcp_flags & (DP_TCP_SYN | DP_TCP_RST));
}

/* Has this second begun at seen_s, as dp_now_s() counts? Without a division. */
static __always_inline int dp_is_now(__u32 seen_s)
{
	return bpf_jiffies64() - (__u64)seen_s * dp_hz < dp_hz;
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

/* An IPv4 header's checksum when one address becomes another. */
static __always_inline __u16 dp_ip4_resum(__u16 check, __be32 from, __be32 to)
{
	return dp_ip4_fold((__u64)(__u16)~check + (__u32)~from + to);
}

/* The transport's checksum for a new address and new ports. */
static __always_inline int dp_quick_resum(struct __sk_buff *skb, const struct dp_pkt *p,
					  const void *from, const void *to, __u32 ports_from,
					  __u32 ports_to)
{
	__u32 is_udp = p->l4_proto == IPPROTO_UDP;
	__u32 at = p->l4_off +
		   (is_udp ? offsetof(struct udphdr, check) : offsetof(struct tcphdr, check));
	__u64 flags = is_udp ? BPF_F_MARK_MANGLED_0 : 0;

	if (p->family == 4) {
		if (bpf_l4_csum_replace(skb, at, ((const dp_word32 *)from)[3],
					((const dp_word32 *)to)[3], flags | BPF_F_PSEUDO_HDR | 4))
			return -1;
	} else if (bpf_l4_csum_replace(skb, at, 0,
				       dp_sum_fold32(dp_sum16(from, 1) + dp_sum16(to, 0)),
				       flags | BPF_F_PSEUDO_HDR)) {
		return -1;
	}
	return ports_from == ports_to
		       ? 0
		       : (int)bpf_l4_csum_replace(skb, at, ports_from, ports_to, flags | 4);
}

#define DP_PORTS(sport_be, dport_be) ((__u32)(dport_be) << 16 | (sport_be))

/* What stands between an IPv4 header's checksum and the ports' end, written at once. */
static __always_inline int dp_quick_put4(struct __sk_buff *skb, const struct dp_pkt *p, __u16 check,
					 __be32 src, __be32 dst, __be16 sport_be, __be16 dport_be)
{
	struct {
		__u16 check;
		__u16 saddr[2], daddr[2];
		__u16 sport, dport;
	} h = {.check = check,
	       .saddr = {(__u16)src, (__u16)(src >> 16)},
	       .daddr = {(__u16)dst, (__u16)(dst >> 16)},
	       .sport = sport_be,
	       .dport = dport_be};

	return (int)bpf_skb_store_bytes(skb, p->l3_off + offsetof(struct iphdr, check), &h,
					sizeof(h), 0);
}

#endif
