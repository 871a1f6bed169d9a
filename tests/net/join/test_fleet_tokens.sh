#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Long: it waits for ephemeral nodes to be forgotten, and to return.
# A fleet token outlives its issuer. Ephemeral nodes join with it, are forgotten, and return by themselves.
. tests/net/rented.sh
LAB_TIMERS=real
VIP=203.0.113.20

fails_with() { # PATTERN MACHINE COMMAND...
	local output
	output=$(on "$2" edgectl "${@:3}" 2>&1) && return 1
	like "$output" "*$1*"
}
knows() { is "$(node_names "$1")" "$2"; } # MACHINE NAMES
has_peers() { is "$(peer_count "$1")" "$2"; } # MACHINE COUNT
serves() { is "$(udp_whoami client $VIP 7000)" "$1"; }
join() { on "$1" edgectl mesh join "$token" --region fra --ephemeral=4s "${@:2}" >"$LAB_DIR/$1/join.log" 2>&1; }
fleet() { on "$1" edgectl --json mesh tokens | jq -c "[.tokens[] | select(.is_fleet) | $2]"; } # MACHINE FILTER
cut_off() { lab_in internet ip route "$1" blackhole 198.51.100.7; }                            # add or del

internet
machine founder internet 192.0.3.10
machine edge internet $VIP
machine spare internet 198.18.0.10
machine w1 internet 198.18.1.10
machine w2 internet 198.18.2.10
home nat 198.51.100.7 192.168.1.20
first_token=$(on founder edgectl --json mesh init --region ams ${MESH_OPTIONS:+"$MESH_OPTIONS"} 2>/dev/null | jq -er .token) || lab_die 'no mesh'
ok 'a token with only one node comes with a warning' like "$(on founder edgectl mesh invite --fleet --for 1s 2>&1)" '*its only node is lost*'
on edge edgectl mesh join "$first_token" --region fra --share $VIP >/dev/null 2>&1 &
joining=$!
{ on spare edgectl mesh join "$first_token" --region nyc >/dev/null 2>&1 && wait $joining; } || lab_die 'the permanent nodes cannot join'
on edge edgectl service add hello --vip shared --port udp/7000 >/dev/null

ok 'an ordinary token cannot last a year' fails_with '366d with --fleet' founder mesh invite --for 365d
ok 'a fleet token has no limit of uses' fails_with 'cannot be used with --uses' founder mesh invite --fleet --uses 3
on founder edgectl --json mesh invite --fleet >"$LAB_DIR/fleet.json"
token=$(jq -r .token "$LAB_DIR/fleet.json") id=$(jq -r .id "$LAB_DIR/fleet.json")
ok 'a fleet token lasts a year' is "$(jq .seconds "$LAB_DIR/fleet.json")" 31536000
ok 'another node lists it, and not the expired one' soon eval 'is "$(fleet spare "[.id, .issuer, .live_inviters]")" "[[\"$id\",\"founder\",3]]"'
ok 'no node stores the token' eval '! grep -rqF "${token:70:40}" "$LAB_DIR"/{founder,edge}/{lib,etc}/edge'

power_off founder
soon on edge edgectl node rm founder
ok 'the list shows that a node of the token is gone' is "$(fleet edge '[.live_inviters, .inviters]')" '[[2,3]]'
join w1 &
one=$!
join w2 &
two=$!
ok 'three machines join at once after the issuer has gone' eval 'join nat; is $? 0'
wait $one && wait $two
ok '... and all succeed' is $? 0
lab_app hello nat "$OUT/lab/flows" serve 7000 nat
on nat edgectl backend add hello 192.168.1.20:7000 >/dev/null
on w1 edgectl backend add hello 198.18.1.10:7000 --standby >/dev/null
ok 'an ephemeral worker behind NAT serves' soon serves nat
ok 'only root can read its token' is "$(on nat stat -c '%a %U' /etc/edge/join.token)" '600 root'

power_off w1
on w2 systemctl kill -s TERM edged
on w2 touch /run/edged.stopped
ok 'a vanished node and a stopped one are forgotten' soon knows edge 'edge founder nat spare'
ok '... by an ephemeral node too' soon knows nat 'edge founder nat spare'
ok '... with their backends' is "$(on edge edgectl --json backend list | jq -c '[.backends[].node]')" '["nat"]'
ok '... and their tunnels, beside that of the token' soon has_peers edge 3
ok 'no problem remains' soon no_problems edge spare nat
ok 'no problem has named them' eval '! on edge edgectl --json events | grep -E "w[12] .*is (dead|suspect)"'
starts() { grep -c 'agent ready' "$LAB_DIR/edge/edged.log"; }
before=$(starts)
on edge systemctl kill -s KILL edged
soon eval '(($(starts) > before))'
ok 'a restart does not bring them back' knows edge 'edge founder nat spare'

