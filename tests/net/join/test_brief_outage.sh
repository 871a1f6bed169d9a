#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# A join succeeds although the only other node falls silent for a moment, just after its first response.
. tests/net/rented.sh
LAB_TIMERS=real # the outage must show before the command ends

# Prints the state of the other node, once it has responded.
peer_state() { on b edgectl --json node list | jq -er '.nodes[] | select((.is_self | not) and .heard_ms).state'; }
misses_peer() { peer_state | grep -vx alive; }

internet
machine a internet 203.0.113.10
machine b internet 198.51.100.10
token=$(on a edgectl --json mesh init --region ams | jq -er .token) || lab_die 'no mesh'
on b edgectl mesh join "$token" --region ams >"$LAB_DIR/join.log" 2>&1 &
join=$!
soon peer_state
sleep 1 # The command looks at the nodes twice a second.
lab_in internet ip route add blackhole 203.0.113.10
ok 'the new node misses the other one' soon misses_peer
sleep 1
lab_in internet ip route del blackhole 203.0.113.10
wait $join
ok 'the join succeeds' like "$? $(<"$LAB_DIR/join.log")" '0 *'
tap_end
