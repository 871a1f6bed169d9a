#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The end of a drain, with nginx: flow counts on every node, `drain --wait`, and the expiry of a backend's drain.
# fra-1 is the client's edge and fra-2 has the backends that are drained. nyc-1 knows fra only by its summary.
. tests/net/net.sh

lab_up
lab_region fra
lab_region nyc
lab_node fra-1 fra
lab_node fra-2 fra
lab_node nyc-1 nyc
lab_client c fra
lab_mesh
for n in "${LAB_NODES[@]}"; do LAB_EXTRA[$n]=$'[regions]\nmode = summaries\n'; done
VIP=198.51.100.1 VIP6=2001:db8:100::1 W=$(lab_addr4 fra-2) W6="[$(lab_addr6 fra-2)]"
WEB=fra-2/web/$W:80 WEB6=fra-2/web/$W6:80 LOG=fra-2/log/$W:514
lab_web fra-2 fra-2 80 "$W" "$W6"
lab_web fra-1 fra-1 80 "$(lab_addr4 fra-1)"
lab_app log fra-2 socat -u UDP-RECV:514 /dev/null
for n in "${LAB_NODES[@]}"; do
	lab_conf "$n"
	lab_start "$n" edgefwd
done
for n in "${LAB_NODES[@]}"; do
	lab_wait_edgefwd "$n" || exit 1
	lab_start "$n" edged
done
lab_wait 'edged' 30 lab_ctl fra-2 service add web --vip $VIP --vip $VIP6 --port tcp/80
lab_ctl fra-2 service add log --vip $VIP --port udp/514 --policy udp_idle=2 >/dev/null
for b in "web $W:80" "web $W6:80" "log $W:514"; do
	# shellcheck disable=SC2086 # service and address are two words
	lab_ctl fra-2 backend add $b >/dev/null
done
answers() { like "$(web c "$1" /)" "$2 *"; } # HOST NODE
lab_wait 'the service' 30 answers $VIP fra-2
lab_wait 'its IPv6 VIP' 30 answers "[$VIP6]" fra-2
lab_wait 'the summary' 30 lab_ctl nyc-1 backend show "$LOG"

