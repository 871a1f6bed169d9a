#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# What deb/build.sh and tarball/build.sh share. Source it from the root of the tree.
umask 022

last_commit() { # FORMAT DEFAULT: the default is for a tree without a history, such as a tarball
	{ [ -e .git ] && git log -1 --format="$1" 2>/dev/null; } || echo "$2"
}
# The same sources give the same archive.
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(last_commit %ct "$(stat -c %Y CHANGELOG.md)")}
export SOURCE_DATE_EPOCH

# Prints the oldest version of glibc that runs the programs below a prefix.
oldest_glibc() { readelf --version-info "$1"/*bin/* | grep -oP 'Name: GLIBC_\K[0-9.]+' | sort -V | tail -n 1; }

# Prints a script, with packaging/lifecycle.sh in place of the line that sources it.
with_lifecycle() { # SCRIPT
	sed -e '\,^\. packaging/lifecycle\.sh$, { r packaging/lifecycle.sh' -e 'd; }' "$1"
}
