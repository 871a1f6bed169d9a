#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Layer 2 mode, and keepalived with its defaults on the same two machines (tests/lab/ethernet.sh). keepalived moves an address in front
# of a server on each machine. edge forwards to a third machine. The holder loses power, is drained, restarted or upgraded to the next ABI.
# Then each node loses 20 % of the mesh's packets and of keepalived's adverts, for LOSS_S seconds (600). POWER_ONLY=1 ends after the power losses.
. tests/bench/failover/common.sh
. tests/lab/ethernet.sh
LOSS_S=${LOSS_S:-600}
VRRP=10.1.201.1
CONNECTIONS=50
[[ $LOSS_S =~ ^[1-9][0-9]*$ ]] || { echo "bench: LOSS_S: got $LOSS_S, want a number from 1" >&2; exit 2; }
packaging/deps.sh keepalived:keepalived >&2 || exit 1

fail() { note "layer2: $1"; lab_logs; exit 1; }
ethernet_up 'segment = lan'
ethernet_serve >/dev/null || fail 'no service'
edge_is_well() { ethernet_is_well && lab_uses_all fra-1 && lab_uses_all fra-2 && lab_uses_all fra-3; }

# Without preemption, a machine that returns does not cause a second outage.
keepalived_start() { # NODE
	printf 'vrrp_instance lan {\n state BACKUP\n nopreempt\n interface eth0\n virtual_router_id 51\n virtual_ipaddress {\n %s/32\n }\n}\n' $VRRP |
		install -m 600 /dev/stdin "$LAB_DIR/vrrp-$1.conf"
	lab_app "vrrp-$1" "$1" keepalived -n -l -P -f "$LAB_DIR/vrrp-$1.conf" -p "$LAB_DIR/vrrp-$1.pid" -r "$LAB_DIR/vrrp-$1.vpid"
}
keepalived_stop() { lab_app_kill "vrrp-$1" TERM && lab_wait 'keepalived to end' 10 lab_gone "$(<"$LAB_DIR/app-vrrp-$1.pid")"; } # NODE
keepalived_master() {
	local n
	for n in fra-1 fra-2; do ! lab_in $n ip -4 addr show dev eth0 | grep -qF " $VRRP/" || echo $n; done
}
keepalived_is_well() { [[ $(keepalived_master) == fra-[12] ]] && asks c tcp $VRRP 7000; }
all_well() { lab_wait 'edge' 60 edge_is_well && lab_wait 'keepalived' 30 keepalived_is_well || fail 'it does not recover'; }
for node in fra-1 fra-2; do serve "$node" "$node" 7000 && keepalived_start "$node"; done
all_well
ethernet_connect $VIP4 $CONNECTIONS && ethernet_connect $VRRP $CONNECTIONS || fail 'no connections'

# Queries ADDRESS while the command runs, and for SECONDS more. A TCP query is a new connection.
measure() { # NAME KIND ADDRESS SECONDS COMMAND...
	local name=$1 kind=$2 address=$3 seconds=$4 at lost last broken
	shift 4
	ethernet_broken "$address" >/dev/null
	: >"$LAB_DIR/probe-q.err"
	nsenter --net="/run/netns/$(lab_space c)" "$OUT/lab/failprobe" "$kind" "$address" 7000 "$RATE" 60 >"$LAB_DIR/probe-q" 2>>"$LAB_DIR/probe-q.err" &
	echo $! >"$LAB_DIR/probe-q.pid"
	lab_wait 'the probe' 10 grep -q begun "$LAB_DIR/probe-q.err" || exit 1
	sleep "0.$((RANDOM % 700 + 300))" # at any point between two probes or adverts
	at=$(now_us)
	"$@" >/dev/null || fail "$name: failed"
	sleep "$seconds"
	kill "$(<"$LAB_DIR/probe-q.pid")"
	probe_end q "$at" >"$LAB_DIR/one" && read -r lost last _ <"$LAB_DIR/one" && broken=$(ethernet_broken "$address") || exit 1
	took "$name" "$(awk "BEGIN { print $last / 1000 }")"
	took "$name-lost" "$lost"
	took "${name%-*}-broken" "$broken"
	note "layer2: $name: $lost queries lost, the last after $last ms; $broken connections broken"
}

