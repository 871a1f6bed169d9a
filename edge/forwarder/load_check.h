/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/load_check.h - finds out whether this kernel accepts the forwarder's programs.
 *
 * The programs are loaded over small maps of their own and dropped again. Nothing is pinned or attached, so a running edgefwd is not
 * disturbed. The end of the verifier's log goes to standard error.
 * Needs     CAP_BPF, CAP_NET_ADMIN, CAP_PERFMON
 */
#ifndef EDGE_FORWARDER_LOAD_CHECK_H
#define EDGE_FORWARDER_LOAD_CHECK_H

#include "edge/forwarder/forwarder.h"
#include "edge/forwarder/loader/kernel.h"

/* Loads the programs that this configuration uses. Returns their number, or a negative errno. */
int keeper_check_load(const struct keeper_config *cfg, const struct dp_kernel *kernel,
		      struct err *e);

#endif
