/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/prog/dp_parts.h - carries a tunnel packet above the path MTU in parts, which the peer joins.
 *
 * Many paths drop IP fragments, but a part is an ordinary WireGuard packet. It consists of the outer IP header, struct dp_part_head
 * and a share of the bytes that followed the IP header. This code runs only on a mesh device without link headers.
 */
#ifndef DP_PARTS_H
#define DP_PARTS_H

#include "bpf/lib/dp_csum.h"
#include "bpf/lib/dp_encap.h"
#include "bpf/lib/dp_work.h"

#define DP_PART_GRE 0x300088b5u /* GRE flags that prevent merging, and an experimental EtherType */
#define DP_SEGMENTS_MAX 128u
#define DP_ROOM_MAX 4095u /* of one bpf_skb_adjust_room() */

struct dp_part_head {
	__be32 gre_be;
	__u32 id; /* random, like id2 */
	__u16 id2;
	__u8 idx, count;
};

/* Parts that wait for the rest of their packet. Full: the least recently used goes, which also clears away incomplete packets. */
struct {
	__uint(type, BPF_MAP_TYPE_LRU_HASH);
	__uint(max_entries, 1024);
	__uint(key_size, sizeof(struct dp_part_head));
	__uint(value_size, __builtin_offsetof(struct dp_part, data) + DP_PART_BYTES);
} dp_parts SEC(".maps");

static __always_inline __u32 dp_outer_bytes(const struct __sk_buff *skb)
{
	return dp_ip_bytes(dp_skb_family(skb));
}

/* Makes the IP header at `off` state that its packet ends where the frame does. 0, or it has failed. */
/* Work: none. */
__noinline int dp_put_length(struct __sk_buff *skb, __u32 off)
{
	struct iphdr ip;
	__be16 bytes_be;

	if (bpf_skb_load_bytes(skb, off, &ip, sizeof(ip)))
		return -1;
	bytes_be = bpf_htons(skb->len - off - (ip.version == 6 ? sizeof(struct ipv6hdr) : 0));
	if (ip.version == 6)
		return dp_store(skb, off + offsetof(struct ipv6hdr, payload_len), &bytes_be, 2);
	ip.check = dp_csum_apply(ip.check, dp_csum_word(ip.tot_len, bytes_be));
	ip.tot_len = bytes_be;
	return dp_store(skb, off, &ip, sizeof(ip));
}

/* Replaces all from `off` on with these bytes, and corrects the outer header. 0, or it has failed. */
static __always_inline int dp_put_tail(struct __sk_buff *skb, __u32 off, const __u8 *data,
				       __u32 bytes, const __u32 max)
{
	return bpf_skb_change_tail(skb, off + bytes, 0) ||
	       bpf_skb_store_bytes(skb, off, data, dp_within(bytes, max), 0) ||
	       dp_put_length(skb, 0);
}

/* Sets the packet's length and spoils all behind the IP header. bpf_skb_change_tail() refuses an encapsulated packet. */
/* Work: none. */
__noinline int dp_resize(struct __sk_buff *skb, __u32 bytes)
{
	for (__u32 i = 0; i <= DP_PARTS_BYTES / DP_ROOM_MAX && skb->len != bytes; i++)
		bpf_skb_adjust_room(
			skb,
			(__s32)(skb->len > bytes + DP_ROOM_MAX ? -DP_ROOM_MAX : bytes - skb->len),
			BPF_ADJ_ROOM_NET, 0);
	return skb->len != bytes || dp_put_length(skb, 0);
}

/* Sends all parts but the last, and turns the packet into the last one. 0, or it has failed. */
/* Work: changes part. */
__noinline int dp_parts_send(struct __sk_buff *skb, struct dp_work *w)
{
	__u32 off = dp_outer_bytes(skb), bytes = skb->len - off;
	struct dp_part_head h = {.gre_be = bpf_htonl(DP_PART_GRE),
				 .id = bpf_get_prandom_u32(),
				 .id2 = (__u16)bpf_get_prandom_u32(),
				 .count = (bytes + DP_PART_BYTES - 1) / DP_PART_BYTES};

	if (!w || bpf_skb_load_bytes(skb, off, w->part.data, dp_within(bytes, DP_PARTS_BYTES)))
		return -1;
	for (__u32 at = 0; at < DP_PARTS_BYTES && at < bytes; at += DP_PART_BYTES, h.idx++) {
		__u64 share = dp_within(bytes - at, DP_PART_BYTES);

		if ((at && bpf_clone_redirect(skb, skb->ifindex, 0) < 0) ||
		    dp_resize(skb, off + sizeof(h) + share) || dp_store(skb, off, &h, sizeof(h)) ||
		    bpf_skb_store_bytes(skb, off + sizeof(h), w->part.data + at, share, 0))
			return -1;
	}
	return 0;
}

