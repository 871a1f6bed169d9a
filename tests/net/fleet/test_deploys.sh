#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The fleet trial with one deployment after another, under a thousand connections.
# Long: a soak
# Places: 2: it runs four nodes under load
KIND=deploys SEED=1 MINUTES=0.5 exec python3 -B tests/fleet
