#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# A case of the fleet trial: a worker regains its edge 3 s after its other peers, and flows of another region lose no datagram.
# Long: the fault lasts 16 s
cases=('variant=tunnel-edge-last,protocol=udp,app=long,near=1,hash='{default,source})
KIND=fleet CASE="${cases[*]/#/regions=3,roles=split,fault=tunnel,}" exec python3 -B tests/fleet
