/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/abi/dp_client_abi.h - the layout of dp_client (bpf/worker/dp_client.h). The rules of dp_abi.h apply. */
#ifndef BPF_ABI_DP_CLIENT_ABI_H
#define BPF_ABI_DP_CLIENT_ABI_H

#include "bpf/abi/dp_hash.h"

#define DP_CLIENT_WORDS 8u /* a power of two */

struct dp_client {
	__u8 vip[16];
	__be16 vport_be;
	__u16 use_count;
	__u32 slot;
	__u32 edge_idx;
	__u32 seen_s;
	__u64 ports[DP_CLIENT_WORDS];
};

/* An entry lies in the set dp_row_pick(tag, sets). The first fields are those of struct dp_young. */
#define DP_CLIENT_SETS(clients) (((clients) + DP_YOUNG_WAYS - 1) / DP_YOUNG_WAYS)
struct dp_client_set {
	struct bpf_spin_lock lock;
	__u32 tag[DP_YOUNG_WAYS];
	__u8 used, hand, pad[2];
	struct dp_client_way {
		__u64 key[5]; /* struct dp_flow_rev_key with client port 0 */
		struct dp_client client;
	} way[DP_YOUNG_WAYS];
};
DP_ASSERT_SIZE(struct dp_client_set, 1128);

#endif
