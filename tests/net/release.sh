#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Sets TREE to a tree in which release d7efd4c is built. Source it after tests/net/net.sh.
# The release is built from the git history, once. RELEASE_TREE=path names a tree in which it is built already.
# shellcheck disable=SC2034,SC2154 # variables of net.sh
RELEASE=d7efd4c
TREE=${RELEASE_TREE:-build/release-$RELEASE}

build_release() {
	mkdir -p build && exec 9>"$TREE.lock" && flock 9 || return 1 # two tests may start together
	[ ! -e "$TREE/built" ] || return 0
	rm -rf "$TREE" && mkdir -p "$TREE" && git archive $RELEASE | tar -x -C "$TREE" || return 1
	env -u MAKEFLAGS -u MAKELEVEL make -C "$TREE" SAN= WERROR= CFLAGS=-O1 build/std/{edged,edgefwd,edgemon} && touch "$TREE/built"
}
if [ -z "${RELEASE_TREE:-}" ] && [ ! -e "$TREE/built" ]; then
	if ! git rev-parse -q --verify "$RELEASE^{commit}" >/dev/null 2>&1; then
		echo "ok 1 # skip commit $RELEASE is not in this history (a tarball, or a shallow clone: git fetch --unshallow)"
		exit 0
	fi
	LAB_NODES=()
	ok "release $RELEASE builds" build_release
	[ $tap_bad -eq 0 ] || tap_end
fi
[ -x "$TREE/build/std/edged" ] || lab_die "$TREE: has no build/std/edged, want a tree in which $RELEASE is built"
