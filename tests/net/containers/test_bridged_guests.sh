#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Virtual machines on the very bridge by which their host is connected, as hypervisors with one card have them: they send past the
# host's own stack, and yet no answer leaves with a guest's address.
# Long: a special host setup
#
#   c ── router ── fra-1, an edge
#          ├────── br0 of fra-2, an edge ── guest
#          └────── br0 of fra-3, none    ── guest
. tests/net/net.sh

VIP=198.51.100.53 V6=2001:db8:100::53
lab_up
lab_region fra
for n in fra-1 fra-2 fra-3; do lab_node $n fra; done
lab_client c fra
bridge() { # NODE: eth0 becomes a port of br0, beside the guest's
	local node=$1 i=${LAB_NODE_IDX[$1]}
	lab_in "$node" ip addr flush dev eth0
	lab_in "$node" ip link add br0 type bridge
	lab_in "$node" ip link set eth0 master br0
	lab_in "$node" ip link set br0 up
	lab_addr "$node" br0 "10.1.$i.2/24" "fd00:1:$i::2/64"
	lab_in "$node" ip route replace default via "10.1.$i.1"
	lab_in "$node" ip -6 route replace default via "fd00:1:$i::1"
	lab_add_space "$node-vm"
	lab_link "$node" vm0 "$node-vm" eth0
	lab_in "$node" ip link set vm0 master br0
	lab_addr "$node-vm" eth0 "10.1.$i.9/24" "fd00:1:$i::9/64"
	lab_in "$node-vm" ip route add default via "10.1.$i.1"
	lab_in "$node-vm" ip -6 route add default via "fd00:1:$i::1"
	LAB_UPLINK[$node]=br0
}
bridge fra-2
bridge fra-3
LAB_PUBLIC[fra-2]=br0 LAB_PUBLIC[fra-3]=none
lab_mesh
for n in fra-2 fra-3; do lab_dns $n-vm $n-vm 5353 "10.1.${LAB_NODE_IDX[$n]}.9" "fd00:1:${LAB_NODE_IDX[$n]}::9"; done
lab_start_all

declare_all() {
	lab_ctl fra-1 service add dns --vip $VIP --vip $V6 --port udp/53 --port tcp/53 || return 1
	for n in fra-2 fra-3; do
		lab_wait "the service at $n" 10 lab_ctl $n route show dns || return 1
		lab_ctl $n backend add dns "10.1.${LAB_NODE_IDX[$n]}.9:5353" --check tcp:interval=200ms &&
			lab_ctl $n backend add dns "[fd00:1:${LAB_NODE_IDX[$n]}::9]:5353" --check tcp:interval=200ms || return 1
	done
	lab_wait 'four healthy backends' 20 passing fra-1 4
}
ok 'a guest behind each bridge' declare_all
refused() { like "$(lab_ctl fra-3 backend add dns "$1:5353" 2>&1)" '*is not on this node*default gateway*'; }
ok 'an IPv4 host behind the gateway is no backend' refused "$(lab_client4 fra)"
ok 'an IPv6 host behind the gateway is no backend' refused "[$(lab_client6 fra)]"

by() { # EDGE: the client's packets come in there
	lab_in r-fra ip route replace $VIP/32 via "$(lab_addr4 "$1")" && lab_in r-fra ip -6 route replace $V6/128 via "$(lab_addr6 "$1")"
}
both() { # VIP [OPTION...]: each of 24 questions is answered, by one guest or the other
	local answers one
	answers=$(for _ in $(seq 24); do
		one=$(dns c "$1" 53 "${@:2}")
		echo "$one"
		like "$one" 'fra-?-vm' >/dev/null || break
	done | sort -u | paste -sd' ')
	is "$answers" 'fra-2-vm fra-3-vm'
}
for edge in fra-1 fra-2; do
	by $edge
	for vip in $VIP $V6; do
		ok "by $edge: $vip, UDP" lab_wait 'answers of both' 10 both $vip
		ok "by $edge: $vip, TCP" both $vip +tcp
	done
done
ok 'a guest that is asked itself answers itself' is "$(dns c "10.1.${LAB_NODE_IDX[fra-3]}.9" 5353)" fra-3-vm
quiet() { ! grep -h 'programs_lost\|attach_failed' "$LAB_DIR"/fra-*/edgefwd.log; }
ok 'and programs stay where they are' quiet
tap_end
