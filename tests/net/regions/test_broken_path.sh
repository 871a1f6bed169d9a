#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The path between ams and nyc fails, while both reach fra. Flows inside a region notice nothing, and the others go through fra.
# Long: traffic returns only to a path that has been stable
. tests/net/net.sh
. tests/lab/paths.sh
NEAR=198.51.100.1 FAR=198.51.100.2 BACK=198.51.100.4 KEPT=198.51.100.5 BULK=198.51.100.3 BULK6=2001:db8:100::3
lab_up
for region in ams nyc fra; do lab_region $region; done
lab_client c ams
lab_client d nyc
for node in ams-1 ams-2 nyc-1 fra-1 fra-2; do
	lab_node $node ${node%-*}
	LAB_EXTRA[$node]=$'[regions]\nmode = '${GOSSIP:-flat}$'\n'
done
LAB_PUBLIC[ams-2]=none
SHARED=$(lab_addr6 ams-1)
LAB_EXTRA[ams-1]+=$(printf '[edge]\nshare = %s' "$SHARED")$'\n'
lab_distances
lab_mesh
lab_start_all
lab_ctl ams-1 service add near --vip $NEAR --port udp/7000 --port tcp/7000 >/dev/null
lab_ctl ams-1 service add far --vip $FAR --port udp/7000 --port tcp/7000 >/dev/null
lab_ctl ams-1 service add back --vip $BACK --port udp/7000 >/dev/null
lab_ctl ams-1 service add kept --vip $KEPT --port udp/7000 >/dev/null
lab_ctl ams-1 service add own --vip shared6 --port udp/7002 >/dev/null
lab_ctl ams-1 service add bulk --vip $BULK --vip $BULK6 --port tcp/7001 --port udp/7001 >/dev/null
for node in ams-1 ams-2 nyc-1; do lab_app "flows-$node" $node "$OUT/lab/flows" serve 7000 $node; done
lab_app echo-tcp nyc-1 socat -t 60 TCP6-LISTEN:7001,fork,reuseaddr EXEC:cat
lab_app echo-udp nyc-1 socat UDP6-RECVFROM:7001,fork PIPE
for service in near far kept; do soon lab_ctl nyc-1 backend add $service "$(lab_addr4 nyc-1):7000"; done
soon lab_ctl nyc-1 backend add own "[$(lab_addr6 nyc-1)]:7000"
soon lab_ctl ams-2 backend add back "$(lab_addr4 ams-2):7000"
for address in "$(lab_addr4 nyc-1)" "[$(lab_addr6 nyc-1)]"; do soon lab_ctl nyc-1 backend add bulk "$address:7001"; done
for node in "${LAB_NODES[@]}"; do soon passing "$node" 7; done

