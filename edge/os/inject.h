/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/os/inject.h - hands a packet to this machine's kernel as if it had arrived on an interface.
 *
 * Needs     CAP_BPF, CAP_NET_ADMIN
 * Errors    negative errno
 */
#ifndef EDGE_OS_INJECT_H
#define EDGE_OS_INJECT_H

#include <stddef.h>
#include <stdint.h>

/* frame begins with an Ethernet header, whose destination is overwritten. An interface without Ethernet gets the IP packet. */
int inject_frame(const char *interface, uint8_t *frame, size_t bytes);

#endif
