#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# After a failback, each new UDP flow visits nyc until nyc lists its flows. The path fails in that time, and no datagram is lost.
# The client never repeats a datagram, and the server reports the address that it sees.
LAB_TIMERS=real
. tests/net/net.sh
. tests/lab/paths.sh
VIPS=(198.51.100.1 2001:db8:100::1)
lab_up
for region in ams nyc; do lab_region $region; done
lab_client c ams
for node in ams-1 ams-2 nyc-1; do lab_node $node ${node%-*}; done
LAB_PUBLIC[ams-2]=none
lab_distances
lab_mesh
lab_start_all
lab_ctl ams-1 service add game --vip "${VIPS[0]}" --vip "${VIPS[1]}" --port udp/7000 >/dev/null

add_backends() { # NODE
	lab_app "echo-$1" "$1" python3 tests/net/regions/datagrams.py serve "$1"
	soon is_listening "$1"
	for address in "$(lab_addr4 "$1")" "[$(lab_addr6 "$1")]"; do soon lab_ctl "$1" backend add game "$address:7000"; done
}
is_listening() { lab_in "$1" ss -Hlun 'sport = 7000' | grep -q .; } # NODE
visits_nyc() { like "$(lab_ctl ams-1 trace udp 192.0.2.1:1 "${VIPS[0]}:7000")" '*nyc-1*'; }
has_tunnel() { lab_in "$1" wg show all latest-handshakes | grep -F "${LAB_WG_PUB[$2]}" | grep -qv '\s0$'; } # NODE OTHER
has_no_relay() { lab_ctl "$1" --json node list | jq -e 'all(.nodes[]; (.relay // "") == "")'; } # NODE
has_resent() { grep -q 'datagrams_resent count=[1-9]' "$LAB_DIR/$1/edged.log"; } # NODE
ask_during() { # NAME SPACE ADDRESS...: asks until the file `stop` exists
	lab_in "$2" python3 -u tests/net/regions/datagrams.py ask "$LAB_DIR/stop" "${@:3}" >"$LAB_DIR/$1" 2>&1 &
	soon grep -q started "$LAB_DIR/$1"
}
result_is() { soon grep -q lost "$LAB_DIR/$1" && is "$(tail -n 1 "$LAB_DIR/$1")" "$2"; } # NAME TEXT

add_backends nyc-1
for node in "${LAB_NODES[@]}"; do soon passing "$node" 2; done
# A new mesh lists its backends before it has filled its maps.
serves_in_nyc() { like "$(udp_whoami c "$1" 7000)" 'nyc-1 *'; } # VIP
for node in "${LAB_NODES[@]}"; do soon grep -q 'agent ready' "$LAB_DIR/$node/edged.log"; done
for vip in "${VIPS[@]}"; do ok "nyc serves $vip" soon serves_in_nyc "$vip"; done
# A first handshake can take 5 s. The tunnels must have settled before edged is killed, because its maps then stay as they are.
for node in ams-1 ams-2; do soon has_tunnel nyc-1 $node && soon has_tunnel $node nyc-1; done
for node in "${LAB_NODES[@]}"; do soon lab_uses_all "$node" && soon has_no_relay "$node"; done
lab_in c sysctl -qw net.ipv4.ip_local_port_range='10000 30000' # A reused port would find its flow in nyc.
lab_kill nyc-1 edged KILL # Its kernel keeps forwarding, but nothing lists its flows.
for node in ams-1 ams-2; do add_backends $node; done
for node in ams-1 ams-2; do soon passing $node 6; done
ask_during client c "${VIPS[@]}"
ask_during control c "$(lab_addr4 ams-2)"
ok 'after the failback, new flows visit nyc' soon visits_nyc
lab_separate ams nyc
ok 'after a cut, the worker on the edge resends their datagrams' soon has_resent ams-1
ok '... and so does the other worker' soon has_resent ams-2
touch "$LAB_DIR/stop"
ok 'each datagram arrives once, intact and with its source' result_is client '0 lost, 0 wrong, served by ams-1 ams-2'
ok 'control: the same holds without the VIP' result_is control '0 lost, 0 wrong, served by ams-2'
grep -h slowest "$LAB_DIR/client"
tap_end
