#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Builds the tests that run under ASan and UBSan, with the CPU time that other tests leave.
# Long: a second build
# Idle: it only compiles
# Builds: build/address,undefined: the unit and simulator tests
set -u
# shellcheck source=tests/lib/tap.sh
. tests/lib/tap.sh

ok 'the tests build with ASan and UBSan' env -u MAKEFLAGS -u MAKELEVEL make -s asan-build
tap_end
