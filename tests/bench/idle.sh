#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The bytes that a node without clients sends on its uplink, with all headers from Ethernet up. The mesh is one region of NODES (2)
# nodes. After SETTLE_S (45) seconds, the mean of all nodes is taken in each of RUNS (5) periods of PERIOD_S (5) seconds.
. tests/bench/failover/common.sh
NODES=${NODES:-2} RUNS=${RUNS:-5} SETTLE_S=${SETTLE_S:-45} PERIOD_S=${PERIOD_S:-5}

LAB_MESH=6 # as in a mesh that `edgectl mesh init` creates
lab_up
lab_region fra
for ((i = 1; i <= NODES; i++)); do lab_node "fra-$i" fra; done
lab_mesh
lab_start_all

sent_bytes() { # of all nodes
	local node pid
	for node in "${LAB_NODES[@]}"; do
		read -r pid <"$LAB_DIR/$node/edged.pid"
		echo "/proc/$pid/net/dev"
	done | xargs awk '$1 == "eth0:" { sum += $10 } END { printf "%.0f\n", sum }'
}

sleep "$SETTLE_S" # gossip repeats the news of the joins for a while
for ((round = 0; round < RUNS; round++)); do
	before=$(sent_bytes) && began_us=$(now_us) && sleep "$PERIOD_S" && after=$(sent_bytes) || exit 1
	took sent $(((after - before) * 1000000 / ($(now_us) - began_us) / NODES))
done
lab_wait 'all nodes to be alive' 5 lab_sees fra-1 "$NODES" || exit 1
result idle "$NODES idle nodes: sent by one node" bytes/s sent
