#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# A container's network has a smaller MTU than its clients' networks. Its worker fragments or refuses a large packet, as a router does.
. tests/net/net.sh
VIP=198.51.100.1 VIP6=2001:db8:100::1
lab_up
lab_region fra
for node in e w; do lab_node $node fra && lab_container $node; done
lab_client c fra
lab_mesh
LAB_PUBLIC[w]=none
for node in e w; do
	lab_in $node ip link set box0 mtu 1300
	lab_in $node-box ip link set eth0 mtu 1300
	lab_echo $node $node-box 7000
done
lab_start_all

publish() { # NODE PORT
	lab_ctl "$1" service add "$1" --vip $VIP --vip $VIP6 --port "udp/$2" &&
		lab_ctl "$1" backend add "$1" 10.88.1.2:7000 && lab_ctl "$1" backend add "$1" '[fd88:1::2]:7000'
} >/dev/null
echoes() { is "$(head -c "$4" /dev/zero | udp_ask "$1" "$2" "$3" | wc -c)" "$4"; } # SPACE VIP PORT BYTES
knows_mtu() { like "$(lab_in c ip route get "$1")" '* mtu 1300*'; }
forget_mtu() { lab_in c ip route flush cache && lab_in c ip -6 route flush cache; }

publish e 81 && publish w 82 && soon passing e 4
for place in 'on the edge:81' 'on a worker:82'; do
	port=${place#*:}
	forget_mtu
	ok "control: a small datagram reaches a container ${place%:*}" soon echoes c $VIP "$port" 1200
	ok '... and so do large IPv4 fragments' echoes c $VIP "$port" 4000
	ok "... also from the edge's own programs" echoes e $VIP "$port" 4000
	for vip in $VIP $VIP6; do
		# Linux ignores an ICMP error for a closed socket, so the client waits for the error.
		head -c 1320 /dev/zero | udp_ask c "$vip" "$port" >/dev/null 2>&1
		ok "... a client of $vip learns the MTU" soon knows_mtu "$vip"
		ok '... and its next datagram arrives' echoes c "$vip" "$port" 1320
	done
done
tap_end
