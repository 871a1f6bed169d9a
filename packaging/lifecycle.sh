# shellcheck shell=sh
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The steps that the package's scripts and the tarball's installer share. The build copies this file into them.
conf=/etc/edge/edge.conf

# A chroot has no systemd, and its network devices and BPF programs are the host's.
has_systemd() { [ -d /run/systemd/system ]; }

# Packets flow meanwhile, if edgefwd is first. With try-restart, a daemon that the administrator has stopped stays so.
restart_daemons() { # COMMAND...: systemctl or a wrapper, and restart or try-restart
	restart_status=0
	"$@" edgefwd.service || restart_status=$?
	"$@" edged.service || restart_status=$?
	return $restart_status
}

# The node leaves (SIGTERM), so that the others send its flows elsewhere. Then its BPF programs are removed.
leave_and_detach() { # COMMAND: systemctl or a wrapper
	edged=$(systemctl show --property=MainPID --value edged.service)
	if [ "$edged" != 0 ] && kill "$edged"; then timeout 10 tail --pid="$edged" -s 0.1 -f /dev/null || true; fi
	"$1" stop edgelabels.service edged.service edgefwd.service edgeproxy.socket edgeproxy.service
	if [ -e $conf ] && ! edgefwd -c $conf --detach; then
		echo 'edge: could not detach the BPF programs; they stay attached until the next reboot' >&2
	fi
}

# Call it when the units are gone.
forget_units() {
	rm -rf /run/edge
	! has_systemd || systemctl --system daemon-reload
}

purge_node() {
	# The device of `mesh init` and `mesh join` holds the private key, and would keep its tunnels open.
	if has_systemd && grep -qsE '^device *= *edge0( |$)' $conf && grep -q '^wireguard_key *=' $conf; then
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
}

# The installer's list of its files. Its units and programs would hide those of the package.
has_tarball() { [ -e /usr/local/lib/edge/installed ]; }
