#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Runs a command as root in a Debian 13 chroot, in a copy of this tree with its uncommitted changes to tracked files:
#
#   tests/platforms/debian13.sh 'make test'
#
# The chroot starts with what the README asks for, git and make. It is kept in VM_CACHE (default: build/vm) with the packages
# that the command installs and with the copy's build folder. It shares this machine's kernel, network and processes.
set -eu
cd "$(dirname "$0")/../.."
die() {
	echo "debian13: $*" >&2
	exit 1
}
[ $# -eq 1 ] || die "got $# arguments, expected one command in quotes"
[ "$(id -u)" -eq 0 ] || die "got user $(id -un), expected root"
root=$(realpath -m "${VM_CACHE:-build/vm}/debian13")
copy=$root/root/edge
mkdir -p "${root%/*}"
exec 9>"$root.lock"
flock 9

if [ ! -d "$root" ]; then
	packaging/deps.sh debootstrap:debootstrap
	echo "installing Debian 13 into $root"
	rm -rf --one-file-system "$root.new"
	PATH=$PATH:/usr/sbin unshare --mount debootstrap --variant=minbase --include=git,make trixie "$root.new" >"$root.log" 2>&1 ||
		die "debootstrap failed: $(tail -n 5 "$root.log")"
	mv "$root.new" "$root"
fi
cp -L /etc/resolv.conf /etc/hosts "$root/etc/"

# A checkout touches only the files that differ, so the next build is incremental.
git update-index -q --refresh # In a copied tree, "stash create" would otherwise fail without a message.
commit=$(git -c user.name=test -c user.email=test@example.invalid stash create)
git init -q "$copy"
git -C "$copy" fetch -q --depth 2 "file://$PWD" "${commit:-$(git rev-parse HEAD)}"
git -C "$copy" checkout -q --force --detach FETCH_HEAD

# The tests create user and mount namespaces, which needs a real root directory and not only chroot().
# shellcheck disable=SC2016 # the inner shell expands them
unshare --mount bash -ec '
	mount --bind "$1" "$1"
	cd "$1"
	mount -t proc proc proc
	mount --rbind /sys sys
	mount --rbind /dev dev
	mount -t tmpfs -o mode=755 run run
	mkdir run/lock
	PATH=$PATH:/usr/sbin pivot_root . mnt
	cd /root/edge
	exec env -i PATH=/usr/sbin:/usr/bin HOME=/root CI=1 bash -ec "umount -l /mnt; $2"' debian13 "$root" "$1" 9>&-
