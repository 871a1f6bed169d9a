/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/lib/dp_site.h - sends tunnel packets over a site's Ethernet while that path is proved to work. The packets are the same as
 * inside WireGuard, so a flow can change its path at any time. */
#ifndef DP_SITE_H
#define DP_SITE_H

#include "bpf/lib/dp_encap.h"
#include "bpf/lib/dp_work.h"

/* 1: edge.conf names a site interface. Otherwise the verifier removes this code. */
const volatile __u32 dp_has_site = 0;

/* Can XDP send tunnel packets in this configuration? */
#define DP_HAS_ETHERNET (dp_mesh_l2 || dp_has_site)

DP_ARRAY(dp_site, struct dp_site, 1);

static __always_inline struct dp_site *dp_site_get(void)
{
	return dp_has_site ? dp_array_at(&dp_site, 0) : 0;
}

/* The Ethernet next hop towards another node, on a fabric or inside a site. 0: there is none. */
static __always_inline struct dp_l2 *dp_l2_of(__u32 node_idx, const struct dp_node *node)
{
	const dp_alias64 *addr = (const dp_alias64 *)node->addr, *known;
	struct dp_l2 *l2 = bpf_map_lookup_elem(&dp_l2, &node_idx);

	if (DP_RARE(!l2 || !l2->ifindex || (node->flags & DP_NODE_SELF)))
		return 0;
	if (dp_has_site &&
	    DP_RARE(l2->heard_ticks + (__u64)node->site_lease_s * dp_hz <= bpf_jiffies64()))
		return 0;
	known = (const dp_alias64 *)l2->addr;
	return DP_RARE(known[0] != addr[0] || known[1] != addr[1]) ? 0 : l2;
}

static __always_inline struct dp_l2 *dp_l2_to(__u32 node_idx)
{
	struct dp_node *node = dp_node_get(node_idx);

	return node ? dp_l2_of(node_idx, node) : 0;
}

/* Did a tunnel packet come from the node's proved MAC address? If so, it renews the lease of the path. */
static __always_inline int dp_site_hear(__u32 node_idx, __u32 ifindex, const void *frame,
					const void *end)
{
	struct dp_l2 *l2 = bpf_map_lookup_elem(&dp_l2, &node_idx);
	const __u16 *mac = frame + ETH_ALEN, *known;
	__u64 now_ticks = bpf_jiffies64();

	if (!l2 || l2->ifindex != ifindex || (const void *)(mac + 3) > end)
		return 0;
	known = (const __u16 *)l2->dst;
	if (mac[0] != known[0] || mac[1] != known[1] || mac[2] != known[2])
		return 0;
	if (DP_RARE(l2->heard_ticks != now_ticks)) /* all CPUs read this cache line */
		l2->heard_ticks = now_ticks;
	return 1;
}

/* The verdict that sends the IP packet at l3_off on an Ethernet. macs holds the destination and then the source. */
static __always_inline int dp_send_frame(struct __sk_buff *skb, __u32 l3_off, const __u8 *macs,
					 __u32 ifindex)
{
	__be16 proto_be = (__be16)skb->protocol;

	if ((!l3_off && bpf_skb_change_head(skb, DP_ETH_BYTES, 0)) ||
	    bpf_skb_store_bytes(skb, 0, macs, 2 * ETH_ALEN, 0) ||
	    bpf_skb_store_bytes(skb, 2 * ETH_ALEN, &proto_be, sizeof(proto_be), 0))
		return TC_ACT_SHOT;
	return (int)bpf_redirect(ifindex, 0);
}

/* The verdict that sends a packet after dp_encap(). Only WireGuard carries what exceeds the mesh MTU. It also carries fragments,
 * because a small last one must not overtake the large first one. */
/* Work: reads pkt, wrap. */
__noinline int dp_send_wrapped(struct __sk_buff *skb, struct dp_work *w)
{
	struct dp_host *host = dp_host_get();
	struct dp_l2 *l2;

	if (!w || !host)
		return TC_ACT_SHOT;
	l2 = dp_has_site ? dp_l2_to(w->wrap.node_idx) : 0;
	if (!l2 || w->pkt.frag || DP_NOTE_OF(skb) == DP_NOTE_MERGED ||
	    w->wrap.segment_bytes + dp_overhead(host, l2->addr, w->wrap.seq) > host->mesh_mtu)
		return dp_send_mesh(host);
	return dp_send_frame(skb, w->wrap.l2, l2->dst, l2->ifindex);
}

#endif
