#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Runs test programs and scripts, reads their TAP, and ends with "N passed, N failed, N skipped".
# An argument is a path, or KIND=path where KIND is a name for a check that speaks only through its exit code.
# REQUIRE=bpf,net: a skip in tests/bpf or tests/net is a failure. T=pattern runs only the cases that match.
#
# JOBS=n tests run at a time, each for at most TEST_TIMEOUT seconds (600). The default is 5, because tests often wait, or 2 on a
# single CPU. Unless JOBS is set, up to five further tests start while there is spare CPU time.
# Comment lines in a script change how it runs:
#   # Alone: why       before all others, with only idle tests beside it
#   # Paired: why      like Alone, but it needs so little CPU time that two such tests run together
#   # Idle: why        it reads no clock, so it runs beside the others at idle priority; so do the simulator's tests,
#                      and the long unit tests that is_idle names
#   # Places: N: why   it counts as N jobs
#   # Limit: N s: why  it may take N seconds
#   # Builds: FOLDER: what    the later tests in FOLDER start when it has passed; only one script can have this line
#   # Meshes: managed and manual    it runs twice, the second time as manual=path, unless WIREGUARD is set
set -u
out=${OUT:-build/std}
log=$out/log
jobs=${JOBS:-$(($(nproc) > 1 ? 5 : 2))}
jobs_max=${JOBS:-$((jobs + 5))}
hz=$(getconf CLK_TCK)
mkdir -p "$log"
passed=0 failed=0 skipped=0
failures=()

# The scheduler asks these questions thousands of times, so the answers must not cost a process.
declare -A names=() files=() lines=() # argument -> name, argument -> log, "argument WORD" -> the text after "# WORD: "
describe() { # ARG
	local path=${1#*=} name word text
	name=${path#"$out"/tests/} name=${name#build/} name=${name#tests/}
	[[ $1 != manual=* ]] || name+=,manual
	names[$1]=$name files[$1]=$log/${name//[\/,]/_}.log
	[[ $path = *.sh ]] || return 0
	while read -r _ word text; do
		lines[$1 ${word%:}]=$text
	done <<<"$(grep -E '^# (Alone|Paired|Idle|Places|Limit|Builds|Meshes): ' "$path")"
}
has_line() { [ -n "${lines[$1 $2]:-}" ]; } # ARG WORD
is_idle() { # ARG
	case $1 in
	*/sim/* | */unit/cmd/test_files | */unit/gossip/test_core) ;;
	*/unit/edge/*) [[ $1 =~ /test_(plan|route|verdict) ]] ;;
	*/unit/agent/*) [[ $1 =~ /test_agent_(changes|flows|history|leases|maps|records|update)$ ]] ;;
	*) has_line "$1" Idle ;;
	esac
}

# Its output goes to its log; the exit code, the seconds and the CPU seconds go to a file beside the log.
run_one() { # ARG
	local kind='' path=${1#*=} file args=() first=() start=${EPOCHREALTIME/[.,]/} rc limit
	case $1 in *=*) kind=${1%%=*} ;; esac
	file=${files[$1]}
	[ "$kind" != manual ] || export WIREGUARD=manual
	[ "$kind" = fuzz ] && args=(tests/fuzz/"$(basename "$path")".in)
	limit=${lines[$1 Limit]:-${TEST_TIMEOUT:-600}} limit=${limit%% *}
	# An idle test can wait long for a CPU, so its limit applies to the CPU time of each process.
	# Its nice value lets sample_cpu count its time as unused.
	if is_idle "$1"; then first=(nice -n 19 chrt --idle 0 prlimit "--cpu=$limit") limit=$((limit * 10)); fi
	# Under sanitizers worlds are slow, and the same ones run without.
	case $path in
	*/sim/test_load | */sim/test_ephemeral | */sim/test_region_deletions | */sim/test_versions) ;; # at most four by default
	*/address,*) export SEEDS=${SEEDS:-4} ;;
	esac
	CMOCKA_MESSAGE_OUTPUT=TAP OUT=$out timeout -k 10 "$limit" "${first[@]}" "$path" "${args[@]}" >"$file" 2>&1 </dev/null &
	trap 'kill $!' TERM
	wait $!
	rc=$?
	[ $rc -ne 143 ] || wait $! # it still cleans up
	awk -v rc=$rc -v us=$((${EPOCHREALTIME/[.,]/} - start)) -v hz="$hz" \
		'{ printf "%d %.1f %.1f\n", rc, us / 1e6, ($16 + $17) / hz }' "/proc/$BASHPID/stat" >"$file.end"
}

