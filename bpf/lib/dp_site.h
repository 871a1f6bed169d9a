/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/lib/dp_site.h - sends tunnel packets over a site's Ethernet while that path is proved to work. The packets are the same as
 * inside WireGuard, so a flow can change its path at any time. */
#ifndef DP_SITE_H
#define DP_SITE_H

#include "bpf/abi/dp_site_abi.h"
#include "bpf/lib/dp_encap.h"
#include "bpf/lib/dp_work.h"

/* 1: edge.conf names a site interface. Otherwise the verifier removes this code. */
const volatile __u32 dp_has_site = 0;

/* Can XDP send tunnel packets in this configuration? */
#define DP_HAS_ETHERNET (dp_mesh_l2 || dp_has_site)

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, struct dp_site);
} dp_site SEC(".maps");

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, 4096);
	__type(key, __u32);
	__type(value, struct dp_site_path);
} dp_site_path SEC(".maps");

/* The Ethernet next hop towards another node, on a fabric or inside a site. 0: there is none. */
static __always_inline struct dp_l2 *dp_l2_of(__u32 node_idx, const struct dp_node *node)
{
	const dp_alias64 *addr = (const dp_alias64 *)node->addr, *known;
	struct dp_site_path *path;
	struct dp_l2 *l2;

	if (dp_has_site) {
		path = bpf_map_lookup_elem(&dp_site_path, &node_idx);
		if (DP_RARE(!path ||
			    path->heard_ticks + DP_SITE_LIFE_MS * dp_hz / 1000 <= bpf_jiffies64()))
			return 0;
		l2 = &path->l2;
	} else {
		l2 = bpf_map_lookup_elem(&dp_l2, &node_idx);
	}
	if (DP_RARE(!l2 || !l2->ifindex || (node->flags & DP_NODE_SELF)))
		return 0;
	known = (const dp_alias64 *)l2->addr;
	return DP_RARE(known[0] != addr[0] || known[1] != addr[1]) ? 0 : l2;
}

static __always_inline struct dp_l2 *dp_l2_to(__u32 node_idx)
{
	struct dp_node *node = dp_node_get(node_idx);

	return node ? dp_l2_of(node_idx, node) : 0;
}

/* The verdict that sends a packet that dp_encap_as() has encapsulated by *wrap. Only WireGuard carries what exceeds the mesh MTU. */
static __always_inline int dp_send_node(struct __sk_buff *skb, const struct dp_wrap *wrap,
					const struct dp_host *host)
{
	struct dp_l2 *l2 = dp_has_site ? dp_l2_to(wrap->node_idx) : 0;
	__be16 proto_be = (__be16)skb->protocol;

	if (!l2 || wrap->segment_bytes + dp_overhead(host, l2->addr, wrap->seq) > host->mesh_mtu)
		return dp_send_mesh(host);
	if ((!wrap->l2 && bpf_skb_change_head(skb, DP_ETH_BYTES, 0)) ||
	    bpf_skb_store_bytes(skb, 0, l2->dst, 2 * ETH_ALEN, 0) ||
	    bpf_skb_store_bytes(skb, 2 * ETH_ALEN, &proto_be, sizeof(proto_be), 0))
		return TC_ACT_SHOT;
	return (int)bpf_redirect(l2->ifindex, 0);
}

/* The same by dp_work.wrap. Fragments take WireGuard: a small last one must not overtake the large first one. */
/* Work: reads pkt, wrap. */
__noinline int dp_send_wrapped(struct __sk_buff *skb)
{
	struct dp_work *w = dp_work_get();
	struct dp_host *host = dp_host_get();

	if (!w || !host)
		return TC_ACT_SHOT;
	return w->pkt.frag ? dp_send_mesh(host) : dp_send_node(skb, &w->wrap, host);
}

#endif
