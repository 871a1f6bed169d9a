#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# An edge with a backend of its own loses WireGuard, but not the Ethernet. It leaves the VIP to the edge that still reaches the worker,
# whichever has the higher MAC address. It serves the clients when no other edge answers.
# Long: it waits for several failures and returns
. tests/net/net.sh
. tests/lab/ethernet.sh
LAB_TIMERS=real # the test is about takeovers

ethernet_up 'segment = lan'
ethernet_serve >/dev/null
lab_ctl fra-3 service add own --vip $VIP4 --port udp/7001 >/dev/null
for n in fra-1 fra-2; do
	lab_echo $n $n 7001
	soon lab_ctl $n route show own
	lab_ctl $n backend add own "$(lab_addr4 $n):7001" >/dev/null
done

block() { # EDGE
	lab_in "$1" nft "table inet meshless {
		chain in { type filter hook input priority 0; udp dport $LAB_WG_PORT drop; };
		chain out { type filter hook output priority 0; udp dport $LAB_WG_PORT drop; }; }"
}
answers_for() { bpftool -j map dump pinned "$LAB_DIR/bpf/$1"/flows-v*/dp_segment | jq '[.[].formatted.value.is_answering] | add // 0'; } # EDGE
has_left_it() { # EDGE
	lab_state "$1" "$(ethernet_other "$1")" dead && is "$(answers_for "$1")" 0 && ethernet_answers $VIP4 &&
		is "$(ethernet_cached $VIP4)" "$(ethernet_mac "$(ethernet_other "$1")")"
}
serves() { like "$(udp_whoami c $VIP4 7001)" "$1 *"; } # EDGE

for n in fra-1 fra-2; do
	ok 'control: the mesh is well' soon ethernet_is_well
	block $n
	ok "$n loses WireGuard, and the other edge serves the worker's clients" soon has_left_it $n
	[ $n = fra-2 ] || lab_in $n nft delete table inet meshless
done
ethernet_unplug fra-1
ok 'fra-2 takes the VIP when no other edge answers' soon serves fra-2
tap_end
