/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/lib/dp_nat.h - rewrite one address and both ports, clamp the MSS of a SYN.
 *
 * Checksums by the skb helpers only: right for partial checksums, complete ones and super-packets.
 * In IPv6 no header checksum balances a changed address; storing it with BPF_F_RECOMPUTE_CSUM takes back what
 * BPF_F_PSEUDO_HDR does to skb->csum (needed before BPF_F_IPV6 existed, and right on all kernels).
 */
#ifndef DP_NAT_H
#define DP_NAT_H

#include "bpf/lib/dp_csum.h"
#include "bpf/lib/dp_work.h"

enum dp_side { DP_DESTINATION, DP_SOURCE };

/* Describes a rewrite for dp_nat() or dp_icmp_nat(). */
static __always_inline void dp_nat_set(struct dp_work *w, enum dp_side side, const void *addr,
				       __be16 sport_be, __be16 dport_be)
{
	dp_addr_copy(w->nat.addr, addr);
	w->nat.sport_be = sport_be;
	w->nat.dport_be = dport_be;
	w->nat.is_src = side == DP_SOURCE;
}

static __always_inline __u32 dp_addr_off(const struct dp_pkt *p, __u32 is_src)
{
	if (p->family == 4)
		return p->l3_off + offsetof(struct iphdr, daddr) - (is_src ? 4 : 0);
	return p->l3_off + offsetof(struct ipv6hdr, daddr) - (is_src ? 16 : 0);
}

/* Here and below, `diff` is what the new address adds to a checksum. */
static __always_inline int dp_nat_l3(struct __sk_buff *skb, const struct dp_pkt *p, __u32 is_src,
				     const __u8 *addr, __u32 diff)
{
	if (p->family == 6)
		return dp_store(skb, dp_addr_off(p, is_src), addr, 16);
	return bpf_skb_store_bytes(skb, dp_addr_off(p, is_src), addr + 12, 4, 0) ||
	       bpf_l3_csum_replace(skb, p->l3_off + offsetof(struct iphdr, check), 0, diff, 0);
}

static __always_inline int dp_nat_l4(struct __sk_buff *skb, const struct dp_pkt *p,
				     const struct dp_nat *n, __u32 diff)
{
	const dp_word32 *old_ports = (const void *)&p->sport_be,
			*ports = (const void *)&n->sport_be;
	__u64 flags = p->l4_proto == IPPROTO_UDP ? BPF_F_MARK_MANGLED_0 : 0;
	__u32 csum_off = dp_csum_off(p->l4_off, p->l4_proto);

	if (bpf_l4_csum_replace(skb, csum_off, 0, diff, flags | BPF_F_PSEUDO_HDR))
		return -1;
	return *ports != *old_ports &&
	       (bpf_l4_csum_replace(skb, csum_off, *old_ports, *ports, flags | sizeof(*ports)) ||
		bpf_skb_store_bytes(skb, p->l4_off, ports, sizeof(*ports), 0));
}

/* Rewrites dp_work.pkt as dp_work.nat says; of a later fragment, the address alone. 0, or negative and the packet may be
 * half rewritten: drop it. Offsets in dp_work.pkt are those of now. */
/* Work: reads nat, pkt. */
__noinline int dp_nat(struct __sk_buff *skb, struct dp_work *w)
{
	__u32 diff;

	if (!w)
		return -1;
	diff = dp_csum_addr(w->nat.is_src ? w->pkt.src : w->pkt.dst, w->nat.addr, w->pkt.family);
	if (w->pkt.frag != DP_FRAG_LATER && dp_nat_l4(skb, &w->pkt, &w->nat, diff))
		return -1;
	return dp_nat_l3(skb, &w->pkt, w->nat.is_src, w->nat.addr, diff) ? -1 : 0;
}

/* dp_nat() for a packet that later steps read: dp_work.pkt gets the new address and ports too. */
static __always_inline int dp_nat_and_update(struct __sk_buff *skb, struct dp_work *w,
					     const enum dp_side side, const void *addr,
					     __be16 sport_be, __be16 dport_be)
{
	dp_nat_set(w, side, addr, sport_be, dport_be);
	if (dp_nat(skb, w))
		return -1;
	dp_addr_copy(side == DP_SOURCE ? w->pkt.src : w->pkt.dst, w->nat.addr);
	w->pkt.sport_be = w->nat.sport_be;
	w->pkt.dport_be = w->nat.dport_be;
	return 0;
}

#define DP_TCP_OPT_MSS 2
#define DP_TCP_OPTS_MAX 12 /* options looked at; MSS comes first in every stack we know */

/* Lowers the MSS option of a SYN to mss; never raises it, never adds one. A segment without the option, or with
 * options not understood, is left alone. Negative: rewriting failed, drop. */
/* Work: none. */
__noinline int dp_clamp_mss(struct __sk_buff *skb, __u32 l4_off, __u32 l4_bytes, __u32 mss)
{
	__u32 off = l4_off + sizeof(struct tcphdr), end = l4_off + l4_bytes;

	for (int i = 0; i < DP_TCP_OPTS_MAX; i++) {
		__u8 opt[4] = {};
		__be16 old_be, new_be;

		if (off + sizeof(opt) > end || bpf_skb_load_bytes(skb, off, opt, sizeof(opt)))
			return 0;
		if (opt[0] == 0)
			return 0;
		if (opt[0] == 1) {
			off++;
			continue;
		}
		if (opt[0] != DP_TCP_OPT_MSS || opt[1] != 4) {
			if (opt[1] < 2)
				return 0;
			off += opt[1];
			continue;
		}
		if (((__u32)opt[2] << 8 | opt[3]) <= mss)
			return 0;
		__builtin_memcpy(&old_be, opt + 2, sizeof(old_be));
		new_be = bpf_htons(mss);
		if (bpf_skb_store_bytes(skb, off + 2, &new_be, sizeof(new_be), 0))
			return -1;
		/* The option may stand on an odd offset: then its two bytes count swapped. */
		if ((off - l4_off) & 1) {
			old_be = __builtin_bswap16(old_be);
			new_be = __builtin_bswap16(new_be);
		}
		return (int)bpf_l4_csum_replace(skb, dp_csum_off(l4_off, IPPROTO_TCP), old_be,
						new_be, sizeof(new_be));
	}
	return 0;
}

/* The clamp for one packet of a flow whose other half goes through a tunnel of `overhead` bytes. */
static __always_inline int dp_clamp_syn(struct __sk_buff *skb, const struct dp_pkt *p,
					__u32 mesh_mtu, __u32 overhead)
{
	__u32 headers = dp_ip_bytes(p->family) + sizeof(struct tcphdr);

	if (p->l4_proto != IPPROTO_TCP || !(p->tcp_flags & DP_TCP_SYN) ||
	    mesh_mtu <= overhead + headers)
		return 0;
	return dp_clamp_mss(skb, p->l4_off, p->l4_bytes, mesh_mtu - overhead - headers);
}

#endif
