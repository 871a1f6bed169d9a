#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Runs test programs and scripts, reads their TAP, and ends with "N passed, N failed, N skipped".
# An argument is a path, or KIND=path where KIND is a name for a check that speaks only through its exit code.
# REQUIRE=bpf,net: a skip in tests/bpf or tests/net is a failure. T=pattern runs only the cases that match.
# JOBS=n of them run at a time (one more than CPUs, for they wait half of the time; at most 4). A script that has a line "# Alone: why" runs when all others are
# done, with nothing beside it but one of the simulator's tests at idle priority: these need no clock, and take the time that it leaves.
# One that has "# Places: 2: why" counts for two. One that has "# Limit: N s: why" may take that long, others TEST_TIMEOUT seconds (300).
set -u
out=${OUT:-build/std}
log=$out/log
jobs=${JOBS:-$(($(nproc) + 1))}
[ "$jobs" -le 4 ] || jobs=4
mkdir -p "$log"
passed=0 failed=0 skipped=0
failures=()

name_of() { # ARG
	local name=${1#*=}
	name=${name#"$out"/tests/} name=${name#build/}
	echo "${name#tests/}"
}
file_of() { echo "$log/$(name_of "$1" | tr '/,' '__').log"; } # ARG

# Its output goes to its log; exit code and seconds beside it.
run_one() { # ARG [COMMAND that runs it...]
	local kind='' path=${1#*=} file args=() start rc limit=''
	case $1 in *=*) kind=${1%%=*} ;; esac
	file=$(file_of "$1")
	[ "$kind" = fuzz ] && args=(tests/fuzz/"$(basename "$path")".in)
	case $path in *.sh) limit=$(sed -n 's/^# Limit: \([0-9]*\) s: .*/\1/p' "$path") ;; esac
	start=$(date +%s.%N)
	# Under sanitizers worlds are slow, and the same ones run without.
	case $path in */address,*) export SEEDS=${SEEDS:-4} ;; esac
	CMOCKA_MESSAGE_OUTPUT=TAP OUT=$out timeout -k 10 "${limit:-${TEST_TIMEOUT:-300}}" "${@:2}" "$path" "${args[@]}" >"$file" 2>&1 </dev/null &
	trap 'kill $!' TERM
	wait $!
	rc=$?
	[ $rc -ne 143 ] || wait $! # it still cleans up
	echo "$rc $(echo "$(date +%s.%N) - $start" | bc 2>/dev/null | cut -c1-6)" >"$file.end"
}

