#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Today's BPF programs treat random packets as those of release 6c5eb43 do. compare_release.c has the details.
# Long: it needs the release's build
# Idle: the programs' clocks are stopped
set -u
# shellcheck source=tests/net/release.sh
. tests/net/release.sh

RELEASE=6c5eb43
out=${OUT:-build/std}
object=build/std/bpf/dp.bpf.o

if ! git rev-parse -q --verify "$RELEASE^{commit}" >/dev/null 2>&1; then
	echo "ok 1 # skip commit $RELEASE is not in this history (a tarball, or a shallow clone: git fetch --unshallow)"
	exit 0
fi
release_make -s "$object" || exit
exec "$out/tests/bpf/compare_release" "$out/bpf/dp.bpf.o" "build/release-$RELEASE/$object"
