/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/prog/dp_xlat_in.h - restores a translated packet (dp_xlat.h). It then continues like one whose GRE header is off. */
#ifndef DP_XLAT_IN_H
#define DP_XLAT_IN_H

#include "bpf/lib/dp_xlat.h"
#include "bpf/prog/dp_mesh_relay.h"

struct dp_xlat_search {
	__u32 hash, vip_idx;
};

/* 1 ends bpf_loop(). */
static long dp_xlat_search_step(__u32 round, struct dp_xlat_search *s)
{
	__u32 vip_idx = round + 1;
	struct dp_vip *vip = dp_vip_get(vip_idx);

	s->vip_idx = vip_idx;
	return !vip || DP_XLAT_VIP(vip->addr) == s->hash;
}

/* The index of the only VIP that can have this hash. The search is needed while the sender lacks a VIP that shares the slot. */
/* Work: none. */
__noinline __u32 dp_xlat_vip_idx(__u32 hash)
{
	__u32 slot = hash / ((1u << DP_XLAT_VIP_BITS) / DP_VIP_SLOTS);
	struct dp_xlat_search s = {.hash = hash, .vip_idx = dp_vip_in_slot(slot)};

	if (DP_RARE(s.vip_idx == DP_VIP_SLOT_ASK))
		bpf_loop(1u << DP_XLAT_VIP_BITS, dp_xlat_search_step, &s, 0);
	return s.vip_idx;
}

/* 0, or the reason to drop. */
static __always_inline enum dp_reason dp_xlat_to6(struct __sk_buff *skb, struct dp_xlat_header *h,
						  __u32 flags)
{
	__u32 hash = flags % (1u << DP_XLAT_VIP_BITS), vip_idx = dp_xlat_vip_idx(hash);
	struct dp_vip *vip = vip_idx ? dp_vip_get(vip_idx) : 0;
	__be32 client[] = {h->src.carried_be[0], h->src.carried_be[1], h->dst.carried_be[0],
			   h->dst.carried_be[1]};
	__u64 old_sum = dp_xlat_sum(&h->src, 1);

	if (!vip || DP_XLAT_VIP(vip->addr) != hash || dp_addr_is_v4(vip->addr))
		return DP_R_TRANSLATED_BAD;
	if (flags & DP_XLAT_REPLY) {
		dp_addr_copy(&h->src, vip->addr);
		dp_addr_copy(&h->dst, client);
	} else {
		dp_addr_copy(&h->src, client);
		dp_addr_copy(&h->dst, vip->addr);
	}
	return dp_xlat_put(skb, dp_mesh_l2, h, old_sum) ? DP_R_ENCAP_FAILED : 0;
}

/* The same for IPv4. Only a packet that may be fragmented needs an id (RFC 6864). Random ids would keep the client from merging. */
static __always_inline enum dp_reason dp_xlat_to4(struct __sk_buff *skb,
						  const struct dp_xlat_header *h, __u32 flags)
{
	__u32 bytes = skb->len - dp_mesh_l2 - DP_XLAT_GROWTH;
	__be32 src = h->src.carried_be[1], dst = h->dst.carried_be[1];
	__be32 ip[] = {
		bpf_htonl(0x45000000u | (bpf_ntohl(h->class_label_be) >> 4 & 0xff0000) | bytes),
		flags & DP_XLAT_DF ? bpf_htonl(0x4000u) : (__u16)bpf_get_prandom_u32(),
		h->hop_limit | h->l4_proto << 8, src, dst};

	if (bytes > 0xffff)
		return DP_R_TRANSLATED_BAD;
	ip[2] |= (__u32)dp_ip4_csum((const void *)ip) << 16;
	if (dp_xlat_resum(skb, dp_mesh_l2, h->l4_proto, dp_xlat_sum(&h->src, 1) + src + dst) ||
	    bpf_skb_change_proto(skb, bpf_htons(ETH_P_IP), 0) ||
	    bpf_skb_store_bytes(skb, dp_mesh_l2, ip, sizeof(ip), BPF_F_RECOMPUTE_CSUM))
		return DP_R_ENCAP_FAILED;
	return 0;
}

static __always_inline enum dp_step dp_xlat_offered(__u32 node_idx, __u32 flags)
{
	struct dp_transit_peer *peer = dp_transit_peer(node_idx);

	if (peer) {
		peer->has_offered = 1;
		peer->is_tcp_only = !!(flags & DP_XLAT_TCP_ONLY);
		peer->xlat_until_ticks = flags & DP_XLAT_AGREED
						 ? bpf_jiffies64() + DP_XLAT_LEASE_MS * dp_hz / 1000
						 : 0;
	}
	return DP_STOP(DP_R_TRANSLATION_OFFERED, TC_ACT_STOLEN);
}

static __always_inline int dp_xlat_is_whole(const struct __sk_buff *skb,
					    const struct dp_xlat_header *h)
{
	__u32 bytes = bpf_ntohs(h->payload_bytes_be);

	return bpf_ntohl(h->class_label_be) >> 28 == 6 &&
	       dp_mesh_l2 + sizeof(*h) + bytes == skb->len &&
	       ((h->l4_proto == IPPROTO_TCP && bytes >= sizeof(struct tcphdr)) ||
		(h->l4_proto == IPPROTO_UDP && bytes >= sizeof(struct udphdr)));
}

/* Ingress of the mesh device. DP_IS_PASS: the packet is not translated. DP_GO: it is restored, and dp_work.tunnel describes it.
 * Otherwise how the program ends. */
/* Work: changes tunnel. */
__noinline enum dp_step dp_xlat_in(struct __sk_buff *skb, struct dp_work *w)
{
	struct dp_xlat_header h;
	struct dp_host *host;
	struct dp_node *from;
	__u32 from_idx, flags;
	enum dp_reason rc;

	if (!dp_xlat_read(skb, &h))
		return DP_IS_PASS;
	host = dp_host_get();
	from_idx = dp_xlat_node(h.src.head_be);
	from = dp_node_get(from_idx);
	if (!host || !w || !from || !dp_xlat_is_whole(skb, &h))
		return DP_STOP(DP_R_TRANSLATED_BAD, TC_ACT_SHOT);
	if (dp_xlat_tag_in(h.dst.head_be) != dp_xlat_own_tag(host, from)) {
		__u32 to_idx = dp_xlat_node(h.dst.head_be);

		return dp_is_relay_of(&from_idx, &to_idx)
			       ? DP_STOP(DP_R_MESH_RELAYED, dp_send_marked(skb, host))
			       : DP_STOP(DP_R_TRANSLATED_BAD, TC_ACT_SHOT);
	}
	flags = dp_xlat_bits(h.dst.head_be);
	if ((flags & (DP_XLAT_IPV6 | DP_XLAT_OFFER)) == DP_XLAT_OFFER)
		return dp_xlat_offered(from_idx, flags);
	w->tunnel = (struct dp_tunnel){.from_idx = from_idx,
				       .edge_idx = from_idx,
				       .key = DP_GRE_KEY(flags & DP_XLAT_REPLY ? DP_GRE_F_REPLY : 0,
							 dp_xlat_bits(h.src.head_be)),
				       .inner_off = dp_mesh_l2};
	rc = flags & DP_XLAT_IPV6 ? dp_xlat_to6(skb, &h, flags) : dp_xlat_to4(skb, &h, flags);
	w->tunnel.inner_proto_be = skb->protocol;
	return rc ? DP_STOP(rc, TC_ACT_SHOT) : DP_GO;
}

#endif
