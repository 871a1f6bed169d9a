/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_state.h - changes the state of a flow, which its reverse entry owns.
 *
 * Two CPUs can handle the two directions of one flow, so each change is atomic. A third can move the entry to another table
 * meanwhile. The mover reads the old state again after its copy, and the changer looks for a copy after its change. One of
 * them therefore sees the other.
 */
#ifndef DP_STATE_H
#define DP_STATE_H

#include "bpf/worker/dp_entry.h"

#define DP_FLOW_FINS (DP_FLOW_FIN_IN | DP_FLOW_FIN_OUT)
#define DP_FLOW_ENDS (DP_FLOW_ENDING | DP_FLOW_LAPSED)

/* The state after this packet. A client's reset may be forged, so the flow is no longer closing when its backend keeps sending.
 * That packet may also have crossed a real reset, so only the client can show that the flow is open. */
static __always_inline __u32 dp_flow_state_next(__u32 state, const struct dp_pkt *p, __u32 is_reply)
{
	if (!is_reply && !(state & DP_FLOW_CLOSING))
		state &= ~(__u32)DP_FLOW_LAPSED;
	if (p->l4_proto != IPPROTO_TCP)
		return is_reply ? state | DP_FLOW_ANSWERED : state;
	if (p->tcp_flags & DP_TCP_RST)
		return state | DP_FLOW_CLOSING | DP_FLOW_LAPSED;
	if (p->tcp_flags & DP_TCP_FIN)
		state |= is_reply ? DP_FLOW_FIN_OUT : DP_FLOW_FIN_IN;
	else if (is_reply)
		state &= ~(__u32)DP_FLOW_CLOSING;
	return (state & DP_FLOW_FINS) == DP_FLOW_FINS ? state | DP_FLOW_CLOSING : state;
}

static __always_inline __u32 dp_state_of(const struct dp_flow_rev *r)
{
	return *(const volatile __u32 *)&r->state;
}

/* Sets and clears bits, and returns the new state. This is a full memory barrier. */
/* Work: none. */
__noinline __u32 dp_state_change(struct dp_flow_rev *r, __u32 set, __u32 clear)
{
	__u32 state;

	if (!r)
		return 0;
	if (clear)
		__sync_fetch_and_and(&r->state, ~clear);
	state = __sync_fetch_and_or(&r->state, set) | set;
	if ((state & DP_FLOW_ENDING) == DP_FLOW_FINS)
		state = __sync_fetch_and_or(&r->state, DP_FLOW_CLOSING) | DP_FLOW_CLOSING;
	return state;
}

/* Applies the difference between two states to the entry r, which has this key. Returns the state that results. */
static __always_inline __u32 dp_state_advance(const struct dp_flow_rev_key *key,
					      struct dp_flow_rev *r, __u32 was, __u32 next)
{
	__u32 set = next & ~was, state;
	struct dp_flow_rev *copy;

	if (next == was)
		return was;
	state = dp_state_change(r, set, was & ~next);
	copy = set & DP_FLOW_ENDS ? dp_rev_assured(key) : 0;
	return copy ? dp_state_change(copy, state & DP_FLOW_ENDS, 0) : state;
}

/* The entry `old` has been copied to the assured flows. Brings along what has ended the flow since. */
static __always_inline void dp_state_catch_up(const struct dp_flow_rev_key *key,
					      struct dp_flow_rev *old)
{
	__u32 ends = dp_state_change(old, 0, 0) & DP_FLOW_ENDS;

	if (ends)
		dp_state_change(dp_rev_assured(key), ends, 0);
}

#endif
