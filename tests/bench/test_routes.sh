#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The routes benchmark sets the agent up by hand, so a change to the agent can break it. This runs its smallest case.
# Long: it links a benchmark
. tests/net/net.sh

count_results() { SERVICES=2 BACKENDS=2 NODES=3 EVENTS=1 bash tests/bench/failover/routes.sh | grep -c '^result'; }
ok 'the benchmark builds' env -u MAKEFLAGS -u MAKELEVEL make -s bench-failover-build
ok 'it reports three times for each of six events' is "$(count_results)" 18
tap_end
