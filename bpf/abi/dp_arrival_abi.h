/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/abi/dp_arrival_abi.h - the payload of an arrival probe (bpf/worker/dp_arrival.h). */
#ifndef DP_ARRIVAL_ABI_H
#define DP_ARRIVAL_ABI_H

#include "bpf/abi/dp_abi.h"

/* Arrival probes have an odd source port, and all other UDP path probes have an even one. */
#define DP_ARRIVAL_PORT_BIT 1u

struct dp_arrival {
	__be32 secret_be;
	__u32 token;
	__u16 port; /* of the backend */
	__be16 socket_port_be; /* of edged's socket, which is connected to the probe's source port on 127.0.0.1 */
};
DP_ASSERT_SIZE(struct dp_arrival, 12);

#endif
