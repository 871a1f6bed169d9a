#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# T=pattern selects cases in every cmocka program, and the runner reports only the programs that have such a case.
set -u
# shellcheck source=tests/lib/tap.sh
. tests/lib/tap.sh
out=${OUT:-build/std}
dir=$(mktemp -d -p "$out")
trap 'rm -rf "$dir"' EXIT

all_select_nothing() { # SOURCE...
	local source output status=0
	for source; do
		output=$(T=no_such_case "$out/${source%.c}" 2>&1) && [ "$(sort -u <<<"$output")" = '1..0 # no case matches T=no_such_case' ] && continue
		echo "$source: $(head -n 3 <<<"$output")"
		status=1
	done
	return $status
}

# The runner gets its own folder, so that it does not replace the logs of the run that this test is part of.
runner_says() { # PATTERN EXIT_CODE OUTPUT_PATTERN
	local output status
	output=$(T=$1 OUT=$dir JOBS=1 tests/lib/run.sh "$out/tests/unit/lib/test_pkt" "$out/tests/unit/edge/test_relays")
	status=$?
	echo "exit code $status: $output"
	[ $status -eq "$2" ] && [[ $output =~ ^$3$ ]]
}

mapfile -t quick_sim < <(grep -L 'Long: ' tests/sim/test_*.c)
line=$'[^\n]*\n'
ok 'every unit program honours T' all_select_nothing tests/unit/*/test_*.c
ok 'every BPF program honours T' all_select_nothing tests/bpf/test_*.c
ok 'every quick simulation honours T' all_select_nothing "${quick_sim[@]}"
ok 'a name selects one case, and the other program is not listed' \
	runner_says test_choose_when_the_relay_fails_then_another_and_no_way_back 0 "ok +[^ ]*test_relays ${line}1 passed, 0 failed, 0 skipped"
ok 'a pattern selects cases of several programs' runner_says 'test_*_when_*' 0 "ok ${line}ok ${line}[0-9]+ passed, 0 failed, 0 skipped"
ok 'a pattern without a match fails' runner_says relay 1 "no case matches T=relay; ${line}0 passed, 0 failed, 0 skipped"
tap_end
