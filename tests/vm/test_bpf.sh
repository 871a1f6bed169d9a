#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The tests of tests/bpf on Debian's own kernel, in an emulated machine (vm.sh). That kernel lets XDP leave metadata: where the kernel
# that runs the other tests doesn't, what hangs on it is shown here. A skip is a failure. All kinds of cases, fewer of each where
# chance or a flood makes them: SEEDS, WALKS, FLOOD, PACKETS.
# Places: 3: the emulated machine has two busy processors
# Limit: 2020 s: an emulated machine beside other tests
# Long: an emulated kernel
export SEEDS=${SEEDS:-5} WALKS=${WALKS:-5} FLOOD=${FLOOD:-20000} PACKETS=3000
if [ -z "${VM_BOOT-}" ]; then
	VM_FAST=1 exec tests/vm/vm.sh --seconds "${SECONDS_MAX:-2000}" "OUT=${OUT:-build/std} SEEDS=$SEEDS WALKS=$WALKS FLOOD=$FLOOD tests/vm/test_bpf.sh"
fi
export REQUIRE=bpf,net,meta CMOCKA_MESSAGE_OUTPUT=TAP BF_KEEP=/tmp/keep
mkdir $BF_KEEP && mount -t bpf bpf $BF_KEEP || exit 1

# Its cases bear its name; one that dies, hangs or skips has one more that failed.
run() { # PROGRAM
	local name=${1##*/} out rc start=$SECONDS
	out=$(timeout 400 stdbuf -oL "$1" 2>&1)
	rc=$?
	{
		sed -E "s/^((not )?ok [0-9]+ - )/\1$name: /" <<<"$out"
		if [ $rc -ne 0 ] && ! grep -q '^not ok' <<<"$out"; then echo "not ok 0 - $name: exit $rc"; fi
		if grep -qi '^ok .*# skip' <<<"$out"; then echo "not ok 0 - $name: skips here"; fi
		echo "# $name: $((SECONDS - start)) s"
	} >"/tmp/$name.tap"
	flock /tmp/tap cat "/tmp/$name.tap"
}
run_all() { for source; do run "$OUT/${source%.c}"; done; } # SOURCE...
# One sequence on each CPU. Tests that run together cannot share loaded programs, and a load takes longer than most tests. So each
# sequence has its own kind of programs, and the tests that need both kinds come last.
plain=() live=() both=()
for source in tests/bpf/test_*.c; do
	# It would spend a minute on three more loads of programs that the other tests verify and run here.
	[ "$source" != tests/bpf/test_second_views.c ] || continue
	case $(<"$source") in
	*bpf_live.h* | *bf_only*) live+=("$source") ;;
	*far_cells.h*) both+=("$source") ;;
	*) plain+=("$source") ;;
	esac
done
run_all "${live[@]}" &
run_all "${plain[@]}" "${both[@]}" && wait $! || exit 1
! grep -q '^not ok' /tmp/*.tap
