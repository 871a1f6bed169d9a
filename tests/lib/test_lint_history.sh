#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# clang-tidy and shellcheck over every line that is newer than the commit below. `make lint` covers only the last commit.
# Long: several hundred files
# Idle: linters read no clock
set -u
# All lines from 6e16189 to this commit have passed. After enabling another check, run `make lint BASE=6e16189`.
base=0b5171095688eed28be359bddff4e112c00b62e7
name="lines newer than ${base:0:7} pass the linters"

if ! git rev-parse -q --verify "$base^{commit}" >/dev/null 2>&1; then
	echo "ok 1 - $name # skip this tree lacks the commit (a tarball, or a shallow clone: git fetch --unshallow)"
elif tests/lib/lint_new.sh $base; then
	echo "ok 1 - $name"
else
	echo "not ok 1 - $name"
	exit 1
fi
