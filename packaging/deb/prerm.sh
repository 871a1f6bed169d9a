#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# An upgrade stops nothing. A removal: the node leaves (SIGTERM), so that the others send its flows elsewhere; then its programs go.
set -e
conf=/etc/edge/edge.conf

if [ "$1" != remove ] || [ ! -d /run/systemd/system ]; then exit 0; fi
edged=$(systemctl show --property=MainPID --value edged.service)
if [ "$edged" != 0 ] && kill "$edged"; then timeout 10 tail --pid="$edged" -s 0.1 -f /dev/null || true; fi
deb-systemd-invoke stop edgelabels.service edged.service edgefwd.service edgeproxy.socket edgeproxy.service
if [ -e $conf ] && ! edgefwd -c $conf --detach; then
	echo 'edge: could not detach the BPF programs; they stay attached until the next reboot' >&2
fi
