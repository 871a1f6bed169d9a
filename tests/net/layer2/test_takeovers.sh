#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Layer 2 mode behind a snooping switch: takeovers, stopped daemons, partitions, and other machines that answer or do not.
# Long: it waits for the checks that edges make every ten seconds
. tests/net/net.sh
. tests/lab/ethernet.sh
LAB_TIMERS=real # the test is about takeovers

ethernet_up ''
lab_in r-fra ip link set br0 type bridge mcast_snooping 1 mcast_query_response_interval 50 mcast_query_interval 200 mcast_last_member_interval 10
lab_in r-fra ip link set br0 type bridge mcast_querier 1
ethernet_serve >/dev/null

problems() { lab_ctl "$1" --json status | jq -r '.problem_list[]|"\(.id) \(.text)"'; }
reports() { like "$(problems "$1")" "*$2*"; } # NODE PATTERN
lacks() { ! reports "$@"; }
forget() { lab_in r-fra ip neigh flush to "$1" dev br0; } # VIP
is_asked_anew() { forget "$2" && ethernet_answers "$2" && is "$(ethernet_cached "$2")" "$(ethernet_mac "$1")"; } # EDGE VIP
deafen() { lab_in "$1" nft "add table inet cut; add chain inet cut in { type filter hook input priority 0; }; add rule inet cut in $2 drop"; } # NODE MATCH
set_segment() { # NODE NAME
	LAB_EXTRA[$1]=$'[edge]\nsegment = '$2$'\n'
	lab_conf "$1"
	ethernet_restart "$1"
}

# ---- without a segment
ok 'a VIP on the subnet is a problem on every node' soon reports fra-3 "vip_on_link *vip $VIP4 is on the subnet of eth0*ARP"
ok 'so is an IPv6 VIP' soon reports fra-1 "vip_on_link vip $VIP6 *solicitations"
lab_addr fra-1 eth0 $VIP4/32
ok 'an address that the operator keeps on one edge is no problem on the other' soon lacks fra-2 "vip $VIP4"
ok 'and it is served' soon ethernet_answers $VIP4
lab_in fra-1 ip addr del $VIP4/32 dev eth0
ok 'it is a problem again when it leaves the interface' soon reports fra-2 "vip_on_link vip $VIP4"
set_segment fra-1 none
is_only_other() { reports fra-1 'vip_on_link node fra-2' && lacks fra-1 'vip_on_link vip'; }
ok 'segment = none says that it is routed' soon is_only_other

# ---- at rest
set_segment fra-1 lan
set_segment fra-2 lan
ok 'with a segment, clients are served over both families, and status has no problem' soon ethernet_is_well
# An edge that is still starting takes no VIP, so the first holder need not be the one that the hash prefers.
has_started() { [ "$(bpftool -j map dump pinned "$LAB_DIR/bpf/$1"/flows-v*/dp_segment | jq length)" = 2 ]; } # EDGE
soon eval 'has_started fra-1 && has_started fra-2 && lab_ctl fra-3 wait --converged && ethernet_is_well'
A=$(ethernet_holder $VIP6) B=$(ethernet_other "$A")
ok 'the table of status names the holder' like "$(lab_ctl "$B" status)" "*$VIP6 *lan *layer2 *$A*"
answering() { # VIP: how many edges do
	local n
	for n in fra-1 fra-2; do grep -E " vip_(taken|released) vip=$1\$" "$LAB_DIR/$n/edgefwd.log" | tail -n 1; done | grep -c taken
}
has_one_holder() { is "$(answering $VIP4) $(answering $VIP6)" '1 1'; }
ok 'one edge answers for each VIP' soon has_one_holder
ok 'the addresses are on no interface' is "$({ lab_in fra-1 ip addr; lab_in fra-2 ip addr; } | grep -c '[.:]200[.:]')" 0
is_confirmed() {
	lab_in r-fra ip neigh replace $VIP6 lladdr "$(ethernet_mac "$A")" dev br0 nud probe &&
		lab_wait 'an answer' 2 eval "lab_in r-fra ip neigh show $VIP6 dev br0 | grep -q REACHABLE"
}
ok 'a solicitation to the VIP itself is answered' soon is_confirmed
for vip in $VIP4 $VIP6; do ethernet_connect $vip 10 || lab_die "no connections to $vip"; done

