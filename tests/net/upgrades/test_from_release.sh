#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# An upgrade from release d7efd4c under traffic, with table changes in the mixed mesh, breaks no connection and loses no query.
# CONTROL=release makes the same restarts and changes without leaving that release.
# Alone: not one query may be lost.
# Long: it builds a release, and waits until that release remembers owners
# Limit: 900 s: the first run builds the release
. tests/net/deploys.sh
LAB_TIMERS=real # an upgrade must not make the node suspect
. tests/net/release.sh

deploys_lab fra-1 fra-2 fra-3 fra-4
FROM=$(realpath --relative-to="$OUT" "$TREE/build/std")/
deploys_start "$FROM" "$FROM"
TO=$OUT
[ "${CONTROL:-}" != release ] || TO=$OUT/$FROM
narrated "an upgrade from $RELEASE loses no connection and no query" upgrade "$TO"
tap_end
