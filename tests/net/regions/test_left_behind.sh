#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# A dial and a drain send the new flows of ams to nyc. The flows that stay in ams do not pass nyc, so a cut cannot disturb them.
# Long: it waits until nyc counts as dead
. tests/net/net.sh
. tests/lab/paths.sh
VIP=198.51.100.1
CALLERS=(c ams-1 ams-2 shared)
lab_up
for region in ams nyc; do lab_region $region; done
lab_client c ams
for node in ams-1 ams-2 nyc-1; do lab_node $node ${node%-*}; done
LAB_PUBLIC[ams-2]=none
LAB_EXTRA[ams-1]=$(printf '[edge]\nshare = %s' "$(lab_addr4 ams-1)")$'\n'
lab_mesh
lab_start_all
for protocol in tcp udp; do lab_ctl ams-1 service add $protocol --vip $VIP --vip shared --port $protocol/7001 >/dev/null; done
for node in "${LAB_NODES[@]}"; do
	lab_app "flows-$node" "$node" "$OUT/lab/flows" serve 7000 "${node%-*}"
	for protocol in tcp udp; do soon lab_ctl "$node" backend add $protocol "$(lab_addr4 "$node"):7000"; done
done
for node in "${LAB_NODES[@]}"; do soon passing "$node" 6 && soon grep -q 'agent ready' "$LAB_DIR/$node/edged.log"; done

# For each line of input, the client uses all its flows and prints their regions. The large datagrams are fragmented.
cat >"$LAB_DIR/client.py" <<-'PY'
	import socket, sys
	socket.setdefaulttimeout(20)
	kinds = (socket.SOCK_STREAM, 1), (socket.SOCK_DGRAM, 1), (socket.SOCK_DGRAM, 2000)
	flows = {socket.socket(type=kind): size for kind, size in kinds * 8}
	def ask(s):
	    s.send(b"x" * flows[s] + b"\n")
	    return s.recv(99).decode().strip()
	for s in flows:
	    s.connect((sys.argv[1], 7001))
	    ask(s)
	for _ in sys.stdin:
	    print(*sorted(set(map(ask, flows))), flush=True)
PY
begin() { # NAME SPACE ADDRESS
	mkfifo "$LAB_DIR/$1".{in,out}
	lab_app "client-$1" "$2" sh -c "exec <>$LAB_DIR/$1.in 1<>$LAB_DIR/$1.out; python3 $LAB_DIR/client.py $3; yes ended"
}
stays() { echo >"$LAB_DIR/$1.in" && is "$(head -n 1 "$LAB_DIR/$1.out")" ams; } # NAME
spares_nyc() {                                                                 # NAME
	local before
	before=$(counter nyc-1 passed_on)
	stays "$1" && is "$(counter nyc-1 passed_on)" "$before"
}
serves_in() { # REGION
	for space in c ams-2; do
		is "$(udp_whoami $space $VIP 7001)" "$1" && is "$(echo x | lab_in $space socat -t 5 - TCP:$VIP:7001)" "$1" || return 1
	done
}
dial() { for protocol in tcp udp; do lab_ctl ams-1 service set $protocol "dial=ams:$1" || return 1; done; } # PERCENT

ok 'control: new flows are served in ams' soon serves_in ams
for space in c ams-1 ams-2; do begin $space $space $VIP; done
begin shared ams-1 "$(lab_addr4 ams-1)"
for name in "${CALLERS[@]}"; do ok "... and so are those of the caller $name" stays "$name"; done
ok 'a dial sends most new flows to nyc' eval 'dial 20 && soon serves_in nyc'
for name in "${CALLERS[@]}"; do ok "... but no packet of the caller $name" soon spares_nyc "$name"; done
ok 'the dial is turned back' eval 'dial 100 && soon serves_in ams'
lab_kill ams-2 edged KILL
lab_ctl ams-1 region drain ams --backends-only >/dev/null
soon eval 'is "$(udp_whoami c $VIP 7001)" nyc'
lab_ctl ams-1 backend list --wide >/dev/null # It waits in vain for ams-2, as the first query for a list does.
lab_start ams-2 edged
ok 'a drain of the backends sends new flows to nyc, although a worker was restarting' soon serves_in nyc
for name in "${CALLERS[@]}"; do ok "... but no packet of the caller $name" soon spares_nyc "$name"; done
lab_separate ams nyc
for name in "${CALLERS[@]}"; do ok "the caller $name loses nothing as a cut begins" stays "$name"; done
has_lost_nyc() { lab_ctl "$1" --json node list | jq -e '.nodes[] | select(.name == "nyc-1").state == "dead"'; } # NODE
for node in ams-1 ams-2; do soon has_lost_nyc $node; done
for name in "${CALLERS[@]}"; do ok "the caller $name loses nothing when nyc counts as dead" stays "$name"; done
tap_end
