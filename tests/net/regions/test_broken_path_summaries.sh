#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The same cut as in test_broken_path.sh, between regions that exchange only summaries.
# Long: traffic returns only to a path that has been stable
GOSSIP=summaries exec tests/net/regions/test_broken_path.sh
