/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/lib/dp_encap.h - GRE with key over IPv4 or IPv6 between mesh addresses: put on, take off, send.
 *
 * Wire      28 or 48 bytes in front of the inner packet; outer TTL 64, DSCP zero, ECN copied, DF on IPv4
 * Devices   the mesh device carries bare IP (WireGuard, TUN) and l2 is 0 there; with dp_mesh_l2 set to 14 it is an
 *           Ethernet, and the kernel finds the neighbour
 * Order     helpers that change the packet void all pointers into it: callers keep offsets only
 */
#ifndef DP_ENCAP_H
#define DP_ENCAP_H

#include "bpf/lib/dp_csum.h"
#include "bpf/lib/dp_ecn.h"
#include "bpf/lib/dp_transit.h"
#include "bpf/lib/dp_work.h"

#define DP_OUTER_TTL 64
#define DP_GRE_FLAG_KEY 0x2000u
#define DP_GRE_FLAG_SEQ 0x1000u
#define DP_ETH_BYTES 14u
#define DP_EALREADY 114 /* errno.h is not there for BPF */

/* Bytes of link header on the mesh device: 0, or 14 for a mesh over Ethernet. Set before loading. */
const volatile __u32 dp_mesh_l2 = 0;

struct dp_gre {
	__be16 flags_be;
	__be16 proto_be;
	__be32 key_be;
	__be32 seq_be; /* only with DP_GRE_FLAG_SEQ */
};

/* Outer and GRE header towards `peer`, 0 = we have no mesh address of its family. */
static __always_inline __u32 dp_overhead(const struct dp_host *host, const void *peer, __u32 seq)
{
	__u32 gre = DP_GRE_BYTES + (seq ? DP_GRE_SEQ_BYTES : 0);

	if (dp_addr_is_v4(peer))
		return dp_addr_is_zero(host->mesh_addr4) ? 0 : sizeof(struct iphdr) + gre;
	if (dp_addr_is_zero(peer) || dp_addr_is_zero(host->mesh_addr6))
		return 0;
	return sizeof(struct ipv6hdr) + gre;
}

/* The largest tunnel packet that reaches a node. node may be 0. */
static __always_inline __u32 dp_path_mtu(const struct dp_host *host, const struct dp_node *node)
{
	return node && node->mtu && node->mtu < host->mesh_mtu ? node->mtu : host->mesh_mtu;
}

/* The same for a packet that this host has routed. Kernel WireGuard pads it up to the MTU of that route, not of the mesh device. */
static __always_inline __u32 dp_padded_mtu(const struct dp_host *host, const struct dp_node *node)
{
	return dp_path_mtu(host, node) & (dp_mesh_l2 ? ~0u : ~(DP_MTU_STEP - 1));
}

/* Does a tunnel packet of this size exceed the measured path? A packet at an ingress hook has no route. */
static __always_inline int dp_is_oversized(const struct __sk_buff *skb, const struct dp_host *host,
					   const struct dp_node *node, __u32 bytes)
{
	return !dp_mesh_l2 && DP_RARE(bytes > dp_padded_mtu(host, node)) && node->mtu &&
	       (skb->ingress_ifindex != skb->ifindex || bytes > dp_path_mtu(host, node));
}

/* The largest IP packet that will stand on the wire: this one, or one segment of a super-packet. */
static __always_inline __u32 dp_segment_bytes(const struct __sk_buff *skb, const struct dp_pkt *p)
{
	if (skb->gso_size)
		return p->l4_off - p->l3_off + p->l4_bytes + skb->gso_size;
	return p->l3_bytes;
}

static __always_inline __u16 dp_ip4_csum(const struct iphdr *ip)
{
	const dp_word32 *word = (const dp_word32 *)ip;

	return (__u16)~dp_csum_fold((__u64)word[0] + word[1] + word[2] + word[3] + word[4]);
}

/* total: bytes of the whole packet; a super-packet's may exceed the field, each of its segments gets its own. */
static __always_inline void dp_fill_ip4(dp_word32 *word, __u32 total, const void *from,
					const void *to, __u32 l4_proto, __u32 tos, __u32 is_df)
{
	/* Whole words, summed up in registers: reading back what was stored in smaller parts stalls the processor. */
	__be32 first = bpf_htonl(0x45000000u | tos << 16 | (total > 0xffff ? 0xffff : total));
	__be32 flags = is_df ? bpf_htonl(0x4000u) : 0,
	       third = bpf_htonl(DP_OUTER_TTL << 24 | l4_proto << 16);
	__be32 src = ((const dp_word32 *)from)[3], dst = ((const dp_word32 *)to)[3];

	word[0] = first;
	word[1] = flags;
	word[2] = third | (__u32)(__u16)~dp_csum_fold((__u64)first + flags + third + src + dst)
				  << 16;
	word[3] = src;
	word[4] = dst;
}

