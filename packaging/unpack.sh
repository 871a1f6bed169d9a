#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Downloads packages of Debian 12 with their dependencies, and unpacks them into a folder. It runs none of their programs, and this
# machine's package database does not change. A folder that has these packages already is left as it is.
#
#   packaging/unpack.sh [--only] ARCHITECTURE FOLDER [PACKAGE...]
#
# The libraries that edge is built with are included, except with --only. `dpkg-query --root=FOLDER` shows the versions.
set -eu -o pipefail
libraries=$(printf '%s\n' libc6-dev libgcc-12-dev && grep -oP ':\K(?!dpkg)[a-z0-9-]+-dev\b' packaging/deps.sh)
if [ "$1" = --only ]; then libraries=libc6 && shift; fi
arch=$1 dir=$(realpath -m "$2")
mapfile -t packages < <(printf '%s\n' "$libraries" "${@:3}" | sort -u)

mkdir -p "${dir%/*}"
exec 9>"$dir.lock"
flock 9
[ "$(cat "$dir/.packages" 2>/dev/null)" != "${packages[*]}" ] || [ ! -e "$dir/var/lib/dpkg/status" ] || exit 0

work=$(mktemp -d "$dir.XXXXXX")
trap 'rm -rf "$work"' EXIT
mkdir -p "$work"/{sources,state/lists/partial,cache/archives/partial,root/usr/{lib,bin,sbin},root/var/lib/dpkg/info}
for name in lib bin sbin; do ln -s "usr/$name" "$work/root/$name"; done

# The sources are this machine's, with Debian 12 in place of its own release.
codename=$(. /etc/os-release && echo "${VERSION_CODENAME:-sid}")
for file in /etc/apt/sources.list /etc/apt/sources.list.d/*.{list,sources}; do
	[ ! -r "$file" ] || sed -E "s/(\s)($codename|stable)\b/\1bookworm/g" "$file" >"$work/sources/${file##*/}"
done

apt() {
	apt-get -o APT::Architecture="$arch" -o APT::Architectures="$arch" -o APT::Sandbox::User=root -o Dir::State="$work/state" \
		-o Dir::State::status=/dev/null -o Dir::Cache="$work/cache" -o Dir::Etc::sourcelist=/dev/null \
		-o Dir::Etc::sourceparts="$work/sources" "$@" </dev/null >>"$work/log" 2>&1
}
echo "downloading ${#packages[@]} packages of Debian 12 for $arch and their dependencies; they are unpacked in $2, not installed"
apt update || true # a source of another vendor may lack this architecture
# Sources of another release would bring another glibc.
if ! apt install -y --download-only --no-install-recommends "${packages[@]}" || ! compgen -G "$work/cache/archives/libc6_2.36-*" >/dev/null; then
	tail -n 20 "$work/log" >&2
	echo "unpack: cannot download the packages of Debian 12 for $arch from this machine's sources" >&2
	exit 1
fi
for package in "$work"/cache/archives/*.deb; do
	dpkg-deb --fsys-tarfile "$package" | tar -xv --keep-directory-symlink --exclude='./usr/share/'{locale,man} -C "$work/root" |
		sed 's,^\./$,./.,; s,^\.,,; s,/$,,' >"$work/root/var/lib/dpkg/info/$(dpkg-deb -f "$package" Package).list"
	printf '%s\nStatus: install ok installed\n\n' "$(dpkg-deb -f "$package")" >>"$work/root/var/lib/dpkg/status"
done
# A cross-compiler would follow an absolute link out of the folder.
find "$work/root" -name '*.so*' -lname '/*' -printf '%p %l\n' |
	while read -r link target; do ln -sfr "$work/root$target" "$link"; done
echo "${packages[*]}" >"$work/root/.packages"
rm -rf "$dir"
mv "$work/root" "$dir"
