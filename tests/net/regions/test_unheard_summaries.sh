#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Waits and removals during cuts between regions that exchange summaries.
# Long: it waits for a cut to be detected
MODE=summaries exec bash tests/net/regions/test_unheard.sh
