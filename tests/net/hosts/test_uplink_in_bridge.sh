#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The operator moves the server's public interface into a bridge, as for virtual machines. Status reports it, and its advice works.
. tests/net/rented.sh

reports() { like "$(on home edgectl status)" '*eth0 is a port of vmbr0*Name vmbr0 instead*'; }
follows_advice() {
	on vps sed -i s/eth0/vmbr0/ /etc/edge/edge.conf && on vps systemctl stop --now edged edgefwd && on vps systemctl start edgefwd edged
}

tutorial_up >/dev/null || lab_die 'the mesh does not start'
ok 'control: status names no problem' soon no_problems vps home
lab_in vps ip -batch - <<-COMMANDS
	link add vmbr0 up type bridge
	address flush dev eth0
	link set eth0 master vmbr0
	address add $TUTORIAL_VIP/24 dev vmbr0
	route add default via ${TUTORIAL_VIP%.*}.1
COMMANDS
ok 'another node names the bridge' soon reports
ok 'the operator follows the advice' follows_advice
ok '... clients are served' soon tutorial_answers
ok '... and the problem clears' soon no_problems vps home
tap_end
