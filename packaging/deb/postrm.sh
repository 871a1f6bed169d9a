#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
set -e
conf=/etc/edge/edge.conf

case $1 in
remove)
	rm -rf /run/edge
	[ ! -d /run/systemd/system ] || systemctl --system daemon-reload
	;;
purge)
	deb-systemd-helper purge edgefwd.service edged.service >/dev/null
	# The device of `mesh init` and `mesh join` holds the private key, and would keep its tunnels open.
	# Without systemd, this may be a chroot, and the device would be the host's.
	if [ -d /run/systemd/system ] && grep -qsE '^device *= *edge0( |$)' $conf && grep -q '^wireguard_key *=' $conf; then
		ip link del dev edge0 2>/dev/null || true
	fi
	rm -rf /etc/edge /var/lib/edge
	rmdir /run/wireguard 2>/dev/null || true # other tunnels may use it
	# A later group with the same number must not inherit the hook's token.
	if getent group edge-hook >/dev/null; then find /etc -xdev -group edge-hook -exec chgrp -h root {} + || true; fi
	# userdel refuses a user who still has a process, and says so. The purge must finish anyway.
	if getent passwd edge >/dev/null; then userdel edge || true; fi
	if getent passwd edge-hook >/dev/null; then userdel edge-hook || true; fi
	if getent group edge >/dev/null; then groupdel edge || true; fi # it outlives its user while it has other members
	;;
esac
