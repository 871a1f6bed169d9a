#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The short test of joining: two bare machines become a mesh with one token, serve a client, and part again.
. tests/net/machines.sh

VIP=198.51.100.7
lab_up
lab_region fra
lab_region nyc
lab_client c fra
boot fra-1 fra
boot nyc-1 nyc
lab_echo nyc-1 nyc-1 5300

init() { on fra-1 edgectl mesh init --region fra --public eth0 --vip-prefix 198.51.100.0/24; }
invite() { on fra-1 edgectl --json mesh invite | jq -er .token >"$LAB_DIR/token"; }
nodes_are() { # MACHINE STATES
	is "$(on "$1" edgectl --json node list | jq -r '[.nodes[] | "\(.name) \(.state)"] | sort | join(", ")')" "$2"
}
serve() {
	on nyc-1 edgectl service add echo --vip $VIP --port udp/7 && on nyc-1 edgectl backend add echo "$(lab_addr4 nyc-1):5300"
}
sees_client() { like "$(udp_whoami c "$@")" "nyc-1 $(lab_client4 fra) *"; } # ADDRESS PORT

ok 'control: the backend answers at its own address' soon sees_client "$(lab_addr4 nyc-1)" 5300
ok 'mesh init starts the first node' init
ok 'mesh invite prints a token' invite
ok 'mesh join starts the second node' on nyc-1 edgectl mesh join "$(<"$LAB_DIR/token")" --region nyc
for m in fra-1 nyc-1; do ok "$m knows both nodes" soon nodes_are $m 'fra-1 alive, nyc-1 alive'; done
ok 'the new node declares a service and a backend' serve
ok "the backend answers through the first node, and sees the client's address" soon sees_client $VIP 7
for m in fra-1 nyc-1; do ok "$m reports no problem" soon on $m edgectl status --check; done
ok 'mesh leave ends the second node' on nyc-1 edgectl mesh leave --yes
ok 'the first node knows that it has left' soon nodes_are fra-1 'fra-1 alive, nyc-1 left'

# ---- a mesh with summaries
boot fra-2 fra
on fra-1 tee -a /etc/edge/edge.conf <<<$'[regions]\nmode = summaries' >/dev/null
on fra-1 systemctl stop --now edged
on fra-1 systemctl start edged
soon invite
join_fra2() { on fra-2 edgectl mesh join "$(<"$LAB_DIR/token")" --region fra "$@" 2>&1; }
ok 'a mesh with summaries refuses a node without an endpoint' like "$(join_fra2 --endpoint none)" '*uses summaries*--endpoint*'
ok '... and admits one with an endpoint, by the same token' join_fra2
ok '... which gets that mode' on fra-2 grep -x 'mode = summaries' /etc/edge/edge.conf
lab_region ams
boot ams-1 ams
boot ams-2 ams
on fra-1 edgectl --json mesh invite --fleet | jq -r .token >"$LAB_DIR/token"
join_ams() { on "$1" edgectl mesh join "$(<"$LAB_DIR/token")" --region ams 2>&1; } # MACHINE
ok "a region's first node joins through another region" join_ams ams-1
soon eval 'on fra-1 edgectl node list | grep ams-1'
ok '... but its second node is referred to the first' like "$(join_ams ams-2)" '*must come from region ams*--fleet? on ams-1,*'
invite
ok '... also with an ordinary token' like "$(join_ams ams-2)" '*must come from region ams*invite? on ams-1,*'
ok '... which leaves no file or tunnel' is "$(on ams-2 sh -c 'ls /etc/edge | grep -E "(key|conf)$"; wg show interfaces')" ''
on ams-1 edgectl --json mesh invite | jq -r .token >"$LAB_DIR/token"
ok "... and the first node's token admits it" join_ams ams-2
LAB_NODES=()
tap_end
