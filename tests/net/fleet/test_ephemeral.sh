#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# A case of the fleet trial: an ephemeral worker vanishes and leaves no trace, and a new machine takes its name.
# Long: the fault lasts 16 s
export CASE=regions=1,roles=mixed,variant=ephemeral-vanished,default-check=inherited
KIND=fleet exec python3 -B tests/fleet
