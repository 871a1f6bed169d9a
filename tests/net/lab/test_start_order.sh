#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The lab's systemctl starts edged only when edgefwd is ready or has failed, as systemd does. Scripts stand in for the daemons.
. tests/net/machines.sh

lab_up
lab_region fra
boot a fra
LAB_NODES=()
dir=$LAB_DIR/a
install -D /dev/stdin "$dir/bin/edgefwd" <<-'SCRIPT'
	#!/bin/sh
	sleep 0.5 # the kernel verifies the programs
	touch /mnt/loaded
	[ ! -e /mnt/fails ] || exit 1
	echo 'info edgefwd ready'
	while :; do sleep 0.1; done
SCRIPT
install /dev/stdin "$dir/bin/edged" <<-'SCRIPT'
	#!/bin/sh
	if [ -e /mnt/loaded ]; then echo after; else echo before; fi >/mnt/order
SCRIPT
install -D /dev/null "$dir/etc/edge/edge.conf"

edged_starts() { # before|after UNIT...
	rm -f "$dir/"{loaded,order}
	on a systemctl start --no-block "${@:2}" && soon test -s "$dir/order" && on a systemctl stop --now "${@:2}" && is "$(<"$dir/order")" "$1"
}
ok 'control: edged alone does not wait' edged_starts before edged
ok 'edged waits until edgefwd is ready' edged_starts after edgefwd edged
ok '... also at the second start' edged_starts after edgefwd edged
touch "$dir/fails"
ok '... or until edgefwd has failed' edged_starts after edgefwd edged
tap_end
