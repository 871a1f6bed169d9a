#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Cases of the fleet trial: nodes of both releases write a region's summary, and only one of them says which backends reply.
# The idle backends of another region must not take that for a departure, and fail because of junk.
# Long: the junk lasts 16 s
cases=(draw={1..8})
KIND=fleet CASE="${cases[*]/#/roles=mixed,announce=floating,gossip=summaries,old=last,ephemeral=2m,fault=calm-only-garbage,protocol=udp,vip=shared,place=container,dial=fra:0,}" \
	exec python3 -B tests/fleet
