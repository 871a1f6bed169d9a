#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The short test of layer 2 mode: one edge answers ARP and neighbour discovery for a VIP. When that edge loses its default
# route or power, the other edge takes the VIP, and open connections go on.
. tests/net/net.sh
. tests/lab/ethernet.sh
. tests/lab/outbound.sh

ethernet_up 'segment = lan'
ok 'the mesh starts with one service' ethernet_serve
ok 'control: the backend answers at its own address' soon ethernet_answers "$(lab_addr4 fra-3)"
# An edge that is still starting takes no VIP, so the holder can change until both have started.
has_started() { is "$(bpftool -j map dump pinned "$LAB_DIR/bpf/$1"/flows-v*/dp_segment | jq length)" 2; } # EDGE
is_settled() { has_started fra-1 && has_started fra-2 && lab_ctl fra-3 wait --converged && ethernet_is_well; }
ok 'clients are served over both families, and status has no problem' soon is_settled

HOLDER=$(ethernet_holder $VIP4)
OTHER=$(ethernet_other "$HOLDER")

# A traffic shaper has room only for gossip. The other edge then misses a service too, so both have the same rank.
lab_echo own "$HOLDER" 7001
lab_ctl "$HOLDER" service add own --vip 10.1.200.2 --port udp/7001 >/dev/null
lab_ctl "$HOLDER" backend add own "$(lab_addr4 "$HOLDER"):7001" >/dev/null
serves_own() { like "$(udp_whoami c 10.1.200.2 7001)" 'own *'; }
ok 'a second service runs only on the holder' soon serves_own
MESH=${LAB_WG_DEV[$HOLDER]}
lab_in "$HOLDER" tc -b - <<<"qdisc add dev $MESH root handle 1: htb default 1
	filter add dev $MESH parent 1: protocol ip prio 1 u32 match ip sport 7946 0xffff flowid 1:0
	filter add dev $MESH parent 1: protocol ip prio 1 u32 match ip dport 7946 0xffff flowid 1:0
	class add dev $MESH parent 1: classid 1:1 htb rate 1mbit
	qdisc add dev $MESH parent 1:1 pfifo limit 0"
ok "all the holder's tunnels break, and the other edge serves the VIP" soon ethernet_is_at "$OTHER" $VIP4
ok '... while the holder serves its own service' soon serves_own
lab_in "$HOLDER" tc qdisc del dev "$MESH" root
lab_ctl "$HOLDER" service rm own --force >/dev/null
ok 'the tunnels work again' soon eval "is_settled && ethernet_is_at $HOLDER $VIP4"

ethernet_connect $VIP4 10 || lab_die "no connections to $VIP4"
reports() { like "$(lab_ctl fra-3 status)" "*$HOLDER*$1*"; } # TEXT
lab_in "$HOLDER" ip route del default
ok 'the holder loses its default route, and the other edge serves the VIP' soon ethernet_is_at "$OTHER" $VIP4
ok '... and status says why' soon reports 'no default route'
lab_in "$OTHER" ip route del default
ok 'control: without a gateway on any edge, the VIP returns' soon eval "is \$(ethernet_holder $VIP4) $HOLDER && ! reports 'no default route'"
ok '... and serves the LAN' soon eval "is \"\$(udp_whoami r-fra $VIP4 7000)\" fra-3"
for edge in "$HOLDER" "$OTHER"; do lab_in "$edge" ip route add default via 10.1.0.1; done
ok 'the routes return' soon ethernet_is_at "$HOLDER" $VIP4

SERVER=$(lab_client4 fra)
lab_app peer c $PEER serve
lab_app remote c "$OUT/lab/flows" serve 9002 c
in_group unit lab_echo unit fra-3 7
lab_ctl fra-3 backend set s "$(lab_addr4 fra-3):7000" --cgroup "$(group_dir unit)" --outbound >/dev/null
ok 'an outbound backend sends from the VIP' soon sends_from unit fra-3 "$SERVER" $VIP4
flows_open unit fra-3 "$SERVER"
ok '... and has open connections' connections_live

ethernet_unplug "$HOLDER"
ok 'the holder loses power, and the other edge serves both VIPs' soon ethernet_is_at "$OTHER" $VIP4 $VIP6
ok 'no connection broke' is "$(ethernet_broken $VIP4)" 0
ok '... and no outbound one' connections_live
ok '... and new outbound flows work' sends_from unit fra-3 "$(lab_client6 fra)" $VIP6
tap_end
