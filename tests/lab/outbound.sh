#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Runs commands in the control groups of the lab, as units and containers do. Source it after lab.sh.
PEER=tests/lab/outbound.py

group_dir() { echo "$(lab_cgroup "$LAB_TAG")/$1"; } # GROUP
in_group() (                                        # GROUP COMMAND...
	dir=$(group_dir "$1")
	mkdir -p "$dir" && echo $BASHPID >"$dir/cgroup.procs" && "${@:2}"
)
# The server of outbound.py sees this source address, over TCP and UDP.
sends_from() { # GROUP SPACE SERVER SOURCE [TCP-BYTES UDP-BYTES]
	like "$(in_group "$1" lab_in "$2" $PEER udp "$3" "${6:-1}")" "$4 *" &&
		like "$(in_group "$1" lab_in "$2" $PEER tcp "$3" "${5:-1}")" "$4 *"
}
# Prints the ids of the programs that the pinned cgroup links run, one on each line.
cgroup_programs() { # PIN-FOLDER
	find "$1"/v*/ -maxdepth 1 -type f -exec bpftool -j link show pinned {} \; | jq .prog_id
}
has_replaced() { # PIN-FOLDER OLD-IDS
	local ids
	ids=$(cgroup_programs "$1") && [ -n "$2" ] && [ -n "$ids" ] && is "$(grep -xF "$2" <<<"$ids")" ''
}
# Keeps ten connections to `flows serve 9002` open.
flows_open() { # GROUP SPACE SERVER
	coproc HELD { in_group "$1" lab_in "$2" "$OUT/lab/flows" hold "$3" 9002 0 10 2>"$LAB_DIR/held.log"; }
	exec {HELD_IN}>&"${HELD[1]}" {HELD_OUT}<&"${HELD[0]}"
}
connections_are() { # OPEN LOST
	local report
	echo report >&"$HELD_IN" && read -rt 60 -u "$HELD_OUT" report &&
		is "$(jq -c '[.by[]|.tcp,.lost]' <<<"$report")" "[$1,$2]"
}
connections_live() { connections_are 10 0; }
