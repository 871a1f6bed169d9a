#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Two machines are both edge and worker. An edge that cannot receive, or that has just returned, attracts no VIP. A survivor takes
# over on a LAN without a gateway.
# Long: it waits for several failures and returns
. tests/net/net.sh
. tests/lab/ethernet.sh
LAB_TIMERS=real # the test is about takeovers

ethernet_up 'segment = lan'
LAB_NODES=(fra-1 fra-2)
for n in fra-1 fra-2; do lab_echo $n $n 7000; done
lab_start_all
lab_ctl fra-1 service add s --vip $VIP4 --port udp/7000 >/dev/null
for n in fra-1 fra-2; do
	soon lab_ctl $n route show s
	lab_ctl $n backend add s "$(lab_addr4 $n):7000" --check none >/dev/null
done

is_answering() { is "$(bpftool -j map dump pinned "$LAB_DIR/bpf/$1"/flows-v*/dp_segment | jq '.[].formatted.value.is_answering')" "$2"; } # EDGE 0|1
is_at() { is_answering "$1" 1 && like "$(udp_whoami c $VIP4 7000)" 'fra-*' && is "$(ethernet_cached $VIP4)" "$(ethernet_mac "$1")"; } # EDGE
is_well() { lab_sees "$A" 2 && lab_sees "$B" 2 && lab_ctl "$A" wait --converged && is_at "$A" && is_answering "$B" 0; }
find_holder() { A=$(ethernet_holder $VIP4 fra-1) && [[ $A == fra-* ]] && B=$(ethernet_other "$A"); }
# Counts the edge's announcements, and its probes for the gateway. A listening edge probes at most twice a second.
watch_port() { # EDGE
	lab_in r-fra nft -f - <<-NFT
		table netdev watch
		delete table netdev watch
		table netdev watch {
			counter announcements {}
			counter probes {}
			chain in { type filter hook ingress device $1 priority 0;
				arp operation request arp saddr ip $VIP4 counter name announcements
				arp saddr ip 0.0.0.0 arp daddr ip 10.1.0.1 counter name probes; }
		}
	NFT
}
counted() { lab_in r-fra nft -j list counter netdev watch "$1" | jq '.nftables[1].counter.packets'; } # COUNTER
has_sent() { [ "$(counted "$1")" -ge "$2" ]; }							    # COUNTER FRAMES
drop_towards() { # EDGE [MATCH]
	lab_in r-fra nft "table netdev unplugged; delete table netdev unplugged;
		table netdev unplugged { chain out { type filter hook egress device $1 priority 0; ${2:-} drop; }; }"
}
ok 'control: one edge holds the VIP' soon eval 'find_holder && is_well'
find_holder || tap_end

watch_port "$B"
drop_towards "$B"
ok 'a deaf standby loses its peer, and probes the gateway' soon eval "lab_state $B $A dead && has_sent probes 6"
ok 'it does not announce the VIP' is "$(counted announcements)" 0
ok 'the holder serves the clients' soon is_at "$A"

# The standby has been deaf for more than 1 s, and waits twice as long for its peer.
returned_us=${EPOCHREALTIME/[.,]/}
drop_towards "$B" "ether saddr $(ethernet_mac "$A")"
ok 'control: an edge that receives again, but never hears its peer, takes the VIP' soon has_sent announcements 1
ok 'it waits for the peer first' test $((${EPOCHREALTIME/[.,]/} - returned_us)) -ge 2000000
ethernet_plug
ok 'the edges agree again' soon is_well

drop_towards "$A"
ok 'a deaf holder loses the VIP' soon eval "lab_state $A $B dead && is_at $B"
watch_port "$A"
lab_in r-fra ip link set "$A" down
soon eval "lab_ctl $A status | grep 'no carrier'"
lab_in r-fra ip link set "$A" up
ok 'it does not announce when its carrier returns' eval 'soon has_sent probes 6 && is "$(counted announcements)" 0'
ethernet_plug
ok 'control: it announces when it has heard its peer' soon eval 'is_well && has_sent announcements 1'

# Two holders cannot gossip, and neither is on the smaller side.
reports_conflict() { like "$(lab_ctl "$1" status)" "*also answers for vip $VIP4*"; } # EDGE
is_cached() { is "$(ethernet_cached $VIP4)" "$(ethernet_mac "$1")"; }                # EDGE
is_steady() {
	for _ in {1..40}; do
		is_cached "$HIGHER" || return 1
		lab_nap 0.1
	done
}
HIGHER=$(for n in fra-1 fra-2; do echo "$(ethernet_mac $n) $n"; done | LC_ALL=C sort | sed -n '$s/.* //p')
drop_towards "$A" "udp dport $LAB_WG_PORT"
ok 'two holders without gossip both report the conflict' soon eval "reports_conflict $A && reports_conflict $B"
ok 'the router settles on one of them' soon is_steady
lab_in "$HIGHER" ip link set "${LAB_WG_DEV[$HIGHER]}" down
ok 'an edge that knows that it cannot forward gives way, although it is alone' soon is_cached "$(ethernet_other "$HIGHER")"
lab_wg_up "$HIGHER"
ethernet_plug
ok 'the edges agree after the conflict' soon is_well

# The healthy edge still reaches the other one's kernel, so it is not cut off.
has_metric() { is "$(lab_in "$1" ip -j route show proto 237 | jq '.[0].metric')" "$2"; } # EDGE METRIC
is_long_headless() { lab_ctl "$A" --json node list | jq -e 'any(.nodes[]; .state == "headless" and .since_ms > 32000)'; }
lab_kill "$B" edged USR1
lab_nap 30 # no edge changes its metric sooner
ok 'control: an edge without edged raises its metric' soon eval "is_long_headless && has_metric $B 2000"
ok 'the healthy edge keeps its metric' has_metric "$A" 100
ok '... and does not report that it is cut off' is "$(lab_ctl "$A" --json status | jq 'any(.problem_list[]; .id == "edge_stale")')" false
lab_start "$B" edged
ok 'the edges agree when edged is back' soon is_well

# The kernel alone would trust the gateway's last answer for at least half an hour.
lab_in "$A" sysctl -qw net.ipv{4,6}.neigh.eth0.base_reachable_time_ms=3600000
lab_in "$A" ip neigh replace 10.1.0.1 dev eth0 lladdr 02:00:00:00:00:01 nud reachable
drop_towards "$A" 'arp saddr ip 10.1.0.1'
ok 'a holder whose gateway is silent loses the VIP' soon is_at "$B"
ok '... and status says why' soon eval "lab_ctl $A status | grep 'the gateway does not answer'"
ethernet_plug
ok '... and the VIP returns with the gateway' soon is_well

# The survivor knows no neighbour, and receives only the answers to its ping.
for family in 4 6; do lab_in "$B" ip -$family route flush default; done
lab_in r-fra nft "table netdev quiet { chain out { type filter hook egress device $B priority 0; policy drop;
	ether saddr $(ethernet_mac "$A") accept; icmpv6 type echo-reply accept; icmpv6 type nd-neighbor-solicit ip6 saddr fe80::/10 accept; }; }"
lab_in "$B" ip neigh flush dev eth0
watch_port "$B"
ethernet_unplug "$A"
ok 'without a gateway, the survivor takes the VIP' soon has_sent announcements 1
tap_end
