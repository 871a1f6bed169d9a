#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The blocks of outbound backends: commands and files ask for them, and they stay through drains, changes and restarts.
. tests/net/net.sh

VIP=198.51.100.25
lab_up
lab_region fra
for n in fra-1 fra-2; do lab_node $n fra; done
LAB_PUBLIC[fra-2]=none
lab_mesh
lab_start_all
ADDR=$(lab_addr4 fra-2)

ctl() { lab_ctl fra-2 "$@"; }
blocks_are() { is "$(lab_ctl fra-1 --json backend list | jq -r '[.backends[].outbound_ports | tostring] | join(" ")')" "$1"; }
routes_are() { like "$(lab_in fra-1 ip route show table all $VIP)" "$1"; }
apply() { # LINE
	printf '%s\n' "[backend mail $ADDR:26]" 'unit = lab-second' 'outbound = yes' "$1" >"$LAB_DIR/mail.edge"
	ctl apply --yes "$LAB_DIR/mail.edge"
}
reports() { like "$(lab_ctl fra-1 --json status | jq -r '.problem_list[] | select(.id == "outbound_unavailable").text')" "$1"; }

ok 'a service is added' ctl service add mail --vip $VIP --port tcp/25
ok 'a backend without a unit is refused' like "$(ctl backend add mail "$ADDR:25" --outbound 2>&1)" '*name it with --unit*'
ok 'control: a failing backend is added' ctl backend add mail "$ADDR:25" --check tcp
ok '... which has no block' soon blocks_are null
ok '... and its VIP is not announced' routes_are ''
ok 'another node cannot make it outbound' like "$(lab_ctl fra-1 backend set "fra-2/mail/$ADDR:25" --outbound 2>&1)" '*make this change there*'
ok 'its own node can' ctl backend set mail "$ADDR:25" --outbound --unit lab-first
ok '... so it gets a block' soon blocks_are 64512-65535
ok '... and the VIP is announced for the replies' soon routes_are "*$VIP*"
ok 'backend show has the addresses' like "$(ctl backend show mail "$ADDR:25")" "*outbound  ports 64512-65535*IPv4: $VIP*IPv6: dropped*"
ok 'a file declares a second backend' apply ''
ok '... which gets the next block' soon blocks_are '64512-65535 63488-64511'
ok 'export has the setting' is "$(ctl export | grep -c '^outbound = yes')" 2
ok 'the first backend gives up its block' ctl backend set mail "$ADDR:25" --no-outbound
ok 'the second one changes' apply 'weight = 5'
ok '... and drains' ctl backend drain mail "$ADDR:26" --force
lab_kill fra-2 edged KILL
lab_start fra-2 edged
ok 'after a restart, the first one asks again' soon ctl backend set mail "$ADDR:25" --outbound
ok '... and the second one has kept its block' soon blocks_are '64512-65535 63488-64511'
ok 'a service takes a whole block' ctl service add game --vip $VIP --port udp/64500-65535
ok '... so only that block moves' soon blocks_are '62464-63487 63488-64511'
ok 'the maps of the edge match its records' soon lab_ctl fra-1 verify
ok 'the service moves to a VIP that no edge offers' ctl service set mail --vip 192.0.2.25
ok '... which is a problem' soon reports '*no edge offers the vip 192.0.2.25*'
tap_end
