#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# A backend that stops gracefully, is drained or fails its check gets no new flows and keeps its TCP connections.
# A backend that reloads keeps them too.
. tests/net/deploys.sh

deploys_lab fra-1 fra-2 fra-3 fra-2-box
deploys_start
scenario 'nginx quits: its downloads finish' graceful_stop quit
scenario 'nginx is drained and quits: its downloads finish' graceful_stop drain quit
scenario 'the only backend quits: its downloads finish' graceful_stop alone quit
scenario 'the only backend is drained: its downloads finish' graceful_stop alone drain
scenario 'nginx reloads and the backends change: no download or connection breaks' long_downloads
scenario 'the listening parent exits: its children keep serving (IPv6)' parent_exits ipv6
scenario 'the parent that --pidfile names exits: its children keep serving' parent_exits pidfile
scenario 'a backend on the edge fails and recovers: its connections stay' fail_and_recover fra-1
scenario 'a backend in a container fails and recovers: its connections stay (IPv6)' fail_and_recover fra-2-box ipv6
tap_end
