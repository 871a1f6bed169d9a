/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/lib/dp_count.h - how programs end: one counter by reason; and traffic by service and backend. */
#ifndef DP_COUNT_H
#define DP_COUNT_H

#include "bpf/lib/dp_see.h"
#include "bpf/lib/dp_transit.h"
#include "bpf/lib/dp_work.h"

/* Every program returns through one of these, once. began_ns is what dp_see_begin() said. */
static __always_inline int dp_leave_xdp(struct xdp_md *ctx, __u32 hook, __u64 began_ns,
					enum dp_end out)
{
	dp_counter_add(DP_OUT_REASON(out), 1);
	if (DP_RARE(began_ns))
		dp_see_xdp(ctx, hook, began_ns, out);
	return DP_OUT_ACTION(out);
}

/* tcx has no TC_ACT_STOLEN, and would let such a packet continue. */
static __always_inline int dp_tc_verdict(int action)
{
	return DP_RARE(action == TC_ACT_STOLEN) && dp_has_tcx ? TC_ACT_SHOT : action;
}

/* Returns only if the stage is missing, because its pin was removed while edgefwd was stopped. The host's own packets then pass. */
static __always_inline enum dp_end dp_stage_enter(struct __sk_buff *skb, __u32 hook, __u64 began_ns,
						  enum dp_stage stage)
{
	struct dp_work *w = dp_work_get();

	if (w) {
		w->visit = (struct dp_visit){began_ns, hook, stage};
		/* With a constant index the kernel would patch the caller's code, which can race with unloading on Linux 6.1. */
		bpf_tail_call(skb, &dp_stages, *(volatile __u32 *)&w->visit.stage);
	}
	return stage == DP_STAGE_REQUEST ? DP_OUT(DP_R_NOT_READY, TC_ACT_SHOT)
					 : DP_OUT(DP_R_PASS_NOT_OURS, TC_ACT_UNSPEC);
}

/* Only a program's entry function may call this, because of the tail call. */
static __always_inline int dp_leave_tc(struct __sk_buff *skb, __u32 hook, __u64 began_ns,
				       enum dp_end out)
{
	if (DP_OUT_ACTION(out) == DP_ACT_STAGE)
		out = dp_stage_enter(skb, hook, began_ns, DP_OUT_REASON(out) - DP_REASON_SLOTS);
	dp_counter_add(DP_OUT_REASON(out), 1);
	if (DP_RARE(DP_OUT_ACTION(out) == TC_ACT_SHOT))
		dp_transit_dropped(DP_OUT_REASON(out));
	if (DP_RARE(began_ns))
		dp_see_tc(skb, hook, began_ns, out);
	return dp_tc_verdict(DP_OUT_ACTION(out));
}

static __always_inline void dp_stat_one(void *map, __u32 idx, __u32 packets, __u32 bytes)
{
	struct dp_stat *s = bpf_map_lookup_elem(map, &idx);

	if (s) {
		s->packets += packets;
		s->bytes += bytes;
	}
}

static __always_inline void dp_stat_add(__u32 svc_idx, __u32 backend_idx, __u32 packets,
					__u32 bytes)
{
	dp_stat_one(&dp_svc_stat, svc_idx, packets, bytes);
	dp_stat_one(&dp_be_stat, backend_idx, packets, bytes);
}

/* dp_stat_add() for packets that came from another node. */
static __always_inline void dp_stat_add_mesh(__u32 svc_idx, __u32 backend_idx, __u32 packets,
					     __u32 bytes)
{
	struct dp_service_stat *s = bpf_map_lookup_elem(&dp_svc_stat, &svc_idx);

	if (s) {
		s->packets += packets;
		s->bytes += bytes;
		s->mesh_packets += packets;
		s->mesh_bytes += bytes;
	}
	dp_stat_one(&dp_be_stat, backend_idx, packets, bytes);
}

static __always_inline void dp_stat_reply(__u32 backend_idx, __u32 packets)
{
	struct dp_stat *s = bpf_map_lookup_elem(&dp_be_stat, &backend_idx);

	if (s)
		s->replies += packets;
}

/* The same for a reply that came from that node with that GRE key. */
static __always_inline void dp_stat_reply_from(const struct dp_transit *t, __u32 node_idx,
					       __u32 key, __u32 packets)
{
	if (t)
		dp_stat_reply(t->backend_idx[DP_TRANSIT_BACKEND_AT(node_idx, key)], packets);
}

/* What a CPU answers within one window of 2^26 ns, 67 ms: a flood of questions makes no flood of answers. */
#define DP_RATE_WINDOW_SHIFT 26
#define DP_RATE_PING_MAX 134 /* about 2,000 a second */
#define DP_RATE_ECHO_MAX 670 /* about 10,000 */
#define DP_RATE_ERROR_MAX 67 /* about 1,000, as Linux limits its own */

/* One more answer of that enum dp_rate_kind: 1 = give it. */
static __always_inline int dp_rate_take(__u32 kind, __u32 max)
{
	__u64 window = bpf_ktime_get_ns() >> DP_RATE_WINDOW_SHIFT;
	struct dp_rate *r = bpf_map_lookup_elem(&dp_rate, &kind);

	if (!r)
		return 0;
	if (r->window != window) {
		r->window = window;
		r->used = 0;
	}
	if (r->used >= max)
		return 0;
	r->used++;
	return 1;
}

#endif
