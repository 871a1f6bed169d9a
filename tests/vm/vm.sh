#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Runs a command on Debian's own kernel, in an emulated machine (no KVM needed):
#
#   tests/vm/vm.sh [--systemd | --arch A] [--seconds N] COMMAND        or: make test-vm CMD='...' [SYSTEMD=1] [LIMIT=N]
#
# The machine sees this one's files, and writes to a scratch disk above them: nothing that it changes comes back. COMMAND is
# bash, runs as root in this folder, and its output and exit code are passed on. /vm is shared with nobody else and kept until
# the end. There is no network but the machine's own.
#
# --systemd   boots systemd with nothing enabled but Debian's defaults, and runs COMMAND when multi-user.target is up. If the
#             machine goes down before COMMAND has ended, it is started again with the same disk, and COMMAND runs again, with
#             VM_BOOT=2, then 3 ... `systemctl reboot; exit` is a clean reboot, `echo b >/proc/sysrq-trigger` a loss of power:
#
#               make test-vm SYSTEMD=1 CMD='[ $VM_BOOT = 2 ] || { systemctl enable edged; systemctl reboot; exit; }
#                   systemctl is-active edged'
#
# --arch      amd64 or arm64; the default is this machine's. With another one, only the programs that fetch.sh lists can run.
# --seconds   all boots together, 600 unless said. 124: not done by then. 125: the machine did not come up, or fell over.
# VM_CPUS (2), VM_MB (3072): the machine's size. VM_CACHE (build/vm): the folder for downloads.
# VM_KERNEL_ARGS: more words for the kernel's command line.
# VM_FAST=1: an amd64 machine runs without the features that are slow to emulate.
# VM_ICOUNT=1: the machine has one processor, on which each instruction takes a nanosecond. CPU time then counts instructions.
# VM_CARDS: up to nine of QEMU's network cards. Each has a cable to a virtio card of the same machine; see cards.sh.
set -eu
cd "$(dirname "$0")/../.."

die() { # CODE TEXT
	echo "vm: $2" >&2
	exit "$1"
}
usage() { die 2 "$1; usage: tests/vm/vm.sh [--systemd | --arch A] [--seconds N] COMMAND"; }

own_arch=$(dpkg --print-architecture)
init=guest seconds=600 arch=$own_arch
while [ $# -gt 0 ]; do
	case $1 in
	--systemd) init=systemd ;;
	--arch)
		[[ ${2-} =~ ^(amd64|arm64)$ ]] || usage "--arch: got '${2-}', expected amd64 or arm64"
		arch=$2
		shift
		;;
	--seconds)
		[[ ${2-} =~ ^[1-9][0-9]{0,5}$ ]] || usage "--seconds: got '${2-}', want a number from 1 to 999999"
		seconds=$2
		shift
		;;
	--*) usage "$1: no such option" ;;
	*) break ;;
	esac
	shift
