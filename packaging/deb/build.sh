#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Makes a Debian package of what `make install PREFIX=/usr` has put into ROOT, and changes that.
# build.sh ROOT VERSION PACKAGE
# DEBFULLNAME, DEBEMAIL and SOURCE_DATE_EPOCH set the maintainer and the date. They default to those of the last commit.
set -eu
umask 022
root=$1 version=$2 package=$3
doc=$root/usr/share/doc/edge
last_commit() { # FORMAT DEFAULT: the default is for a tree without a history, such as a tarball
	{ [ -e .git ] && git log -1 --format="$1" 2>/dev/null; } || echo "$2"
}
name=${DEBFULLNAME:-$(last_commit %an 'Local build')}
mail=${DEBEMAIL:-$(last_commit %ae root@localhost)}
# The same sources give the same package.
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(last_commit %ct "$(stat -c %Y CHANGELOG.md)")}
export SOURCE_DATE_EPOCH

strip --remove-section=.comment --remove-section=.note "$root"/usr/*bin/*

# Debian has the text of the GPL in one place, and a changelog of its own form.
sed '/^GPL-2.0-only$/,$d' "$doc/LICENSE" >"$doc/copyright"
printf 'GPL-2.0-only\n\nThe text is in /usr/share/common-licenses/GPL-2.\n' >>"$doc/copyright"
ln -sf copyright "$doc/LICENSE" # the manual links to it
cat >"$doc/changelog" <<-E
	edge ($version) $(. /etc/os-release && echo "${VERSION_CODENAME:-unstable}"); urgency=medium

	  * See CHANGELOG.md.

	 -- $name <$mail>  $(date -R -u -d "@$SOURCE_DATE_EPOCH")
E
gzip -9n "$doc/changelog" "$root"/usr/share/man/man[58]/*

# It reads the name of the package from debian/control.
mkdir -p "$root/debian" "$root/DEBIAN"
printf 'Source: edge\n\nPackage: edge\nArchitecture: any\n' >"$root/debian/control"
shlibs=$(cd "$root" && dpkg-shlibdeps -xlibcurl4 -O "$PWD"/usr/*bin/*)
rm -r "$root/debian"

sed "s/@VERSION@/$version/; s/@ARCH@/$(dpkg --print-architecture)/; s/@MAINTAINER@/$name <$mail>/; s/@SHLIBS@/${shlibs#*=}/
	s/@KIB@/$(du -sk --apparent-size "$root" | cut -f1)/" packaging/deb/control >"$root/DEBIAN/control"
for script in postinst prerm postrm; do install -m 755 packaging/deb/$script.sh "$root/DEBIAN/$script"; done
(cd "$root" && find usr -type f -print0 | sort -z | xargs -0 md5sum >DEBIAN/md5sums)
# The package replaces those of other versions, so that build/ holds only one.
case $package in build/edge_*.deb) rm -f build/edge_*.deb ;; esac
dpkg-deb --root-owner-group --build "$root" "$package"
