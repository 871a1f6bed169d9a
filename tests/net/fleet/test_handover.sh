#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Cases of the fleet trial: one of two edges can send only gossip, so each edge misses some service.
# The other edge must take the VIPs of the distant backends. Random node ids decide which edge holds each VIP.
# Long: the fault lasts 16 s
lab=regions=2,announce=layer2,variant=tunnel-only-gossip
KIND=fleet CASE=$(echo "$lab",near=0,draw={1..4} "$lab",near=1,far=none,draw={1..4}) exec python3 -B tests/fleet
