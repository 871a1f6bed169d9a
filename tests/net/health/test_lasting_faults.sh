#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# A container that cannot reach its clients still answers a probe from the VIP. That answer must not end its fault.
. tests/net/net.sh
lab_up
lab_region fra
for n in 1 2; do lab_node fra-$n fra; done
lab_client c fra
lab_container fra-2
lab_mesh
VIP=198.51.100.1 CLIENT=$(lab_client4 fra) BOX=10.88.1.2 W1=$(lab_addr4 fra-1) W2=$(lab_addr4 fra-2)
for port in 80 81; do
	lab_web host.$port fra-1 $port 0.0.0.0
	lab_web box.$port fra-2-box $port 0.0.0.0
done
# The worker cannot see the socket of a published port.
lab_in fra-2 sysctl -qw net.ipv4.ip_forward=1
lab_in fra-2 nft -f - <<-RULES
	table ip nat { chain prerouting { type nat hook prerouting priority dstnat; tcp dport 8081 dnat to $BOX:81; }; }
RULES
lab_start_all

lab_ctl fra-2 service add heir --vip $VIP --port tcp/80 >/dev/null
lab_ctl fra-2 service add hidden --vip $VIP --port tcp/81 >/dev/null
lab_ctl fra-2 backend add heir $BOX:80 --check none --standby >/dev/null
lab_ctl fra-2 backend add hidden "$W2:8081" --check none >/dev/null
lab_wait 'the service' 10 lab_ctl fra-1 route show hidden
lab_ctl fra-1 backend add heir "$W1:80" --check none >/dev/null
lab_ctl fra-1 backend add hidden "$W1:81" --check none --standby >/dev/null
lab_wait 'all backends' 20 passing fra-1 4
lab_ctl fra-1 wait --converged >/dev/null
for port in 80 81; do
	ok "control: port $port is served" lab_wait 'an answer' 10 lab_in c curl -sf -m 2 "http://$VIP:$port/?[1-20]" -H 'Connection: close'
done

has_logged() { grep "$1 backend=$2/" "$LAB_DIR/fra-2/edged.log"; } # EVENT SERVICE
lab_in fra-2-box sh -c "ip link add vpn type veth && ip link set vpn up arp off && ip route add $CLIENT dev vpn"
lab_app clients c sh -c "while sleep 0.2; do for port in 80 81; do curl -s -m 2 http://$VIP:\$port/ & done; done"
ok 'the published port gets a fault' lab_wait 'it' 30 has_logged backend_path_blocked hidden

# The container repeats its answer after 1 s.
edged=$(<"$LAB_DIR/fra-2/edged.pid")
for _ in 1 2 3 4 5; do
	kill -STOP "$edged" && sleep 1.3
	kill -CONT "$edged" && sleep 0.4
done
ok '... which outlasts pauses of edged' is "$(has_logged backend_path_open hidden)" ''

# Only the failed sibling has served a client, and can name it.
lab_in fra-1 nft 'add table ip wall; add chain ip wall input { type filter hook input priority 0; }; add rule ip wall input tcp dport 80 drop'
ok 'the heir gets a fault' lab_wait 'it' 30 has_logged backend_path_blocked heir
lab_ctl fra-1 backend rm "heir/$W1:80" --force >/dev/null
sleep 3
ok '... which outlasts its sibling' is "$(has_logged backend_path_open heir)" ''

lab_in fra-2-box ip link del vpn
for service in heir hidden; do
	ok "control: the repair ends the fault of $service" lab_wait 'it' 30 has_logged backend_path_open $service
done
tap_end
