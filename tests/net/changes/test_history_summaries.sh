#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The history, undo and merges across regions that exchange summaries.
# Long: it restarts nodes, and waits for a partition to heal
MODE=summaries exec bash tests/net/changes/test_history.sh
