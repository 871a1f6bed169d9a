#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Prepares a minimal Debian with systemd in VM_CACHE/minimal-CODENAME, for tests/platforms/tutorial.sh. It lacks edge's libraries, but
# apt's cache has them, because the test's machines have no network. It also checks that apt can install both packages of build/dist.
#
#   tests/platforms/minimal_debian.sh bookworm|trixie
set -eu
root=$(realpath -m "${VM_CACHE:-build/vm}/minimal-$1")
PATH=$PATH:/usr/sbin
mkdir -p "${root%/*}"
exec 9>"$root.lock"
flock 9

if [ ! -d "$root" ]; then
	packaging/deps.sh debootstrap:debootstrap
	rm -rf --one-file-system "$root.new"
	unshare --mount debootstrap --variant=minbase --include=systemd,socat,wireguard-go "$1" "$root.new"
	mv "$root.new" "$root"
fi
cp -L /etc/resolv.conf /etc/hosts "$root/etc/"
rm -f "$root"/root/edge_*
cp build/dist/* "$root/root"

apt() { chroot "$root" env -i PATH=/usr/sbin:/usr/bin apt-get -qq -o APT::Sandbox::User=root "$@"; }
for arch in amd64 arm64; do
	package=("$root"/root/edge_*_"$arch".deb)
	if [ $arch = "$(dpkg --print-architecture)" ]; then
		apt update
		apt install --download-only --no-install-recommends "${package[0]#"$root"}"
	else
		mkdir -p "$root/root/$arch/lists/partial"
		foreign=(-o "APT::Architecture=$arch" -o "APT::Architectures=$arch" -o "Dir::State=/root/$arch" -o "Dir::Cache=/root/$arch"
			-o Dir::State::status=/dev/null)
		apt "${foreign[@]}" update
		apt "${foreign[@]}" install --simulate "${package[0]#"$root"}" | grep '^Inst edge '
		rm -r "${root:?}/root/$arch"
	fi
done
