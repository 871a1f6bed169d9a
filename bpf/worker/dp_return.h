/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_return.h - chooses whether a reply of a service with return=direct goes directly to the client or through the edge.
 *
 * A repeated SYN-ACK takes the way that the first one did not take, so a handshake shows which way works.
 * A connection that needed both ways stays with the edge.
 * edged reads the results and chooses the way of all other replies (edge/prober/return_path.h).
 */
#ifndef DP_RETURN_H
#define DP_RETURN_H

#include "bpf/lib/dp_transit.h"
#include "bpf/lib/dp_uplink.h"

/* The way of the SYN-ACK in dp_work.pkt, for dp_work.back.way. `state` is that of its flow. */
/* Work: reads back. */
__noinline __u32 dp_return_choose(struct dp_work *w, __u32 svc_idx, __u32 state)
{
	struct dp_transit *t = dp_transit_get();
	struct dp_svc *svc = dp_svc_get(svc_idx);
	struct dp_self *self = dp_self_get();
	__u32 lane;

	if (!t || !w || !self || !svc || !(svc->flags & DP_SVC_DIRECT) ||
	    w->back.edge_idx == self->node_idx)
		return 0;
	if (state & DP_FLOW_SENT_BOTH)
		return ~state & DP_FLOW_SENT_BOTH;
	lane = DP_HANDSHAKE_LANE(svc_idx, w->back.edge_idx);
	if (t->return_ways[DP_MASK_OF(lane)].syn_acks_by_edge & DP_BIT_OF(lane))
		return DP_FLOW_SENT_BY_EDGE;
	dp_lanes_mark(&t->return_marks[DP_MASK_OF(lane)].sent_direct, DP_BIT_OF(lane));
	return DP_FLOW_SENT_DIRECT;
}

/* Must the reply in dp_work.pkt go through the edge, although its service has return=direct? */
static __always_inline int dp_return_is_by_edge(const struct dp_work *w, __u32 svc_idx)
{
	__u32 lane = DP_HANDSHAKE_LANE(svc_idx, w->back.edge_idx);
	struct dp_transit *t = dp_transit_get();

	if (w->back.way)
		return w->back.way == DP_FLOW_SENT_BY_EDGE;
	return t && (t->return_ways[DP_MASK_OF(lane)].replies_by_edge & DP_BIT_OF(lane));
}

/* A guest's reply has not been routed yet. Do this machine's routes refuse it, or lead it to no uplink, as a VPN's do? */
/* Work: reads back, pkt; changes route. */
__noinline int dp_return_misses_uplink(struct __sk_buff *skb, struct dp_work *w)
{
	struct dp_host *host = dp_host_get();
	long rc;

	if (!w || !host)
		return 0;
	dp_fib_ask(&w->route.fib, &w->pkt, w->back.vip, 0, w->pkt.dst, 0, 1);
	if (!(host->flags & DP_HOST_UPLINKS))
		w->route.fib.ifindex = skb->ingress_ifindex; /* lo does not forward */
	rc = bpf_fib_lookup(skb, &w->route.fib, sizeof(w->route.fib), 0);
	if (rc == BPF_FIB_LKUP_RET_SUCCESS || rc == BPF_FIB_LKUP_RET_NO_NEIGH)
		return !dp_fib_is_usable(host, &w->route.fib);
	return rc >= BPF_FIB_LKUP_RET_BLACKHOLE && rc <= BPF_FIB_LKUP_RET_NOT_FWDED;
}

/* dp_work.pkt completes a handshake. `state` is that of its flow. */
/* Work: reads pkt, tunnel. */
__noinline int dp_return_confirmed(struct dp_work *w, __u32 svc_idx, __u32 state)
{
	struct dp_transit *t = dp_transit_get();
	struct dp_return_marks *marks;
	__u32 lane;

	if (!t || !w)
		return 0;
	lane = DP_HANDSHAKE_LANE(svc_idx, w->tunnel.edge_idx);
	/* The client has proved its address, so its lost first SYN-ACK counts like that of a known client. */
	if ((state & DP_FLOW_SENT_BOTH) == DP_FLOW_SENT_BOTH) {
		dp_transit_learn(t->proved, DP_KNOWN_HASH(w->pkt.src));
		return dp_transit_offered(w, svc_idx, w->tunnel.edge_idx, 0);
	}
	marks = &t->return_marks[DP_MASK_OF(lane)];
	if (state & DP_FLOW_SENT_DIRECT)
		dp_lanes_mark(&marks->passed_direct, DP_BIT_OF(lane));
	if (state & DP_FLOW_SENT_BY_EDGE)
		dp_lanes_mark(&marks->passed_by_edge, DP_BIT_OF(lane));
	dp_transit_responded(w, svc_idx, 1);
	return 0;
}

#endif