answers() { is "$(udp_whoami c $FAR 7000)" nyc-1; }
all_answer() { for _ in {1..30}; do answers || return 1; done; }
all_answer_near() { for _ in {1..15}; do for vip in $KEPT $NEAR; do like "$(udp_whoami c $vip 7000)" 'ams-?' || return 1; done; done; }
forgets_nyc() { # NODE
	for port in {1..4}; do
		for vip in $NEAR $KEPT; do
			is "$(lab_ctl "$1" trace udp "192.0.2.1:$port" $vip:7000 | grep -o 'ams-\|nyc-' | sort -u)" ams- || return 1
		done
	done
}
hold() { # NAME VIP UDP-FLOWS TCP-FLOWS [SPACE PORT]
	mkfifo "$LAB_DIR/$1.in"
	lab_app "$1" "${5:-c}" sh -c "exec $OUT/lab/flows hold $2 ${6:-7000} $3 $4 <>$LAB_DIR/$1.in >>$LAB_DIR/$1.out"
}
go_on() { # NAME [FLOWS]: all flows are answered, and none was lost or moved
	: >"$LAB_DIR/$1.out"
	echo report >"$LAB_DIR/$1.in"
	soon grep -q '}$' "$LAB_DIR/$1.out" &&
		is "$(jq -r '"\(.flows) open, \([.by[] | .lost + .moved] | add) harmed"' "$LAB_DIR/$1.out")" "${2:-60} open, 0 harmed"
}
all_go_on() { go_on near && go_on far; }
relay() { lab_ctl "$1" --json route show "$2" | jq -r --arg to "$3" 'first(.. | objects | select(.node == $to) | .relay // empty)'; } # NODE SERVICE WORKER
goes_through() { like "$(relay ams-1 far nyc-1)" "$1" && like "$(relay nyc-1 near ams-1)" "$1"; }                                     # PATTERN
echoes() { # BYTES WAIT-SECONDS SOCAT-ADDRESS
	head -c "$1" /dev/urandom >"$LAB_DIR/sent"
	lab_in c socat -t "$2" - "$3" <"$LAB_DIR/sent" | cmp - "$LAB_DIR/sent"
}
weigh() { lab_ctl "$1" backend set near "$(lab_addr4 "$1"):7000" --weight "$2"; } # NODE WEIGHT
drains_across() { like "$(lab_ctl ams-1 backend drain "nyc-1/near/$(lab_addr4 nyc-1):7000" --wait=10s 2>&1)" '*no flow is left'; }
blames_the_path() { is "$(lab_ctl "$1" --json status | jq -r '.problem_list[].text' | cut -c1-27)" 'region ams cannot reach nyc'; } # NODE
suspicions() { cat "$LAB_DIR"/*/edged.log | grep -c 'member .*state=\(suspect\|dead\)'; }

ok 'the clients of ams are served in nyc' soon answers
hold kept $KEPT 300 0 # Their list takes several messages.
ok '... and have UDP flows there' go_on kept 300
hold own "$SHARED" 60 0 ams-1 7002
ok '... as has a program on ams-1 that calls its shared address' go_on own
for name in kept own; do echo quiet >"$LAB_DIR/$name.in"; done
for name in kept own; do soon grep -qx '{}' "$LAB_DIR/$name.out"; done
# Three services fail back from nyc to ams.
soon lab_ctl ams-2 backend add own "[$(lab_addr6 ams-2)]:7000"
soon lab_ctl ams-2 backend add kept "$(lab_addr4 ams-2):7000"
for node in ams-1 ams-2; do soon lab_ctl $node backend add near "$(lab_addr4 $node):7000"; done
for node in "${LAB_NODES[@]}"; do soon passing "$node" 11; done
for node in ams-1 ams-2; do ok "$node forgets the earlier owner in nyc" soon forgets_nyc $node; done
lab_kill ams-1 edged KILL
lab_start ams-1 edged
soon passing ams-1 11
hold near $NEAR 20 40
hold far $FAR 0 60
ok 'flows work before the cut' all_go_on
before=$(suspicions)

lab_separate ams nyc
ok 'new flows inside ams lose nothing as the cut begins' all_answer_near
ok 'control: ams-1 cannot reach nyc-1' eval "! lab_in ams-1 socat -u /dev/null TCP:$(lab_addr4 nyc-1):7000,connect-timeout=1"
ok 'weights change during the cut' weigh ams-2 10
ok 'both ends use a node in fra' soon goes_through 'fra-?'
ok 'mesh status names it' soon eval 'like "$(lab_ctl ams-1 mesh status)" "*via:fra-?*"'
# The silent flows are sought from ams-2. Its idle tunnel is pinged rarely, so its bypass can begin later.
ok 'a worker that is no edge has a relay too' soon eval 'like "$(relay ams-2 far nyc-1) $(relay nyc-1 back ams-2)" "fra-? fra-?"'
ok 'the flows that were silent since the failback are still in nyc' go_on kept 300
ok '... and so are those of the program on ams-1' go_on own
for name in kept own; do lab_app_kill $name; done
ok 'new flows are served' soon answers
ok '... also from nyc to a worker that is no edge' soon eval 'is "$(udp_whoami d $BACK 7000)" ams-2'
ok 'route show names the relay' like "$(lab_ctl ams-1 route show far)" '*reached through fra-?*'
ok 'trace names it' like "$(lab_ctl ams-1 trace tcp 192.0.2.1:1 $FAR:7000)" '*goes through fra-?*'
ok 'node list names it' like "$(lab_ctl ams-1 --json node list | jq -r '.nodes[] | select(.name == "nyc-1") | .relay')" 'fra-?'
ok 'a drain hears the nodes across the cut' soon drains_across
ok 'weights change again' eval 'weigh ams-2 1000 && weigh nyc-1 10'
for vip in $BULK "[$BULK6]"; do
	ok "bulk data to $vip returns intact" echoes 300000 60 "TCP:$vip:7001"
	ok '... and so does a datagram above the MTU' soon echoes 3000 1 "UDP:$vip:7001"
done
ok 'all flows go on' all_go_on
for node in ams-2 nyc-1 fra-1; do ok "$node shows one problem" soon blames_the_path $node; done
ok 'no node is suspected' is "$(suspicions)" "$before"

lab_kill ams-1 edged KILL
ok 'the way works without edged' go_on far
lab_start ams-1 edged
ok '... and after its restart' eval 'soon goes_through "fra-?" && all_go_on'

used=$(relay ams-1 far nyc-1)
lacks() { is "$(lab_ctl ams-1 --json stats --all | jq -r '.unanswered[].node')" "$1"; } # NODE
lab_kill "$used" edged KILL
ok "stats --all crosses the cut without the relay's edged" soon lacks "$used"
lab_start "$used" edged
ok '... and has all nodes when that edged is back' soon lacks ''

used=$(relay ams-1 far nyc-1)
lab_in r-fra ip link set "$used" down
ok 'the other node in fra replaces a failed relay' soon goes_through "fra-$((3 - ${used#fra-}))"
ok '... and all flows go on' all_go_on

last=$(relay ams-1 far nyc-1)
lab_kill "$last" edged KILL
misses_gossip() { lab_ctl ams-1 --json status | jq -e 'any((.nodes[], .regions[]?); (.name | test("nyc")) and (.state | test("headless|dead")))'; }
ok "without the last relay's edged, ams hears nothing from nyc" soon misses_gossip
ok '... but keeps using its backends' is "$(lab_ctl ams-1 --json backend list | jq '.backends[] | select(.service == "far").is_usable')" true
lab_start "$last" edged
ok '... and finds them alive when that edged is back' soon eval '! misses_gossip'

lab_reconnect
ok 'traffic returns to the repaired path' soon goes_through ''
lab_cut_path nyc ams
ok 'a one-way cut is bypassed too' soon goes_through 'fra-?'
ok '... and all flows go on' all_go_on

lab_reconnect
ok 'traffic returns again' soon goes_through ''
lab_narrow_path ams nyc 900
ok 'a path that loses large packets is bypassed' soon goes_through 'fra-?'
ok '... and then carries a datagram above the MTU' soon echoes 3000 1 "UDP:$BULK:7001"

lab_reconnect
ok 'traffic returns to the wide path' soon goes_through ''
lab_cut_path ams nyc 40
ok 'a lossy path is bypassed' soon goes_through 'fra-?'
ok '... and then loses no request' all_answer
tap_end
