/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/lib/dp_uplink.h - chooses the uplink and the next hop towards a client.
 *
 * One uplink   bpf_redirect_neigh() finds the next hop on that interface
 * Several      bpf_fib_lookup() routes the packet as if this machine had sent it from the VIP. The
 *              helper requires forwarding on the input interface, so edgefwd enables it on lo
 * Fallback     dp_host.uplink_ifindex, if the route leads to anything but a working uplink
 */
#ifndef DP_UPLINK_H
#define DP_UPLINK_H

#include "bpf/abi/dp_uplink_abi.h"
#include "bpf/lib/dp_work.h"

#define DP_AF_INET 2
#define DP_AF_INET6 10

/* Writer edgefwd; readers XDP and TC. Full: further uplinks carry no replies. */
DP_HASH_MAP(dp_uplink, __u32, struct dp_uplink, DP_UPLINKS_MAX);

/* Does a packet of so many bytes fit every uplink? */
static __always_inline int dp_uplink_takes(const struct dp_host *host, __u32 bytes)
{
	return !host->uplink_mtu || bytes <= host->uplink_mtu;
}

/* A client's SYN, whose MSS the edge has to lower: workers know what the mesh takes, and not that this uplink takes less. */
static __always_inline int dp_syn_is_narrow(const struct dp_host *host, const struct dp_pkt *p)
{
	return (p->tcp_flags & DP_TCP_SYN) && !dp_uplink_takes(host, host->mesh_mtu);
}

/* Fills in the question for bpf_fib_lookup(). *p gives the family and the protocol. All fragments
 * of a datagram must get the same answer, so their ports are left out. */
static __always_inline void dp_fib_ask(struct bpf_fib_lookup *fib, const struct dp_pkt *p,
				       const __u8 *src, __be16 sport_be, const __u8 *dst,
				       __be16 dport_be, __u32 bytes)
{
	__builtin_memset(fib, 0, sizeof(*fib));
	fib->ifindex = DP_LOOPBACK_IFINDEX;
	fib->tot_len = (__u16)bytes;
	if (!p->frag && dp_is_tcp_udp(p)) {
		fib->l4_protocol = p->l4_proto;
		fib->sport = sport_be;
		fib->dport = dport_be;
	}
	if (p->family == 4) {
		fib->family = DP_AF_INET;
		fib->ipv4_src = ((const dp_word32 *)src)[3];
		fib->ipv4_dst = ((const dp_word32 *)dst)[3];
	} else {
		fib->family = DP_AF_INET6;
		dp_addr_copy(fib->ipv6_src, src);
		dp_addr_copy(fib->ipv6_dst, dst);
	}
}

/* May a reply take the next hop that bpf_fib_lookup() has returned? */
static __always_inline int dp_fib_is_usable(const struct dp_host *host,
					    const struct bpf_fib_lookup *fib)
{
	__u8 hop[16] __attribute__((aligned(8)));
	__u32 ifindex = fib->ifindex;
	struct dp_uplink *up;

	if (!(host->flags & DP_HOST_UPLINKS))
		return ifindex == host->uplink_ifindex;
	up = bpf_map_lookup_elem(&dp_uplink, &ifindex);
	if (!up || up->is_extra)
		return 0;
	if (fib->family == DP_AF_INET)
		dp_addr_map4(hop, fib->ipv4_dst);
	else
		dp_addr_copy(hop, fib->ipv6_dst);
	return !dp_addr_same(hop, up->silent[0]) && !dp_addr_same(hop, up->silent[1]);
}

/* The kernel's answer cannot be used. For IPv6, bpf_redirect_neigh() would find the same gateway
 * again and look for it on the main uplink. For IPv4 it considers only that uplink's routes. */
static __always_inline void dp_route_fall_back(struct dp_work *w)
{
	struct dp_uplink *up = bpf_map_lookup_elem(&dp_uplink, &w->route.ifindex);

	if (!up || w->pkt.family != 6 || dp_addr_is_zero(up->gateway6))
		return;
	dp_addr_copy(w->route.fib.ipv6_dst, up->gateway6);
	w->route.has_hop = 1;
}

