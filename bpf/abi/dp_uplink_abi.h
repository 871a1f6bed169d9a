/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/abi/dp_uplink_abi.h - the map of working uplinks, shared by the programs and edgefwd. */
#ifndef DP_UPLINK_ABI_H
#define DP_UPLINK_ABI_H

#include "bpf/abi/dp_abi.h"

/* A flag of dp_host: a strict reverse path filter expects IPv4 clients on more than one interface. */
#define DP_HOST_REVERSE_PATH 0x2000u

/* dp_uplink (HASH): interface index -> an interface that has a carrier. It is filled only with
 * DP_HOST_UPLINKS or DP_HOST_REVERSE_PATH. Writer edgefwd. */
#define DP_UPLINKS_MAX 256u
struct dp_uplink {
	/* Default gateways on this interface that do not respond, zero = none. */
	__u8 silent[2][16];
	__u8 gateway6[16]; /* of its best IPv6 default route, zero = none */
	__u8 mac[6];
	__u8 is_extra; /* no uplink: requests may be delivered on it, and no reply is sent there */
	__u8 pad;
};
DP_ASSERT_SIZE(struct dp_uplink, 56);

/* The loopback interface has this index in every network namespace. */
#define DP_LOOPBACK_IFINDEX 1u

#endif
