/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/lib/dp_quick.h - reads an ordinary packet for the edge's fast path (dp_quick_edge.h), which needs no dp_work.
 *
 * An ordinary packet is a whole TCP or UDP packet without IP options or extension headers.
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

#endif
