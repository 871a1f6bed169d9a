#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# --node and --all: one node reads the others, across regions with summaries. The control is the same command on the node itself.
. tests/net/net.sh
. tests/lab/paths.sh

VIP=198.51.100.70
lab_up
for region in ams nyc; do
	lab_region $region
	for node in $region-1 $region-2; do
		lab_node "$node" $region
		LAB_EXTRA[$node]=$'[regions]\nmode = summaries\n[node]\nread_group = daemon\n'
	done
	lab_client c-$region $region
done
lab_mesh
lab_echo nyc-2 nyc-2 7000
lab_start_all
BACKEND=$(lab_addr4 nyc-2):7000
install -m 755 "$OUT/edgectl" "$LAB_DIR/edgectl"

run() { "$@" 2>&1; echo "exit $?"; }
ams() { lab_ctl ams-1 "$@"; }
reader() { setpriv --reuid 4242 --regid 4242 --groups daemon "$LAB_DIR/edgectl" --socket "$LAB_DIR/ams-1/edged.sock" "$@"; }
answers() { like "$(udp_whoami "$1" $VIP 7000)" 'nyc-2*'; } # CLIENT
same_as_there() { is "$(run ams "${@:2}" --node "$1")" "$(run lab_ctl "$@")"; } # NODE COMMAND...

ams service add game --vip $VIP --port udp/7000 >/dev/null
soon lab_ctl nyc-2 backend add game "$BACKEND" --check udp
for client in c-ams c-nyc; do soon answers $client; done

# ---- one node
ok 'route show --node shows the routes of another region' soon same_as_there nyc-1 route show game
ok 'export --node has the backends of that node' same_as_there nyc-2 export
ok '... which this node does not export' is "$(ams export | grep -c "$BACKEND") $(ams export --node nyc-2 | grep -c "$BACKEND")" '0 1'
ok 'trace --node traces there' same_as_there nyc-2 trace udp 192.0.2.77:4000 $VIP:7000
ok '... and keeps its exit code' like "$(run ams trace udp 192.0.2.77:4000 $VIP:7001 --node nyc-2)" '*edge nyc-2*dropped*exit 1'
ok '--node may name this node' same_as_there ams-1 export
ok 'an unknown node is an error' like "$(run ams stats --node paris)" '*there is no node paris*exit 1'
ok "the other node's refusal is shown" like "$(run ams route show chess --node nyc-1)" '*node nyc-1: *no service chess*exit 1'
ok '--node with --all is a usage error' like "$(run ams stats --node nyc-1 --all)" '*cannot be combined*exit 2'

# ---- sums
totals() { ams --json stats --all | jq -c '[[.services[].packets], [.backends[].packets], [.nodes[]|select(.region == "ams").packets], [.nodes[].packets] | add]'; }
has_grown() { is "$(totals | jq -c --argjson was "$1" '[., $was] | transpose | map(.[0] - .[1])')" "$2"; } # TOTALS GROWTH
before=$(totals)
for client in c-ams c-ams c-ams c-nyc c-nyc; do answers $client; done
ok 'stats --all counts each request once, where it enters' soon has_grown "$before" '[5,5,3,5]'
ok '... and has all nodes' is "$(ams --json stats --all | jq -c '[(.nodes|length), .unanswered]')" '[4,[]]'
lab_app flood-ams c-ams sh -c "while sleep 0.02; do echo x; done | socat -u - UDP:$VIP:7000"
lab_app flood-nyc c-nyc sh -c "while sleep 0.02; do echo x; done | socat -u - UDP:$VIP:7000"
busy_regions() { is "$(ams --json top --all --count 1 | jq -c '[.nodes[]|select(.packets_per_s > 0).region]|unique')" '["ams","nyc"]'; }
ok 'top --all has the rates of both regions' soon busy_regions
sources() { is "$(ams --json clients game --seconds 1s "${@:2}" | jq -c '[(.clients|length), ([.clients[].share_pct]|add // 0|round)]')" "$1"; }
ok 'clients --all lists the clients of both regions' soon sources '[2,100]' --all
ok 'clients --node lists those that reach the worker' soon sources '[2,100]' --node nyc-2
edge_sources() { ams --json clients game --seconds 1s --node nyc-2 --edge-only | jq -e '.clients|length < 2'; }
ok '... and --edge-only leaves out what came through the mesh' edge_sources
lab_app_kill flood-ams
lab_app_kill flood-nyc

# ---- doctor
lab_in nyc-2 nft 'table inet wall { chain input { type filter hook input priority 0; udp dport 7000 iifname != lo drop; }; }'
ok "doctor --node finds that machine's firewall" like "$(run ams doctor --node nyc-2)" '*bad *the firewall *drops*port 7000*exit 1'
lab_in nyc-2 nft delete table inet wall
ok 'doctor checks less for a user who is not root' like "$(run reader doctor --node nyc-2)" '*not checked, because that requires root*'
ok '... and --all lists every node' is "$(reader --json doctor --all | jq -c '[.nodes[]|select(.result.findings|length > 0).node]')" \
	'["ams-1","ams-2","nyc-1","nyc-2"]'

