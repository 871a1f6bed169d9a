#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Connection limits with real clients: the hand-over to siblings and to the next region, and refusals.
# Long: three nodes, two restarts and 4,000 connections
. tests/net/net.sh
VIP=198.51.100.1 VIP6=2001:db8:100::1 LAB_WG=managed
backends=(fra-1:7000 fra-2:7000 fra-2:7001 nyc-1:7000)
lab_up
lab_region fra
lab_region nyc
for node in fra-1 fra-2 nyc-1; do lab_node $node ${node%-*}; done
lab_client c fra
lab_container fra-2
lab_app init fra-2-box sleep 900 # edged finds a container by its processes
lab_in r-fra ip route add blackhole 198.18.0.0/16
for node in fra-2 nyc-1; do lab_peer fra-1 $node && lab_peer $node fra-1; done
lab_start_all
mkfifo "$LAB_DIR/commands" "$LAB_DIR/results"
exec 5<>"$LAB_DIR/commands" 6<>"$LAB_DIR/results"
lab_app traffic c sh -c "python3 tests/net/services/limits.py $(lab_space '') ${backends[*]} fra-2-box:7000 <&5 >&6 2>$LAB_DIR/times; yes ended >&6"

gives() { # RESULT COMMAND...
	local got
	echo "${*:2}" >&5 && read -r got <&6 && is "$got" "$1"
}
backend() { lab_ctl "${2%:*}" backend "$1" web "$(lab_addr4 "${2%:*}"):${2#*:}" "${@:3}" >/dev/null; } # VERB NODE:PORT
map() { bpftool -j map dump pinned "$(find "$LAB_DIR/bpf/$1" -name "$2")" | jq -c "map(.formatted) | $3"; } # NODE MAP FILTER
has_places() { is "$(for n in "${LAB_NODES[@]}"; do map "$n" dp_places 'map(select(.key.l4_proto > 0)) | length'; done | jq -s add)" "$1"; }
has_siblings() { # COUNT
	for n in fra-1 fra-2; do is "$(map "$n" dp_workers 'map(.value.siblings | .node_count + .slot_count) | add')" "$1" || return; done
}
is_reported() { lab_ctl nyc-1 --json status | jq -e --arg id "$1" 'any(.problem_list[]; .id == $id)'; }
is_up() { for n in "${LAB_NODES[@]}"; do passing "$n" "$1" && lab_uses_all "$n" || return; done; }

lab_ctl fra-1 service add web --vip $VIP --port tcp/7000 --port udp/7000 >/dev/null
for b in "${backends[@]}"; do soon backend add "$b" --check none; done
ok 'the service is up' soon is_up 4
ok 'clients vanish before there is a limit, and must take no place later' eval "gives 30 connect 30 $VIP && gives 0 vanish"
ok 'control: without limits, 1,000 clients are served' gives 1000 connect 1000 $VIP
ok '... and no problem is reported' is "$(is_reported service_full)" false
limits=(50 100 200 250)
for i in 3 2 1 0; do backend set "${backends[i]}" --max-conns "${limits[i]}"; done
ok 'new limits count the idle connections' soon has_places 1000
ok '... so only the other region has room' gives 250 connect 300 $VIP
ok '... and no connection is broken' gives 1250 use
gives 0 close
ok 'closed connections return their places' has_places 0

ok 'of 1,000 clients at once, 600 are served' gives 600 connect 1000 $VIP
echo "# $(tail -n 1 "$LAB_DIR/times")"
ok '... and each backend is at its limit' gives "${limits[*]} 0" held
ok '... UDP clients are refused too' gives 0 talk 20 $VIP
ok "... and so are a node's own clients" gives 0 connect 20 $VIP fra-2
ok '... status names the problem on every node' soon is_reported service_full
ok '... and the backends stay healthy' is_up 4
lab_kill fra-2 edged KILL
lab_kill fra-2 edgefwd KILL
lab_start fra-2 edgefwd && lab_wait_edgefwd fra-2
ok 'a restart of edgefwd keeps the counts' gives 0 connect 50 $VIP
ok '... and the connections' gives 600 use
gives 0 close
ok 'the hand-over works without edged' gives 600 connect 700 $VIP
gives 0 close
lab_start fra-2 edged
soon is_up 4

lab_in c "$OUT/lab/synflood" $VIP 7000 198.18.0.0 2000 1 >/dev/null
ok 'spoofed SYNs keep no client out' gives 50 connect 50 $VIP
ok '... and take no place' has_places 50
gives 0 close
backend drain nyc-1:7000
backend drain fra-2:7001
soon has_siblings 2
ok 'UDP flows are handed over, but not to drained backends' gives 150 talk 200 $VIP
ok '... and stay where they are' gives 150 use
lab_ctl fra-1 service set web udp_idle=1 >/dev/null
ok '... and return their places when they are idle' soon has_places 0

lab_ctl fra-2 service add six --vip $VIP6 --port tcp/7000 --port udp/7000 >/dev/null
lab_ctl fra-2 backend add six "[$(lab_addr6 fra-2)]:7000" --check none --max-client-conns 5 >/dev/null
soon is_up 5
ok 'one IPv6 client gets only its own limit' gives 5 connect 50 $VIP6
ok '... which also covers UDP' gives 0 talk 5 $VIP6
ok '... and another client gets as much' gives 5 connect 50 $VIP6 fra-1
gives 0 close

