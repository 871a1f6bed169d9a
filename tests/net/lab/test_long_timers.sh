#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# With the long timers that tests get, a node that stands still for a second counts as failed nowhere.
. tests/net/net.sh

lab_up
lab_region fra
lab_node fra-1 fra
lab_node fra-2 fra
lab_node fra-3 fra
lab_mesh

alarms() { grep -hE ' (member node=fra-3 .*state=(suspect|dead)|tunnel node=fra-3 state=cut)' "$LAB_DIR"/fra-[12]/edged.log; }
silence() { # COMMAND...: fra-3 receives nothing while the command runs
	lab_in fra-3 nft 'add table inet still; add chain inet still in { type filter hook input priority 0; policy drop; }' &&
		"$@" && lab_in fra-3 nft delete table inet still
}
# nft removes the element by itself, so a test script that gets no CPU time does not make the silence longer.
silence_for_a_second() {
	lab_in fra-3 nft -f - <<-RULES && lab_nap 1.5
		table inet second {
			set ports { type inet_service; flags timeout; elements = { $LAB_WG_PORT timeout 1s }; }
			chain in { type filter hook input priority 0; udp dport @ports drop; }
		}
	RULES
}

all_answer_pings() { lab_ctl fra-1 --json status | jq -e '[.nodes[] | select(.data_heard_ms != null)] | length == 2'; }

lab_start_all
ok 'control: status shows when each peer answered a ping' soon all_answer_pings
ok 'a node is silent for a second' silence_for_a_second
ok 'no node notices' is "$(alarms)" ''
ok 'a longer silence is noticed' silence soon lab_state fra-1 fra-3 dead
tap_end
