#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The lab for benchmarks, which measure the product with its own failure timers. Source it from the root of the tree.
export LAB_TIMERS=real
# shellcheck source=tests/lab/lab.sh
. tests/lab/lab.sh
[ "${WIREGUARD:-}" = managed ] || LAB_WG=manual # a benchmark that measures translation asks for it
# shellcheck source=tests/net/release.sh
. tests/net/release.sh

# Builds RELEASE, by default the last one, for the nodes in LAB_OLD. The tests' build is not optimised, so this one has its own folder.
build_release() {
	LAB_OLD_OUT=$PWD/build/release-${RELEASE:=${RELEASES[-1]}}/build/bench
	release_make OUT=build/bench PRECOMPILED= CFLAGS="${CFLAGS:--O2 -g}" build/bench/edge{d,fwd,mon,ctl} >&2
}
