#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# A drain moves clients to another region's edge, and the undrain moves them back. UDP sessions and clients of hash=source keep their backend.
# Long: each of four changes waits for the lists of flows
. tests/net/net.sh
VIP=198.51.100.1
lab_up
for region in ams nyc; do
	lab_region $region
	for node in $region-1 $region-2; do
		lab_node "$node" $region
		LAB_EXTRA[$node]=$'[regions]\nmode = '${MODE:-flat}$'\n'
	done
	for port in 7000 7001; do lab_app "flows-$region-$port" $region-2 "$OUT/lab/flows" serve $port $region; done
done
lab_client c ams
lab_mesh
lab_start_all
lab_ctl ams-1 service add game --vip $VIP --port udp/7000 >/dev/null
lab_ctl ams-1 service add sticky --vip $VIP --port tcp/7001 --policy hash=source >/dev/null
for node in ams-2 nyc-2; do
	soon lab_ctl $node backend add game "$(lab_addr4 $node):7000"
	soon lab_ctl $node backend add sticky "$(lab_addr4 $node):7001"
done
for node in "${LAB_NODES[@]}"; do soon passing "$node" 4; done

mkfifo "$LAB_DIR/commands" "$LAB_DIR/results"
exec 5<>"$LAB_DIR/commands" 6<>"$LAB_DIR/results"
# "begin" replaces all flows, and "ask" uses them. Both print the regions of the UDP sessions and of a new connection,
# and the port of the last session.
cat >"$LAB_DIR/client.py" <<-'PY'
	import itertools, socket, sys
	def ask(s):
	    s.send(b"x\n")
	    return s.recv(99).decode().strip()
	def connect(kind, port):
	    s = socket.socket(type=kind)
	    s.settimeout(20)
	    s.bind(("", next(ports)))
	    s.connect((sys.argv[1], port))
	    ask(s)
	    return s
	connections, ports = [], itertools.count(10000)
	for command in sys.stdin:
	    if command == "begin\n":
	        while connections:
	            with connections.pop() as s:
	                s.shutdown(socket.SHUT_WR)
	                s.recv(1)
	        sessions = [connect(socket.SOCK_DGRAM, 7000) for _ in range(20)]
	    connections.append(connect(socket.SOCK_STREAM, 7001))
	    print(*sorted({ask(s) for s in sessions}), "/", ask(connections[-1]), sessions[-1].getsockname()[1], flush=True)
PY
lab_app traffic c sh -c "python3 $LAB_DIR/client.py $VIP <&5 >&6; yes ended >&6"

gives() { # COMMAND RESULT
	local got
	echo "$1" >&5 && read -r got <&6 && echo "${got##* }" >"$LAB_DIR/port" && is "${got% *}" "$2"
}
lead_to() { lab_in "$1" ip route replace $VIP via "$(lab_in "$1" ip -j route get "$2" | jq -r '.[0] | .gateway // .dst')"; } # ROUTER ADDRESS
has_metric() { like "$(lab_in ams-1 ip route show $VIP proto 237)" "*metric $1*"; }
seeks() { # EDGE
	local client
	client=$(lab_client4 ams):$(<"$LAB_DIR/port")
	like "$(lab_ctl "$1" trace udp "$client" $VIP:7000)" '*other workers may have*' && like "$(lab_ctl "$1" trace tcp "$client" $VIP:7001)" '*other workers may have*'
}
# The routers follow the edge's route, as BGP would.
follow() { # METRIC EDGE
	soon has_metric "$1" && for router in r-nyc core r-ams; do lead_to $router "$(lab_addr4 "$2")"; done
}

follow 100 ams-1
for option in --edge-only ''; do
	ok 'control: new flows are served in ams' soon gives begin 'ams / ams'
	lab_ctl ams-1 region drain ams $option >/dev/null
	ok "nyc's edge learns where the flows are" soon seeks nyc-1
	follow 2000 nyc-1
	ok "after a drain ${option:-of both roles}, the sessions and the client stay in ams" gives ask 'ams / ams'
	ok 'control: new flows are served in nyc' soon gives begin 'nyc / nyc'
	lab_ctl ams-1 region undrain ams >/dev/null
	ok "ams's edge learns where those are" soon seeks ams-1
	follow 100 ams-1
	ok '... and they stay there after the undrain' gives ask 'nyc / nyc'
done
tap_end
