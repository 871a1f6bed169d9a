#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# tools.sh FOLDER: links faster builds of the programs that the tests start most often into FOLDER/bin, which .ci/run puts first
# in PATH. The tests also work without them.
set -eu
dir=$(realpath -m "$1")
mkdir -p "$dir/bin"

# The wrapper of a version manager, such as pyenv, adds 100 ms to each start.
[ ! -x /usr/bin/python3 ] || ln -sf /usr/bin/python3 "$dir/bin"

# Most waits poll with jq. Debian 12's jq 1.6 needs 25 ms to start. Version 1.7.1, which Debian 13 has, needs 3 ms.
if [ ! -x "$dir/bin/jq" ] && command -v micromamba >/dev/null; then
	timeout 120 micromamba create -q -y -p "$dir/jq" -c conda-forge jq=1.7.1 </dev/null
	ln -sf "$dir/jq/bin/jq" "$dir/bin"
fi
