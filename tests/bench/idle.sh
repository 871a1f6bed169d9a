#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The bytes that a node without clients sends and receives on its uplink, with all headers from Ethernet up. The mesh is one region of
# NODES (2) edges, each with a backend of one service. NODES=tutorial measures the tutorial's two machines instead.
# SETTLE_S (45, and 3 more for each node) seconds after the mesh has become healthy, the mean of all nodes is taken in each of RUNS (5) periods of
# PERIOD_S (24) seconds. Five such periods cover one WireGuard handshake with each peer.
. tests/net/rented.sh
. tests/bench/failover/common.sh
NODES=${NODES:-2} RUNS=${RUNS:-5} PERIOD_S=${PERIOD_S:-24}
[[ $NODES =~ ^([1-9][0-9]*|tutorial)$ ]] || lab_die "got NODES=$NODES, want a number or tutorial"

region_up() {
	local i node
	LAB_MESH=6 # as in a mesh that `edgectl mesh init` creates
	LAB_SLOW=$((1 + NODES / 10))
	lab_up
	lab_region fra
	for ((i = 1; i <= NODES; i++)); do lab_node "fra-$i" fra; done
	lab_mesh
	lab_start_all
	lab_ctl fra-1 service add hello --vip 198.51.100.7 --port udp/7000 --port tcp/7000 || return 1
	for node in "${LAB_NODES[@]}"; do
		serve "$node" "$node" 7000
		soon lab_ctl "$node" route show hello && lab_ctl "$node" backend add hello "$(lab_addr4 "$node"):7000" --check tcp || return 1
	done
}

if [ "$NODES" = tutorial ]; then
	tutorial_up >/dev/null || exit 1
	machines=(vps home)
	is_well() { no_problems vps home; }
else
	region_up >/dev/null || exit 1
	machines=("${LAB_NODES[@]}")
	is_well() { lab_sees fra-1 "$NODES" && passing fra-1 "$NODES" && lab_ctl fra-1 status --check; }
fi

# Starting many nodes overloads a small machine. They then report each other as degraded, and withdraw those reports over a minute or two.
soon is_well || exit 1
sleep "${SETTLE_S:-$((45 + 3 * ${#machines[@]}))}" # gossip repeats the news of the joins for a while
for ((round = 0; round < RUNS; round++)); do took wire "$(lab_wire_rate "$PERIOD_S" "${machines[@]}")"; done
lab_wait 'a healthy mesh' 5 is_well || exit 1
note "idle: bytes/s in each period: $(xargs <"$LAB_DIR/took-wire")"
took wire-mean "$(awk '{ sum += $1 } END { printf "%.0f", sum / NR }' "$LAB_DIR/took-wire")"
result idle "$NODES idle nodes: sent and received by one node, in one period" bytes/s wire
result idle "$NODES idle nodes: the mean of all periods" bytes/s wire-mean
