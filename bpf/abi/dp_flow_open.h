/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/abi/dp_flow_open.h - defines an open flow, for connection limits, outbound ports, drains and `edgectl backend list`. */
#ifndef DP_FLOW_OPEN_H
#define DP_FLOW_OPEN_H

#include "bpf/abi/dp_hash.h"

/* A silent flow stays open for so many seconds, unless its service sets udp_idle or tcp_idle. It keeps its backend for longer. */
#define DP_OPEN_UDP_S 30
#define DP_OPEN_UNASSURED_S 5 /* a TCP handshake, or one UDP request with its reply */

/* How long a silent UDP flow keeps its backend. udp_idle_s is the service's policy, or 0. */
DP_HASH_INLINE __u32 dp_udp_idle_max_s(__u32 is_assured, __u32 udp_idle_s)
{
	return is_assured ? udp_idle_s ?: DP_IDLE_UDP_S : DP_IDLE_UDP_NEW_S;
}

/* idle_s is the service's policy for the flow's protocol, or 0. */
DP_HASH_INLINE int dp_flow_is_open(int is_tcp, __u32 state, int is_assured, __s32 silent_s,
				   __u32 idle_s)
{
	/* A one-way UDP flow, such as syslog, never becomes assured. */
	__u32 limit_s = is_tcp ? DP_IDLE_TCP_S : DP_OPEN_UDP_S;

	if (!is_assured && (is_tcp || (state & DP_FLOW_ANSWERED)))
		limit_s = DP_OPEN_UNASSURED_S;
	if (idle_s && (is_assured || idle_s < limit_s))
		limit_s = idle_s;
	if (is_assured && (state & DP_FLOW_ENDING))
		limit_s = DP_IDLE_TCP_HALF_S;
	return !(state & (DP_FLOW_CLOSING | DP_FLOW_LAPSED)) && silent_s <= (__s32)limit_s;
}

#endif