cut_off add
ok 'a node that is cut off is forgotten' soon eval 'knows edge "edge founder spare" && knows spare "edge founder spare"'
ok 'it does not forget the permanent nodes' knows nat 'edge founder nat spare'
old=$(on edge edgectl --json keys list | jq -r '.keys[0].id')
new=$(on edge edgectl --json keys add | jq -r '.text | split(" ")[1]')
rotate() { on edge edgectl keys use "$new" && on edge edgectl keys rm "$old"; }
ok 'the cluster key changes meanwhile' soon rotate
soon eval 'is "$(on spare edgectl --json keys list | jq "[.keys[] | select(.id == \"$old\")] | length")" 0'
cut_off del
ok 'it returns by itself, and serves' eventually 90 serves nat
ok 'no problem remains after its return' soon no_problems edge spare nat

start_as() { on w2 sed -i "s/^name = .*/name = $1/" /etc/edge/edge.conf && on w2 systemctl start edged; } # NAME
problem_ids() { on w2 edgectl --json status 2>/dev/null | jq -c '[.problem_list[].id]'; }
start_as nat
ok 'a node whose name is taken reports the refusal' eventually 60 eval 'like "$(problems w2)" "*refuses*has taken the name nat*"'
ok '... and logs it' grep -q 'return_failed.*has taken the name nat' "$LAB_DIR/w2/edgefwd.log"
ok '... and a repeated join fails' fails_with 'has taken the name nat' w2 mesh join "$token" --region fra --name nat --ephemeral=4s --if-needed
ok '... and so does a return by hand' fails_with 'change name in /etc/edge/edge.conf' w2 mesh return
has_dead_peers() { on w2 edgectl --json node list | jq -e 'any(.nodes[]; .name == "edge" and .state == "dead")'; }
soon has_dead_peers
ok '... and it blames no other node' is "$(problem_ids)" '["node_refused"]'
on w2 systemctl stop --now edged
start_as w2
ok 'a forgotten node returns after a restart' eventually 90 knows edge 'edge founder nat spare w2'
ok '... and its problem ends' soon no_problems w2
ok 'the token is revoked from another node' on spare edgectl mesh revoke "$id"
ok '... and its tunnel closes' soon has_peers edge 3
ok '... and it is not listed' is "$(fleet edge .id)" '[]'
ok 'a return is then refused with the cause' soon fails_with 'the token is revoked' w2 mesh return
has_problems() { # MACHINE 'ID NODE, ...'
	is "$(on "$1" edgectl --json status | jq -r --arg own "$1" '[.problem_list[] |
		.id + " " + ((.text | capture("^node (?<name>[^ ]+) .* reports: ").name) // $own)] | sort | join(", ")')" "$2"
}
for m in edge w2; do
	ok "$m names the nodes that hold the token, and no other problem" soon has_problems $m 'fleet_token_unusable nat, fleet_token_unusable w2'
done

revoked=$token
token=$(on edge edgectl --json mesh invite --fleet | jq -r .token)
soon eval 'is "$(fleet w2 .issuer)" "[\"edge\"]"'
ok 'a repeated join stores a new token' join w2 --if-needed
ok '... which ends the problem of that node' soon has_problems edge 'fleet_token_unusable nat'
token=$revoked join w2 --if-needed
ok '... but not a revoked one' is "$(on w2 cat /etc/edge/join.token)" "$token"
ok '... and says so' grep -q 'the token is revoked' "$LAB_DIR/w2/join.log"
on edge edgectl --json mesh invite --fleet --for 1s | jq -r .id | on nat tee /etc/edge/join.id >/dev/null
ok 'an expired token is reported too' soon eval 'like "$(problems nat)" "*its fleet token ???????? has expired*"'
on edge edgectl mesh rekey >/dev/null 2>&1
on spare systemctl kill -s TERM edged
ok 'a token without nodes is a problem' soon eval 'like "$(problems edge)" "*fleet token * admits no machine*"'
tap_end
