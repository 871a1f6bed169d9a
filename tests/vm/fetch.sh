#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Downloads what the emulated machine (vm.sh) needs, once. The packages are unpacked, not installed.
#
#   tests/vm/fetch.sh ARCHITECTURE FOLDER
#
#   FOLDER/layer    is laid over this machine's files. It has the kernel, and systemd if this machine lacks it. For another
#                   architecture it has the kernel and the programs that tests/vm/test_mesh.sh runs.
#   FOLDER/initrd   has busybox, the modules that find the disks, and tests/vm/init.
set -eu
die() {
	echo "vm: $*" >&2
	exit 1
}
arch=$1 dir=$2
case $arch in
amd64) emulator=qemu-system-x86_64:qemu-system-x86 ;;
arm64) emulator=qemu-system-aarch64:qemu-system-arm ;;
*) die "got the architecture '$arch', expected amd64 or arm64" ;;
esac
[ "$(id -u)" -eq 0 ] || die "got user $(id -un), want root: the emulated machine reads all files of this one"
packaging/deps.sh $emulator depmod:kmod cpio:cpio mke2fs:e2fsprogs xz:xz-utils

export PATH=$PATH:/sbin:/usr/sbin
mkdir -p "$dir"
exec 9>"$dir/lock"
flock 9

# The lock is that of packaging/deps.sh, which other tests run at the same time.
apt() { flock -o /run/lock/edge-deps apt-get -o APT::Sandbox::User=root "$@" </dev/null >"$work/apt.log" 2>&1; }
unpack() { # DEB: as dpkg would where /lib is /usr/lib
	dpkg-deb --fsys-tarfile "$1" | tar -x --keep-directory-symlink -C "$work/layer"
}
# The package of the kernel itself.
kernel_package() { apt-cache depends "linux-image-$arch" 2>/dev/null | awk '$1 == "Depends:" && /linux-image-[0-9]/ { print $2; exit }'; }

fetch() {
	local package f
	work=$(mktemp -d "$dir/new.XXXXXX")
	trap 'rm -rf "$work"' EXIT
	mkdir -p "$work/layer/usr/lib" "$work/layer/usr/lib64" "$work/layer/usr/bin" "$work/layer/usr/sbin" "$work/debs/partial"
	for f in lib lib64 bin sbin; do ln -s "usr/$f" "$work/layer/$f"; done
	[ -L /lib ] || die "got a machine with a /lib of its own, want one where it is /usr/lib, as in Debian 12"
	# An old list names packages that are no longer there.
	apt update || cat "$work/apt.log" >&2
	package=$(kernel_package)
	[ -n "$package" ] || die "apt knows no package linux-image-$arch: want the package lists of Debian"
	echo "downloading $package, busybox-static, systemd-sysv; they are unpacked in $dir, not installed"
	(cd "$work/debs" && apt-get -qq -o APT::Sandbox::User=root download "$package" busybox-static) </dev/null ||
		die "$package, busybox-static: can't be downloaded"
	dpkg-deb --fsys-tarfile "$work"/debs/busybox-static_*.deb | tar -xO --wildcards '.*/bin/busybox' >"$work/busybox"
	rm "$work"/debs/busybox-static_*.deb
	apt install -y --download-only --no-install-recommends --no-upgrade -o "Dir::Cache::archives=$work/debs" systemd-sysv ||
		{ tail -n 20 "$work/apt.log" >&2 && die "systemd-sysv: can't be downloaded"; }
	for f in "$work"/debs/*.deb; do unpack "$f"; done
	depmod -b "$work/layer" "$(basename "$work"/layer/lib/modules/*)"
	rm -rf "$dir/layer" "$dir/busybox"
	mv "$work/busybox" "$dir/busybox"
	mv "$work/layer" "$dir/layer" # last: it says that all is there
}

fetch_foreign() {
	packaging/unpack.sh "$arch" "$dir/layer" "linux-image-$arch" busybox-static bash dash coreutils diffutils findutils grep sed mawk \
		util-linux mount hostname kmod procps iproute2 wireguard-tools jq curl nsd knot-dnsutils socat iputils-ping tcpdump tar gzip || exit
	[ "$dir/layer/.packages" -nt "$dir/busybox" ] || return 0
	ln -sf mawk "$dir/layer/usr/bin/awk"
	depmod -b "$dir/layer" "$(basename "$dir"/layer/lib/modules/*)"
	cp "$dir/layer/usr/bin/busybox" "$dir/busybox"
}

# Modules and what they need, in the order in which they load.
modules() { # FOLDER MODULE...
	local d=$1 m
	shift
	for m in "$@"; do
		awk -F'[: ]+' -v m="$m" '{ n = $1; sub(/.*\//, "", n); sub(/\.ko.*/, "", n) }
			n == m { for (i = NF; i > 1; i--) if ($i) print $i; print $1 }' "$d/modules.dep"
	done | awk '!had[$0]++'
}
make_initrd() {
	local d m
	d=$(echo "$dir"/layer/lib/modules/*)
	work=$(mktemp -d "$dir/new.XXXXXX")
	trap 'rm -rf "$work"' EXIT
	mkdir -p "$work/initrd/bin" "$work/initrd/modules"
	install -m 755 "$dir/busybox" "$work/initrd/bin/busybox"
	install -m 755 tests/vm/init "$work/initrd/init"
	for m in $(modules "$d" virtio_pci virtio_blk crc32c_generic ext4 9pnet_virtio 9p overlay); do
		cp "$d/$m" "$work/initrd/modules/"
		[[ $m != *.xz ]] || xz -d "$work/initrd/modules/${m##*/}"
		basename "$m" .xz >>"$work/initrd/modules/order"
	done
	(cd "$work/initrd" && find . | cpio -o -H newc --quiet | gzip -1) >"$work/initrd.gz"
	mv "$work/initrd.gz" "$dir/initrd"
}

if [ "$arch" != "$(dpkg --print-architecture)" ]; then
	fetch_foreign
elif [ ! -d "$dir/layer" ]; then
	(fetch)
fi
old=''
for f in tests/vm/init tests/vm/fetch.sh "$dir/layer"; do
	[ "$dir/initrd" -nt "$f" ] || old=1
done
[ -z "$old" ] || (make_initrd)
