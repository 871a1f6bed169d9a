#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# How a script waits for an event. tests/lab/lab.sh sources this file. LAB_SLOW=n multiplies every limit by n.

# Sleeps without starting a process, because a test sleeps thousands of times.
exec {lab_nap_fd}<> <(:)
lab_nap() { read -rt "$1" -u "$lab_nap_fd" _ || :; } # SECONDS

# Repeats a command until it succeeds. After the limit, it shows the output of a last attempt and returns 1.
# The failure is also noted in the file LAB_FAILED_WAITS, if that is set, unless an outer wait is going to try again.
lab_wait() { # WHAT SECONDS COMMAND...
	# The command sees these variables, so they must not hide its own.
	local lab_what=$1 lab_limit=$(($2 * ${LAB_SLOW:-1})) lab_end lab_pause=0.05 lab_tries=0
	local lab_notes=${LAB_FAILED_WAITS:-/dev/null} LAB_FAILED_WAITS=''
	shift 2
	lab_end=$((${EPOCHREALTIME/[.,]/} + lab_limit * 1000000))
	until "$@" >/dev/null 2>&1; do
		if [ "${EPOCHREALTIME/[.,]/}" -gt "$lab_end" ]; then
			"$@" >&2 && return 0
			echo "lab: waited $lab_limit s in vain for: $lab_what" | tee -a "$lab_notes" >&2
			return 1
		fi
		# Most attempts start two processes, and other tests need the processors too.
		case $((++lab_tries)) in 4) lab_pause=0.15 ;; 16) lab_pause=0.3 ;; esac
		lab_nap $lab_pause
	done
}

# lab_wait for an event whose time does not matter.
soon() { lab_wait "$*" 60 "$@"; } # COMMAND...
