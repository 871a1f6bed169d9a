/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/lib/dp_see.h - looking at the programs while they run: how long they take, and which packets leave them how.
 *
 * Both are off unless edged has said otherwise in dp_ctl, and then cost one test of two words in one cache line: what
 * dp_see_begin() answers decides at the end of the program whether anything is looked at at all.
 * Sampling  one in dp_ctl.hist_every or capture_every on average: each CPU counts down, from where chance puts it, for a
 *           fixed count would beat in time with the hooks
 * Frames    as they stand when the program ends: on the mesh device a tunnel may be off already, or on
 */
#ifndef DP_SEE_H
#define DP_SEE_H

#include "bpf/abi/dp_see_abi.h"
#include "bpf/lib/dp_work.h"

/* packets with their verdicts, struct dp_captured. Writers all programs, while dp_ctl.capture_every is set; reader edged.
 * Full: the packet is not written, DP_HIST_LOST counts. */
DP_RING(dp_capture, DP_CAPTURE_RING);

/* Packets of this CPU until one is looked at. Writers all programs. */
struct dp_see_left {
	__u32 hist, capture;
};

/* Is it this packet's turn? */
static __always_inline int dp_see_turn(__u32 *left, __u32 every)
{
	if (every <= 1)
		return 1;
	if (*left > 1 && *left < 2 * every) {
		*left -= 1;
		return 0;
	}
	*left = 1 + bpf_get_prandom_u32() % (2 * every - 1);
	return 1;
}

#define DP_SEE_CAPTURE_ONLY 1ull /* no time was taken */

/* 0: nobody looks at this packet. */
static __always_inline __u64 dp_see_begin(void)
{
	struct dp_ctl *ctl = dp_ctl_get();
	struct dp_see_left *left;

	if (!ctl || !(ctl->hist_every | ctl->capture_every))
		return 0;
	left = dp_array_at(&dp_rate, DP_RATE_SAMPLES);
	if (left && ctl->hist_every && dp_see_turn(&left->hist, ctl->hist_every))
		return bpf_ktime_get_ns();
	return ctl->capture_every ? DP_SEE_CAPTURE_ONLY : 0;
}

static __always_inline __u32 dp_log2(__u64 x)
{
	__u32 n = 0;

	for (__u32 step = 32; step; step >>= 1) {
		if (x >> step) {
			x >>= step;
			n += step;
		}
	}
	return n;
}

static __always_inline void dp_counter_add(__u32 idx, __u64 by)
{
	__u64 *n = bpf_map_lookup_elem(&dp_reason, &idx);

	if (n)
		*n += by;
}

/* Work: none. */
__noinline int dp_see_time(__u64 began_ns, __u32 hook)
{
	__u64 took_ns = bpf_ktime_get_ns() - began_ns;
	__u32 slot = dp_log2(took_ns);

	dp_counter_add(DP_HIST_FIRST + hook * DP_HIST_SLOTS +
			       (slot < DP_HIST_SUM ? slot : DP_HIST_SUM - 1),
		       1);
	dp_counter_add(DP_HIST_FIRST + hook * DP_HIST_SLOTS + DP_HIST_SUM, took_ns);
	return 0;
}

/* Is this one to be captured? */
static __always_inline int dp_see_wants(__u32 reason)
{
	struct dp_see_left *left = dp_array_at(&dp_rate, DP_RATE_SAMPLES);
	struct dp_ctl *ctl = dp_ctl_get();
	__u64 want[2];

	if (!ctl || !left || !ctl->capture_every)
		return 0;
	want[0] = ctl->capture_reasons;
	want[1] = ctl->capture_reasons_hi;
	if ((want[0] | want[1]) && !(want[reason >> 6 & 1] >> (reason & 63) & 1))
		return 0;
	return dp_see_turn(&left->capture, ctl->capture_every);
}

/* Records the program's time and captures its packet, if this packet is sampled. */
static __always_inline int dp_see_end(void *ctx, const enum dp_caller by, __u32 hook,
				      __u64 began_ns, int out)
{
	struct __sk_buff *skb = ctx;
	struct xdp_md *xdp = ctx;
	struct dp_captured *rec;
	__u32 last;

	if (began_ns != DP_SEE_CAPTURE_ONLY)
		dp_see_time(began_ns, hook);
	if (!dp_see_wants(DP_OUT_REASON(out)))
		return 0;
	rec = bpf_ringbuf_reserve(&dp_capture, sizeof(*rec), 0);
	if (!rec) {
		dp_counter_add(DP_HIST_LOST, 1);
		return 0;
	}
	rec->time_ns = bpf_ktime_get_ns();
	rec->ifindex = by == DP_BY_TC ? skb->ifindex : xdp->ingress_ifindex;
	rec->frame_bytes = by == DP_BY_TC ? skb->len : xdp->data_end - xdp->data;
	rec->hook = (__u8)hook;
	rec->action = (__u8)DP_OUT_ACTION(out);
	rec->reason = DP_OUT_REASON(out);
	rec->bytes = rec->frame_bytes < DP_CAPTURE_BYTES ? rec->frame_bytes : DP_CAPTURE_BYTES;
	last = rec->bytes - 1;
	barrier_var(last); /* keeps the check that the verifier needs */
	if (last >= DP_CAPTURE_BYTES || dp_load_by(ctx, by, 0, rec->data, last + 1))
		rec->bytes = 0;
	bpf_ringbuf_submit(rec, 0);
	return 0;
}

/* Work: none. */
__noinline int dp_see_xdp(struct xdp_md *ctx, __u32 hook, __u64 began_ns, int out)
{
	return dp_see_end(ctx, DP_BY_XDP, hook, began_ns, out);
}

/* Work: none. */
__noinline int dp_see_tc(struct __sk_buff *skb, __u32 hook, __u64 began_ns, int out)
{
	return dp_see_end(skb, DP_BY_TC, hook, began_ns, out);
}

#endif
