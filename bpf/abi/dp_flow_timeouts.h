/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/abi/dp_flow_timeouts.h - the default idle times of flows. bpf/worker/dp_life.h applies them. */
#ifndef DP_FLOW_TIMEOUTS_H
#define DP_FLOW_TIMEOUTS_H

/* Seconds since the last packet of either direction. A UDP conversation: RFC 4787 recommends 5 minutes. TCP: as long as Linux
 * tracks an established connection (nf_conntrack_tcp_timeout_established). */
#define DP_IDLE_UDP_NEW_S 30
#define DP_IDLE_UDP_S 300
#define DP_IDLE_TCP_NEW_S 60
#define DP_IDLE_TCP_S 432000
#define DP_IDLE_TCP_HALF_S 600
/* Twice Linux's TIME_WAIT, which a repeated FIN restarts. Until then no other flow should get the
 * same client port: the server would refuse its SYN. */
#define DP_IDLE_TCP_CLOSING_S 120
/* A datagram that has been waiting for longer has no answer to come. */
#define DP_BACK_UDP_S 86400

#endif
