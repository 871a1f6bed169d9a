#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Long: it scans the lab after each way of publishing, and stops the daemons.
# Publishing opens only the service's own addresses and ports. The scans come from the internet, a neighbour, a container and both
# nodes. They cover all addresses of the nodes, and every port that has a socket or a service anywhere in the lab. A last scan
# from the internet tries all 65,535 ports of the nodes' public addresses and of the outbound VIP.
. tests/net/net.sh
. tests/lab/outbound.sh

lab_up
lab_region fra
for node in e w; do lab_node $node fra; done
lab_client c fra
lab_container w
lab_mesh
SHARED="$(lab_addr4 e) $(lab_addr6 e)" OWN='198.51.100.1 2001:db8:100::1' W=$(lab_addr4 w)
LAB_EXTRA[e]=$'[edge]\n'"share = ${SHARED% *}"$'\n'"share = ${SHARED#* }"$'\n'
LAB_PUBLIC[w]=none
lab_in w sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1
# wg-quick and multi-WAN routers overwrite marks in this way.
lab_in w nft 'table inet lab { chain out { type nat hook postrouting priority srcnat; iifname "br*" masquerade; }
	chain in { type filter hook prerouting priority mangle; meta mark set ct mark; }; }'
lab_app host w "$OUT/lab/flows" serve 7000 host
in_group unit lab_app sender w "$OUT/lab/flows" serve 7001 sender
lab_app box w-box "$OUT/lab/flows" serve 7000 box
for node in e w; do
	lab_app "private-$node" $node python3 tests/lab/scan.py serve 8080 8081
	lab_app "relay-$node" $node setpriv --reuid nobody --regid nogroup --clear-groups --inh-caps +net_bind_service \
		--ambient-caps +net_bind_service "$OUT/edgeproxy" "$LAB_DIR/$node/edgeproxy.sock"
done
lab_start_all

SCANNERS='c r-fra w-box e w'
ADDRESSES="$OWN 198.51.100.2 $(for node in e w; do lab_in $node ip -j addr; done | jq -r '.[].addr_info[] | select(.scope == "global").local')"
ports() {
	seq 80 92
	for space in e w w-box; do lab_in $space ss -Htuln; done | awk '{ sub(/.*:/, "", $5); print $5 }'
}
scan() { python3 tests/lab/scan.py scan "$(lab_space '')" "$SCANNERS" "$ADDRESSES" "$(ports | sort -u)" "$1"; } # SECONDS
# A burst can lose packets, and a new service takes a moment to spread. So the expected ports may show in different scans.
has_seen_expected() {
	scan 0.3 >>"$LAB_DIR/seen"
	! grep -vxFf "$LAB_DIR/seen" "$LAB_DIR/expected"
}
only_expected_are_new() {
	: >"$LAB_DIR/seen"
	lab_wait 'the expected ports' 20 has_seen_expected && ! grep -vxF -f "$LAB_DIR/before" -f "$LAB_DIR/expected" "$LAB_DIR/seen"
}
expect() { # ADDRESSES PORT...
	local space address port
	for space in $SCANNERS; do for address in $1; do for port in "${@:2}"; do
		printf '%s\n' "$space "{tcp,udp}" $address $port"
	done; done; done >>"$LAB_DIR/expected"
}
publishes() { # NODE NAME VIPS PORTS TARGET-PORT OPTION...
	local vips=(--vip shared --vip shared6)
	[ "$3" = "$SHARED" ] || vips=(--vip "${OWN% *}" --vip "${OWN#* }")
	lab_in "$1" "$OUT/edgectl" --socket "$LAB_DIR/$1/edged.sock" publish "$2" {tcp,udp}"/$4:$5" "${vips[@]}" "${@:6}" || return 1
	expect "$3" "${4%-*}" "${4#*-}" # a range has two ports
	only_expected_are_new
}
adds() { # NAME VIP PORT ADDRESS OPTION...
	lab_ctl w service add "$1" --vip "$2" --port "tcp/$3" --port "udp/$3" && lab_ctl w backend add "$1" "${@:4}" || return 1
	expect "$2" "$3"
	only_expected_are_new
}
gets() { is "$(lab_in "$1" socat -T 3 -u "TCP:$2,connect-timeout=${4:-10}" - 2>/dev/null)" "$3"; } # SPACE ADDRESS:PORT TEXT [SECONDS]
passes_for_others() { like "$(lab_ctl e --json backend list mesh | jq -r '.backends[] | "\(.health) \(.cause)"')" 'passing others'; }