report() { # ARG
	local kind='' name file rc secs p f s
	case $1 in *=*) kind=${1%%=*} ;; esac
	name=$(name_of "$1")
	file=$(file_of "$1")
	read -r rc secs <"$file.end"
	rm -f "$file.end"
	if [ -n "$kind" ]; then
		p=0 f=0 s=0
		[ "$rc" -eq 0 ] && p=1 || f=1
	else
		s=$(grep -aciE '^ok [0-9]+.*# skip' "$file")
		p=$(($(grep -acE '^ok [0-9]+' "$file") - s))
		f=$(grep -acE '^not ok [0-9]+' "$file")
		# Died, or said nothing: that is a failure too.
		if [ "$rc" -ne 0 ] && [ "$f" -eq 0 ]; then f=1; fi
		if [ $((p + f + s)) -eq 0 ]; then f=1; fi
	fi
	if [ "$s" -gt 0 ]; then
		case ",${REQUIRE:-}," in
		*,bpf,*) case $name in *bpf/*) f=$((f + s)) s=0 ;; esac ;;
		esac
		case ",${REQUIRE:-}," in
		*,net,*) case $name in *net/*) f=$((f + s)) s=0 ;; esac ;;
		esac
	fi
	passed=$((passed + p)) failed=$((failed + f)) skipped=$((skipped + s))
	printf '%-6s %-44s %3d passed %d failed %d skipped  %ss\n' "$([ "$f" -eq 0 ] && echo ok || echo FAIL)" "$name" "$p" "$f" "$s" "$secs"
	if [ "$f" -gt 0 ]; then
		failures+=("$name: $file")
		mapfile -t -O ${#failures[@]} failures < <(grep -aE -A 2 '^not ok' "$file" | head -n 24 | cut -c1-160 | sed 's/^/  /')
		grep -anE -A 6 '^not ok|ERROR|error:' "$file" | head -n 60
		echo "  ... last lines (exit $rc):"
		tail -n 25 "$file" | sed 's/^/  | /'
	fi
	if [ "$s" -gt 0 ]; then grep -aiE '^ok [0-9]+.*# skip' "$file" | sed 's/^/  skipped: /'; fi
}

is_alone() { # ARG
	case ${1#*=} in *.sh) grep -q '^# Alone: ' "${1#*=}" ;; *) false ;; esac
}
declare -A running=() places=() # pid -> argument, argument -> how many it takes
taken=0
reap() { # one of them ends
	local pid
	wait -n -p pid "${!running[@]}"
	report "${running[$pid]}"
	taken=$((taken - places[${running[$pid]}]))
	unset "running[$pid]"
}
end_all() {
	[ ${#running[@]} -eq 0 ] || kill "${!running[@]}" 2>/dev/null
	wait
	exit 130
}
trap end_all INT TERM
# Programs that one of tests/bpf has loaded are there for the next: tests/lib/bpf_keep.h.
for old in "$out"/keep.*; do # of runs that were killed
	kill -0 "${old##*.}" 2>/dev/null || { umount "$old" && rmdir "$old"; } 2>/dev/null
done
export BF_KEEP=$PWD/$out/keep.$$
mkdir -p "$BF_KEEP"
trap 'umount "$BF_KEEP" 2>/dev/null; rmdir "$BF_KEEP"' EXIT
mount -t bpf bpf "$BF_KEEP" 2>/dev/null || export -n BF_KEEP # not root: each loads its own, or skips
alone=() spare=() waiting=()
for arg in "$@"; do ! is_alone "$arg" || alone+=("$arg"); done
for arg in "$@"; do
	rm -f "$(file_of "$arg")" "$(file_of "$arg").end"
	places[$arg]=1
	! is_alone "$arg" || continue
	if [[ ${#alone[@]} -gt 0 && $arg = */sim/* ]]; then
		spare+=("$arg")
		continue
	fi
	waiting+=("$arg")
	case ${arg#*=} in *.sh) n=$(sed -n 's/^# Places: \([0-9]*\): .*/\1/p' "${arg#*=}") && places[$arg]=${n:-1} ;; esac
done
# The first that there is room for. While one that takes two waits and none runs, its places are kept free: else single ones would
# always come before it.
start_next() {
	local i arg free kept=0
	for arg in "${waiting[@]}"; do [ "${places[$arg]}" -le "$kept" ] || kept=${places[$arg]}; done
	for arg in "${running[@]}"; do [ "${places[$arg]}" -eq 1 ] || kept=1; done
	for i in "${!waiting[@]}"; do
		arg=${waiting[i]}
		free=$((jobs - taken))
		[ "${places[$arg]}" -gt 1 ] || [ "$kept" -le 1 ] || free=$((free - kept))
		[ $taken -eq 0 ] || [ "${places[$arg]}" -le $free ] || continue
		run_one "$arg" &
		running[$!]=$arg
		taken=$((taken + places[$arg]))
		unset "waiting[$i]"
		return 0
	done
	return 1
}
while [ ${#waiting[@]} -gt 0 ]; do start_next || reap; done
while [ ${#running[@]} -gt 0 ]; do reap; done
alone_pid=none spare_pid=none
while [ $((${#alone[@]} + ${#spare[@]} + ${#running[@]})) -gt 0 ]; do
	if [ ${#alone[@]} -gt 0 ] && [ -z "${running[$alone_pid]-}" ]; then
		run_one "${alone[0]}" &
		alone_pid=$! running[$!]=${alone[0]} alone=("${alone[@]:1}")
	fi
	if [ ${#spare[@]} -gt 0 ] && [ -z "${running[$spare_pid]-}" ]; then
		run_one "${spare[0]}" chrt --idle 0 &
		spare_pid=$! running[$!]=${spare[0]} spare=("${spare[@]:1}")
	fi
	reap
done
# Last, so that a log of which only the end is kept names them.
if [ "$failed" -gt 0 ]; then printf 'failed:\n' && printf '%s\n' "${failures[@]}"; fi
echo "$passed passed, $failed failed, $skipped skipped"
[ "$failed" -eq 0 ] && [ "$passed" -gt 0 ]