# ---- simultaneous commands
at_once() { # COUNT 'NODE...' COMMAND...: prints the distinct lists of the nodes that have not answered
	local i node
	for ((i = 0; i < $1; i++)); do
		for node in $2; do lab_ctl "$node" --json "${@:3}" --all >"$LAB_DIR/at-once.$node.$i" & done
	done
	wait # the caller is a subshell, so it has no other children
	jq -sc 'map(.error // [.unanswered[].node]) | unique' "$LAB_DIR"/at-once.*
	rm "$LAB_DIR"/at-once.*
}
ok 'simultaneous traces from all nodes are answered' is "$(at_once 10 'ams-1 ams-2 nyc-1 nyc-2' trace udp 192.0.2.77:4000 $VIP:7000)" '[[]]'
ok 'simultaneous captures take turns' is "$(at_once 1 'ams-1 ams-2 nyc-1' clients game --seconds 1s)" '[[]]'

# ---- rights
ok 'a read-only user can read other nodes' reader stats --all
ok '... but cannot list clients' like "$(run reader clients game --node nyc-2)" '*you have read-only access*exit 1'
call() { # METHOD: prints the error of mesh.read
	python3 - "$LAB_DIR/ams-1/edged.sock" "$1" <<-'END'
		import socket, sys
		def text(value):
		    return bytes([0xA0 + len(value)]) + value.encode()
		s = socket.socket(socket.AF_UNIX)
		s.connect(sys.argv[1])
		s.sendall(b"\x94\x00\x01" + text("mesh.read") + b"\x82" + text("verb") + text(sys.argv[2]) + text("items") + b"\x80")
		print(s.recv(4096).decode("ascii", "ignore").replace("\0", ""))
	END
}
for method in keys.export hist.on mesh.read; do
	ok "other nodes cannot be asked for $method" like "$(call $method)" '*expected one that other nodes may call*'
done
writer=$(lab_ctl nyc-1 --json node list | jq -r '.nodes[]|select(.name=="ams-2").id')
LAB_EXTRA[nyc-1]+=$'[mesh]\nservice_writers = '$writer$'\n'
lab_kill nyc-1 edged USR1
lab_conf nyc-1
lab_start nyc-1 edged
ok 'a node outside service_writers can read counters' soon ams stats --node nyc-1
ok '... but not the configuration' like "$(run ams export --node nyc-1)" '*only the nodes in service_writers*exit 1'
ok '... nor the clients' like "$(run ams clients game --node nyc-1)" '*only the nodes in service_writers*exit 1'
ok '... and its root is not root there' like "$(run ams doctor --node nyc-1)" '*not checked, because that requires root*'
ok 'a writer can read the configuration' soon lab_ctl ams-2 export --node nyc-1

# ---- long replies and faults
for i in $(seq 2000); do printf '[filter *]\ndeny = 10.%d.%d.%d/32\n' $((100 + i % 97)) $((i * 7 % 251)) $((i % 241)); done |
	awk 'NR == 1 || !/filter/' >"$LAB_DIR/filters.edge"
lab_ctl nyc-2 apply "$LAB_DIR/filters.edge" --yes >/dev/null
ok 'a reply of many pieces arrives whole' same_as_there nyc-2 export
lab_cut_path nyc ams 20
ok '... also over a path that loses packets' soon same_as_there nyc-2 export
lab_reconnect
lab_cut_tunnel ams-1 ams-2
ok 'a node is read around a broken tunnel' soon same_as_there ams-2 trace udp 192.0.2.77:4000 $VIP:7000
lab_repair_tunnel ams-1 ams-2
# The relay may be nyc-1, which stops next.
avoids_nyc_1() { lab_ctl "$1" --json node list | jq -e 'all(.nodes[]; .relay != "nyc-1")'; } # NODE
for node in ams-1 ams-2; do soon avoids_nyc_1 $node; done

kill -STOP "$(<"$LAB_DIR/nyc-1/edged.pid")"
ok '24 commands wait for a silent node at once' is "$(at_once 24 ams-1 stats)" '[["nyc-1"]]'
names_silent() { is "$(ams --json stats --all | jq -c '[[.nodes[].node], [.unanswered[].node]]')" '[["ams-1","ams-2","nyc-2"],["nyc-1"]]'; }
ok 'stats --all names a node that does not answer' soon names_silent
ok '... on standard error without --json' like "$(run ams stats --all)" '*no result from nyc-1: *exit 0'
ok 'an incomplete list is a failure' like "$(run ams export --all)" '*# node nyc-2, region nyc*no result from nyc-1*exit 1'
ok '--node fails with the exit code for an unreachable daemon' like "$(run ams stats --node nyc-1)" '*node nyc-1 did not answer: *exit 3'
kill -CONT "$(<"$LAB_DIR/nyc-1/edged.pid")"
tap_end
