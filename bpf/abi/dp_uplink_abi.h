/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/abi/dp_uplink_abi.h - the map of working uplinks, shared by the programs and edgefwd. */
#ifndef DP_UPLINK_ABI_H
#define DP_UPLINK_ABI_H

#include "bpf/abi/dp_abi.h"

/* dp_uplink (HASH): interface index -> an uplink that has a carrier. It is filled only with
 * DP_HOST_UPLINKS. Writer edgefwd. */
#define DP_UPLINKS_MAX 256u
struct dp_uplink {
	/* Default gateways on this interface that do not respond, zero = none. */
	__u8 silent[2][16];
};
DP_ASSERT_SIZE(struct dp_uplink, 32);

/* The loopback interface has this index in every network namespace. */
#define DP_LOOPBACK_IFINDEX 1u

#endif
