#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# clang-tidy and shellcheck over every line that is newer than the commit below. `make lint` covers only the last commit.
# Long: several hundred files
# Idle: linters read no clock
set -u
base=6e161891c4f0b5c82a5b719e01305a1351d0a9bc
name="lines newer than ${base:0:7} pass the linters"

if ! git rev-parse -q --verify "$base^{commit}" >/dev/null 2>&1; then
	echo "ok 1 - $name # skip this tree lacks the commit (a tarball, or a shallow clone: git fetch --unshallow)"
elif tests/lib/lint_new.sh $base; then
	echo "ok 1 - $name"
else
	echo "not ok 1 - $name"
	exit 1
fi