/* dp_work.pkt is GRE to this node. DP_GO: it is no part, or has become the whole packet. Otherwise how the program ends. */
/* Work: reads pkt; changes part. */
__noinline enum dp_step dp_parts_join(struct __sk_buff *skb)
{
	struct dp_work *w = dp_work_get();
	__u32 off = dp_outer_bytes(skb);
	struct dp_part_head h;
	struct dp_part *part;

	if (!w || bpf_skb_load_bytes(skb, off, &h, sizeof(h)) ||
	    h.gre_be != bpf_htonl(DP_PART_GRE) || !dp_known_get(w->pkt.src))
		return DP_GO;
	part = &w->part;
	part->bytes = skb->len - off - sizeof(h);
	if (h.count > DP_PARTS_MAX || h.idx >= h.count || part->bytes > DP_PART_BYTES ||
	    bpf_skb_load_bytes(skb, off + sizeof(h), part->data,
			       dp_within(part->bytes, DP_PART_BYTES)) ||
	    bpf_map_update_elem(&dp_parts, &h, part, BPF_ANY))
		return DP_STOP(DP_R_GRE_BAD, TC_ACT_SHOT);
	for (__u32 i = 0; i < DP_PARTS_MAX && i < h.count; i++) {
		h.idx = i;
		if (!bpf_map_lookup_elem(&dp_parts, &h))
			return DP_STOP(DP_R_PART_STORED, TC_ACT_STOLEN);
	}
	/* The verifier forgets a 32-bit counter that clang 13 keeps in half of a stack slot. */
	for (__u64 i = 0; i < DP_PARTS_MAX && i < h.count; i++, off = skb->len) {
		h.idx = i;
		part = bpf_map_lookup_elem(&dp_parts, &h);
		/* The deletion fails if another CPU has taken or evicted the part during the copy. */
		if (!part || dp_put_tail(skb, off, part->data, part->bytes, DP_PART_BYTES) ||
		    bpf_map_delete_elem(&dp_parts, &h))
			return DP_STOP(DP_R_GRE_BAD, TC_ACT_SHOT);
	}
	return DP_GO;
}

/* Makes the kernel cut a merged TCP packet into smaller segments. Added room lowers the segment size, and its removal keeps it. */
static __always_inline int dp_segments_shrink(struct __sk_buff *skb, __u32 excess)
{
	for (int i = 0; i < 2 && excess; i++) {
		__s32 room = (__s32)(excess < DP_ROOM_MAX ? excess : DP_ROOM_MAX);

		if (bpf_skb_adjust_room(skb, room, BPF_ADJ_ROOM_NET, 0) ||
		    bpf_skb_adjust_room(skb, -room, BPF_ADJ_ROOM_NET, BPF_F_ADJ_ROOM_FIXED_GSO))
			return -1;
		excess -= room;
	}
	return 0;
}

/* Reduces a merged UDP packet to one datagram. The original sends a clone through this hook for each datagram but the last, which
 * overwrites dp_work.pkt with the same values. 0, or it has failed. */
/* Work: reads pkt; changes part. */
__noinline int dp_datagrams_separate(struct __sk_buff *skb, struct dp_work *w, __u32 is_clone)
{
	__be16 old_be, new_be;
	__u32 l4_off, bytes;

	if (!w)
		return -1;
	l4_off = w->pkt.l4_off;
	if (!is_clone) {
		skb->tc_index = DP_NOTE_DATAGRAM;
		skb->cb[0] = l4_off + sizeof(struct udphdr);
		for (__u32 i = 0; i < DP_SEGMENTS_MAX && skb->cb[0] + skb->gso_size < skb->len;
		     i++) {
			bpf_clone_redirect(skb, skb->ifindex, 0);
			skb->cb[0] += skb->gso_size;
		}
		skb->tc_index = 0;
	}
	bytes = skb->len - skb->cb[0] < skb->gso_size ? skb->len - skb->cb[0] : skb->gso_size;
	old_be = bpf_htons(skb->len - l4_off);
	new_be = bpf_htons(bytes + sizeof(struct udphdr));
	return bpf_skb_load_bytes(skb, skb->cb[0], w->part.data,
				  dp_within(bytes, DP_PARTS_BYTES)) ||
	       dp_put_tail(skb, l4_off + sizeof(struct udphdr), w->part.data, bytes,
			   DP_PARTS_BYTES) ||
	       dp_put_length(skb, w->pkt.l3_off) ||
	       dp_store(skb, l4_off + offsetof(struct udphdr, len), &new_be, sizeof(new_be)) ||
	       bpf_l4_csum_replace(skb, dp_csum_off(l4_off, IPPROTO_UDP), old_be, new_be,
				   BPF_F_PSEUDO_HDR | sizeof(new_be));
}

/* Makes the tunnel packet around dp_work.pkt fit the path to the node. 0, or it has failed. */
static __always_inline int dp_parts_fit(struct __sk_buff *skb, struct dp_work *w,
					const struct dp_host *host, const struct dp_node *node)
{
	const struct dp_pkt *p = &w->pkt;
	__u32 mtu = dp_padded_mtu(host, node), bytes = p->l3_off + dp_segment_bytes(skb, p);
	__u32 note = DP_NOTE_OF(skb);

	skb->tc_index = 0;
	if (note != DP_NOTE_OVERSIZED && dp_datagrams_separate(skb, w, note == DP_NOTE_DATAGRAM))
		return -1;
	if (bytes <= mtu || skb->len <= mtu || bytes > DP_PARTS_BYTES)
		return 0;
	if (skb->gso_size)
		return p->l4_proto == IPPROTO_TCP && dp_segments_shrink(skb, bytes - mtu);
	return (!p->frag && dp_is_tcp_udp(p) &&
		dp_csum_finish(skb, w, 0, p->l4_off, p->l4_proto)) ||
	       dp_parts_send(skb, w);
}

#endif
