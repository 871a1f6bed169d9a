/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/prog/dp_hairpin.h - callers of this edge's shared address that pass no public interface: programs, guests and VPN users.
 *
 * The kernel would deliver their packets to the host. The first hook therefore sends a service's packets to the uplink's egress,
 * where dp_own_out() balances and masquerades them. Replies pass that hook too, and leave by the caller's interface.
 */
#ifndef DP_HAIRPIN_H
#define DP_HAIRPIN_H

#include "bpf/edge/dp_share.h"
#include "bpf/lib/dp_nat.h"
#include "bpf/worker/dp_own.h"
#include "bpf/worker/dp_socket.h"

/* Has dp_hairpin_enter() sent the packet to this enum dp_reply_hook? */
static __always_inline int dp_is_hairpin(const struct __sk_buff *skb, __u32 hook)
{
	return dp_has_share && hook == DP_REPLY_UPLINK &&
	       (DP_NOTE_OF(skb) == DP_NOTE_HAIRPIN || DP_NOTE_OF(skb) == DP_NOTE_HAIRPIN_BACK);
}

/* Sends a frame to a caller on this interface, 0 = a local program. On lo, the kernel accepts a local source address only from a
 * packet that has a route, which bpf_redirect_neigh() attaches. */
static __always_inline int dp_hairpin_leave(__u32 ifindex)
{
	return (int)(ifindex ? bpf_redirect(ifindex, 0)
			     : bpf_redirect_neigh(DP_LOOPBACK_IFINDEX, 0, 0, 0));
}

/* A local program keeps reaching a socket that listens on the service's port. A health check must also see that none does.
 * A port of edgeproxy is reached only through its service. */
static __always_inline int dp_hairpin_stays(struct __sk_buff *skb, const struct dp_pkt *p)
{
	struct bpf_sock_tuple t __attribute__((aligned(8)));
	__u32 bytes = dp_socket_name(&t, p->src, p->sport_be, p->dst, p->dport_be);
	struct bpf_sock *sk, *full;
	int is_proxy;

	sk = p->l4_proto == IPPROTO_TCP ? bpf_skc_lookup_tcp(skb, &t, bytes, BPF_F_CURRENT_NETNS, 0)
					: bpf_sk_lookup_udp(skb, &t, bytes, BPF_F_CURRENT_NETNS, 0);
	if (!sk)
		return skb->priority == DP_CHECK_PRIORITY;
	full = bpf_sk_fullsock(sk);
	is_proxy = full && full->priority == DP_PROXY_PRIORITY;
	bpf_sk_release(sk);
	return !is_proxy;
}

/* The verdict for a packet behind l2 bytes. TC_ACT_UNSPEC: it is for no service on this edge's shared address. */
/* Work: changes embed, frag_key, pkt. */
__noinline int dp_hairpin_take(struct __sk_buff *skb, __u32 l2)
{
	struct dp_work *w = dp_has_share ? dp_work_get() : 0;
	struct dp_vip *vip;
	__u32 mtu = 0;

	if (!w || !dp_skb_is_ip(skb) || dp_parse_skb(skb, w, l2, skb->protocol))
		return TC_ACT_UNSPEC;
	vip = dp_vip_find(w->pkt.dst);
	if (!dp_is_own_share(vip) || dp_is_from_vip(&w->pkt) ||
	    !dp_share_has_service(skb, w, vip, 0))
		return TC_ACT_UNSPEC;
	if (skb->ingress_ifindex ? l2 && dp_share_is_delivered(skb, 0)
				 : dp_hairpin_stays(skb, &w->pkt))
		return TC_ACT_UNSPEC;
	(void)bpf_check_mtu(skb, 0, &mtu, 0, 0); /* only reads the interface's MTU */
	if (dp_clamp_syn(skb, &w->pkt, mtu, 0))
		return TC_ACT_SHOT;
	return DP_OUT_ACTION(dp_hairpin_enter(skb, w, l2, DP_NOTE_HAIRPIN, DP_R_PASS_NOT_OURS));
}

#endif
