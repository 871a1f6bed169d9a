#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The programs are built with PIE, full RELRO, a stack protector, fortified libc calls and a stack that is not executable.
# The Makefile keeps all of these when CFLAGS and LDFLAGS come from the environment or from the command line.
# It refuses a compiler that is too old, and an initialiser clears a whole union.
# Idle: it only compiles
set -u
# shellcheck source=tests/lib/tap.sh
. tests/lib/tap.sh
out=${OUT:-build/std}
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT

is_hardened() { # PROGRAM
	local elf missing=()
	elf=$(readelf -W --program-headers --dynamic --dyn-syms "$1") || return 1
	grep -q 'FLAGS_1.* PIE' <<<"$elf" || missing+=(PIE)
	grep -q GNU_RELRO <<<"$elf" || missing+=(RELRO)
	grep -q BIND_NOW <<<"$elf" || missing+=(BIND_NOW)
	grep -q __stack_chk_fail <<<"$elf" || missing+=(stack-protector)
	grep -q ' __[a-z]*_chk@' <<<"$elf" || missing+=(fortify)
	grep -q 'GNU_STACK.* RW ' <<<"$elf" || missing+=(noexecstack)
	[ ${#missing[@]} -eq 0 ] || { echo "$1 lacks: ${missing[*]}"; return 1; }
}

# One small program, compiled and linked by the rules that build the product.
cat >"$dir/probe.mk" <<-'E'
	$(OUT)/probe: $(OUT)/tests/lab/udpask.o ; $(LINK)
E
probe() { # COMMAND...: make, with the flags in its environment or as its arguments
	rm -rf "$dir/out"
	env -u MAKEFLAGS -u MAKELEVEL -u CFLAGS -u LDFLAGS "$@" -s -f Makefile -f "$dir/probe.mk" SAN= WERROR=-Werror OUT="$dir/out" \
		"$dir/out/probe" && is_hardened "$dir/out/probe"
}

for program in $(sed -n 's/^PRODUCT := //p' Makefile); do
	ok "$program" is_hardened "$out/$program"
done
ok 'flags in the environment' probe CFLAGS=-O2 LDFLAGS=-Wl,-O1 make
ok 'flags on the command line' probe make CFLAGS='-O1 -g' LDFLAGS=-Wl,-O1
ok 'flags without an optimisation level' probe make CFLAGS=-g LDFLAGS=
ok 'a compiler and a linker with weak defaults' probe make CFLAGS='-O2 -fno-pie -fno-stack-protector -U_FORTIFY_SOURCE' \
	LDFLAGS='-no-pie -Wl,-z,norelro,-z,lazy,-z,execstack'
ok "a distribution's stronger flags" probe make CFLAGS='-O2 -fstack-protector-all -Wp,-D_FORTIFY_SOURCE=3'

cat >"$dir/union.c" <<-'E'
	#include <stddef.h>
	union key {
		char first;
		char all[256];
	};
	[[gnu::noinline]] static bool is_clear(bool soil)
	{
		volatile union key key = {0};
		bool clear = true;

		for (size_t i = 0; i < sizeof(key.all); i++) {
			clear = clear && !key.all[i];
			key.all[i] = soil;
		}
		return clear;
	}
	int main(int argc, char *[])
	{
		is_clear(argc);
		return !is_clear(!argc);
	}
E
echo "$dir/union: $dir/union.c ; "'$(CC) $(ALL_CFLAGS) -o $@ $<' >"$dir/union.mk"
run_union() { # MAKE-ARGUMENT...
	rm -f "$dir/union"
	env -u MAKEFLAGS -u MAKELEVEL make -s -f Makefile -f "$dir/union.mk" SAN= CFLAGS=-O0 "$@" "$dir/union" && "$dir/union"
}
ok '{0} clears a whole union' run_union
ok '... also with clang' run_union CC=clang-22

is_refused() { # COMPILER
	local said
	! said=$(run_union CC="$1" 2>&1) && grep -F "got the compiler '$1'" <<<"$said" | grep -F 'expected GCC 16 or clang 22'
}
old_gcc='gcc -U__GNUC__ -D__GNUC__=15'
ok 'GCC 15 is refused' is_refused "$old_gcc"
ok '... and so is a compiler that is not installed' is_refused "$dir/none"
ok 'clang replaces a GCC that is too old' test "$(packaging/compiler.sh "$old_gcc" clang-22)" = clang-22
tap_end
