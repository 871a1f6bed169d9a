#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Makes a Debian package of what `make stage PREFIX=/usr` has put into ROOT, and changes that.
# build.sh ROOT VERSION ARCHITECTURE PACKAGE
# DEBFULLNAME, DEBEMAIL and SOURCE_DATE_EPOCH set the maintainer and the date. They default to those of the last commit.
set -eu
. packaging/archive.sh
root=$1 version=$2 arch=$3 package=$4
doc=$root/usr/share/doc/edge
name=${DEBFULLNAME:-$(last_commit %an 'Local build')}
mail=${DEBEMAIL:-$(last_commit %ae root@localhost)}

# Debian has the text of the GPL in one place, and a changelog of its own form.
sed '/^GPL-2.0-only$/,$d' "$doc/LICENSE" >"$doc/copyright"
printf 'GPL-2.0-only\n\nThe text is in /usr/share/common-licenses/GPL-2.\n' >>"$doc/copyright"
printf '\nTHIRD-PARTY-LICENSES has the licences of the libraries that the programs contain.\n' >>"$doc/copyright"
ln -sf copyright "$doc/LICENSE" # the manual links to it
cat >"$doc/changelog" <<-E
	edge ($version) bookworm; urgency=medium

	  * See CHANGELOG.md.

	 -- $name <$mail>  $(date -R -u -d "@$SOURCE_DATE_EPOCH")
E
gzip -9n "$doc/changelog" "$root"/usr/share/man/man[58]/*

install -D -m 644 packaging/deb/lintian-overrides "$root/usr/share/lintian/overrides/edge"

mkdir "$root/DEBIAN"
sed "s/@VERSION@/$version/; s/@ARCH@/$arch/; s/@MAINTAINER@/$name <$mail>/; s/@GLIBC@/$(oldest_glibc "$root/usr")/
	s/@KIB@/$(du -sk --apparent-size "$root" | cut -f1)/" packaging/deb/control >"$root/DEBIAN/control"
for script in preinst postinst prerm postrm; do
	with_lifecycle packaging/deb/$script.sh >"$root/DEBIAN/$script"
	chmod 755 "$root/DEBIAN/$script"
done
(cd "$root" && find usr -type f -print0 | sort -z | xargs -0 md5sum >DEBIAN/md5sums)
# The package replaces those of other versions, so that build/ holds only one.
case $package in build/edge_*.deb) rm -f build/edge_*_"$arch".deb ;; esac
dpkg-deb --root-owner-group --build "$root" "$package"
