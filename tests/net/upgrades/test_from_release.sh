#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# An upgrade from each release under traffic, with table changes in the mixed mesh, breaks no connection and loses no query.
# RELEASE=commit tests one release. CONTROL=release makes the same restarts and changes without leaving the release.
# Upgraded nodes translate packets, while nodes of version 0.1 use GRE.
# Alone: not one query may be lost.
# Long: it needs the releases, and waits until d7efd4c remembers owners
# Limit: 900 s: it builds the releases, unless tests/lib/test_release_builds.sh has done so
. tests/net/release.sh
for_each_release
. tests/net/deploys.sh
LAB_TIMERS=real # an upgrade must not make the node suspect
release_daemons

deploys_lab fra-1 fra-2 fra-3 fra-4
deploys_start "$RELEASE_FROM" "$RELEASE_FROM"
TO=$OUT
[ "${CONTROL:-}" != release ] || TO=$OUT/$RELEASE_FROM
deploys_watch_format
narrated "an upgrade from $RELEASE loses no connection and no query" upgrade "$RELEASE" "$TO"
[ "${CONTROL:-}" = release ] || deploys_check_format
tap_end
