/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/loader/kernel.h - what the running kernel allows our programs, found out by loading a few instructions. Versions don't tell:
 * distributions take features back and bring them early.
 *
 * This is the one place that decides it: the programs' constants, and how they are attached, follow from struct dp_kernel.
 * Errors    -EPERM not allowed to load programs at all | -EOPNOTSUPP the text names a feature that the programs need |
 *           what the kernel says to the smallest program there is
 * Needs     CAP_BPF, CAP_NET_ADMIN
 */
#ifndef EDGE_FORWARDER_LOADER_KERNEL_H
#define EDGE_FORWARDER_LOADER_KERNEL_H

#include <stdbool.h>
#include <stdint.h>

#include "gossip/base/err.h"

struct dp_kernel {
	bool has_meta; /* XDP may leave metadata in front of a packet; a driver may have no room for it all the same */
	bool has_tcx; /* TC programs are links in a chain of their own, before clsact: edge/forwarder/loader/tcx.c */
	uint32_t
		shutdown_offset; /* of sk_shutdown in struct sock; 0 = TC programs cannot read it */
};

int dp_kernel_probe(struct dp_kernel *ret_kernel, struct err *e);
/* "6.1.0-58-amd64, XDP metadata, no tcx: TC filters": for people. */
#define DP_KERNEL_TEXT_MAX 128
void dp_kernel_text(const struct dp_kernel *kernel, char ret_text[DP_KERNEL_TEXT_MAX]);

#endif
