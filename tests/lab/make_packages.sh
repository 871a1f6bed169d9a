#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# make_packages.sh FOLDER: writes edge.deb, the package of this tree, and next.deb, a later version whose maps have another layout.
set -eu
export DPKG_DEB_COMPRESSOR_TYPE=none
env -u MAKEFLAGS -u MAKELEVEL make -s deb DEB="$1/edge.deb" >/dev/null
dpkg-deb -R "$1/edge.deb" "$1/next"
install "${OUT:-build/std}"/lab/next/{edged,edgefwd} "$1/next/usr/sbin"
sed -i 's/^Version: .*/&+next/' "$1/next/DEBIAN/control"
dpkg-deb -b "$1/next" "$1/next.deb" >/dev/null
rm -r "$1/next"
