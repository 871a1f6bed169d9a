/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/prog/dp_tc_site.h - what arrives on a site's Ethernet: hellos, and tunnel packets. A tunnel packet enters the mesh device as if
 * WireGuard had decrypted it. Nothing else is touched, so gossip and the host's own traffic cannot take this path. */
#ifndef DP_TC_SITE_H
#define DP_TC_SITE_H

#include "bpf/lib/dp_count.h"
#include "bpf/lib/dp_lookup.h"
#include "bpf/lib/dp_site.h"
#include "bpf/lib/dp_work.h"

#define DP_PACKET_HOST 0

static __always_inline void dp_site_note_reply(struct dp_site_path *peer,
					       const struct dp_site *site,
					       const struct dp_site_hello *hello, const __u8 *mac)
{
	__u8 seq = (__u8)bpf_ntohl(hello->seq_be);

	if (seq == peer->seq)
		return;
	if (seq != (__u8)(peer->seq + 1))
		peer->streak = 1;
	else if (peer->streak < DP_SITE_STREAK)
		peer->streak++;
	peer->seq = seq;
	if (peer->streak < DP_SITE_STREAK)
		return;
	dp_addr_copy(peer->l2.addr, hello->addr);
	__builtin_memcpy(peer->l2.dst, mac, ETH_ALEN);
	__builtin_memcpy(peer->l2.src, site->mac, ETH_ALEN);
	peer->l2.ifindex = site->ifindex;
	peer->heard_ticks = bpf_jiffies64();
	peer->heard_ms = (__u32)(bpf_ktime_get_coarse_ns() / 1000000);
}

static __always_inline int dp_site_hello(struct __sk_buff *skb, const struct dp_site *site)
{
	struct dp_site_hello hello __attribute__((aligned(8)));
	struct dp_self *self = dp_self_get();
	struct dp_site_path *peer;
	struct dp_node *node;
	__u8 mac[2 * ETH_ALEN];
	__u32 *node_idx;

	if (!self || !self->ready || bpf_skb_load_bytes(skb, DP_ETH_BYTES, &hello, sizeof(hello)) ||
	    bpf_skb_load_bytes(skb, ETH_ALEN, mac, ETH_ALEN))
		return TC_ACT_UNSPEC;
	node_idx = dp_known_get(hello.addr);
	node = node_idx ? dp_node_get(*node_idx) : 0;
	peer = node_idx ? bpf_map_lookup_elem(&dp_site_path, node_idx) : 0;
	if (!node || !peer || node->node_num != bpf_ntohl(hello.node_num_be))
		return TC_ACT_UNSPEC;
	if (hello.kind_be == bpf_htonl(DP_SITE_REPLY) && skb->pkt_type == DP_PACKET_HOST)
		dp_site_note_reply(peer, site, &hello, mac);
	node = dp_node_get(self->node_idx);
	if (hello.kind_be != bpf_htonl(DP_SITE_REQUEST) || !node)
		return TC_ACT_SHOT;
	hello.kind_be = bpf_htonl(DP_SITE_REPLY);
	hello.node_num_be = bpf_htonl(node->node_num);
	dp_addr_copy(hello.addr, node->addr);
	__builtin_memcpy(mac + ETH_ALEN, site->mac, ETH_ALEN);
	if (bpf_skb_store_bytes(skb, 0, mac, sizeof(mac), 0) ||
	    bpf_skb_store_bytes(skb, DP_ETH_BYTES, &hello, sizeof(hello), 0))
		return TC_ACT_SHOT;
	return (int)bpf_redirect(site->ifindex, 0);
}

/* Is it GRE to this node's mesh address? */
static __always_inline int dp_site_is_tunnel(struct __sk_buff *skb, const struct dp_host *host)
{
	union {
		struct iphdr v4;
		struct ipv6hdr v6;
	} ip __attribute__((aligned(8)));

	if (skb->pkt_type != DP_PACKET_HOST || !dp_skb_is_ip(skb) ||
	    bpf_skb_load_bytes(skb, DP_ETH_BYTES, &ip, sizeof(ip)))
		return 0;
	if (skb->protocol == bpf_htons(ETH_P_IP))
		return ip.v4.protocol == DP_NH_GRE &&
		       ip.v4.daddr == ((const dp_word32 *)host->mesh_addr4)[3];
	return ip.v6.nexthdr == DP_NH_GRE && dp_addr_same(&ip.v6.daddr, host->mesh_addr6);
}

/* Ingress of any Ethernet interface. TC_ACT_UNSPEC: the packet is not a site's. */
/* Work: none. */
__noinline int dp_site_in(struct __sk_buff *skb)
{
	struct dp_host *host = dp_host_get();
	__u32 zero = 0;
	struct dp_site *site = bpf_map_lookup_elem(&dp_site, &zero);

	if (!dp_has_site || !host || !site || skb->ifindex != site->ifindex)
		return TC_ACT_UNSPEC;
	if (skb->protocol == bpf_htons(DP_SITE_ETHERTYPE))
		return skb->vlan_present ? TC_ACT_UNSPEC : dp_site_hello(skb, site);
	if (!dp_site_is_tunnel(skb, host))
		return TC_ACT_UNSPEC;
	dp_count(DP_R_SITE_IN);
	return (int)bpf_redirect(host->mesh_ifindex, BPF_F_INGRESS);
}

#endif
