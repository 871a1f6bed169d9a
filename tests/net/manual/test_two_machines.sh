#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Follows docs/tutorial/two-machines.md on a bare rented server and a bare machine behind NAT. Each command runs in a shell on the
# machine that its prompt names, and must print the lines that the page shows. An SSH session to the server is open throughout.
# Long: it sets up and joins machines
. tests/net/rented.sh
. tests/net/manual/two_machines.sh

VPS=203.0.113.10

session_echoes() { # WORD
	echo "$1" >&3
	lab_wait "$1 in the SSH session" 20 grep -qx "$1" "$LAB_DIR/session.out"
}

internet
machine vps internet $VPS
home home 198.51.100.7 192.168.1.20
start_sshd vps
mkfifo "$LAB_DIR/session.in"
exec 3<>"$LAB_DIR/session.in"
login $VPS cat <&3 >"$LAB_DIR/session.out" 2>&1 &
ok 'an SSH session to the bare server works' session_echoes before

follow_tutorial
ok 'the README shows the same commands' is "$(grep -E '^(vps#|home#|client\$) ' README.md | grep -cxFf $PAGE)" 4
ok 'the SSH session is still open' session_echoes after
ok 'a new login works' is "$(login $VPS hostname 2>&1)" vps
ok 'status names no problem' eventually 20 no_problems vps home
ok 'doctor does not ask for BGP' is "$(on vps edgectl doctor | grep -c BIRD)" 0
tap_end
