#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Installs the arm64 tarball of build/dist into a chroot of an emulated arm64 machine, and starts a node there without systemd.
set -u
root=$(realpath -m "${VM_CACHE:-build/vm}/arm64-system")
if [ -z "${VM_BOOT-}" ]; then
	packaging/unpack.sh arm64 "$root" bash dash coreutils findutils grep sed util-linux libc-bin systemd \
		iproute2 wireguard-tools ethtool procps || exit 1
	exec tests/vm/vm.sh --arch arm64 --seconds 1800 "uname -srm; VM_CACHE=${root%/*} tests/platforms/arm64_tarball.sh"
fi
# shellcheck source=tests/lib/tap.sh
. tests/lib/tap.sh

inside() { chroot "$root" env -i PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin "$@"; }
# The emulated machine's writes do not reach the folder.
prepare() {
	local folder
	for folder in proc sys dev; do mkdir -p "$root/$folder" && mount --rbind /$folder "$root/$folder" || return 1; done
	mkdir -p "$root"/{run/edge,tmp,usr/local} && cp /etc/{passwd,group} "$root/etc" &&
		tar -xf build/dist/edge_*_arm64.tar.gz --strip-components=1 -C "$root/tmp" &&
		ip link add pub0 up type veth peer name peer0 && ip link set peer0 up && ip address add 203.0.113.10/24 dev pub0 &&
		ip route add default via 203.0.113.1
}
# `mesh init` gives its helper programs five seconds each, which is too little for an emulator on a busy machine.
configure() {
	ip link add wg0 up type wireguard && ip address add 10.77.1.1/24 dev wg0 && mkdir -p "$root"/{etc,var/lib}/edge &&
		printf '%064d\n' 1 | install -m 600 /dev/stdin "$root/etc/edge/cluster.key" || return 1
	printf '%s\n' '[node]' 'name = a' 'region = r' '[mesh]' 'device = wg0' 'address = 10.77.1.1' 'cluster = test' \
		'key_file = /etc/edge/cluster.key' '[edge]' 'public = pub0' 'vip_prefix = 198.51.100.0/24' >"$root/etc/edge/edge.conf"
	inside chown edge:edge /var/lib/edge /run/edge /etc/edge/cluster.key && inside edged --check
}
eventually() { # COMMAND...
	local end=$((SECONDS + 900))
	until "$@" >/dev/null 2>&1; do
		[ $SECONDS -lt $end ] && ! grep -q '^error .* failed ' /tmp/edge*.log || { cat /tmp/edge*.log; return 1; }
		sleep 2
	done
}

ok 'a chroot has the tarball' prepare
ok 'the installer succeeds' inside sh /tmp/install.sh --offline
ok 'doctor accepts the kernel' inside edgectl doctor --kernel
ok 'edged accepts a configuration' configure
inside edgefwd &>/tmp/edgefwd.log &
ok 'edgefwd loads its programs' eventually grep 'edgefwd ready' /tmp/edgefwd.log
inside edged &>/tmp/edged.log &
ok 'edged starts' eventually inside edgectl status
ok '... and stores a service' inside edgectl service add hello --vip 198.51.100.7 --port udp/7000
ok 'edgemon reports the service' eventually sh -c 'curl -sf http://127.0.0.1:7947/metrics | grep hello'
tap_end
