#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# edge is written in C23, and needs GCC 16 or clang 22, or a newer release of either.
#
#   packaging/compiler.sh [COMPILER...]
#
# Prints the first COMPILER that is new enough, and exits with 1 if there is none. A COMPILER may include options.
# The default is GCC. Debian 12 and 13 lack GCC 16, so the last choice is their clang-22, which `make deps` installs.
set -u
[ $# -gt 0 ] || set -- gcc gcc-16 clang-22

is_new_enough() { # COMPILER
	$1 -E -x c - >/dev/null 2>&1 <<-'END'
		#if __GNUC__ < 16 && __clang_major__ < 22
		#error
		#endif
	END
}

for compiler; do
	if is_new_enough "$compiler"; then
		echo "$compiler"
		exit 0
	fi
done
exit 1
