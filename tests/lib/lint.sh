#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Formatting and cheap static checks over what git tracks (without git: over what is there), and linters over what is new.
# Prints only what is wrong. lint.sh [BASE]: see lint_new.sh.
# Idle: linters read no clock
set -u
bad=0
files() { # PATTERN...
	if git ls-files --error-unmatch tests/lib/lint.sh >/dev/null 2>&1; then
		git ls-files "$@"
	else
		find . -path ./build -prune -o -type f -print | sed 's|^\./||' | sort | while read -r f; do
			for pattern; do
				# shellcheck disable=SC2254 # a pattern it is
				case $f in $pattern) echo "$f" ;; esac
			done
		done
	fi
}
mapfile -t c_files < <(files '*.c' '*.h')
mapfile -t sh_files < <(files '*.sh' .ci/run)
# Other releases of these tools judge the same code differently, so only Debian 12's decide.
is_reference() { # TOOL VERSION-PATTERN
	command -v "$1" >/dev/null || return 0
	"$1" --version | grep -qE "$2" && return
	echo "lint: the findings of $1 do not count, because it is not Debian 12's version" >&2
	return 1
}
out=$(clang-format --dry-run "${c_files[@]}" 2>&1 | grep -E 'warning:' | cut -d: -f1 | sort | uniq -c)
if [ -n "$out" ] && is_reference clang-format 'version 14\.'; then echo "not as clang-format wants it (make format):"; echo "$out"; bad=1; fi
mapfile -t py_files < <(files '*.py')
if ! out=$(black -q --check --diff "${py_files[@]}") && is_reference black '^black, 23\.'; then
	printf '%s\n' "$out" 'not as black wants it (make format)'
	bad=1
fi
flake8 "${py_files[@]}" || bad=1
for f in "${c_files[@]}" "${sh_files[@]}" "${py_files[@]}"; do
	grep -q 'SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause' "$f" || { echo "$f: no SPDX line"; bad=1; }
done
for f in "${sh_files[@]}"; do bash -n "$f" || bad=1; done
if grep -nE '\b(strcpy|strcat|sprintf|gets|alloca)\(' "${c_files[@]}"; then echo 'unbounded string calls are not used here'; bad=1; fi
mapfile -t readers < <(files 'gossip/*.c' 'edge/*.c' 'store/*.c')
if grep -nE 'msgpack_unpack_next|msgpack_unpacker_' "${readers[@]}"; then echo 'received bytes are read with gossip/base/mp.h'; bad=1; fi
mapfile -t logged < <(files 'cmd/*.c' 'edge/*.c' | xargs grep -hzoE '(_log|say)\([^"]*"(info|warn|error)"[^"]*"[a-z_]+"' | tr '\0' '\n' |
	grep -oE '"[a-z_]+"' | sort -u | tr -d '"' | grep -vxE 'info|warn|error')
[ ${#logged[@]} -ge 40 ] || { echo "only ${#logged[@]} log events found: has their form changed?"; bad=1; }
for event in "${logged[@]}"; do
	grep -q "^|.*\`$event\`" docs/reference/log-events.md || { echo "docs/reference/log-events.md: log event $event is missing"; bad=1; }
done
tests/lib/check_bpf_work.py || bad=1
tests/lib/check_docs.sh || bad=1
tests/lib/check_claims.py || bad=1
if ! tests/lib/lint_new.sh "$@" && is_reference shellcheck '^version: 0\.9\.'; then bad=1; fi
exit $bad
