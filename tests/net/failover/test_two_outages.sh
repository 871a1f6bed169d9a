#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Two workers are cut off in turn, so both have entries for the same UDP flows. The flows stay on the worker that served them last.
# Long: two outages and their repairs
. tests/net/net.sh
LAB_TIMERS=real # the test waits twice for the detection of a failed node

VIP=198.51.100.53 FLOWS=100
lab_up
lab_region fra
for n in e-1 w-1 w-2 w-3; do lab_node $n fra; done
lab_client c fra
lab_mesh
lab_in r-fra ip route replace $VIP/32 via "$(lab_addr4 e-1)"
for n in w-1 w-2 w-3; do lab_app $n $n "$OUT/lab/flows" serve 5300 $n; done
lab_start_all

answers() { is "$(udp_whoami c $VIP 7)" "$1"; } # WORKER
begin() {
	lab_ctl e-1 service add flows --vip $VIP --port udp/7 || return 1
	for n in w-1 w-2 w-3; do soon lab_ctl $n backend add flows "$(lab_addr4 $n):5300" || return 1; done
	soon answers w-1 && soon answers w-2 && soon answers w-3
}
ok 'a service with three backends' begin

coproc HOLD { lab_in c "$OUT/lab/flows" hold $VIP 7 $FLOWS 0 2>>"$LAB_DIR/hold.err"; }
tell() { echo "$1" >&"${HOLD[1]}" && read -r -t 60 answer <&"${HOLD[0]}"; } # COMMAND: sets `answer`
sum() { jq "[.by[]|$1]|add // 0" <<<"$answer"; }                             # FILTER
have_left() { tell report && is "$(sum "select(.name!=\"$1\").udp")" $FLOWS; } # WORKER
# The flows are silent until the edge avoids the worker, so that none is given up.
cut_off() { # WORKER
	tell quiet && lab_in r-fra ip link set "$1" down && soon lab_state e-1 "$1" dead &&
		tell report && tell report && have_left "$1"
}
repair() { # WORKER
	lab_in r-fra ip link set "$1" up && soon answers "$1" && tell quiet && tell report &&
		is "$(sum '.lost+.moved')" 0
}
ok 'the flows are established' eval 'tell report && tell report'
ok 'the first worker is cut off, and its flows move' cut_off w-1
ok '  they stay when it returns' repair w-1
ok 'the second worker is cut off, and its flows move' cut_off w-2
ok '  they stay when it returns' repair w-2
tap_end
