/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/abi/dp_arrival_abi.h - the payload of an arrival probe (bpf/worker/dp_arrival.h). */
#ifndef DP_ARRIVAL_ABI_H
#define DP_ARRIVAL_ABI_H

#include "bpf/abi/dp_abi.h"

/* The source port of arrival probes. No other UDP path probe has it. */
#define DP_ARRIVAL_PORT (DP_PATH_PROBE_PORT_LO + DP_PATH_PROBE_PORTS - 1)

struct dp_arrival {
	__be32 secret_be;
	__u32 token;
	__u16 port;	       /* of the backend */
	__be16 socket_port_be; /* of edged's socket, which is connected to 127.0.0.1:DP_ARRIVAL_PORT */
};
DP_ASSERT_SIZE(struct dp_arrival, 12);

#endif
