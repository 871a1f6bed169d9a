#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Makes a tarball of what `make stage PREFIX=/usr/local` has put into ROOT, and changes that.
# build.sh ROOT VERSION ARCHITECTURE TARBALL
set -eu -o pipefail
. packaging/archive.sh
root=$1 version=$2 arch=$3 tarball=$4
top=$root/edge_${version}_$arch

mkdir "$top"
mv "$root/usr/local" "$top/files"
with_lifecycle packaging/tarball/install.sh |
	sed "s/@VERSION@/$version/; s/@ARCH@/$arch/; s/@GLIBC@/$(oldest_glibc "$top/files")/" >"$top/install.sh"
chmod 755 "$top/install.sh"
install -D "$top/install.sh" "$top/files/lib/edge/install.sh"
cp "$top"/files/share/doc/edge/{LICENSE,THIRD-PARTY-LICENSES} "$top"
(cd "$top/files" && find . -type f -printf '%P\0' | LC_ALL=C sort -z | xargs -0 sha256sum) >"$top/files.sha256"

# The tarball replaces those of other versions, so that build/ holds only one.
case $tarball in build/edge_*.tar.gz) rm -f build/edge_*_"$arch".tar.gz ;; esac
tar -c -C "$root" --sort=name --owner=0 --group=0 --numeric-owner --mode=go=rX --mtime="@$SOURCE_DATE_EPOCH" "${top##*/}" |
	gzip -n >"$root/tarball"
mv "$root/tarball" "$tarball"
echo "built $tarball"