VIP=198.51.100.2
lab_ctl fra-2 service add part --vip $VIP --port tcp/6999-7000 >/dev/null
lab_ctl fra-2 backend add part 10.88.1.2:7000 --ports 7000 --check none --max-conns 20 >/dev/null
soon lab_ctl fra-1 backend add part "$(lab_addr4 fra-1):7000" --ports 7000 --check none --max-conns 5 >/dev/null
lab_ctl fra-2 backend add part "$(lab_addr4 fra-2):7001" --ports 6999 --check none >/dev/null
soon is_up 8
ok 'a container takes the flows of its full sibling' gives 25 connect 30 $VIP
ok '... and the backend of another port takes none' gives '5 0 0 0 20' held
gives 0 close
ok '... and the places return' gives 25 connect 30 $VIP
# 512 is DP_FLOW_HAD_SOCKET.
has_sockets() { is "$(map "$1" dp_rev 'map(select(.value.state == 512)) | length')" "$2"; } # NODE COUNT
ok 'the worker finds the sockets of the host' soon has_sockets fra-1 5
ok '... and of the container' soon has_sockets fra-2 20
gives 0 vanish
ok 'sockets that vanish return their places' soon has_places 0
has_no_flows() { is "$(lab_ctl fra-1 --json backend list part | jq '[.backends[].flows] | add')" 0; }
ok '... and no longer count as open' soon has_no_flows

VIP=198.51.100.3
lab_ctl fra-2 service add sticky --vip $VIP --port tcp/7000 --policy hash=source >/dev/null
for n in fra-1 fra-2; do soon lab_ctl $n backend add sticky "$(lab_addr4 $n):7000" --check none --max-conns 10 >/dev/null; done
soon is_up 10
ok 'with hash=source, a client is served' gives 1 connect 1 $VIP
ok '... up to the limit of its own backend' gives 9 connect 30 $VIP
ok '... and another client gets the other backend' gives 10 connect 30 $VIP fra-1
gives 0 close

VIP=198.51.100.4 VIP6=2001:db8:100::4
lab_ctl fra-2 service add dual --vip $VIP --vip $VIP6 --port tcp/7000 >/dev/null
for addr in "$(lab_addr4 fra-2)" "[$(lab_addr6 fra-2)]" 10.88.1.2 '[fd88:1::2]'; do
	lab_ctl fra-2 backend add dual "$addr:7000" --check none --max-conns 10 >/dev/null
done
soon is_up 14
ok 'two applications serve 12 IPv6 clients' gives 12 connect 12 $VIP6
ok '... and IPv4 clients get only the remaining places' gives 8 connect 20 $VIP
ok '... so each application is at its limit' gives '0 10 0 0 10' held
gives 0 close

VIP=198.51.100.5
lab_ctl fra-2 service add game --vip $VIP --port udp/7000 >/dev/null
lab_ctl fra-2 backend add game "$(lab_addr4 fra-2):7000" --check none --max-conns 1 >/dev/null
soon lab_ctl fra-1 backend add game "$(lab_addr4 fra-1):7000" --check none --max-conns 1 >/dev/null
soon lab_ctl nyc-1 backend add game "$(lab_addr4 nyc-1):7000" --check none >/dev/null
soon is_up 17
ok 'a full region hands its players over' gives 40 talk 40 $VIP
lab_ctl fra-1 backend set game "$(lab_addr4 fra-1):7000" --max-conns 100 >/dev/null
lab_ctl fra-2 backend rm game "$(lab_addr4 fra-2):7000" >/dev/null
soon is_up 16
ok '... and they stay when the backend that relayed them goes' gives 0 moved fra-2:7000
lab_ctl fra-1 service set game hash=packet >/dev/null
ok 'status reports a limit that hash=packet disables' soon is_reported limit_not_enforced
gives 0 close

VIP=198.51.100.6 VIP6=2001:db8:100::6
lab_ctl fra-2 service add few --vip $VIP --vip $VIP6 --port tcp/7000 >/dev/null
for addr in "$(lab_addr4 fra-2)" "[$(lab_addr6 fra-2)]"; do
	lab_ctl fra-2 backend add few "$addr:7000" --check none --max-conns 3 >/dev/null
done
soon is_up 18
ok 'connections that the application has closed take no place' gives 12 finish 12 $VIP close
ok '... but half-closed ones do' gives 3 finish 12 $VIP shutdown
gives 0 close
is_place_count() { is "$(map fra-2 dp_places 'map(select(.key.l4_proto == 6)) | length')" "$1"; }
for how in stay shutdown; do
	ok "control: replies stall before their FIN ($how)" gives 3 stall 3 $VIP $how
	ok '... and take no place once the application has closed' soon is_place_count 0
	ok '... but still arrive whole' gives 3 resume
	gives 0 close
done
has_few() { is "$(map fra-2 dp_places 'map(select(.key.l4_proto == 6)) | length') $(lab_ctl fra-2 --json backend list few | jq '[.backends[].flows] | add')" "$1 $1"; }
# The older connection stays, so a sweep has judged it when the others are gone.
keeps_only_live() { gives 1 connect 1 $VIP && gives 1 connect 1 $VIP6 && gives 1 connect 1 $VIP && gives 0 vanish 1 && soon has_few 1; }
gives 0 bind fra-2:7000 eth0
ok 'sockets that are bound to a device count until they vanish' keeps_only_live
gives 0 close
lab_in fra-2 nft 'add table inet t; add chain inet t c { type nat hook prerouting priority -100; }; add rule inet t c tcp dport 7000 redirect to 7001'
ok '... and so do those behind DNAT' keeps_only_live
ok '... which has taken effect' gives '0 0 1 0 0' held
tap_end