# ---- takeovers
lab_ctl fra-3 node drain "$A" >/dev/null
ok 'a drained edge hands its VIPs over' soon ethernet_is_at "$B" $VIP4 $VIP6
lab_ctl fra-3 node undrain "$A" >/dev/null
ok 'and takes its own back' soon ethernet_is_at "$A" $VIP6
ethernet_unplug "$A"
ok 'the holder dies, and the other edge announces the VIPs' soon ethernet_is_at "$B" $VIP4 $VIP6
ok 'no connection broke' is "$(ethernet_broken $VIP4) $(ethernet_broken $VIP6)" '0 0'
ethernet_plug
ok 'the holder returns' soon eval "ethernet_is_at $A $VIP6 && ethernet_is_well"
ethernet_unplug "$B"
soon lab_state "$A" "$B" dead
lab_in r-fra ip neigh replace $VIP6 lladdr "$(ethernet_mac "$B")" dev br0 nud stale
lab_in r-fra sysctl -qw net.ipv6.neigh.br0.delay_first_probe_time=600
ethernet_plug
is_cached() { is "$(ethernet_cached "$2")" "$(ethernet_mac "$1")"; } # EDGE VIP
ok 'after a partition the winner announces, although it has not changed' soon is_cached "$A" $VIP6
soon ethernet_is_well
deafen "$A" "udp dport $LAB_WG_PORT"
ok 'an edge that has lost the mesh, but not the Ethernet, gives way' soon eval "ethernet_is_at $B $VIP4 $VIP6 && has_one_holder"
lab_in "$A" nft delete table inet cut
ok 'it returns' soon eval "ethernet_is_at $A $VIP6 && ethernet_is_well"
deafen "$A" "ip saddr $(lab_addr4 fra-3)"
ok 'an edge whose tunnel to the only worker is broken serves through the other' soon eval "is_cached $A $VIP6 && ethernet_answers $VIP6"
lab_drop_bypass "$B"
ok '... and gives way if that fails too' soon eval "is_cached $B $VIP6 && ethernet_answers $VIP6"
lab_in "$A" nft delete table inet cut
soon eval "ethernet_is_at $A $VIP6 && ethernet_is_well"

# ---- stopped daemons
lab_ctl fra-3 node drain "$B" >/dev/null
soon ethernet_is_at "$A" $VIP4 $VIP6
lab_kill "$A" edgefwd KILL
lab_kill "$A" edged KILL
soon lab_state fra-3 "$A" headless
for vip in $VIP4 $VIP6; do ok "$vip is answered for without both daemons" soon is_asked_anew "$A" $vip; done
ok 'status still names the holder' is "$(ethernet_holder $VIP6)" "$A"
lab_in "$A" ip -6 neigh del proxy 100::1 dev eth0
is_filtered() { forget $VIP6 && ! ethernet_answers $VIP6; }
ok 'control: the switch filters solicitations once the group is left' soon is_filtered
lab_ctl fra-3 node undrain "$B" >/dev/null
lab_ctl fra-3 node drain "$A" >/dev/null
has_yielded() { is "$(bpftool -j map dump pinned "$LAB_DIR/bpf/$A"/flows-v*/dp_segment | jq -c '[.[].formatted.value.is_answering]')" '[0,0]'; }
ok 'without its daemons, a holder gives way to an announcement' soon eval "has_yielded && ethernet_is_at $B $VIP4"
lab_start "$A" edgefwd
lab_start "$A" edged
lab_ctl fra-3 node undrain "$A" >/dev/null
ok 'after a restart it joins the group again' soon eval "ethernet_is_well && is_asked_anew $A $VIP6"

# ---- what status tells
lab_in r-fra nft -f - <<-NFT
	table netdev filter { chain in { type filter hook ingress device $B priority 0; icmpv6 type nd-neighbor-solicit ip6 daddr ff02::1:ff00:1 drop; }; }
NFT
lab_addr fra-3 eth0 $VIP4/32
ok 'another machine with the address is named' soon reports fra-3 "vip_conflict *$(ethernet_mac fra-3) also answers for vip $VIP4"
lab_in fra-3 ip addr del $VIP4/32 dev eth0
ok 'a holder that a neighbour cannot reach is named' soon reports "$B" "vip_holder_silent the holder of vip $VIP6 does not answer on eth0"
lab_in r-fra nft delete table netdev filter
ok 'both problems end' soon ethernet_is_well

# ---- a holder with a backend of its own returns
ethernet_broken $VIP6 >/dev/null
for n in fra-1 fra-2; do lab_app flows-$n $n "$OUT/lab/flows" serve 7000 $n; done
for n in fra-1 fra-2; do lab_ctl $n backend add s "[$(lab_addr6 $n)]:7000" --check none >/dev/null; done
soon lab_ctl fra-3 wait --converged
lab_in r-fra ip link set "$A" down
soon eval "lab_state $A fra-3 dead && is_cached $B $VIP6"
ok 'control: the connections of the worker survive a pulled cable' is "$(ethernet_broken $VIP6)" 0
deafen "$A" "udp dport $LAB_WG_PORT"
lab_in r-fra ip link set "$A" up
ok 'they survive while the returning edge believes its peers dead' is "$(ethernet_broken $VIP6) $(ethernet_cached $VIP6)" "0 $(ethernet_mac "$B")"
lab_in "$A" nft delete table inet cut
ok 'and when it takes the VIP back' eval 'soon eval "lab_sees $A 3 && is_cached $A $VIP6" && is "$(ethernet_broken $VIP6)" 0'

# ---- the end
lab_ctl fra-3 service rm s --force >/dev/null
is_clean() { is "$(bpftool -j map dump pinned "$LAB_DIR/bpf/$A"/flows-v*/dp_segment)$(lab_in "$A" ip -6 neigh show proxy)" '[]'; }
ok 'a VIP that is removed leaves nothing behind' soon is_clean
tap_end
