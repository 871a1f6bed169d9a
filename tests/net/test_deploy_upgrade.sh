#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# An upgrade from release d7efd4c under traffic, with table changes in the mixed mesh, breaks no connection and loses no query.
# The release is built from the git history, once. RELEASE_TREE=path names a tree in which it is built already.
# CONTROL=release makes the same restarts and changes without leaving that release.
# Alone: not one query may be lost.
# Long: it builds a release, and waits until that release remembers owners
# Limit: 900 s: the first run builds the release
. tests/net/deploys.sh

RELEASE=d7efd4c
TREE=${RELEASE_TREE:-build/release-$RELEASE}

build_release() {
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

deploys_lab fra-1 fra-2 fra-3 fra-4
FROM=$(realpath --relative-to="$OUT" "$TREE/build/std")/
deploys_start "$FROM" "$FROM"
TO=$OUT
[ "${CONTROL:-}" != release ] || TO=$OUT/$FROM
narrated "an upgrade from $RELEASE loses no connection and no query" upgrade "$TO"
tap_end
