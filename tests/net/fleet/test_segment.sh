#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# A case of the fleet trial: the only edge of a layer 2 segment loses its worker, and keeps the VIP for another region's backend.
# Long: the fault lasts 16 s
export CASE=regions=2,roles=mixed,announce=layer2,variant=tunnel-gre-to-edge,near=1,rate=busy,draw=345
KIND=fleet exec python3 -B tests/fleet
