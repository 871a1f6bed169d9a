#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The paths of four nginx servers lose their large packets. Handshakes, checks and the headers of replies still pass.
# Each case has its own service, and all run at once.
. tests/net/net.sh
VIP=198.51.100.1 BOX=10.88.1.2
declare -A PORT=([host]=81 [box]=82 [upload]=83 [published]=84)
declare -A HOP=([host]=way_back [box]=way_back [upload]=worker [published]=way_back)
lab_up
lab_region fra
for n in 1 2; do lab_node fra-$n fra; done
lab_client c fra
lab_container fra-2
lab_mesh
W1=$(lab_addr4 fra-1) W2=$(lab_addr4 fra-2)
lab_web victim.81 fra-2 81 0.0.0.0
lab_web victim.82 fra-2-box 82 0.0.0.0
lab_web victim.83 fra-2 83 0.0.0.0
lab_web victim.84 fra-2-box 80 0.0.0.0
# Docker publishes a port with a NAT rule, and also listens on it.
lab_web unused.84 fra-2 84 0.0.0.0
lab_in fra-2 sysctl -qw net.ipv4.ip_forward=1
lab_in fra-2 nft "table ip docker { chain pre { type nat hook prerouting priority -100; ip daddr $W2 tcp dport 84 dnat to $BOX:80; }; }"
for port in "${PORT[@]}"; do lab_web "spare.$port" fra-1 "$port" 0.0.0.0; done
lab_start_all

for name in "${!PORT[@]}"; do lab_ctl fra-1 service add "$name" --vip $VIP --port "tcp/${PORT[$name]}" >/dev/null; done
soon lab_ctl fra-2 backend add host "$W2:81" --check http >/dev/null
soon lab_ctl fra-2 backend add box $BOX:82 >/dev/null
soon lab_ctl fra-2 backend add upload "$W2:83" >/dev/null
soon lab_ctl fra-2 backend add published "$W2:84" >/dev/null
lab_ctl fra-1 backend add host "$W1:81" >/dev/null
lab_ctl fra-1 backend add box "$W1:82" --standby >/dev/null
lab_ctl fra-1 backend add upload "$W1:83" >/dev/null
lab_ctl fra-1 backend add published "$W1:84" >/dev/null
soon passing fra-1 8
soon lab_in c curl -s -m 1 "http://$VIP:82/" >/dev/null

# Each request has a large cookie, and asks for 1,300 bytes of a file.
FETCH=(curl -s -Z --parallel-immediate -r 0-1299 -H 'Connection: close' -b "a=$(printf '%01200d' 0)")
# shellcheck disable=SC2016 # the inner shell expands it
lab_app clients c bash -c 'for _ in {1..600}; do "$@" >/dev/null & sleep 0.2; done' - "${FETCH[@]}" -m 2 "http://$VIP:"{81..84}/big
whole_replies() { # HOST:PORT: how many of 20 clients get their replies
	lab_in c "${FETCH[@]}" -m 3 -o /dev/null -w '%{size_download}\n' "http://$1/big?[1-20]" 2>/dev/null | grep -cx 1300
}
hop_is() { is "$(lab_ctl fra-1 --json status | jq -r --arg s "$1" '[.problem_list[]|select(.services == [$s])|.hop // empty]|unique|join(" ")')" "$2"; }
for name in "${!PORT[@]}"; do ok "$name: all clients are served at first" is "$(whole_replies "$VIP:${PORT[$name]}")" 20; done
sleep 4 # The backends gain a past.
ok 'nothing is wrong' reports_no_problem fra-1

lab_in fra-2 nft 'table inet large { chain out { type filter hook output priority 0; oif != lo tcp sport 81 meta length gt 1000 drop; }
	chain in { type filter hook input priority 0; tcp dport 83 meta length gt 1000 drop; }; }'
lab_in fra-2-box nft 'table netdev large { chain out { type filter hook egress device eth0 priority 0; meta length gt 1000 drop; }; }'
ok 'control: without the VIP, a small reply passes' like "$(lab_in c curl -s -m 3 "http://$W2:81/")" 'victim.81 *'
ok 'control: a large one does not' is "$(whole_replies "$W2:81")" 0
for name in "${!PORT[@]}"; do ok "$name: status names the hop" lab_wait "the hop of $name" 30 hop_is "$name" "${HOP[$name]}"; done
ok 'backend show gives the cause' like "$(lab_ctl fra-1 backend show "fra-2/box/$BOX:82")" '*clients connect, but do not get the replies from tcp/82*'
# A trial gives the faulty backend 2 % of the flows at first.
for name in "${!PORT[@]}"; do ok "$name: the other backend takes over" test "$(whole_replies "$VIP:${PORT[$name]}")" -ge 16; done

lab_in fra-2 nft delete table inet large
lab_in fra-2-box nft delete table netdev large
ok 'all return after the repair' lab_wait 'a clean status' 60 reports_no_problem fra-1
tap_end
