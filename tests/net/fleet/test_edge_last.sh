#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Cases of the fleet trial: a worker regains its edge and its other peers at different times, and flows on other nodes lose no datagram.
# An ephemeral worker has been forgotten by then, so it returns as a new node.
# Long: the fault lasts 16 s
cases=('ephemeral='{no,4s}',near='{1,2}',hash='{default,source})
KIND=fleet LABS=2 CASE="${cases[*]/#/regions=3,roles=split,variant=tunnel-edge-last,protocol=udp,app=long,}" exec python3 -B tests/fleet
