#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# WireGuard that edgefwd manages, where nodes leave and come back: restarts, a reboot, a wrong key and the right one. By hand
# the first node has a peer for each other one, they have one for it, and a route to it; the rest is the product's work.
# Long: a scenario of many restarts
. tests/net/net.sh

LAB_WG=managed
lab_up
lab_region fra
for n in fra-1 fra-2 fra-3; do lab_node $n fra; done
FIRST=$(lab_mesh4 fra-1)
# What an operator sets: no more than leads to the first node.
by_hand() {
	local dev=${LAB_WG_DEV[$1]}
	lab_in "$1" ip route del 10.77.0.0/16 dev "$dev" 2>/dev/null
	lab_in "$1" ip -6 route del fd77::/64 dev "$dev" 2>/dev/null
	if [ "$1" = fra-1 ]; then
		lab_in fra-1 ip route add "$(lab_mesh4 fra-2)" dev "$dev" && lab_in fra-1 ip route add "$(lab_mesh4 fra-3)" dev "$dev"
	else
		lab_peer "$1" fra-1 && lab_in "$1" ip route add "$FIRST" dev "$dev"
	fi
}
for n in fra-1 fra-2 fra-3; do by_hand $n; done
lab_peer fra-1 fra-2
lab_peer fra-1 fra-3

peer() { lab_in "$1" wg show "${LAB_WG_DEV[$1]}" allowed-ips | grep "^$2"; }
has_peer() { peer "$1" "${LAB_WG_PUB[$2]}"; }
route_of() { lab_in "$1" ip -o route get "$2" | grep -o 'dev [^ ]*'; }
pings() { lab_in "$1" ping -c 1 -W 1 "$2"; }
all_see() { lab_sees fra-1 3 && lab_sees fra-2 3 && lab_sees fra-3 3; }
tunnel() { pings fra-2 "$(lab_mesh4 fra-3)" && pings fra-3 "$(lab_mesh4 fra-2)" && pings fra-2 "$(lab_mesh6 fra-3)" && pings fra-3 "$(lab_mesh6 fra-2)"; }

ok 'three nodes find each other' lab_start_all
ok 'the tunnel that nobody made works, both families' lab_wait 'pings' 20 tunnel
ok 'all mesh addresses are allowed' like "$(has_peer fra-2 fra-3)" "*$(lab_mesh4 fra-3)/32*$(lab_mesh6 fra-3)/128*"
ok 'the route to a mesh address is through the device' is "$(route_of fra-2 "$(lab_mesh4 fra-3)")" "dev ${LAB_WG_DEV[fra-2]}"

# An operator's own network behind the third node.
allow_more() {
	lab_in fra-2 wg set "${LAB_WG_DEV[fra-2]}" peer "${LAB_WG_PUB[fra-3]}" allowed-ips "$(lab_mesh4 fra-3)/32,$(lab_mesh6 fra-3)/128,192.168.4.0/24"
}
ok 'more is allowed by hand' allow_more

restart() {
	lab_kill fra-3 edged TERM && lab_wait 'it to have left' 20 lab_state fra-2 fra-3 left || return 1
	has_peer fra-2 fra-3 >/dev/null || return 1
	lab_start fra-3 edged
	lab_wait 'all to see each other' 30 all_see
}
ok 'edged ends and starts: its node is heard again' restart
ok 'and the tunnel works' lab_wait 'pings' 20 tunnel
ok 'what was allowed by hand stays' like "$(has_peer fra-2 fra-3)" '*192.168.4.0/24*'

# The device goes with all that it knew; afterwards it has what a boot brings: its key, its address, the first peer.
reboot() {
	local p
	lab_kill fra-3 edged TERM && lab_kill fra-3 edgefwd TERM || return 1
	for p in $(lab_in fra-3 wg show "${LAB_WG_DEV[fra-3]}" peers); do lab_in fra-3 wg set "${LAB_WG_DEV[fra-3]}" peer "$p" remove; done
	lab_in fra-3 ip link set "${LAB_WG_DEV[fra-3]}" down
	lab_wait 'it to have left' 20 lab_state fra-2 fra-3 left || return 1
	lab_in fra-3 ip link set "${LAB_WG_DEV[fra-3]}" up
	lab_addr fra-3 "${LAB_WG_DEV[fra-3]}" "$(lab_mesh6 fra-3)/128"
	by_hand fra-3
	start_node fra-3
}
start_node() {
	lab_start "$1" edgefwd
	lab_wait_edgefwd "$1" || return 1
	lab_start "$1" edged
	lab_wait 'all to see each other' 30 all_see
}
ok 'a node reboots: it is heard again' reboot
ok 'and the tunnel works again' lab_wait 'pings' 20 tunnel

# Whoever restarts the network takes the routes along, and with another device the peers.
down_and_up() {
	lab_in fra-2 ip link set "${LAB_WG_DEV[fra-2]}" down && lab_in fra-2 ip link set "${LAB_WG_DEV[fra-2]}" up || return 1
	lab_addr fra-2 "${LAB_WG_DEV[fra-2]}" "$(lab_mesh6 fra-2)/128"
	lab_wait 'pings' 20 tunnel
}
ok 'the device goes down and up: the tunnel that nobody made works' down_and_up

# The third node says another key than its device has. The first one, whose peer for it was made by hand, goes on hearing it.
RIGHT=${LAB_WG_PUB[fra-3]}
say_key() {
	LAB_WG_PUB[fra-3]=$1
	lab_conf fra-3
	lab_kill fra-3 edged TERM && lab_start fra-3 edged && lab_wait "fra-2 to have the peer $1" 30 peer fra-2 "$1"
}
ok 'a wrong key is believed' say_key "$(wg genkey | wg pubkey)"
named() { lab_ctl fra-1 status | grep -q 'set by hand'; }
ok 'the first node names it' lab_wait 'a problem' 20 named
ok 'the right one takes its place' say_key "$RIGHT"
ok 'and the tunnel works once more' lab_wait 'pings' 30 tunnel
not_named() { ! named; }
ok 'nothing is named' lab_wait 'no problem' 20 not_named

gone() { ! has_peer fra-2 fra-3 && ! lab_in fra-2 ip route show "$(lab_mesh4 fra-3)" | grep .; }
remove() {
	lab_kill fra-3 edged TERM && lab_wait 'it to have left' 20 lab_state fra-2 fra-3 left && soon lab_state fra-1 fra-3 left &&
		lab_ctl fra-1 node rm fra-3 && lab_wait 'the peer to go' 20 gone
}
ok 'a node is removed, and with it its peer and route' remove
ok 'the peer that was made by hand stays' has_peer fra-1 fra-3
tap_end
