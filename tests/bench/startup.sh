#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The CPU time that edgefwd needs to start, and the memory that its maps and programs lock with one service and default sizes.
# An edge and a worker of this tree and of the last release start in turn, RUNS (5) times. DETAIL=1 lists the maps and programs.
# MEMORY=MIB sets the budget of this tree's nodes.
LAB_OLD='old-edge old-worker'
. tests/net/net.sh
. tests/bench/failover/common.sh

pid_of() { cat "$LAB_DIR/$1/edgefwd.pid"; } # NODE

# Prints the bytes, the kind and the id of each map and program that edgefwd has open.
objects() { # NODE
	awk '$1 == "memlock:" { bytes = $2 } $1 ~ /^(map|prog)_id:/ && bytes && !seen[$0]++ { sub(/_id:/, ""); print bytes, $1, $2 }
		FNR == 1 { bytes = 0 }' "/proc/$(pid_of "$1")"/fdinfo/*
}

lab_up
lab_region fra
for node in edge old-edge worker old-worker; do lab_node $node fra; done
LAB_PUBLIC=([worker]=none [old-worker]=none)
lab_mesh
for ((round = ${RUNS:-5}; round > 0; round--)); do
	for node in "${LAB_NODES[@]}"; do
		lab_conf "$node"
		sed -Ei '/^(rows|services|backends|pages|nodes|flows|flows_new) =/d' "$LAB_DIR/$node/edge.conf"
		[ -z "${MEMORY:-}" ] || lab_is_old "$node" || echo "memory = $MEMORY" >>"$LAB_DIR/$node/edge.conf"
		lab_start "$node" edgefwd
		lab_wait_edgefwd "$node" || exit 1
		took "cpu-$node" "$(awk '{ print $1 / 1e9 }' "/proc/$(pid_of "$node")/schedstat")"
		[ $round -gt 1 ] || continue
		lab_kill "$node" edgefwd TERM
		lab_in "$node" "$(lab_programs "$node")edgefwd" -c "$LAB_DIR/$node/edge.conf" --detach >/dev/null 2>&1 || exit 1
	done
done

for node in "${LAB_NODES[@]}"; do lab_start "$node" edged; done
soon lab_sees edge 4 && lab_ctl edge service add hello --vip 198.51.100.7 --port udp/7000 >/dev/null || exit 1
for node in "${LAB_NODES[@]}"; do
	soon lab_ctl "$node" route show hello >/dev/null || exit 1
	took "memory-$node" "$(objects "$node" | awk '{ sum += $1 } END { print sum / 2^20 }')"
	result startup "$node: CPU time to start" s "cpu-$node"
	result startup "$node: locked memory" MiB "memory-$node"
done
[ -z "${DETAIL:-}" ] || objects edge | sort -rn | while read -r bytes kind id; do
	note "$((bytes / 1024)) KiB: $(bpftool -j "$kind" show id "$id" | jq -r '"\(.name), \(.type)"')"
done
