#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Runs make with the headers and libraries of Debian 12 for an architecture. The output goes to build/ARCHITECTURE.
#
#   packaging/cross_make.sh amd64|arm64 [ARGUMENT...]
#
# The libraries come from Debian's packages, which are unpacked in VM_CACHE (default: build/vm).
set -eu
cd "$(dirname "$0")/.."
arch=${1-}
case $arch in
amd64) triplet=x86_64-linux-gnu ;;
arm64) triplet=aarch64-linux-gnu ;;
*)
	echo "got the architecture '$arch', expected amd64 or arm64" >&2
	exit 2
	;;
esac
sysroot=$(realpath -m "${VM_CACHE:-build/vm}/$arch-sysroot")
packaging/deps.sh "$triplet-ld:binutils-${triplet/_/-}"
packaging/unpack.sh "$arch" "$sysroot"

candidates=("$triplet-gcc" "clang-22 --target=$triplet")
[ "$arch" != "$(dpkg --print-architecture)" ] || candidates=(gcc gcc-16 "${candidates[@]}")
compiler=$(packaging/compiler.sh "${candidates[@]}")
# Without -B and -isystem, a compiler prefers a C library that is installed beside it.
compiler+=" --sysroot=$sysroot -B$sysroot/usr/lib/$triplet -isystem $sysroot/usr/include/$triplet -isystem $sysroot/usr/include"
export PKG_CONFIG_SYSROOT_DIR=$sysroot PKG_CONFIG_LIBDIR=$sysroot/usr/lib/$triplet/pkgconfig:$sysroot/usr/share/pkgconfig
# The lock keeps `make deb tarball` from compiling each file twice at once.
mkdir -p build
exec flock "build/$arch.lock" env -u MAKEFLAGS -u MAKELEVEL \
	make -s CC="$compiler" CFLAGS=-O2 SAN= SYSROOT="$sysroot" OUT="build/$arch" "${@:2}"
