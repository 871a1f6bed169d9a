#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The same with tunnels of IPv6.
# Long: bulk transfers in several labs
OUTER=6 exec tests/net/forwarding/test_gro.sh
