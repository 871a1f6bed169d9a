#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# `make test-platforms`: builds and runs edge on the platforms that CI does not run it on.
#
#   tests/platforms/run.sh [cards | kernel | dist | debian13 | arm64]
set -u
log=build/platforms.log
passed=0 failed=0
mkdir -p build

# Shows the test's own lines, or the end of its output if it fails.
step() { # NAME COMMAND...
	local start=$SECONDS
	if "${@:2}" </dev/null >$log 2>&1; then
		passed=$((passed + 1))
		echo "ok     $1 ($((SECONDS - start)) s)"
		grep -E '^(ok |Linux |dpkg-deb: |\[  PASSED)' $log | sed 's/^/         /'
	else
		failed=$((failed + 1))
		echo "FAILED $1"
		{ grep -A3 '^not ok' $log || tail -n 40 $log; } | sed 's/^/         /'
		return 1
	fi
}

cards() {
	step 'cards: build' make lab || return
	step 'cards: e1000, e1000e, vmxnet3, bonds and VLANs' tests/platforms/cards.sh
}

# The emulated machine's wireguard-go is disabled, so that nothing can fall back to it.
kernel() {
	step 'kernel: build' make lab || return
	step 'kernel: download sshd, because the emulated machine has no network' \
		bash -c '. tests/net/rented.sh && unpack_sshd' || return
	step 'kernel: shared addresses, NAT, the relay and roaming on kernel WireGuard' env VM_CPUS=1 tests/vm/vm.sh --seconds 1800 \
		'ln -sf false /usr/bin/wireguard-go && LAB_SLOW=8 tests/net/shared_addresses/test_behind_nat.sh'
	step 'kernel: the package and its units' env EMULATED=1 tests/net/upgrades/test_units.sh
}

dist() {
	local tutorial=tests/platforms/tutorial.sh
	step 'dist: build' make dist || return
	step 'dist: apt on Debian 12 accepts both packages' tests/platforms/minimal_debian.sh bookworm || return
	step 'dist: apt on Debian 13 accepts both packages' tests/platforms/minimal_debian.sh trixie || return
	step 'dist: the tutorial from the package, with the server on Debian 12 and home on 13' $tutorial package bookworm trixie
	step 'dist: the tutorial from the package, with the server on Debian 13 and home on 12' $tutorial package trixie bookworm
	step 'dist: the tutorial from the tarball, with the server on Debian 13 and home on 12' $tutorial tarball trixie bookworm
	step 'dist: a node from the tarball on arm64' tests/platforms/arm64_tarball.sh
}

debian13() {
	local in=tests/platforms/debian13.sh
	step 'Debian 13: make deps, make lab and make deb, with warnings as errors' $in 'make deps; make lab deb' || return
	step 'Debian 13: apt can install the package' $in 'apt-get install --simulate ./build/edge_*.deb'
	step 'Debian 13: the package that is built there fits Debian 12 too' $in 'tests/lib/test_package.sh'
	step "Debian 13: make demo, on this machine's kernel" $in 'make demo ARGS=--once'
	step 'Debian 13: its own kernel loads all BPF programs' $in \
		'tests/bpf/stats.sh && tests/vm/vm.sh --seconds 900 build/std/tests/bpf/stats' || return
	step 'Debian 13: two nodes on its own kernel' $in \
		"VM_CARDS=virtio-net-pci tests/vm/vm.sh --seconds 1800 'uname -srm; LAB_SLOW=8 tests/vm/test_mesh.sh'"
	step 'Debian 13: igb, vmxnet3, bonds and VLANs on its own kernel' $in 'tests/platforms/cards.sh igb vmxnet3'
	step 'Debian 13: mesh init and mesh join on its own kernel, with ipv6.disable=1' $in \
		"VM_KERNEL_ARGS=ipv6.disable=1 tests/vm/vm.sh --seconds 1800 'LAB_SLOW=8 tests/net/join/test_ipv4_mesh.sh'"
}

arm64() {
	local model=build/arm64/tests/bpf/test_model sandbox=build/arm64/tests/unit/cmd/test_monitor_sandbox
	step 'arm64: cross-compile, with warnings as errors' \
		packaging/cross_make.sh arm64 WERROR=-Werror all build/arm64/lab/{udpask,udpecho,failprobe,long-timers/edged,long-timers/edgemon} $model $sandbox || return
	step 'arm64: all BPF programs against the model, the seccomp filter, and two nodes' env VM_CARDS=virtio-net-pci tests/vm/vm.sh --arch arm64 --seconds 2400 \
		"uname -srm; SEEDS=5 $model && $sandbox && OUT=build/arm64 LAB_SLOW=16 tests/vm/test_mesh.sh"
}

case ${1-all} in
all) cards; kernel; dist; debian13; arm64 ;;
cards | kernel | dist | debian13 | arm64) "$1" ;;
*)
	echo "test-platforms: got '$1', expected cards, kernel, dist, debian13 or arm64" >&2
	exit 2
	;;
esac
echo "$passed passed, $failed failed"
[ $failed -eq 0 ]
