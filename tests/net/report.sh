#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# How an end-to-end script reports: TAP lines, and an archive of logs after a failure. tests/net/net.sh sources this file.
tap_n=0 tap_bad=0
tap_dir='' # holds test.log and failed-waits, after tap_begin_test

# From here on, every wait that runs out fails the script, and the script's output is recorded for the archive.
tap_begin_test() {
	tap_dir=$OUT/log/$(tap_name).$$
	mkdir -p "$tap_dir" && : >"$tap_dir/test.log" || lab_die "$tap_dir: cannot be created"
	LAB_FAILED_WAITS=$tap_dir/failed-waits
	# tee is a grandchild, so that `wait` does not wait for it. It survives signals, because the teardown still prints.
	exec > >(
		trap '' INT TERM HUP
		{ tee -p -a "$tap_dir/test.log" && rm -r "$tap_dir"; } <&0 &
	) 2>&1
}

# tests/net/bgp/test_frr.sh is net_bgp_test_frr.
tap_name() {
	local name=${0%.sh}
	case $name in *tests/*) name=${name##*tests/} ;; *) name=${name##*/} ;; esac
	echo "${name//\//_}"
}

# Prints the waits that ran out since the last call, and fails if there were none.
tap_take_failed_waits() {
	[ -s "${LAB_FAILED_WAITS:-}" ] && cat "$LAB_FAILED_WAITS" && rm "$LAB_FAILED_WAITS"
}

tap_fail() { # NAME DETAIL...
	tap_n=$((tap_n + 1)) tap_bad=$((tap_bad + 1))
	echo "not ok $tap_n - $1"
	printf '%s\n' "${@:2}" | tail -n 40 | cut -c1-400 | sed 's/^/# /'
}

tap_report_failed_waits() {
	local waits
	if waits=$(tap_take_failed_waits); then tap_fail 'a wait between two cases ran out' "$waits"; fi
}

# One case: the command must succeed. Its output is shown if it fails.
ok() { # NAME COMMAND...
	local name=$1 out rc waits
	shift
	tap_report_failed_waits
	out=$("$@" 2>&1)
	rc=$?
	if waits=$(tap_take_failed_waits) && [ $rc -eq 0 ]; then
		tap_fail "$name" "$out" "$waits"
	elif [ $rc -ne 0 ]; then
		tap_fail "$name" "$out" "exit $rc of: $*"
	else
		tap_n=$((tap_n + 1))
		echo "ok $tap_n - $name"
	fi
}

# A limit on a rate or a delay. It holds only on an idle machine, so it is a case only in `make bench-limits`.
speed_limit() { # NAME COMMAND...
	[ -z "${SPEED_LIMITS:-}" ] || ok "$@"
}

# Prints a line, and returns when it and all earlier output have passed through tee.
tap_flush() { # LINE
	echo "$1"
	# A signal can end the script inside a command whose output is redirected. The line then never reaches tee.
	[ -n "$tap_dir" ] && [ -p /dev/fd/1 ] || return 0
	LAB_FAILED_WAITS='' soon grep -qF -- "$1" "$tap_dir/test.log"
}

# The lab ends with the script, and the cause of a failure is rarely in the last lines of a log.
keep_logs() {
	local to
	to=$OUT/log/$(tap_name).$LAB_TAG.tar.gz
	[ -d "$LAB_DIR" ] && [ ! -e "$to" ] || return 0
	mkdir -p "$OUT/log"
	tap_flush "# all logs of the lab: $to"
	[ -z "$tap_dir" ] || cp "$tap_dir/test.log" "$LAB_DIR"
	(cd "$LAB_DIR" && find . -maxdepth 2 -name '*.log' | tar -czf - -T - 2>/dev/null) >"$to"
}
lab_on_failure() { keep_logs; }

# Ends the script with the plan line and the exit code. After a failure, it first shows counters and logs.
tap_end() {
	tap_report_failed_waits
	if [ $tap_bad -ne 0 ]; then
		for n in "${LAB_NODES[@]}"; do
			echo "# $n"
			lab_ctl "$n" stats 2>&1 | sed 's/^/# /'
		done
		[ -n "${LAB_DIR:-}" ] && lab_logs 20 2>&1 | sed 's/^/# /'
		[ -n "${LAB_DIR:-}" ] && keep_logs
	fi
	tap_flush "1..$tap_n"
	[ $tap_bad -eq 0 ]
	exit
}
