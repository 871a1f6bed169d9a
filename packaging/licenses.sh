#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Prints the versions and licences of the libraries that are part of the programs.
#
#   packaging/licenses.sh SYSROOT PACKAGE...
set -eu
root=$1
shift
cat <<'TEXT'
The programs of edge contain the libraries below, as Debian has built them. libbpf is used under BSD-2-Clause.
No library in this list requires more than its notice. The libraries under the LGPL stay separate files of the system.

TEXT
dpkg-query --root="$root" --show --showformat='  ${source:Package} ${source:Version}\n' "$@" | uniq
cat <<'TEXT'

Debian's copyright files follow. Each describes a whole source package, so it also names the licences of build scripts, tests and
documents that the programs do not contain.
TEXT
for package; do
	printf '\n======== %s\n\n' "$package"
	cat "$root/usr/share/doc/$package/copyright"
done
