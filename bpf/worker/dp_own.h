/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_own.h - programs on this machine as clients of VIPs: its addresses, and the way to and from a backend that is here as well.
 * What they send is taken in bpf/prog/dp_own_out.h.
 *
 * Back      a reply whose client is an own address (dp_own) goes into the ingress of the interface that the packet left by:
 *           sockets, conntrack and reverse path filters expect it there
 * Routed    a client that an edge forwards without masquerading (dp_routed) gets its replies in the same way
 */
#ifndef DP_OWN_H
#define DP_OWN_H

#include "bpf/lib/dp_encap.h"
#include "bpf/lib/dp_work.h"
#include "bpf/worker/dp_alias.h"
#include "bpf/worker/dp_deliver.h"

/* This machine's own address, or 0. */
static __always_inline struct dp_own *dp_own_find(const void *addr)
{
	__u32 first = dp_vip_slot(addr);

	for (__u32 i = 0; i < DP_OWN_TRIES; i++) {
		struct dp_own *own = dp_array_at(&dp_own, (first + i) & (DP_OWN_SLOTS - 1));

		if (!own || dp_addr_is_zero(own->addr))
			return 0;
		if (dp_addr_same(own->addr, addr))
			return own;
	}
	return 0;
}

/* The entry of an own address or of a routed client, or 0. */
static __always_inline struct dp_own *dp_caller_find(const void *addr)
{
	__u32 slot = dp_vip_slot(addr) & (DP_OWN_SLOTS - 1);
	struct dp_own *own = dp_own_find(addr), *first = bpf_map_lookup_elem(&dp_own, &slot);

	return !own && first && first->has_routed ? bpf_map_lookup_elem(&dp_routed, addr) : own;
}

/* The bare packet behind path.l2 into the ingress of an interface with this link address. */
static __always_inline enum dp_end dp_own_enter(struct __sk_buff *skb, const struct dp_work *w,
						const struct dp_host *host, __u32 ifindex,
						const __u8 *mac, __u32 reason)
{
	if ((ifindex != host->mesh_ifindex || dp_mesh_l2) &&
	    dp_put_eth(skb, w->path.l2, w->pkt.family, mac))
		return DP_OUT(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	return DP_OUT(reason, bpf_redirect(ifindex, BPF_F_INGRESS));
}

/* Completes a delivery that began at an egress hook, where TC_ACT_OK would let the packet leave. */
static __always_inline enum dp_end dp_own_turn(struct __sk_buff *skb, const struct dp_work *w,
					       enum dp_end out)
{
	struct dp_host *host = dp_host_get();

	if (!host || DP_OUT_ACTION(out) != TC_ACT_OK)
		return out;
	return dp_own_enter(skb, w, host, host->mesh_ifindex, host->uplink_mac, DP_OUT_REASON(out));
}

/* 1: the node shares an address. Set before loading; otherwise the verifier removes this code. */
const volatile __u32 dp_has_share = 1;

/* Sends a packet of bpf/prog/dp_hairpin.h to the uplink's egress program. */
static __always_inline enum dp_end dp_hairpin_enter(struct __sk_buff *skb, const struct dp_work *w,
						    __u32 l2, __u32 note, __u32 reason)
{
	struct dp_host *host = dp_host_get();

	if (!host || (!l2 && dp_put_eth(skb, 0, w->pkt.family, 0)))
		return DP_OUT(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	skb->tc_index = note;
	return DP_OUT(reason, bpf_redirect(host->uplink_ifindex, 0));
}

/* A reply (dp_work.pkt) to an address of this machine. */
/* Work: reads path, pkt. */
__noinline enum dp_end dp_own_in(struct __sk_buff *skb, __u32 reason)
{
	struct dp_host *host = dp_host_get();
	struct dp_work *w = dp_work_get();
	struct dp_own *own;

	if (!w || !host)
		return DP_OUT(DP_R_REDIRECT_FAILED, TC_ACT_SHOT);
	if (dp_has_share && dp_addr_same(w->pkt.src, w->pkt.dst))
		return dp_hairpin_enter(skb, w, w->path.l2, DP_NOTE_HAIRPIN_BACK, reason);
	own = dp_caller_find(w->pkt.dst);
	if (!own)
		return DP_OUT(DP_R_REDIRECT_FAILED, TC_ACT_SHOT);
	if (own->ifindex)
		return dp_own_enter(skb, w, host, own->ifindex, own->mac, reason);
	return dp_own_enter(skb, w, host, host->uplink_ifindex, host->uplink_mac, reason);
}

/* This machine's own packet, bare, to the backend here that dp_work.hop names. */
/* Work: reads tunnel; changes alias, embed, hop, nat, path, pkt, route. */
__noinline enum dp_end dp_own_deliver(struct __sk_buff *skb, struct dp_work *w)
{
	struct dp_local *l = w ? dp_local_get(w->hop.slot) : 0;
	enum dp_reason reason;

	if (!l)
		return DP_OUT(DP_R_TOKEN_UNKNOWN, TC_ACT_SHOT);
	reason = l->ifindex ? 0 : dp_alias_put(skb, w, 0);
	if (reason)
		return DP_OUT(reason, TC_ACT_SHOT);
	w->path.is_mesh = 1; /* whatever it was, it is to be brought to where packets come in */
	w->path.mss_overhead = 0;
	if (!w->pkt.frag && !w->hop.reason)
		w->hop.reason = DP_R_LOCAL_DELIVERED;
	return dp_own_turn(skb, w, dp_deliver(skb, w));
}

#endif
