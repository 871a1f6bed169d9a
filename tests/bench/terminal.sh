#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The time of `edgectl stats --all` in three regions, before and after some nodes die.
# The mesh is an Ethernet without delays, because 50 tunnels in user space overload a small machine.
# The control runs `edgectl stats` on each node in turn, without a network. NODES (50) and DEAD (5) set the size.
# shellcheck source=tests/bench/lab.sh
. tests/bench/lab.sh
NODES=${NODES:-50} DEAD=${DEAD:-5}
REGIONS=(ams nyc sin)
LAB_TRANSPORT=fabric

each_in_turn() { for node in "${LAB_NODES[@]}"; do lab_ctl "$node" --json stats >/dev/null; done; }
ask_all() { lab_ctl ams-1 --json stats --all >"$LAB_DIR/answer"; }
counts() { jq -r '"\(.nodes | length) answered, \(.unanswered | length) named"' "$LAB_DIR/answer"; }
all_answer() { ask_all && [ "$(counts)" = "$NODES answered, 0 named" ]; }
knows_dead() { [ "$(lab_ctl ams-1 --json node list | jq '[.nodes[] | select(.state == "dead")] | length')" = "$DEAD" ]; }
time_ms() { # COMMAND...
	local begun=${EPOCHREALTIME/./}
	"$@"
	echo $(((${EPOCHREALTIME/./} - begun) / 1000))
}
slowest_of_ten() { for _ in {1..10}; do time_ms "$@"; done | sort -n | tail -1; }

lab_up
for region in "${REGIONS[@]}"; do lab_region "$region"; done
for ((i = 0; i < NODES; i++)); do lab_node "${REGIONS[i % 3]}-$((i / 3 + 1))" "${REGIONS[i % 3]}"; done
lab_mesh
LAB_SLOW=10 lab_start_all
lab_ctl ams-1 service add dns --vip 198.51.100.53 --port udp/53 >/dev/null
for node in "${LAB_NODES[@]}"; do soon lab_ctl "$node" backend add dns "$(lab_addr4 "$node"):53"; done
lab_wait 'an answer from all nodes' 300 all_answer || exit 1

# The other nodes can fill every CPU. The terminal and its node run first, as if they had their own machine.
chrt --fifo --pid 1 $$ && chrt --fifo --pid 1 "$(<"$LAB_DIR/ams-1/edged.pid")" || exit 1
echo "control, each node in turn: $(slowest_of_ten each_in_turn) ms"
echo "all nodes alive: $(slowest_of_ten ask_all) ms; $(counts)"
for node in "${LAB_NODES[@]: -DEAD}"; do lab_in "$node" ip link set mesh0 down; done
echo "at once after $DEAD have died: $(time_ms ask_all) ms; $(counts)"
lab_wait 'the deaths to be noticed' 120 knows_dead || exit 1
echo "once the deaths are known: $(slowest_of_ten ask_all) ms; $(counts)"