static __always_inline void dp_fill_ip6(struct ipv6hdr *ip, __u32 total, const void *from,
					const void *to, __u32 l4_proto, __u32 tos)
{
	__u32 payload = total - sizeof(*ip);
	dp_word32 *word = (dp_word32 *)ip;

	word[0] = bpf_htonl(0x60000000u | tos << 20);
	word[1] = bpf_htonl((payload > 0xffff ? 0xffff : payload) << 16 | l4_proto << 8 |
			    DP_OUTER_TTL);
	dp_addr_copy(&ip->saddr, from);
	dp_addr_copy(&ip->daddr, to);
}

/* The contents of the outer IP header and the GRE header. */
struct dp_outer {
	const void *peer;
	__u32 total; /* bytes of the outer packet */
	__u32 key, seq, ecn, is_df;
	__be16 inner_proto_be;
};

static __always_inline void dp_fill_outer(void *ip, const __u32 family, const struct dp_host *host,
					  const struct dp_outer *o)
{
	struct dp_gre *gre = ip + dp_ip_bytes(family);

	if (family == 4)
		dp_fill_ip4(ip, o->total, host->mesh_addr4, o->peer, IPPROTO_GRE, o->ecn, o->is_df);
	else
		dp_fill_ip6(ip, o->total, host->mesh_addr6, o->peer, IPPROTO_GRE, o->ecn);
	gre->flags_be = bpf_htons(DP_GRE_FLAG_KEY | (o->seq ? DP_GRE_FLAG_SEQ : 0));
	gre->proto_be = o->inner_proto_be;
	gre->key_be = bpf_htonl(o->key);
	if (o->seq)
		gre->seq_be = bpf_htonl(o->seq);
}

/* Fills *t from the GRE header that stands at `off`. Returns 0 if the header is not of this format. */
static __always_inline int dp_gre_read(const struct dp_gre *gre, __u32 off, struct dp_tunnel *t)
{
	int has_seq = gre->flags_be == bpf_htons(DP_GRE_FLAG_KEY | DP_GRE_FLAG_SEQ);

	t->key = bpf_ntohl(gre->key_be);
	t->seq = has_seq ? bpf_ntohl(gre->seq_be) : 0;
	t->inner_off = off + DP_GRE_BYTES + (has_seq ? DP_GRE_SEQ_BYTES : 0);
	t->inner_proto_be = gre->proto_be;
	return (has_seq || gre->flags_be == bpf_htons(DP_GRE_FLAG_KEY)) &&
	       DP_GRE_KEY_VERSION(t->key) == DP_GRE_VERSION &&
	       (gre->proto_be == bpf_htons(ETH_P_IP) || gre->proto_be == bpf_htons(ETH_P_IPV6));
}

static __always_inline int dp_gre_load(struct __sk_buff *skb, __u32 off, struct dp_tunnel *t)
{
	struct dp_gre gre = {};

	return !bpf_skb_load_bytes(skb, off, &gre, DP_GRE_BYTES) &&
	       !((gre.flags_be & bpf_htons(DP_GRE_FLAG_SEQ)) &&
		 bpf_skb_load_bytes(skb, off, &gre, sizeof(gre))) &&
	       dp_gre_read(&gre, off, t);
}

/* Makes room in a packet that GRO has merged with its tunnel on. The kernel still takes it for a tunnel packet after dp_decap(), and
 * refuses the flags for a new tunnel. A change of the family would break the segmentation of TCP, so that fails. */
static __always_inline int dp_make_room_again(struct __sk_buff *skb, __u32 overhead,
					      __u32 is_outer4, __u32 l4_proto)
{
	const __s32 grow = sizeof(struct ipv6hdr) - sizeof(struct iphdr);
	__be16 outer_be = is_outer4 ? bpf_htons(ETH_P_IP) : bpf_htons(ETH_P_IPV6);

	if (skb->protocol == outer_be)
		return (int)bpf_skb_adjust_room(skb, (__s32)overhead, BPF_ADJ_ROOM_MAC,
						BPF_F_ADJ_ROOM_FIXED_GSO);
	return (skb->gso_size && l4_proto == IPPROTO_TCP) ||
	       bpf_skb_adjust_room(skb, (__s32)overhead + (is_outer4 ? grow : -grow),
				   BPF_ADJ_ROOM_MAC, BPF_F_ADJ_ROOM_FIXED_GSO) ||
	       bpf_skb_change_proto(skb, outer_be, 0);
}

/* A priority tag is valid on one link only. */
static __always_inline int dp_untag(struct __sk_buff *skb)
{
	return skb->vlan_present && bpf_skb_vlan_pop(skb);
}

/* Must the datagrams of this merged packet be separated? Each costs a copy of the whole packet, so IP fragments are preferred unless
 * the path is narrow. */
