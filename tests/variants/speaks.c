/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Linked before the product's library, this file makes edged speak the protocol versions SPEAKS: "lowest,highest". */
#include "gossip/core/membership/protocol_version.h"

#ifndef SPEAKS
#define SPEAKS 1, 2
#endif

const struct version_range version_built = {SPEAKS};
