/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/abi/dp_room_abi.h - how full the tables of assured flows are, and the requests of their sweep.
 *
 * dp_room and dp_account are pinned with the flow tables. A change of their layout needs a new DP_FLOW_VERSION.
 */
#ifndef DP_ROOM_ABI_H
#define DP_ROOM_ABI_H

#include "bpf/abi/dp_abi.h"

/* An account may hold this many times the entries that are still free. One account alone therefore stops at `flows`,
 * and the rest of the table is a reserve for the others. */
#define DP_ROOM_SHARE 4u
#define DP_ROOM_ENTRIES(flows) ((flows) + (flows) / DP_ROOM_SHARE)
#define DP_ROOM_FLOWS(entries) ((entries) - (entries) / (DP_ROOM_SHARE + 1))

/* The use of the previous tables: those of version 2, or of another size. */
enum dp_move {
	DP_MOVE_NONE = 0,
	DP_MOVE_SHARED = 1,  /* the previous programs may still run, so new entries go there */
	DP_MOVE_COPYING = 2, /* lookups and deletions still cover them */
};

/* dp_room (ARRAY[1], mmapable). edgefwd writes the first two and the last two fields, and the programs write the others. */
struct dp_room {
	__u32 entries; /* the size of dp_fwd */
	__u32 move;    /* enum dp_move */
	__s32 held;    /* entries in dp_fwd */
	__s32 expired; /* those of them that the last sweep kept only for late replies */
	__s32 expired_so_far;
	__u32 refused_s;       /* the time of the last refusal */
	__u64 refused;	       /* packets whose flow found no room */
	__u32 young_prev_sets; /* the size of dp_young before its last growth */
	__u32 young_move;      /* enum dp_move, for that array */
};
DP_ASSERT_SIZE(struct dp_room, 40);

/* dp_sweep reads a request as its packet, and returns the number of entries that it could not copy. */
enum dp_sweep_step {
	DP_COPY_FWD,
	DP_COPY_REV,
	DP_COPY_NEW,
	DP_SWEEP_REV,
	DP_SWEEP_FWD,
	DP_SWEEP_END,
	DP_SWEEP_ENDED, /* edgefwd has found that the hidden sockets of these flows are gone */
	DP_SWEEP_PLACES
};
#define DP_SWEEP_KEYS 80u /* a test run's packet must fit in a page */
struct dp_sweep_request {
	__u8 ethernet[16]; /* zero */
	__u32 step;
	__u32 count; /* for DP_COPY_NEW, the first of DP_SWEEP_KEYS ways of the previous dp_young */
	__u64 key[DP_SWEEP_KEYS][5];
};

#endif
