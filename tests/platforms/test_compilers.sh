#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The oldest and the newest clang that this Debian offers compile the BPF programs without a warning, and the kernel loads them.
# Long: it installs two compilers
# Idle: it only compiles
# Limit: 1800 s: downloads, and idle priority
set -u
# shellcheck source=tests/lib/tap.sh
. tests/lib/tap.sh
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT

offered() { apt-cache pkgnames clang- | grep -xE 'clang-[0-9]+' | sort -V; }
[ "$(offered | wc -l)" -ge 2 ] || apt-get update -qq </dev/null
mapfile -t compilers < <(offered | sed -n '1p; $p' | uniq)
ok 'Debian offers several versions of clang' test ${#compilers[@]} -eq 2

needs=()
for clang in "${compilers[@]}"; do needs+=("$clang:$clang"); done

# Debian's ccache does not have a link for every version of clang.
cache=''
[[ $PATH != */usr/lib/ccache* ]] || cache=$(command -v ccache)

compiles() { # CLANG
	packaging/deps.sh "${needs[@]}" &&
		env -u MAKEFLAGS -u MAKELEVEL make -s -j1 WERROR=-Werror OUT="$dir/$1" CLANG="$cache $1" "$dir/$1"/bpf/{dp,front}.skel.h
}
for clang in "${compilers[@]}"; do
	ok "$clang compiles the programs" compiles "$clang"
	ok '... and the kernel loads them' env OUT="$dir/$clang" tests/bpf/stats.sh
done
tap_end
