#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Every row of the problem table has code that reports it. A comparison, a case label or a comment is no reporter.
set -u
# shellcheck source=tests/lib/tap.sh
. tests/lib/tap.sh

reported=$(grep -rh --include='*.c' PROBLEM_ cmd edge |
	sed -E 's/([=!]=|case) PROBLEM_\w+//g; s,/\*.*,,; /^\s*\* /d' | grep -oE '\bPROBLEM_\w+')
mapfile -t rows < <(sed -nE 's/^\tX\((\w+),.*/PROBLEM_\1/p' edge/model/problem_table.h)

unreported() { printf '%s\n' "$@" | grep -vxF "$reported"; } # NAME...
all_are_reported() { [ $# -gt 0 ] && ! unreported "$@"; }

ok 'every problem has a reporter' all_are_reported "${rows[@]}"
ok 'control: a problem without a reporter is found' unreported PROBLEM_INVENTED
tap_end
