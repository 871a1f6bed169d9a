#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Each header compiles alone; the packet-map ABI has no hidden padding for either target.
# Idle: it only compiles
set -u
out=${OUT:-build/std}
bad=0
compiler=$(packaging/compiler.sh) || { echo "no compiler for C23 is installed (make deps)"; exit 1; }
cflags="$(pkg-config --cflags libbpf libuv msgpack sqlite3 libsodium inih jansson libmnl 2>/dev/null)"
for h in gossip/*.h gossip/*/*.h gossip/*/*/*.h store/*.h edge/*/*.h edge/*/*/*.h cmd/*/*.h bpf/abi/*.h tests/lib/*.h tests/sim/*.h; do
	[ -e "$h" ] || continue
	# shellcheck disable=SC2086
	echo "#include \"$h\"" | $compiler -std=gnu23 -D_GNU_SOURCE -iquote . -iquote "$out" $cflags -Wall -Wextra -Wno-unused-function -fsyntax-only -x c - ||
		{ echo "$h: does not compile alone"; bad=1; }
done
for cc in "$compiler" "clang -std=gnu2x -target bpf"; do
	printf '#include "bpf/abi/dp_see_abi.h"\n#include "bpf/abi/dp_reasons.h"\n' |
		$cc -iquote . -I"/usr/include/$(gcc -print-multiarch)" -Wpadded -Werror -x c -c - -o /dev/null ||
		{ echo "bpf/abi/dp_abi.h or dp_see_abi.h: padding with $cc"; bad=1; }
done
# Tables of machines with another byte order would differ: the flow hash does not compile for them, for the host or for BPF.
for cc in "$compiler -U__BYTE_ORDER__ -D__BYTE_ORDER__=__ORDER_BIG_ENDIAN__" 'clang -std=gnu2x -target bpfeb'; do
	echo '#include "bpf/abi/dp_hash.h"' | $cc -iquote . -I"/usr/include/$(gcc -print-multiarch)" -fsyntax-only -x c - 2>&1 |
		grep -q 'error: .*needs a little-endian machine' || { echo "bpf/abi/dp_hash.h: compiles for big-endian with $cc"; bad=1; }
done
exit $bad
