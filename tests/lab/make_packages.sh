#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# make_packages.sh FOLDER: writes edge.deb, the package of this tree, and next.deb, a later version whose maps have another layout.
# Under tests/lib/run.sh, only the first call builds them.
set -eu
export DPKG_DEB_COMPRESSOR_TYPE=none
dir=${RUN_CACHE:-$1}
exec 9<"$dir"
flock 9
if [ ! -e "$dir/next.deb" ]; then
	env -u MAKEFLAGS -u MAKELEVEL make -s deb DEB="$dir/edge.deb" >/dev/null
	dpkg-deb -R "$dir/edge.deb" "$dir/next"
	install "${OUT:-build/std}"/lab/next/{edged,edgefwd} "$dir/next/usr/sbin"
	sed -i 's/^Version: .*/&+next/' "$dir/next/DEBIAN/control"
	dpkg-deb -b "$dir/next" "$dir/next.deb" >/dev/null
	rm -r "$dir/next"
fi
[ "$dir" = "$1" ] || cp "$dir"/{edge,next}.deb "$1"