for node in e w; do soon gets $node 127.0.0.1:8081 private; done
for seconds in 0.3 0.3 1.5; do scan $seconds; done | sort -u >"$LAB_DIR/before"
ok 'control: the scan finds a program that listens on all addresses' is "$(grep -c "^c ... $W 7000" "$LAB_DIR/before")" 2
ok 'a program of the host opens only its VIP' publishes w host "$OWN" 80 7000
ok '... or its port of a shared address' publishes w host2 "$SHARED" 81 7000
ok 'a container opens only its VIP' adds box "${OWN% *}" 82 10.88.1.2:7000
ok 'an outbound backend opens only its VIP' adds out 198.51.100.2 83 "$W:7001" --cgroup "$(group_dir unit)" --outbound
ok 'a proxied backend opens only its VIP' publishes w relayed "$OWN" 84 8080 --proxy 127.0.0.1
ok '... or its range of a shared address' publishes w range "$SHARED" 90-91 8080 --proxy 127.0.0.1
ok '... also on the edge itself' publishes e near "$OWN" 85 8080 --proxy 127.0.0.1
ok "... and on the edge's own shared address" publishes e near2 "$SHARED" 86 8080 --proxy 127.0.0.1
ok 'a neighbour that sends the highest TTL gets no data' gets r-fra "$W:84,ttl=255" '' 1
for space in w-box w; do ok "$space imitates a health check and gets nothing" gets $space "$W:84,ttl=251,priority=5" '' 1; done
ok 'a fragmented datagram is relayed' is "$(head -c 4000 /dev/zero | udp_ask c "${OWN% *}" 84)" private

ok 'a service admits only one client' eval "lab_ctl w filter add allow $(lab_client4 fra) --service relayed && lab_ctl w service set relayed closed=on"
sed -i -E "/ 84\$/ { /^c ... ${OWN% *} /! d }" "$LAB_DIR/expected"
soon gets r-fra "${OWN% *}:84" '' 1 && soon gets w "${OWN% *}:84" '' 1
ok '... and nobody else reaches its application at any address' only_expected_are_new

ok "the relay's socket is not reported as a hidden program" is "$(lab_ctl e --json status | grep -c host_port_hidden)" 0
ok "a service on the edge's own address admits only the edge's IPv4 address" \
	eval "lab_ctl e filter add allow ${SHARED% *} --service near2 && lab_ctl e service set near2 closed=on"
sed -i -E "/ 86\$/ { /^e ... ${SHARED% *} /! d }" "$LAB_DIR/expected"
ok '... and denies its IPv6 address, even with the priority of a check' soon gets e "[${SHARED#* }]:86,priority=5" '' 1
soon gets c "${SHARED% *}:86" '' 1
ok "... so the filters hold for the edge's programs too" only_expected_are_new

ok 'a checked backend is relayed on the mesh address' adds mesh "${OWN% *}" 87 "$(lab_mesh4 w):87" --proxy 127.0.0.1:8080 --check tcp:interval=200ms
lab_kill w edged KILL
lab_kill w edgefwd KILL
ok "... and passes another node's check while its daemons are stopped" lab_wait 'a verdict' 30 passes_for_others
ok 'without the daemons, the same ports are open' only_expected_are_new
lab_in c nft 'table inet sweep { set ports { type inet_service; flags dynamic; }; chain in { type filter hook input priority 0;
	tcp flags syn,ack / syn,ack add @ports { tcp sport }; meta l4proto udp add @ports { udp sport }; }; }'
swept() { lab_in c nft -j list set inet sweep ports | jq '.nftables[1].set.elem[]'; }
ok 'all ports are tried' lab_in c python3 tests/net/services/sweep.py 198.51.100.2 "${SHARED% *}" "${SHARED#* }" "$W" "$(lab_addr6 w)"
ok "... and only the services and the host's own programs answer" is "$(swept | grep -vxE '8[136]|9[01]' | sort | xargs)" '7000 7001'
ok 'the programs are detached' lab_in w "$OUT/edgefwd" -c "$LAB_DIR/w/edge.conf" --detach
ok "... and the relay's ports stay shut" is "$(scan 0.5 | grep -vxFf "$LAB_DIR/before" | grep -v ' 8[56]$')" ''
tap_end
