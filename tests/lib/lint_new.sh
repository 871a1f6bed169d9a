#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# clang-tidy and shellcheck over the lines that are new since BASE, in what git tracks. Older lines stay as they are: files
# that were renamed, and blocks that were moved, are no news. What passed once is remembered in build/lint.
# lint_new.sh [BASE]: the default is HEAD~1, that is, the last commit and uncommitted changes.
set -u
base=${1:-HEAD~1}
out=${OUT:-build/std}
passed=build/lint
bad=0

if ! git rev-parse -q --verify "$base^{commit}" >/dev/null 2>&1; then
	echo "lint: clang-tidy and shellcheck did not run: they look at lines newer than commit ${base:0:7}," \
		"which is not here (a tarball, or a shallow clone: git fetch --unshallow)"
	exit 0
fi
for tool in clang-tidy-22 shellcheck; do
	command -v $tool >/dev/null || { echo "lint: $tool is not installed (make deps)"; exit 1; }
done

# Who silences a linter says why, on the same line.
if git diff -M -l0 -U0 --no-color --no-ext-diff "$base" -- '*.c' '*.h' '*.sh' .ci/run |
	grep -E '^\+.*(NOLINT[A-Z]*(\([^)]*\))?[^:]*$|shellcheck disable=[A-Z0-9,]+$)'; then
	echo 'a linter is silenced without a reason: "NOLINT(check): why", "shellcheck disable=SCnnnn # why"'
	bad=1
fi

# Prints "FILE FIRST-LAST FIRST-LAST ...". Git tells new from moved by colour. Not worth a look: blank lines, comments,
# and what a rename changes in each file (includes, guards).
new_lines() {
	git -c color.diff.new=green -c color.diff.newMoved=blue -c color.diff.meta=normal -c color.diff.frag=normal \
		-c color.diff.func=normal -c core.quotePath=false diff -M -l0 -U0 --no-ext-diff --no-prefix \
		--color=always --color-moved=blocks --color-moved-ws=allow-indentation-change --ws-error-highlight=none \
		"$base" -- '*.c' '*.h' '*.sh' .ci/run |
		awk '
		function flush() { if (first) ranges = ranges " " first "-" last; first = 0 }
		function finish() { flush(); if (ranges) print file ranges; ranges = "" }
		{ is_new = /^\033\[32m\+/; gsub(/\033\[[0-9;]*m/, "") }
		/^diff --git / { finish(); in_head = 1; next }
		in_head && /^\+\+\+ / { file = substr($0, 5); sub(/\t$/, "", file); next }
		/^@@ / { in_head = 0; split($3, at, ","); line = substr(at[1], 2) + 0; next }
		in_head || !/^\+/ { next }
		{
			text = substr($0, 2)
			if (is_new && text !~ /^[ \t]*$|^#(include|ifndef|endif)|^#define [A-Z0-9_]+$/ &&
			    text !~ /^[ \t]*\/\*([^*]|\*[^\/])*(\*\/)?$|^[ \t]*\*( .*)?$/) {
				if (first && last != line - 1) flush()
				if (!first) first = line
				last = line
			}
			line++
		}
		END { finish() }'
}

cflags="-std=gnu23 -D_GNU_SOURCE -DEDGE_VERSION=__TIME__ -iquote . -iquote $out
	$(pkg-config --cflags libbpf libuv msgpack sqlite3 libsodium inih jansson libmnl 2>/dev/null)"
bpf_cflags="-std=gnu23 -target bpf -mcpu=v3 -iquote . -I/usr/include/$(gcc -print-multiarch)"

tidy() { # FILE FLAGS FILTER
	local found
	# A shallow search finds what a deep one does in this code, in a quarter of the time.
	# shellcheck disable=SC2086 # flags are words
	found=$(clang-tidy-22 --quiet --line-filter="$3" "$1" -- -x c $2 -Xclang -analyzer-config -Xclang mode=shallow 2>&1) && return
	grep -vE '^[0-9]+ (warning|error).*(generated|treated)|^Error while processing' <<<"$found" | sed "s|^$PWD/||"
	return 1
}

# Prints what a script can see of a library: the files that it sources, its functions, its arrays and the variables that it reads.
outline() { # FILE
	local code
	local -x LC_ALL=C
	code=$(grep -vE '^\s*#' "$1")
	grep -E '^\s*(\. |# shellcheck source=)' "$1"
	grep -oE '^\w+\(\)' <<<"$code" | sed 's/$/ { :; }/'
	grep -oE '\w+=\(' <<<"$code" | sort -u | sed 's/$/)/'
	grep -oE 'declare -g?[aA]g?( \w+(=\(\))?)+' <<<"$code"
	echo ": $(grep -oP '(?<!\\)\$(\{[#!]?)?\K[A-Za-z_]\w*' <<<"$code" | sort -u | sed 's/^/$/' | xargs)"
}

shell() { # FILE FIRST-LAST...
	local found
	# The libraries cost ten times as much as a test that sources them. They are read again only to confirm a finding.
	if [[ $1 = tests/net/*/test_*.sh ]] && (cd "$outlines" && shellcheck --norc -x -S warning - >/dev/null) <"$1"; then return; fi
	found=$(shellcheck -S warning -f gcc "$1" | awk -F: -v ranges="${*:2}" '
		BEGIN { n = split(ranges, range, " ") }
		{ for (i = 1; i <= n; i++) { split(range[i], at, "-"); if ($2 >= at[1] + 0 && $2 <= at[2] + 0) print } }')
	[ -z "$found" ] || { echo "$found"; return 1; }
}

# A digest of all that a linter reads for one file says whether this passed before.
look() { # FILE FIRST-LAST...
	local file=$1 flags=$cflags filter digest
	case $file in
	*.[ch])
		case $file in bpf/*.h | *.bpf.c) flags=$bpf_cflags ;; esac
		filter="[{\"name\":\"$file\",\"lines\":[$(printf '[%s],' "${@:2}" | tr - , | sed 's/,$//')]}]"
		# shellcheck disable=SC2046,SC2086 # flags and paths are words
		digest=$({ echo "$tidy_version $flags $filter"; cat .clang-tidy $(clang-22 $flags -MM -MG -x c "$file" | tr -d '\\' | cut -d: -f2-); } 2>&1 | sha256sum)
		[ -e "$passed/${digest%% *}" ] || tidy "$file" "$flags" "$filter" || return
		;;
	*)
		digest=$({ echo "$*"; git ls-files -z '*.sh' ':!*/test_*.sh' | xargs -0 cat .shellcheckrc "$file"; } | sha256sum)
		[ -e "$passed/${digest%% *}" ] || shell "$@" || return
		;;
	esac
	touch "$passed/${digest%% *}"
}

mkdir -p "$passed"
find "$passed" -type f -mtime +30 -delete
tidy_version=$(clang-tidy-22 --version)
outlines=$(mktemp -d)
trap 'rm -rf "$outlines"' EXIT
for library in $(git ls-files tests/{lab,lib,net}/'*.sh' ':!*/test_*.sh'); do
	mkdir -p "$outlines/${library%/*}"
	outline "$library" >"$outlines/$library"
done
export GLIBC_TUNABLES=glibc.malloc.hugetlb=1:glibc.malloc.top_pad=16777216 # fewer page faults
export outlines cflags bpf_cflags passed tidy_version
export -f tidy shell look
new_lines | xargs -r -P "$(nproc)" -L 1 bash -c 'look "$@"' look || bad=1
exit $bad
