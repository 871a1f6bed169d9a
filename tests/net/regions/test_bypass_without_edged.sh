#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# A worker without edged keeps the relay in its maps. When that relay fails, the edge stops using the worker.
LAB_TIMERS=real
. tests/net/net.sh
VIP=198.51.100.1
lab_up
for region in ams nyc; do lab_region $region; done
lab_client c ams
for node in ams-1 nyc-1 nyc-2 nyc-3; do lab_node $node ${node%-*}; done
lab_mesh
lab_start_all
lab_ctl ams-1 service add game --vip $VIP --port udp/7000 >/dev/null
for node in nyc-1 nyc-2; do lab_app "flows-$node" $node "$OUT/lab/flows" serve 7000 $node; done
soon lab_ctl nyc-1 backend add game "$(lab_addr4 nyc-1):7000"
soon lab_ctl nyc-2 backend add game "$(lab_addr4 nyc-2):7000" --standby
for node in "${LAB_NODES[@]}"; do soon passing "$node" 2; done

fact() { lab_ctl "$1" --json node list | jq -r --arg name "$2" ".nodes[] | select(.name == \$name) | .$3"; } # NODE OTHER KEY
has_relays() { like "$(fact ams-1 nyc-1 relay) $(fact nyc-1 ams-1 relay)" 'nyc-? nyc-?'; }
is_headless() { is "$(fact ams-1 nyc-1 state)" headless; }
answers() { is "$(udp_whoami c $VIP 7000)" "$1"; } # NODE
keeps_answering() { for _ in {1..40}; do answers nyc-1 && sleep 0.05 || return 1; done; }

ok 'nyc serves the clients of ams' soon answers nyc-1
lab_cut_tunnel ams-1 nyc-1
ok 'both ends bypass a broken tunnel' soon eval 'answers nyc-1 && has_relays'
relay=$(fact nyc-1 ams-1 relay)
lab_kill nyc-1 edged KILL
ok "the edge misses the worker's edged" soon is_headless
ok '... and keeps using the worker' keeps_answering
lab_drop_bypass "$relay"
ok "the standby takes over when the worker's relay fails" soon answers nyc-2
lab_start nyc-1 edged
ok 'the worker serves again when its edged has found another relay' soon answers nyc-1
tap_end
