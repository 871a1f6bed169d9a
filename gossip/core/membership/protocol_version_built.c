/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The versions of the protocol that this build speaks, alone in a file: tests link daemons that speak others. */
#include "gossip/core/membership/protocol_version.h"

const struct version_range version_built = {WIRE_VERSION > 1 ? WIRE_VERSION - 1 : 1, WIRE_VERSION};
