#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
set -e
case $1 in
remove)
	rm -rf /run/edge
	[ ! -d /run/systemd/system ] || systemctl --system daemon-reload
	;;
purge)
	deb-systemd-helper purge edgefwd.service edged.service >/dev/null
	rm -rf /etc/edge /var/lib/edge
	if getent passwd edge >/dev/null; then userdel edge; fi
	if getent passwd edge-hook >/dev/null; then userdel edge-hook; fi
	if getent group edge >/dev/null; then groupdel edge; fi # it outlives its user while it has other members
	;;
esac
