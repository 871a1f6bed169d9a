#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The package's purge deletes the mesh device only if edge created it. A bridge stands in for the WireGuard device.
. tests/net/machines.sh

lab_up
lab_region fra
boot fra-1 fra
LAB_NODES=()

purge_leaves() { # DEVICE-COUNT [SED-SCRIPT for edge.conf]
	install -D <(sed "${2:-}" "$LAB_DIR/edge.conf") "$LAB_DIR/fra-1/etc/edge/edge.conf" &&
		on fra-1 env DPKG_MAINTSCRIPT_PACKAGE=edge sh -s purge < <(. packaging/archive.sh && with_lifecycle packaging/deb/postrm.sh) &&
		is "$(on fra-1 ip -br link | grep -c '^edge0 ')" "$1"
}
ok 'mesh init writes the configuration' on fra-1 edgectl mesh init --region fra --no-start
cp "$LAB_DIR/fra-1/etc/edge/edge.conf" "$LAB_DIR"
# userdel refuses a user who has a process. That must not fail a purge.
on fra-1 setpriv --reuid edge sleep 600 >/dev/null 2>&1 &
soon pgrep --ns "$(<"$LAB_DIR/fra-1/ready")" --nslist mnt -fx 'sleep 600'
on fra-1 ip link add edge0 type bridge
ok 'a purge in a chroot keeps the device' purge_leaves 1
on fra-1 mkdir -p /run/systemd/system
ok "a purge keeps the operator's own mesh device" purge_leaves 1 /^wireguard_key/d
ok '... and a device that the configuration does not name' purge_leaves 1 s/edge0/edge01/
ok 'a purge deletes the device that edge created' purge_leaves 0
ok '... and succeeds if the device is gone' purge_leaves 0
ok 'control: userdel has refused the busy user' on fra-1 getent passwd edge
tap_end
