/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_reply.h - what leaves this machine: is it a reply of a flow? Then put the VIP back and send it to its edge.
 *
 * Anything else is left alone. A reply of a flow in the table is rewritten or dropped; it never leaves as it is.
 */
#ifndef DP_REPLY_H
#define DP_REPLY_H

#include "bpf/edge/dp_ptb.h"
#include "bpf/lib/dp_count.h"
#include "bpf/lib/dp_encap.h"
#include "bpf/lib/dp_error.h"
#include "bpf/lib/dp_frag_table.h"
#include "bpf/lib/dp_nat.h"
#include "bpf/lib/dp_split.h"
#include "bpf/lib/dp_uplink.h"
#include "bpf/lib/dp_work.h"
#include "bpf/lib/dp_xlat.h"
#include "bpf/worker/dp_conntrack_reply.h"
#include "bpf/worker/dp_direct.h"
#include "bpf/worker/dp_frag_worker.h"
#include "bpf/worker/dp_icmp_worker.h"
#include "bpf/worker/dp_outbound.h"
#include "bpf/worker/dp_own.h"
#include "bpf/worker/dp_path_probe.h"
#include "bpf/worker/dp_receipt.h"
#include "bpf/worker/dp_signal.h"

static __always_inline enum dp_end dp_reply_pass(__u32 hook)
{
	return DP_OUT(hook == DP_REPLY_MESH ? DP_R_MESH_PASS : DP_R_PASS_NOT_OURS, TC_ACT_UNSPEC);
}

static __always_inline enum dp_end dp_reply_mesh(struct __sk_buff *skb, struct dp_work *w,
						 __u32 segment_bytes, __u32 mtu, __u32 reason)
{
	/* A datagram above the mesh MTU may exceed the edge's uplink too. The edge can neither fragment a merged packet, nor turn it
	 * into an ICMP error. */
	__u32 is_unmerged = segment_bytes > mtu && w->pkt.l4_proto == IPPROTO_UDP && !w->pkt.frag;

	dp_wrap_set(w, w->back.edge_idx,
		    DP_GRE_KEY(DP_GRE_F_REPLY, dp_is_icmp(&w->pkt) ? 0 : w->back.slot),
		    is_unmerged ? DP_GRE_SEQ_UNMERGED : 0, w->path.l2, segment_bytes);
	return dp_tunnel_send(skb, w, reason);
}

/* Puts the VIP back, except where that has been done (ICMP). */
static __always_inline int dp_reply_rewrite(struct __sk_buff *skb, struct dp_work *w,
					    const struct dp_host *host, __u32 overhead)
{
	if (dp_is_icmp(&w->pkt))
		return 0;
	dp_nat_set(w, DP_SOURCE, w->back.vip, w->back.vport_be, w->back.cport_be);
	if (dp_nat(skb, w))
		return -1;
	return overhead ? dp_clamp_syn(skb, &w->pkt,
				       dp_padded_mtu(host, dp_node_get(w->back.edge_idx)), overhead)
			: 0;
}

/* Finds the way of a reply that leaves by this machine's uplink, and is not rewritten yet.
 * 0: the kernel has already routed it there, and has made it fit. */
static __always_inline int dp_reply_route(struct __sk_buff *skb, struct dp_work *w,
					  const struct dp_host *host)
{
	__u32 is_routed = w->path.hook == DP_REPLY_UPLINK;

	if (is_routed && !(host->flags & (DP_HOST_UPLINKS | DP_HOST_EXTRA_IFS)))
		return 0;
	dp_route_find(skb, w, host, w->back.vip, w->back.vport_be, w->pkt.dst, w->back.cport_be,
		      dp_segment_bytes(skb, &w->pkt));
	return !is_routed || w->route.ifindex != skb->ifindex;
}

/* Tells the backend that its reply exceeds dp_work.route.exceeded_mtu. */
static __always_inline enum dp_end dp_reply_refuse(struct __sk_buff *skb, struct dp_work *w)
{
	if (!w->path.l2 || dp_reply_error_make(skb, w))
		return DP_OUT(DP_R_REPLY_TOO_BIG, TC_ACT_SHOT);
	return DP_OUT(DP_R_REPLY_TOO_BIG, dp_send_back(skb));
}

