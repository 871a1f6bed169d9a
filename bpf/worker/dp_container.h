/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_container.h - what the programs know of a backend's container beyond its address. edged writes both maps.
 *
 * Identity    An engine deletes a container's veth device before it gives the address to another container, and the kernel does not
 *             reuse an interface index. A backend whose veth device is gone gets no packets, even while no daemon runs.
 * Addresses   A UDP socket that is bound to all addresses replies from the address that the container's routes choose. All addresses
 *             of one container therefore share their UDP reply keys, as the addresses of the host do.
 */
#ifndef DP_CONTAINER_H
#define DP_CONTAINER_H

#include "bpf/lib/dp_work.h"

/* Address of a container that has several in that family -> a number for the container. Full: edged's write fails and it says so. */
DP_SPARSE_MAP(dp_multihomed, struct dp_addr_key, __u32, DP_LOCAL_MAX);

/* Work: none. */
__noinline int dp_container_is_gone(struct __sk_buff *skb, __u32 slot)
{
	struct dp_local *l = dp_local_get(slot);
	__u32 bytes = 0;

	/* This helper is the cheapest way to look an interface up. It returns a negative value only if there is none. */
	return l && l->veth && (int)bpf_check_mtu(skb, l->veth, &bytes, 0, 0) < 0;
}

#define DP_GUEST_MTU_MIN 576u /* smaller packets are not checked */

/* Returns the MTU of the guest's bridge or veth device if a packet of so many bytes exceeds it, and otherwise 0. The kernel would drop such a
 * packet silently, unless it is merged. */
/* Work: none. */
__noinline __u32 dp_guest_exceeded_mtu(struct __sk_buff *skb, __u32 slot, __u32 bytes)
{
	__u32 mtu = bytes, port_mtu = bytes;
	struct dp_local *l = dp_local_get(slot);

	if (!l || !l->ifindex || skb->gso_size)
		return 0;
	/* The helper replaces its third argument by the MTU. */
	bpf_check_mtu(skb, l->ifindex, &mtu, 0, 0);
	if (l->veth)
		bpf_check_mtu(skb, l->veth, &port_mtu, 0, 0);
	if (port_mtu < mtu)
		mtu = port_mtu;
	return mtu < bytes ? mtu : 0;
}

/* Replaces the address in a guest's UDP reply key by its container's number, behind a multicast prefix that no source has. */
static __always_inline void dp_container_share_key(struct dp_flow_rev_key *k)
{
	dp_word32 *word = (dp_word32 *)k->local;
	__u32 *number;

	if (k->l4_proto != IPPROTO_UDP)
		return;
	number = bpf_map_lookup_elem(&dp_multihomed, k->local);
	if (!number)
		return;
	word[0] = word[1] = word[2] = ~0u;
	word[3] = *number;
}

/* Is the packet addressed to this backend's guest? */
static __always_inline int dp_container_is_target(const struct dp_pkt *p, const struct dp_local *l)
{
	__u32 *asked, *own;

	if (dp_addr_same(p->dst, l->addr))
		return 1;
	if (p->l4_proto != IPPROTO_UDP)
		return 0;
	asked = bpf_map_lookup_elem(&dp_multihomed, p->dst);
	if (!asked)
		return 0;
	own = bpf_map_lookup_elem(&dp_multihomed, l->addr);
	return own && *asked == *own;
}

#endif
