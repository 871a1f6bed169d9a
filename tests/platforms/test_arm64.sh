#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The product compiles and links for arm64 without a warning. `make test-platforms` optimises it and runs it there.
# Long: a second build
# Idle: it only compiles
# Limit: 2400 s: downloads, and idle priority
set -u
# shellcheck source=tests/lib/tap.sh
. tests/lib/tap.sh
out=build/arm64-unoptimised

is_arm64() { readelf -h "$out/$1" | grep 'Machine:.*AArch64'; }
# The opcode, registers and offset of an atomic 32-bit exchange, and its immediate.
has_barriers() { od -An -v -tx1 -w8 $out/bpf/dp.bpf.o | grep -q '^ c3 .. .. .. e1 00 00 00$'; }

ok 'it builds' packaging/cross_make.sh arm64 -j1 WERROR=-Werror CFLAGS=-O0 OUT=$out all
for program in $(sed -n 's/^PRODUCT := //p' Makefile); do ok "$program is an arm64 program" is_arm64 "$program"; done
ok 'its BPF programs have memory barriers' has_barriers
ok '... and this kernel loads them' env OUT=$out tests/bpf/stats.sh
tap_end
