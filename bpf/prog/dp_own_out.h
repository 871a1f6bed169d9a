/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/prog/dp_own_out.h - programs on this machine as clients of VIPs: the machine is the edge of its own packets.
 *
 * Whose     egress of an uplink or of the mesh device: a packet to a VIP from an address of this machine, a socket's or a
 *           container's after masquerading. On an edge also a routed client's packet, and those of bpf/prog/dp_hairpin.h
 * Judged    by the edge's own code, with its lists, limits and counters; then through the tunnel, or to a backend here
 * Left      what this machine can't serve leaves as it is, to the network's next edge; so does what a node of another region would
 *           get from one that it doesn't know
 */
#ifndef DP_OWN_OUT_H
#define DP_OWN_OUT_H

#include "bpf/edge/dp_edge.h"
#include "bpf/edge/dp_previous_owner.h"
#include "bpf/edge/dp_ptb.h"
#include "bpf/lib/dp_count.h"
#include "bpf/lib/dp_encap.h"
#include "bpf/lib/dp_frag_table.h"
#include "bpf/lib/dp_lookup.h"
#include "bpf/lib/dp_work.h"
#include "bpf/lib/dp_xlat.h"
#include "bpf/prog/dp_hairpin.h"
#include "bpf/worker/dp_deliver.h"
#include "bpf/worker/dp_entry.h"
#include "bpf/worker/dp_own.h"
#include "bpf/worker/dp_probe.h"

/* Enters the source of a packet that this edge has forwarded from an inner network. The route back must lead to the packet's
 * interface, so that a forged address diverts nobody's replies. */
static __always_inline struct dp_own *dp_routed_add(struct __sk_buff *skb, struct dp_work *w,
						    const struct dp_host *host)
{
	struct dp_own empty = {};
	__u32 from = skb->ingress_ifindex, slot = dp_vip_slot(w->pkt.src) & (DP_OWN_SLOTS - 1);
	struct dp_own *first = bpf_map_lookup_elem(&dp_own, &slot);
	long rc;

	if (!first || !(host->flags & DP_HOST_EDGE) || from == skb->ifindex ||
	    from == host->uplink_ifindex)
		return 0;
	dp_fib_ask(&w->route.fib, &w->pkt, w->pkt.dst, w->pkt.dport_be, w->pkt.src, w->pkt.sport_be,
		   1);
	w->route.fib.ifindex = from;
	rc = bpf_fib_lookup(skb, &w->route.fib, sizeof(w->route.fib), 0);
	if ((rc != BPF_FIB_LKUP_RET_SUCCESS && rc != BPF_FIB_LKUP_RET_NO_NEIGH) ||
	    w->route.fib.ifindex != from)
		return 0;
	dp_mark(&first->has_routed);
	if (!bpf_map_lookup_elem(&dp_routed, w->pkt.src))
		bpf_map_update_elem(&dp_routed, w->pkt.src, &empty, BPF_NOEXIST);
	return bpf_map_lookup_elem(&dp_routed, w->pkt.src);
}

/* Notes where the answer will be expected. -1: this machine is not the edge for the packet's source. */
/* Work: reads path, pkt; changes route. */
__noinline int dp_own_note(struct __sk_buff *skb)
{
	struct dp_host *host = dp_host_get();
	struct dp_work *w = dp_work_get();
	struct dp_own *own;

	if (!w || !host)
		return -1;
	own = dp_own_find(w->pkt.src);
	if (!own)
		own = dp_routed_add(skb, w, host);
	if (!own)
		return -1;
	if (w->path.l2 &&
	    bpf_skb_load_bytes(skb, offsetof(struct ethhdr, h_source), own->mac, sizeof(own->mac)))
		return -1;
	own->ifindex = skb->ifindex;
	return 0;
}

/* To another node. What exceeds the mesh is carried: who sends here need not lose his first large packet. */
static __always_inline enum dp_end dp_own_remote(struct __sk_buff *skb, struct dp_work *w,
						 const struct dp_host *host,
						 const struct dp_node *node)
{
	enum dp_end out;

	dp_wrap_choice(skb, w, w->path.l2);
	out = dp_tunnel_send(skb, w, dp_frag_reason(&w->pkt, DP_R_FORWARDED));
	if (DP_OUT_REASON(out) == DP_R_TOO_BIG)
		return dp_too_big(skb, w,
				  host->mesh_mtu - dp_overhead(host, node->addr, w->wrap.seq));
	return out;
}

/* Is this packet for the edge's code? One that is for no service is only where that code can answer it (it turns an Ethernet header
 * around), and where the address is known to be nothing but a VIP. */
static __always_inline int dp_own_is_plain(const struct dp_work *w, const struct dp_vip *vip)
{
	return (w->path.l2 && !(vip->flags & DP_VIP_UNLISTED)) ||
	       (dp_is_tcp_udp(&w->pkt) && (w->pkt.frag == DP_FRAG_LATER ||
					   dp_svc_on_port(vip, w->pkt.l4_proto, w->pkt.dport_be)));
}

