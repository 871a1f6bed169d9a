/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/labels/listening.h - whether the application in a container has opened its port. Reads /proc, and needs no privilege. */
#ifndef CMD_LABELS_LISTENING_H
#define CMD_LABELS_LISTENING_H

#include <stdbool.h>
#include <stdint.h>

enum listening_family { LISTENING_V4 = 1, LISTENING_V6 = 2 };

/* Returns those of the wanted families in which the network namespace of this process has a TCP listener or an unconnected UDP socket
 * on that port, and not only on a loopback address. Port 0 stands for any port. A socket on :: counts for both families, because /proc
 * does not show IPV6_V6ONLY. */
unsigned int listening_on(int pid, uint16_t port, unsigned int wanted);

#endif
