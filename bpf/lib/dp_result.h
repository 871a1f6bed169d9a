/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/lib/dp_result.h - the three kinds of result that a function returns about a packet. The compiler rejects a mix of them.
 *
 * enum dp_reason   0, or the reason to drop the packet. The caller chooses the action
 * enum dp_end      the program ends with this reason and action
 * enum dp_step     what the caller must do next, which may be to end the program
 */
#ifndef DP_RESULT_H
#define DP_RESULT_H

#include <linux/types.h>

#include <bpf/bpf_helpers.h>

/* Its values come from DP_OUT(). dp_leave_xdp() and dp_leave_tc() count the reason. */
enum dp_end { DP_END_MAX = 0x7fffffff };
#define DP_OUT(reason, action) ((enum dp_end)((reason) << 8 | ((__u32)(action)&0xffu)))
#define DP_OUT_REASON(out) ((__u32)(out) >> 8)
#define DP_OUT_ACTION(out) ((int)(__s8)((out)&0xff))
/* The program ends, and the packet continues in an enum dp_stage. */
#define DP_ACT_STAGE 0x40
#define DP_NEXT(stage) DP_OUT(DP_REASON_SLOTS + (stage), DP_ACT_STAGE)

/* A value that is not negative holds an enum dp_end. */
enum dp_step {
	DP_GO = -1,	    /* nothing is decided: continue */
	DP_IS_PASS = -2,    /* the packet is not ours */
	DP_IS_ROW = -3,	    /* the owner of choice.row gets the packet */
	DP_IS_BACKEND = -4, /* a backend gets the packet, whatever the rows say */
	DP_IS_HOP = -5,	    /* the packet goes to the node in dp_work.wrap */
	DP_IS_ORPHAN = -7,  /* the service has no usable backend, but one may have the flow */
	DP_IS_STALE = -8,   /* what the flow's entry says does not hold */
	DP_IS_FULL = -9,    /* a connection limit refuses the flow */
	DP_STEP_END_MAX = DP_END_MAX,
};
#define DP_STOP(reason, action) ((enum dp_step)DP_OUT(reason, action))

/* The kind of program that runs code which XDP and TC share. The trace is an XDP program. */
enum dp_caller { DP_BY_TC, DP_BY_XDP, DP_BY_TRACE };
#define DP_DROP(by, reason) DP_STOP(reason, (by) == DP_BY_TC ? TC_ACT_SHOT : (int)XDP_DROP)

/* For the fast paths: the compiler keeps the usual case in registers and in one straight line. */
#define DP_RARE(condition) __builtin_expect(!!(condition), 0)

static __always_inline enum dp_step dp_stop(enum dp_end end)
{
	return (enum dp_step)end;
}

static __always_inline int dp_is_end(enum dp_step step)
{
	return step >= 0;
}

/* The caller has handled every other step that it can get. */
static __always_inline enum dp_end dp_end_of(enum dp_step step)
{
	return (enum dp_end)step;
}

#endif
