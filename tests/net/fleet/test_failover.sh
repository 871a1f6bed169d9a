#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The fleet trial with each brief fault of a node once. Most of them may cost no flow.
# Alone: with the product's timers, a starved node counts as failed
# Long: a soak
KIND=failover SEED=1 MINUTES=0 exec python3 -B tests/fleet
