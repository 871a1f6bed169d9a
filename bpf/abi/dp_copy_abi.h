/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/abi/dp_copy_abi.h - a record of dp_copies. The datagram's payload follows it. The rules of dp_abi.h apply. */
#ifndef DP_COPY_ABI_H
#define DP_COPY_ABI_H

#include "bpf/abi/dp_abi.h"

struct dp_copy {
	struct dp_flow_fwd_key flow;
	__u32 from_idx,
		to_idx; /* the distant nodes that return it and that get it next; 0 = none */
	__u32 token, edge_num;
	__u32 segment_bytes; /* of each payload, if GRO has merged datagrams */
};
DP_ASSERT_SIZE(struct dp_copy, 60);

#endif
