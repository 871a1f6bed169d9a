#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Runs make with a cross-compiler for arm64, and with warnings as errors. The output goes to build/arm64.
#
#   tests/platforms/make_arm64.sh [TARGET...]
#
# The libraries come from Debian's arm64 packages, which are unpacked in VM_CACHE (default: build/vm).
set -eu
cd "$(dirname "$0")/../.."
sysroot=$(realpath -m "${VM_CACHE:-build/vm}/arm64-sysroot")
if [ "$(dpkg --print-architecture)" = arm64 ]; then
	compiler=gcc
else
	packaging/deps.sh aarch64-linux-gnu-gcc:gcc-aarch64-linux-gnu
	tests/vm/unpack.sh arm64 "$sysroot"
	compiler="aarch64-linux-gnu-gcc --sysroot=$sysroot"
	export PKG_CONFIG_SYSROOT_DIR=$sysroot PKG_CONFIG_LIBDIR=$sysroot/usr/lib/aarch64-linux-gnu/pkgconfig:$sysroot/usr/share/pkgconfig
fi
exec env -u MAKEFLAGS -u MAKELEVEL make -s CC="$compiler" CFLAGS=-O2 LDFLAGS= WERROR=-Werror SAN= OUT=build/arm64 "$@"
