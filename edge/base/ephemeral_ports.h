/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/base/ephemeral_ports.h - the source ports of a machine's outgoing connections. */
#ifndef EDGE_BASE_EPHEMERAL_PORTS_H
#define EDGE_BASE_EPHEMERAL_PORTS_H

/* Linux's default net.ipv4.ip_local_port_range. */
#define EPHEMERAL_LO 32768
#define EPHEMERAL_HI 60999
/* Services on a shared address leave the host at least so many. */
#define EPHEMERAL_KEPT 1024

#endif
