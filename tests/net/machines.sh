#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Nodes that are whole machines (tests/lab/machine.sh), for tests of `edgectl mesh`. Source it instead of net.sh.
. tests/net/net.sh
LAB_TRANSPORT=bare

boot() { # MACHINE REGION
	lab_node "$1" "$2"
	lab_in "$1" unshare -m -u tests/lab/machine.sh "$LAB_DIR/$1" "$1" >"$LAB_DIR/$1/machine.log" 2>&1 &
	lab_wait "machine $1" 90 test -s "$LAB_DIR/$1/ready" || exit 1
}
starts_of() { grep -c "$2 ready" "$LAB_DIR/$1/$2.log"; } # MACHINE DAEMON
has_started() { [ "$(starts_of "$1" "$2")" -gt "$3" ]; } # MACHINE DAEMON STARTS-BEFORE
crash() { # MACHINE DAEMON: returns when it is ready again
	local before
	before=$(starts_of "$1" "$2")
	on "$1" systemctl kill -s KILL "$2" && soon has_started "$1" "$2" "$before"
}
