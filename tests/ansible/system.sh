#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Prepares a bare Debian server in VM_CACHE/server-CODENAME: systemd, sshd, sudo and Python, as in a provider's image.
# The lab has no internet, so the server's only source of packages is a folder with those that the guides and the role install.
#
#   tests/ansible/system.sh bookworm|trixie
set -eu
root=$(realpath -m "${VM_CACHE:-build/vm}/server-$1")
REPOSITORY=/usr/share/lab-packages
OFFERED=(ansible-core bird2 cloud-init prometheus)
PATH=$PATH:/usr/sbin
mkdir -p "${root%/*}"
exec 9>"$root.lock"
flock 9
[ ! -d "$root" ] || exit 0

packaging/deps.sh debootstrap:debootstrap
rm -rf --one-file-system "$root.new"
unshare --mount debootstrap --variant=minbase \
	--include=systemd,openssh-server,sudo,python3,python3-apt,iproute2,curl,netbase,wireguard-go "$1" "$root.new"
cp -L /etc/resolv.conf /etc/hosts "$root.new/etc/"

inside() { chroot "$root.new" env -i PATH=/usr/sbin:/usr/bin "$@"; }
apt() { inside apt-get -qq -o APT::Sandbox::User=root "$@"; }
# The package of release 0.1 loads the libraries that today's programs contain.
[ "$1" != bookworm ] || OFFERED+=(libbpf1 libinih1 libjansson4 libmsgpackc2 libsodium23 libsqlite3-0 libuv1)
apt clean
apt update
apt install --download-only --no-install-recommends "${OFFERED[@]}" ethtool libelf1 libmicrohttpd12 procps wireguard-tools
mkdir "$root.new$REPOSITORY"
mv "$root.new"/var/cache/apt/archives/*.deb "$root.new$REPOSITORY"
(cd "$root.new$REPOSITORY" && dpkg-scanpackages . >Packages)
echo "deb [trusted=yes] file:$REPOSITORY ./" >"$root.new/etc/apt/sources.list"
apt update
apt clean
: >"$root.new/etc/resolv.conf"
echo '127.0.0.1 localhost' >"$root.new/etc/hosts"
inside useradd --create-home --password '*' admin
echo 'admin ALL=(ALL) NOPASSWD: ALL' >"$root.new/etc/sudoers.d/admin"
mv "$root.new" "$root"