/* Is this the packet of a flow that lives on a backend here, or that this node relays? */
/* Work: reads choice, pkt; changes fwd_key. */
__noinline int dp_own_has_flow(void)
{
	struct dp_work *w = dp_work_get();

	if (!w || !dp_edge_is_orphan(w))
		return 0;
	dp_fwd_key(&w->pkt, &w->fwd_key);
	return !!dp_fwd_find(&w->fwd_key, 0);
}

/* What leaves and is no reply (dp_work.pkt): DP_IS_PASS, or how the program ends. */
/* Work: reads path; changes alias, bytes, choice, embed, frag, frag_key, fwd_key, hop, nat, pkt, route, tunnel, wrap. */
__noinline enum dp_step dp_own_out(struct __sk_buff *skb, __u32 is_hairpin)
{
	struct dp_host *host = dp_host_get();
	struct dp_self *self = dp_self_get();
	struct dp_work *w = dp_work_get();
	struct dp_node *node;
	struct dp_vip *vip;
	enum dp_step out;

	if (!w || !host || !self)
		return DP_IS_PASS;
	vip = dp_vip_find(w->pkt.dst);
	if (!vip || !host->mesh_ifindex)
		return DP_IS_PASS;
	out = dp_probe_answer(skb, w);
	if (out != DP_IS_PASS || !self->ready)
		return out;
	if (!is_hairpin &&
	    ((vip->flags & DP_VIP_AMBIGUOUS) || !dp_own_is_plain(w, vip) || dp_own_note(skb)))
		return DP_IS_PASS;
	out = dp_probe_send(skb, w);
	if (out != DP_IS_PASS)
		return out;
	out = dp_edge(skb, w, 0, DP_BY_TC, 0, 0);
	/* A later fragment that follows no first one of a service. */
	if (dp_is_end(out) && w->pkt.frag == DP_FRAG_LATER && (vip->flags & DP_VIP_UNLISTED))
		return DP_IS_PASS;
	/* Without a usable backend, the network's next edge may do better. No other edge has this edge's shared address. */
	if (is_hairpin && dp_is_end(out))
		out = dp_edge_unserved(skb, w, out, DP_BY_TC);
	else if (!is_hairpin && (dp_is_end(out) ? DP_OUT_REASON(out) == DP_R_NO_BACKEND
						: dp_owner_is_suspect(&w->choice) &&
							  !(vip->flags & DP_VIP_ONLY_HERE)))
		out = dp_own_has_flow() ? DP_IS_ORPHAN : DP_IS_PASS;
	if (out == DP_IS_PASS || dp_is_end(out))
		return out;
	if (out == DP_IS_ORPHAN)
		dp_choose_self(&w->choice);
	if (is_hairpin && dp_alias_put(skb, w, 1))
		return DP_STOP(DP_R_FLOW_PORT_CLASH, TC_ACT_SHOT);
	/* A former owner lists a caller's flow by its alias, which dp_pick() has not seen. */
	if (is_hairpin && dp_listers(w)) {
		w->choice.prev_idx |= DP_PREV_MORE;
		dp_follow_lists(w);
	}
	node = dp_node_get(DP_BE_NODE(w->choice.backend_word));
	if (!node || ((node->flags & DP_NODE_FAR) && !(host->flags & DP_HOST_EDGE)))
		return DP_IS_PASS;
	if (node->flags & DP_NODE_SELF)
		return dp_stop(dp_serve_here(w));
	dp_stat_add(w->choice.svc_idx, w->choice.backend_idx, dp_packets(skb),
		    skb->len - w->path.l2);
	return dp_stop(dp_own_remote(skb, w, host, node));
}

/* A packet from dp_hairpin_enter(). It never leaves by the uplink. */
static __always_inline enum dp_end dp_hairpin_out(struct __sk_buff *skb, struct dp_work *w)
{
	__u32 is_reply = DP_NOTE_OF(skb) == DP_NOTE_HAIRPIN_BACK;
	enum dp_step out;

	skb->tc_index = is_reply ? DP_NOTE_SEEN : 0; /* for dp_leaves_from_vip() */
	if (is_reply) {
		if (dp_alias_back(skb, 1) != DP_GO ||
		    bpf_skb_store_bytes(skb, 0, w->alias.macs, sizeof(w->alias.macs), 0) ||
		    dp_swap_bytes(skb, w, DP_BY_TC, 0, ETH_ALEN))
			return DP_OUT(DP_R_REDIRECT_FAILED, TC_ACT_SHOT);
		return DP_OUT(DP_R_PASS_NOT_OURS, dp_hairpin_leave(w->alias.ifindex));
	}
	out = dp_own_out(skb, 1);
	if (out == DP_IS_PASS)
		return DP_OUT(DP_R_NO_BACKEND, TC_ACT_SHOT);
	/* A refusal answers the caller, and "too big" answers its alias. */
	if (DP_OUT_REASON(out) == DP_R_REJECTED)
		return DP_OUT(DP_R_REJECTED, dp_hairpin_leave(skb->ingress_ifindex));
	if (DP_OUT_REASON(out) == DP_R_TOO_BIG_SENT)
		return dp_hairpin_enter(skb, w, DP_ETH_BYTES, DP_NOTE_HAIRPIN_BACK,
					DP_R_TOO_BIG_SENT);
	return dp_end_of(out);
}

#endif
