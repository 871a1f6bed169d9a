#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Clients keep their backend when a drain moves them between regions that exchange summaries.
# Long: each of four changes waits for the lists of flows
MODE=summaries exec bash tests/net/regions/test_shifted_clients.sh
