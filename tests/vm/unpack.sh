#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Downloads Debian packages of another architecture, with their dependencies, and unpacks them into a folder. It runs none of
# their programs, and this machine's package database does not change. A folder that has these packages already is left as it is.
#
#   tests/vm/unpack.sh ARCHITECTURE FOLDER [PACKAGE...]
#
# The libraries that edge is built with are always included.
set -eu
arch=$1 dir=$(realpath -m "$2")
mapfile -t packages < <({ printf '%s\n' libc6-dev "${@:3}"; grep -oP ':\K(?!dpkg)[a-z0-9-]+-dev\b' packaging/deps.sh; } | sort -u)

mkdir -p "${dir%/*}"
exec 9>"$dir.lock"
flock 9
[ "$(cat "$dir/.packages" 2>/dev/null)" != "${packages[*]}" ] || exit 0

work=$(mktemp -d "$dir.XXXXXX")
trap 'rm -rf "$work"' EXIT
mkdir -p "$work"/{state/lists/partial,cache/archives/partial,root/usr/{lib,bin,sbin}}
for name in lib bin sbin; do ln -s "usr/$name" "$work/root/$name"; done

apt() {
	apt-get -o APT::Architecture="$arch" -o APT::Architectures="$arch" -o APT::Sandbox::User=root -o Dir::State="$work/state" \
		-o Dir::State::status=/dev/null -o Dir::Cache="$work/cache" "$@" </dev/null >>"$work/log" 2>&1
}
echo "downloading ${#packages[@]} packages for $arch and their dependencies; they are unpacked in $2, not installed"
apt update || true # a source of another vendor may lack this architecture
if ! apt install -y --download-only --no-install-recommends "${packages[@]}"; then
	tail -n 20 "$work/log" >&2
	echo "unpack: cannot download the packages for $arch" >&2
	exit 1
fi
for package in "$work"/cache/archives/*.deb; do
	dpkg-deb --fsys-tarfile "$package" | tar -x --keep-directory-symlink --exclude='./usr/share/'{doc,locale,man} -C "$work/root"
done
# A cross-compiler would follow an absolute link out of the folder.
find "$work/root/usr/lib" -name '*.so' -lname '/*' -printf '%p %l\n' |
	while read -r link target; do ln -sfr "$work/root$target" "$link"; done
echo "${packages[*]}" >"$work/root/.packages"
rm -rf "$dir"
mv "$work/root" "$dir"
