#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Source this file after tests/net/rented.sh. Its machines then boot real systemd, and have the packages of $LAB_DIR in /root.
. tests/lab/systemd_machine.sh

machine() { # NAME ROUTER ADDRESS
	local root=$LAB_DIR/$1/root
	lab_add_space "$1"
	attach "$1" eth0 "${@:2}"
	systemd_make_root "$root" && mkdir -p "$root"/var/lib/dpkg/{info,updates} && cp "$LAB_DIR"/*.deb "$root/root" || exit 1
	echo "$1" >"$root/etc/hostname"
	systemd_boot "$root" "$1"
	disown $!
	soon has_booted "$1" $! && on "$1" rm -f /usr/sbin/policy-rc.d || exit 1
}
has_booted() { pgrep -P "$2" -x systemd >"$LAB_DIR/$1/ready" && on "$1" systemctl is-active multi-user.target; } # MACHINE PARENT
on() { nsenter -t "$(<"$LAB_DIR/$1/ready")" -m -u -i -n -p -r -w env -i PATH=/usr/sbin:/usr/bin "${@:2}"; }      # MACHINE COMMAND...
# The machines' package lists lack the dependencies, which are installed.
package() { on "$1" dpkg --force-depends "${@:2}"; } # MACHINE ARGUMENT...
