#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The daemons of the earlier releases build. tests/net/upgrades/test_from_release.sh runs alone, so the whole run would wait
# while that test built them.
# Long: three builds
# Idle: it only compiles
set -u
# shellcheck source=tests/lib/tap.sh
. tests/lib/tap.sh
# shellcheck source=tests/net/release.sh
. tests/net/release.sh

for RELEASE in "${RELEASES[@]}"; do
	if git rev-parse -q --verify "$RELEASE^{commit}" >/dev/null 2>&1; then
		ok "release $RELEASE builds" release_make "${RELEASE_DAEMONS[@]}"
	else
		ok "release $RELEASE builds # skip this tree lacks the commit (a tarball, or a shallow clone)" true
	fi
done
tap_end
