#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# A timed drain and a timed filter apply and expire although the wall clocks of their writer and of the edge are wrong, and step.
# shellcheck source=tests/net/net.sh
. tests/net/net.sh
FAKETIME_LIB=/usr/lib/$(gcc -print-multiarch)/faketime/libfaketimeMT.so.1
packaging/deps.sh "$FAKETIME_LIB:libfaketime" >&2 || exit 1
VIP=198.51.100.1
LAB_TRANSPORT=fabric

set_clock() { echo "$2" >"$LAB_DIR/clock" && mv "$LAB_DIR/clock" "$LAB_DIR/$1/clock"; } # NODE OFFSET
restart_with_clock() { # NODE OFFSET
	lab_kill "$1" edged USR1
	set_clock "$1" "$2"
	LD_PRELOAD=$FAKETIME_LIB FAKETIME_TIMESTAMP_FILE=$LAB_DIR/$1/clock FAKETIME_NO_CACHE=1 FAKETIME_DONT_FAKE_MONOTONIC=1 \
		FAKETIME_FORCE_MONOTONIC_FIX=0 NO_FAKE_STAT=1 ASAN_OPTIONS=verify_asan_link_order=0 lab_start "$1" edged
	soon passing "$1" 2
}
days_ahead() { lab_ctl "$1" --json events | jq -s '[.. | .unix_ms? // empty] | (last / 1000 - now) / 86400 | round'; } # NODE
is_used() { like "$(udp_whoami c $VIP 7)" 'drained *'; }
is_avoided() { for _ in $(seq 20); do like "$(udp_whoami c $VIP 7)" 'other *' || return 1; done; }
has_time_left() { lab_ctl edge --json backend list | jq -e '.drains[0].left_ms | . > 600000 and . <= 900000'; }
drain() { lab_ctl worker backend drain app "$(lab_addr4 worker):7000" --seconds "$1"; } # DURATION

lab_up
lab_region fra
lab_node edge fra
lab_node worker fra
lab_client c fra
lab_echo drained worker 7000
lab_echo other worker 7001
lab_start_all
lab_ctl worker service add app --vip $VIP --port udp/7 >/dev/null
for port in 7000 7001; do lab_ctl worker backend add app "$(lab_addr4 worker):$port" >/dev/null; done
restart_with_clock edge +1d
restart_with_clock worker -1d
ok 'control: the backend gets new flows' soon is_used
ok 'it is drained for 15 minutes' drain 15m
ok "control: the edge's clock is ahead, and the writer's is behind" is "$(days_ahead edge) $(days_ahead worker)" '1 -1'
ok 'the edge applies the drain' soon is_avoided
ok '... and knows the remaining time' has_time_left
is_new() { lab_ctl edge --json backend show "worker/app/$(lab_addr4 worker):7002" | jq -e '.backends[0] | .health == "failing" and .changed_ms > 0 and .changed_ms < 600000'; }
soon eval "lab_ctl edge --json node list | jq -e 'all(.nodes[]; .state == \"alive\" and .since_ms > 3000)'" >/dev/null
lab_ctl worker backend add app "$(lab_addr4 worker):7002" --check tcp >/dev/null
ok 'the edge knows for how long a backend has been failing' soon is_new
set_clock worker +9d
restart_with_clock edge +5d
ok 'both clocks step forward and the edge restarts: the drain remains' soon is_avoided
ok '... with its remaining time' has_time_left
ok 'the drain is shortened' drain 3s
ok '... on the edge too' soon eval '! has_time_left'
lab_kill worker edged KILL
set_clock edge -9d
ok "the writer dies and the edge's clock steps back: the drain expires" soon is_used

ban() { lab_ctl worker filter add deny "$(lab_client4 fra)" --for "$1"; } # DURATION
ban_is_long() { lab_ctl "$1" --json filter list | jq -e '.filters[0].left_ms | . > 600000 and . <= 900000'; } # NODE
is_banned() {
	local before
	ban_is_long worker && ban_is_long edge && before=$(counter edge denied) &&
		! lab_in c "$OUT/lab/udpask" $VIP 7 100 <<<whoami && [ "$(counter edge denied)" -gt "$before" ]
}
restart_with_clock worker +9d
ok 'a writer whose clock is ahead bans the client' eval 'ban 15m && soon is_banned'
set_clock worker -9d && set_clock edge +9d
ok 'the clocks step in opposite directions: the ban remains' is_banned
restart_with_clock worker +20d && restart_with_clock edge +30d
ok '... also after both nodes restart with later clocks' is_banned
ok 'the ban is shortened' eval 'ban 3s && soon eval "! ban_is_long edge"'
lab_kill worker edged KILL
set_clock edge -20d
ok "the writer dies and the edge's clock steps back: the ban expires" soon is_used
restart_with_clock worker -30d
ok '... and the returning writer does not revive it' is "$(lab_ctl edge --json filter list | jq -c .filters)" '[]'
tap_end