drain() { lab_ctl fra-3 node drain "$1" && sleep 1 && lab_ctl fra-3 node undrain "$1"; } # NODE
restart() { ethernet_restart "$@" && lab_wait 'edge' 60 edge_is_well; }			# NODE [FROM]
upgrade() {										# NODE: from one ABI to the other
	local from=lab/next/
	[[ $(readlink "/proc/$(<"$LAB_DIR/$1/edgefwd.pid")/exe") != */$from* ]] || from=''
	: >"$LAB_DIR/$1/edgefwd.log"
	restart "$1" "$from" && lab_wait 'the upgrade' 30 grep -q ' upgraded ' "$LAB_DIR/$1/edgefwd.log"
}
keepalived_restart() { keepalived_stop "$1" && keepalived_start "$1"; } # NODE

for ((e = 0; e < EVENTS; e++)); do
	node=$(ethernet_holder $VIP4)
	measure edge-power udp $VIP4 2 ethernet_unplug "$node"
	ethernet_plug && all_well
	node=$(keepalived_master)
	measure keepalived-power tcp $VRRP 5 ethernet_unplug "$node"
	keepalived_restart "$node" && ethernet_plug && all_well
done
result layer2 'layer 2: the holder loses power, no answer until' s edge-power 'p50<=0.4' 'worst<=0.8'
result layer2 'keepalived: the master loses power, no answer until' s keepalived-power
[ -z "${POWER_ONLY:-}" ] || exit 0

for ((e = 0; e < EVENTS; e++)); do
	measure edge-drain udp $VIP4 1 drain "$(ethernet_holder $VIP4)" && all_well
	measure edge-restart udp $VIP4 1 restart "$(ethernet_holder $VIP4)" && all_well
	measure keepalived-restart tcp $VRRP 2 keepalived_restart "$(keepalived_master)" && all_well
done
for ((e = 0; e < EVENTS; e++)); do measure edge-upgrade udp $VIP4 1 upgrade "$(ethernet_holder $VIP4)" && all_well; done

# A takeover is a VIP that a machine begins to answer for while the other one has it.
takeovers() { # edge|keepalived
	local vip
	[ "$1" = edge ] || { cat "$LAB_DIR"/app-vrrp-fra-[12].log | grep -c 'Entering MASTER'; return; }
	for vip in "${!standby[@]}"; do grep "vip_taken vip=$vip\$" "$LAB_DIR/${standby[$vip]}/edgefwd.log"; done | wc -l
}
declare -A standby=([$VIP4]=$(ethernet_other "$(ethernet_holder $VIP4)") [$VIP6]=$(ethernet_other "$(ethernet_holder $VIP6)"))
edge_before=$(takeovers edge) keepalived_before=$(takeovers keepalived)
for node in "${LAB_NODES[@]}"; do
	lab_in "$node" nft -f - <<-NFT || fail 'no loss'
		table inet loss { chain in { type filter hook input priority 0;
			udp dport $LAB_WG_PORT numgen random mod 100 < 20 drop; ip protocol vrrp numgen random mod 100 < 20 drop; }; }
	NFT
done
sleep "$LOSS_S"
took edge-false $(($(takeovers edge) - edge_before))
took keepalived-false $(($(takeovers keepalived) - keepalived_before))

for what in drain restart upgrade; do result layer2 "layer 2: queries lost by $what of the holder, $RATE a second" n "edge-$what-lost" 'worst<=0'; done
result layer2 "keepalived: queries lost by restart of the master, $RATE a second" n keepalived-restart-lost
result layer2 "layer 2: connections broken by any of these, of $CONNECTIONS" n edge-broken 'worst<=0'
result layer2 "keepalived: connections broken by any of these, of $CONNECTIONS" n keepalived-broken
result layer2 "layer 2: false takeovers in $LOSS_S s with 20 % loss" n edge-false 'worst<=0'
result layer2 "keepalived: false takeovers in $LOSS_S s with 20 % loss" n keepalived-false