report() { # ARG
	local kind='' name file rc secs cpu p f s
	case $1 in *=*) kind=${1%%=*} ;; esac
	name=${names[$1]} file=${files[$1]}
	read -r rc secs cpu <"$file.end"
	rm -f "$file.end"
	# T selected none of its cases: every plan is empty.
	if [ -n "${T:-}" ] && [ "$rc" -eq 0 ] && grep -aq '^1\.\.0' "$file" && ! grep -aqE '^(not )?ok [0-9]+' "$file"; then return; fi
	if [ -n "$kind" ] && [ "$kind" != manual ]; then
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
	printf '%-6s %-44s %3d passed %d failed %d skipped  %ss, CPU %ss\n' "$([ "$f" -eq 0 ] && echo ok || echo FAIL)" \
		"$name" "$p" "$f" "$s" "$secs" "$cpu"
	if [ "$f" -gt 0 ]; then
		failures+=("$name: $file")
		mapfile -t -O ${#failures[@]} failures < <(grep -aE -A 6 '^not ok' "$file" | grep -av '^ok ' | head -n 24 | cut -c1-160 | sed 's/^/  /')
		grep -anE -A 6 '^not ok|ERROR|error:' "$file" | head -n 60
		echo "  ... last lines (exit $rc):"
		tail -n 25 "$file" | sed 's/^/  | /'
	fi
	if [ "$s" -gt 0 ]; then grep -aiE '^ok [0-9]+.*# skip' "$file" | sed 's/^/  skipped: /'; fi
}

