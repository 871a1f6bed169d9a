#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The lab for benchmarks, which measure the product with its own failure timers. Source it from the root of the tree.
export LAB_TIMERS=real
# shellcheck source=tests/lab/lab.sh
. tests/lab/lab.sh
[ "${WIREGUARD:-}" = managed ] || LAB_WG=manual # a benchmark that measures translation asks for it
