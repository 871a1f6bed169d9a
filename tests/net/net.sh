#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# What the end-to-end tests share: TAP, and a lab. Source it from the root of the tree.
#
# shellcheck source=tests/lab/lab.sh
. tests/lab/lab.sh

if [ "$(id -u)" -ne 0 ]; then
	echo 'ok 1 # skip needs root, for network namespaces and BPF'
	exit 0
fi
# shellcheck source=tests/net/report.sh
. tests/net/report.sh

# A test gets long failure timers, so that a busy machine does not look like a failed node. A test of the timers themselves sets
# LAB_TIMERS=real. Other scripts, such as benchmarks, run the product as it is.
if [[ ${0##*/} = test_*.sh ]]; then
	export LAB_TIMERS=${LAB_TIMERS:-long}
	tap_begin_test
fi

if [ -n "$LAB_OLD" ] && [ -z "${LAB_OLD_OUT:-}" ]; then
	# shellcheck source=tests/net/release.sh
	. tests/net/release.sh
	LAB_OLD_OUT=$PWD/build/release-${RELEASE:=${RELEASES[-1]}}/build/std
	release_make all >&2 || lab_die "cannot build the release $RELEASE"
fi

is() { # GOT WANTED
	[ "$1" = "$2" ] || { echo "got '$1', want '$2'"; return 1; }
}
like() { # GOT PATTERN
	# shellcheck disable=SC2254
	case $1 in $2) return 0 ;; esac
	echo "got '$1', want '$2'"
	return 1
}

# Runs a command on a machine of tests/lab/machine.sh. Programs in $LAB_DIR/MACHINE/bin come first.
on() { # MACHINE COMMAND...
	nsenter -t "$(<"$LAB_DIR/$1/ready")" -m -u -n -- env "PATH=/mnt/bin:$(lab_machine_path "$1")" "${@:2}"
}

dns() { # SPACE SERVER PORT [OPTION...]: the TXT of whoami.lab
	local space=$1 server=$2 port=$3
	shift 3
	lab_in "$space" kdig +short +retry=0 +time=$((3 * ${LAB_SLOW:-1})) "$@" "@$server" -p "$port" whoami.lab TXT 2>&1 | tr -d '"'
}
web() { # SPACE HOST:PORT PATH
	lab_in "$1" curl -gsf -m $((10 * ${LAB_SLOW:-1})) "http://$2$3"
}
udp_ask() { # SPACE ADDRESS PORT: sends stdin, prints the answer
	lab_in "$1" "$OUT/lab/udpask" "$2" "$3" $((3000 * ${LAB_SLOW:-1}))
}
udp_whoami() { # SPACE ADDRESS PORT
	printf whoami | udp_ask "$@"
}
# Each ping gets its own program, because after its last request `ping -c N` waits only for one interval or two round trips.
answers_all_pings() { # SPACE COUNT OPTION... ADDRESS
	local i out
	for ((i = 1; i <= $2; i++)); do
		out=$(lab_in "$1" ping -n -c 1 -W $((3 * ${LAB_SLOW:-1})) "${@:3}" 2>&1) || { echo "ping $i of $2: $out"; return 1; }
	done
}
# Every backend known to NODE is passing, and there are COUNT of them.
passing() { # NODE COUNT
	is "$(lab_ctl "$1" --json backend list | jq '[.backends[]|select(.health=="passing")]|length')" "$2"
}
# NODE reports no problem, or none whose entry of `problems` passes the jq CONDITION. Otherwise it prints those problems.
reports_no_problem() { # NODE [CONDITION]
	local seen
	seen=$(lab_ctl "$1" --json status | jq -rn "input.problems[] | select(${2:-true})") || return 1
	[ -z "$seen" ] || { echo "$1 reports: $seen"; return 1; }
}
counter() { # NODE REASON
	lab_ctl "$1" --json stats | jq -r --arg r "$2" '[.reasons[]|select(.name==$r)|.packets][0] // 0'
}
# Can XDP leave TC a verdict on this kernel?
has_meta() { # NODE
	is "$(lab_ctl "$1" --json status | jq .forwarder.has_metadata)" true
}
hook_pin() { # NODE IF ingress|egress: our link there, where the kernel has tcx
	local way=in
	[ "$3" = ingress ] || way=out
	echo "$LAB_DIR/bpf/$1/links/tcx-$way-$(lab_in "$1" ip -j link show "$2" | jq '.[0].ifindex')"
}
hook_prog() { # NODE IF ingress|egress: the name of our program there, by link or filter
	local pin
	pin=$(hook_pin "$@")
	if [ -e "$pin" ]; then
		bpftool -j prog show id "$(bpftool -j link show pinned "$pin" | jq .prog_id)" | jq -r .name
	else
		lab_in "$1" tc filter show dev "$2" "$3" | grep -o 'dp_tc_[a-z_]*' | head -n 1
	fi
}
