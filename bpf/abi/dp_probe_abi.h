/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/abi/dp_probe_abi.h - what edged and bpf/worker/dp_probe.h share. The rules of bpf/abi/dp_abi.h apply. */
#ifndef DP_PROBE_ABI_H
#define DP_PROBE_ABI_H

#include "bpf/abi/dp_abi.h"

/* dp_probe (ARRAY): low byte of vport -> the backend that this node's packets to vip:vport go to. Writer edged. */
#define DP_PROBE_SLOTS 256u
struct dp_probe {
	__u8 vip[16];
	__u32 node_idx; /* the backend's node; 0 = the slot is free */
	__u32 token;
	__be16 vport_be; /* a port on which the VIP has no service */
	__be16 bport_be; /* the port to check, at the backend's address */
};
DP_ASSERT_SIZE(struct dp_probe, 28);

/* A probe and its answer travel in GRE with DP_GRE_F_REPLY, the backend's token and this sequence word. A node that does
 * not know probes drops them as replies of no service. */
#define DP_PROBE_MAGIC 0x6550u /* "eP" */
#define DP_PROBE_WORD(bport) (DP_PROBE_MAGIC << 16 | (bport))

#endif
