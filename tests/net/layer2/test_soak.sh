#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Layer 2 takeovers under queries and open connections, by SEED, for MINUTES (make soak KIND=layer2). No connection may break, and only
# a fault that cuts the holder off may cost queries.
# Paired: a lost query has to be the fault's doing.
# Limit: 7200 s: an hour of it, and what it takes to begin and end
# Long: a soak
. tests/net/net.sh
. tests/lab/ethernet.sh
LAB_TIMERS=real # a takeover may cost a stated time

if ! [[ ${MINUTES:-1} =~ ^[0-9]+(\.[0-9]+)?$ && ${SEED:-1} =~ ^[0-9]+$ ]]; then
	echo "soak: got MINUTES=${MINUTES:-} SEED=${SEED:-}, want numbers" >&2
	exit 2
fi
SECONDS_OF_IT=$(awk -v m="${MINUTES:-0}" 'BEGIN { printf "%d", m * 60 }')
RANDOM=${SEED:-1}
ethernet_up 'segment = lan'
ethernet_serve >/dev/null
ok 'both VIPs are served' lab_wait it 40 ethernet_is_well
[ $tap_bad -eq 0 ] || tap_end
for vip in $VIP4 $VIP6; do ethernet_connect $vip 20 || lab_die "no connections to $vip"; done

# ---- faults of the edge NODE, which holds a VIP
has_moved() { lab_wait 'the takeover' 30 ethernet_is_at "$(ethernet_other "$NODE")" $VIP4 $VIP6; }
do_drained() { lab_ctl fra-3 node drain "$NODE" && has_moved && lab_ctl fra-3 node undrain "$NODE"; }
do_restarted() { ethernet_restart "$NODE"; }
do_left() { lab_kill "$NODE" edged TERM && has_moved && lab_start "$NODE" edged; }
do_killed() {
	lab_kill "$NODE" edged KILL && lab_kill "$NODE" edgefwd KILL && lab_in r-fra ip neigh flush to $VIP4 dev br0 &&
		lab_in r-fra ip neigh flush to $VIP6 dev br0 && lab_wait 'answers' 10 eval "ethernet_answers $VIP4 && ethernet_answers $VIP6" &&
		lab_start "$NODE" edgefwd && lab_start "$NODE" edged
}
# A returning node delivers its failure votes late, and in a mesh of three one vote makes the worker suspect for a moment.
returns() { back=${EPOCHREALTIME/[.,]/} && "$@"; }
do_unplugged() { ethernet_unplug "$NODE" && has_moved && returns ethernet_plug; }
# Until edgefwd has put a placeholder in the place of the gateway, which the kernel is slow to replace.
do_carrier_lost() {
	: >"$LAB_DIR/$NODE/edgefwd.log"
	lab_in r-fra ip link set "$NODE" down && has_moved && lab_wait 'the placeholder' 20 grep -q placeholder=set "$LAB_DIR/$NODE/edgefwd.log" &&
		returns lab_in r-fra ip link set "$NODE" up && lab_wait 'the gateway' 30 grep -q gateway_back "$LAB_DIR/$NODE/edgefwd.log"
}
# NAME:MILLISECONDS after its start, and after the node's return, in which queries may be lost
FAULTS=(drained:0 restarted:0 left:0 killed:0 unplugged:2000 carrier_lost:2000)

is_ready() { ethernet_is_well && lab_uses_all fra-1 && lab_uses_all fra-2 && lab_uses_all fra-3; }
one_fault() { # NAME MILLISECONDS
	local vip at back=0 pids=() rc=0
	for vip in $VIP4 $VIP6; do
		: >"$LAB_DIR/probe-$vip"
		nsenter --net="/run/netns/$(lab_space c)" "$OUT/lab/failprobe" udp $vip 7000 50 60 >>"$LAB_DIR/probe-$vip" 2>&1 &
		pids+=($!)
		lab_wait 'the probe' 10 grep -q begun "$LAB_DIR/probe-$vip" || rc=1
	done
	at=${EPOCHREALTIME/[.,]/}
	"do_$1" && lab_wait 'all to be well' 60 is_ready || rc=1
	kill "${pids[@]}"
	wait "${pids[@]}"
	# A query that was under way when the fault began is that fault's, too.
	awk -v at="$at" -v back="$back" -v ms="$2" '
		function is_after(t) { return ms && $1 >= t - 100000 && $1 <= t + ms * 1000 }
		/^sent/ { probes += $2 > 0 }
		/^[0-9]/ && !is_after(at) && !is_after(back) { printf "lost %d ms after the fault\n", ($1 - at) / 1000; bad = 1 }
		END { exit bad || probes != 2 }' "$LAB_DIR"/probe-* || rc=1
	is "connections broken: $(ethernet_broken $VIP4) $(ethernet_broken $VIP6)" 'connections broken: 0 0' && return $rc
}

# Each fault once, then at random.
began=$SECONDS
for ((n = 0; n < ${#FAULTS[@]} || SECONDS - began < SECONDS_OF_IT; n++)); do
	fault=${FAULTS[n < ${#FAULTS[@]} ? n : RANDOM % ${#FAULTS[@]}]}
	if ((RANDOM % 2)); then NODE=$(ethernet_holder $VIP4); else NODE=$(ethernet_holder $VIP6); fi
	ok "$NODE ${fault%:*}: no connection breaks, and queries are lost for at most ${fault#*:} ms" one_fault "${fault%:*}" "${fault#*:}"
	[ $tap_bad -eq 0 ] || { echo "# SEED=${SEED:-1}"; break; }
done
tap_end