static __always_inline int dp_is_separated(struct __sk_buff *skb, const struct dp_work *w,
					   const struct dp_host *host, const struct dp_node *node,
					   __u32 overhead)
{
	return !dp_mesh_l2 && skb->gso_size && w->pkt.l4_proto == IPPROTO_UDP &&
	       dp_path_mtu(host, node) < host->mesh_mtu &&
	       w->wrap.segment_bytes + overhead > node->mtu &&
	       dp_csum_is_pending(skb, dp_csum_off(w->pkt.l4_off, IPPROTO_UDP));
}

/* The state of a packet that is about to be encapsulated. */
enum dp_wrapping {
	DP_BARE,
	DP_STRIPPED, /* dp_tunnel_strip() has taken it out of a tunnel */
	DP_WRAPPED, /* it is in a tunnel of the same family. Overwriting that works for all merged packets */
};

/* Makes room for `overhead` bytes of headers towards the node. Returns 0 on success. */
static __always_inline long dp_make_room(struct __sk_buff *skb, const struct dp_work *w,
					 const struct dp_host *host, const struct dp_node *node,
					 __u32 overhead, enum dp_wrapping was)
{
	__u64 flags = BPF_F_ADJ_ROOM_FIXED_GSO;
	__u32 is_outer4 = dp_addr_is_v4(node->addr);
	long rc;

	if (was == DP_WRAPPED) {
		__s32 growth = (__s32)(overhead - (w->tunnel.inner_off - w->path.l2));

		return growth && bpf_skb_adjust_room(skb, growth, BPF_ADJ_ROOM_MAC, flags);
	}
	if (was == DP_BARE && dp_is_separated(skb, w, host, node, overhead)) {
		/* No helper can cut a merged packet that the kernel knows to be encapsulated. */
		skb->tc_index = DP_NOTE_MERGED;
	} else {
		flags |= BPF_F_ADJ_ROOM_ENCAP_L4_GRE |
			 (dp_mesh_l2 ? 0 : BPF_F_ADJ_ROOM_NO_CSUM_RESET);
		flags |= is_outer4 ? BPF_F_ADJ_ROOM_ENCAP_L3_IPV4 : BPF_F_ADJ_ROOM_ENCAP_L3_IPV6;
		rc = bpf_skb_adjust_room(skb, (__s32)overhead, BPF_ADJ_ROOM_MAC, flags);
		/* Some cards also mark a client's packet as a tunnel packet, for example on VXLAN's port. */
		if ((int)rc != -DP_EALREADY || (was == DP_BARE && skb->gso_size))
			return rc;
	}
	return dp_make_room_again(skb, overhead, is_outer4, w->pkt.l4_proto);
}

static __always_inline void dp_wrap_set(struct dp_work *w, __u32 node_idx, __u32 key, __u32 seq,
					__u32 l2, __u32 segment_bytes)
{
	w->wrap = (struct dp_wrap){node_idx, key, seq, l2, segment_bytes};
}

/* Puts GRE around the IP packet as dp_work.wrap says, and sets the mark that lets it out of the mesh device.
 * Returns 0, or the reason to drop. After TOO_BIG the packet is unchanged. */
/* Work: reads path, pkt, tunnel, wrap; changes bytes. */
__noinline enum dp_reason dp_encap(struct __sk_buff *skb, struct dp_work *w, enum dp_wrapping was)
{
	struct dp_host *host = dp_host_get();
	struct dp_node *node;
	struct dp_outer o;
	__u32 overhead;

	if (!host || !w || (was == DP_BARE && dp_untag(skb)))
		return DP_R_ENCAP_FAILED;
	node = dp_node_get(w->wrap.node_idx);
	overhead = node ? dp_overhead(host, node->addr, w->wrap.seq) : 0;
	if (!overhead)
		return DP_R_NODE_NO_ADDR;
	o.is_df = w->wrap.segment_bytes + overhead <= host->mesh_mtu;
	if (!o.is_df && dp_mesh_l2)
		return DP_R_TOO_BIG;
	if (!w->wrap.seq || w->wrap.key != DP_GRE_KEY_PING) {
		dp_mark(&node->has_sent);
		if (dp_is_oversized(skb, host, node, w->wrap.segment_bytes + overhead))
			skb->tc_index = DP_NOTE_OVERSIZED; /* the mesh device's hook makes it fit */
		if (was != DP_WRAPPED)
			dp_transit_sent(w->wrap.node_idx, w->wrap.key, w->wrap.segment_bytes);
	}
	if (dp_make_room(skb, w, host, node, overhead, was))
		return DP_R_ENCAP_FAILED;
	o.peer = node->addr;
	o.total = skb->len - w->wrap.l2;
	o.key = w->wrap.key;
	o.seq = w->wrap.seq;
	o.ecn = dp_ecn_at(skb, w->wrap.l2 + overhead);
	o.inner_proto_be = dp_eth_proto(w->pkt.family);
	dp_fill_outer(w->bytes, dp_addr_is_v4(node->addr) ? 4 : 6, host, &o);
	skb->mark = host->gre_mark;
	return dp_store(skb, w->wrap.l2, w->bytes, dp_within(overhead, sizeof(w->bytes)))
		       ? DP_R_ENCAP_FAILED
		       : 0;
}