/* Asks the question in dp_work.route.fib. A usable answer replaces the rest of dp_work.route. */
/* Work: reads pkt; changes route. */
__noinline int dp_route_lookup(struct __sk_buff *skb)
{
	struct dp_host *host = dp_host_get();
	struct dp_work *w = dp_work_get();
	struct bpf_fib_lookup *fib;
	__u32 mtu = 0;
	long rc;

	if (!host || !w)
		return 0;
	fib = &w->route.fib;
	rc = bpf_fib_lookup(skb, fib, sizeof(*fib), 0);
	if (rc == BPF_FIB_LKUP_RET_UNSUPP_LWT) {
		fib->sport = 0; /* a local backend has the same port, and so a detour */
		rc = bpf_fib_lookup(skb, fib, sizeof(*fib), 0);
	}
	if (rc == BPF_FIB_LKUP_RET_FRAG_NEEDED) {
		/* That answer has no next hop. A length of 0 would mean the packet's own. */
		mtu = fib->mtu_result;
		fib->tot_len = 1;
		rc = bpf_fib_lookup(skb, fib, sizeof(*fib), 0);
	}
	if ((rc != BPF_FIB_LKUP_RET_SUCCESS && rc != BPF_FIB_LKUP_RET_NO_NEIGH) ||
	    !dp_fib_is_usable(host, fib)) {
		dp_route_fall_back(w);
		return 0;
	}
	w->route.ifindex = fib->ifindex;
	w->route.exceeded_mtu = mtu;
	w->route.has_hop = 1;
	return 0;
}

/* Fills in dp_work.route for a packet of so many bytes, of the family and protocol of dp_work.pkt. */
static __always_inline void dp_route_find(struct __sk_buff *skb, struct dp_work *w,
					  const struct dp_host *host, const __u8 *src,
					  __be16 sport_be, const __u8 *dst, __be16 dport_be,
					  __u32 bytes)
{
	w->route.ifindex = host->uplink_ifindex;
	w->route.exceeded_mtu = dp_uplink_takes(host, bytes) ? 0 : host->uplink_mtu;
	w->route.has_hop = 0;
	if (!(host->flags & DP_HOST_UPLINKS))
		return;
	dp_fib_ask(&w->route.fib, &w->pkt, src, sport_be, dst, dport_be, bytes);
	(void)dp_route_lookup(skb);
}

/* The interface on which a reverse path filter expects the IPv4 packet at this offset: the one that
 * its reply would take. 0 = unknown. */
/* Work: reads path; changes route. */
__noinline __u32 dp_route_reverse(struct __sk_buff *skb, struct dp_work *w, __u32 l3_off)
{
	struct dp_host *host = dp_host_get();
	struct bpf_fib_lookup *fib;
	__be32 addr[2];
	long rc;

	if (!w ||
	    bpf_skb_load_bytes(skb, l3_off + offsetof(struct iphdr, saddr), addr, sizeof(addr)))
		return 0;
	fib = &w->route.fib;
	__builtin_memset(fib, 0, sizeof(*fib));
	fib->family = DP_AF_INET;
	fib->ifindex = DP_LOOPBACK_IFINDEX;
	fib->tot_len = 1;
	fib->ipv4_src = addr[1];
	fib->ipv4_dst = addr[0];
	rc = bpf_fib_lookup(skb, fib, sizeof(*fib), 0);
	/* The client is an announced VIP, whose route has a guard. A local caller's packet was leaving by that route. */
	if (rc == BPF_FIB_LKUP_RET_UNSUPP_LWT && host) {
		__u32 here = *(volatile __u32 *)&skb->ifindex;

		return w->path.is_mesh && skb->ingress_ifindex == here ? host->uplink_ifindex
								       : here;
	}
	return rc == BPF_FIB_LKUP_RET_SUCCESS || rc == BPF_FIB_LKUP_RET_NO_NEIGH ? fib->ifindex : 0;
}

/* The verdict that sends an Ethernet frame along dp_work.route. */
static __always_inline int dp_route_send(const struct dp_work *w)
{
	struct bpf_redir_neigh hop;

	if (!w->route.has_hop)
		return (int)bpf_redirect_neigh(w->route.ifindex, 0, 0, 0);
	hop.nh_family = w->route.fib.family;
	dp_addr_copy(hop.ipv6_nh, w->route.fib.ipv6_dst); /* an IPv4 address is its first word */
	return (int)bpf_redirect_neigh(w->route.ifindex, &hop, sizeof(hop), 0);
}

#endif