declare -A running=() places=() # pid -> argument, argument -> how many it takes
taken=0
timer='' has_spare_cpu=0 last_idle=0 last_nice=0 last_total=0
# Sets has_spare_cpu if an eighth of the CPU time since the last call was unused, or if a third was left to the idle tests.
sample_cpu() {
	local user nice system idle iowait irq softirq steal total span
	read -r _ user nice system idle iowait irq softirq steal _ </proc/stat
	total=$((user + nice + system + idle + iowait + irq + softirq + steal))
	span=$((total - last_total))
	has_spare_cpu=$((8 * (idle - last_idle) >= span || 3 * (idle - last_idle + nice - last_nice) >= span))
	last_idle=$idle last_nice=$nice last_total=$total
}
reap() { # one of them ends, or the timer for the next sample does
	local pid failed_before=$failed
	if [ -z "$timer" ] && [ "$jobs_max" -gt "$jobs" ] && [ ${#waiting[@]} -gt 0 ]; then
		sleep 2 >/dev/null 2>&1 &
		timer=$!
	fi
	wait -n -p pid "${!running[@]}" ${timer:+"$timer"}
	if [ "$pid" = "$timer" ]; then
		timer=''
		sample_cpu
		return
	fi
	report "${running[$pid]}"
	if [ "${running[$pid]}" = "$builder" ] && [ "$failed" -eq "$failed_before" ]; then enqueue "${unbuilt[@]}"; fi
	taken=$((taken - places[${running[$pid]}]))
	unset "running[$pid]"
}
end_all() {
	[ ${#running[@]} -eq 0 ] || kill "${!running[@]}" 2>/dev/null
	wait
	exit 130
}
trap end_all INT TERM
# Programs that one of tests/bpf has loaded are there for the next: tests/lib/bpf_keep.h. The labs keep theirs there too.
for old in "$out"/keep.*; do # of runs that were killed
	kill -0 "${old##*.}" 2>/dev/null || { umount "$old" && rmdir "$old"; } 2>/dev/null
done
export BF_KEEP=$PWD/$out/keep.$$
mkdir -p "$BF_KEEP"
RUN_CACHE=$(mktemp -d) || exit 1 # for what several tests would otherwise each build
export RUN_CACHE
trap 'umount "$BF_KEEP" 2>/dev/null; rmdir "$BF_KEEP"; rm -rf "$RUN_CACHE"' EXIT
mount -t bpf bpf "$BF_KEEP" 2>/dev/null || export -n BF_KEEP # not root: each loads its own, or skips
tests=() alone=() paired=() idle=() waiting=()
for arg; do
	tests+=("$arg")
	describe "$arg"
	if [ -z "${WIREGUARD:-}" ] && [[ $arg != *=* ]] && has_line "$arg" Meshes; then
		tests+=("manual=$arg")
		describe "manual=$arg"
	fi
done
rm -f "${files[@]}" "${files[@]/%/.end}"
enqueue() { # ARG...
	local arg n
	for arg; do
		if is_idle "$arg"; then
			idle+=("$arg") places[$arg]=0
		elif has_line "$arg" Alone; then
			alone+=("$arg") places[$arg]=$jobs
		elif has_line "$arg" Paired; then
			paired+=("$arg") places[$arg]=$jobs
		else
			waiting+=("$arg") n=${lines[$arg Places]:-1}
			places[$arg]=${n%%:*}
		fi
	done
}
builder='' built_folder='' unbuilt=()
for arg in "${tests[@]}"; do
	if has_line "$arg" Builds; then
		builder=$arg built_folder=${lines[$arg Builds]%%:*}
	fi
	if [ -n "$builder" ] && [[ $arg = "$built_folder"/* ]]; then unbuilt+=("$arg"); else enqueue "$arg"; fi
done
start() { # ARG
	run_one "$1" &
	running[$!]=$1
	taken=$((taken + places[$1]))
}
# The first that there is room for. While one that takes several places waits and none runs, its places are kept free: else single ones would
# always come before it.
start_next() {
	local i arg free kept=0
	[ $taken -lt "$jobs" ] || return 1
	for arg in "${waiting[@]}"; do [ "${places[$arg]}" -le "$kept" ] || kept=${places[$arg]}; done
	for arg in "${running[@]}"; do [ "${places[$arg]}" -le 1 ] || kept=1; done
	for i in "${!waiting[@]}"; do
		arg=${waiting[i]}
		free=$((jobs - taken))
		[ "${places[$arg]}" -gt 1 ] || [ "$kept" -le 1 ] || free=$((free - kept))
		[ $taken -eq 0 ] || [ "${places[$arg]}" -le $free ] || continue
		start "$arg"
		unset "waiting[$i]"
		return 0
	done
	return 1
}
# Each sample that shows spare CPU time starts one further test, but none beside or before a test that takes several places.
start_extra() {
	local arg
	[ "$has_spare_cpu" -eq 1 ] || return 1
	has_spare_cpu=0
	[ ${#waiting[@]} -gt 0 ] && [ $taken -lt "$jobs_max" ] || return 1
	for arg in "${running[@]}" "${alone[@]}" "${waiting[@]}"; do [ "${places[$arg]}" -le 1 ] || return 1; done
	waiting=("${waiting[@]}") # start_next leaves gaps in the indices
	start "${waiting[0]}"
	unset 'waiting[0]'
}
# These come first, while there are still idle tests to use the CPU time that they leave.
start_alone() {
	[ ${#alone[@]} -gt 0 ] && [ $taken -eq 0 ] || return 1
	start "${alone[0]}"
	alone=("${alone[@]:1}")
}
start_paired() {
	local arg
	[ ${#paired[@]} -gt 0 ] && [ $taken -le $((jobs > 2 ? jobs : 0)) ] || return 1
	for arg in "${running[@]}"; do [ "${places[$arg]}" -eq 0 ] || has_line "$arg" Paired || return 1; done
	start "${paired[0]}"
	paired=("${paired[@]:1}")
}
# One idle test runs beside the others, and two beside tests that run alone or paired. When these are done, idle tests take all places.
start_idle() {
	local arg room=1
	for arg in "${running[@]}"; do
		if has_line "$arg" Alone || has_line "$arg" Paired; then room=2; fi
	done
	[ $((${#waiting[@]} + ${#alone[@]} + taken)) -gt 0 ] || room=$jobs
	for arg in "${running[@]}"; do [ "${places[$arg]}" -gt 0 ] || room=$((room - 1)); done
	[ ${#idle[@]} -gt 0 ] && [ $room -gt 0 ] || return 1
	start "${idle[0]}"
	idle=("${idle[@]:1}")
}
sample_cpu
has_spare_cpu=0 # The first sample covers the time since the boot.
while [ $((${#waiting[@]} + ${#alone[@]} + ${#paired[@]} + ${#idle[@]} + ${#running[@]})) -gt 0 ]; do
	start_alone || start_paired || start_next || start_extra || start_idle || reap
done
# Last, so that a log of which only the end is kept names them.
if [ "$failed" -gt 0 ]; then printf 'failed:\n' && printf '%s\n' "${failures[@]}"; fi
if [ -n "${T:-}" ] && [ $((passed + failed + skipped)) -eq 0 ]; then
	echo "no case matches T=$T; the pattern must match a whole name, as in T='*part*'"
fi
echo "$passed passed, $failed failed, $skipped skipped"
[ "$failed" -eq 0 ] && [ "$passed" -gt 0 ]
