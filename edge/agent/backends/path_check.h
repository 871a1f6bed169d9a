/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/agent/backends/path_check.h - what the automatic path probes share with those on request (port_probe.c). */
#ifndef EDGE_AGENT_BACKENDS_PATH_CHECK_H
#define EDGE_AGENT_BACKENDS_PATH_CHECK_H

#include "edge/agent/backends/backends.h"

#define PATH_PROBE_MSS 1220 /* some firewalls drop a SYN without this option */

/* The service's VIP of the backend's family, or NULL. */
const struct ip_addr *agent_path_vip(const struct own_backend *o);
/* An address whose route leads through an egress hook: the VIP, or a gateway if the VIP is on an interface of this machine. */
const struct ip_addr *agent_path_carrier(const struct agent *a, const struct ip_addr *vip);
/* The length of the datagram that the backend must answer: that of its check. -1: it may be a one-way service. */
int agent_path_udp_request(const struct own_backend *o, uint8_t ret_data[CHECK_DATAGRAM_MAX]);

#endif
