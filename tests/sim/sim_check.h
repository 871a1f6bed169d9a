/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/sim/sim_check.h - the invariants of a gossip core. */
#ifndef SIM_CHECK_H
#define SIM_CHECK_H

#include "gossip/core/core.h"

/* They hold after every step; abort()s if one is broken. O(all state). */
void gossip_core_check(const struct gossip_core *c);

#endif
