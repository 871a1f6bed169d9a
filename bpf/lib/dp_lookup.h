/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/lib/dp_lookup.h - finds a VIP, a service or a node by an address and port of a packet. */
#ifndef DP_LOOKUP_H
#define DP_LOOKUP_H

#include "bpf/lib/dp_work.h"

static __always_inline struct dp_vip *dp_vip_get(__u32 vip_idx)
{
	return bpf_map_lookup_elem(&dp_vip, &vip_idx);
}

/* Returns the index of the slot's only VIP, 0 if it has none, or DP_VIP_SLOT_ASK. */
static __always_inline __u32 dp_vip_in_slot(__u32 slot)
{
	__u32 *vip_idx = bpf_map_lookup_elem(&dp_vipslot, &slot);

	return vip_idx ? *vip_idx : 0;
}

/* 0: this address is no VIP. A hash lookup for every packet would cost more than all the rest of
 * the choice: 64 ns of 101. */
static __always_inline struct dp_vip *dp_vip_find(const void *addr)
{
	__u32 idx = dp_vip_in_slot(dp_vip_slot(addr)), *known;
	struct dp_vip *vip;

	if (!idx)
		return 0;
	if (DP_RARE(idx == DP_VIP_SLOT_ASK)) {
		struct dp_addr_key key __attribute__((aligned(8)));

		dp_addr_copy(key.addr, addr);
		known = bpf_map_lookup_elem(&dp_vipmap, &key);
		if (!known)
			return 0;
		idx = *known;
	}
	vip = dp_vip_get(idx);
	return vip && dp_addr_same(vip->addr, addr) ? vip : 0;
}

/* Service index on this port, 0 = none. */
static __always_inline __u32 dp_svc_on_port(const struct dp_vip *vip, __u8 l4_proto, __be16 port_be)
{
	__u32 port = bpf_ntohs(port_be), *page, *svc_idx;
	__u32 dir = l4_proto == IPPROTO_TCP ? vip->dir_tcp : vip->dir_udp;

	if (!dir || (l4_proto != IPPROTO_TCP && l4_proto != IPPROTO_UDP))
		return 0;
	page = dp_array_at(&dp_portdir, dir * DP_PORTS_PER_PAGE + (port >> 8));
	if (!page || !*page)
		return 0;
	svc_idx = dp_array_at(&dp_portpage, *page * DP_PORTS_PER_PAGE + (port & 0xff));
	return svc_idx ? *svc_idx : 0;
}

static __always_inline __u32 dp_port_word(const void *addr, __u8 l4_proto, __be16 port_be)
{
	struct dp_vip *vip = dp_vip_find(addr);

	return vip ? dp_svc_on_port(vip, l4_proto, port_be) : 0;
}

/* A port of an outbound block has no service. */
static __always_inline __u32 dp_svc_at(const void *addr, __u8 l4_proto, __be16 port_be)
{
	__u32 word = dp_port_word(addr, l4_proto, port_be);

	return word & DP_PORT_BLOCK ? 0 : word;
}

/* May that node send from the port with this word? A block belongs to one node. */
static __always_inline int dp_port_admits(__u32 word, __u32 node_idx)
{
	__u32 backend_idx = word & ~DP_PORT_BLOCK;
	__u64 *backend = word & DP_PORT_BLOCK ? bpf_map_lookup_elem(&dp_backend, &backend_idx) : 0;

	return backend ? DP_BE_NODE(*backend) == node_idx : word && word == backend_idx;
}

/* Does a client's packet come from a VIP? The other ports of a shared address are an ordinary client's. */
static __always_inline int dp_is_from_vip(const struct dp_pkt *p)
{
	struct dp_vip *vip = dp_vip_find(p->src);

	return vip &&
	       (!(vip->flags & DP_VIP_SHARED) || dp_svc_on_port(vip, p->l4_proto, p->sport_be));
}

/* Is this outgoing packet a reply that has its VIP already? A local backend may answer from a shared address, even from the
 * service's port. Its packet has entered by no other interface. */
static __always_inline int dp_leaves_from_vip(const struct __sk_buff *skb, const struct dp_pkt *p)
{
	struct dp_vip *vip = dp_vip_find(p->src);

	if (!vip || !(vip->flags & DP_VIP_SHARED) || DP_NOTE_OF(skb) == DP_NOTE_SEEN)
		return !!vip;
	return skb->ingress_ifindex && skb->ingress_ifindex != skb->ifindex &&
	       (dp_is_icmp(p) || dp_svc_on_port(vip, p->l4_proto, p->sport_be));
}

static __always_inline int dp_is_shared(const void *addr)
{
	struct dp_vip *vip = dp_vip_find(addr);

	return vip && (vip->flags & DP_VIP_SHARED);
}

static __always_inline int dp_is_own_share(const struct dp_vip *vip)
{
	return vip && (vip->flags & (DP_VIP_SHARED | DP_VIP_REMOTE)) == DP_VIP_SHARED;
}

static __always_inline int dp_is_mesh_addr(const struct dp_host *host, const void *addr)
{
	return dp_addr_same(addr, dp_addr_is_v4(addr) ? host->mesh_addr4 : host->mesh_addr6);
}

static __always_inline __u32 *dp_known_get(const void *addr)
{
	return bpf_map_lookup_elem(&dp_known, addr);
}

#endif
