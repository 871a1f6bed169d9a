#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
set -e
. packaging/lifecycle.sh

if [ "$1" = install ] && has_tarball; then
	echo 'edge: the tarball of edge is installed in /usr/local. First run: /usr/local/lib/edge/install.sh --uninstall' >&2
	exit 1
fi