/* The reply in dp_work.pkt leaves by the uplink that it is on, or is_rerouted to another. */
static __always_inline void dp_reply_mark(struct __sk_buff *skb, const struct dp_work *w,
					  int is_rerouted)
{
	struct dp_local *l = dp_local_get(w->back.slot);

	if (!l || w->pkt.frag || dp_is_icmp(&w->pkt))
		return;
	if (!is_rerouted)
		dp_transit_leave(l->svc_idx, w->pkt.dst, (void *)(long)skb->data,
				 (void *)(long)skb->data_end);
	else if (!w->route.exceeded_mtu)
		dp_transit_redirect(dp_transit_get(), skb, l->svc_idx, w->pkt.dst);
}

/* Straight to the client, out of an uplink of this machine: the flow came in on its own public interface, or its service
 * wants replies so. `overhead`: the tunnel that the client's packets come through, 0 = none. */
static __always_inline enum dp_end dp_reply_local(struct __sk_buff *skb, struct dp_work *w,
						  const struct dp_host *host, __u32 overhead,
						  __u32 reason)
{
	int is_own = !!dp_caller_find(w->pkt.dst), is_rerouted;

	is_rerouted = !is_own && dp_reply_route(skb, w, host);
	if (is_rerouted && w->route.exceeded_mtu && w->pkt.is_df)
		return dp_reply_refuse(skb, w);
	if (dp_reply_rewrite(skb, w, host, overhead))
		return DP_OUT(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	if (is_own) {
		dp_addr_copy(w->pkt.src, w->back.vip);
		return dp_own_in(skb, reason);
	}
	dp_reply_mark(skb, w, is_rerouted);
	if (!is_rerouted)
		return DP_OUT(reason, TC_ACT_OK);
	if (!w->route.ifindex)
		return DP_OUT(DP_R_REDIRECT_FAILED, TC_ACT_SHOT);
	if (w->path.hook == DP_REPLY_MESH && dp_put_eth(skb, w->path.l2, w->pkt.family, 0))
		return DP_OUT(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	if (w->route.exceeded_mtu)
		return dp_split(skb, w, w->route.ifindex, w->route.exceeded_mtu);
	return DP_OUT(reason, dp_route_send(w));
}

/* Is it a QUIC packet that the mesh could carry only in fragments? mtu: the largest inner packet that fits. What the host has
 * routed into the mesh device cannot be answered, so it is carried. */
static __always_inline int dp_reply_is_refused(struct __sk_buff *skb, const struct dp_work *w,
					       __u32 segment_bytes, __u32 mtu)
{
	struct dp_local *l;
	struct dp_svc *svc;

	if (segment_bytes <= mtu || !w->path.l2 || w->pkt.l4_proto != IPPROTO_UDP ||
	    dp_is_untold(&w->pkt, segment_bytes))
		return 0;
	l = dp_local_get(w->back.slot);
	svc = l ? dp_svc_get(l->svc_idx) : 0;
	return svc && !(svc->flags & DP_SVC_CARRY) &&
	       dp_is_quic(skb, &w->pkt, svc, w->back.vport_be);
}

/* Does the service want this reply to leave from the VIP here (return=direct)? What the host itself has routed into the mesh
 * has no other way out. */
static __always_inline int dp_reply_is_direct(struct __sk_buff *skb, struct dp_work *w,
					      const struct dp_host *host)
{
	struct dp_local *l;
	struct dp_svc *svc;

	if (w->path.hook == DP_REPLY_MESH || !host->uplink_ifindex || dp_is_icmp(&w->pkt))
		return 0;
	l = dp_local_get(w->back.slot);
	svc = l ? dp_svc_get(l->svc_idx) : 0;
	return svc && (svc->flags & DP_SVC_DIRECT) && !dp_return_is_by_edge(w, l->svc_idx) &&
	       (w->path.hook != DP_REPLY_BRIDGE || !dp_return_misses_uplink(skb, w));
}

#define DP_EDGE_TRIES 16u /* one of two edges is cut off: one client in 65,536 finds no other */

/* The edge by which the client came last; if that one is gone or can't be reached, another, for edges keep no state. */
static __always_inline struct dp_node *dp_reply_edge(struct dp_work *w, const struct dp_self *self)
{
	struct dp_node *edge = dp_node_get(w->back.edge_idx), *other;
	__u32 first = dp_vip_slot(w->pkt.dst);

	if (w->back.edge_idx == self->node_idx || dp_node_is_up(edge))
		return edge;
	/* No other edge can send from a shared address. */
	if (dp_is_shared(w->back.vip))
		return edge;
	for (__u32 try = 0; try < DP_EDGE_TRIES; try++) {
		__u32 *idx = dp_array_at(&dp_meet, (first + try) % DP_MEET_ROWS);
		__u32 node_idx = idx ? *(volatile __u32 *)idx : 0;

		other = dp_node_get(node_idx);
		if (!dp_node_is_up(other))
			continue;
		w->back.edge_idx = node_idx;
		return other;
	}
	return edge;
}

/* How a reply that leaves for its client is counted. ICMP errors and later fragments have their own reasons. */
static __always_inline __u32 dp_out_reason(const struct dp_pkt *p, __u32 reason)
{
	return dp_is_icmp(p) ? DP_R_ICMP_OUT : dp_frag_reason(p, reason);
}

/* The way is known (dp_work.back): rewrite and send. */
/* Work: reads path, tunnel; changes back, bytes, nat, pkt, route, wrap. */
__noinline enum dp_end dp_reply_send(struct __sk_buff *skb)
{
	struct dp_work *w = dp_work_get();
	struct dp_host *host = dp_host_get();
	struct dp_self *self = dp_self_get();
	__u32 segment_bytes, overhead = 0, is_local, reason, mtu;
	struct dp_node *edge;

	if (!w || !host || !self)
		return DP_OUT(DP_R_REPLY_NO_EDGE, TC_ACT_SHOT);
	edge = dp_reply_edge(w, self);
	if (!edge)
		return DP_OUT(DP_R_REPLY_NO_EDGE, TC_ACT_SHOT);
	segment_bytes = dp_segment_bytes(skb, &w->pkt);
	is_local = w->back.edge_idx == self->node_idx;
	if (!is_local) {
		if (dp_addr_is_zero(edge->addr))
			return DP_OUT(DP_R_REPLY_NO_EDGE, TC_ACT_SHOT);
		overhead = dp_overhead(host, edge->addr,
				       1); /* clients' packets may bear a sequence word */
	}
	if (is_local || dp_reply_is_direct(skb, w, host)) {
		reason = dp_out_reason(&w->pkt, is_local ? DP_R_REPLY_LOCAL : DP_R_REPLY_DIRECT);
		return dp_reply_local(skb, w, host, overhead, reason);
	}
	mtu = dp_told_mtu(host, dp_padded_mtu(host, edge), dp_overhead(host, edge->addr, 0));
	if (dp_reply_is_refused(skb, w, segment_bytes, mtu)) {
		w->route.exceeded_mtu = mtu;
		return dp_reply_refuse(skb, w);
	}
	if (dp_reply_rewrite(skb, w, host, overhead))
		return DP_OUT(DP_R_ENCAP_FAILED, TC_ACT_SHOT);
	reason = dp_is_icmp(&w->pkt) ? DP_R_ICMP_BACK : dp_frag_reason(&w->pkt, DP_R_REPLY_ENCAP);
	return dp_reply_mesh(skb, w, segment_bytes, mtu, reason);
}

/* Turns a packet over a connection limit, or over a guest's MTU, into a reset or an ICMP error. That travels like a reply, but
 * counts for no backend.
 * A reset is never larger than its cause, so it needs no rate limit. */
/* Work: reads tunnel; changes back, bytes, embed, path, pkt, route, wrap. */
__noinline enum dp_end dp_refuse(struct __sk_buff *skb, __u32 exceeded_mtu)
{
	enum dp_end dropped = DP_OUT(exceeded_mtu ? DP_R_TOO_BIG : DP_R_OVER_LIMIT, TC_ACT_SHOT);
	__u32 reason = exceeded_mtu ? DP_R_TOO_BIG_SENT : DP_R_OVER_LIMIT;
	struct dp_host *host = dp_host_get();
	struct dp_work *w = dp_work_get();

	if (!w || !host || !dp_answerable(&w->pkt) ||
	    (w->pkt.l4_proto != IPPROTO_TCP && !dp_rate_take(DP_RATE_FULL, DP_RATE_ECHO_MAX)) ||
	    dp_tunnel_strip(skb, w) || dp_enframe(skb, w))
		return dropped;
	w->back = (struct dp_back){.edge_idx = w->tunnel.edge_idx};
	w->route.exceeded_mtu = exceeded_mtu;
	if ((exceeded_mtu ? dp_reply_error_make(skb, w) : dp_refusal_make(skb, w)) ||
	    dp_parse_skb(skb, w, DP_ETH_BYTES, skb->protocol))
		return dropped;
	if (dp_node_other(w->back.edge_idx))
		return dp_reply_mesh(skb, w, w->pkt.l3_bytes, DP_MTU_MIN, reason);
	if (dp_caller_find(w->pkt.dst))
		return dp_own_in(skb, reason);
	dp_route_find(skb, w, host, w->pkt.src, w->pkt.sport_be, w->pkt.dst, w->pkt.dport_be,
		      w->pkt.l3_bytes);
	return DP_OUT(reason, dp_route_send(w));
}

static __always_inline enum dp_end dp_reply_counted(struct __sk_buff *skb, const struct dp_work *w)
{
	__u32 packets = dp_is_icmp(&w->pkt) ? 0 : dp_packets(skb);
	enum dp_end out = dp_reply_send(skb);
	struct dp_local *l = dp_local_get(w->back.slot);
	struct dp_transit *t = dp_transit_get();

	if (l && t && DP_OUT_ACTION(out) != TC_ACT_SHOT) {
		dp_stat_reply(l->backend_idx, packets);
		dp_lanes_mark(&t->program[DP_MASK_OF(l->svc_idx)].passed, DP_BIT_OF(l->svc_idx));
	}
	return out;
}

/* Drops a packet together with its later fragments. */
static __always_inline enum dp_end dp_reply_drop(const struct dp_work *w, __u32 reason)
{
	enum dp_frag_drop drop =
		reason == DP_R_PROBE_ANSWER ? DP_FRAG_DROPPED_QUIETLY : DP_FRAG_DROPPED;

	if (w->pkt.frag)
		(void)dp_frag_worker_note(drop);
	return DP_OUT(reason, dp_drop_action(drop));
}

/* The whole of a reply hook, once dp_work.pkt is filled in. */
/* Work: reads path, tunnel; changes affinity, affinity_key, alias, back, bytes, count_key, embed, frag, frag_key, fwd, fwd_key,
 * hop, nat, pkt, rev, rev_key, route, sender, wrap. */
__noinline enum dp_end dp_reply(struct __sk_buff *skb, __u32 hook)
{
	struct dp_work *w = dp_work_get();
	__u32 kind = DP_BACK_NOT;
	enum dp_step out = DP_GO;

	if (!w)
		return dp_reply_pass(hook);
	if (dp_path_probe_may_answer(&w->pkt) && dp_path_probe_back(skb, hook == DP_REPLY_BRIDGE))
		return dp_reply_drop(w, DP_R_PROBE_ANSWER);
	if (w->pkt.frag != DP_FRAG_LATER && dp_is_tcp_udp(&w->pkt))
		kind = dp_flow_back(skb, hook == DP_REPLY_BRIDGE);
	if (kind == DP_BACK_ORPHAN)
		return dp_reply_drop(w, DP_R_REPLY_ORPHANED);
	if (kind == DP_BACK_NOT && w->pkt.frag == DP_FRAG_FIRST)
		dp_frag_forget(w, DP_FRAG_WORKER_OUT);
	if (kind == DP_BACK_DIRECT)
		out = DP_IS_PASS; /* a sender may have begun this flow before it was declared */
	else if (w->pkt.frag == DP_FRAG_LATER)
		out = dp_frag_worker_out();
	else if (dp_is_icmp(&w->pkt) && !w->pkt.frag)
		out = dp_icmp_worker_out(skb);
	else if (kind == DP_BACK_NOT)
		out = DP_IS_PASS;
	else if (w->pkt.frag && dp_frag_worker_note(DP_FRAG_KEPT))
		out = dp_stop(DP_OUT(DP_R_REPLY_FRAGMENT, TC_ACT_SHOT));
	if (out == DP_IS_PASS && dp_has_outbound()) {
		out = dp_outbound_out(skb, w);
		if (out != DP_IS_PASS)
			return out == DP_GO ? dp_reply_send(skb) : dp_end_of(out);
	}
	if (out == DP_IS_PASS)
		return kind == DP_BACK_DIRECT ? dp_direct_back(skb, w) : dp_reply_pass(hook);
	if (w->pkt.tcp_flags & DP_TCP_RST)
		dp_signal_reset(skb, w);
	if (out == DP_GO && kind == DP_BACK_FLOW) {
		dp_outcome_reply(&w->pkt, w->back.slot);
		dp_receipt_follow(skb, &w->pkt, w->back.slot, w->pkt.dport_be, w->pkt.sport_be,
				  DP_WAY_REPLY);
	}
	return out == DP_GO ? dp_reply_counted(skb, w) : dp_end_of(out);
}

#endif
