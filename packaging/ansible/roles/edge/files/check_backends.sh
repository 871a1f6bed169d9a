# shellcheck shell=sh
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Lets edged check the backends on standard input, without touching services.d.
set -eu
dir=$(mktemp -d)
trap 'rm -r "$dir"' EXIT
cat >"$dir/edge_backends.conf"
{
	grep -vi '^ *services.dir' /etc/edge/edge.conf
	printf '[worker]\nservices_dir = %s\n' "$dir"
} >"$dir/config"
edged --check -c "$dir/config"
