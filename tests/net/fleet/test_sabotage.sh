#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The fleet trial with each fault of a service in a plain layout, and one fault of the mesh.
# Alone: it measures how soon status names a fault
# Long: each fault lasts 16 s
# A partial loss is left out, because chance decides how soon it shows.
KIND=sabotage SEED=1 CASES=118 WITH='flood=no near!=3 place!=kubernetes fault!=app-lossy|calm-polls' exec python3 -B tests/fleet
