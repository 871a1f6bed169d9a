#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Peers that check a headless worker's backends probe each backend's own socket: on the host or in a container, in either
# family, with several on one port. The mesh has IPv6 addresses only, as `edgectl mesh init` makes it (MESH=4: IPv4 only).
. tests/net/net.sh

LAB_MESH=${MESH:-6}
VIP=198.51.100.60 VIP6=2001:db8:100::60 BOX=10.88.1.2 BOX6=fd88:1::2
lab_up
lab_region fra
for n in fra-1 fra-2 fra-3; do lab_node $n fra; done
LAB_PUBLIC["fra-3"]=none # one of the two peers is no edge
lab_client c fra
lab_container fra-2
lab_mesh
HOST=$(lab_addr4 fra-2) HOST6=$(lab_addr6 fra-2)
listen() { lab_app "$1" "$2" socat "$3,fork,reuseaddr" EXEC:cat; } # NAME SPACE ADDRESS
lab_echo host fra-2 7001
lab_echo box fra-2-box 7001
listen wild4 fra-2 TCP4-LISTEN:7002
listen bound6 fra-2 "TCP6-LISTEN:7002,bind=[$HOST6]"
listen box6 fra-2-box "TCP6-LISTEN:7002,ipv6only=1"
# It answers only a request that names the backend's address, on a port that the service does not have.
cat >"$LAB_DIR/http.sh" <<-SH
	#!/bin/sh
	sed '/^\r\$/q' | grep -q '^Host: $HOST:7010' && printf 'HTTP/1.0 200 OK\r\n\r\n'
SH
lab_app http fra-2 socat "TCP4-LISTEN:7010,bind=$HOST,fork,reuseaddr" "EXEC:sh $LAB_DIR/http.sh"
lab_start_all

declare -A BACKEND=([host]=udp/$HOST:7001 [box]=udp/$BOX:7001 [wild4]=tcp/$HOST:7002 [bound6]="tcp/[$HOST6]:7002"
	[box6]="tcp/[$BOX6]:7002" [http]=web/$HOST:7003)
add() { lab_ctl fra-2 backend add "${BACKEND[$1]%%/*}" "${BACKEND[$1]#*/}" --check "$2"; } # NAME CHECK
has_block() { lab_ctl fra-1 --json backend list | jq -e 'any(.backends[]; .outbound_ports == "64512-65535")'; }
declare_all() {
	local udp=udp:interval=300ms,send=text:whoami
	lab_ctl fra-2 service add udp --vip $VIP --port udp/7001 &&
		lab_ctl fra-2 service add tcp --vip $VIP --vip $VIP6 --port tcp/7002 --policy hash=source &&
		lab_ctl fra-2 service add web --vip $VIP --port tcp/7003 --policy closed=on --policy return=direct &&
		add host $udp && add box $udp && add http http:interval=500ms,port=7010 || return 1
	for b in wild4 bound6 box6; do add $b tcp:interval=300ms || return 1; done
	# The first outbound block of a VIP has the ports that the peers' probes use.
	lab_ctl fra-2 backend set tcp "$HOST:7002" --outbound --unit lab-none && soon has_block || return 1
	lab_wait 'six healthy backends' 20 passing fra-1 6 && lab_wait 'its maps' 20 lab_uses_all fra-2
}
has() { # 'HEALTH CAUSE' NAME...: as the edge knows them
	local want=$1 b
	shift
	for b in "$@"; do
		is "$b: $(lab_ctl fra-1 --json backend show "fra-2/${BACKEND[$b]}" | jq -r '.backends[0]|.health+" "+.cause')" "$b: $want" ||
			return 1
	done
}
becomes() { lab_wait "$*" 15 has "$@"; }
host_answers() { is "$(for _ in $(seq 20); do udp_whoami c $VIP 7001 && echo; done | grep -c '^host')" 20; }

ok 'six backends' declare_all
lab_app_kill echo-box
ok 'the UDP container dies' becomes 'failing check' box
lab_kill fra-2 edged USR1
ok 'its edged stops: headless' lab_wait headless 10 lab_state fra-1 fra-2 headless
ok 'the peers reach every live backend' becomes 'passing others' host wild4 bound6 box6 http
ok 'the dead container stays out, although the host answers on its port' has 'failing stale' box
ok '  and the host answers all 20 queries' host_answers

lab_app_kill wild4
lab_app_kill box6
lab_app_kill http
ok 'three backends die: the peers take them out' becomes 'failing others' wild4 box6 http
ok '  and leave the others on those ports in' becomes 'passing others' host bound6
lab_echo box fra-2-box 7001
ok 'the UDP container is back: the peers put it back' becomes 'passing others' box
lab_app_kill echo-host
ok 'the UDP socket of the host dies: they take it out' becomes 'failing others' host
ok '  and leave the container in' becomes 'passing others' box
tap_end