done
[ $# -le 1 ] || usage "got $# commands, want one: quote it"
[ -n "${1-}" ] || usage "got no command, want one (with make: CMD='...')"
command=$1
cache=$(realpath -m "${VM_CACHE:-build/vm}")
if [ "$arch" != "$own_arch" ]; then
	[ $init = guest ] || usage "--systemd works only with this machine's architecture, $own_arch"
	cache+=/$arch
fi
tests/vm/fetch.sh "$arch" "$cache" || exit 125

layer=$cache/layer
kernel=$(basename "$layer"/lib/modules/*)
run=$(mktemp -d "$cache/run.XXXXXX")
machine='' shown='' writing=''
finish() {
	trap '' INT TERM HUP
	[ -z "$machine" ] || { kill "$machine" && wait "$machine"; } 2>/dev/null || true
	[ -z "$shown" ] || kill "$shown" "$writing" 2>/dev/null || true
	rm -rf "$run"
}
trap finish EXIT
trap 'exit 130' INT
trap 'exit 143' TERM HUP

share=$run/share
mkdir "$share"
cp tests/vm/guest.sh tests/vm/vm.service "$share/"
printf 'cd %q || exit\n%s\n' "$PWD" "$command" >"$share/command"
truncate -s 8G "$run/disk"
PATH=$PATH:/sbin:/usr/sbin mke2fs -q -t ext4 -E lazy_itable_init=1,lazy_journal_init=1 "$run/disk"
: >"$share/out"
sleep infinity &
writing=$! # as long as it lives, more may come
tail --pid=$writing -s 0.1 -f -n +1 "$share/out" &
shown=$!

if [ "$arch" = amd64 ]; then
	cpu=max
	# An emulator steps through "rep movs" word by word, and leaves the processor for every look at a clock but the TSC.
	options='console=ttyS0 clearcpuid=rep_good,erms,fsrm tsc=reliable no_timer_check'
	# These features are slow to emulate, and random addresses make the emulator translate the same libraries again.
	if [ -n "${VM_FAST-}" ]; then
		cpu+=,-la57,-pku,-pks,-smap,-avx,-avx2,-erms
		options+=' norandmaps hardened_usercopy=off cryptomgr.notests'
	fi
	emulator=(qemu-system-x86_64 -machine q35 -cpu "$cpu")
else
	emulator=(qemu-system-aarch64 -machine virt -cpu neoverse-n1)
	options=console=ttyAMA0
fi
# A processor that is stuck for two minutes ends the machine, with a stack trace.
options+=' softlockup_panic=1 watchdog_thresh=60'

# Each cable is a bridge in a network namespace that ends with the emulator. TAP devices pass merged packets, as a hypervisor does.
cable=0 cables=''
for card in ${VM_CARDS-}; do
	cable=$((cable + 1)) side=0
	cables+="ip link add cable$cable up type bridge mcast_snooping 0;"
	for model in "$card" virtio-net-pci; do
		side=$((side + 1))
		tap=tap$cable$side
		cables+="ip tuntap add $tap mode tap vnet_hdr; ip link set $tap mtu 9000 master cable$cable up;"
		emulator+=(-netdev "tap,id=$tap,ifname=$tap,script=no,downscript=no" -device "$model,netdev=$tap,mac=52:54:00:00:0$cable:0$side,romfile=")
	done
done
[ -z "$cables" ] || emulator=(unshare -n sh -ec "$cables"' exec "$@"' sh "${emulator[@]}")

boot() { # SECONDS: until the machine is down
	local disks="file=$run/disk,format=raw,if=virtio,cache=unsafe"
	local files=security_model=none,multidevs=remap
	local processors=(-accel 'tcg,thread=multi' -smp "${VM_CPUS:-2}")
	[ -z "${VM_ICOUNT-}" ] || processors=(-accel 'tcg,thread=single' -icount 'shift=0,sleep=on' -smp 1)
	setpriv --pdeathsig TERM timeout -k 5 "$1" "${emulator[@]}" "${processors[@]}" \
		-m "${VM_MB:-3072}" -nographic -no-reboot -nic none -drive "$disks" \
		-kernel "$layer/boot/vmlinuz-$kernel" -initrd "$cache/initrd" \
		-append "$options ${VM_KERNEL_ARGS-} quiet mitigations=off nokaslr panic=-1 vm_init=$init systemd.show_status=1" \
		-virtfs "local,path=/,mount_tag=machine,readonly=on,$files" \
		-virtfs "local,path=$layer,mount_tag=layer,readonly=on,$files" \
		-virtfs "local,path=$share,mount_tag=vm,$files" </dev/null >"$run/console" 2>&1 &
	machine=$!
	local rc=0
	wait $machine || rc=$?
	machine=''
	return $rc
}
broken() { # CODE TEXT
	tail -n 20 "$run/console" | tr -d '\r' >&2
	die "$1" "$2"
}

end=$((SECONDS + seconds))
for ((n = 1; ; n++)); do
	echo "$n" >"$share/boot"
	rm -f "$share/up"
	ok=0
	[ $SECONDS -lt $end ] && boot $((end - SECONDS)) && ok=1
	[ ! -e "$share/rc" ] || break
	[ $SECONDS -lt $end ] || broken 124 "not done within $seconds s"
	if grep -q 'Kernel panic' "$run/console"; then broken 125 "the kernel fell over: $(grep -m 1 -o 'Kernel panic.*' "$run/console")"; fi
	if [ $ok -eq 0 ] || [ ! -e "$share/up" ]; then broken 125 'the machine did not come up'; fi
	[ $init = systemd ] || broken 125 'the machine went down before the command had ended'
done
kill $writing
wait $shown || true
shown=''
exit "$(cat "$share/rc")"
