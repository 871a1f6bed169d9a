#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The fleet trial with failing applications in three regions, under generated settings.
# Alone: it measures how soon clients are served again
# Long: each fault lasts 16 s
export T='app-killed app-quits app-mute app-full drain'
export WITH='regions=3 roles=both announce!=bgp mesh=managed old=none flood=yes rate=busy vanish=no app=request|greeting|long place=host|container second=none'
KIND=fleet SEED=1 CASES=24 exec python3 -B tests/fleet