flows() { is "$(lab_ctl "$1" --json backend show "$2" | jq '.backends[0].flows')" "$3"; } # NODE SPEC COUNT
monitor() { lab_in "$1" curl -sf -m 10 "http://127.0.0.1:7947/$2"; }                      # NODE PAGE
metric() { is "$(monitor fra-1 metrics | grep -F "edge_backend_flows{service=\"web\",node=\"fra-2\",address=\"$W:80\"}" | cut -d' ' -f2)" "$1"; }
page() { is "$(monitor nyc-1 status.json | jq --arg s "$WEB" '.backends[]|select(.spec==$s)|.flows')" "$1"; }
# EXIT_CODE PATTERN NODE ARGS...
ends() {
	local said
	said=$(lab_ctl "${@:3}" 2>&1 </dev/null)
	is $? "$1" && like "$said" "$2"
}
# NAME HOST: a connection that has had one reply and stays silent; its client never closes it.
idle() {
	# shellcheck disable=SC2016 # the inner shell expands it
	lab_app "$1" c bash -c 'exec 3<>"/dev/tcp/$0/80"; printf "GET / HTTP/1.1\r\nHost: x\r\n\r\n" >&3; exec sleep 600' "$2"
}

ok 'requests that are over do not count' lab_wait 'no flow' 10 flows fra-1 "$WEB" 0
idle idle4 $VIP
idle idle6 $VIP6
idle direct "$W"
for i in 1 2; do lab_app "download$i" c curl -s -o "$LAB_DIR/download$i" "http://$VIP/slow"; done
ok "the backend's node counts two downloads and an idle connection" lab_wait 'three flows' 10 flows fra-2 "$WEB" 3
ok '... and so does another node' flows fra-1 "$WEB" 3
ok '... and a node of another region' flows nyc-1 "$WEB" 3
ok '... each for its backend' flows fra-1 "$WEB6" 1
ok 'backend show' ends 0 '*flows     3 (3 TCP, 0 UDP)*' fra-1 backend show "$WEB"
ok 'backend list --wide' is "$(lab_ctl fra-1 backend list --wide | grep -F "$WEB" | grep -cE ' 100 +3 ')" 1
ok 'the metric' lab_wait 'it' 10 metric 3
ok 'the status page' lab_wait 'it' 10 page 3

lab_ctl fra-1 backend add web "$(lab_addr4 fra-1):80" >/dev/null
ok 'a wait that times out says what is left' \
	ends 1 '*timed out (--wait=1s)*open flows: 3 (3 TCP, 0 UDP)' fra-1 backend drain "$WEB" --wait=1s
ok '... and new connections go elsewhere' answers $VIP fra-1
(
	lab_ctl nyc-1 --json backend drain "$WEB" --wait=60 >"$LAB_DIR/wait.json" 2>&1
	echo $? >"$LAB_DIR/wait.exit"
) </dev/null &
lab_app_kill download1
lab_app_kill download2
ok 'connections that end are not counted' lab_wait 'one flow' 10 flows fra-1 "$WEB" 1
ok '... and the idle one holds the wait' test ! -e "$LAB_DIR/wait.exit"
kill -QUIT "$(cat "$LAB_DIR/web-fra-2/pid")"
ok 'nginx closes it, and the wait ends although the client never does' lab_wait 'the end' 20 test -s "$LAB_DIR/wait.exit"
ok '... with success' is "$(cat "$LAB_DIR/wait.exit") $(jq -c '[.is_done, .flows, .edges]' "$LAB_DIR/wait.json")" '0 [true,0,[]]'

lab_app sender c bash -c "exec 3>/dev/udp/$VIP/514; while echo line >&3; do sleep 0.2; done"
ok 'a one-way UDP flow counts' lab_wait 'it' 10 flows fra-1 "$LOG" 1
ok 'node drain warns, and waits for it' ends 1 '*left for log (IPv4)*open flows: 1 (0 TCP, 1 UDP)*' fra-1 node drain fra-2 --wait=300ms
lab_app_kill sender
ok '... until it has been silent for udp_idle' ends 0 '*no flow is left' fra-1 node drain fra-2 --force --wait=20s
lab_ctl fra-1 node undrain fra-2 >/dev/null
ok 'region drain waits for all nodes of the region' ends 0 '*no flow is left' fra-1 region drain fra --wait=20s
lab_ctl fra-1 region undrain fra >/dev/null
ok '... but not for a region that is known only by its summary' ends 1 '*run the command in that region' nyc-1 region drain fra --wait=1s

usable() { is "$(lab_ctl fra-1 --json backend show "$1" | jq '.backends[0].is_usable')" "$2"; } # SPEC BOOL
lab_wait 'the undrain' 10 usable "$LOG" true
lab_ctl fra-2 backend drain "$LOG" --force >/dev/null
lab_wait 'the drain' 10 usable "$LOG" false
ok "another node gives a backend's own drain an expiry" ends 0 '*until the drain expires' fra-1 backend drain "$LOG" --force --seconds 2
ok '... and the backend serves again by itself' lab_wait 'the expiry' 15 usable "$LOG" true

lab_kill fra-2 edged USR1
lab_wait 'a headless node' 20 lab_state fra-1 fra-2 headless
ok "a headless node's count is unknown" flows fra-1 "$WEB" null
ok '... in words' ends 0 '*flows     unknown*' fra-1 backend show "$WEB"
ok '... and has no sample' metric ''
ok '... and no wait succeeds' \
	ends 1 '*unknown, because node fra-2 is headless*edge fra-2 may still send new flows: it is headless' \
	fra-1 backend drain "$WEB" --wait=300ms
tap_end