/* Removes the padding that a link has added to a short frame. Returns 0 on success. */
static __always_inline int dp_unpad(struct __sk_buff *skb, const struct dp_pkt *p)
{
	__u32 frame_bytes = p->l3_off + p->l3_bytes;

	return !skb->gso_size && frame_bytes < skb->len && bpf_skb_change_tail(skb, frame_bytes, 0);
}

/* Verdict that sends an encapsulated packet out of the mesh device. */
static __always_inline int dp_send_mesh(const struct dp_host *host)
{
	if (dp_mesh_l2)
		return bpf_redirect_neigh(host->mesh_ifindex, 0, 0, 0);
	return bpf_redirect(host->mesh_ifindex, 0);
}

/* The same for a packet that dp_encap() has not marked. */
static __always_inline int dp_send_marked(struct __sk_buff *skb, const struct dp_host *host)
{
	skb->mark = host->gre_mark;
	return dp_send_mesh(host);
}

#define DP_ADJ_ROOM_DECAP_GRE (1ULL << 9) /* BPF_F_ADJ_ROOM_DECAP_L4_GRE */

/* Takes `strip` bytes of outer and GRE header off behind l2. IPv6 out of IPv4, and the reverse, go through
 * bpf_skb_change_proto, which makes the outer header one of the inner family: 6.1 has no flag for it. */
/* Work: none. */
__noinline int dp_decap(struct __sk_buff *skb, __u32 strip, __u32 outer_family, __u32 inner_family)
{
	if (outer_family != inner_family) {
		if (bpf_skb_change_proto(skb, dp_eth_proto(inner_family), 0))
			return -1;
		strip += dp_ip_bytes(inner_family) - dp_ip_bytes(outer_family);
	}
	/* A merged packet that keeps its GRE mark loses the uplink's segmentation offload. A kernel without the flag changes nothing. */
	if (skb->gso_size && !bpf_skb_adjust_room(skb, -(__s32)strip, BPF_ADJ_ROOM_MAC,
						  BPF_F_ADJ_ROOM_FIXED_GSO | DP_ADJ_ROOM_DECAP_GRE))
		return 0;
	return bpf_skb_adjust_room(skb, -(__s32)strip, BPF_ADJ_ROOM_MAC, BPF_F_ADJ_ROOM_FIXED_GSO);
}

/* Strips the tunnel and makes the offsets in dp_work.pkt (and .embed) those of the bare packet. */
/* Work: reads path, tunnel; changes embed, pkt. */
__noinline int dp_tunnel_strip(struct __sk_buff *skb, struct dp_work *w)
{
	__u32 strip;

	if (!w || dp_untag(skb))
		return -1;
	if (!w->tunnel.outer_family)
		return 0;
	strip = w->tunnel.inner_off - w->path.l2;
	if (dp_decap(skb, strip, w->tunnel.outer_family, w->pkt.family))
		return -1;
	w->pkt.l3_off -= strip;
	w->pkt.l4_off -= strip;
	w->embed.l3_off -= strip;
	w->embed.l4_off -= strip;
	return 0;
}

/* Gives the packet at l2 an Ethernet header (a new one if l2 is 0); the destination is zero: the kernel fills it in,
 * unless `to` names it. */
static __always_inline int dp_put_eth(struct __sk_buff *skb, __u32 l2, __u32 family, const __u8 *to)
{
	struct ethhdr eth __attribute__((aligned(8))) = {.h_proto = dp_eth_proto(family)};

	if (to)
		__builtin_memcpy(eth.h_dest, to, sizeof(eth.h_dest));
	return (!l2 && bpf_skb_change_head(skb, DP_ETH_BYTES, 0)) ||
	       bpf_skb_store_bytes(skb, 0, &eth, sizeof(eth), 0);
}

/* The same for dp_work.pkt, whose offsets follow. Returns 0 on success. */
static __always_inline int dp_enframe(struct __sk_buff *skb, struct dp_work *w)
{
	__u32 l2 = w->path.l2;

	w->pkt.l3_off += DP_ETH_BYTES - l2;
	w->pkt.l4_off += DP_ETH_BYTES - l2;
	w->path.l2 = DP_ETH_BYTES;
	return dp_put_eth(skb, l2, w->pkt.family, 0);
}

#endif
