#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Builds earlier releases from the git history, for the tests of upgrades. The tests share one tree for each release,
# build/release-COMMIT, and each test builds only the programs that it needs. The variable RELEASE names the commit.
# shellcheck disable=SC2034,SC2154 # variables of the test and of net.sh

# The releases from which the tests upgrade.
RELEASES=(d7efd4c 510e366 6c5eb43)
RELEASE_DAEMONS=(build/std/edged build/std/edgefwd build/std/edgemon) # edged starts edgemon
# What a release needs beyond the packages of today's packaging/deps.sh.
declare -A RELEASE_NEEDS=([d7efd4c]=/usr/include/pcre2.h:libpcre2-dev)

# Unless RELEASE is set, runs the script once for each release and exits. Call it before sourcing net.sh.
# The labs mostly wait, so they run together. The builds come first, because a compiler would disturb a lab with real timers.
for_each_release() {
	local release logs status=0
	local -A pids
	[ -z "${RELEASE:-}" ] || return 0
	logs=$(mktemp -d)
	for release in "${RELEASES[@]}"; do
		RELEASE=$release release_make "${RELEASE_DAEMONS[@]}" >/dev/null 2>&1 & # the release's own run reports a failure
	done
	wait
	for release in "${RELEASES[@]}"; do
		RELEASE=$release "$0" >"$logs/$release" 2>&1 &
		pids[$release]=$!
	done
	for release in "${RELEASES[@]}"; do
		wait "${pids[$release]}" || status=1
		echo "# release $release"
		cat "$logs/$release"
	done
	rm -r "$logs"
	exit $status
}

# Runs in a subshell, which holds the lock. To save time, it neither optimises programs nor compresses packages.
release_make() ( # TARGET...
	tree=build/release-$RELEASE
	mkdir -p build && exec 8>"$tree.lock" && flock 8 || exit
	# shellcheck disable=SC2086 # a list of words
	packaging/deps.sh ${RELEASE_NEEDS[$RELEASE]:-} || exit
	if [ ! -d "$tree" ]; then
		rm -rf "$tree.new" && mkdir "$tree.new" && git archive "$RELEASE" | tar -x -C "$tree.new" && mv "$tree.new" "$tree" || exit
	fi
	env -u MAKEFLAGS -u MAKELEVEL DEBFULLNAME=Test DEBEMAIL=test@example.com SOURCE_DATE_EPOCH=1700000000 DPKG_DEB_COMPRESSOR_TYPE=none \
		make -C "$tree" -f Makefile -f "$PWD/tests/net/release.mk" -j "$(nproc)" SAN= WERROR= CFLAGS='-O0 -w' "$@"
)

# Builds targets of the release's Makefile as the script's first case. Ends the script if that fails.
release_build() { # TARGET...
	if ! git rev-parse -q --verify "$RELEASE^{commit}" >/dev/null 2>&1; then
		echo "ok 1 # skip commit $RELEASE is not in this history (a tarball, or a shallow clone: git fetch --unshallow)"
		exit 0
	fi
	LAB_NODES=()
	ok "release $RELEASE builds" release_make "$@"
	[ "$tap_bad" -eq 0 ] || tap_end
}

# Builds the daemons, and sets RELEASE_FROM to the value of LAB_FROM that starts them.
release_daemons() {
	release_build "${RELEASE_DAEMONS[@]}"
	RELEASE_FROM=$(realpath --relative-to="$OUT" "build/release-$RELEASE/build/std")/
}
