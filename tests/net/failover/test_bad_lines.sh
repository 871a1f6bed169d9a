#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The soak of bad lines (make soak KIND=lines), by SEED, for MINUTES. tests/lines/soak.py injects the faults and judges the outcomes.
# Two meshes run at the same time, and MESH selects one of them:
#   home   the tutorial's two machines, with one backend behind NAT
#   lan    two layer 2 edges and a worker; one service has a backend on the worker, and another has a backend on each node
# Long: a soak
# Limit: 600 s: TCP may need minutes to show that a connection is stuck
export MINUTES=${MINUTES:-0} SEED=${SEED:-1} LAB_TIMERS=real
if ! [[ $MINUTES =~ ^[0-9]+(\.[0-9]+)?$ && $SEED =~ ^[0-9]+$ && ${MESH:-} =~ ^(home|lan|)$ ]]; then
	echo "soak: got MINUTES=$MINUTES SEED=$SEED MESH=${MESH:-}, want two numbers, and home, lan or no MESH" >&2
	exit 2
fi
if [ -z "${MESH:-}" ]; then
	trap 'jobs -p | xargs -r kill; wait; exit 130' INT TERM HUP
	pids=() status=0
	for mesh in home lan; do
		MESH=$mesh bash "$0" &
		pids+=($!)
	done
	for pid in "${pids[@]}"; do wait "$pid" || status=1; done
	exit $status
fi
. tests/net/rented.sh
CONTROL=10.99.0.2

# A WireGuard tunnel over the worker's line that edge does not know.
control_tunnel() { # CLIENT WORKER
	local LAB_WG_PORT=51999 space i=0
	for space; do
		i=$((i + 1))
		mkdir -p "$LAB_DIR/$space"
		lab_wg_device "$space" "wg${LAB_TAG}c$i"
		lab_addr "$space" "wg${LAB_TAG}c$i" "${CONTROL%.*}.$i/24"
		lab_in "$space" ip link set "wg${LAB_TAG}c$i" up
	done
	lab_in "$1" wg set "wg${LAB_TAG}c1" peer "${LAB_WG_PUB[$2]}" allowed-ips $CONTROL &&
		lab_in "$2" wg set "wg${LAB_TAG}c2" peer "${LAB_WG_PUB[$1]}" allowed-ips "${CONTROL%.*}.1" \
			endpoint "$CLIENT:$LAB_WG_PORT" persistent-keepalive 25
}

home_up() {
	local name
	tutorial_up || return 1
	client=client vip="$TUTORIAL_VIP"
	for name in vps home; do ln -s "/proc/$(<"$LAB_DIR/$name/ready")/root/run/edge/edged.sock" "$LAB_DIR/$name"; done
	control_tunnel client home
}

lan_up() {
	local node
	. tests/lab/ethernet.sh
	ethernet_up 'segment = lan'
	client=c vip="$VIP4"
	ethernet_serve && lab_ctl fra-3 service add several --vip "$VIP4" --port tcp/7001 || return 1
	for node in "${LAB_NODES[@]}"; do
		lab_app "several-$node" "$node" "$OUT/lab/flows" serve 7001 "$node"
		soon lab_ctl "$node" route show several && lab_ctl "$node" backend add several "$(lab_addr4 "$node"):7001" || return 1
	done
	soon ethernet_is_well && control_tunnel c fra-3
}

"${MESH}_up" >/dev/null || lab_die "the mesh $MESH does not start"
# The soak runs as a job, so that a signal ends this script at once.
lab_in "$client" python3 -Bu tests/lines/soak.py "$MESH" --vip "$vip" --control $CONTROL --lab "$LAB_DIR" --edgectl "$OUT/edgectl" \
	--seed "$SEED" --minutes "$MINUTES" 2>"$LAB_DIR/soak.log" &
wait $!
status=$?
has_passed() { cat "$LAB_DIR/soak.log" && is "exit code $status" 'exit code 0'; }
ok "$MESH: no fault does more harm than it may (SEED=$SEED)" has_passed
tap_end
